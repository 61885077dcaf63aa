//! Binary packages: turns an in-memory `.deb` into a file tree without running anything.
//!
//! [`unpack`] decompresses, reads the tar, filters the entries and hashes the remaining files in a
//! single pass. Their contents are concatenated in one buffer, the *pack*. An [`UnpackedDeb`] is
//! stored as [`UnpackedDeb::encode_manifest`] followed by [`UnpackedDeb::pack`].
//! [`UnpackedDeb::decode`] restores it without copying or hashing, so both can live in one
//! memory-mapped file.
//!
//! Paths are rewritten for merged `/usr`: anything under `bin`, `sbin`, `lib`, `lib32`, `lib64`,
//! `libx32` or `libo32` moves under `usr/`, as it would when dpkg follows the symlinks from
//! base-files. The symlinks themselves are not moved.

mod container;
mod control_file;
mod manifest;
mod unpack;

pub use control_file::ControlFile;
pub use manifest::PackManifestError;
pub use unpack::{read_stanza, unpack};

use crate::control::{ControlError, Stanza};
use bytes::Bytes;
use imgbuild_base::{Digest, Entry, Epoch, EpochError, Kind, Meta, PathError, Tree, TreePath};
use std::collections::BTreeMap;
use std::io;

#[derive(Debug, thiserror::Error)]
pub enum DebError {
    /// The input does not start with the `ar` magic.
    #[error("not a Debian package: {len} bytes that do not begin with \"!<arch>\"")]
    NotAnArchive {
        /// Input size in bytes.
        len: usize,
    },
    #[error("the package is truncated: the archive member at byte {offset} is incomplete")]
    Truncated { offset: usize },
    #[error("the archive member at byte {offset} of the package has a malformed header")]
    Header { offset: usize },
    /// An unexpected archive member (deb(5)).
    #[error("the package has a member {found:?} where {expected:?} was expected")]
    Member {
        found: String,
        /// The expected name or prefix.
        expected: &'static str,
    },
    #[error("the package has format {0:?}: only 2.x is supported")]
    Format(String),
    #[error(
        "member {0:?} has an unknown compression: expected none, .gz, .xz, .zst, .bz2 or .lzma"
    )]
    Compression(String),
    #[error("reading {member}: {source}")]
    Read { member: String, source: io::Error },
    #[error("{member} is truncated within {path}")]
    Short {
        member: String,
        /// The entry's name in the tar archive.
        path: String,
    },
    /// The control tar has no `control`.
    #[error("{0} has no \"control\" file")]
    NoControl(String),
    #[error("the package's control file: {0}")]
    Control(#[from] ControlError),
    #[error("the package has an invalid entry: {0}")]
    Path(#[from] PathError),
    #[error("the package has an entry with the absolute name {0:?}: expected one like \"./usr\"")]
    Absolute(String),
    #[error("the package has an entry with a name or link target that is not UTF-8: {0:?}")]
    NotUtf8(String),
    #[error("entry {path:?} has an invalid {what}: {value}")]
    Number {
        path: String,
        what: &'static str,
        value: String,
    },
    #[error("entry {path:?} has an invalid modification time: {source}")]
    Time { path: String, source: EpochError },
    #[error(
        "entry {path:?} is of type {kind}: only files, directories, links and character devices are unpacked"
    )]
    Kind { path: String, kind: String },
    #[error("entry {path:?} is a hard link to {target:?}, which is not an earlier file")]
    HardLink { path: TreePath, target: TreePath },
    #[error("entry {0:?} is a symbolic link without a target")]
    EmptyLink(TreePath),
    #[error("the package contains {0} twice")]
    Duplicate(TreePath),
    #[error("the package contains {path}, but {above} is {what}")]
    Below {
        path: TreePath,
        above: TreePath,
        what: &'static str,
    },
}

/// A package unpacked in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnpackedDeb {
    control: Stanza,
    /// Declared configuration files, including those that were filtered out.
    conffiles: Vec<TreePath>,
    /// The control archive members that are used during installation.
    control_files: BTreeMap<ControlFile, Bytes>,
    /// Kept entries, in path order.
    rows: Vec<PackEntry>,
    /// Concatenated contents of the kept files.
    pack: Bytes,
}

/// A kept entry. File contents are stored as a range of the pack.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PackEntry {
    path: TreePath,
    meta: Meta,
    kind: RowKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum RowKind {
    Directory,
    File(PackRange),
    Symlink(String),
    CharDevice { major: u32, minor: u32 },
}

/// Location of a file's contents in the pack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PackRange {
    offset: usize,
    len: usize,
    digest: Digest,
}

impl RowKind {
    const fn describe(&self) -> &'static str {
        match self {
            Self::Directory => "a directory",
            Self::File(_) => "a file",
            Self::Symlink(_) => "a symbolic link",
            Self::CharDevice { .. } => "a character device",
        }
    }
}

impl UnpackedDeb {
    /// The package's control stanza.
    pub const fn control(&self) -> &Stanza {
        &self.control
    }

    /// Returns the package name, or an empty string if the stanza has none.
    pub fn name(&self) -> &str {
        self.control.get("Package").unwrap_or_default()
    }

    /// Returns the declared configuration files (deb-conffiles(5)) in their original order, with
    /// merged-`/usr` paths. Includes files that were filtered out.
    pub fn conffiles(&self) -> &[TreePath] {
        &self.conffiles
    }

    /// Returns the given member of the control archive, if present.
    pub fn control_file(&self, file: ControlFile) -> Option<&Bytes> {
        self.control_files.get(&file)
    }

    /// Returns the concatenated contents of the kept files, each stored once.
    pub const fn pack(&self) -> &Bytes {
        &self.pack
    }

    /// Iterates over the kept paths in order.
    pub fn paths(&self) -> impl Iterator<Item = &TreePath> {
        self.rows.iter().map(|row| &row.path)
    }

    /// Returns the latest modification time among the kept files.
    pub fn newest(&self) -> Epoch {
        self.rows
            .iter()
            .map(|row| row.meta.mtime)
            .max()
            .unwrap_or(Epoch::ZERO)
    }

    /// Returns the kept files as a tree. Contents are slices of the pack, so nothing is copied.
    pub fn tree(&self) -> Tree {
        let mut tree = Tree::new();
        for PackEntry { path, meta, kind } in &self.rows {
            let kind = match kind {
                RowKind::Directory => Kind::Directory,
                RowKind::File(window) => {
                    let range = window.offset..window.offset + window.len;
                    Kind::File(imgbuild_base::Body::known(
                        self.pack.slice(range),
                        window.digest,
                    ))
                }
                RowKind::Symlink(target) => Kind::Symlink(target.clone()),
                &RowKind::CharDevice { major, minor } => Kind::CharDevice { major, minor },
            };
            let entry = Entry { meta: *meta, kind };
            tree.put(path.clone(), entry);
        }
        tree
    }
}

/// Directories that base-files turns into symlinks to `usr/`.
const MERGED: [&str; 7] = ["bin", "sbin", "lib", "lib32", "lib64", "libo32", "libx32"];

/// Maps a path to its merged-`/usr` location. `link` is set for symlinks: a top-level one belongs
/// to base-files and is not moved.
fn to_merged_usr(path: TreePath, link: bool) -> Result<TreePath, PathError> {
    let text = path.as_str();
    let (first, rest) = text.split_once('/').unwrap_or((text, ""));
    if MERGED.contains(&first) && !(link && rest.is_empty()) {
        return TreePath::new(&format!("usr/{text}"));
    }
    Ok(path)
}
