//! Validates Quadlet files, from which podman generates services (podman-systemd.unit(5)). Its
//! generator skips a file with an unknown key, so the service would not exist.

use crate::check::{UnitTextError, check_sections};
use crate::syntax::UnitFile;

/// The type of a Quadlet file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quadlet {
    section: &'static str,
    /// A complete file needs one of these keys, if there are any.
    required: &'static [&'static str],
}

impl Quadlet {
    pub fn from_extension(extension: &str) -> Option<Self> {
        let (section, required): (_, &[_]) = match extension {
            "container" => ("Container", &["Image", "Rootfs"]),
            "kube" => ("Kube", &["Yaml"]),
            "image" => ("Image", &["Image"]),
            "build" => ("Build", &["ImageTag"]),
            "pod" => ("Pod", &[]),
            "network" => ("Network", &[]),
            "volume" => ("Volume", &[]),
            _ => return None,
        };
        Some(Self { section, required })
    }

    /// Checks the sections and keys of a file or drop-in.
    pub fn check(self, text: &str) -> Result<(), UnitTextError> {
        let sections = ["Unit", self.section, "Quadlet", "Service", "Install"];
        check_sections("unit", &sections, text)
    }

    /// Checks a file that is not a drop-in.
    pub fn check_whole(self, text: &str) -> Result<(), UnitTextError> {
        self.check(text)?;
        let file = UnitFile::parse(text);
        let is_set = |key: &&str| file.value(self.section, key).is_some();
        match self.required.first() {
            Some(key) if !self.required.iter().any(is_set) => Err(UnitTextError {
                line: text.lines().count().max(1),
                problem: format!("the section [{}] needs {key}=", self.section),
                instead: Some(format!("add a line {key}=… below [{}]", self.section)),
            }),
            _ => Ok(()),
        }
    }
}
