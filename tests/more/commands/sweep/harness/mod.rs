//! Runs a script once for each of its steps and each kind of fault. A step is a program that the
//! shell starts. After each run:
//!
//! 1. Success means the result of an undisturbed run. After a failed step, it also needs a reason:
//!    see [`Scenario::may_fail`].
//! 2. The scenario's invariants hold: data still exists, and the number of backups has not fallen.
//! 3. Running the script again finishes the job.
#![allow(dead_code, reason = "each subject uses some of the options")]

mod cases;
mod run;
mod storage;

use crate::support::nodes::programs::BUSYBOX;
use crate::support::nodes::sandbox::{BOOT, Sandbox};
use std::sync::OnceLock;
use storage::Medium;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The step fails without running.
    Failure,
    /// All processes are killed before the step, and the memory is lost.
    PowerCut,
    /// The disks have no free block when the step starts.
    FullDisk,
    /// The script receives this signal as the step starts.
    Signal(i32),
}

/// Steps that may fail although the script succeeds.
struct Exemption {
    /// The start of the step's command line. `*` matches any text.
    pattern: String,
    /// Whether the result may differ until the next run.
    changes_result: bool,
}

impl Exemption {
    fn matches(&self, step: &str) -> bool {
        let mut parts = self.pattern.split('*');
        let rest = parts.next().and_then(|start| step.strip_prefix(start));
        rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
            .is_some()
    }
}

type Check<'a> = Box<dyn Fn(&Sandbox) -> Result<(), String> + 'a>;

/// A script, the node that it starts from, and what must hold whatever goes wrong.
#[must_use]
pub(super) struct Scenario<'a> {
    node: &'a Sandbox,
    name: String,
    command: Vec<String>,
    again: Option<Vec<String>>,
    input: Vec<u8>,
    dirs: Vec<(String, Medium)>,
    reset: String,
    boot: String,
    reboots: bool,
    markers: Vec<String>,
    backups: Option<String>,
    invariants: Vec<(String, String)>,
    checks: Vec<Check<'a>>,
    result: Option<String>,
    observed: String,
    is_success: fn(&str) -> bool,
    exemptions: Vec<Exemption>,
    whole: String,
    faults: Vec<Fault>,
    stride: usize,
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Returns the words that run a command in the initramfs's shell, in a private mount namespace.
/// busybox runs its applets without starting a program, so a function for each hands it to dash.
pub(super) fn initramfs_command(node: &Sandbox, command: &str) -> Vec<String> {
    static FUNCTIONS: OnceLock<String> = OnceLock::new();
    let functions = FUNCTIONS.get_or_init(|| node.sh(&format!(
            r#"{BUSYBOX}/sh -c 'for name in $({BUSYBOX}/busybox --list); do
                case $name in *[!a-z0-9_]*) continue ;; esac
                case $(type $name) in *builtin* | *keyword*) continue ;; esac
                echo "$name() {{ /usr/bin/dash -c \"exec \\\"\\\$@\\\"\" sh {BUSYBOX}/$name \"\$@\"; }}"
            done'"#
        )));
    let (shell, command) = (format!("{BUSYBOX}/sh"), format!("{functions}{command}"));
    words(&["unshare", "--mount", &shell, "-c", &command])
}

impl<'a> Scenario<'a> {
    /// Sweeps a shell command that runs `script`, a path below `overlays/`.
    pub(super) fn new(node: &'a Sandbox, script: &str, command: &str) -> Self {
        let dirs = [
            ("/var", Medium::Disk),
            ("/srv", Medium::Disk),
            (BOOT, Medium::Disk),
            ("/run", Medium::Memory),
            ("/sys", Medium::Memory),
            ("/tmp", Medium::Memory),
        ];
        Self {
            node,
            name: script.to_owned(),
            command: words(&["sh", "-c", command]),
            again: None,
            input: Vec::new(),
            dirs: dirs.map(|(dir, medium)| (dir.to_owned(), medium)).into(),
            reset: String::new(),
            boot: String::new(),
            reboots: false,
            markers: Vec::new(),
            backups: None,
            invariants: Vec::new(),
            checks: Vec::new(),
            result: None,
            observed: String::new(),
            is_success: |_| true,
            exemptions: Vec::new(),
            whole: "/".to_owned(),
            faults: vec![Fault::Failure, Fault::PowerCut, Fault::FullDisk],
            stride: 1,
        }
    }

    /// Sweeps a call of the agent.
    pub(super) fn agent(node: &'a Sandbox, action: &str) -> Self {
        let action_variable = format!("SSH_ORIGINAL_COMMAND={action}");
        Self {
            command: words(&["env", &action_variable, &node.agent]),
            ..Self::new(node, &format!("agent {action}"), "")
        }
    }

    /// Sweeps a command in the initramfs's shell.
    pub(super) fn initramfs(node: &'a Sandbox, script: &str, command: &str) -> Self {
        Self {
            command: initramfs_command(node, command),
            ..Self::new(node, script, "")
        }
    }

    /// Names another file below `overlays/` that the scenario runs, for the coverage test.
    pub(super) fn covers(mut self, script: &str) -> Self {
        self.name += &format!(", {script}");
        self
    }

    pub(super) fn input(mut self, input: impl AsRef<[u8]>) -> Self {
        self.input = input.as_ref().to_vec();
        self
    }

    fn dir(mut self, dir: &str, medium: Medium) -> Self {
        self.dirs.retain(|(other, _)| other != dir);
        self.dirs.push((dir.to_owned(), medium));
        self
    }

    /// Adds a directory that survives a power cut and can be full. Directories that the scenario
    /// does not know are read-only.
    pub(super) fn disk(self, dir: &str) -> Self {
        self.dir(dir, Medium::Disk)
    }

    /// Adds a directory for the state of other machines.
    pub(super) fn remote(self, dir: &str) -> Self {
        self.dir(dir, Medium::Remote)
    }

    /// Adds a directory that a power cut puts back as it was at the start.
    pub(super) fn memory(self, dir: &str) -> Self {
        self.dir(dir, Medium::Memory)
    }

    /// Sets a script that resets state outside the directories before each case.
    pub(super) fn reset(mut self, script: &str) -> Self {
        script.clone_into(&mut self.reset);
        self
    }

    /// Sets the script that runs after a power cut.
    pub(super) fn boot(mut self, script: &str) -> Self {
        script.clone_into(&mut self.boot);
        self
    }

    /// Also loses the memory after a failure, for a script that runs only once in each boot.
    pub(super) const fn reboots(mut self) -> Self {
        self.reboots = true;
        self
    }

    /// Requires that some file outside the memory always contains this text.
    pub(super) fn keeps(mut self, marker: &str) -> Self {
        self.markers.push(marker.to_owned());
        self
    }

    /// Sets a script that prints numbers of good backups. None may fall below both its value at the
    /// start and its value after an undisturbed run.
    pub(super) fn backups(mut self, script: &str) -> Self {
        self.backups = Some(script.to_owned());
        self
    }

    /// Adds a script that must succeed after each disturbed run. `$FAULT` is `fail`, `cut`, `full`
    /// or `signal`, and `$STATUS` is the run's exit status.
    pub(super) fn always(mut self, rule: &str, script: &str) -> Self {
        self.invariants.push((rule.to_owned(), script.to_owned()));
        self
    }

    /// Like [`Self::always`], in Rust.
    pub(super) fn check(mut self, check: impl Fn(&Sandbox) -> Result<(), String> + 'a) -> Self {
        self.checks.push(Box::new(check));
        self
    }

    /// Sets a script that prints the result. By default, the result is the standard output and all
    /// files outside the memory.
    pub(super) fn result(mut self, script: &str) -> Self {
        self.result = Some(script.to_owned());
        self
    }

    /// Adds the output of a script to the result.
    pub(super) fn observe(mut self, script: &str) -> Self {
        self.observed += &format!("{script}\n");
        self
    }

    /// Counts exit status 0 as success only with such a standard output.
    pub(super) fn succeeds_if(mut self, is_success: fn(&str) -> bool) -> Self {
        self.is_success = is_success;
        self
    }

    /// Sets the script that finishes the job. By default, it is the same command.
    pub(super) fn again(mut self, script: &str) -> Self {
        self.again = Some(words(&["sh", "-c", script]));
        self
    }

    fn exempt(mut self, pattern: &str, changes_result: bool) -> Self {
        let pattern = pattern.to_owned();
        self.exemptions.push(Exemption {
            pattern,
            changes_result,
        });
        self
    }

    /// Lets the script succeed, with the same result, after a step that starts like `pattern` has
    /// failed. `*` matches any text.
    pub(super) fn may_fail(self, pattern: &str, _reason: &str) -> Self {
        self.exempt(pattern, false)
    }

    /// Like [`Self::may_fail`], but the result may differ until the next run.
    pub(super) fn optional(self, pattern: &str, _reason: &str) -> Self {
        self.exempt(pattern, true)
    }

    /// Treats the script with this base name as a single step.
    pub(super) fn whole(mut self, name: &str) -> Self {
        self.whole += &format!("{name}/");
        self
    }

    pub(super) fn without(mut self, fault: Fault) -> Self {
        self.faults.retain(|other| *other != fault);
        self
    }

    /// Also sends the script the signals that a lost connection or an administrator causes.
    pub(super) fn signals(mut self) -> Self {
        use nix::libc::{SIGHUP, SIGKILL, SIGPIPE, SIGTERM};
        let signals = [SIGKILL, SIGTERM, SIGHUP, SIGPIPE];
        self.faults.extend(signals.map(Fault::Signal));
        self
    }

    /// Limits all faults except failures to every `stride`th step.
    pub(super) const fn stride(mut self, stride: usize) -> Self {
        self.stride = stride;
        self
    }

    /// Runs all cases, and panics with a list of those that went wrong. Leaves the node as an
    /// undisturbed run does, and returns the standard output of that run.
    #[track_caller]
    pub(super) fn sweep(self) -> String {
        cases::sweep(&self)
    }
}
