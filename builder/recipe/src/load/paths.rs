//! Validates paths on the node.

use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::keys::texts::AbsolutePath;
use imgbuild_base::TreePath;
use std::ops::Range;

/// Validates a path whose files come from a layer: it must not be hidden by another mount.
pub(super) fn persistent_path(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    found: &Located<AbsolutePath>,
) -> Result<TreePath, Reported> {
    check_not_hidden(table, key, found.value.tree_path(), &found.span)
}

/// Like `persistent_path`, for any path. Errors point at `span`.
pub(super) fn check_not_hidden(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    path: &TreePath,
    span: &Range<usize>,
) -> Result<TreePath, Reported> {
    const HIDDEN: [&str; 7] = ["var", "run", "tmp", "proc", "sys", "dev", "boot"];
    match HIDDEN.iter().find(|dir| path.is_within(dir)) {
        None => Ok(path.clone()),
        Some(dir) => {
            let message = format!(
                "`{}` cannot be below /{dir}: another file system is mounted there",
                table.key_path(key)
            );
            Err(table.checker().report(
                error_at(span.clone(), message)
                    .label(format!("below /{dir}"))
                    .help("choose a directory below /etc, /usr or /opt"),
            ))
        }
    }
}

/// Resolves the link from /home to /var/home.
pub(super) fn resolve_home(path: &TreePath) -> TreePath {
    let moved = TreePath::new(&format!("var/{path}")).ok();
    let moved = moved.filter(|_| path.is_within("home"));
    moved.unwrap_or_else(|| path.clone())
}

/// Validates the path of one of the recipe's files, and returns its place in the layer. Unlike
/// generated files, these can be below /var and /home: nodes copy them to the state partition.
pub(super) fn file_location(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    path: &TreePath,
    span: &Range<usize>,
) -> Result<TreePath, Reported> {
    const RESERVED: [(&str, &str); 6] = [
        ("var/run", "it is a link to /run"),
        ("var/lock", "it is a link to /run/lock"),
        ("var/tmp", "old files are deleted there"),
        ("var/lib/dpkg", "it describes the image's packages"),
        ("var/lib/imgbuild", "imgbuild keeps its own state there"),
        (
            "var/persist",
            "it holds the directories with `persist = true`",
        ),
    ];
    let path = resolve_home(path);
    if !path.is_within("var") || path.as_str() == "var" {
        return check_not_hidden(table, key, &path, span);
    }
    let Some((dir, why)) = RESERVED.iter().find(|(dir, _)| path.is_within(dir)) else {
        return Ok(path);
    };
    let message = format!("`{}` cannot be below /{dir}: {why}", table.key_path(key));
    Err(table.checker().report(
        error_at(span.clone(), message)
            .label(format!("below /{dir}"))
            .help("choose a separate directory, such as \"/var/lib/app\""),
    ))
}

pub(super) fn check_below_var(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    dir: &Located<AbsolutePath>,
) -> Result<Located<TreePath>, Reported> {
    let path = dir.value.tree_path();
    if path.is_within("var") && path.as_str() != "var" {
        return match find_directory_problem(path) {
            None => Ok(dir.with_value(path.clone())),
            Some((why, label)) => {
                let message = format!("`{}`: {} {why}", table.key_path(key), path.absolute());
                Err(table.checker().report(
                    error_at(dir.span.clone(), message)
                        .label(label)
                        .help("choose a separate directory, such as \"/var/lib/etcd\""),
                ))
            }
        };
    }
    let message = format!(
        "`{}`: {} is not below /var",
        table.key_path(key),
        path.absolute()
    );
    Err(table.checker().report(
        error_at(dir.span.clone(), message)
            .label("expected a directory below /var")
            .help("keep it directly on the state partition, for example in \"/var/lib/etcd\""),
    ))
}

/// Returns a reason and a span label if a directory below /var is unsuitable for etcd.
fn find_directory_problem(path: &TreePath) -> Option<(&'static str, &'static str)> {
    /// Symlinks from Debian's base-files to directories that are cleared on reboot.
    const LINKS: [&str; 2] = ["var/run", "var/lock"];
    /// Directories of other programs. etcd would own its directory and make it private.
    const OTHERS: [&str; 10] = [
        "var/backups",
        "var/cache/apt",
        "var/cache/ldconfig",
        "var/lib/containers",
        "var/lib/dbus",
        "var/lib/dpkg",
        "var/lib/private",
        "var/lib/systemd",
        "var/log/journal",
        "var/mail",
    ];
    const SHARED: [&str; 7] = [
        "var/cache",
        "var/lib",
        "var/local",
        "var/log",
        "var/opt",
        "var/spool",
        "var/tmp",
    ];
    if LINKS.iter().any(|link| path.is_within(link)) {
        return Some((
            "is in memory: /var/run and /var/lock are links to /run",
            "lost at every reboot",
        ));
    }
    if path.is_within("var/tmp") && path.as_str() != "var/tmp" {
        return Some((
            "is cleaned regularly by systemd-tmpfiles",
            "files that are not written for 30 days are deleted",
        ));
    }
    if SHARED.contains(&path.as_str()) {
        return Some((
            "is shared with other programs, which would lose access",
            "not reserved for etcd",
        ));
    }
    if OTHERS.iter().any(|other| path.is_within(other)) {
        return Some(("belongs to another program", "cannot be used for etcd"));
    }
    None
}
