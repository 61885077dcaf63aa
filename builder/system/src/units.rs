//! Finds, enables and masks the units of a root file system. Unit files are interpreted by the
//! `imgbuild_systemd` crate.

use imgbuild_base::{Epoch, Kind, Tree, TreePath};
use imgbuild_systemd::{
    ADMIN_DIR, Definition, EnableError, UNIT_DIRS, UnitEntry, UnitFile, UnitFiles, enable, find,
    is_starting_dir,
};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnitsError {
    #[error(transparent)]
    Enable(#[from] EnableError),
    #[error("{0:?} is not a unit name")]
    Name(String),
}

/// The unit files of a tree.
pub(crate) struct TreeUnits<'a>(pub(crate) &'a Tree);

impl UnitFiles for TreeUnits<'_> {
    fn entry(&self, path: &str) -> Option<UnitEntry> {
        match &self.0.at(path)?.kind {
            Kind::File(body) => Some(UnitEntry::File(
                String::from_utf8_lossy(body.bytes()).into_owned(),
            )),
            Kind::Symlink(target) => Some(UnitEntry::Link(target.clone())),
            _ => None,
        }
    }

    fn names(&self, dir: &str) -> Vec<String> {
        let Ok(dir) = TreePath::new(dir) else {
            return Vec::new();
        };
        let inside = self.0.below(&dir);
        inside
            .filter(|(path, _)| path.parent().as_ref() == Some(&dir))
            .map(|(path, _)| path.name().to_owned())
            .collect()
    }
}

/// Whether the unit is defined or masked.
pub(crate) fn exists(tree: &Tree, unit: &str) -> bool {
    matches!(find(&TreeUnits(tree), unit), Ok(Some(_)))
}

/// Returns a unit's settings, or `None` if it is missing or masked.
pub(crate) fn settings(tree: &Tree, unit: &str) -> Option<UnitFile> {
    match find(&TreeUnits(tree), unit) {
        Ok(Some(Definition::Unit { file, .. })) => Some(file),
        _ => None,
    }
}

pub fn is_masked(tree: &Tree, unit: &str) -> bool {
    find(&TreeUnits(tree), unit) == Ok(Some(Definition::Masked))
}

/// Enables a unit and the units listed in its `Also=`.
pub fn enable_unit(tree: &mut Tree, unit: &str, epoch: Epoch) -> Result<(), UnitsError> {
    for link in enable(&TreeUnits(tree), unit)? {
        let at = TreePath::new(&link.path).map_err(|_| UnitsError::Name(unit.to_owned()))?;
        tree.put_link(at, link.target, epoch);
    }
    Ok(())
}

/// Masks a unit, whether it exists or not.
pub fn mask(tree: &mut Tree, unit: &str, epoch: Epoch) -> Result<(), UnitsError> {
    let name = || UnitsError::Name(unit.to_owned());
    if unit.contains('/') {
        return Err(name());
    }
    let link = TreePath::new(&format!("{}/{unit}", ADMIN_DIR));
    tree.put_link(link.map_err(|_| name())?, "/dev/null", epoch);
    Ok(())
}

/// Returns the path and unit name of every link that enables a unit.
pub(crate) fn enabled_links(tree: &Tree) -> Vec<(TreePath, String)> {
    let mut found = Vec::new();
    for (at, _) in tree.iter() {
        let Some(dir) = at.parent() else { continue };
        let below = UNIT_DIRS
            .iter()
            .any(|d| dir.parent().is_some_and(|up| up.as_str() == *d));
        if below && is_starting_dir(dir.name()) {
            found.push((at.clone(), at.name().to_owned()));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Meta;

    fn tree(units: &[(&str, &str)]) -> Tree {
        let mut tree = Tree::new();
        for (name, text) in units {
            let path = TreePath::new(&format!("usr/lib/systemd/system/{name}")).unwrap();
            tree.put_file(path, Meta::root(0o644, Epoch::ZERO), (*text).to_owned());
        }
        tree
    }

    fn links(tree: &Tree) -> Vec<String> {
        tree.iter()
            .filter_map(|(path, entry)| match &entry.kind {
                Kind::Symlink(target) => Some(format!("{path} -> {target}")),
                _ => None,
            })
            .collect()
    }

    #[test]
    fn follows_the_install_section() {
        let mut tree = tree(&[
            (
                "a.service",
                "[Unit]\nWantedBy=no.target\n[Install]\n# WantedBy=no.target\nWantedBy=x.target y.target\n\
                 RequiredBy=z.target\nAlias=%p-too.service\nAlso=b@.service\n",
            ),
            (
                "b@.service",
                "[Install]\nWantedBy=x.target\nDefaultInstance=one\n",
            ),
        ]);
        enable_unit(&mut tree, "a.service", Epoch::ZERO).unwrap();
        assert_eq!(
            links(&tree),
            [
                "etc/systemd/system/a-too.service -> /usr/lib/systemd/system/a.service",
                "etc/systemd/system/x.target.wants/a.service -> /usr/lib/systemd/system/a.service",
                "etc/systemd/system/x.target.wants/b@one.service -> /usr/lib/systemd/system/b@.service",
                "etc/systemd/system/y.target.wants/a.service -> /usr/lib/systemd/system/a.service",
                "etc/systemd/system/z.target.requires/a.service -> /usr/lib/systemd/system/a.service",
            ]
        );
        assert_eq!(enabled_links(&tree).len(), 4);
    }

    #[test]
    fn enable_rejects_static_missing_and_masked_units() {
        let mut tree = tree(&[("a.service", "[Service]\nType=simple\n")]);
        mask(&mut tree, "c.service", Epoch::ZERO).unwrap();
        assert!(is_masked(&tree, "c.service"));
        let mut fails = |unit: &str| enable_unit(&mut tree, unit, Epoch::ZERO).unwrap_err();
        let name = |letter: &str| format!("{letter}.service");
        assert_eq!(fails("a.service"), EnableError::NoInstall(name("a")).into());
        assert_eq!(fails("b.service"), EnableError::Missing(name("b")).into());
        assert_eq!(fails("c.service"), EnableError::Masked(name("c")).into());
    }

    #[test]
    fn instance_is_found_through_its_template() {
        let tree = tree(&[("b@.service", "[Service]\n")]);
        assert!(exists(&tree, "b@tty1.service"));
        assert!(!exists(&tree, "c@tty1.service"));
    }
}
