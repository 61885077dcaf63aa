//! dpkg's database of the packages unpacked so far.

use imgbuild_base::TreePath;
use imgbuild_debian::control::Stanza;
use std::collections::BTreeMap;

/// A package's installation state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InstallStatus {
    Unpacked,
    Installed,
}

/// A package in the database.
#[derive(Clone, Debug)]
pub(crate) struct DpkgPackage {
    pub(crate) control: Stanza,
    pub(crate) progress: InstallStatus,
    /// The shipped paths, before diversions are applied.
    pub(crate) paths: Vec<TreePath>,
    /// The conffiles and their original MD5 checksums.
    pub(crate) conffiles: Vec<(TreePath, String)>,
}

impl DpkgPackage {
    /// Returns a control field, or an empty string if it is absent.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.control.get(name).unwrap_or("")
    }

    /// Returns the package name, qualified with the architecture for `Multi-Arch: same` packages.
    pub(crate) fn qualified_name(&self) -> String {
        let name = self.field("Package");
        match self.field("Multi-Arch") {
            "same" => format!("{name}:{}", self.field("Architecture")),
            _ => name.to_owned(),
        }
    }

    /// Returns the third word of dpkg's `Status` field.
    pub(crate) const fn status(&self) -> &'static str {
        match self.progress {
            InstallStatus::Unpacked => "unpacked",
            InstallStatus::Installed => "installed",
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Packages {
    by_name: BTreeMap<String, DpkgPackage>,
}

impl Packages {
    /// Looks up a package by name, ignoring any architecture qualifier.
    pub(crate) fn get(&self, name: &str) -> Option<&DpkgPackage> {
        self.by_name.get(strip_architecture(name))
    }

    pub(crate) fn add_unpacked(&mut self, package: DpkgPackage) {
        self.by_name
            .insert(package.field("Package").to_owned(), package);
    }

    /// Marks a package as installed after its postinst has run.
    pub(crate) fn mark_installed(&mut self, name: &str) {
        if let Some(package) = self.by_name.get_mut(strip_architecture(name)) {
            package.progress = InstallStatus::Installed;
        }
    }

    /// Iterates over all packages, sorted by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &DpkgPackage> {
        self.by_name.values()
    }
}

fn strip_architecture(name: &str) -> &str {
    name.split_once(':').map_or(name, |(name, _)| name)
}
