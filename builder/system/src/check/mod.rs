//! Finds missing dependencies. [`check`] lists everything that the files in a tree need but that
//! does not exist. Anything that prevents a program from running is an error, since a node would
//! otherwise fail only when it needs that program. Problems in components that may never be used
//! are warnings.

mod access;
mod accounts;
mod binaries;
mod finding;
mod firewalls;
mod halves;
mod kernel;
mod libraries;
mod mounts;
mod own;
mod pam;
mod programs;
mod quadlets;
mod readers;
mod settings;
mod unused;
mod words;

pub use binaries::{Binaries, BinaryProblem};
pub use finding::{CheckError, Finding};
pub use firewalls::FIREWALL_LOADERS;
pub use own::{NodeFiles, ServiceReview};
pub use unused::PeriodicJobs;

use crate::{BaseSystem, units};
use imgbuild_base::{Arch, Tree, TreePath};
use imgbuild_recipe::NodeFileError;
use imgbuild_recipe::resolved::System;
use std::collections::BTreeSet;

/// Checks a complete root file system: either a node's merged layers or the base layer alone.
/// Returns the warnings.
///
/// # Errors
/// Returns a [`CheckError`] that lists all missing required dependencies.
pub fn check(tree: &Tree, arch: Arch) -> Result<Vec<Finding>, CheckError> {
    check_with(tree, arch, Finding::is_warning)
}

/// Like [`check`], but only [`BaseSystem::strict_files`] can cause an error. The owner cannot
/// correct Debian's packages, which may also meet a dependency in a way that the check misses.
///
/// # Errors
/// Returns a [`CheckError`] that lists all missing required dependencies of those files.
pub fn check_base(base: &BaseSystem, arch: Arch) -> Result<Vec<Finding>, CheckError> {
    check_with(&base.tree, arch, |finding| {
        finding.is_warning() || !base.strict_files.iter().any(|path| finding.concerns(path))
    })
}

fn check_with(
    tree: &Tree,
    arch: Arch,
    is_warning: impl Fn(&Finding) -> bool,
) -> Result<Vec<Finding>, CheckError> {
    let mut findings = libraries::find_missing(tree, arch);
    findings.extend(missing_units(tree));
    findings.extend(programs::find_missing(tree));
    findings.extend(pam::find_missing(tree, arch));
    findings.extend(accounts::find_missing(tree));
    let (warnings, errors): (Vec<_>, Vec<_>) = findings.into_iter().partition(is_warning);
    if errors.is_empty() {
        Ok(warnings)
    } else {
        Err(CheckError(errors))
    }
}

impl NodeFiles<'_> {
    /// Returns the unmet requirements of the files in the layer, each attributed to its file.
    pub fn find_errors(&self) -> Vec<NodeFileError> {
        let mut found = halves::check(self);
        found.extend(readers::check(self));
        found.extend(kernel::check(self));
        let accounts = accounts::find_missing(&self.whole).into_iter();
        found.extend(accounts.filter_map(|finding| {
            let (Finding::User { file, .. } | Finding::Group { file, .. }) = &finding else {
                return None;
            };
            Some(NodeFileError {
                path: TreePath::new(file).ok()?,
                problem: format!("{finding}, which is missing"),
                instead:
                    "add the package that creates it to `image.packages`, or a [[user]] with this name"
                        .to_owned(),
            })
        }));
        found.sort();
        found
    }

    /// Checks that the recipe's units, mounts and containers would start, and can read their files.
    pub fn review_services(&self, system: &System) -> ServiceReview {
        let mut review = ServiceReview::default();
        settings::check(self, system, &mut review);
        mounts::check(self, &mut review);
        quadlets::check(self, system, &mut review);
        access::check(self, system, &mut review);
        words::check(self, system, &mut review);
        review
    }

    /// Checks that enabled units and their programs exist, as well as the users and groups that
    /// units refer to. The findings of `base` alone are left to [`check_base`].
    ///
    /// # Errors
    /// Returns a [`CheckError`] that lists everything that is missing.
    pub fn check(&self, base: &Tree) -> Result<(), CheckError> {
        let mut findings = missing_for_units(&self.whole);
        if !findings.is_empty() {
            findings = &findings - &missing_for_units(base);
        }
        if findings.is_empty() {
            Ok(())
        } else {
            Err(CheckError(findings.into_iter().collect()))
        }
    }
}

fn missing_for_units(tree: &Tree) -> BTreeSet<Finding> {
    let programs = programs::find_missing(tree).into_iter();
    missing_units(tree)
        .chain(accounts::find_missing(tree))
        .chain(programs.filter(|finding| !finding.is_warning()))
        .collect()
}

fn missing_units(tree: &Tree) -> impl Iterator<Item = Finding> {
    units::enabled_links(tree)
        .into_iter()
        .filter(|(_, unit)| !units::exists(tree, unit))
        .map(|(link, unit)| Finding::Unit {
            link: link.as_str().to_owned(),
            unit,
        })
}

#[cfg(test)]
mod own_tests;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PackageChoices, elf, testing};
    use imgbuild_base::{Epoch, Meta};

    fn put(tree: &mut Tree, path: &str, bytes: impl Into<bytes::Bytes>) {
        let path = TreePath::new(path).unwrap();
        tree.put_file(path, Meta::root(0o755, Epoch::ZERO), bytes);
    }

    #[test]
    fn dynamic_accounts_count_for_all_units() {
        let mut tree = Tree::new();
        for (name, text) in [
            ("a.socket", "[Socket]\nSocketUser=b\nSocketGroup=web\n"),
            ("b.service", "[Service]\nDynamicUser=yes\nGroup=web\n"),
            ("c.service", "[Service]\nUser=gone\n"),
        ] {
            put(&mut tree, &format!("usr/lib/systemd/system/{name}"), text);
        }
        let found = accounts::find_missing(&tree);
        assert_eq!(
            Vec::from_iter(found.iter().map(Finding::account)),
            [Some("gone")]
        );
    }

    #[test]
    fn doubt_about_a_debian_package_is_only_a_warning() {
        const UNIT: &str = "[Service]\nUser=gone\n";
        let mut packages = testing::packages();
        packages.push(testing::deb(
            "app",
            &[("usr/lib/systemd/system/app.service", UNIT.into())],
        ));
        let is_error = |base: &BaseSystem| {
            check_base(base, Arch::Amd64)
                .is_err_and(|error| error.to_string().contains("app.service"))
        };
        let mut choices = PackageChoices::default();
        choices.named.insert("app".to_owned());
        let base = testing::base_of(&packages, &choices, &[]).unwrap();
        assert!(!is_error(&base));

        let check_node = |layer: &Tree| NodeFiles::new(&base.tree, &[], layer).check(&base.tree);
        let mut layer = Tree::new();
        assert_eq!(check_node(&layer), Ok(()));
        put(&mut layer, "etc/systemd/system/own.service", UNIT);
        assert_eq!(check_node(&layer).unwrap_err().0.len(), 1);

        choices.third_party.insert("app".to_owned());
        assert!(is_error(
            &testing::base_of(&packages, &choices, &[]).unwrap()
        ));
    }

    #[test]
    fn reports_all_missing_dependencies_at_once() {
        let mut tree = Tree::new();
        // Use the test binary as a sample dynamically linked program.
        let own = fs_err::read(std::env::current_exe().unwrap()).unwrap();
        let dynamic = elf::parse_dynamic(&own).unwrap();
        put(&mut tree, "usr/bin/own", own);
        put(&mut tree, "etc/passwd", "root:x:0:0::/:/bin/sh\n");
        put(&mut tree, "etc/group", "root:x:0:\n");
        put(
            &mut tree,
            "usr/lib/systemd/system/a.service",
            "[Service]\nUser=nobody-here\nGroup=root\n",
        );
        put(
            &mut tree,
            "usr/lib/tmpfiles.d/a.conf",
            "d /run/a 0755 root gone - -\n",
        );
        let link = TreePath::new("etc/systemd/system/x.target.wants/b.service").unwrap();
        tree.put_link(link, "/usr/lib/systemd/system/b.service", Epoch::ZERO);

        let CheckError(found) = check(&tree, Arch::Amd64).unwrap_err();
        let library = dynamic.needed[0].clone();
        let file = "usr/bin/own".to_owned();
        assert!(found.contains(&Finding::Library {
            file: file.clone(),
            library
        }));
        let interpreter = dynamic.interpreter.unwrap();
        assert!(found.contains(&Finding::Interpreter { file, interpreter }));
        assert_eq!(found.len(), dynamic.needed.len() + 4);

        // The check passes once the dependencies are added.
        put(
            &mut tree,
            "etc/passwd",
            "root:x:0:0::/:/bin/sh\nnobody-here:x:1:1::/:/bin/sh\n",
        );
        put(&mut tree, "etc/group", "root:x:0:\ngone:x:1:\n");
        put(&mut tree, "usr/lib/systemd/system/b.service", "");
        for library in &dynamic.needed {
            put(
                &mut tree,
                &format!("usr/lib/x86_64-linux-gnu/{library}"),
                "",
            );
        }
        put(&mut tree, "usr/lib64/ld-linux-x86-64.so.2", "");
        tree.put_link(TreePath::new("lib64").unwrap(), "usr/lib64", Epoch::ZERO);
        let left = check(&tree, Arch::Amd64);
        assert!(left.is_ok(), "{left:?}");
    }
}
