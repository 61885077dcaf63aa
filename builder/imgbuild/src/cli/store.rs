//! `imgbuild store`: maintains the local store.

use super::args::{GlobalArgs, StoreCommand};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{ByteSize, Failure, counted};
use imgbuild_engine::resources;
use imgbuild_store::{GcPolicy, KindUsage, Store};
use std::time::SystemTime;

pub(crate) fn store(
    terminal: &Terminal,
    global: &GlobalArgs,
    command: &StoreCommand,
) -> Result<()> {
    let path = resources::store_path(global.store.as_deref())?;
    // Do not create an explicitly named store just to maintain it. The default store may simply not
    // exist yet.
    if global.store.is_some() && !path.exists() {
        let error = Failure::Storage.error(format!("there is no store {}", path.display()));
        return Err(error.hint("the first build that uses it creates it"));
    }
    let store = Store::open(&path, &terminal.events())?;
    match command {
        StoreCommand::Verify => verify_store(terminal, &store),
        StoreCommand::Gc {
            older_than,
            max_size,
            forget,
            dry_run,
        } => {
            let policy = GcPolicy {
                now: SystemTime::now(),
                older_than: Some(*older_than),
                max_size: max_size.map(ByteSize::get),
                forget: forget.iter().map(String::as_str).map(root_owner).collect(),
                dry_run: *dry_run,
            };
            collect_garbage(terminal, &store, &policy)
        }
        StoreCommand::Du => show_disk_usage(terminal, &store),
    }
}

/// Returns the store's identifier for a recipe: its absolute path if the file exists, otherwise its
/// name.
fn root_owner(name: &str) -> String {
    match fs_err::canonicalize(name) {
        Ok(path) if path.is_file() => path.to_string_lossy().into_owned(),
        _ => name.to_owned(),
    }
}

fn verify_store(terminal: &Terminal, store: &Store) -> Result<()> {
    let report = store.verify(true)?;
    let corrupt: Vec<String> = report
        .corrupt
        .iter()
        .map(|c| c.digest.to_string())
        .collect();
    terminal.print_json(&Message::StoreVerify(messages::store::Verify {
        objects: report.objects,
        bytes: report.bytes,
        corrupt: corrupt.clone(),
        results_removed: report.broken.len(),
        strays_removed: report.strays.len(),
    }));
    let size = ByteSize::bytes(report.bytes);
    if report.is_sound() {
        terminal.print_result(&format!(
            "{} ({size}), all intact",
            counted(report.objects, "object")
        ));
        return Ok(());
    }
    let digests: String = corrupt
        .iter()
        .map(|digest| format!("\n  {digest}"))
        .collect();
    let error = Failure::Verify.error(format!(
        "{} of {} ({size}) damaged and removed, with {} and {}{digests}",
        corrupt.len(),
        counted(report.objects, "object"),
        counted(report.broken.len(), "result"),
        counted(report.strays.len(), "stray file"),
    ));
    Err(error.hint("the next build recreates what is missing; check the store's disk"))
}

fn collect_garbage(terminal: &Terminal, store: &Store, policy: &GcPolicy) -> Result<()> {
    let dry_run = policy.dry_run;
    let report = store.gc(policy)?;
    terminal.print_json(&Message::StoreGc(messages::store::Gc {
        objects: report.objects.len(),
        results: report.results.len(),
        freed: report.freed,
        kept: report.kept,
        dry_run,
    }));
    terminal.print_result(&format!(
        "{} {} and {} ({}); {} remain",
        if dry_run { "would remove" } else { "removed" },
        counted(report.objects.len(), "object"),
        counted(report.results.len(), "result"),
        ByteSize::bytes(report.freed),
        ByteSize::bytes(report.kept)
    ));
    Ok(())
}

fn show_disk_usage(terminal: &Terminal, store: &Store) -> Result<()> {
    let usage = store.du()?;
    let row = |kind: &dyn ToString, usage: KindUsage| messages::store::Usage {
        kind: kind.to_string(),
        count: usage.count,
        bytes: usage.bytes,
    };
    let mut rows: Vec<_> = usage
        .kinds
        .iter()
        .map(|(kind, usage)| row(kind, *usage))
        .collect();
    rows.push(row(&"unreferenced downloads", usage.unreferenced));
    rows.push(row(&"partial downloads", usage.partials));
    if usage.workspaces.count > 0 {
        rows.push(row(&"compiled Go packages", usage.workspaces));
    }
    let all = KindUsage {
        bytes: usage.objects.bytes + usage.workspaces.bytes,
        ..usage.objects
    };
    rows.push(row(&"all", all));
    let cells: Vec<Vec<String>> = rows
        .iter()
        .map(|row| {
            let size = ByteSize::bytes(row.bytes).to_string();
            vec![row.kind.clone(), row.count.to_string(), size]
        })
        .collect();
    terminal.print_result(&render_table(&["kind", "objects", "size"], &cells));
    terminal.print_json(&Message::StoreDu(rows));
    Ok(())
}
