//! Verifies a disk with `secure_boot = "own"` as its firmware and initramfs would, but checks each
//! layer in full up front.
//!
//! The disk may be booted with Secure Boot off or in setup mode, so this also checks files that the
//! firmware would otherwise ignore or reject: boot loader entries, other EFI programs, and the keys
//! that the loader enrols.

use crate::opened::OpenedDisk;
use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::systemd_boot::ENTRIES;
use imgbuild_formats::boot_partition::{UNIFIED_KERNEL, VM_COMMAND_LINE};
use imgbuild_formats::efi_variable::SignatureList;
use imgbuild_formats::fat::Stretches;
use imgbuild_formats::pe::EfiProgram;
use imgbuild_formats::source::Source;
use imgbuild_formats::verity::Trailer;
use imgbuild_pki::{Certificate, is_signed_by, program_signer};
use imgbuild_system::boot::signed::{ENROLLED_DB, LAYER_WORD, LOADERS};
use std::io;

const ENROLLED_KEYS: &str = "loader/keys/";
const ENROLLED_PLATFORM_KEYS: [&str; 2] = ["loader/keys/auto/PK.auth", "loader/keys/auto/KEK.auth"];

/// A cluster's Secure Boot certificates.
#[derive(Clone, Debug)]
pub struct BootCertificates {
    /// The certificate enrolled in db.
    pub signing: Certificate,
    /// The certificate enrolled in PK and KEK.
    pub platform: Certificate,
}

#[derive(Debug)]
pub struct DiskSignatures {
    /// The kernel's signer, if the signature is valid.
    pub signer: Option<Certificate>,
    /// Files that could not be verified against the signer.
    pub unverified: Vec<String>,
    /// Whether [`Self::compare_keys`] has been called. Until then, the signer is untrusted.
    pub is_signer_checked: bool,
    kernel: String,
    /// The path of each PK or KEK update file, with its certificate if it enrols exactly one.
    platform_keys: Vec<(String, Option<Vec<u8>>)>,
}

impl DiskSignatures {
    /// Verifies a disk's signatures. Returns `None` if it does not use the cluster's own keys.
    pub fn of<S: Source>(disk: &OpenedDisk<S>) -> io::Result<Option<Self>> {
        let layers = disk.layers();
        let has_tree = layers
            .iter()
            .any(|layer| Trailer::read(&disk.file_source(layer.content)).is_some());
        if !has_tree && find_file(disk, ENROLLED_DB).is_none() {
            return Ok(None);
        }
        let path = disk.later_kernel().unwrap_or(UNIFIED_KERNEL);
        let mut found = Self {
            signer: None,
            unverified: Vec::new(),
            is_signer_checked: false,
            kernel: path.to_owned(),
            platform_keys: Vec::new(),
        };
        let kernel = read_path(disk, path)?;
        let Some((signer, words)) = signer_of(&kernel).zip(command_line(&kernel)) else {
            found.unverified.push(path.to_owned());
            return Ok(Some(found));
        };
        if !LOADERS.iter().any(|path| find_file(disk, path).is_some()) {
            found.unverified.push(LOADERS[0].to_owned());
        }
        for (path, content) in disk.files() {
            let path = path.as_str();
            // FAT is case-insensitive.
            let name = path.to_ascii_lowercase();
            let is_intact = if path == found.kernel {
                true
            } else if name.starts_with(ENTRIES) {
                !name.ends_with(".conf") || found.is_entry_intact(disk, path, words, &signer)?
            } else if ENROLLED_PLATFORM_KEYS.contains(&path) {
                let enrolled = enrolled_certificate(&read_file(disk, content)?);
                found.platform_keys.push((path.to_owned(), enrolled));
                true
            } else if name.starts_with(ENROLLED_KEYS) && name.ends_with(".auth") {
                let enrolled = enrolled_certificate(&read_file(disk, content)?);
                path == ENROLLED_DB && enrolled.as_deref() == Some(signer.der())
            } else if name.ends_with(".efi") {
                signer_of(&read_file(disk, content)?)
                    .is_some_and(|other| other.der() == signer.der())
            } else if path == VM_COMMAND_LINE && disk.generation() == 0 {
                read_file(disk, content)?.trim_ascii_end() == words.as_bytes()
            } else {
                true
            };
            if !is_intact {
                found.unverified.push(path.to_owned());
            }
        }
        let mut hashes = words
            .split(' ')
            .filter_map(|word| word.strip_prefix(LAYER_WORD));
        for layer in layers {
            if !is_verified(&read_file(disk, layer.content)?, hashes.next(), &signer) {
                found.unverified.push(layer.name.to_owned());
            }
        }
        let missing = hashes.map(|hash| format!("the missing layer {hash}"));
        found.unverified.extend(missing);
        found.signer = Some(signer);
        Ok(Some(found))
    }

    /// Whether a boot entry starts a kernel signed by `signer`, with only that kernel's embedded
    /// options. `words` is the command line of the generation that boots next.
    fn is_entry_intact<S: Source>(
        &self,
        disk: &OpenedDisk<S>,
        path: &str,
        words: &str,
        signer: &Certificate,
    ) -> io::Result<bool> {
        let text = read_path(disk, path)?;
        let Some((kernel, options)) = std::str::from_utf8(&text).ok().and_then(parse_entry) else {
            return Ok(false);
        };
        if path == format!("{ENTRIES}{}.conf", disk.generation()) {
            return Ok(kernel == self.kernel && options == words);
        }
        let kernel = read_path(disk, kernel)?;
        Ok(command_line(&kernel) == Some(&options)
            && signer_of(&kernel).is_some_and(|other| other.der() == signer.der()))
    }

    /// Marks files as unverified if their key does not match the cluster's.
    pub fn compare_keys(&mut self, expected: &BootCertificates) {
        self.is_signer_checked = true;
        if self.has_foreign_signer(expected) {
            self.unverified.insert(0, self.kernel.clone());
        }
        for (path, enrolled) in &self.platform_keys {
            if enrolled.as_deref() != Some(expected.platform.der()) {
                self.unverified.push(path.clone());
            }
        }
    }

    /// Whether the kernel is validly signed, but not with the cluster's key.
    pub fn has_foreign_signer(&self, expected: &BootCertificates) -> bool {
        self.signer
            .as_ref()
            .is_some_and(|signer| signer.der() != expected.signing.der())
    }

    /// Returns the SHA-256 of the signer's certificate, which equals that of the file `db.der`.
    pub fn signer_digest(&self) -> Option<Digest> {
        self.signer.as_ref().map(|signer| Digest::of(signer.der()))
    }
}

fn find_file<'a, S: Source>(disk: &'a OpenedDisk<S>, wanted: &str) -> Option<&'a Stretches> {
    disk.files()
        .find(|(path, _)| path.as_str() == wanted)
        .map(|(_, content)| content)
}

fn read_file<S: Source>(disk: &OpenedDisk<S>, content: &Stretches) -> io::Result<Vec<u8>> {
    let length = usize::try_from(content.size().get()).map_err(io::Error::other)?;
    disk.file_source(content).bytes(0, length)
}

/// Reads the file at `path`, treating a missing file as empty.
fn read_path<S: Source>(disk: &OpenedDisk<S>, path: &str) -> io::Result<Vec<u8>> {
    find_file(disk, path).map_or(Ok(Vec::new()), |content| read_file(disk, content))
}

/// Parses a boot entry into its kernel path and options, omitting the generation and trial options.
/// Returns `None` if the entry has a line that imgbuild never writes, such as `initrd`.
fn parse_entry(text: &str) -> Option<(&str, String)> {
    let (mut kernel, mut options) = (None, None);
    // systemd-boot treats both LF and CR as line endings.
    for line in text.split(['\n', '\r']).filter(|line| !line.is_empty()) {
        match line.split_once(' ')? {
            ("title" | "sort-key" | "version", _) => {}
            ("efi", path) if kernel.is_none() => kernel = Some(path.strip_prefix('/')?),
            ("options", words) if options.is_none() => options = Some(words),
            _ => return None,
        }
    }
    let is_bookkeeping = |word: &str| {
        matches!(
            word.split_once('='),
            Some(("imgbuild.generation" | "imgbuild.trial", value)) if value.parse::<u64>().is_ok()
        )
    };
    let mut words: Vec<&str> = options?.split(' ').collect();
    while words.last().is_some_and(|word| is_bookkeeping(word)) {
        words.pop();
    }
    Some((kernel?, words.join(" ")))
}

/// Returns the certificate that an `.auth` file enrols, provided that it enrols nothing else.
fn enrolled_certificate(file: &[u8]) -> Option<Vec<u8>> {
    match &SignatureList::of_update(file)?[..] {
        [list] => list.certificate().map(<[u8]>::to_vec),
        _ => None,
    }
}

fn signer_of(program: &[u8]) -> Option<Certificate> {
    let program = EfiProgram::parse(program).ok()?;
    program_signer(program.digest(), program.signature()?)
}

fn command_line(kernel: &[u8]) -> Option<&str> {
    std::str::from_utf8(EfiProgram::parse(kernel).ok()?.section(".cmdline")?).ok()
}

/// Verifies a shared layer against its `hash` from the command line, or a node layer against its
/// signature.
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
