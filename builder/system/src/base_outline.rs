//! The parts of a base layer that the layers above it depend on.

use imgbuild_base::{Body, Entry, Kind, Tree, TreePath};
use imgbuild_systemd::UNIT_DIRS;

/// Files that define users and groups.
const ACCOUNTS: [&str; 5] = [
    "etc/passwd",
    "etc/group",
    "etc/shadow",
    "etc/subuid",
    "etc/subgid",
];

/// Directories whose files refer to units and users.
const NAMING: [&str; 2] = ["etc/tmpfiles.d", "usr/lib/tmpfiles.d"];

/// Returns a copy of a base layer in which all files are empty except those that define users and
/// units. A node layer is built and checked against this outline instead of the large base layer.
pub fn outline(tree: &Tree) -> Tree {
    let mut outline = Tree::new();
    for (path, entry) in tree.iter() {
        let kind = match &entry.kind {
            Kind::File(_) if !keeps_content(path) => Kind::File(Body::new("")),
            kind => kind.clone(),
        };
        let meta = entry.meta;
        outline.put(path.clone(), Entry { meta, kind });
    }
    outline
}

fn keeps_content(path: &TreePath) -> bool {
    let within = |dir: &&str| path.is_within(dir);
    ACCOUNTS.contains(&path.as_str())
        || path.is_within("etc/skel")
        || UNIT_DIRS.iter().any(within)
        || NAMING.iter().any(within)
        || crate::triggers::INPUTS.iter().any(within)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn keeps_all_paths_but_only_account_and_unit_content() {
        let base = testing::base().tree;
        let outline = outline(&base);
        let paths = |tree: &Tree| {
            tree.iter()
                .map(|(path, _)| path.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(paths(&outline), paths(&base));
        assert_eq!(outline.file("etc/passwd"), base.file("etc/passwd"));
        let unit = "usr/lib/systemd/system/systemd-networkd.service";
        assert_eq!(outline.file(unit), base.file(unit));
        assert_eq!(outline.file("usr/lib/os-release").unwrap().as_ref(), b"");
        assert_eq!(
            outline.at("etc/shadow").unwrap().meta,
            base.at("etc/shadow").unwrap().meta
        );
    }
}
