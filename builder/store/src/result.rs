use crate::object::VerifiedObject;
use imgbuild_base::Digest;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// What kind of step a result belongs to: "fetch", "squashfs". It becomes a directory's name,
/// so it is one to 32 lower-case letters, digits and hyphens, beginning with a letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct StepKind(Cow<'static, str>);

/// The text cannot name a kind of step, or is not a step's key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KindError {
    #[error("{0:?} is not a kind of step: expected 1 to 32 of a-z, 0-9 and '-', first a letter")]
    Kind(String),
    /// Not `kind:digest`.
    #[error("{0:?} is not a step's key: expected a kind, ':' and a SHA-256")]
    Key(String),
}

impl StepKind {
    /// Checks the name.
    ///
    /// # Errors
    /// [`KindError::Kind`] when it is not such a name.
    pub fn new(name: impl Into<String>) -> Result<Self, KindError> {
        let name = name.into();
        if is_kind(name.as_bytes()) {
            Ok(Self(Cow::Owned(name)))
        } else {
            Err(KindError::Kind(name))
        }
    }

    /// A kind that the program knows. In a constant a wrong name does not compile.
    ///
    /// # Panics
    /// When it is not such a name.
    #[must_use]
    pub const fn known(name: &'static str) -> Self {
        assert!(is_kind(name.as_bytes()), "not a kind of step");
        Self(Cow::Borrowed(name))
    }

    #[must_use]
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

/// Names a step of a plan: its kind, and the SHA-256 of its canonical encoding (made with
/// [`imgbuild_base::Hasher::field`]), which covers everything that can change its result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepKey {
    kind: StepKind,
    digest: Digest,
}

impl StepKey {
    /// The key of a step of that kind whose canonical encoding has that digest.
    #[must_use]
    pub const fn new(kind: StepKind, digest: Digest) -> Self {
        Self { kind, digest }
    }

    #[must_use]
    pub const fn kind(&self) -> &StepKind {
        &self.kind
    }

    /// The digest of the step's encoding; not of what it yields.
    #[must_use]
    pub const fn digest(&self) -> Digest {
        self.digest
    }
}

impl fmt::Display for StepKey {
    /// As `kind:digest`.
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

/// An object a step gave: its name only. Whether it is still there and undamaged shows when it
/// is read ([`crate::Store::output`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOutput {
    /// The object's SHA-256.
    pub digest: Digest,
    /// Its length in bytes.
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

/// What a step gave. No part of it may be secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepResult {
    /// What the step was, for people: "squashfs of base, arm64".
    pub what: String,
    /// What went into it, for `imgbuild why`: a name and a digest or short value each.
    #[serde(default)]
    pub inputs: BTreeMap<String, String>,
    /// The objects that came out, by name.
    #[serde(default)]
    pub outputs: BTreeMap<String, StepOutput>,
    /// Short texts that came out, by name: a version, a count.
    #[serde(default)]
    pub values: BTreeMap<String, String>,
    /// The signer, if the result came from a cache: the number of
    /// their key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<String>,
}

/// The name among a file's inputs under which the digest of all the rest stands. Objects are known by
/// their digests; what else a result says would be believed after a bit was flipped. It stands there
/// because versions of this program that do not know it pass over inputs.
const SEAL: &str = "record";

impl StepResult {
    pub(crate) fn to_file(&self) -> serde_json::Result<Vec<u8>> {
        let mut sealed = self.clone();
        let seal = Digest::of(&serde_json::to_vec(self)?);
        sealed.inputs.insert(SEAL.to_owned(), seal.to_string());
        let mut text = serde_json::to_vec_pretty(&sealed)?;
        text.push(b'\n');
        Ok(text)
    }

    /// Reads a file; nothing of a damaged one.
    pub(crate) fn of_file(text: &[u8]) -> Option<Self> {
        let mut result: Self = serde_json::from_slice(text).ok()?;
        // Files of earlier versions have none.
        let seal = result.inputs.remove(SEAL);
        let digest = Digest::of(&serde_json::to_vec(&result).ok()?);
        let holds = seal.is_none_or(|seal| seal == digest.to_string());
        holds.then_some(result)
    }
}

/// What [`crate::Store::realise`] did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Realised {
    Cached(StepResult),
    Built(StepResult),
}

impl Realised {
    /// The result, however it came about.
    #[must_use]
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
    fn kinds_are_plain_names() {
        const KNOWN: StepKind = StepKind::known("node-layer");
        assert_eq!(StepKind::new("node-layer"), Ok(KNOWN));
        for bad in ["", "-a", "1a", "A", "a/b", "..", "a.b", &"a".repeat(33)] {
            assert_eq!(StepKind::new(bad), Err(KindError::Kind(bad.to_owned())));
        }
    }

    /// Whichever bit is flipped, a result is what it was, or none.
    #[test]
    fn damaged_files_say_nothing() {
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
                // The seal may have become an input of another name.
                let same = read.is_none_or(|read| {
                    (&read.outputs, &read.values) == (&result.outputs, &result.values)
                });
                assert!(same, "{}", String::from_utf8_lossy(&damaged));
            }
        }
    }

    #[test]
    fn keys_read_back() {
        let key = StepKey::new(StepKind::new("fetch").unwrap(), Digest::of(b""));
        assert_eq!(key.to_string().parse(), Ok(key));
        assert_eq!(
            "fetch:xyz".parse::<StepKey>(),
            Err(KindError::Key("fetch:xyz".to_owned()))
        );
    }
}
