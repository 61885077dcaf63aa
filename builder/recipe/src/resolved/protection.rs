//! Secure Boot and disk encryption, which protect a node from attackers with access to its disk.

use crate::values::UserFilePath;
use serde::Serialize;

/// The owner of the keys that sign the boot chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SecureBoot {
    Debian,
    /// The cluster's keys, derived from its secret unless `files` is set.
    Own {
        files: Option<BootKeyFiles>,
    },
}

impl SecureBoot {
    pub const fn is_debian(&self) -> bool {
        matches!(self, Self::Debian)
    }

    pub const fn is_own(&self) -> bool {
        !self.is_debian()
    }
}

/// A user-supplied signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BootKeyFiles {
    pub cert: UserFilePath,
    pub key: UserFilePath,
}

/// The encryption of a node's state partition, and how it is unlocked.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    strum::IntoStaticStr,
)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum Encryption {
    #[default]
    No,
    Key,
    Tpm2,
}

impl Encryption {
    pub const ALL: [Self; 3] = [Self::No, Self::Key, Self::Tpm2];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    pub const fn is_off(&self) -> bool {
        matches!(self, Self::No)
    }

    pub const fn is_on(&self) -> bool {
        !self.is_off()
    }
}
