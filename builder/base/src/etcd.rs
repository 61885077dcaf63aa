//! etcd's version, and the file in which an image records it.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// A released version of etcd, such as `3.6.16`. Recipe loading checks whether it is supported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct EtcdVersion {
    pub major: u16,
    pub minor: u16,
    pub patch: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an etcd version: expected x.y.z, such as 3.6.16")]
pub struct EtcdVersionError(pub String);

impl EtcdVersion {
    pub const fn new(major: u16, minor: u16, patch: u16) -> Self {
        Self {
            major,
            minor,
            patch,
        }
    }

    /// The version as a Git tag or Go module version: `v3.6.16`.
    pub fn tag(self) -> String {
        format!("v{self}")
    }
}

impl fmt::Display for EtcdVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}.{}.{}", self.major, self.minor, self.patch))
    }
}

impl FromStr for EtcdVersion {
    type Err = EtcdVersionError;

    fn from_str(text: &str) -> Result<Self, EtcdVersionError> {
        // Parsing as `u16` alone would also accept `+6` and `06`.
        let number = |part: &str| part.parse().ok().filter(|n: &u16| n.to_string() == part);
        match text.split('.').map(number).collect::<Vec<_>>()[..] {
            [Some(major), Some(minor), Some(patch)] => Ok(Self::new(major, minor, patch)),
            _ => Err(EtcdVersionError(text.to_owned())),
        }
    }
}

impl TryFrom<String> for EtcdVersion {
    type Error = EtcdVersionError;

    fn try_from(text: String) -> Result<Self, EtcdVersionError> {
        text.parse()
    }
}

impl From<EtcdVersion> for String {
    fn from(version: EtcdVersion) -> Self {
        version.to_string()
    }
}

/// A recipe's `etcd.version`: one release, or any release of a series such as `3.6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EtcdRequirement {
    Exact(EtcdVersion),
    Series { major: u16, minor: u16 },
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an etcd version: expected a series such as 3.6, or a release such as 3.6.18")]
pub struct EtcdRequirementError(pub String);

impl EtcdRequirement {
    pub const fn series_of(EtcdVersion { major, minor, .. }: EtcdVersion) -> Self {
        Self::Series { major, minor }
    }

    pub fn matches(self, version: EtcdVersion) -> bool {
        self == Self::Exact(version) || self == Self::series_of(version)
    }

    /// Returns the oldest version that matches.
    pub const fn lowest(self) -> EtcdVersion {
        match self {
            Self::Exact(version) => version,
            Self::Series { major, minor } => EtcdVersion::new(major, minor, 0),
        }
    }
}

impl fmt::Display for EtcdRequirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact(version) => version.fmt(f),
            Self::Series { major, minor } => write!(f, "{major}.{minor}"),
        }
    }
}

impl FromStr for EtcdRequirement {
    type Err = EtcdRequirementError;

    fn from_str(text: &str) -> Result<Self, EtcdRequirementError> {
        let series = |_| format!("{text}.0").parse().map(Self::series_of);
        let parsed = text.parse().map(Self::Exact).or_else(series);
        parsed.map_err(|_| EtcdRequirementError(text.to_owned()))
    }
}

/// The version fields of the JSON note that records the origin of a layer's etcd. The `etcd` crate
/// writes the full note.
#[derive(Debug, Deserialize)]
pub struct EtcdNote {
    origin: NotedOrigin,
}

#[derive(Debug, Deserialize)]
struct NotedOrigin {
    version: Option<EtcdVersion>,
    /// Keyed by `name=version`.
    #[serde(default)]
    packages: BTreeMap<String, IgnoredAny>,
}

impl EtcdNote {
    /// The note's path in a layer.
    pub const PATH: &str = "usr/share/doc/imgbuild/etcd-origin.json";

    /// Returns the version of an upstream release or source build, or `None` for Debian packages.
    pub fn upstream_version(&self) -> Option<EtcdVersion> {
        self.origin.version
    }

    /// Returns the version of the `etcd-server` package, if etcd comes from Debian.
    pub fn debian_version(&self) -> Option<&str> {
        self.origin
            .packages
            .keys()
            .find_map(|package| package.strip_prefix("etcd-server="))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_numerically() {
        let version = |text: &str| text.parse::<EtcdVersion>().unwrap();
        assert_eq!(version("3.6.16"), EtcdVersion::new(3, 6, 16));
        assert_eq!(version("3.6.0").tag(), "v3.6.0");
        assert!(version("3.6.9") < version("3.6.16"));
    }

    #[test]
    fn series_matches_only_its_own_releases() {
        let matches = |text: &str, patch| {
            let requirement: EtcdRequirement = text.parse().unwrap();
            assert_eq!(requirement.to_string(), text);
            requirement.matches(EtcdVersion::new(3, 6, patch))
        };
        assert!(matches("3.6", 18) && matches("3.6.0", 0));
        assert!(!matches("3.5", 18) && !matches("3.6.0", 18));
        assert!("3".parse::<EtcdRequirement>().is_err());
    }

    #[test]
    fn only_released_versions_parse() {
        let malformed = ["", "3.6", "v3.6.1", "3.06.1", "3.6.1.0", "3.6.+1"];
        for bad in malformed.into_iter().chain(["3.6.1-rc.0", "3.6.99999"]) {
            let error = EtcdVersionError(bad.to_owned());
            assert_eq!(bad.parse::<EtcdVersion>(), Err(error));
        }
    }
}
