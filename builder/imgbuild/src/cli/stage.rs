//! Prints the progress of operations, as text and as JSON.

use super::plan_text;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{ByteSize, counted, quoted};
use imgbuild_engine::build::ADMIN;
use imgbuild_engine::lock::diff::LockChange;
use imgbuild_engine::locking::create::{LockOutcome, LockReport};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_operate::renew::describe_next_ca_step;
use imgbuild_operate::snapshot::Snapshot;
use imgbuild_operate::stage::{DeployReport, NodeMove, OperationStage};
use std::path::Path;

/// Hint for inspecting a snapshot.
pub(super) const INSPECT: &str = "inspect it: etcdutl snapshot status";

pub(super) fn print(terminal: &Terminal, stage: OperationStage<'_>) {
    match stage {
        OperationStage::Saved(file, snapshot) => {
            print_saved_snapshot(terminal, file, snapshot, INSPECT)
        }
        OperationStage::Locked(report) => print_lock_report(terminal, report),
        OperationStage::Planned(nodes) => terminal.print_summary(&plan_text::format_plan(nodes)),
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
    let revision = revision.map_or_default(|at| format!(" at revision {at}"));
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
    let row = |change: &LockChange| vec![change.what.clone(), cell(&change.old), cell(&change.new)];
    let rows: Vec<_> = report.changes.iter().map(row).collect();
    let is_new = report.is_first && report.outcome == LockOutcome::Written;
    terminal.print_summary(&if rows.is_empty() || is_new {
        outcome
    } else {
        format!(
            "{}\n{outcome}",
            render_table(&["input", "was", "is"], &rows)
        )
    });
    if !report.untested.is_empty() {
        let rows: Vec<_> = report.untested.iter().map(row).collect();
        let table = render_table(&["input", "there", "here"], &rows);
        terminal.print_summary(&format!("\nnot tested by the other cluster:\n{table}"));
    }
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
