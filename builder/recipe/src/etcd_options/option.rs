//! Properties of an etcd option.

use crate::values::EtcdVersion;
use std::fmt;

/// A series of etcd releases with the same options.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EtcdSeries {
    /// 3.5, which Debian trixie also ships.
    V3_5,
    V3_6,
    V3_7,
}

impl EtcdSeries {
    /// Every series that etcd's maintainers still support, oldest first.
    pub const ALL: [Self; 3] = [Self::V3_5, Self::V3_6, Self::V3_7];

    /// Returns the series that `version` belongs to.
    pub fn of(version: EtcdVersion) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|series| series.major_minor() == (version.major, version.minor))
    }

    /// Returns the major and minor version.
    pub const fn major_minor(self) -> (u16, u16) {
        match self {
            Self::V3_5 => (3, 5),
            Self::V3_6 => (3, 6),
            Self::V3_7 => (3, 7),
        }
    }
}

impl fmt::Display for EtcdSeries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (major, minor) = self.major_minor();
        write!(f, "{major}.{minor}")
    }
}

#[derive(Debug)]
pub struct EtcdOption {
    /// The flag's name, without dashes.
    pub name: &'static str,
    pub kind: OptionKind,
    pub series: &'static [EtcdSeries],
    /// The option's key in the configuration file.
    pub place: ConfigFileKey,
    pub keeper: OptionOwner,
}

/// The type of an option's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionKind {
    Flag,
    /// A duration in Go syntax: `300ms`, `1h30m`.
    Duration,
    /// An integer from 0 to the given maximum.
    Number(u64),
    Text,
    /// The absolute path of a file on the node.
    Path,
    Choice(&'static [&'static str]),
    /// Strings, written as a sequence in the configuration file.
    List,
    /// Strings, comma-separated even in the configuration file.
    Joined,
    /// A comma-separated list of `Name=true` or `Name=false`.
    Gates,
}

/// The location of an option in the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigFileKey {
    /// At the top level, under the flag's name.
    Top,
    /// At the top level, under a different name.
    Named(&'static str),
    /// In the given section, under the given name.
    In(&'static str, &'static str),
    /// Available only as a flag or environment variable.
    Nowhere,
}

/// The source of an option's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionOwner {
    Recipe,
    /// Set through a dedicated recipe key.
    Key(&'static str),
    /// Set by imgbuild or forbidden, for the given reason.
    Builder(&'static str),
}

impl EtcdOption {
    /// Whether `series` supports this option.
    pub fn is_in(&self, series: EtcdSeries) -> bool {
        self.series.contains(&series)
    }

    /// Formats the supporting series for display: `3.6, 3.7`.
    pub fn series_text(&self) -> String {
        let names: Vec<String> = self.series.iter().map(ToString::to_string).collect();
        names.join(", ")
    }
}
