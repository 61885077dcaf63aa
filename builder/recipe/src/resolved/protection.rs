//! What protects a node from those who hold its disk.

use crate::values::BesidePath;
use serde::Serialize;

/// Whose keys sign what a machine starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SecureBoot {
    Debian,
    /// The cluster's; derived from its secret, unless there are `files`.
    Own {
        files: Option<BootKeyFiles>,
    },
}

impl SecureBoot {
    #[must_use]
    pub const fn is_debian(&self) -> bool {
        matches!(self, Self::Debian)
    }

    #[must_use]
    pub const fn is_own(&self) -> bool {
        !self.is_debian()
    }
}

/// The user's own signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BootKeyFiles {
    pub cert: BesidePath,
    pub key: BesidePath,
}

/// Whether a node's state partition is encrypted, and what opens it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Encryption {
    #[default]
    No,
    Key,
    Tpm2,
}

impl Encryption {
    pub const ALL: [Self; 3] = [Self::No, Self::Key, Self::Tpm2];

    /// The word as recipes write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::No => "no",
            Self::Key => "key",
            Self::Tpm2 => "tpm2",
        }
    }

    #[must_use]
    pub const fn is_off(&self) -> bool {
        matches!(self, Self::No)
    }

    #[must_use]
    pub const fn is_on(&self) -> bool {
        !self.is_off()
    }
}
