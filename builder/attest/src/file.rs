use imgbuild_base::Digest;
use serde::{Deserialize, Serialize};
use std::str::FromStr;

/// The path of a file in a release, either `name` or `directory/name`.
///
/// Each component has 1 to 200 characters from `A-Z a-z 0-9 . _ + -` and does not start with a dot
/// or a hyphen. A path therefore cannot escape the release or be hidden, and needs no escaping in
/// checksum files, URLs or shells.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, derive_more::Display,
)]
#[serde(try_from = "String", into = "String")]
pub struct ReleasePath(String);

/// An invalid release path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a valid path in a release: expected a name, or a directory and a name, of A-Z, a-z, \
     0-9, '.', '_', '+' and '-', not beginning with '.' or '-'"
)]
pub struct ReleasePathError(pub String);

impl ReleasePath {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this is the file that a nested release has at `path`, in either layout.
    pub fn is(&self, path: &str) -> bool {
        (Layout::ALL.iter()).any(|layout| layout.arrange(path) == self.0)
    }
}

/// The arrangement of a release's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    Nested,
    /// One directory, with names that GitHub Releases keeps.
    Flat,
}

impl Layout {
    const ALL: [Self; 2] = [Self::Nested, Self::Flat];

    /// Returns the place of the file that a nested release has at `path`.
    pub fn locate(self, path: &str) -> Result<ReleasePath, ReleasePathError> {
        self.arrange(path).parse()
    }

    fn arrange(self, path: &str) -> String {
        match self {
            Self::Nested => path.to_owned(),
            Self::Flat => path.replace('/', "-").replace('+', "_"),
        }
    }
}

fn is_part(text: &str) -> bool {
    let allowed = |b: u8| b.is_ascii_alphanumeric() || b"._+-".contains(&b);
    !text.is_empty()
        && text.len() <= 200
        && !text.starts_with(['.', '-'])
        && text.bytes().all(allowed)
}

impl FromStr for ReleasePath {
    type Err = ReleasePathError;

    fn from_str(text: &str) -> Result<Self, ReleasePathError> {
        let fine = match text.split_once('/') {
            Some((directory, name)) => is_part(directory) && is_part(name),
            None => is_part(text),
        };
        if fine {
            Ok(Self(text.to_owned()))
        } else {
            Err(ReleasePathError(text.to_owned()))
        }
    }
}

impl TryFrom<String> for ReleasePath {
    type Error = ReleasePathError;

    fn try_from(text: String) -> Result<Self, ReleasePathError> {
        text.parse()
    }
}

impl From<ReleasePath> for String {
    fn from(path: ReleasePath) -> Self {
        path.0
    }
}

/// A reference to a file in a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileRecord {
    pub path: ReleasePath,
    /// In bytes.
    pub size: u64,
    pub sha256: Digest,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_file_in_both_layouts() {
        let flat = Layout::Flat.locate("layers/12-c++.squashfs").unwrap();
        assert_eq!(flat.as_str(), "layers-12-c__.squashfs");
        for path in [flat, "layers/12-c++.squashfs".parse().unwrap()] {
            assert!(path.is("layers/12-c++.squashfs"));
            assert!(!path.is("12-c++.squashfs"));
        }
    }

    #[test]
    fn validates_release_paths() {
        for fine in ["SHA256SUMS", "layers/00-base.squashfs", "a+b_c.img.zst"] {
            assert_eq!(fine.parse::<ReleasePath>().unwrap().as_str(), fine);
        }
        let long = "x".repeat(201);
        for bad in [
            "", "/a", "a/", "a/b/c", "../a", "a/..", ".a", "-a", "a b", "a\n", "\u{e4}", &long,
        ] {
            let error = ReleasePathError(bad.to_owned());
            assert_eq!(bad.parse::<ReleasePath>(), Err(error));
        }
    }
}
