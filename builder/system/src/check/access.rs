//! Warns if a service's user cannot read a file that the recipe writes for the service.

use super::own::{NodeFiles, ServiceReview};
use crate::units::{self, TreeUnits};
use imgbuild_base::{AccountLine, Kind, Meta, Tree, TreePath};
use imgbuild_recipe::resolved::System;
use imgbuild_systemd::{UNIT_DIRS, UnitFile, UnitFiles as _};
use std::collections::BTreeSet;

const READ: u16 = 0o4;
const SEARCH: u16 = 0o1;

/// The default has no account, like the user of a service with `DynamicUser=`.
#[derive(Default)]
struct ProcessIds {
    uid: Option<u32>,
    groups: BTreeSet<u32>,
}

impl ProcessIds {
    /// Returns `None` for a service that can read everything, or whose user is not known.
    fn of(tree: &Tree, service: &UnitFile) -> Option<Self> {
        let user = service.value("Service", "User").unwrap_or_default();
        let mut groups = service.words("Service", "SupplementaryGroups");
        groups.extend(service.words("Service", "Group"));
        let mut ids = Self {
            uid: user.parse().ok(),
            ..Self::default()
        };
        let number = ids.uid;
        for line in read_lines(tree, "etc/passwd") {
            if line.name() == user || (number.is_some() && line.id() == number) {
                ids.uid = line.id();
                if service.value("Service", "Group").is_none() {
                    groups.extend(line.primary_gid().map(|gid| gid.to_string()));
                }
            }
        }
        ids.groups
            .extend(groups.iter().filter_map(|it| it.parse::<u32>().ok()));
        for line in read_lines(tree, "etc/group") {
            if groups.iter().any(|it| it == line.name()) || line.has_member(user) {
                ids.groups.extend(line.id());
            }
        }
        let capabilities = service.values("Service", "AmbientCapabilities").concat();
        let is_limited = match ids.uid {
            Some(uid) => uid != 0,
            None => service.is_true("Service", "DynamicUser"),
        };
        (is_limited && !capabilities.contains("CAP_DAC_")).then_some(ids)
    }

    fn has_permission(&self, permission: u16, meta: Meta) -> bool {
        let shift = match (self.uid == Some(meta.uid), self.groups.contains(&meta.gid)) {
            (true, _) => 6,
            (false, true) => 3,
            (false, false) => 0,
        };
        (meta.mode >> shift) & permission != 0
    }

    /// Returns the file, or a directory above it, whose mode prevents reading it.
    fn find_unreadable(&self, tree: &Tree, file: &TreePath) -> Option<TreePath> {
        let dirs = file.ancestors().map(|dir| (dir, SEARCH));
        dirs.chain([(file.clone(), READ)])
            .find(|(path, needed)| {
                tree.get(path)
                    .is_some_and(|it| !self.has_permission(*needed, it.meta))
            })
            .map(|(path, _)| path)
    }
}

fn read_lines<'a>(tree: &'a Tree, file: &str) -> impl Iterator<Item = AccountLine<'a>> + use<'a> {
    let text = tree.file(file).and_then(|it| std::str::from_utf8(it).ok());
    AccountLine::parse_all(text.unwrap_or_default())
}

pub(super) fn check(own: &NodeFiles<'_>, system: &System, review: &mut ServiceReview) {
    let tree = &own.whole;
    let private: Vec<&TreePath> = (own.layer.iter())
        .filter(|(_, entry)| matches!(entry.kind, Kind::File(_)))
        .filter(|(path, _)| system.files.iter().any(|file| file.covers(path)))
        .filter(|(path, entry)| {
            entry.meta.mode & 0o040 == 0
                || ProcessIds::default().find_unreadable(tree, path).is_some()
        })
        .map(|(path, _)| path)
        .collect();
    if private.is_empty() {
        return;
    }
    let services = list_services(tree);
    for (unit, service) in &services {
        let Some(ids) = ProcessIds::of(tree, service) else {
            continue;
        };
        let user = service.value("Service", "User");
        for &path in &private {
            let is_needed = passes_path_to_user(service, path)
                || is_named_after(path, unit, user) && !has_other_reader(own, &services, path);
            if is_needed && let Some(obstacle) = ids.find_unreadable(tree, path) {
                let instead = match user.filter(|_| ids.uid.is_some()) {
                    None => "pass it with LoadCredential=".to_owned(),
                    Some(user) if obstacle == *path => {
                        format!("set `user = \"{user}\"` in its [[file]]")
                    }
                    Some(_) => {
                        format!("set `user`, `group` or `mode` in a [[directory]] for /{obstacle}")
                    }
                };
                let user = user.unwrap_or("a dynamic user");
                review.add_warning(
                    path,
                    format!("{unit} runs as {user}, and cannot read /{path}"),
                    instead,
                );
            }
        }
    }
}

/// Returns the services that have a file, without aliases, and the enabled instances.
fn list_services(tree: &Tree) -> Vec<(String, UnitFile)> {
    let started = units::enabled_links(tree).into_iter();
    let mut names: BTreeSet<String> = started.map(|(_, unit)| unit).collect();
    for dir in UNIT_DIRS {
        let is_file = |name: &String| tree.file(&format!("{dir}/{name}")).is_some();
        names.extend(TreeUnits(tree).names(dir).into_iter().filter(is_file));
    }
    (names.into_iter())
        .filter(|name| name.ends_with(".service") && !name.contains("@."))
        .filter_map(|name| units::settings(tree, &name).map(|settings| (name, settings)))
        .collect()
}

fn mentions_path(text: &str, path: &TreePath) -> bool {
    let mut words = text.split([' ', '\n', '=', ':', ',', '"', '\'']);
    words.any(|word| {
        word.trim_start_matches(['-', '@', '+', '!'])
            .strip_prefix('/')
            == Some(path.as_str())
    })
}

/// Whether a command that runs as the service's user is given the path.
fn passes_path_to_user(service: &UnitFile, path: &TreePath) -> bool {
    let mut keys = vec!["ExecStart", "Environment"];
    if !service.is_true("Service", "PermissionsStartOnly") {
        keys.extend([
            "ExecCondition",
            "ExecStartPre",
            "ExecStartPost",
            "ExecReload",
            "ExecStop",
        ]);
    }
    (keys.into_iter())
        .flat_map(|key| service.values("Service", key))
        .filter(|line| {
            !line
                .trim_start_matches(['-', '@', ':'])
                .starts_with(['+', '!'])
        })
        .any(|line| mentions_path(line, path))
}

/// Most programs find their configuration in /etc/NAME or /etc/NAME.conf without an argument.
fn is_named_after(path: &TreePath, unit: &str, user: Option<&str>) -> bool {
    let inner = path.as_str().strip_prefix("etc/");
    inner
        .and_then(|it| it.split(['/', '.']).next())
        .is_some_and(|name| {
            unit.strip_suffix(".service") == Some(name)
                || user.is_some_and(|user| user.trim_start_matches('_') == name)
        })
}

/// Whether the file seems to be meant for systemd itself, another service or a script.
fn has_other_reader(own: &NodeFiles<'_>, services: &[(String, UnitFile)], path: &TreePath) -> bool {
    let names_it = |service: &UnitFile| {
        let keys = service.keys("Service").into_iter();
        keys.flat_map(|key| service.values("Service", key))
            .any(|line| mentions_path(line, path))
    };
    services.iter().any(|(_, service)| names_it(service))
        || own
            .text_files(|_| true)
            .any(|(_, text)| text.starts_with("#!") && mentions_path(text, path))
}
