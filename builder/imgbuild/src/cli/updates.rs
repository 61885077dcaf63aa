//! `imgbuild updates`: shows, pauses and resumes automatic updates.

use super::args::{UpdatesArgs, UpdatesChange};
use super::operate::ClusterConnection;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::operate as messages;
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{Untrusted, date, quoted};
use imgbuild_operate::updates::{self, UpdateStatus};

/// Runs `imgbuild updates`.
pub(crate) fn updates(terminal: &Terminal, args: &UpdatesArgs) -> Result<()> {
    let ClusterConnection {
        client, addresses, ..
    } = &ClusterConnection::to_members(terminal, &args.cluster)?;
    match args.change {
        UpdatesChange::Status => {}
        UpdatesChange::Pause => updates::pause(client, addresses, &args.why)?,
        UpdatesChange::Resume => updates::resume(client, addresses)?,
    }
    let now = updates::status(client, addresses)?;
    terminal.print_result(&format_status(&now, &args.cluster.name));
    terminal.print_json(&Message::Updates(to_message(now)));
    Ok(())
}

fn format_status(updates: &UpdateStatus, recipe: &str) -> String {
    let rows: Vec<Vec<String>> = updates
        .nodes
        .iter()
        .map(|(node, told)| vec![node.clone(), date(told.at), told.what.clone()])
        .collect();
    let mut text = if rows.is_empty() {
        "no node has checked for a release yet".to_owned()
    } else {
        render_table(&["node", "since", "updates"], &rows)
    };
    for (node, _) in updates.nodes.iter().filter(|(_, last)| last.needs_deploy()) {
        let recipe = quoted(recipe);
        text.push_str(&format!(
            "\n{node} is too old to install this release\n  to update it once: imgbuild deploy {recipe}"
        ));
    }
    for (release, node) in &updates.bad {
        text.push_str(&format!(
            "\n{node} rolled back release {release}: no other node will install it"
        ));
    }
    if let Some(turn) = &updates.turn {
        text.push_str(&format!(
            "\n{turn} holds the maintenance lock: no other node restarts"
        ));
    }
    text.push_str(&match &updates.held {
        Some(why) => {
            let recipe = quoted(recipe);
            format!("\nupdates are paused: {why}\n  to resume: imgbuild updates {recipe} resume")
        }
        None => String::new(),
    });
    // Keys in the cluster are untrusted text.
    Untrusted(text).lines()
}

fn to_message(updates: UpdateStatus) -> messages::Updates {
    let nodes = updates.nodes.into_iter();
    messages::Updates {
        held: updates.held,
        turn: updates.turn,
        bad: updates.bad,
        nodes: nodes
            .map(|(node, told)| messages::NodeUpdate {
                node,
                since: told.at.seconds(),
                what: told.what,
            })
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Epoch;
    use imgbuild_operate::updates::UpdateReport;

    #[test]
    fn suggests_deploy_for_nodes_built_by_1830d8f() {
        let shown = |what: &str| {
            let report = UpdateReport {
                at: Epoch::ZERO,
                what: what.to_owned(),
            };
            let status = UpdateStatus {
                nodes: [("etcd-0".to_owned(), report)].into(),
                ..UpdateStatus::default()
            };
            format_status(&status, "home")
        };
        // From `get_list` in that version's overlays/updates/update.
        let old = shown("no update: the release has none for etcd-0");
        assert!(old.ends_with("imgbuild deploy home"), "{old}");
        assert!(!shown("up to date").contains("deploy"));
    }
}
