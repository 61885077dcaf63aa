//! Errors from reading and writing FAT volumes.

use imgbuild_base::{ByteSize, TreePath};

/// The maximum number of files and directories on a volume. imgbuild writes about 50.
pub(super) const MOST_ENTRIES: usize = 1 << 18;
/// The maximum combined length of all paths, in bytes.
pub(super) const MOST_NAMES: usize = 32 << 20;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FatError {
    #[error(
        "a FAT32 volume cannot be {0} bytes: expected a multiple of 512 of at least 33 MiB and less than 2 TiB"
    )]
    Size(u64),
    #[error("the files need {needed} but the volume holds {available}: make it larger")]
    Full {
        /// The space needed for all files and directories, in whole clusters.
        needed: ByteSize,
        available: ByteSize,
    },
    #[error("/{path} is {size}: files on FAT must be smaller than 4 GiB")]
    FileTooLarge { path: TreePath, size: ByteSize },
    #[error("/{path} is not a valid name on FAT: {why}")]
    Name { path: TreePath, why: &'static str },
    #[error("/{first} and /{second} have the same name on FAT, which ignores case: rename one")]
    Case {
        /// The path that sorts first.
        first: TreePath,
        second: TreePath,
    },
    #[error("/{0} has too many entries: a directory on FAT is limited to 2 MiB")]
    DirectoryTooLarge(String),
    #[error("/{path} is {what}: FAT supports only directories and files")]
    Kind { path: TreePath, what: &'static str },
    #[error("the parent directory of /{0} is missing from the tree")]
    Orphan(TreePath),
    #[error("/{0} should be written last, but there is no such file or directory")]
    NoSuchEntry(TreePath),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FatReadError {
    #[error("not a FAT32 volume: {0}")]
    NotFat32(&'static str),
    #[error("the FAT volume should have {expected} bytes, but only {found} are present")]
    Truncated {
        /// The size according to the boot sector.
        expected: u64,
        found: u64,
    },
    #[error("/{path}: {what} (cluster {cluster}): the volume is damaged, see fsck.fat")]
    Chain {
        /// The affected file or directory, or an empty string for the root.
        path: String,
        /// The cluster at which the error was found.
        cluster: u32,
        what: &'static str,
    },
    #[error("/{directory} contains the invalid name {name:?}: the volume is damaged")]
    Name { directory: String, name: String },
    #[error("/{0} appears twice: the volume is damaged")]
    Duplicate(TreePath),
    #[error("the FAT volume cannot be read at offset {at}: {reason}")]
    Medium {
        /// The byte offset from the start of the volume.
        at: u64,
        reason: String,
    },
    #[error("/{0} is more than 64 directories deep")]
    TooDeep(TreePath),
    #[error(
        "the FAT volume is too large: it has more than {MOST_ENTRIES} files and directories, or \
         more than {} of names",
        ByteSize::bytes(MOST_NAMES as u64)
    )]
    TooMany,
}
