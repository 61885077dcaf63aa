//! Prints the progress of operations, as text and as JSON.

use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{ByteSize, Untrusted, counted, quoted};
use imgbuild_engine::build::ADMIN;
use imgbuild_engine::locking::create::{LockOutcome, LockReport};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_operate::deploy::{DeployEffect, PackageChange, PackageChangeKind};
use imgbuild_operate::renew::describe_next_ca_step;
use imgbuild_operate::snapshot::Snapshot;
use imgbuild_operate::stage::{DeployReport, NodeMove, NodeReport, OperationStage};
use std::path::Path;

/// Hint for inspecting a snapshot.
pub(super) const INSPECT: &str = "inspect it: etcdutl snapshot status";

pub(super) fn print(terminal: &Terminal, stage: OperationStage<'_>) {
    match stage {
        OperationStage::Saved(file, snapshot) => {
            print_saved_snapshot(terminal, file, snapshot, INSPECT)
        }
        OperationStage::Locked(report) => print_lock_report(terminal, report),
        OperationStage::Planned(nodes) => terminal.print_summary(
            &(format_plan(nodes) + &format_consequences(nodes) + &format_package_changes(nodes)),
        ),
        OperationStage::Moving(moves) => terminal.print_summary(&format_moves(moves)),
        OperationStage::Updated(0) => terminal.print_summary("all nodes are up to date"),
        OperationStage::Updated(some) => {
            terminal.print_summary(&format!("{} updated", counted(some, "node")))
        }
        OperationStage::Deployed(request, report) => print_deploy_report(terminal, request, report),
        OperationStage::CaReplaced(exchange) => {
            if let Some(next) = describe_next_ca_step(exchange) {
                terminal.print_summary(&format!("\n{next}"));
            }
        }
    }
}

/// Reports a saved snapshot. `look` is a hint such as [`INSPECT`].
pub(super) fn print_saved_snapshot(
    terminal: &Terminal,
    file: &Path,
    snapshot: &Snapshot,
    look: &str,
) {
    let revision = snapshot.revision;
    let revision = revision.map_or_else(String::new, |at| format!(" at revision {at}"));
    terminal.print_summary(&format!(
        "{} contains the data of {}{revision}: {}, SHA-256 {}\nto {look} {}",
        file.display(),
        snapshot.member,
        ByteSize::bytes(snapshot.size),
        snapshot.sha256,
        file.display(),
    ));
    terminal.print_json(&Message::Snapshot(messages::operate::Snapshot {
        path: file.to_owned(),
        node: snapshot.member.clone(),
        revision: snapshot.revision,
        size: snapshot.size,
        sha256: snapshot.sha256.to_string(),
    }));
}

pub(super) fn new_secret_note(path: &Path) -> String {
    format!(
        "created a new cluster secret: back up {}, every key is derived from it",
        quoted(path)
    )
}

fn print_lock_report(terminal: &Terminal, report: &LockReport) {
    let shown = report.path.display();
    let outcome = match report.outcome {
        LockOutcome::UpToDate => format!("{shown} is up to date"),
        LockOutcome::LeftAsItIs => format!("{shown} was not changed"),
        LockOutcome::Written => format!(
            "{shown} pins {}; commit it with the recipe",
            counted(report.packages, "package")
        ),
    };
    let cell = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
    let rows: Vec<_> = report
        .changes
        .iter()
        .map(|change| vec![change.what.clone(), cell(&change.old), cell(&change.new)])
        .collect();
    let is_new = report.is_first && report.outcome == LockOutcome::Written;
    terminal.print_summary(&if rows.is_empty() || is_new {
        outcome
    } else {
        format!(
            "{}\n{outcome}",
            render_table(&["input", "was", "is"], &rows)
        )
    });
    terminal.print_json(&Message::Lock(report.into()));
}

fn format_moves(moves: &[NodeMove]) -> String {
    let rows = moves.iter().map(|it| {
        let former: Vec<String> = it.former.iter().map(ToString::to_string).collect();
        vec![it.node.clone(), former.join(", "), it.address.to_string()]
    });
    let head = ["node", "former address or name", "new address"];
    render_table(&head, &rows.collect::<Vec<_>>())
}

/// Formats the planned changes to each node.
fn format_plan(nodes: &[NodeReport]) -> String {
    let rows = nodes.iter().map(|node| {
        let effect = match node.effect {
            DeployEffect::Nothing => "nothing",
            DeployEffect::Certificates => "updated without a restart",
            DeployEffect::Etcd => "etcd restarts",
            DeployEffect::Live => "updated without a reboot",
            DeployEffect::Restart => "reboots",
            DeployEffect::AwaitConfirmation => "waiting for confirmation that it is healthy",
        };
        vec![
            node.node.clone(),
            node.generation.to_string(),
            if node.gets_older_lock {
                format!("{effect}, with an older lock")
            } else {
                effect.to_owned()
            },
            node.size.to_string(),
            abridge_changes(&node.changes),
        ]
    });
    render_table(
        &["node", "generation", "effect", "to send", "changes"],
        &rows.collect::<Vec<_>>(),
    )
}

/// Lists the first few changes, and counts the rest.
fn abridge_changes(changes: &[String]) -> String {
    const SHOWN: usize = 4;
    let shown = changes
        .iter()
        .take(SHOWN)
        .map(|change| Untrusted(change.as_str()).to_string());
    let more = (changes.len() > SHOWN).then(|| format!("{} more", changes.len() - SHOWN));
    shown.chain(more).collect::<Vec<_>>().join(", ")
}

/// Formats the affected units or the causes of the reboot, once for all nodes that share them.
fn format_consequences(nodes: &[NodeReport]) -> String {
    let mut groups: Vec<((&str, String), Vec<&str>)> = Vec::new();
    for node in nodes {
        let section = match node.effect {
            DeployEffect::Live => ("units on", format_unit_actions(node)),
            _ => ("reasons to reboot", format_reboot_causes(node)),
        };
        match groups.iter_mut().find(|(same, _)| *same == section) {
            Some((_, names)) => names.push(&node.node),
            None => groups.push((section, vec![&node.node])),
        }
    }
    groups
        .into_iter()
        .filter(|((_, lines), _)| !lines.is_empty())
        .map(|((title, lines), names)| format!("\n\n{title} {}:{lines}", names.join(", ")))
        .collect()
}

fn format_unit_actions(node: &NodeReport) -> String {
    node.units
        .iter()
        .map(|(unit, action)| format!("\n  {} {}", action.verb(), Untrusted(unit.as_str())))
        .collect()
}

fn format_reboot_causes(node: &NodeReport) -> String {
    let mut lines = Vec::new();
    for causes in node.reboot_causes.chunk_by(|a, b| a.reason == b.reason) {
        let reason = causes[0].reason;
        let changes: Vec<String> = causes
            .iter()
            .filter_map(|cause| cause.change.clone())
            .collect();
        let colon = if changes.is_empty() { "" } else { ": " };
        lines.push(format!(
            "\n  {}{colon}{}",
            abridge_changes(&changes),
            reason.explanation()
        ));
        lines.extend(
            reason
                .hint()
                .map(|hint| format!("\n    to avoid this: {hint}")),
        );
    }
    lines.concat()
}

/// Formats the changed packages, once for all nodes with the same changes.
fn format_package_changes(nodes: &[NodeReport]) -> String {
    let mut groups: Vec<(&[PackageChange], Vec<&str>)> = Vec::new();
    for node in nodes.iter().filter(|node| !node.packages.is_empty()) {
        match groups.iter_mut().find(|(same, _)| **same == *node.packages) {
            Some((_, names)) => names.push(&node.node),
            None => groups.push((&node.packages, vec![&node.node])),
        }
    }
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
    groups
        .into_iter()
        .map(|(changes, names)| {
            let rows: Vec<_> = changes.iter().map(row).collect();
            let table = render_table(&["package", "change", "running", "new"], &rows);
            format!("\n\npackages on {}:\n{table}", names.join(", "))
        })
        .collect()
}

fn print_deploy_report(terminal: &Terminal, request: &BuildRequest, report: &DeployReport) {
    let message = messages::deploy::Deploy::from(report);
    if !message.copies.is_empty() {
        terminal.print_summary(&format!(
            "\nnew files in {}. Update any copies on other machines:\n{}\nTo reissue certificates from \
             `imgbuild pki {} client`, run that command again.",
            request.out.join(ADMIN).display(),
            format_copies(&message.copies),
            request.project.name()
        ));
    }
    terminal.print_json(&Message::Deploy(message));
}

/// Formats the table of files that have copies on other machines.
pub(super) fn format_copies(copies: &[messages::deploy::Copies]) -> String {
    let rows = copies.iter().map(|copies| {
        vec![
            copies.machines.clone(),
            copies.files.join(" "),
            copies.then.clone(),
        ]
    });
    render_table(&["machines", "files", "then"], &rows.collect::<Vec<_>>())
}
