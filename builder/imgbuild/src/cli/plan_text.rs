//! The text of a deploy's plan, and the parts of it that `diff` prints too.

use crate::terminal::render_table;
use imgbuild_base::{Untrusted, counted};
use imgbuild_operate::deploy::{DeployEffect, PackageChange, PackageChangeKind};
use imgbuild_operate::diff::path_groups::{PathGroup, group_paths};
use imgbuild_operate::stage::{ChangeOutline, NodeReport, RebootCause, UnitAction};
use std::collections::{BTreeMap, HashMap};

/// Formats the table of nodes, and then the details, each once for all nodes that share it.
pub(super) fn format_plan(nodes: &[NodeReport]) -> String {
    let rows = nodes.iter().map(|node| {
        let older = if node.gets_older_lock {
            ", with an older lock"
        } else {
            ""
        };
        vec![
            node.node.clone(),
            node.generation.to_string(),
            format!("{}{older}", describe_effect(node.effect)),
            node.size.to_string(),
        ]
    });
    let mut text = render_table(
        &["node", "generation", "effect", "to send"],
        &rows.collect::<Vec<_>>(),
    );
    let section = |title, list: &dyn Fn(&NodeReport) -> Vec<String>| {
        format_sections(
            title,
            nodes.iter().map(|node| (node.node.as_str(), list(node))),
        )
    };
    text += &section("changes on", &list_changes);
    text += &section("units on", &|node| match node.effect {
        DeployEffect::Live => list_unit_actions(&node.units),
        _ => Vec::new(),
    });
    text += &section("reasons to reboot", &|node| {
        list_reboot_causes(&node.reboot_causes)
    });
    text + &section("packages on", &|node| {
        format_packages(&node.packages, "running")
    })
}

pub(super) const fn describe_effect(effect: DeployEffect) -> &'static str {
    match effect {
        DeployEffect::Nothing => "nothing",
        DeployEffect::Certificates => "updated without a restart",
        DeployEffect::Etcd => "etcd restarts",
        DeployEffect::Live => "updated without a reboot",
        DeployEffect::Restart => "reboots",
        DeployEffect::AwaitConfirmation => "waiting for confirmation that it is healthy",
    }
}

/// Formats the items of each node. An item appears once, under the names of all nodes that have it.
pub(super) fn format_sections<'a>(
    title: &str,
    nodes: impl Iterator<Item = (&'a str, Vec<String>)>,
) -> String {
    let (mut order, mut owners) = (Vec::new(), HashMap::<String, Vec<&str>>::new());
    for (node, items) in nodes {
        for item in items {
            if !owners.contains_key(&item) {
                order.push(item.clone());
            }
            owners.entry(item).or_default().push(node);
        }
    }
    let mut sections: Vec<(&[&str], String)> = Vec::new();
    for item in &order {
        let lines = format!(
            "\n  {}",
            Untrusted(item.as_str()).lines().replace('\n', "\n  ")
        );
        match sections
            .iter_mut()
            .find(|(nodes, _)| *nodes == owners[item])
        {
            Some((_, text)) => text.push_str(&lines),
            None => sections.push((&owners[item], lines)),
        }
    }
    sections.sort_by_key(|(nodes, _)| std::cmp::Reverse(nodes.len()));
    let format =
        |(nodes, lines): (&[&str], String)| format!("\n\n{title} {}:{lines}", nodes.join(", "));
    sections.into_iter().map(format).collect()
}

/// Returns the notable changes, and one line for all reissued certificates.
pub(super) fn list_outline(outline: &ChangeOutline) -> Vec<String> {
    let notable = outline
        .notable
        .iter()
        .map(|text| format!("! {}", Untrusted(text)));
    let reissued = (!outline.reissued.is_empty()).then(|| "certificates are reissued".to_owned());
    notable.chain(reissued).collect()
}

/// Returns a line for each path, or for a directory with many. `describe` formats the path at an index.
pub(super) fn list_paths(paths: &[&str], describe: impl Fn(usize) -> String) -> Vec<String> {
    let line = |group| match group {
        PathGroup::One(index) => describe(index),
        PathGroup::Many(directory, count) => {
            format!("{}/: {}", Untrusted(directory), counted(count, "path"))
        }
    };
    group_paths(paths).into_iter().map(line).collect()
}

fn list_changes(node: &NodeReport) -> Vec<String> {
    let outline = &node.outline;
    let paths = node
        .changes
        .iter()
        .filter(|path| !outline.reissued.contains(*path));
    let paths: Vec<&str> = paths.map(String::as_str).collect();
    let describe = |index: usize| {
        let remark = match paths[index] {
            path if outline.added.contains(path) => " (added)",
            path if outline.removed.contains(path) => " (removed)",
            _ => "",
        };
        format!("{}{remark}", Untrusted(paths[index]))
    };
    [list_outline(outline), list_paths(&paths, describe)].concat()
}

pub(super) fn list_unit_actions(units: &BTreeMap<String, UnitAction>) -> Vec<String> {
    let line =
        |(unit, action): (&String, &UnitAction)| format!("{} {}", action.verb(), Untrusted(unit));
    units.iter().map(line).collect()
}

pub(super) fn list_reboot_causes(causes: &[RebootCause]) -> Vec<String> {
    let describe = |causes: &[RebootCause]| {
        let reason = causes[0].reason;
        let paths: Vec<&str> = causes
            .iter()
            .filter_map(|path| path.change.as_deref())
            .collect();
        let paths = list_paths(&paths, |index| Untrusted(paths[index]).to_string());
        let colon = if paths.is_empty() { "" } else { ": " };
        let hint = reason
            .hint()
            .map(|hint| format!("\n  to avoid this: {hint}"));
        format!(
            "{}{colon}{}{}",
            paths.join(", "),
            reason.explanation(),
            hint.unwrap_or_default()
        )
    };
    causes
        .chunk_by(|a, b| a.reason == b.reason)
        .map(describe)
        .collect()
}

/// Returns the table of changed packages, if there are any. `old` is the title of their former versions.
pub(super) fn format_packages(changes: &[PackageChange], old: &str) -> Vec<String> {
    let row = |change: &PackageChange| {
        let (kind, no_old) = match change.kind {
            PackageChangeKind::Added => ("added", "-"),
            PackageChangeKind::Removed => ("removed", "unknown"),
            PackageChangeKind::Changed => ("changed", "unknown"),
        };
        let old = change.old.as_deref().unwrap_or(no_old);
        let new = change.new.as_deref().unwrap_or("-");
        let cells = [change.name.as_str(), kind, old, new];
        cells.map(|cell| Untrusted(cell).to_string()).to_vec()
    };
    let rows: Vec<_> = changes.iter().map(row).collect();
    Vec::from_iter(
        (!rows.is_empty()).then(|| render_table(&["package", "change", old, "new"], &rows)),
    )
}
