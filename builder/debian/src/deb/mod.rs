//! Binary packages: a `.deb` in memory becomes a tree of files, nothing is run.
//!
//! [`unpack`] decompresses, reads the tar, drops what is not wanted and hashes what is, all
//! in one pass; the wanted bodies end up one after the other in a single buffer, the *pack*.
//! An [`UnpackedDeb`] is written as [`UnpackedDeb::encode_manifest`] and, behind it,
//! [`UnpackedDeb::pack`]; it comes back from the two ([`UnpackedDeb::decode`]) without
//! copying or hashing: they may be one memory-mapped file.
//!
//! Paths are rewritten for merged `/usr`: what lies below `bin`, `sbin`, `lib`, `lib32`,
//! `lib64`, `libx32` or `libo32` moves below `usr/`, as it would when dpkg follows the links
//! of base-files. Those links themselves stay where they are.

mod container;
mod control_file;
mod manifest;
mod unpack;

pub use control_file::ControlFile;
pub use manifest::PackManifestError;
pub use unpack::unpack;

use crate::control::{ControlError, Stanza};
use bytes::Bytes;
use imgbuild_base::{Digest, Entry, Epoch, EpochError, Kind, Meta, PathError, Tree, TreePath};
use std::collections::BTreeMap;
use std::io;

#[derive(Debug, thiserror::Error)]
pub enum DebError {
    /// It does not begin as an `ar` archive.
    #[error("not a Debian package: {len} bytes that do not begin with \"!<arch>\"")]
    NotAnArchive {
        /// Size of what was given.
        len: usize,
    },
    #[error("the package is truncated: the archive member at byte {offset} is incomplete")]
    Truncated { offset: usize },
    #[error("the archive member at byte {offset} of the package has a malformed header")]
    Header { offset: usize },
    /// Another member was expected (deb(5)).
    #[error("the package has a member {found:?} where {expected:?} was expected")]
    Member {
        found: String,
        /// The expected name, or how it begins.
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
        /// The entry as the tar names it.
        path: String,
    },
    /// The control tar has no `control`.
    #[error("{0} holds no file \"control\"")]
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
    #[error("entry {path:?} is a hard link to {target:?}, which is not a file before it")]
    HardLink { path: TreePath, target: TreePath },
    #[error("entry {0:?} is a symbolic link without a target")]
    EmptyLink(TreePath),
    #[error("the package holds {0} twice")]
    Duplicate(TreePath),
    #[error("the package holds {path}, but {above} is {what}")]
    Below {
        path: TreePath,
        above: TreePath,
        what: &'static str,
    },
}

/// A package as data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnpackedDeb {
    control: Stanza,
    /// Paths of the configuration files it declares, whether kept or not.
    conffiles: Vec<TreePath>,
    /// The members of its control archive that take part in an installation.
    control_files: BTreeMap<ControlFile, Bytes>,
    /// What was kept, in path order.
    rows: Vec<PackEntry>,
    /// The kept bodies, one after the other.
    pack: Bytes,
}

/// One kept entry; a file's body is a window on the pack.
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

/// Where in the pack a body lies.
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
    #[must_use]
    pub const fn control(&self) -> &Stanza {
        &self.control
    }

    /// The package's name; empty where its stanza has none.
    #[must_use]
    pub fn name(&self) -> &str {
        self.control.get("Package").unwrap_or_default()
    }

    /// The configuration files it declares (deb-conffiles(5)), whether they were kept or not,
    /// in their order there and at their merged-`/usr` paths.
    #[must_use]
    pub fn conffiles(&self) -> &[TreePath] {
        &self.conffiles
    }

    /// A member of its control archive, where it has one of that kind.
    #[must_use]
    pub fn control_file(&self, file: ControlFile) -> Option<&Bytes> {
        self.control_files.get(&file)
    }

    /// The kept bodies, one after the other, each once.
    #[must_use]
    pub const fn pack(&self) -> &Bytes {
        &self.pack
    }

    /// Every kept path, in order.
    pub fn paths(&self) -> impl Iterator<Item = &TreePath> {
        self.rows.iter().map(|row| &row.path)
    }

    /// The time of the newest file that was kept.
    #[must_use]
    pub fn newest(&self) -> Epoch {
        let times = self.rows.iter().map(|row| row.meta.mtime);
        times.max().unwrap_or(Epoch::ZERO)
    }

    /// The kept files as a tree. Bodies are windows on the pack: nothing is copied.
    #[must_use]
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

/// Directories that base-files makes links into `usr/`.
const MERGED: [&str; 7] = ["bin", "sbin", "lib", "lib32", "lib64", "libo32", "libx32"];

/// Where a path lies once `/usr` is merged. `link`: the entry is a symbolic link, so that a
/// top-level name is base-files' own link and stays.
fn merged(path: TreePath, link: bool) -> Result<TreePath, PathError> {
    let text = path.as_str();
    let (first, rest) = text.split_once('/').unwrap_or((text, ""));
    if MERGED.contains(&first) && !(link && rest.is_empty()) {
        return TreePath::new(&format!("usr/{text}"));
    }
    Ok(path)
}
