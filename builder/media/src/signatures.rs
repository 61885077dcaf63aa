//! Checks a disk with `secure_boot = "own"` as its firmware and initramfs would, and all of each layer at once.

use crate::opened::Opened;
use imgbuild_base::Digest;
use imgbuild_formats::fat::Stretches;
use imgbuild_formats::pe::EfiProgram;
use imgbuild_formats::source::Source;
use imgbuild_formats::verity::Trailer;
use imgbuild_pki::{Certificate, is_signed_by, program_signer};
use imgbuild_system::boot::signed::{ENROLLED_DB, LAYER_WORD, LOADERS, UNIFIED_KERNEL};
use std::io;

#[derive(Debug)]
pub struct Signatures {
    /// The kernel's signer, if the signature is valid.
    pub signer: Option<Certificate>,
    /// The files that this signer does not vouch for.
    pub unverified: Vec<String>,
}

impl Signatures {
    /// `None` for a disk without keys of its own.
    pub fn of<S: Source>(disk: &Opened<S>) -> io::Result<Option<Self>> {
        let find = |wanted: &str| {
            disk.files()
                .find(|(path, _)| path.as_str() == wanted)
                .map(|(_, content)| content)
        };
        let read = |content: &Stretches| {
            let length = usize::try_from(content.size().get()).map_err(io::Error::other)?;
            disk.source(content).bytes(0, length)
        };
        let layers = disk.layers();
        let has_tree = layers
            .iter()
            .any(|layer| Trailer::read(&disk.source(layer.content)).is_some());
        if !has_tree && find(ENROLLED_DB).is_none() {
            return Ok(None);
        }
        let path = disk.later_kernel().unwrap_or(UNIFIED_KERNEL);
        let kernel = find(path).map(read).transpose()?.unwrap_or_default();
        let Some((signer, words)) = signer_of(&kernel).zip(command_line(&kernel)) else {
            return Ok(Some(Self {
                signer: None,
                unverified: vec![path.to_owned()],
            }));
        };
        let mut unverified = Vec::new();
        let path = LOADERS
            .into_iter()
            .find(|path| find(path).is_some())
            .unwrap_or(LOADERS[0]);
        let loader = find(path).map(read).transpose()?.unwrap_or_default();
        if signer_of(&loader).is_none_or(|other| other.der() != signer.der()) {
            unverified.push(path.to_owned());
        }
        let mut hashes = words
            .split(' ')
            .filter_map(|word| word.strip_prefix(LAYER_WORD));
        for layer in layers {
            if !is_verified(&read(layer.content)?, hashes.next(), &signer) {
                unverified.push(layer.name.to_owned());
            }
        }
        unverified.extend(hashes.map(|hash| format!("the missing layer {hash}")));
        Ok(Some(Self {
            signer: Some(signer),
            unverified,
        }))
    }

    /// The SHA-256 of the signer's certificate, as of the file `db.der`.
    pub fn signer_digest(&self) -> Option<Digest> {
        self.signer.as_ref().map(|signer| Digest::of(signer.der()))
    }
}

fn signer_of(program: &[u8]) -> Option<Certificate> {
    let program = EfiProgram::parse(program).ok()?;
    program_signer(program.digest(), program.signature()?)
}

fn command_line(kernel: &[u8]) -> Option<&str> {
    std::str::from_utf8(EfiProgram::parse(kernel).ok()?.section(".cmdline")?).ok()
}

/// A shared layer has its `hash` on the command line; a node's own has a signature.
fn is_verified(layer: &[u8], hash: Option<&str>, signer: &Certificate) -> bool {
    let Some(Trailer { root, signed }) = Trailer::read(layer) else {
        return false;
    };
    let is_vouched_for = match hash {
        Some(hash) => hash == root.to_string(),
        None => signed.is_some_and(|signed| {
            signed.certificate == signer.der()
                && is_signed_by(signer, root.line().as_bytes(), &signed.signature)
        }),
    };
    is_vouched_for && root.matches(layer)
}
