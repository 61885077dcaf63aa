//! Prepares the packages' files under `/var`. On a node, the state partition is mounted over
//! `/var`, and `sync-state` in `overlays/base` copies them to it.

use super::layout::literal_path;
use crate::units;
use imgbuild_base::{Epoch, Kind, Meta, Tree, TreePath};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// dpkg's database describes the layers, so it stays with them rather than in the state partition.
const DATABASE: &str = "var/lib/dpkg";
/// Where `imgbuild-var.service` mounts it.
const DATABASE_MOUNT: &str = "/run/imgbuild/dpkg";
/// Named to sort last, because the first entry for a path wins (tmpfiles.d(5)).
const LIST: &str = "usr/lib/tmpfiles.d/zz-imgbuild-var.conf";
const ORDER: &str = "usr/lib/systemd/system/imgbuild-var.service.d/early-units.conf";

/// Moves /home to the state partition.
pub(super) fn link_home(tree: &mut Tree, epoch: Epoch) {
    let (home, var) = (literal_path("home"), literal_path("var"));
    let moved: Vec<_> = tree
        .below(&home)
        .filter_map(|(path, entry)| Some((var.join(path.as_str()).ok()?, entry.clone())))
        .collect();
    tree.retain(|path, _| !path.is_within("home"));
    tree.put_dir(literal_path("var/home"), Meta::root(0o755, epoch));
    for (path, entry) in moved {
        tree.put(path, entry);
    }
    tree.put_link(home, "var/home", epoch);
    // It would report at every boot that /home is not a directory.
    tree.remove(&literal_path("usr/lib/tmpfiles.d/home.conf"));
}

/// Writes the tmpfiles entries that recreate missing directories at every boot, and the link to
/// dpkg's database.
pub(super) fn put_list(tree: &mut Tree, epoch: Epoch) {
    let mut list = "# Directories that packages have in /var.\n".to_owned();
    for (path, entry) in tree.below(&literal_path("var")) {
        if entry.kind == Kind::Directory && !path.is_within(DATABASE) {
            let Meta { mode, uid, gid, .. } = entry.meta;
            // With colons, an existing directory keeps its mode and owner.
            let _ = writeln!(
                list,
                "d {} :{mode:04o} :{uid} :{gid}",
                quote_for_tmpfiles(path)
            );
        }
    }
    let _ = writeln!(list, "L+ /{DATABASE} - - - - {DATABASE_MOUNT}");
    tree.put_file(literal_path(LIST), Meta::root(0o644, epoch), list);
}

/// Makes early services wait for the copy. On Debian, /var is complete at `local-fs.target`, so
/// units such as `apparmor.service` wait for nothing else.
pub(super) fn order_early_units(tree: &mut Tree, services: &BTreeSet<String>, epoch: Epoch) {
    let is_early = |unit: &&String| {
        units::settings(tree, unit).is_some_and(|file| {
            let defaults = file.value("Unit", "DefaultDependencies");
            let after = file.words("Unit", "After");
            matches!(defaults, Some("no" | "false" | "off" | "0"))
                && after.iter().any(|unit| unit == "local-fs.target")
        })
    };
    let mut lines = String::new();
    for unit in services.iter().filter(is_early) {
        let _ = writeln!(lines, "Before={unit}");
    }
    if !lines.is_empty() {
        let text = format!("[Unit]\n{lines}");
        tree.put_file(literal_path(ORDER), Meta::root(0o644, epoch), text);
    }
}

/// Escapes a path for tmpfiles.d(5), where `%` starts a specifier and spaces separate fields.
fn quote_for_tmpfiles(path: &TreePath) -> String {
    let text = path.absolute().replace('\\', "\\\\").replace('%', "%%");
    if text.contains([' ', '"', '\'']) {
        format!("\"{}\"", text.replace('"', "\\\""))
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_early_units_after_the_file_systems_wait_for_var() {
        let mut tree = Tree::new();
        let units = [
            (
                "a.service",
                "DefaultDependencies=no\nAfter=x.socket local-fs.target",
            ),
            (
                "b.service",
                "DefaultDependencies=no\nBefore=local-fs.target",
            ),
            ("c.service", "After=local-fs.target"),
        ];
        for (name, lines) in units {
            let path = TreePath::new(&format!("usr/lib/systemd/system/{name}")).unwrap();
            let text = format!("[Unit]\n{lines}\n");
            tree.put_file(path, Meta::root(0o644, Epoch::ZERO), text);
        }
        let services = units.map(|(name, _)| name.to_owned()).into();
        order_early_units(&mut tree, &services, Epoch::ZERO);
        assert_eq!(tree.file(ORDER).unwrap(), "[Unit]\nBefore=a.service\n");
    }

    #[test]
    fn lists_directories_of_var_including_homes() {
        let mut tree = Tree::new();
        let meta = Meta::root(0o750, Epoch::ZERO).owned_by(7, 8);
        tree.put_dir(literal_path("var/lib/100% b"), meta);
        tree.put_dir(literal_path("home/app"), meta);
        tree.put_file(literal_path("var/lib/dpkg/status"), meta, "x");
        link_home(&mut tree, Epoch::ZERO);
        put_list(&mut tree, Epoch::ZERO);
        assert_eq!(
            tree.at("home").unwrap().kind,
            Kind::Symlink("var/home".into())
        );
        assert_eq!(
            String::from_utf8_lossy(tree.file(LIST).unwrap()),
            "# Directories that packages have in /var.\n\
             d /var/home :0755 :0 :0\n\
             d /var/home/app :0750 :7 :8\n\
             d /var/lib :0755 :0 :0\n\
             d \"/var/lib/100%% b\" :0750 :7 :8\n\
             L+ /var/lib/dpkg - - - - /run/imgbuild/dpkg\n"
        );
    }
}
