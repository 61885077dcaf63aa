//! Reads `[[directory]]` and `[[node.directory]]`.

use super::files::{MERGED, find_managed_path};
use super::homes;
use super::paths::file_location;
use super::selection::NodeSelection;
use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::directory as keys;
use crate::keys::file::NODES;
use crate::keys::image::DISPOSABLE;
use crate::resolved::{Account, Directory, Lifetime, Node};
use imgbuild_base::{NodeName, TreePath};

/// Directories that the whole system shares, separated by spaces.
const SHARED: &str = "etc run tmp usr usr/bin usr/lib usr/lib64 usr/libexec usr/sbin usr/share var \
                      var/cache var/lib var/log var/spool var/tmp";

/// Directories that cannot persist, nor can those in them, and the reason.
const FROM_IMAGE: [(&str, &str); 2] = [
    (
        "etc/modprobe.d etc/modules-load.d etc/sysctl.d etc/systemd etc/sysusers.d etc/tmpfiles.d \
         etc/udev usr/lib/firmware usr/lib/modprobe.d usr/lib/modules-load.d usr/lib/sysctl.d \
         usr/lib/systemd usr/lib/tmpfiles.d usr/lib/udev usr/lib/aarch64-linux-gnu \
         usr/lib/arm-linux-gnueabihf usr/lib/x86_64-linux-gnu",
        "the node needs it to boot, before it can be mounted",
    ),
    (
        "etc/alternatives etc/pam.d etc/ssh usr/lib/imgbuild usr/lib/openssh",
        "a change there could lock out logins and deploys, and no reboot or rollback would undo it",
    ),
];

/// The directory for the data of services (Filesystem Hierarchy Standard, 3.17).
const SRV: &str = "srv";

/// Makes /srv persist on the nodes that may use it and have no section for it.
pub(super) fn persist_srv(nodes: &mut [Node]) {
    for system in nodes.iter_mut().map(|node| &mut node.system) {
        let mut own = system.directories.iter();
        if !system.is_minimal() && !own.any(|dir| dir.path.as_str() == SRV) {
            system.directories.push(Directory {
                path: TreePath::new(SRV).expect("a valid path"),
                user: None,
                group: None,
                mode: None,
                lifetime: Lifetime::Persistent,
                is_persist_set: false,
            });
        }
    }
}

/// Reads the cluster's directories. `known` has the names of its nodes.
pub(super) fn read(
    tables: &[Table<'_>],
    accounts: &[Account],
    known: Option<&[NodeName]>,
) -> Result<Vec<(Directory, NodeSelection)>, Reported> {
    read_all(tables, accounts, |table| {
        NodeSelection::read(table, &NODES, known)
    })
}

pub(super) fn read_node(
    tables: &[Table<'_>],
    accounts: &[Account],
) -> Result<Vec<Directory>, Reported> {
    let all = read_all(tables, accounts, |_| Ok(NodeSelection::All))?;
    Ok(all.into_iter().map(|(directory, _)| directory).collect())
}

/// Reads `image.disposable`.
pub(super) fn read_disposable(image: &Table<'_>) -> Result<Vec<String>, Reported> {
    let paths = image.get_list(&DISPOSABLE)?.into_iter();
    Ok(paths.map(|it| it.value.0.absolute()).collect())
}

/// Whether a `[[directory]]` at `path` may have `persist = true`.
pub fn can_persist(path: &TreePath) -> bool {
    find_path_problem(path, true, false).is_none()
}

fn read_all(
    tables: &[Table<'_>],
    accounts: &[Account],
    nodes: impl Fn(&Table<'_>) -> Result<NodeSelection, Reported>,
) -> Result<Vec<(Directory, NodeSelection)>, Reported> {
    let mut seen: Vec<(Located<Directory>, NodeSelection)> = Vec::new();
    let mut results = Vec::new();
    for table in tables {
        let (directory, nodes) = (read_directory(table, accounts), nodes(table));
        results.push(directory.and_then(|directory| {
            let (path, nodes) = (&directory.value.path, nodes?);
            let first = seen
                .iter()
                .find(|(first, its)| first.value.path == *path && its.overlaps(&nodes));
            if let Some((first, _)) = first {
                let key = table.key_path(&keys::PATH);
                return Err(table.report_duplicate(
                    format!("`{key}`: {} is defined twice", path.absolute()),
                    directory.span,
                    first.span.clone(),
                    "remove one of them",
                ));
            }
            seen.push((directory, nodes));
            Ok(())
        }));
    }
    results.into_iter().collect::<Result<(), _>>()?;
    let all = seen.into_iter().map(|(found, nodes)| (found.value, nodes));
    Ok(all.collect())
}

/// Returns the directory with the span of its path.
fn read_directory(table: &Table<'_>, accounts: &[Account]) -> Result<Located<Directory>, Reported> {
    let path = table.get(&keys::PATH);
    let user = table.get_optional(&keys::USER);
    let group = table.get_optional(&keys::GROUP);
    let mode = table.get_optional(&keys::MODE);
    let persist = table.get_optional(&keys::PERSIST);
    let (written, persist) = (path?, persist?);
    let path = written.value.tree_path();
    let by_default = path.as_str() == SRV && table.checker().defaults().persists_srv();
    let is_persist_set = persist.is_some();
    let persist = persist.map_or(by_default, |found| found.value);
    let is_temporary = path.is_within("run") || path.is_within("tmp");
    if let Some((problem, help)) = find_path_problem(path, persist, is_temporary) {
        let key = table.key_path(&keys::PATH);
        let message = format!("`{key}`: {} {problem}", path.absolute());
        let error = error_at(written.span.clone(), message).label("not allowed");
        return Err(table.checker().report(error.help(help)));
    }
    let path = if is_temporary {
        path.clone()
    } else {
        let path = file_location(table, &keys::PATH, path, &written.span)?;
        homes::relocate_to_home(&path, accounts)
    };
    let lifetime = if is_temporary {
        Lifetime::Temporary
    } else if path.is_within("var") {
        Lifetime::State
    } else if persist {
        Lifetime::Persistent
    } else {
        Lifetime::Image
    };
    let mode = mode?;
    if let Some(mode) = mode.as_ref().filter(|mode| !mode.value.is_executable()) {
        let key = table.key_path(&keys::MODE);
        let message = format!("`{key}`: its owner could not enter the directory");
        let bits = mode.value.bits();
        let searchable = bits | 0o100 | ((bits & 0o044) >> 2);
        return Err(table.checker().report(
            error_at(mode.span.clone(), message)
                .label("lacks the execute bit")
                .help(format!("did you mean \"{searchable:04o}\"?")),
        ));
    }
    Ok(written.with_value(Directory {
        path,
        user: user?.map(|found| found.value),
        group: group?.map(|found| found.value),
        mode: mode.map(|found| found.value),
        lifetime,
        is_persist_set,
    }))
}

/// Returns the problem with a path and a hint, if it cannot be used.
fn find_path_problem(
    path: &TreePath,
    persist: bool,
    is_temporary: bool,
) -> Option<(String, String)> {
    if SHARED.split(' ').any(|dir| dir == path.as_str()) {
        return Some((
            "is shared by the whole system".to_owned(),
            "use a subdirectory for one program".to_owned(),
        ));
    }
    if let Some(dir) = MERGED.iter().find(|dir| path.is_within(dir)) {
        return Some((
            format!("is reached through /{dir}, a link to /usr/{dir}"),
            format!("use a program's own directory below /usr/{dir}"),
        ));
    }
    if let Some((_, instead)) = find_managed_path(path) {
        return Some(("is created by imgbuild".to_owned(), instead.to_owned()));
    }
    if !persist {
        return None;
    }
    if is_temporary {
        return Some((
            "cannot persist: programs expect it to be empty after a reboot".to_owned(),
            "remove `persist`, or choose a directory below /var/lib".to_owned(),
        ));
    }
    let contains = |dirs: &str| dirs.split(' ').any(|dir| path.is_within(dir));
    let (_, why) = FROM_IMAGE.iter().find(|(dirs, _)| contains(dirs))?;
    Some((
        format!("cannot persist: {why}"),
        "remove `persist`, and write its files as [[file]] or [[unit]]".to_owned(),
    ))
}
