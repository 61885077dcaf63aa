use crate::dirhash::H1;
use crate::gosum::{GoSum, ModuleHash};
use imgbuild_base::{Arch, Digest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// A released Go version, such as `1.26.10`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GoVersion {
    major: u16,
    minor: u16,
    patch: u16,
}

/// An invalid or unreleased Go version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a released Go version: expected three numbers, as in 1.26.10")]
pub struct GoVersionError(pub String);

impl GoVersion {
    pub const fn new(major: u16, minor: u16, patch: u16) -> Self {
        Self {
            major,
            minor,
            patch,
        }
    }

    /// Returns the version of the `golang.org/toolchain` module that contains this Go release for
    /// `host`.
    pub fn module_version(self, host: HostPlatform) -> String {
        format!("v0.0.1-go{self}.{host}")
    }
}

impl fmt::Display for GoVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

impl FromStr for GoVersion {
    type Err = GoVersionError;

    fn from_str(text: &str) -> Result<Self, GoVersionError> {
        let mut numbers = text.split('.').map(|part| {
            part.parse::<u16>()
                .ok()
                .filter(|number| number.to_string() == part)
        });
        match (
            numbers.next(),
            numbers.next(),
            numbers.next(),
            numbers.next(),
        ) {
            (Some(Some(major)), Some(Some(minor)), Some(Some(patch)), None) => {
                Ok(Self::new(major, minor, patch))
            }
            _ => Err(GoVersionError(text.to_owned())),
        }
    }
}

impl TryFrom<String> for GoVersion {
    type Error = GoVersionError;

    fn try_from(text: String) -> Result<Self, GoVersionError> {
        text.parse()
    }
}

impl From<GoVersion> for String {
    fn from(version: GoVersion) -> Self {
        version.to_string()
    }
}

/// A platform that the compiler runs on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum HostPlatform {
    /// Linux on 64-bit x86.
    #[serde(rename = "linux-amd64")]
    LinuxAmd64,
    /// Linux on 64-bit ARM.
    #[serde(rename = "linux-arm64")]
    LinuxArm64,
}

impl HostPlatform {
    /// Every platform the lock pins a toolchain for.
    pub const ALL: [Self; 2] = [Self::LinuxAmd64, Self::LinuxArm64];

    /// Returns the platform that this program was built for, or `None` if it has no pinned
    /// compiler.
    pub const fn current() -> Option<Self> {
        if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
            Some(Self::LinuxAmd64)
        } else if cfg!(all(target_os = "linux", target_arch = "aarch64")) {
            Some(Self::LinuxArm64)
        } else {
            None
        }
    }

    /// Returns the CPU architecture.
    pub const fn arch(self) -> Arch {
        match self {
            Self::LinuxAmd64 => Arch::Amd64,
            Self::LinuxArm64 => Arch::Arm64,
        }
    }
}

impl fmt::Display for HostPlatform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::LinuxAmd64 => "linux-amd64",
            Self::LinuxArm64 => "linux-arm64",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ToolchainLock {
    pub version: GoVersion,
    /// SHA-256 of the toolchain bundle ([`crate::toolchain`]) for each host.
    pub bundles: BTreeMap<HostPlatform, Digest>,
}

/// All inputs that determine the compiler's output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GoLock {
    pub toolchain: ToolchainLock,
    /// SHA-256 of the module bundle ([`crate::modules`]) as downloaded at lock time. It is used for
    /// store and cache lookups, but the real pin is `go_sum`: any bundle with the same contents is
    /// accepted.
    pub modules: Digest,
    /// Programs to build, mapping file names to packages. Empty for a local module, whose pins
    /// cover all of its packages.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub programs: BTreeMap<String, String>,
    /// Build tags, which can change the set of modules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// The main module's `go.mod`, which selects every version. Empty for a local module.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub go_mod: String,
    /// Exactly the hashes that the build needs.
    pub go_sum: GoSum,
}

impl GoLock {
    /// Returns the modules that are compiled in, for a bill of materials.
    pub fn modules(&self) -> impl Iterator<Item = (&ModuleHash, H1)> {
        self.go_sum.iter().filter(|(module, _)| !module.go_mod)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_sort_numerically() {
        let version = |text: &str| text.parse::<GoVersion>().unwrap();
        assert!(version("1.26.9") < version("1.26.10"));
        assert_eq!(
            version("1.26.10").module_version(HostPlatform::LinuxArm64),
            "v0.0.1-go1.26.10.linux-arm64"
        );
        for bad in [
            "", "1.26", "go1.26.1", "1.26.01", "1.26.1.1", "1.26rc1", "1.26.+1",
        ] {
            assert_eq!(
                bad.parse::<GoVersion>(),
                Err(GoVersionError(bad.to_owned()))
            );
        }
    }
}
