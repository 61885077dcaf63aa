//! An administrator's run of imgbuild, which can be killed or suspended before any request.

use super::event::{Invocation, Verb};
use super::fixture::{FIXTURE, search_path};
use crate::support::imgbuild;
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::program::hurry;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Patience {
    /// Timeouts pass quickly. On a busy machine a command may then fail early, which breaks no rule.
    Short,
    Real,
}

pub(super) struct Client {
    process: Child,
    /// Its temporary directory, which the arguments of its ssh processes name.
    dir: tempfile::TempDir,
}

impl Client {
    pub(super) fn start(
        nodes: &Machines,
        recipe: &Path,
        invocation: &Invocation,
        patience: Patience,
    ) -> Self {
        let dir = crate::support::scratch();
        let mut command = nodes.command("env");
        command.arg(hurry::preload());
        let program = imgbuild();
        command
            .arg(program.get_program())
            .current_dir(recipe.parent().unwrap());
        command.envs(
            program
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        command.env("PATH", search_path());
        command.env("TMPDIR", dir.path());
        if patience == Patience::Short {
            command.env("HURRY_SKIPS", "");
        }
        if let Some(stop) = &invocation.stop {
            command.env("STOP_ACTION", &stop.action);
            command.env("STOP_COUNT", stop.count.to_string());
        }
        if let Verb::Deploy(version) = invocation.verb {
            FIXTURE.write_recipe(recipe, version);
        }
        add_arguments(&mut command, recipe, invocation);
        let log = fs_err::File::create(dir.path().join("log"))
            .unwrap()
            .into_parts()
            .0;
        command
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        let process = command.spawn().unwrap();
        Self { process, dir }
    }

    fn stop_file(&self) -> PathBuf {
        self.dir.path().join("stopped")
    }

    pub(super) fn has_reached_its_stop(&self) -> bool {
        self.stop_file().exists()
    }

    pub(super) fn exit_code(&mut self) -> Option<i32> {
        let status = self.process.try_wait().unwrap()?;
        Some(status.code().unwrap_or(-1))
    }

    pub(super) fn output(&self) -> String {
        fs_err::read_to_string(self.dir.path().join("log")).unwrap()
    }

    /// Stops it like a laptop that goes to sleep.
    pub(super) fn suspend(&self) {
        send_signal("STOP", &[self.process.id().to_string()]);
        self.kill_children(|program| program.ends_with("ssh"));
    }

    pub(super) fn resume(&self) {
        fs_err::remove_file(self.stop_file()).unwrap();
        send_signal("CONT", &[self.process.id().to_string()]);
    }

    /// ssh leaves its parent's process group and session, so it is found by its arguments.
    fn kill_children(&self, is_chosen: impl Fn(&Path) -> bool) {
        let dir = format!("{}/", self.dir.path().display());
        let is_ours = |entry: &fs_err::DirEntry| {
            let arguments = fs_err::read(entry.path().join("cmdline")).unwrap_or_default();
            String::from_utf8_lossy(&arguments).contains(&dir)
                && fs_err::read_link(entry.path().join("exe")).is_ok_and(|it| is_chosen(&it))
        };
        let processes = fs_err::read_dir("/proc").unwrap().flatten().filter(is_ours);
        let ids: Vec<String> = processes
            .map(|it| it.file_name().into_string().unwrap())
            .collect();
        send_signal("KILL", &ids);
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        self.kill_children(|_| true);
    }
}

fn send_signal(signal: &str, ids: &[String]) {
    // A process may have ended meanwhile.
    let mut kill = Command::new("kill");
    kill.args(["-s", signal]).args(ids).stderr(Stdio::null());
    kill.status().unwrap();
}

fn add_arguments(command: &mut Command, recipe: &Path, invocation: &Invocation) {
    // The test ends trials, so their length only limits the client's patience.
    let (verb, options, node_option): (_, &[&str], _) = match invocation.verb {
        // The colleague's lock is from before any renewal.
        Verb::Deploy(_) => (
            "deploy",
            &["--rollback-after", "6000", "--allow-older-lock"],
            Some("--node"),
        ),
        Verb::Rollback => (
            "deploy",
            &["--rollback-after", "6000", "--rollback"],
            Some("--node"),
        ),
        Verb::Renew => ("renew", &[], None),
        Verb::Reboot => ("reboot", &["--yes"], None),
        Verb::Shutdown => ("shutdown", &["--yes"], None),
    };
    command.arg(verb).arg(recipe).args(options);
    if let Some(node) = invocation.node {
        command.args(node_option).arg(NODES[node].0);
    }
    if let Some(node) = invocation.ignore {
        command.args(["--ignore-unhealthy", NODES[node].0]);
        command.args(options.iter().all(|it| *it != "--yes").then_some("--yes"));
    }
}
