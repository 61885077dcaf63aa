//! dm-verity layers, which the kernel verifies as it reads them
//! (`Documentation/admin-guide/device-mapper/verity.rst`).
//!
//! A layer file is made of 4096-byte blocks that hold the file system, its hash tree (format 1,
//! SHA-256, no salt or superblock) and a trailer. The trailer is zero-padded text:
//!
//! ```text
//! verity ROOTHASH BLOCKS
//! signature BASE64          of the first line; only in a node's own layer
//! certificate BASE64        likewise
//! ```
//!
//! The trailer is parsed by `overlays/initramfs/verified`.

use crate::source::Source;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use imgbuild_base::Digest;
use rayon::prelude::*;
use std::{fmt, io};

const BLOCK: usize = 4096;

/// The values needed to verify a layer. Displayed as `ROOTHASH,BLOCKS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RootHash {
    hash: Digest,
    /// The number of file system blocks. The hash tree follows them.
    blocks: usize,
}

impl fmt::Display for RootHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{}", self.hash, self.blocks)
    }
}

impl RootHash {
    /// Returns the trailer's first line, which is the signed message.
    pub fn line(&self) -> String {
        format!("verity {} {}\n", self.hash, self.blocks)
    }

    /// Whether a layer's file system and hash tree match this root hash.
    pub fn matches(&self, layer: &[u8]) -> bool {
        let parts = layer.split_at_checked(self.blocks.saturating_mul(BLOCK));
        parts.is_some_and(|(data, rest)| {
            let (tree, hash) = build_hash_tree(data);
            hash == self.hash && rest.starts_with(&tree)
        })
    }
}

/// Pads a file system to whole blocks and appends its hash tree.
pub fn append_tree(layer: &mut Vec<u8>) -> RootHash {
    let blocks = layer.len().div_ceil(BLOCK).max(1);
    layer.resize(blocks * BLOCK, 0);
    let (tree, hash) = build_hash_tree(layer);
    layer.extend(tree);
    RootHash { hash, blocks }
}

/// Returns the hash tree for `blocks`, top level first, and the root hash.
fn build_hash_tree(blocks: &[u8]) -> (Vec<u8>, Digest) {
    if blocks.len() <= BLOCK {
        return (Vec::new(), Digest::of(blocks));
    }
    let mut level = blocks
        .par_chunks(BLOCK)
        .map(|block| *Digest::of(block).as_bytes())
        .collect::<Vec<_>>()
        .into_flattened();
    level.resize(level.len().next_multiple_of(BLOCK), 0);
    let (mut above, hash) = build_hash_tree(&level);
    above.extend(level);
    (above, hash)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LayerSignature {
    /// An RSA PKCS #1 v1.5 signature with SHA-256.
    pub signature: Vec<u8>,
    /// The signer's DER-encoded certificate.
    pub certificate: Vec<u8>,
}

/// The last block of a layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trailer {
    pub root: RootHash,
    pub signed: Option<LayerSignature>,
}

impl Trailer {
    /// # Errors
    /// Fails if the certificate does not fit in the block.
    pub fn to_block(&self) -> io::Result<Vec<u8>> {
        let mut text = self.root.line();
        if let Some(signed) = &self.signed {
            text += &format!(
                "signature {}\ncertificate {}\n",
                STANDARD.encode(&signed.signature),
                STANDARD.encode(&signed.certificate)
            );
        }
        if text.len() > BLOCK {
            return Err(io::Error::other(
                "the signing certificate is too large for a layer: use one of at most 2,700 bytes",
            ));
        }
        let mut block = text.into_bytes();
        block.resize(BLOCK, 0);
        Ok(block)
    }

    /// Reads a layer's trailer. Returns `None` if it has none.
    pub fn read(layer: &(impl Source + ?Sized)) -> Option<Self> {
        let at = layer.size().get().checked_sub(BLOCK as u64)?;
        let text = String::from_utf8(layer.bytes(at, BLOCK).ok()?).ok()?;
        let mut lines = text.lines();
        let (hash, blocks) = lines.next()?.strip_prefix("verity ")?.split_once(' ')?;
        let root = RootHash {
            hash: hash.parse().ok()?,
            blocks: blocks.parse().ok()?,
        };
        let mut field = |name| STANDARD.decode(lines.next()?.strip_prefix(name)?).ok();
        let signed =
            field("signature ")
                .zip(field("certificate "))
                .map(|(signature, certificate)| LayerSignature {
                    signature,
                    certificate,
                });
        Some(Self { root, signed })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    /// Uses sizes near the thresholds at which the tree gains a level.
    #[test]
    fn hash_tree_matches_veritysetup() {
        for blocks in [2, 128, 129, 128 * 128 + 1] {
            let dir = tempfile::tempdir().unwrap();
            let mut layer = vec![0; blocks * BLOCK];
            for (number, block) in layer.chunks_mut(BLOCK).enumerate() {
                block[..8].copy_from_slice(&(number as u64).to_le_bytes());
            }
            fs_err::write(dir.path().join("data"), &layer).unwrap();
            let judge = Command::new("/usr/sbin/veritysetup")
                .current_dir(&dir)
                .args(["format", "--no-superblock", "--salt=-", "data", "tree"])
                .output()
                .unwrap();
            let root = append_tree(&mut layer);
            let printed = String::from_utf8_lossy(&judge.stdout);
            assert!(printed.contains(&root.hash.to_string()), "{judge:?}");
            assert!(fs_err::read(dir.path().join("tree")).unwrap() == layer[blocks * BLOCK..]);
        }
    }

    #[test]
    fn detects_changes_to_data_or_hash_tree() {
        let mut layer = vec![7; 3 * BLOCK - 1];
        let root = append_tree(&mut layer);
        let trailer = Trailer { root, signed: None };
        assert_eq!(Trailer::read(&layer[..]), None);
        layer.extend(trailer.to_block().unwrap());
        assert_eq!(Trailer::read(&layer[..]), Some(trailer));
        assert!(root.matches(&layer) && !root.matches(&layer[..BLOCK]));
        for at in [0, 3 * BLOCK - 1, 3 * BLOCK, 4 * BLOCK - 1] {
            let mut changed = layer.clone();
            changed[at] ^= 1;
            assert!(!root.matches(&changed), "{at}");
        }
    }
}
