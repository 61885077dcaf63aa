//! Reads `[[disk]]` and the nodes' `disks`, and assigns the disks to their nodes.

use super::selection::{NodeSelection, node_names};
use crate::checker::{Located, LocatedPair, Reported, Table, error_at};
use crate::error::closest_match;
use crate::keys;
use crate::keys::disk::{NAME, PATH, SELECTORS};
use crate::keys::file::NODES;
use crate::resolved::{DataDisk, Lifetime, Node};
use crate::values::DiskId;
use imgbuild_base::{HostName, NodeName, TreePath};

/// Directories that a node needs in order to boot and to report a missing disk.
const RESERVED: [&str; 6] = [
    "var/lib/dpkg",
    "var/lib/imgbuild",
    "var/lib/systemd",
    "var/lock",
    "var/persist",
    "var/run",
];

pub(super) struct DiskSections<'a> {
    disks: Vec<DiskSection<'a>>,
    /// In the order of the nodes.
    selectors: Vec<NodeSelectors<'a>>,
}

struct DiskSection<'a> {
    table: Table<'a>,
    name: Located<HostName>,
    path: Located<TreePath>,
    nodes: NodeSelection,
}

struct NodeSelectors<'a> {
    table: Table<'a>,
    entries: Vec<LocatedPair<HostName, DiskId>>,
}

pub(super) fn read<'a>(root: &Table<'a>) -> Result<DiskSections<'a>, Reported> {
    let known = node_names(root);
    let disks = root.sections(&keys::DISK).and_then(|tables| {
        let read_one = |table| read_disk(table, known.as_deref());
        let all: Vec<_> = tables.into_iter().map(read_one).collect();
        all.into_iter().collect()
    });
    let read_selectors = |table: Table<'a>| {
        let entries = table.get_optional(&SELECTORS)?.map(|found| found.value);
        let entries = entries.unwrap_or_default();
        Ok(NodeSelectors { table, entries })
    };
    let nodes = root.sections(&keys::NODE)?.into_iter();
    let selectors: Vec<Result<_, Reported>> = nodes.map(read_selectors).collect();
    Ok(DiskSections {
        disks: disks?,
        selectors: selectors.into_iter().collect::<Result<_, _>>()?,
    })
}

fn read_disk<'a>(
    table: Table<'a>,
    known: Option<&[NodeName]>,
) -> Result<DiskSection<'a>, Reported> {
    let (name, written) = (table.get(&NAME), table.get(&PATH));
    let nodes = NodeSelection::read(&table, &NODES, known);
    let written = written?;
    let path = written.value.tree_path().clone();
    if let Some((problem, help)) = find_path_problem(&path) {
        let message = format!("`disk.path`: {} {problem}", path.absolute());
        let error = error_at(written.span, message).label("not allowed");
        return Err(table.checker().report(error.help(help)));
    }
    Ok(DiskSection {
        name: name?,
        path: written.with_value(path),
        nodes: nodes?,
        table,
    })
}

/// Returns the problem with a mount point, and a hint.
fn find_path_problem(path: &TreePath) -> Option<(&'static str, &'static str)> {
    const EXAMPLE: &str = "use one program's directory, such as /var/lib/postgresql or /srv/data";
    let is_needed = |dir: &&str| path.is_within(dir);
    if path.as_str() == "var" {
        Some((
            "is the state partition",
            "to move all of it to a second disk, add \"imgbuild.state=other-disk\" to `kernel.args`",
        ))
    } else if !path.is_within("var") && !path.is_within("srv") || path.as_str() == "srv" {
        Some(("is not below /var or /srv", EXAMPLE))
    } else if path.as_str() == "var/lib" || RESERVED.iter().any(is_needed) {
        Some(("is needed even while the disk is missing", EXAMPLE))
    } else {
        None
    }
}

/// Adds each disk to the nodes that get it.
pub(super) fn assign_to_nodes(
    sections: &DiskSections<'_>,
    nodes: &mut [Node],
) -> Result<(), Reported> {
    let mut checked = Ok(());
    for (index, disk) in sections.disks.iter().enumerate() {
        checked = checked.and(check_overlap(disk, &sections.disks[..index]));
        checked = checked.and(check_directories(disk, nodes));
    }
    checked?;
    for (node, selectors) in nodes.iter_mut().zip(&sections.selectors) {
        let own = sections.disks.iter();
        let own = own.filter(|disk| disk.nodes.contains(&node.name));
        let resolve_disk = |disk: &DiskSection<'_>| {
            let mut entries = selectors.entries.iter();
            let entry = entries.find(|(name, _)| name.value == disk.name.value);
            DataDisk {
                name: disk.name.value.clone(),
                path: disk.path.value.clone(),
                selector: entry.map(|(_, id)| id.value.clone()),
            }
        };
        node.system.disks = own.map(resolve_disk).collect();
        checked = checked.and(check_selectors(selectors, node));
    }
    checked
}

fn check_overlap(disk: &DiskSection<'_>, earlier: &[DiskSection<'_>]) -> Result<(), Reported> {
    for first in earlier.iter().filter(|it| it.nodes.overlaps(&disk.nodes)) {
        let (one, other) = (&first.path.value, &disk.path.value);
        if first.name.value == disk.name.value {
            return Err(disk.table.report_duplicate(
                format!("`disk.name`: two disks are named {}", disk.name.value),
                disk.name.span.clone(),
                first.name.span.clone(),
                "set a different `name` in one of them",
            ));
        } else if one.is_within(other.as_str()) || other.is_within(one.as_str()) {
            return Err(disk.table.report_duplicate(
                format!("`disk.path`: /{other} overlaps /{one}"),
                disk.path.span.clone(),
                first.path.span.clone(),
                "give each disk a directory that is not on another disk",
            ));
        }
    }
    Ok(())
}

/// A persistent directory is mounted from /var, and would hide that part of the disk.
fn check_directories(disk: &DiskSection<'_>, nodes: &[Node]) -> Result<(), Reported> {
    let own = nodes.iter().filter(|node| disk.nodes.contains(&node.name));
    let mut directories = own.flat_map(|node| &node.system.directories);
    let Some(directory) = directories.find(|directory| {
        directory.lifetime == Lifetime::Persistent
            && directory.path.is_within(disk.path.value.as_str())
    }) else {
        return Ok(());
    };
    let path = directory.path.absolute();
    let message =
        format!("`disk.path`: the [[directory]] {path} has `persist`, which keeps it in /var");
    let error = error_at(disk.path.span.clone(), message).label("contains that directory");
    let error = error.help("remove `persist`: everything on a disk persists");
    Err(disk.table.checker().report(error))
}

fn check_selectors(selectors: &NodeSelectors<'_>, node: &Node) -> Result<(), Reported> {
    let (table, disks) = (&selectors.table, &node.system.disks);
    let names = || disks.iter().map(|disk| disk.name.as_str());
    for (index, (name, id)) in selectors.entries.iter().enumerate() {
        let (earlier, name_text) = (&selectors.entries[..index], name.value.as_str());
        let error = if !names().any(|known| known == name_text) {
            let message = format!("`node.disks`: {} has no disk named {name_text}", node.name);
            let help = match closest_match(name_text, names()) {
                Some(near) => format!("did you mean {near}?"),
                None => format!("add a [[disk]] named {name_text} for this node"),
            };
            let error = error_at(name.span.clone(), message);
            error.label("unknown disk").help(help)
        } else if node.install_disk.as_ref() == Some(&id.value)
            || earlier.iter().any(|(_, first)| first.value == id.value)
        {
            let message = format!("`node.disks`: the disk {} is used twice", id.value);
            let error = error_at(id.span.clone(), message).label("already in use");
            error.help("select a separate disk for the system and for each [[disk]]")
        } else {
            continue;
        };
        return Err(table.checker().report(error));
    }
    let unselected: Vec<_> = disks.iter().filter(|it| it.selector.is_none()).collect();
    let [first, second, ..] = unselected[..] else {
        return Ok(());
    };
    let (first, second) = (&first.name, &second.name);
    let message = format!(
        "`node.disks`: {} cannot tell which blank disk is {first} and which is {second}",
        node.name
    );
    let span = table.span_of(&keys::node::NAME);
    let error = error_at(span.unwrap_or_else(|| table.span()), message).label("has several disks");
    Err(table.checker().report(error.help(format!(
        "select all but one by serial number, for example `disks.{first} = \"S4EWNX0R123456\"`"
    ))))
}
