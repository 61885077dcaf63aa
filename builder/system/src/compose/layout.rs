//! Applies the file system changes that maintainer scripts and a first boot would make.

use crate::requested_packages::RequestedPackages;
use imgbuild_base::{Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_debian::deb::UnpackedDeb;
use std::collections::BTreeSet;

/// Creates directories that no package ships or that pruning removed, and the symlinks for `/var`
/// and `/boot`.
pub(super) fn make_directories(tree: &mut Tree, epoch: Epoch) {
    const FOLDERS: [(&str, u16); 14] = [
        ("dev", 0o755),
        ("etc", 0o755),
        ("mnt", 0o755),
        ("opt", 0o755),
        ("proc", 0o555),
        ("root", 0o700),
        ("run", 0o755),
        ("srv", 0o755),
        ("sys", 0o555),
        ("tmp", 0o1777),
        ("usr", 0o755),
        ("var", 0o755),
        ("var/lib", 0o755),
        ("var/tmp", 0o1777),
    ];
    for (path, mode) in FOLDERS {
        tree.put_dir(literal_path(path), Meta::root(mode, epoch));
    }
    // Debian may ship directories at these paths, but on a node they are located elsewhere.
    for (path, target) in [
        ("var/run", "/run"),
        ("var/lock", "/run/lock"),
        ("boot", "run/initramfs/boot"),
    ] {
        tree.retain(|found, _| !found.is_within(path));
        tree.put_link(literal_path(path), target, epoch);
    }
    tree.put_link(literal_path("etc/mtab"), "../proc/self/mounts", epoch);
    // /run holds runtime state, which does not belong in the image.
    let run = literal_path("run");
    tree.retain(|path, _| *path == run || !path.is_within("run"));
}

/// Removes udev's own sources of the hardware database, which name vendors and describe keyboards
/// and mice. The node compiles the database into memory at every boot, and these would take 13 MB.
pub(super) fn drop_hardware_names(tree: &mut Tree, packages: &[UnpackedDeb]) {
    let udev = packages.iter().filter(|deb| deb.name() == "udev");
    for path in udev.flat_map(UnpackedDeb::paths) {
        if path.name().ends_with(".hwdb") {
            tree.remove(path);
        }
    }
}

/// Removes iproute2's only Python script if it cannot run, so that not every build warns about it.
pub(super) fn drop_routel(tree: &mut Tree) {
    if tree.at("usr/bin/python3").is_none() {
        tree.remove(&literal_path("usr/bin/routel"));
    }
}

/// Removes documentation directories that pruning left empty.
pub(super) fn drop_empty_folders(tree: &mut Tree, named: &RequestedPackages<'_>) {
    let mut used = BTreeSet::new();
    for (path, entry) in tree.iter() {
        if !matches!(entry.kind, Kind::Directory) {
            used.extend(path.ancestors());
        }
    }
    let prunable = |path: &TreePath| {
        ["usr/share", "usr/lib", "usr/include", "usr/games"]
            .iter()
            .any(|dir| path.is_within(dir))
    };
    tree.retain(|path, entry| {
        !matches!(entry.kind, Kind::Directory)
            || used.contains(path)
            || !prunable(path)
            || named.ships_path(path)
    });
}

/// Marks /etc and /var as up to date with /usr (ConditionNeedsUpdate= in systemd.unit(5)), so that
/// systemd does not regenerate their files.
pub(super) fn mark_updated(tree: &mut Tree, epoch: Epoch) {
    let text = format!("TIMESTAMP_NSEC={}000000000\n", epoch.seconds());
    for path in ["etc/.updated", "var/.updated"] {
        tree.put_file(literal_path(path), Meta::root(0o644, epoch), text.clone());
    }
    if let Some(usr) = tree.get_mut(&literal_path("usr")) {
        usr.meta.mtime = epoch;
    }
}

/// Parses a path literal, and panics if it is invalid.
pub(super) fn literal_path(text: &'static str) -> TreePath {
    match TreePath::new(text) {
        Ok(path) => path,
        Err(error) => unreachable!("invalid hard-coded path: {error}"),
    }
}
