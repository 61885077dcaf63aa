//! Debian package names and mirrors.

use super::{ValueError, serialize_as_text, value_error, web};
use imgbuild_base::{PackageName, PackageNameError, VersionPattern, VersionPatternError};
use std::fmt;
use std::str::FromStr;

serialize_as_text!(MirrorUrl, KernelPackage);

/// An entry of a package list: `NAME` or `NAME=VERSION`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PackageRequest {
    pub(crate) name: PackageName,
    pub(crate) version: Option<VersionPattern>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PackageRequestError {
    #[error(transparent)]
    Name(#[from] PackageNameError),
    #[error(transparent)]
    Version(#[from] VersionPatternError),
}

impl FromStr for PackageRequest {
    type Err = PackageRequestError;

    fn from_str(text: &str) -> Result<Self, PackageRequestError> {
        let (name, version) = match text.split_once('=') {
            Some((name, version)) => (name, Some(version)),
            None => (text, None),
        };
        Ok(Self {
            name: name.parse()?,
            version: version.map(str::parse).transpose()?,
        })
    }
}

/// A Debian kernel: one of the two flavours, or a specific package.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum KernelPackage {
    /// Omits drivers for hardware that is not found in clouds.
    Cloud,
    /// Includes all drivers.
    Generic,
    /// The kernel provided by this package or its dependencies.
    Named(PackageName),
}

impl fmt::Display for KernelPackage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cloud => f.pad("cloud"),
            Self::Generic => f.pad("generic"),
            Self::Named(name) => f.pad(name.as_str()),
        }
    }
}

impl FromStr for KernelPackage {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let bad = || {
            value_error(
                text,
                "a kernel: expected cloud, generic, or the name of a package such as \
                 linux-image-rt-amd64",
            )
        };
        match text {
            "cloud" => Ok(Self::Cloud),
            "generic" => Ok(Self::Generic),
            // Debian's kernels are named linux-image-ARCH or linux-image-VERSION, and since 7.0 are
            // also split into several packages.
            name if name.starts_with("linux-") => name.parse().map(Self::Named).map_err(|_| bad()),
            _ => Err(bad()),
        }
    }
}

/// The base URL of a Debian mirror: http or https, with no query or trailing slash.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct MirrorUrl(String);

impl MirrorUrl {
    /// Returns the URL, without a trailing slash.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for MirrorUrl {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        web::parse_directory(text).map(Self).ok_or_else(|| {
            value_error(
                text,
                "a mirror URL: expected http:// or https://, a host, an optional :PORT and a path",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn package_requests_may_have_a_version() {
        let is_valid = |text: &str| text.parse::<PackageRequest>().is_ok();
        for text in [
            "htop",
            "htop=3.4.1-5",
            "kubeadm=1.34.1-*",
            "docker-ce=5:28.*",
        ] {
            assert!(is_valid(text), "{text}");
        }
        for text in [
            "htop=",
            "=1",
            "htop==1",
            "htop>=1",
            "htop=1.*.2",
            "htop='1'",
        ] {
            assert!(!is_valid(text), "{text}");
        }
    }

    #[test]
    fn validates_kernel_packages() {
        assert!(good::<KernelPackage>(&[
            "cloud",
            "generic",
            "linux-image-rt-amd64"
        ]));
        assert!(bad::<KernelPackage>(&["", "rt", "htop", "linux-Image"]));
    }

    #[test]
    fn strips_trailing_slash_from_mirror() {
        let mirror: MirrorUrl = "https://debian.example.org/debian/".parse().unwrap();
        assert_eq!(mirror.as_str(), "https://debian.example.org/debian");
        assert!(bad::<MirrorUrl>(&[
            "",
            "http://",
            "http:///x",
            "ftp://a/b",
            "http://a/?q",
            "http://a b/"
        ]));
    }
}
