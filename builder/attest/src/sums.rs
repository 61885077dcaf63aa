use crate::file::{ReleasePath, ReleasePathError};
use imgbuild_base::Digest;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The content of `SHA256SUMS`: the digest of every file in a release, sorted by path, in the
/// format of sha256sum (GNU coreutils).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sums(BTreeMap<ReleasePath, Digest>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SumsError {
    #[error("SHA256SUMS, line {line}: {text:?} is not a SHA-256, two spaces and a path")]
    Line {
        /// One-based.
        line: usize,
        text: String,
    },
    #[error("SHA256SUMS, line {line}")]
    Path {
        /// One-based.
        line: usize,
        #[source]
        source: ReleasePathError,
    },
    #[error("SHA256SUMS, line {line}: {path} is listed twice")]
    Twice {
        /// One-based.
        line: usize,
        path: ReleasePath,
    },
}

impl Sums {
    pub fn get(&self, path: &ReleasePath) -> Option<Digest> {
        self.0.get(path).copied()
    }

    /// Iterates over the files and their digests, sorted by path.
    pub fn iter(&self) -> impl Iterator<Item = (&ReleasePath, Digest)> {
        self.0.iter().map(|(path, digest)| (path, *digest))
    }
}

impl FromIterator<(ReleasePath, Digest)> for Sums {
    fn from_iter<I: IntoIterator<Item = (ReleasePath, Digest)>>(files: I) -> Self {
        Self(files.into_iter().collect())
    }
}

impl fmt::Display for Sums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.iter()
            .try_for_each(|(path, digest)| writeln!(f, "{digest}  {path}"))
    }
}

impl FromStr for Sums {
    type Err = SumsError;

    fn from_str(text: &str) -> Result<Self, SumsError> {
        let mut files = BTreeMap::new();
        for (at, text) in text.lines().enumerate() {
            let line = at + 1;
            let words = text
                .split_once("  ")
                .and_then(|(digest, path)| Some((digest.parse().ok()?, path)));
            let Some((digest, path)) = words else {
                let text = text.to_owned();
                return Err(SumsError::Line { line, text });
            };
            let path: ReleasePath = path
                .parse()
                .map_err(|source| SumsError::Path { line, source })?;
            if files.insert(path.clone(), digest).is_some() {
                return Err(SumsError::Twice { line, path });
            }
        }
        Ok(Self(files))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;

    #[test]
    fn round_trips() {
        let one = Digest::of(b"1");
        let text = format!("{one}  a\n{one}  layers/b\n");
        let sums: Sums = text.parse().unwrap();
        assert_eq!(sums.to_string(), text);
        assert_eq!(sums.get(&"layers/b".parse().unwrap()), Some(one));
    }

    #[test]
    fn rejects_invalid_lines() {
        let one = Digest::of(b"1");
        let parse = |text: String| text.parse::<Sums>();
        let line = parse(format!("{one} a"));
        assert_matches!(line, Err(SumsError::Line { line: 1, .. }));
        let path = parse(format!("{one}  a\n{one}  ../a"));
        assert_matches!(path, Err(SumsError::Path { line: 2, .. }));
        let twice = parse(format!("{one}  a\n{one}  a"));
        assert_matches!(twice, Err(SumsError::Twice { line: 2, .. }));
    }

    proptest! {
        #[test]
        fn arbitrary_text_round_trips_or_is_rejected(text in "[a-f0-9]{62,66} {1,3}[a-c./ \n-]{0,12}") {
            if let Ok(sums) = text.parse::<Sums>() {
                prop_assert_eq!(sums.to_string().parse::<Sums>(), Ok(sums));
            }
        }
    }
}
