//! The text that `imgbuild status` prints.

use super::stage;
use crate::messages::operate as messages;
use crate::terminal::render_table;
use imgbuild_base::{ByteSize, DAY, Epoch, Untrusted, date};
use imgbuild_engine::project::epoch::system_time;
use imgbuild_operate::survey::{MemberRole, STRANGER};
use imgbuild_recipe::Recipe;

/// In columns.
const WIDTH: usize = 80;
/// Precedes the continuation of a wrapped line.
const INDENT: &str = "  ";

pub(super) fn format_status(status: &messages::Status, recipe: &Recipe) -> String {
    let sections = [
        format_members(&status.members).map(|table| table + &describe_tolerance(status)),
        format_others(&status.others),
        format_systems(&status.nodes),
        format_resources(&status.nodes, recipe),
        super::disks::format_table(&status.nodes),
        format_snapshots(&status.nodes),
        format_findings(status),
        format_copies(status),
        // It stays one line, for programs and for pasting.
        Some(status.verdict.clone()),
    ];
    let text = Vec::from_iter(sections.into_iter().flatten()).join("\n\n");
    // Names, versions and reasons come from the members and are untrusted.
    Untrusted(text).lines()
}

fn render_rows(head: &[&str], rows: &[Vec<String>]) -> Option<String> {
    (!rows.is_empty()).then(|| render_table(head, rows))
}

fn format_members(members: &[messages::Member]) -> Option<String> {
    let now = system_time().seconds();
    let rows: Vec<Vec<String>> = members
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
                shorten_state(member).to_owned(),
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
    render_rows(&head, &rows)
}

/// Returns a line to append. The findings report a lost quorum.
fn describe_tolerance(status: &messages::Status) -> String {
    match status.may_fail {
        None => String::new(),
        Some(0) => "\ntolerates no further failures".to_owned(),
        Some(count) => {
            let members = status.members.len();
            format!("\ntolerates the failure of {count} more of {members} members")
        }
    }
}

/// The findings have the reason why a member does not respond.
fn shorten_state(member: &messages::Member) -> &str {
    match member.state.as_str() {
        STRANGER => "not a member",
        _ if member.answer.is_none() => "no answer",
        state if state == MemberRole::Lost.as_str() => "no leader",
        state => state,
    }
}

fn format_others(others: &[messages::OtherNode]) -> Option<String> {
    let row = |other: &messages::OtherNode| vec![other.node.clone(), other.state.clone()];
    render_rows(&["node", "state"], &Vec::from_iter(others.iter().map(row)))
}

fn format_systems(nodes: &[messages::NodeState]) -> Option<String> {
    let row = |node: &messages::NodeState| {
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
        ]
    };
    let head = ["node", "generation", "layers", "checkout", "kernel"];
    render_rows(&head, &Vec::from_iter(nodes.iter().map(row)))
}

fn format_resources(nodes: &[messages::NodeState], recipe: &Recipe) -> Option<String> {
    let is_signed = recipe.image.secure_boot.is_own();
    let is_encrypted = recipe.nodes.iter().any(|node| node.image.encrypt.is_on());
    let size = |bytes| ByteSize::bytes(bytes).to_string();
    let row = |node: &messages::NodeState| {
        let mut row = vec![
            node.node.clone(),
            format!("{} h", node.uptime / 3600),
            size(node.memory_available),
            size(node.disk_free),
            size(node.written),
        ];
        row.extend(is_signed.then(|| node.secure_boot.unwrap_or("-").to_owned()));
        row.extend(is_encrypted.then(|| node.encrypt.to_owned()));
        row
    };
    let mut head = vec!["node", "up", "free memory", "free in /var", "written"];
    head.extend(is_signed.then_some("Secure Boot"));
    head.extend(is_encrypted.then_some("encrypted"));
    render_rows(&head, &Vec::from_iter(nodes.iter().map(row)))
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
    render_rows(&["node", "last snapshot", "off-site"], &rows)
}

fn format_findings(status: &messages::Status) -> Option<String> {
    let notes = status.unchecked.iter().filter(|check| !check.urgent);
    let notes = notes.map(|check| ("note", &check.finding, &check.remedy));
    let to_do = status.to_do.iter().map(|advice| {
        let mark = if advice.urgent { "now" } else { "soon" };
        (mark, &advice.finding, &advice.remedy)
    });
    let format = |(mark, finding, remedy)| wrap(&format!("{mark}: {finding}\n{INDENT}{remedy}"));
    let findings: Vec<String> = notes.chain(to_do).map(format).collect();
    (!findings.is_empty()).then(|| findings.join("\n"))
}

fn format_copies(status: &messages::Status) -> Option<String> {
    let until = status.copies_until.filter(|_| !status.copies_last_long)?;
    let until = u32::try_from(until).map_or(Epoch::ZERO, Epoch::from_u32);
    Some(wrap(&format!(
        "certificates were renewed. Older copies of admin/ expire on {}:\n{}",
        date(until),
        stage::format_copies(&status.copies)
    )))
}

/// Breaks long lines at spaces, except those in backticks: a command must stay fit for pasting.
fn wrap(text: &str) -> String {
    let mut lines = Vec::new();
    for line in text.lines() {
        let words = line.trim_start();
        let indent = &line[..line.len() - words.len()];
        let mut is_quoted = false;
        let mut words = words.split(|char| {
            is_quoted ^= char == '`';
            char == ' ' && !is_quoted
        });
        let mut current = format!("{indent}{}", words.next().unwrap_or_default());
        for word in words {
            if current.chars().count() + word.chars().count() < WIDTH {
                current.push(' ');
            } else {
                lines.push(current);
                current = if indent.is_empty() { INDENT } else { indent }.to_owned();
            }
            current.push_str(word);
        }
        lines.push(current);
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapping_keeps_commands_whole() {
        let (filler, command) = ("x".repeat(60), "`imgbuild member home replace etcd-1`");
        let wrapped = wrap(&format!(
            "now: {filler} run {command} soon\n    {filler} {filler}"
        ));
        let expected = format!("now: {filler} run\n  {command} soon\n    {filler}\n    {filler}");
        assert_eq!(wrapped, expected);
    }
}
