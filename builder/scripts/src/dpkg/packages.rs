//! The packages that have been unpacked so far, as dpkg's database knows them.

use imgbuild_base::TreePath;
use imgbuild_debian::control::Stanza;
use std::collections::BTreeMap;

/// How far a package has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InstallStatus {
    Unpacked,
    Installed,
}

/// A package of the database.
#[derive(Clone, Debug)]
pub(crate) struct DpkgPackage {
    pub(crate) control: Stanza,
    pub(crate) progress: InstallStatus,
    /// The paths it ships, before diversions.
    pub(crate) paths: Vec<TreePath>,
    /// Its configuration files and the MD5 sums they came with.
    pub(crate) conffiles: Vec<(TreePath, String)>,
}

impl DpkgPackage {
    /// A field of its control stanza; empty where there is none.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.control.get(name).unwrap_or("")
    }

    /// Its name, with the architecture when several architectures of it may be installed.
    pub(crate) fn qualified_name(&self) -> String {
        let name = self.field("Package");
        match self.field("Multi-Arch") {
            "same" => format!("{name}:{}", self.field("Architecture")),
            _ => name.to_owned(),
        }
    }

    /// The third word of dpkg's `Status`.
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
    /// The package of a name, which may carry an architecture.
    pub(crate) fn get(&self, name: &str) -> Option<&DpkgPackage> {
        self.by_name.get(plain(name))
    }

    /// Takes up a package that was unpacked.
    pub(crate) fn put(&mut self, package: DpkgPackage) {
        self.by_name
            .insert(package.field("Package").to_owned(), package);
    }

    /// A package's postinst has run.
    pub(crate) fn installed(&mut self, name: &str) {
        if let Some(package) = self.by_name.get_mut(plain(name)) {
            package.progress = InstallStatus::Installed;
        }
    }

    /// All packages in the order of their names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &DpkgPackage> {
        self.by_name.values()
    }
}

/// A package's name without its architecture.
fn plain(name: &str) -> &str {
    name.split_once(':').map_or(name, |(name, _)| name)
}
