//! The types of Quadlet files.

use crate::check::{UnitTextError, check_sections};

/// The type of a Quadlet file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quadlet {
    Container,
    Kube,
    Image,
    Build,
    Pod,
    Network,
    Volume,
}

impl Quadlet {
    pub fn from_extension(extension: &str) -> Option<Self> {
        Some(match extension {
            "container" => Self::Container,
            "kube" => Self::Kube,
            "image" => Self::Image,
            "build" => Self::Build,
            "pod" => Self::Pod,
            "network" => Self::Network,
            "volume" => Self::Volume,
            _ => return None,
        })
    }

    pub fn from_file_name(name: &str) -> Option<Self> {
        Self::from_extension(name.rsplit_once('.')?.1)
    }

    /// Returns the section with the keys for podman.
    pub(super) const fn section(self) -> &'static str {
        match self {
            Self::Container => "Container",
            Self::Kube => "Kube",
            Self::Image => "Image",
            Self::Build => "Build",
            Self::Pod => "Pod",
            Self::Network => "Network",
            Self::Volume => "Volume",
        }
    }

    /// Checks the sections and keys of a file or drop-in.
    pub fn check(self, text: &str) -> Result<(), UnitTextError> {
        let sections = ["Unit", self.section(), "Quadlet", "Service", "Install"];
        check_sections("unit", &sections, text)
    }
}
