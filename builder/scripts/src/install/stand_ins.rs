//! Placeholders for programs that scripts may call even though their package is not installed.
//!
//! An image can omit packages such as adduser and debconf, which others depend on only for their
//! maintainer scripts. dpkg guarantees those dependencies, so the scripts call the programs
//! unconditionally. During installation, a placeholder stands in for each program and the built-in
//! command of the same name handles the call.

use crate::World;
use crate::debian::access;
use imgbuild_debian::control::Stanza;
use imgbuild_debian::relation::parse_list;
use std::collections::BTreeSet;

/// The programs that scripts call, grouped by package.
const PROGRAMS: [(&str, &[&str]); 8] = [
    ("adduser", &["addgroup", "adduser", "delgroup", "deluser"]),
    (
        "passwd",
        &[
            "chage",
            "chfn",
            "chsh",
            "gpasswd",
            "groupadd",
            "groupdel",
            "passwd",
            "shadowconfig",
            "useradd",
            "userdel",
            "usermod",
        ],
    ),
    (
        "debconf",
        &[
            "debconf-communicate",
            "debconf-set-selections",
            "debconf-show",
        ],
    ),
    ("ucf", &["ucf", "ucfr"]),
    ("systemd", &["systemd-sysusers", "systemd-tmpfiles"]),
    ("procps", &["sysctl"]),
    ("kmod", &["lsmod", "modprobe", "depmod"]),
    ("linux-base", &["linux-run-hooks", "linux-update-symlinks"]),
];

/// The contents of each placeholder.
const CONTENT: &str = "replaces a program while packages are installed\n";

/// Creates placeholders for the programs of missing dependencies.
pub(super) fn create_placeholders(world: &mut World, packages: &[&Stanza]) {
    let missing = find_missing_dependencies(packages);
    for program in program_paths(|package| missing.contains(package)) {
        access::write_text(&mut world.files, &program, CONTENT, 0o755);
    }
}

/// Removes the placeholders that no package has overwritten.
pub(super) fn remove_placeholders(world: &mut World) {
    for program in program_paths(|_| true) {
        if access::read_text(&mut world.files, &program).is_some_and(|text| text == CONTENT) {
            access::remove_file(&mut world.files, &program);
        }
    }
}

fn program_paths(is_wanted: impl Fn(&str) -> bool) -> impl Iterator<Item = String> {
    PROGRAMS
        .iter()
        .filter(move |(package, _)| is_wanted(package))
        .flat_map(|(_, names)| names.iter().map(|name| format!("/usr/sbin/{name}")))
}

/// Returns the dependencies that are not in `packages`.
fn find_missing_dependencies(packages: &[&Stanza]) -> BTreeSet<String> {
    let named: BTreeSet<&str> = packages
        .iter()
        .filter_map(|package| package.get("Package"))
        .collect();
    packages
        .iter()
        .flat_map(|package| {
            ["Pre-Depends", "Depends"]
                .into_iter()
                .filter_map(|field| package.get(field))
        })
        .flat_map(|field| parse_list(field).unwrap_or_default())
        .flat_map(|dependency| {
            dependency
                .alternatives()
                .iter()
                .map(|relation| relation.name.as_str().to_owned())
                .collect::<Vec<_>>()
        })
        .filter(|name| !named.contains(name.as_str()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Arch, Epoch, Tree};

    #[test]
    fn placeholders_for_omitted_packages_are_temporary() {
        let stanza = |text: &str| Stanza::parse(text.as_bytes()).unwrap();
        let packages = [
            stanza("Package: a\nDepends: adduser, debconf (>= 1) | debconf-2.0, ucf\n"),
            stanza("Package: ucf\n"),
        ];
        let packages: Vec<&Stanza> = packages.iter().collect();
        let mut world = World::new(Tree::new(), Epoch::ZERO, Arch::Amd64);
        create_placeholders(&mut world, &packages);
        assert!(world.files.exists("/usr/sbin/adduser"));
        assert!(!world.files.exists("/usr/sbin/ucf"));
        access::write_text(&mut world.files, "/usr/sbin/addgroup", "a real one", 0o755);
        remove_placeholders(&mut world);
        assert!(!world.files.exists("/usr/sbin/adduser"));
        assert!(world.files.exists("/usr/sbin/addgroup"));
    }
}
