//! `imgbuild restore`.

use super::args::{GlobalArgs, RestoreArgs};
use super::request::running_nodes_request;
use super::stage;
use crate::failure::{PrintError, Result};
use crate::messages::{self, Message};
use crate::terminal::{Terminal, ask_passphrase, render_table};
use imgbuild_base::{ByteSize, Failure, Untrusted, counted, with_causes};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::secret::read_identities;
use imgbuild_operate::api::addresses::check_members;
use imgbuild_operate::restore::{
    self, CleanUpOutcome, DiscardCallback, MemberSnapshots, RestoreCallbacks, RestoreOutcome,
    RestorePlan, RestoreSource, RestoreTarget, UnsavedData,
};
use imgbuild_operate::snapshot::OpenSnapshot;
use std::path::Path;

pub(crate) fn restore(terminal: &Terminal, global: &GlobalArgs, args: &RestoreArgs) -> Result<()> {
    let build = args.nodes.build_args(Vec::new());
    let request = running_nodes_request(terminal, global, &args.nodes.name, &build)?;
    let recipe = &request.project.recipe;
    check_members(recipe)?;
    if args.list {
        return list(terminal, &request);
    }
    let discard = |unsaved: &[UnsavedData]| confirm_discard(terminal, args, unsaved);
    if args.clean_up {
        return clean_up(terminal, &request, &discard);
    }
    let identities = read_identities(&args.nodes.keys.opening.identity, &request.events)?;
    let open = |file: &Path| OpenSnapshot::open(file, &identities, ask_passphrase);
    let source = match (&args.file, &args.from_member) {
        (Some(file), _) => RestoreSource::Snapshot(open(file)?),
        (None, Some(choice)) => RestoreSource::Member(choice),
        (None, None) => RestoreSource::Survivor,
    };
    let without = recipe.restore_without.as_deref().filter(|_| !args.keep_all);
    if without.is_none() && !args.keep_all {
        request.events.note(
            "the snapshot's locks and leader keys will be valid again; to leave them out, set \
             `snapshots.restore_without` in the recipe",
        );
    }
    let (name, given) = (recipe.cluster.name.as_str(), args.confirm.as_deref());
    if given.is_some() || !terminal.can_ask() {
        // A script with the wrong word contacts no node.
        check_answer(given, name, RestoreTarget::find(&request))?;
    }
    let callbacks = RestoreCallbacks {
        open: &open,
        confirm: &|plan| confirm(terminal, given, name, plan),
        discard: &discard,
        report: &|done| stage::print(terminal, done),
    };
    let RestoreOutcome { dropped, undo } = restore::run(&request, source, without, callbacks)?;
    let keys = dropped.keys.iter();
    let dropped_keys: Vec<String> = keys
        .map(|key| String::from_utf8_lossy(key).into())
        .collect();
    if without.is_some() {
        terminal.print_result(&describe_dropped(dropped.leases, &dropped_keys));
    }
    let members: Vec<String> = recipe.members().map(|node| node.name.to_string()).collect();
    terminal.print_summary(&format!(
        "restored the snapshot on {}",
        counted(members.len(), "member")
    ));
    if let Some(undo) = &undo {
        terminal.print_summary(&format!(
            "to undo that, run `imgbuild restore NAME {}`",
            undo.display()
        ));
    }
    terminal.print_json(&Message::Restore(messages::restore::Restore {
        members,
        dropped_leases: dropped.leases,
        dropped_keys,
        undo,
    }));
    Ok(())
}

fn clean_up(
    terminal: &Terminal,
    request: &BuildRequest,
    discard: DiscardCallback<'_>,
) -> Result<()> {
    let CleanUpOutcome { saved, discarded } = restore::clean_up(request, discard)?;
    terminal.print_summary("the members have no former data left");
    let former = messages::restore::FormerData { saved, discarded };
    terminal.print_json(&Message::FormerData(former));
    Ok(())
}

/// Neither `--confirm` nor its question covers this.
fn confirm_discard(terminal: &Terminal, args: &RestoreArgs, unsaved: &[UnsavedData]) -> Result<()> {
    let lines: String = unsaved.iter().map(|data| format!("\n  {data}")).collect();
    if args.discard_unsaved {
        terminal.print_summary(&format!("deleting data that cannot be saved:{lines}"));
        return Ok(());
    }
    if terminal.can_ask() {
        let question = format!("This data cannot be saved:{lines}\nDelete it for good? [y/N] ");
        let answer = terminal.ask(&question).map_err(PrintError::Ask)?;
        if answer.is_some_and(|answer| matches!(&*answer.to_lowercase(), "y" | "yes")) {
            return Ok(());
        }
    }
    let error = Failure::Usage.error(format!(
        "this would delete data that cannot be saved:{lines}"
    ));
    Err(error.hint(
        "to delete it for good, pass `--discard-unsaved`. To keep it, enlarge the disk and reboot",
    ))
}

/// Fails only if no member answers, because the others may be lost.
fn list(terminal: &Terminal, request: &BuildRequest) -> Result<()> {
    let (mut snapshots, mut unknown) = (Vec::new(), Vec::new());
    let mut rows = Vec::new();
    let members = restore::list_snapshots(request)?;
    let count = members.len();
    for MemberSnapshots {
        node,
        snapshots: found,
    } in members
    {
        match found {
            Ok(found) => snapshots.extend(found.into_iter().map(|stored| (node.clone(), stored))),
            Err(error) if unknown.len() + 1 == count => return Err(error),
            Err(error) => {
                request.events.warn(with_causes(&*error));
                unknown.push(node);
            }
        }
    }
    snapshots.sort_by_key(|(_, stored)| stored.time);
    let mut listed = Vec::new();
    for (node, stored) in snapshots {
        let (name, size) = (format!("{node}/{}", stored.time.name()), stored.size);
        let (time, bytes) = (stored.time.to_string(), ByteSize::bytes(size).to_string());
        rows.push(vec![name.clone(), time, bytes]);
        listed.push(messages::restore::MemberSnapshot { name, node, size });
    }
    if let Some(newest) = listed.last() {
        terminal.print_result(&render_table(&["snapshot", "time", "size"], &rows));
        terminal.print_summary(&format!(
            "to restore the newest, run `imgbuild restore NAME --from-member {}`",
            newest.name
        ));
    } else {
        terminal.print_result("found no snapshot on the members");
    }
    terminal.print_json(&Message::MemberSnapshots(
        messages::restore::MemberSnapshots {
            snapshots: listed,
            unknown,
        },
    ));
    Ok(())
}

fn describe_dropped(leases: usize, keys: &[String]) -> String {
    const LISTED: usize = 20;
    let (leases, count) = (counted(leases, "lease"), counted(keys.len(), "key"));
    let mut lines = vec![format!("left out {leases} and {count}")];
    lines.extend(
        keys.iter()
            .take(LISTED)
            .map(|key| Untrusted(key).to_string()),
    );
    if keys.len() > LISTED {
        lines.push(format!("and {} more", keys.len() - LISTED));
    }
    lines.join("\n  ")
}

fn describe_snapshot(plan: &RestorePlan<'_>) -> String {
    let facts = [
        plan.time.map(|time| format!("taken {time}")),
        plan.revision.map(|revision| format!("revision {revision}")),
        Some(ByteSize::bytes(plan.size).to_string()),
    ];
    let facts: Vec<String> = facts.into_iter().flatten().collect();
    format!("{} ({})", plan.file.display(), facts.join(", "))
}

/// The words differ, so that a script for practising cannot replace the real cluster's data.
fn confirmation_word(name: &str, target: RestoreTarget) -> String {
    match target {
        RestoreTarget::Real => name.to_owned(),
        RestoreTarget::Practice => format!("{name}-run"),
    }
}

fn describe_target(name: &str, target: RestoreTarget) -> String {
    match target {
        RestoreTarget::Real => format!("the current data of {name}"),
        RestoreTarget::Practice => format!("the current data of {name} in `imgbuild run`"),
    }
}

/// Asks for the confirmation, unless it was `given` with `--confirm`.
fn confirm(
    terminal: &Terminal,
    given: Option<&str>,
    name: &str,
    plan: &RestorePlan<'_>,
) -> Result<()> {
    let snapshot = describe_snapshot(plan);
    if given.is_some() {
        check_answer(given, name, plan.target)?;
        terminal.print_summary(&format!("restoring {snapshot}"));
        return Ok(());
    }
    let question = format!(
        "This replaces {} with {snapshot}.\nTo continue, type {}: ",
        describe_target(name, plan.target),
        confirmation_word(name, plan.target)
    );
    let answer = terminal.ask(&question).map_err(PrintError::Ask)?;
    check_answer(answer.as_deref(), name, plan.target)
}

fn check_answer(answer: Option<&str>, name: &str, target: RestoreTarget) -> Result<()> {
    let word = confirmation_word(name, target);
    if answer == Some(&word) {
        return Ok(());
    }
    if answer == Some(&confirmation_word(name, RestoreTarget::Practice)) {
        let error = Failure::Usage.error(format!(
            "{name} is not running in QEMU, so this would replace the data of the real cluster"
        ));
        return Err(error.hint("to practise, first start `imgbuild run NAME` in this directory"));
    }
    let error = Failure::Usage.error(format!(
        "this would replace {}",
        describe_target(name, target)
    ));
    Err(error.hint(format!("to confirm, pass --confirm {word}")))
}
