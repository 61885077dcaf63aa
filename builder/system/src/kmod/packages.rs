//! Kernel modules required by packages, as listed in `overlays/base/package-modules.txt`.

use super::WantedModule;
use super::module::name_of;
use crate::{OverlayError, Overlays};
use globset::{Glob, GlobSet, GlobSetBuilder};
use imgbuild_base::{Tree, TreePath};
use std::collections::BTreeSet;

const LIST: &str = "base/package-modules.txt";
/// Stands in [`LIST`] for the modules that any other one may request while it runs.
const USUAL: &str = "usual";
/// Requested in exactly the images with `image.essential`.
const OF_ESSENTIAL: &str = "base-files";

/// Glob patterns for the modules that a set of packages needs. A pattern matches module names, or
/// paths under `kernel/` if it contains a slash.
#[derive(Clone, Debug)]
pub struct ModulePatterns {
    names: GlobSet,
    paths: GlobSet,
}

impl ModulePatterns {
    /// Loads the patterns listed for `packages`.
    ///
    /// # Errors
    /// Returns an [`OverlayError`] if the list is missing or a line has no valid pattern.
    pub fn new(overlays: &Overlays, packages: &BTreeSet<String>) -> Result<Self, OverlayError> {
        let (mut names, mut paths) = (GlobSetBuilder::new(), GlobSetBuilder::new());
        for (line, text) in overlays.list_lines(LIST)? {
            let wrong = |problem: String| OverlayError::Line {
                file: LIST.to_owned(),
                line,
                problem,
            };
            let (package, modules) = text
                .split_once(' ')
                .ok_or_else(|| wrong(format!("{text:?} is not `PACKAGE MODULE…`")))?;
            if !packages.contains(package) {
                continue;
            }
            for module in modules.split_whitespace() {
                let is_path = module.contains('/');
                let glob = if is_path {
                    Glob::new(module)
                } else {
                    Glob::new(&super::canonical_name(module))
                };
                let patterns = if is_path { &mut paths } else { &mut names };
                patterns.add(glob.map_err(|error| wrong(error.to_string()))?);
            }
        }
        let build = |patterns: GlobSetBuilder| {
            patterns.build().map_err(|error| OverlayError::Line {
                file: LIST.to_owned(),
                line: 0,
                problem: error.to_string(),
            })
        };
        Ok(Self {
            names: build(names)?,
            paths: build(paths)?,
        })
    }

    /// Like [`Self::new`], but adds the usual ciphers unless the image is a minimal one.
    ///
    /// # Errors
    /// As for [`Self::new`].
    pub fn with_ciphers(
        overlays: &Overlays,
        packages: &BTreeSet<String>,
    ) -> Result<Self, OverlayError> {
        let own = Self::new(overlays, packages)?;
        if own.is_empty() && !packages.contains(OF_ESSENTIAL) {
            return Ok(own);
        }
        let mut packages = packages.clone();
        packages.insert(USUAL.to_owned());
        Self::new(overlays, &packages)
    }

    /// Whether the packages need no modules.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && self.paths.is_empty()
    }

    /// Returns the matching modules of the given kernel version.
    pub fn find_in(&self, tree: &Tree, version: &str) -> Vec<WantedModule> {
        let Ok(dir) = TreePath::new(&format!("usr/lib/modules/{version}/kernel")) else {
            return Vec::new();
        };
        let matches = |path: &TreePath, name: &String| {
            let below = path.as_str().get(dir.as_str().len() + 1..);
            self.names.is_match(name) || below.is_some_and(|below| self.paths.is_match(below))
        };
        tree.below(&dir)
            .filter_map(|(path, _)| {
                let name = name_of(path)?;
                matches(path, &name).then_some(name)
            })
            .map(WantedModule::from_package)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta};

    #[test]
    fn selects_modules_required_by_packages() {
        let mut tree = Tree::new();
        for file in [
            "net/wireguard.ko.xz",
            "md/dm-mod.ko",
            "net/xt_mark.ko",
            "fs/xfs.ko",
            "sound/core/snd.ko",
        ] {
            let path = TreePath::new(&format!("usr/lib/modules/6/kernel/{file}"));
            tree.put_file(path.unwrap(), Meta::root(0o644, Epoch::ZERO), "");
        }
        let of = |packages: &[&str]| -> Vec<String> {
            let packages = packages.iter().map(|name| (*name).to_owned()).collect();
            let found = ModulePatterns::new(&Overlays::builtin(), &packages).unwrap();
            assert_eq!(found.is_empty(), packages.contains("bash"));
            found
                .find_in(&tree, "6")
                .into_iter()
                .map(|module| module.name)
                .collect()
        };
        assert_eq!(of(&["wireguard-tools", "lvm2"]), ["dm_mod", "wireguard"]);
        assert_eq!(of(&["iptables"]), ["xt_mark"]);
        assert_eq!(of(&["libasound2t64"]), ["snd"]);
        assert!(of(&["bash"]).is_empty());
    }

    #[test]
    fn ciphers_come_along_except_in_minimal_images() {
        let mut tree = Tree::new();
        let path = TreePath::new("usr/lib/modules/6/kernel/crypto/cmac.ko.xz").unwrap();
        tree.put_file(path, Meta::root(0o644, Epoch::ZERO), "");
        for (package, expected) in [("base-files", 1), ("cifs-utils", 1), ("curl", 0)] {
            let packages = BTreeSet::from([package.to_owned()]);
            let found = ModulePatterns::with_ciphers(&Overlays::builtin(), &packages).unwrap();
            assert_eq!(found.find_in(&tree, "6").len(), expected, "{package}");
        }
    }
}
