//! Reads `[[file]]` and `[[node.file]]`.

use super::paths::{file_location, resolve_home};
use super::selection::NodeSelection;
use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::content;
use crate::keys::file as keys;
use crate::keys::texts::{FileOrTree, FilePath};
use crate::keys::unit;
use crate::resolved::{ContentSource, FileContent, FileReaders, UserFile};
use crate::values::UnitName;
use imgbuild_base::{NodeName, TreePath};
use std::collections::BTreeMap;
use std::ops::Range;

/// Directories that are symlinks into /usr (Debian's merged /usr). A file below one of them would
/// shadow the link and everything under it.
pub(super) const MERGED: [&str; 6] = ["bin", "sbin", "lib", "lib32", "lib64", "libx32"];

/// Paths managed by imgbuild, each with a hint about how to configure it instead.
const OWNED: [(&str, &str); 14] = [
    (
        "etc/passwd",
        "users come from [[user]] sections or from packages",
    ),
    (
        "etc/group",
        "groups come from [[group]] sections or from packages",
    ),
    (
        "etc/shadow",
        "set passwords with `access.root_password_hash` and `user.password_hash`",
    ),
    ("etc/gshadow", "define groups in [[group]] sections"),
    ("etc/hostname", "set the host name with `node.hostname`"),
    ("etc/hosts", "it lists the nodes from `[[node]]`"),
    ("etc/machine-id", "it is derived from the cluster's secret"),
    ("etc/resolv.conf", "set name servers with `network.dns`"),
    ("etc/mtab", "it is a link to the mount table"),
    ("etc/systemd/system", "define units in [[unit]] sections"),
    (
        "usr/lib/systemd/system",
        "define units in [[unit]] sections",
    ),
    ("usr/lib/modules", "list modules in `kernel.modules`"),
    (
        "usr/lib/clock-epoch",
        "it sets the minimum time of the node's clock, and comes from the lock",
    ),
    (
        "root/.ssh/authorized_keys",
        "list keys in `access.ssh_keys`",
    ),
];

/// Returns the managed path that equals or contains `path`, with its hint.
pub fn find_managed_path(path: &TreePath) -> Option<(&'static str, &'static str)> {
    OWNED
        .iter()
        .find(|(owned, _)| path.is_within(owned))
        .copied()
}

/// Reads the file sections, rejecting paths that a node would get twice.
pub(super) fn read(
    tables: &[Table<'_>],
    known: Option<&[NodeName]>,
) -> Result<Vec<(UserFile, NodeSelection)>, Reported> {
    let mut seen: BTreeMap<TreePath, Vec<(Range<usize>, NodeSelection)>> = BTreeMap::new();
    let mut files = Vec::new();
    for table in tables {
        let nodes = NodeSelection::read(table, &keys::NODES, known);
        let find_rival = |path: &TreePath| {
            let nodes = nodes.as_ref().ok()?;
            let rival = seen
                .get(path)?
                .iter()
                .find(|(_, other)| nodes.overlaps(other));
            rival.map(|(span, _)| span.clone())
        };
        let path = table
            .get(&keys::PATH)
            .and_then(|found| check_path(table, found, find_rival));
        let file = read_file_section(table, path.as_ref());
        files.push(file.and_then(|file| Ok((file, nodes.clone()?))));
        if let (Ok(path), Ok(nodes)) = (path, nodes) {
            seen.entry(path.value).or_default().push((path.span, nodes));
        }
    }
    files.into_iter().collect()
}

fn read_file_section(
    table: &Table<'_>,
    path: Result<&Located<TreePath>, &Reported>,
) -> Result<UserFile, Reported> {
    let content = read_file_content(table);
    let mode = table.get_optional(&keys::MODE);
    let user = table.get_optional(&keys::USER);
    let group = table.get_optional(&keys::GROUP);
    let replace = table.get(&keys::REPLACE);
    let public = table.get(&keys::PUBLIC);
    let readers = read_readers(table);
    let path = path.map_err(|&reported| reported);
    let (path, content) = (path?, content?);
    let file = UserFile {
        path: path.value.clone(),
        content: content.value,
        mode: mode?.map(|mode| mode.value),
        user: user?.map(|user| user.value),
        group: group?.map(|group| group.value),
        replace: replace?.value,
        public: public?.value,
        readers: readers?,
    };
    check_public(table, &file)?;
    check_removal(table, &file, &content.span)?;
    check_content(table, &file, &path.span, &content.span)?;
    Ok(file)
}

fn read_readers(table: &Table<'_>) -> Result<Option<FileReaders>, Reported> {
    let [restart, reload] = [&keys::RESTART, &keys::RELOAD].map(|key| {
        let check = |unit: Located<UnitName>| {
            if !unit.value.is_template() {
                return Ok(unit.value);
            }
            let message = format!("`{}`: {} is a template", table.key_path(key), unit.value);
            let example = unit.value.as_str().replace("@.", "@NAME.");
            let error = error_at(unit.span, message).label("cannot run");
            let help = format!("list its instances, as in \"{example}\"");
            Err(table.checker().report(error.help(help)))
        };
        table
            .get_optional(key)?
            .map(|units| {
                units
                    .value
                    .into_iter()
                    .map(check)
                    .collect::<Result<Vec<_>, _>>()
            })
            .transpose()
    });
    Ok(match (restart?, reload?) {
        (None, None) => None,
        (restart, reload) => Some(FileReaders {
            restart: restart.unwrap_or_default(),
            reload: reload.unwrap_or_default(),
        }),
    })
}

/// Rejects restrictions on a file that a release would show to anyone.
fn check_public(table: &Table<'_>, file: &UserFile) -> Result<(), Reported> {
    let restrictions: [(&'static dyn KeyDeclaration, bool); 3] = [
        (&keys::MODE, !file.mode().is_public()),
        (&keys::USER, file.user.iter().any(|user| !user.is_root())),
        (
            &keys::GROUP,
            file.group.iter().any(|group| !group.is_root()),
        ),
    ];
    let restricted = restrictions
        .into_iter()
        .filter(|(_, is_set)| *is_set && file.public);
    let mut written = restricted.filter_map(|(key, _)| Some((key, table.span_of(key)?)));
    let (Some((key, span)), Some(public)) = (written.next(), table.span_of(&keys::PUBLIC)) else {
        return Ok(());
    };
    let message = format!(
        "`{}`: a public file belongs to root and is readable by all users",
        table.key_path(key)
    );
    Err(table.checker().report(
        error_at(span, message)
            .label("only for private files")
            .also(public, "published in releases")
            .help("remove one of them"),
    ))
}

/// Checks inline content. Content from a source file or a template is checked at build time.
fn check_content(
    table: &Table<'_>,
    file: &UserFile,
    path_span: &Range<usize>,
    content_span: &Range<usize>,
) -> Result<(), Reported> {
    let Some(ContentSource::Text(text)) = file.content.data() else {
        return Ok(());
    };
    content::check(&file.path, file.mode(), text.as_bytes()).map_err(|why| {
        // A problem without a line number concerns the name or the permissions.
        let (span, key) = match why.line {
            Some(_) => (content_span, table.key_path(&keys::CONTENT)),
            None => (path_span, table.key_path(&keys::PATH)),
        };
        let message = format!("`{key}`: {}: {why}", file.path.absolute());
        let wrong = error_at(span.clone(), message).label("would not work on the node");
        table.checker().report(wrong.help(why.instead))
    })
}

fn read_file_content(table: &Table<'_>) -> Result<Located<FileContent>, Reported> {
    let (link, source) = (
        table.get_optional(&keys::LINK),
        table.get_optional(&keys::SOURCE),
    );
    let (data, secret) = (read_content(table), table.get_optional(&keys::SECRET));
    check_at_most_one(
        table,
        &[
            &keys::CONTENT,
            &keys::SOURCE,
            &keys::TEMPLATE,
            &keys::SECRET,
            &keys::LINK,
        ],
    )?;
    let remove = table.get(&keys::REMOVE)?;
    if remove.value {
        return Ok(Located::explicit(FileContent::Removed, remove.span));
    }
    if let Some(link) = link? {
        check_link(table)?;
        return Ok(Located::explicit(FileContent::Link(link.value), link.span));
    }
    if let Some(secret) = secret? {
        let content = FileContent::Data(ContentSource::Secret(secret.value));
        return Ok(Located::explicit(content, secret.span));
    }
    if let Some(source) = source? {
        let content = match source.value {
            FileOrTree::File(path) => FileContent::Data(ContentSource::Source(path)),
            FileOrTree::Tree(path) => FileContent::Tree(path),
        };
        return Ok(Located::explicit(content, source.span));
    }
    let data = data?.ok_or_else(|| report_missing_content(table))?;
    Ok(Located::explicit(FileContent::Data(data.value), data.span))
}

/// Rejects the keys that describe a new file in a section with `remove = true`.
fn check_removal(table: &Table<'_>, file: &UserFile, at: &Range<usize>) -> Result<(), Reported> {
    if file.content != FileContent::Removed {
        return Ok(());
    }
    let mut unused: Vec<&'static dyn KeyDeclaration> = vec![
        &keys::CONTENT,
        &keys::SOURCE,
        &keys::TEMPLATE,
        &keys::SECRET,
        &keys::LINK,
        &keys::MODE,
        &keys::USER,
        &keys::GROUP,
    ];
    if file.public {
        unused.push(&keys::PUBLIC);
    }
    unused.into_iter().try_for_each(|key| {
        let Some(span) = table.span_of(key) else {
            return Ok(());
        };
        let (remove, key) = (table.key_path(&keys::REMOVE), table.key_path(key));
        Err(table.checker().report(
            error_at(span, format!("`{remove}` and `{key}` cannot be combined"))
                .label("only for a file that is written")
                .also(at.clone(), "removes the file")
                .help("remove one of them"),
        ))
    })
}

/// Rejects the keys that would have no effect on a symbolic link.
fn check_link(table: &Table<'_>) -> Result<(), Reported> {
    let unused: [&'static dyn KeyDeclaration; 3] = [&keys::MODE, &keys::USER, &keys::GROUP];
    unused.into_iter().try_for_each(|key| {
        let Some(span) = table.span_of(key) else {
            return Ok(());
        };
        let message = format!("`{}` cannot be set for a link", table.key_path(key));
        let help = "remove it: the permissions of the link's target apply";
        let error = error_at(span, message).label("has no effect");
        Err(table.checker().report(error.help(help)))
    })
}

pub(super) fn report_missing_content(table: &Table<'_>) -> Reported {
    let message = format!("`{}` is missing", table.key_path(&keys::CONTENT));
    table.checker().report(
        error_at(table.span(), message)
            .label("the file has no content")
            .help("add `content = \"...\"`, or `source = \"FILE\"` for a file next to the recipe"),
    )
}

/// Reads `content`, `source` or `template`, which are mutually exclusive.
pub(super) fn read_content(table: &Table<'_>) -> Result<Option<Located<ContentSource>>, Reported> {
    let text = table.get_optional(&keys::CONTENT);
    let source = table.get_optional(&unit::SOURCE);
    let template = table.get_optional(&keys::TEMPLATE);
    check_at_most_one(table, &[&keys::CONTENT, &keys::SOURCE, &keys::TEMPLATE])?;
    let (content, span) = match (text?, source?, template?) {
        (Some(text), ..) => (ContentSource::Text(text.value.into_string()), text.span),
        (_, Some(path), _) => (ContentSource::Source(path.value), path.span),
        (.., Some(path)) => (ContentSource::Template(path.value), path.span),
        (None, None, None) => return Ok(None),
    };
    Ok(Some(Located::explicit(content, span)))
}

fn check_at_most_one(
    table: &Table<'_>,
    keys: &[&'static dyn KeyDeclaration],
) -> Result<(), Reported> {
    let mut written = keys
        .iter()
        .filter_map(|key| Some((table.key_path(*key), table.span_of(*key)?)));
    let (Some((first, first_span)), Some((second, span))) = (written.next(), written.next()) else {
        return Ok(());
    };
    Err(table.checker().report(
        error_at(span, format!("`{first}` and `{second}` cannot be combined"))
            .label("content set again")
            .also(first_span, "the content")
            .help("remove one of them"),
    ))
}

/// Rejects a path at which a recipe cannot put files.
pub(super) fn check_destination(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    path: &TreePath,
    span: &Range<usize>,
) -> Result<(), Reported> {
    let report = |message: String, label: String, help: String| {
        let wrong = error_at(span.clone(), message).label(label).help(help);
        Err(table.checker().report(wrong))
    };
    let name = table.key_path(key);
    if let Some(dir) = MERGED.iter().find(|dir| path.is_within(dir)) {
        return report(
            format!("`{name}`: /{dir} is a link to /usr/{dir}"),
            "through a link".to_owned(),
            format!("did you mean \"/usr/{path}\"?"),
        );
    }
    if let Some((owned, instead)) = find_managed_path(path) {
        return report(
            format!("`{name}`: /{owned} is created by imgbuild"),
            "not allowed in a recipe".to_owned(),
            instead.to_owned(),
        );
    }
    if path.is_within("home") {
        return report(
            format!("`{name}`: /home is a link to /var/home"),
            "through a link".to_owned(),
            format!("did you mean \"/var/{path}\"?"),
        );
    }
    file_location(table, key, path, span).map(drop)
}

fn check_path(
    table: &Table<'_>,
    found: Located<FilePath>,
    find_rival: impl Fn(&TreePath) -> Option<Range<usize>>,
) -> Result<Located<TreePath>, Reported> {
    let span = found.span.clone();
    let path = found.value.0;
    let path = resolve_home(&path);
    check_destination(table, &keys::PATH, &path, &span)?;
    let key = table.key_path(&keys::PATH);
    if let Some(first) = find_rival(&path) {
        return Err(table.checker().report(
            error_at(
                span,
                format!("`{key}`: the file {} is defined twice", path.absolute()),
            )
            .label("again")
            .also(first, "first here")
            .help("remove one of them"),
        ));
    }
    Ok(Located {
        value: path,
        span,
        written: true,
    })
}
