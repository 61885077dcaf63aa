//! Distinguishes the files of packages that the recipe requests from those of the base system.
//!
//! The base keeps only the files that a node needs ([`crate::prune`]) and starts only the units
//! that it lists. Requested packages and their dependencies are installed as Debian ships them.

use crate::resolve::resolve;
use imgbuild_base::{Tree, TreePath};
use imgbuild_debian::deb::UnpackedDeb;
use std::collections::BTreeSet;

/// Directory of translations, which are useless unless the matching locale is installed.
const TRANSLATIONS: &str = "usr/share/locale";
/// Packages that provide locales.
const LOCALES: [&str; 2] = ["locales", "locales-all"];

/// The packages that a recipe requests, and their dependencies.
#[derive(Clone, Debug)]
pub(crate) struct RequestedPackages<'a> {
    packages: &'a BTreeSet<String>,
    paths: BTreeSet<TreePath>,
    /// The paths of all other packages.
    base_paths: BTreeSet<&'a TreePath>,
}

impl<'a> RequestedPackages<'a> {
    /// Collects the paths of the named `packages` from `all`.
    pub(crate) fn of(all: &'a [UnpackedDeb], packages: &'a BTreeSet<String>) -> Self {
        let translated = LOCALES.iter().any(|name| packages.contains(*name));
        let is_named = |deb: &&UnpackedDeb| packages.contains(deb.name());
        let paths = all
            .iter()
            .filter(is_named)
            .flat_map(UnpackedDeb::paths)
            .filter(|path| translated || !path.is_within(TRANSLATIONS))
            .cloned()
            .collect();
        let others = all.iter().filter(|deb| !is_named(deb));
        Self {
            packages,
            paths,
            base_paths: others.flat_map(UnpackedDeb::paths).collect(),
        }
    }

    /// Whether `package` is in the requested set.
    pub(crate) fn contains(&self, package: &str) -> bool {
        self.packages.contains(package)
    }

    /// Whether a requested package ships `path`.
    pub(crate) fn ships_path(&self, path: &TreePath) -> bool {
        self.paths.contains(path)
    }

    /// Whether only the base needs `path`. False for files that scripts create.
    pub(crate) fn is_only_in_base(&self, path: &TreePath) -> bool {
        self.base_paths.contains(path) && !self.ships_path(path)
    }

    /// Whether a requested package ships `path`, or `path` is a script-created symlink to a file
    /// that one ships.
    pub(crate) fn owns_path(&self, tree: &Tree, path: &TreePath) -> bool {
        self.ships_path(path)
            || resolve(tree, path.as_str()).is_some_and(|real| self.ships_path(&real))
    }
}
