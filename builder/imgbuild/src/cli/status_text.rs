//! The text that `imgbuild status` prints.

use super::stage;
use crate::messages::operate as messages;
use crate::terminal::render_table;
use imgbuild_base::{ByteSize, DAY, Epoch, Untrusted, date};
use imgbuild_engine::project::epoch::system_time;

pub(super) fn format_status(status: &messages::Status) -> String {
    let now = system_time().seconds();
    let rows: Vec<Vec<String>> = status
        .members
        .iter()
        .map(|member| {
            let known = |cell: &dyn Fn(&messages::Answer) -> Option<String>| {
                member
                    .answer
                    .as_ref()
                    .and_then(cell)
                    .unwrap_or_else(|| "-".to_owned())
            };
            let size = |bytes| ByteSize::bytes(bytes).to_string();
            vec![
                member.node.clone(),
                known(&|answer| Some(answer.version.clone())),
                known(&|answer| Some(size(answer.size))),
                known(&|answer| Some(size(answer.in_use))),
                known(&|answer| answer.quota.map(size)),
                known(&|answer| {
                    let until = answer.certificate_until?;
                    Some(format!("{} days", until.saturating_sub(now) / 86_400))
                }),
                member.state.clone(),
            ]
        })
        .collect();
    let head = [
        "node",
        "etcd",
        "database",
        "in use",
        "quota",
        "certificate",
        "state",
    ];
    let others: Vec<Vec<String>> = status
        .others
        .iter()
        .map(|other| vec![other.node.clone(), other.state.clone()])
        .collect();
    let mut tables = Vec::new();
    if !rows.is_empty() {
        tables.push(render_table(&head, &rows));
    }
    if !others.is_empty() {
        tables.push(render_table(&["node", "state"], &others));
    }
    if !status.nodes.is_empty() {
        tables.push(format_nodes(&status.nodes));
    }
    tables.extend(super::disks::format_table(&status.nodes));
    tables.extend(format_snapshots(&status.nodes));
    let mut text = tables.join("\n\n");
    text.push_str(&match status.may_fail {
        None if rows.is_empty() => String::new(),
        // The advice explains it.
        None if status.members.iter().all(|it| it.answer.is_none()) => String::new(),
        None => "\nno quorum".to_owned(),
        Some(0) => "\ntolerates no further failures".to_owned(),
        Some(some) => format!(
            "\ntolerates the failure of {some} more of {} members",
            rows.len()
        ),
    });
    for unchecked in status.unchecked.iter().filter(|it| !it.urgent) {
        text.push_str(&format!(
            "\nnote: {}\n  {}",
            unchecked.finding, unchecked.remedy
        ));
    }
    for advice in &status.to_do {
        let mark = if advice.urgent { "now" } else { "soon" };
        text.push_str(&format!(
            "\n{mark}: {}\n  {}",
            advice.finding, advice.remedy
        ));
    }
    if let Some(until) = status.copies_until
        && !status.copies_last_long
    {
        let until = u32::try_from(until).map_or(Epoch::ZERO, Epoch::from_u32);
        text.push_str(&format!(
            "\n\ncertificates were renewed. Older copies of admin/ expire on {}:\n{}",
            date(until),
            stage::format_copies(&status.copies)
        ));
    }
    // Names, versions and reasons come from the members and are untrusted.
    Untrusted(text).lines()
}

fn format_nodes(nodes: &[messages::NodeState]) -> String {
    let size = |bytes| ByteSize::bytes(bytes).to_string();
    let rows: Vec<Vec<String>> = nodes
        .iter()
        .map(|node| {
            vec![
                node.node.clone(),
                match (node.on_trial, node.fallback) {
                    (true, _) => format!("{} on trial", node.generation),
                    (false, Some(_)) => format!("{} never booted", node.generation),
                    (false, None) => node.generation.to_string(),
                },
                node.shared_layers.clone().unwrap_or_else(|| "-".to_owned()),
                match node.layers_of_checkout {
                    Some(true) => "same",
                    Some(false) => "differs",
                    None => "unknown",
                }
                .to_owned(),
                node.kernel.clone(),
                format!("{} h", node.uptime / 3600),
                size(node.memory_available),
                size(node.disk_free),
                size(node.written),
                node.secure_boot.unwrap_or("-").to_owned(),
                node.encrypt.to_owned(),
            ]
        })
        .collect();
    let head = [
        "node",
        "generation",
        "layers",
        "checkout",
        "kernel",
        "up",
        "free memory",
        "free in /var",
        "written",
        "Secure Boot",
        "encrypted",
    ];
    render_table(&head, &rows)
}

/// Formats the ages of the last snapshots, if any node takes some.
fn format_snapshots(nodes: &[messages::NodeState]) -> Option<String> {
    let age = |last: &messages::LastSnapshot| match last.age {
        None => "none".to_owned(),
        Some(age @ ..7200) => format!("{} min ago", age / 60),
        Some(age) if age < 2 * DAY => format!("{} h ago", age / 3600),
        Some(age) => format!("{} days ago", age / DAY),
    };
    let row = |node: &messages::NodeState| {
        let local = age(node.local_snapshot.as_ref()?);
        let off_site = node.off_site_snapshot.as_ref().map_or("-".to_owned(), age);
        Some(vec![node.node.clone(), local, off_site])
    };
    let rows: Vec<Vec<String>> = nodes.iter().filter_map(row).collect();
    (!rows.is_empty()).then(|| render_table(&["node", "last snapshot", "off-site"], &rows))
}
