use serde::{Deserialize, Serialize};
use std::str::FromStr;

/// The name of a Debian package (Debian Policy 5.6.1 and 5.6.7).
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, derive_more::Display,
)]
#[serde(try_from = "String")]
pub struct PackageName(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a Debian package name: two or more of a-z, 0-9, '+', '-' and '.'")]
pub struct PackageNameError(pub String);

impl PackageName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for PackageName {
    type Error = PackageNameError;

    fn try_from(text: String) -> Result<Self, PackageNameError> {
        let plain = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        let inner = |byte: &u8| plain(byte) || b"+-.".contains(byte);
        match text.as_bytes() {
            [first, rest @ ..] if plain(first) && !rest.is_empty() && rest.iter().all(inner) => {
                Ok(Self(text))
            }
            _ => Err(PackageNameError(text)),
        }
    }
}

impl FromStr for PackageName {
    type Err = PackageNameError;

    fn from_str(text: &str) -> Result<Self, PackageNameError> {
        text.to_owned().try_into()
    }
}

/// The origin of a locked package, recorded in the lock as the package's `suite`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PackageOrigin<'a> {
    /// A Debian release, such as `trixie`.
    Debian { release: &'a str, pocket: Pocket },
    /// One of the recipe's repositories, by name.
    Repository(&'a str),
    /// A file next to the recipe.
    Local,
}

/// A section of a Debian release's archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pocket {
    /// The base suite and `-updates`.
    Main,
    Security,
    Backports,
}

impl<'a> PackageOrigin<'a> {
    /// The suite that locks record for [`Self::Local`].
    pub const LOCAL_SUITE: &'static str = "local";

    /// Suite names with one of these prefixes are reserved for Debian.
    const RELEASES: [&'static str; 2] = ["trixie", "bookworm"];

    pub fn of_suite(suite: &'a str) -> Self {
        if suite == Self::LOCAL_SUITE {
            return Self::Local;
        }
        if !Self::RELEASES.iter().any(|name| suite.starts_with(name)) {
            return Self::Repository(suite);
        }
        let (release, pocket) = match suite.split_once('-') {
            Some((release, "security")) => (release, Pocket::Security),
            Some((release, "backports")) => (release, Pocket::Backports),
            Some((release, _)) => (release, Pocket::Main),
            None => (suite, Pocket::Main),
        };
        Self::Debian { release, pocket }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origin_is_derived_from_suite() {
        let trixie = |pocket| PackageOrigin::Debian {
            release: "trixie",
            pocket,
        };
        for (suite, origin) in [
            ("trixie", trixie(Pocket::Main)),
            ("trixie-updates", trixie(Pocket::Main)),
            ("trixie-security", trixie(Pocket::Security)),
            ("trixie-backports", trixie(Pocket::Backports)),
            ("acme-security", PackageOrigin::Repository("acme-security")),
            ("local", PackageOrigin::Local),
        ] {
            assert_eq!(PackageOrigin::of_suite(suite), origin);
        }
    }

    #[test]
    fn package_names_follow_debian_policy() {
        for good in ["htop", "libstdc++6", "0ad", "g++"] {
            assert_eq!(good.parse::<PackageName>().unwrap().as_str(), good);
        }
        for bad in ["", "a", "+a", "Vim", "a_b", "a/b"] {
            let error = PackageNameError(bad.to_owned());
            assert_eq!(bad.parse::<PackageName>(), Err(error));
        }
    }

    #[test]
    fn display_supports_padding() {
        let name: PackageName = "vim".parse().unwrap();
        assert_eq!(format!("{name:5}|"), "vim  |");
    }
}
