use serde::Serialize;
use std::str::FromStr;

/// The part after `=` in `apt install NAME=VERSION`: a Debian version, or its beginning followed by
/// `*`. As with apt, an epoch is part of the version.
///
/// ```
/// let pattern: imgbuild_base::VersionPattern = "1.34.*".parse().unwrap();
/// assert!(pattern.matches("1.34.2-1.1") && !pattern.matches("1.340-1"));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, derive_more::Display)]
pub struct VersionPattern(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a Debian version, or a version prefix followed by `*`")]
pub struct VersionPatternError(String);

impl VersionPattern {
    pub fn matches(&self, version: &str) -> bool {
        match self.0.strip_suffix('*') {
            Some(start) => version.starts_with(start),
            None => version == self.0,
        }
    }

    /// Whether only backports can match: their versions contain `~bpo`.
    pub fn is_backport(&self) -> bool {
        self.0.contains("~bpo")
    }
}

impl FromStr for VersionPattern {
    type Err = VersionPatternError;

    fn from_str(text: &str) -> Result<Self, VersionPatternError> {
        // Debian Policy 5.6.12.
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || ".+-~:".contains(c);
        let start = text.trim_suffix('*');
        if text.is_empty() || !start.chars().all(is_allowed) {
            return Err(VersionPatternError(text.to_owned()));
        }
        Ok(Self(text.to_owned()))
    }
}
