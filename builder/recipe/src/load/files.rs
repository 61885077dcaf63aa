//! Reads `[[file]]` and `[[node.file]]`.

use super::paths::not_hidden;
use crate::checker::{KeyDeclaration, Located, Reported, Table, mistake};
use crate::content;
use crate::keys::file as keys;
use crate::keys::texts::FilePath;
use crate::resolved::{ContentSource, UserFile};
use crate::values::FileMode;
use imgbuild_base::TreePath;
use std::ops::Range;

/// Directories that are symlinks into /usr (Debian's merged /usr). A file below one of them would
/// shadow the link and everything under it.
const MERGED: [&str; 6] = ["bin", "sbin", "lib", "lib32", "lib64", "libx32"];

/// Paths managed by imgbuild, each with a hint about how to configure it instead.
const OWNED: [(&str, &str); 14] = [
    (
        "etc/passwd",
        "users are sections [[user]], or are created by packages",
    ),
    (
        "etc/group",
        "each [[user]] has its own group, and `groups`; others are created by packages",
    ),
    (
        "etc/shadow",
        "passwords are `access.root_password_hash` and `user.password_hash`",
    ),
    ("etc/gshadow", "groups are created by packages"),
    ("etc/hostname", "the host name is `node.hostname`"),
    ("etc/hosts", "it lists the nodes from `[[node]]`"),
    ("etc/machine-id", "it is derived from the cluster's secret"),
    ("etc/resolv.conf", "name servers are `network.dns`"),
    ("etc/mtab", "it is a link to the mount table"),
    ("etc/systemd/system", "units are sections [[unit]]"),
    ("usr/lib/systemd/system", "units are sections [[unit]]"),
    ("usr/lib/modules", "modules are `kernel.modules`"),
    (
        "usr/lib/clock-epoch",
        "it is the earliest time of the node's clock, from the lock",
    ),
    ("root/.ssh/authorized_keys", "keys are `access.ssh_keys`"),
];

/// Returns the managed path that equals or contains `path`, with its hint.
pub(super) fn builders(path: &TreePath) -> Option<(&'static str, &'static str)> {
    OWNED
        .iter()
        .find(|(owned, _)| path.is_within(owned))
        .copied()
}

/// Reads the file sections, rejecting duplicate paths.
pub(super) fn read(tables: &[Table<'_>]) -> Result<Vec<UserFile>, Reported> {
    let mut seen: Vec<Located<TreePath>> = Vec::new();
    let mut files = Vec::new();
    for table in tables {
        let path = table
            .get(&keys::PATH)
            .and_then(|found| check_path(table, found, &seen));
        files.push(read_one(table, path.as_ref()));
        seen.extend(path);
    }
    files.into_iter().collect()
}

fn read_one(
    table: &Table<'_>,
    path: Result<&Located<TreePath>, &Reported>,
) -> Result<UserFile, Reported> {
    let content = read_content(table).and_then(|content| {
        content.ok_or_else(|| {
            table.checker().report(
                mistake(
                    table.span(),
                    format!("`{}` is missing", table.path(&keys::CONTENT)),
                )
                .label("the file has no content")
                .help(
                    "add `content = \"...\"`, or `source = \"FILE\"` for a file next to the \
                     recipe",
                ),
            )
        })
    });
    let mode = table.get(&keys::MODE);
    let user = table.get(&keys::USER);
    let group = table.get(&keys::GROUP);
    let replace = table.get(&keys::REPLACE);
    let path = path.map_err(|&reported| reported);
    let (path, content, mut mode) = (path?, content?, mode?);
    if !mode.written && path.value.is_within("etc/sudoers.d") {
        mode.value = FileMode::SUDOERS;
    }
    check_content(table, path, mode.value, &content)?;
    Ok(UserFile {
        path: path.value.clone(),
        content: content.value,
        mode: mode.value,
        user: user?.value,
        group: group?.value,
        replace: replace?.value,
    })
}

/// Checks inline content. Content from a source file is checked at build time.
fn check_content(
    table: &Table<'_>,
    path: &Located<TreePath>,
    mode: FileMode,
    found: &Located<ContentSource>,
) -> Result<(), Reported> {
    let ContentSource::Text(text) = &found.value else {
        return Ok(());
    };
    content::check(&path.value, mode, text.as_bytes()).map_err(|why| {
        // A problem without a line number concerns the name or the permissions.
        let (span, key) = match why.line {
            Some(_) => (&found.span, table.path(&keys::CONTENT)),
            None => (&path.span, table.path(&keys::PATH)),
        };
        let message = format!("`{key}`: {}: {why}", path.value.absolute());
        let wrong = mistake(span.clone(), message).label("would not work on the node");
        table.checker().report(wrong.help(why.instead))
    })
}

/// Reads `content` or `source`, which are mutually exclusive.
pub(super) fn read_content(table: &Table<'_>) -> Result<Option<Located<ContentSource>>, Reported> {
    let text = table.given(&keys::CONTENT);
    let source = table.given(&keys::SOURCE);
    match (text?, source?) {
        (Some(text), Some(source)) => {
            let message = format!(
                "`{}` and `{}` cannot be combined",
                table.path(&keys::CONTENT),
                table.path(&keys::SOURCE)
            );
            Err(table.checker().report(
                mistake(source.span, message)
                    .label("content set again")
                    .also(text.span, "the content")
                    .help("leave one of them out"),
            ))
        }
        (Some(text), None) => Ok(Some(Located {
            value: ContentSource::Text(text.value.into_string()),
            span: text.span,
            written: true,
        })),
        (None, Some(source)) => Ok(Some(Located {
            value: ContentSource::Source(source.value),
            span: source.span,
            written: true,
        })),
        (None, None) => Ok(None),
    }
}

/// Rejects a path at which a recipe cannot put files.
pub(super) fn check_destination(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    path: &TreePath,
    span: &Range<usize>,
) -> Result<(), Reported> {
    let report = |message: String, label: String, help: String| {
        let wrong = mistake(span.clone(), message).label(label).help(help);
        Err(table.checker().report(wrong))
    };
    let name = table.path(key);
    if let Some(dir) = MERGED.iter().find(|dir| path.is_within(dir)) {
        return report(
            format!("`{name}`: /{dir} is a link to /usr/{dir}"),
            "through a link".to_owned(),
            format!("did you mean \"/usr/{path}\"?"),
        );
    }
    if let Some((owned, instead)) = builders(path) {
        return report(
            format!("`{name}`: /{owned} is created by imgbuild"),
            "not allowed in a recipe".to_owned(),
            instead.to_owned(),
        );
    }
    not_hidden(table, key, path, span).map(drop)
}

fn check_path(
    table: &Table<'_>,
    found: Located<FilePath>,
    seen: &[Located<TreePath>],
) -> Result<Located<TreePath>, Reported> {
    let span = found.span.clone();
    let path = found.value.0;
    check_destination(table, &keys::PATH, &path, &span)?;
    let key = table.path(&keys::PATH);
    if let Some(first) = seen.iter().find(|first| first.value == path) {
        return Err(table.checker().report(
            mistake(
                span,
                format!("`{key}`: the file {} is defined twice", path.absolute()),
            )
            .label("again")
            .also(first.span.clone(), "first here")
            .help("leave one of them out"),
        ));
    }
    Ok(Located {
        value: path,
        span,
        written: true,
    })
}
