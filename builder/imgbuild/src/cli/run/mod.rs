//! `imgbuild run`: boots the built images as a local cluster.

mod actions;
mod clients;
mod control;
mod machines;
mod page;
mod states;
mod view;

pub(super) use machines::check;

use super::args::{RunArgs, Until};
use crate::failure::Result;
use crate::interrupt;
use crate::messages::Message;
use crate::messages::program;
use crate::terminal::Terminal;
use actions::{CONSOLES, act};
use control::PendingCommand;
use imgbuild_base::{AnyError, Failure, counted, quoted};
use imgbuild_engine::built::Built;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::Request;
use imgbuild_lab::{Lab, NodeStatus};
use imgbuild_operate::addresses::LocalCluster;
use page::LabPage;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use view::View;

/// Polling interval for the nodes' status.
const POLL_INTERVAL: Duration = Duration::from_millis(1000);

/// Boots the images, shows their progress and handles commands, until Ctrl-C, `quit`, or the
/// `--until` state is reached.
pub(super) fn run(
    terminal: &Terminal,
    args: &RunArgs,
    request: &Request,
    built: &Built,
) -> Result<()> {
    interrupt::defer_interrupts();
    let scratch = tempfile::Builder::new().prefix("imgbuild-").tempdir()?;
    let work = args
        .work_dir
        .clone()
        .unwrap_or_else(|| scratch.path().to_owned());
    let spec = machines::spec(args, request, built, work)?;
    let mut lab = Lab::prepare(spec).map_err(failed)?;
    let names: Vec<String> = lab.names().map(ToString::to_string).collect();
    for name in names.iter().filter(|name| !args.powered_off.contains(name)) {
        lab.start(name).map_err(failed)?;
    }
    let accelerator = lab.accelerator().qemu();
    terminal.events().note(format!(
        "{} started in QEMU ({accelerator})",
        counted(names.len(), "node")
    ));
    let mut view = View::new(terminal, built);
    view.print_ssh_commands(&lab.status());
    view.print_forwards(&lab.status());
    let told = publish_addresses(built, &lab.status())?;
    let (sender, commands) = channel();
    control::read_input(sender.clone());
    let page = LabPage::serve(built, &lab.status(), sender, told.is_some());
    let mut page = page?;
    if args.web {
        terminal
            .events()
            .note(format!("to watch and control it: {}", page.address()));
    }
    let started = Instant::now();
    let deadline = started + Duration::from_secs(args.timeout);
    loop {
        lab.reap_and_update().map_err(failed)?;
        let status = lab.status();
        view.show(&status, started.elapsed());
        page.show(&lab, &status, started.elapsed());
        if args.until == Some(Until::Healthy) {
            if states::all_healthy(&status) {
                return Ok(());
            }
            if let Some(reason) = states::failure(&status) {
                let consoles = keep_consoles(&lab, &built.out)?;
                let error = Failure::Cluster.error(reason);
                let consoles = quoted(consoles);
                return Err(error.hint(format!("the nodes' consoles are in {consoles}")));
            }
            if Instant::now() >= deadline {
                let consoles = quoted(keep_consoles(&lab, &built.out)?);
                let (seconds, states) = (args.timeout, states::in_words(&status));
                let text = format!("not healthy after {seconds} s: {states}");
                return Err(Failure::Cluster.error(text).hint(format!(
                    "the nodes' consoles are in {consoles}; a slow machine needs a larger --timeout"
                )));
            }
        }
        if terminal.is_stdout_closed() && args.until.is_none() {
            // The output is no longer being read.
            return Ok(());
        }
        match wait(&commands) {
            Next::Look => {}
            Next::Quit if args.until.is_some() => {
                let states = states::in_words(&status);
                let text = format!("stopped before the cluster was healthy: {states}");
                return Err(Failure::Cluster.error(text));
            }
            Next::Quit => return Ok(()),
            Next::Act(asked) => {
                let answer = act(&mut lab, built, &asked.line);
                asked.answer(terminal, answer);
            }
        }
    }
}

/// Classifies any error from running the machines as a cluster failure.
fn failed(error: AnyError) -> AnyError {
    error.as_failure(Failure::Cluster)
}

/// Sends a command to the `imgbuild run` in another terminal and prints the reply.
pub(super) fn attach(terminal: &Terminal, args: &RunArgs) -> Result<()> {
    let project = Project::find(&args.name)?;
    let out = args.build.out.clone().unwrap_or_else(|| project.out_path());
    let line = args.attach.join(" ");
    let answer = control::ask(&out, &line)
        .map_err(|error| Failure::Cluster.error(format!("{line}: {error}")))?;
    terminal.result(&answer);
    terminal.message(&Message::Answer(program::TextAnswer { text: answer }));
    Ok(())
}

/// Publishes the members' addresses for other commands to find.
fn publish_addresses(
    built: &Built,
    status: &[NodeStatus],
) -> std::io::Result<Option<LocalCluster>> {
    LocalCluster::publish(&built.out, &states::addresses(status))
}

/// Copies the nodes' console logs to the output directory, so that they outlive the lab.
fn keep_consoles(lab: &Lab, out: &Path) -> Result<PathBuf> {
    let dir = out.join(CONSOLES);
    fs_err::create_dir_all(&dir)?;
    for name in lab.names() {
        let console = lab.console(name.as_str()).map_err(failed)?;
        let to = dir.join(format!("{name}.log"));
        // A node that was never powered on has no log.
        if console.exists() {
            fs_err::copy(console, to)?;
        }
    }
    Ok(dir)
}

enum Next {
    Look,
    Act(PendingCommand),
    Quit,
}

fn wait(commands: &Receiver<PendingCommand>) -> Next {
    let until = Instant::now() + POLL_INTERVAL;
    loop {
        if interrupt::is_pending() {
            return Next::Quit;
        }
        let slice = Duration::from_millis(100).min(until - Instant::now().min(until));
        match commands.recv_timeout(slice) {
            Ok(asked) if matches!(asked.line.as_str(), "quit" | "exit") => return Next::Quit,
            Ok(asked) => return Next::Act(asked),
            // Standard input may be closed while the cluster keeps running.
            Err(RecvTimeoutError::Disconnected) => std::thread::sleep(slice),
            Err(RecvTimeoutError::Timeout) => {}
        }
        if Instant::now() >= until {
            return Next::Look;
        }
    }
}
