//! The hardware that images support.

use serde::Serialize;

/// The set of machines whose drivers and firmware an image contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum Hardware {
    /// Only the board's own: hypervisors and clouds, or Raspberry Pis.
    Virtual,
    /// Also PCs and servers.
    Physical,
}

impl Hardware {
    pub const ALL: [Self; 2] = [Self::Virtual, Self::Physical];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    pub const fn is_physical(&self) -> bool {
        matches!(self, Self::Physical)
    }

    pub const fn is_virtual(&self) -> bool {
        matches!(self, Self::Virtual)
    }
}

/// A maker of x86 processors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum CpuVendor {
    Amd,
    Intel,
}

impl CpuVendor {
    pub const ALL: [Self; 2] = [Self::Amd, Self::Intel];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}
