use imgbuild_base::{Classified, Digest, ErrorClass, Failure};
use std::io;
use std::path::{Path, PathBuf};

/// An error from a store operation.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error(
        "no space left while {doing} {}: nothing was damaged; free some space there, run `imgbuild \
         store gc`, or use another store with --store",
        path.display()
    )]
    Full {
        /// The failed operation, as a gerund.
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error(
        "permission denied while {doing} {}: make it accessible to this user, or use another store \
         with --store",
        path.display()
    )]
    Denied {
        /// The failed operation, as a gerund.
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A write was attempted on a read-only store.
    #[error(
        "the store {} is read-only (because of its file system or its owner), but {doing} needs \
         write access: use another with --store",
        path.display()
    )]
    ReadOnly {
        /// The failed operation, as a gerund.
        doing: &'static str,
        path: PathBuf,
    },
    #[error("{doing} {}", path.display())]
    Io {
        /// The failed operation, as a gerund.
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error(
        "{} contains {found:?}, but this version of imgbuild expects {expected:?}: upgrade \
         imgbuild, or use another store with --store",
        path.display()
    )]
    Version {
        /// The `VERSION` file.
        path: PathBuf,
        /// The file's content, truncated to 64 characters.
        found: String,
        expected: &'static str,
    },
    #[error(
        "{} is not empty and not an imgbuild store: use an empty or new directory with --store",
        path.display()
    )]
    NotAStore { path: PathBuf },
    #[error("the store has no results for {name:?}: {}", describe_roots(roots))]
    NoRoot {
        name: String,
        /// The recipes that do have roots.
        roots: Vec<String>,
    },
    #[error(
        "expected {expected}{}, got {found} of {found_len} bytes: the data was discarded",
        expected_len.map_or_default(|len| format!(" of {len} bytes"))
    )]
    Mismatch {
        expected: Digest,
        /// The expected length, if one was given.
        expected_len: Option<u64>,
        /// Digest of the written data.
        found: Digest,
        /// Length of the written data.
        found_len: u64,
    },
    #[error("the result of {step} refers to {digest} ({len} bytes), which is not in the store")]
    MissingObject {
        step: String,
        digest: Digest,
        len: u64,
    },
    #[error(
        "the store has results for {} recipes named {name:?}: select one by its path, {}",
        identities.len(), identities.join(" or ")
    )]
    AmbiguousRoot {
        name: String,
        identities: Vec<String>,
    },
    #[error(
        "another imgbuild process is using {}: wait until it has finished, then run `store gc` again",
        path.display()
    )]
    InUse { path: PathBuf },
}

impl StoreError {
    /// Classifies an I/O error from `doing` something to `path`, so that the message can suggest a
    /// fix.
    pub(crate) fn io(doing: &'static str, path: &Path, source: io::Error) -> Self {
        let path = path.to_owned();
        match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full {
                doing,
                path,
                source,
            },
            io::ErrorKind::PermissionDenied => Self::Denied {
                doing,
                path,
                source,
            },
            io::ErrorKind::ReadOnlyFilesystem => Self::ReadOnly { doing, path },
            _ => Self::Io {
                doing,
                path,
                source,
            },
        }
    }

    /// Like [`Self::io`], for use with `map_err`.
    pub(crate) fn at(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::io(doing, path, source)
    }
}

impl Classified for StoreError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Mismatch { .. } => Failure::Verify.into(),
            _ => Failure::Storage.into(),
        }
    }
}

impl From<StoreError> for io::Error {
    /// Preserves the error kind, for writers that must return an [`io::Error`].
    fn from(error: StoreError) -> Self {
        let kind = match &error {
            StoreError::Full { source, .. }
            | StoreError::Denied { source, .. }
            | StoreError::Io { source, .. } => source.kind(),
            StoreError::ReadOnly { .. } => io::ErrorKind::ReadOnlyFilesystem,
            StoreError::Mismatch { .. } | StoreError::Version { .. } => io::ErrorKind::InvalidData,
            StoreError::InUse { .. } => io::ErrorKind::ResourceBusy,
            _ => io::ErrorKind::Other,
        };
        Self::new(kind, error)
    }
}

fn describe_roots(roots: &[String]) -> String {
    match roots {
        [] => "it has no roots".to_owned(),
        names => format!("it keeps results for {}", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::io::Write as _;

    #[test]
    fn full_disk_has_its_own_error_with_the_path() {
        let path = Path::new("/dev/full");
        let mut full = fs_err::OpenOptions::new().write(true).open(path).unwrap();
        let refused = full.write_all(b"x").unwrap_err();
        let error = StoreError::io("writing", path, refused);
        assert_matches!(error, StoreError::Full { .. });
        assert!(error.to_string().contains("/dev/full"), "{error}");
        assert_eq!(io::Error::from(error).kind(), io::ErrorKind::StorageFull);
    }
}
