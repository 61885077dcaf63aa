//! Lock entries for resolved packages: enough information to fetch a package from any mirror and
//! verify it.

use crate::relation::PackageName;
use crate::version::Version;
use imgbuild_base::{Arch, ByteSize, Digest, PackageOrigin, TreePath};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// An invalid name in a lock.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not {what}: expected a-z 0-9 and - . _ / inside")]
pub struct LockNameError {
    pub text: String,
    pub what: &'static str,
}

macro_rules! archive_name {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, derive_more::Display)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(String);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = LockNameError;

            fn from_str(text: &str) -> Result<Self, LockNameError> {
                if is_archive_name(text) {
                    return Ok(Self(text.to_owned()));
                }
                Err(LockNameError { text: text.to_owned(), what: $what })
            }
        }

        impl TryFrom<String> for $name {
            type Error = LockNameError;

            fn try_from(text: String) -> Result<Self, LockNameError> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.0
            }
        }
    };
}

archive_name!(
    /// A suite or codename, such as `trixie-updates`. Used in URLs.
    SuiteName,
    "the name of a suite"
);
archive_name!(
    /// A component, such as `main` or `non-free-firmware`. Used in URLs.
    Component,
    "the name of a component"
);

/// Whether `text` consists of slash-separated parts that each start with a letter or digit. This
/// rules out `..` and absolute paths.
fn is_archive_name(text: &str) -> bool {
    text.split('/').all(|part| {
        part.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
            && part
                .bytes()
                .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-._".contains(&b))
    })
}

/// The architecture of a package.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum PackageArch {
    /// Architecture-independent (`all`).
    All,
    /// Built for a single architecture.
    Only(Arch),
}

impl FromStr for PackageArch {
    type Err = LockNameError;

    fn from_str(text: &str) -> Result<Self, LockNameError> {
        if text == "all" {
            return Ok(Self::All);
        }
        text.parse().map(Self::Only).map_err(|_| LockNameError {
            text: text.to_owned(),
            what: "the architecture of a package",
        })
    }
}

impl TryFrom<String> for PackageArch {
    type Error = LockNameError;

    fn try_from(text: String) -> Result<Self, LockNameError> {
        text.parse()
    }
}

impl From<PackageArch> for String {
    fn from(arch: PackageArch) -> Self {
        arch.to_string()
    }
}

impl fmt::Display for PackageArch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.pad("all"),
            Self::Only(arch) => fmt::Display::fmt(arch, f),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedPackage {
    pub name: PackageName,
    pub version: Version,
    pub arch: PackageArch,
    pub suite: SuiteName,
    pub component: Component,
    /// Path relative to the archive root, such as `pool/main/b/bash/…`.
    pub path: TreePath,
    /// The size of the .deb in bytes.
    pub size: ByteSize,
    pub sha256: Digest,
}

impl LockedPackage {
    pub fn origin(&self) -> PackageOrigin<'_> {
        PackageOrigin::of_suite(self.suite.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suite_names_reject_path_traversal() {
        for fine in ["trixie", "trixie-updates", "stable/updates", "13.1"] {
            assert_eq!(fine.parse::<SuiteName>().unwrap().as_str(), fine);
        }
        for bad in ["", "..", "a/../b", "/a", "a/", "A", "a b", "a%2f"] {
            assert!(bad.parse::<SuiteName>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn parses_package_architectures() {
        assert_eq!("all".parse(), Ok(PackageArch::All));
        assert_eq!("armhf".parse(), Ok(PackageArch::Only(Arch::Armhf)));
        assert!("mips".parse::<PackageArch>().is_err());
    }
}
