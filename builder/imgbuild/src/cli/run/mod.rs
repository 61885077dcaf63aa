//! `imgbuild run`: boots the built images as a local cluster.

mod actions;
mod clients;
mod control;
mod health;
mod machines;
mod page;
mod states;
mod user_test;
mod view;

pub(super) use machines::check;
pub(super) use user_test::check_program;

use super::args::{GlobalArgs, RunArgs, Until};
use crate::failure::Result;
use crate::interrupt;
use crate::messages::Message;
use crate::messages::program;
use crate::terminal::Terminal;
use actions::{CONSOLES, run_command};
use control::PendingCommand;
use health::{HealthMonitor, HealthVerdict};
use imgbuild_base::{AnyError, Failure, counted, quoted};
use imgbuild_engine::built::BuildOutput;
use imgbuild_engine::output::private_temp_dir;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_lab::{Lab, NodeStatus};
use imgbuild_operate::api::addresses::LocalCluster;
use page::LabPage;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use user_test::UserTest;
use view::ClusterView;

/// Polling interval for the nodes' status.
const POLL_INTERVAL: Duration = Duration::from_millis(1000);

/// Boots the images, shows their progress and handles commands, until Ctrl-C, `quit`, or the
/// `--until` state is reached and the user's test has ended.
pub(super) fn run(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &RunArgs,
    request: &BuildRequest,
    built: &BuildOutput,
) -> Result<()> {
    match run_cluster(terminal, global, args, request, built)? {
        0 => Ok(()),
        code if global.json => Err(Failure::Cluster.error(format!("the test exited with {code}"))),
        // The machines have been stopped, and their files removed.
        code => std::process::exit(code),
    }
}

/// Returns the exit code of the user's test, or 0 if there is none.
fn run_cluster(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &RunArgs,
    request: &BuildRequest,
    built: &BuildOutput,
) -> Result<i32> {
    interrupt::defer_interrupts();
    let scratch = private_temp_dir("imgbuild-")?.remove_even_after_kill()?;
    let work = args
        .work_dir
        .clone()
        .unwrap_or_else(|| scratch.path().to_owned());
    let lab =
        Lab::prepare(machines::lab_spec(args, request, built, work)?).map_err(cluster_error)?;
    let mut cluster = RunningCluster::start(terminal, args, built, lab)?;
    if args.until != Some(Until::Healthy) {
        return cluster.serve_until_quit().map(|()| 0);
    }
    let mut health = HealthMonitor::new(request, built, &cluster.lab)?;
    cluster.wait_until_healthy(&mut health, Duration::from_secs(args.timeout))?;
    let code = match args.test.split_first() {
        Some((program, arguments)) => {
            cluster.view.freeze();
            cluster.serve_test(&mut UserTest::start(program, arguments, global.json)?)?
        }
        None => 0,
    };
    let status = cluster.refresh()?;
    health.warn_about_data(&mut cluster.lab, &status);
    Ok(code)
}

/// The machines, and everything that shows or controls them.
struct RunningCluster<'a> {
    terminal: &'a Terminal,
    built: &'a BuildOutput,
    page: LabPage,
    _addresses: Option<LocalCluster>,
    view: ClusterView,
    commands: Receiver<PendingCommand>,
    lab: Lab,
    started: Instant,
}

impl<'a> RunningCluster<'a> {
    fn start(
        terminal: &'a Terminal,
        args: &RunArgs,
        built: &'a BuildOutput,
        mut lab: Lab,
    ) -> Result<Self> {
        let names: Vec<String> = lab.node_names().map(ToString::to_string).collect();
        for name in names.iter().filter(|name| !args.powered_off.contains(name)) {
            lab.start(name).map_err(cluster_error)?;
        }
        let accelerator = lab.accelerator().qemu_name();
        terminal.events().note(format!(
            "{} started in QEMU ({accelerator})",
            counted(names.len(), "node")
        ));
        let view = ClusterView::new(terminal, built);
        view.print_ssh_commands(&lab.status());
        view.print_forwards(&lab.status());
        let addresses = publish_addresses(built, &lab.status())?;
        let (sender, commands) = channel();
        // A test inherits standard input.
        if args.test.is_empty() {
            control::read_input(sender.clone());
        }
        let page = LabPage::serve(built, &lab.status(), sender, addresses.is_some())?;
        if args.web {
            terminal
                .events()
                .note(format!("to watch and control it: {}", page.address()));
        }
        Ok(Self {
            terminal,
            built,
            page,
            _addresses: addresses,
            view,
            commands,
            lab,
            started: Instant::now(),
        })
    }

    /// Restarts the machines that have rebooted, and updates the web page.
    fn refresh(&mut self) -> Result<Vec<NodeStatus>> {
        self.lab.reap_and_update().map_err(cluster_error)?;
        let status = self.lab.status();
        self.page
            .refresh(&self.lab, &status, self.started.elapsed());
        Ok(status)
    }

    /// Waits for the next poll, or for a command and runs it. Breaks on `quit` and Ctrl-C.
    fn serve_command(&mut self) -> ControlFlow<()> {
        match wait_for_command(&self.commands) {
            NextAction::Look => {}
            NextAction::Quit => return ControlFlow::Break(()),
            NextAction::Act(asked) => {
                let answer = run_command(&mut self.lab, self.built, &asked.line);
                asked.answer(self.terminal, answer);
            }
        }
        ControlFlow::Continue(())
    }

    fn serve_until_quit(&mut self) -> Result<()> {
        loop {
            let status = self.refresh()?;
            self.view.show(&status, self.started.elapsed());
            self.view
                .announce_if_healthy(&status, self.started.elapsed());
            if self.terminal.is_stdout_closed() || self.serve_command().is_break() {
                return Ok(());
            }
        }
    }

    fn wait_until_healthy(
        &mut self,
        health: &mut HealthMonitor<'_>,
        timeout: Duration,
    ) -> Result<()> {
        loop {
            let status = self.refresh()?;
            self.view.show(&status, self.started.elapsed());
            let verdict = health.poll(&mut self.lab, &status);
            if verdict == HealthVerdict::Healthy {
                self.view.announce_healthy(&status, self.started.elapsed());
                return Ok(());
            }
            if let Some(reason) = states::fatal_failure(&status) {
                let consoles = quoted(keep_consoles(&self.lab, &self.built.out)?);
                let error = Failure::Cluster.error(reason);
                return Err(error.hint(format!("the nodes' consoles are in {consoles}")));
            }
            if verdict == HealthVerdict::Unhealthy && self.started.elapsed() >= timeout {
                let consoles = quoted(keep_consoles(&self.lab, &self.built.out)?);
                let (seconds, states) = (timeout.as_secs(), health.describe_problems(&status));
                let text = format!("not healthy after {seconds} s: {states}");
                return Err(Failure::Cluster.error(text).hint(format!(
                    "the nodes' consoles are in {consoles}; a slow machine needs a larger --timeout"
                )));
            }
            if self.serve_command().is_break() {
                let states = health.describe_problems(&status);
                let text = format!("stopped before the cluster was healthy: {states}");
                return Err(Failure::Cluster.error(text));
            }
        }
    }

    /// Keeps the cluster running until the test ends, and returns its exit code.
    fn serve_test(&mut self, test: &mut UserTest) -> Result<i32> {
        loop {
            self.refresh()?;
            match test.exit_code()? {
                Some(0) => return Ok(0),
                Some(code) => {
                    let consoles = quoted(keep_consoles(&self.lab, &self.built.out)?);
                    let text = format!("the test failed; the nodes' consoles are in {consoles}");
                    self.terminal.events().note(text);
                    return Ok(code);
                }
                None if self.serve_command().is_break() => return Ok(interrupt::EXIT_CODE),
                None => {}
            }
        }
    }
}

/// Classifies any error from running the machines as a cluster failure.
fn cluster_error(error: AnyError) -> AnyError {
    error.as_failure(Failure::Cluster)
}

/// Sends a command to the `imgbuild run` in another terminal and prints the reply.
pub(super) fn attach(terminal: &Terminal, args: &RunArgs) -> Result<()> {
    let project = Project::find(&args.name)?;
    let out = args.build.out.clone().unwrap_or_else(|| project.out_path());
    let line = args.attach.join(" ");
    let answer = control::send_command(&out, &line)
        .map_err(|error| Failure::Cluster.error(format!("{line}: {error}")))?;
    terminal.print_result(&answer);
    terminal.print_json(&Message::Answer(program::TextAnswer { text: answer }));
    Ok(())
}

/// Publishes the members' addresses for other commands to find.
fn publish_addresses(
    built: &BuildOutput,
    status: &[NodeStatus],
) -> std::io::Result<Option<LocalCluster>> {
    LocalCluster::publish(&built.out, &states::local_addresses(status))
}

/// Copies the nodes' console logs to the output directory, so that they outlive the lab.
fn keep_consoles(lab: &Lab, out: &Path) -> Result<PathBuf> {
    let dir = out.join(CONSOLES);
    fs_err::create_dir_all(&dir)?;
    for name in lab.node_names() {
        let console = lab.console_path(name.as_str()).map_err(cluster_error)?;
        let to = dir.join(format!("{name}.log"));
        // A node that was never powered on has no log.
        if console.exists() {
            fs_err::copy(console, to)?;
        }
    }
    Ok(dir)
}

enum NextAction {
    Look,
    Act(PendingCommand),
    Quit,
}

fn wait_for_command(commands: &Receiver<PendingCommand>) -> NextAction {
    let until = Instant::now() + POLL_INTERVAL;
    loop {
        if interrupt::is_pending() {
            return NextAction::Quit;
        }
        let slice = Duration::from_millis(100).min(until - Instant::now().min(until));
        match commands.recv_timeout(slice) {
            Ok(asked) if matches!(asked.line.as_str(), "quit" | "exit") => return NextAction::Quit,
            Ok(asked) => return NextAction::Act(asked),
            // Standard input may be closed while the cluster keeps running.
            Err(RecvTimeoutError::Disconnected) => std::thread::sleep(slice),
            Err(RecvTimeoutError::Timeout) => {}
        }
        if Instant::now() >= until {
            return NextAction::Look;
        }
    }
}
