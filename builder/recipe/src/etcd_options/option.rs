//! The properties of one of etcd's options.

use crate::values::EtcdVersion;
use std::fmt;

/// A series of etcd releases that share their options.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Series {
    /// 3.5, Debian trixie's too.
    V3_5,
    /// 3.6.
    V3_6,
    /// 3.7.
    V3_7,
}

impl Series {
    /// Every series that etcd's maintainers still support, oldest first.
    pub const ALL: [Self; 3] = [Self::V3_5, Self::V3_6, Self::V3_7];

    /// The one a version belongs to.
    #[must_use]
    pub fn of(version: EtcdVersion) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|series| series.numbers() == (version.major, version.minor))
    }

    /// Major and minor number.
    #[must_use]
    pub const fn numbers(self) -> (u16, u16) {
        match self {
            Self::V3_5 => (3, 5),
            Self::V3_6 => (3, 6),
            Self::V3_7 => (3, 7),
        }
    }
}

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (major, minor) = self.numbers();
        write!(f, "{major}.{minor}")
    }
}

#[derive(Debug)]
pub struct EtcdOption {
    /// The flag's name, without dashes.
    pub name: &'static str,
    pub kind: OptionKind,
    pub series: &'static [Series],
    /// How the configuration file spells it.
    pub place: ConfigFileKey,
    pub keeper: OptionOwner,
}

/// What an option's value looks like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionKind {
    Flag,
    /// A length of time as Go writes it: `300ms`, `1h30m`.
    Duration,
    /// A whole number from 0 to this.
    Number(u64),
    Text,
    /// The absolute path of a file on the node.
    Path,
    Choice(&'static [&'static str]),
    /// Texts, written as a sequence in the configuration file.
    List,
    /// Texts, separated by commas in the configuration file too.
    Joined,
    /// `Name=true` or `Name=false`, any number of them, separated by commas.
    Gates,
}

/// Where the configuration file has an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigFileKey {
    /// At the top, under the flag's name.
    Top,
    /// At the top, under another name.
    Named(&'static str),
    /// In a section, under its own name.
    In(&'static str, &'static str),
    /// Nowhere: only as a flag or a variable.
    Nowhere,
}

/// The source of an option's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionOwner {
    Recipe,
    /// The recipe does, with its own key.
    Key(&'static str),
    /// Set by imgbuild, or forbidden; with the reason.
    Builder(&'static str),
}

impl EtcdOption {
    /// Whether releases of `series` have it.
    #[must_use]
    pub fn is_in(&self, series: Series) -> bool {
        self.series.contains(&series)
    }

    /// The series that have it, for people: `3.6, 3.7`.
    #[must_use]
    pub fn series_text(&self) -> String {
        let names: Vec<String> = self.series.iter().map(ToString::to_string).collect();
        names.join(", ")
    }
}
