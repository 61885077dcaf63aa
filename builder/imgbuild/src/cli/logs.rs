//! `imgbuild logs`: the journals of running nodes.

use super::args::LogsArgs;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::node::JournalEntry;
use crate::terminal::Terminal;
use imgbuild_base::with_causes;
use imgbuild_engine::project::Project;
use imgbuild_operate::node::{LogEntry, LogSource};
use imgbuild_operate::node_access::NodeAccess;
use std::ops::ControlFlow;
use std::sync::mpsc::{Receiver, sync_channel};

/// Stands for every node, unless one has this name.
const ALL_NODES: &str = "all";

/// The number of entries that may wait for a slow reader of the output.
const BACKLOG: usize = 1024;

/// Runs `imgbuild logs`. If some of the nodes fail, the entries of the others are still printed.
pub(super) fn logs(terminal: &Terminal, args: &LogsArgs) -> Result<()> {
    let (project, events) = (Project::find(&args.cluster.name)?, terminal.events());
    let nodes = find_nodes(terminal, &project, args)?;
    let (query, since, is_several) = (args.query(), args.since, nodes.len() > 1);
    let (sender, entries) = sync_channel(BACKLOG);
    std::thread::scope(|scope| {
        let start = |node| {
            let (node, sender, events): (&NodeAccess<'_>, _, _) = (node, sender.clone(), &events);
            scope.spawn(move || {
                let read = node.logs(&query, &mut |entry| {
                    let is_old = since
                        .is_some_and(|since| entry.microseconds.is_some_and(|time| time < since));
                    if is_old || sender.send((node.name(), entry)).is_ok() {
                        ControlFlow::Continue(())
                    } else {
                        ControlFlow::Break(())
                    }
                });
                read.inspect_err(|error| {
                    if is_several {
                        events.warn(with_causes(&**error));
                    }
                })
            })
        };
        let readers: Vec<_> = nodes.iter().map(start).collect();
        drop(sender);
        let is_sorted = is_several && query.source != LogSource::Follow;
        let count = print_entries(terminal, entries, is_several, is_sorted);
        for reader in readers {
            reader
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        }
        if count == 0 {
            events.note(format!(
                "no entries for {}",
                query.unit.unwrap_or(&args.node)
            ));
        }
        Ok(())
    })
}

fn find_nodes<'a>(
    terminal: &Terminal,
    project: &'a Project,
    args: &LogsArgs,
) -> Result<Vec<NodeAccess<'a>>> {
    let is_node = project
        .recipe
        .nodes
        .iter()
        .any(|node| node.name.as_str() == args.node);
    if is_node || args.node != ALL_NODES {
        return Ok(vec![super::node::find_node(
            terminal,
            project,
            &args.cluster,
            &args.node,
        )?]);
    }
    let (out, secret) = args.cluster.locate(project);
    NodeAccess::find_several(project, None, &out, &secret, &terminal.events())
}

/// Returns the number of entries.
fn print_entries(
    terminal: &Terminal,
    entries: Receiver<(&str, LogEntry)>,
    shows_node: bool,
    is_sorted: bool,
) -> usize {
    let mut sorted = Vec::new();
    if is_sorted {
        sorted.extend(&entries);
        sorted.sort_by_key(|(_, entry)| entry.microseconds);
    }
    let print = |(node, entry): (&str, LogEntry)| {
        let prefix = if shows_node {
            format!("{node} ")
        } else {
            String::new()
        };
        terminal.print_result(&format!("{prefix}{entry}"));
        terminal.print_json(&Message::Log(JournalEntry {
            node: node.to_owned(),
            microseconds: entry.microseconds,
            unit: entry.unit,
            program: entry.program,
            pid: entry.pid,
            priority: entry.priority,
            message: entry.message,
        }));
    };
    let mut count = 0;
    for entry in sorted.into_iter().chain(entries) {
        print(entry);
        count += 1;
        if terminal.has_stdout_failed() {
            break;
        }
    }
    count
}
