use crate::object::VerifiedObject;
use imgbuild_base::Digest;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The kind of a step, such as "fetch" or "squashfs". It is used as a directory name, so it must be
/// 1 to 32 lowercase letters, digits and hyphens, starting with a letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct StepKind(Cow<'static, str>);

/// An invalid step kind or step key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KindError {
    #[error(
        "{0:?} is not a step kind: expected 1 to 32 of a-z, 0-9 and '-', starting with a letter"
    )]
    Kind(String),
    /// The text is not of the form `kind:digest`.
    #[error("{0:?} is not a step key: expected a kind, ':' and a SHA-256")]
    Key(String),
}

impl StepKind {
    /// Validates a kind name.
    ///
    /// # Errors
    /// Returns [`KindError::Kind`] if the name is invalid.
    pub fn new(name: impl Into<String>) -> Result<Self, KindError> {
        let name = name.into();
        if is_kind(name.as_bytes()) {
            Ok(Self(Cow::Owned(name)))
        } else {
            Err(KindError::Kind(name))
        }
    }

    /// Creates a kind from a static name. In a constant, an invalid name is a compile error.
    ///
    /// # Panics
    /// Panics if the name is invalid.
    pub const fn known(name: &'static str) -> Self {
        assert!(is_kind(name.as_bytes()), "not a kind of step");
        Self(Cow::Borrowed(name))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

const fn is_kind(name: &[u8]) -> bool {
    if name.is_empty() || name.len() > 32 || !name[0].is_ascii_lowercase() {
        return false;
    }
    let mut at = 1;
    while at < name.len() {
        let byte = name[at];
        if !(byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-') {
            return false;
        }
        at += 1;
    }
    true
}

/// Identifies a step by its kind and the SHA-256 of its canonical encoding (built with
/// [`imgbuild_base::Hasher::field`]), which covers everything that can affect its result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepKey {
    kind: StepKind,
    digest: Digest,
}

impl StepKey {
    /// Creates a key from a kind and the digest of a step's canonical encoding.
    pub const fn new(kind: StepKind, digest: Digest) -> Self {
        Self { kind, digest }
    }

    pub const fn kind(&self) -> &StepKind {
        &self.kind
    }

    /// Returns the digest of the step's description, not of its result.
    pub const fn digest(&self) -> Digest {
        self.digest
    }
}

impl fmt::Display for StepKey {
    /// Formats the key as `kind:digest`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.digest)
    }
}

impl FromStr for StepKey {
    type Err = KindError;

    fn from_str(text: &str) -> Result<Self, KindError> {
        let bad = || KindError::Key(text.to_owned());
        let (kind, digest) = text.split_once(':').ok_or_else(bad)?;
        let digest = digest.parse().map_err(|_| bad())?;
        Ok(Self::new(StepKind::new(kind)?, digest))
    }
}

/// A reference to a step's output object. Its presence and integrity are checked only when it is
/// read ([`crate::Store::output`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOutput {
    pub digest: Digest,
    /// In bytes.
    pub len: u64,
}

impl From<&VerifiedObject> for StepOutput {
    fn from(object: &VerifiedObject) -> Self {
        Self {
            digest: object.digest(),
            len: object.len(),
        }
    }
}

/// The result of a step. It must not contain secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepResult {
    /// Human-readable description, such as "squashfs of base, arm64".
    pub what: String,
    /// The step's inputs for `imgbuild why`, as digests or short values by name.
    #[serde(default)]
    pub inputs: BTreeMap<String, String>,
    /// Output objects, by name.
    #[serde(default)]
    pub outputs: BTreeMap<String, StepOutput>,
    /// Short output values by name, such as a version or a count.
    #[serde(default)]
    pub values: BTreeMap<String, String>,
    /// Key ID of the signer, if the result came from a cache or a release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<String>,
}

/// Name of the pseudo-input that holds a checksum of the rest of the file. Objects are verified by
/// digest, but a bit flip in the other fields would otherwise go unnoticed. It is stored among the
/// inputs because older versions ignore those.
const CHECKSUM_INPUT: &str = "record";

impl StepResult {
    pub(crate) fn to_file(&self) -> serde_json::Result<Vec<u8>> {
        let mut sealed = self.clone();
        let seal = Digest::of(&serde_json::to_vec(self)?);
        sealed
            .inputs
            .insert(CHECKSUM_INPUT.to_owned(), seal.to_string());
        let mut text = serde_json::to_vec_pretty(&sealed)?;
        text.push(b'\n');
        Ok(text)
    }

    /// Parses a result file, or returns `None` if it is corrupt.
    pub(crate) fn of_file(text: &[u8]) -> Option<Self> {
        let mut result: Self = serde_json::from_slice(text).ok()?;
        // Files from older versions have no checksum.
        let seal = result.inputs.remove(CHECKSUM_INPUT);
        let digest = Digest::of(&serde_json::to_vec(&result).ok()?);
        let holds = seal.is_none_or(|seal| seal == digest.to_string());
        holds.then_some(result)
    }
}

/// The outcome of [`crate::Store::realise`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Realised {
    Cached(StepResult),
    Built(StepResult),
}

impl Realised {
    /// Returns the result, whether it was cached or built.
    pub fn into_result(self) -> StepResult {
        match self {
            Self::Cached(result) | Self::Built(result) => result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_kind_names() {
        const KNOWN: StepKind = StepKind::known("node-layer");
        assert_eq!(StepKind::new("node-layer"), Ok(KNOWN));
        for bad in ["", "-a", "1a", "A", "a/b", "..", "a.b", &"a".repeat(33)] {
            assert_eq!(StepKind::new(bad), Err(KindError::Kind(bad.to_owned())));
        }
    }

    /// After any single bit flip, a result is either unchanged or rejected.
    #[test]
    fn bit_flips_never_yield_a_wrong_result() {
        let output = StepOutput {
            digest: Digest::of(b"layer"),
            len: 5,
        };
        let text = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let result = StepResult {
            what: "boot:vm".to_owned(),
            inputs: [text("epoch", "1")].into(),
            outputs: [("boot".to_owned(), output)].into(),
            values: [text("tree", "0123")].into(),
            signer: None,
        };
        let file = result.to_file().unwrap();
        assert_eq!(StepResult::of_file(&file), Some(result.clone()));
        for at in 0..file.len() {
            for bit in 0..8 {
                let mut damaged = file.clone();
                damaged[at] ^= 1 << bit;
                let read = StepResult::of_file(&damaged);
                // The flip may have renamed the checksum, turning it into an ordinary input.
                let same = read.is_none_or(|read| {
                    (&read.outputs, &read.values) == (&result.outputs, &result.values)
                });
                assert!(same, "{}", String::from_utf8_lossy(&damaged));
            }
        }
    }

    #[test]
    fn keys_round_trip() {
        let key = StepKey::new(StepKind::new("fetch").unwrap(), Digest::of(b""));
        assert_eq!(key.to_string().parse(), Ok(key));
        assert_eq!(
            "fetch:xyz".parse::<StepKey>(),
            Err(KindError::Key("fetch:xyz".to_owned()))
        );
    }
}
