use imgbuild_base::{Classified, Digest, ErrorClass, Failure};
use std::io;
use std::path::{Path, PathBuf};

/// Why the store could not do what it was asked.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error(
        "no space left while {doing} {}: nothing was damaged; free some space there, \
         run `imgbuild store gc`, or name another store with --store",
        path.display()
    )]
    Full {
        /// What was being done, as a gerund.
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
        /// What was being done, as a gerund.
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// Something had to be written to a store that can only be read.
    #[error(
        "the store {} is read-only (because of its file system or its owner), but {doing} needs \
         write access: use another with --store",
        path.display()
    )]
    ReadOnly {
        /// What was being done, as a gerund.
        doing: &'static str,
        path: PathBuf,
    },
    #[error("{doing} {}", path.display())]
    Io {
        /// What was being done, as a gerund.
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error(
        "{} contains {found:?}, but this version of imgbuild expects {expected:?}: use the version \
         that created it, or another store with --store",
        path.display()
    )]
    Version {
        /// The `VERSION` file.
        path: PathBuf,
        /// What it says (at most its first 64 characters).
        found: String,
        expected: &'static str,
    },
    #[error(
        "{} is not empty and not an imgbuild store: use an empty or new directory with --store",
        path.display()
    )]
    NotAStore { path: PathBuf },
    #[error("the store has no results for {name:?}: {}", listed(roots))]
    NoRoot {
        name: String,
        /// The recipes for which something is kept.
        roots: Vec<String>,
    },
    #[error(
        "expected {expected}{}, got {found} of {found_len} bytes: nothing was kept",
        expected_len.map(|len| format!(" of {len} bytes")).unwrap_or_default()
    )]
    Mismatch {
        expected: Digest,
        /// The length that was promised, if any was.
        expected_len: Option<u64>,
        /// The digest of what was written.
        found: Digest,
        /// The length of what was written.
        found_len: u64,
    },
    #[error("the result of {step} refers to {digest} ({len} bytes), which is not in the store")]
    MissingObject {
        step: String,
        digest: Digest,
        len: u64,
    },
    #[error(
        "the store has results of {} recipes named {name:?}: select one by its path, {}",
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
    /// The error of `doing` something to `path`, with what the user can do about it.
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

    /// For use in `map_err`.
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
    /// Keeps the kind, for writers that must answer with an [`io::Error`].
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

fn listed(roots: &[String]) -> String {
    match roots {
        [] => "it has no roots".to_owned(),
        names => format!("it keeps results for {}", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn a_full_disk_is_told_apart_and_names_the_file() {
        let path = Path::new("/dev/full");
        let mut full = fs_err::OpenOptions::new().write(true).open(path).unwrap();
        let refused = full.write_all(b"x").unwrap_err();
        let error = StoreError::io("writing", path, refused);
        assert!(matches!(error, StoreError::Full { .. }), "{error:?}");
        assert!(error.to_string().contains("/dev/full"), "{error}");
        assert_eq!(io::Error::from(error).kind(), io::ErrorKind::StorageFull);
    }
}
