//! A single run of a script, with `steps.c` preloaded into its shells.

use super::storage::Storage;
use super::{Fault, Scenario};
use crate::support::{must, repository, run, shared_scratch};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

/// The files that `steps.c` appends to.
const LOGS: [&str; 3] = ["/sweep/steps", "/sweep/count", "/sweep/disturbed"];

static LIBRARY: LazyLock<PathBuf> = LazyLock::new(|| {
    let library = shared_scratch().join("steps.so");
    let source = repository().join("tests/more/commands/sweep/harness/steps.c");
    let mut cc = Command::new("cc");
    cc.args(["-shared", "-fPIC", "-o"]);
    must(cc.arg(&library).arg(source));
    library
});

/// A fault at the `count`th call of the program `name`.
pub(super) struct Disturbance<'a> {
    pub(super) fault: Fault,
    pub(super) name: &'a str,
    pub(super) count: usize,
}

impl Fault {
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Failure => "fail",
            Self::PowerCut => "cut",
            Self::FullDisk => "full",
            Self::Signal(_) => "signal",
        }
    }
}

pub(super) struct Run {
    /// As a shell would report it.
    pub(super) status: i32,
    pub(super) succeeded: bool,
    pub(super) stdout: String,
    pub(super) stderr: String,
    /// The command line of each step.
    pub(super) steps: Vec<String>,
    /// A digest of the disks' free space at the start of each step.
    pub(super) usage: Vec<String>,
    /// The command line of the disturbed step, if it was reached.
    pub(super) disturbed: Option<String>,
}

/// Puts the files that runs need into /sweep.
pub(super) fn prepare(scenario: &Scenario<'_>) {
    let node = scenario.node;
    fs_err::copy(&*LIBRARY, node.path("/sweep/steps.so")).unwrap();
    fs_err::write(node.path("/sweep/input"), &scenario.input).unwrap();
    for log in LOGS {
        node.write(log, "");
        // Scripts may drop their privileges.
        fs_err::set_permissions(node.path(log), std::fs::Permissions::from_mode(0o666)).unwrap();
    }
}

pub(super) fn execute(
    scenario: &Scenario<'_>,
    storage: &Storage<'_>,
    words: &[String],
    disturbance: Option<&Disturbance<'_>>,
) -> Run {
    let node = scenario.node;
    for log in LOGS {
        node.write(log, "");
    }
    let start = r#"export LD_PRELOAD=/sweep/steps.so SWEEP_LEADER=$$; exec "$@" </sweep/input"#;
    let mut command = node.command();
    command.args(["sh", "-c", start, "sh"]).args(words);
    command.process_group(0).env("SWEEP_WHOLE", &scenario.whole);
    let disks: String = storage.disks().flat_map(|dir| [dir, ":"]).collect();
    command.env("SWEEP_DISKS", disks);
    if let Some(Disturbance { fault, name, count }) = disturbance {
        command.env("SWEEP_NAME", name);
        command.env("SWEEP_COUNT", count.to_string());
        command.env("SWEEP_FAULT", fault.word());
        if let Fault::Signal(signal) = fault {
            command.env("SWEEP_SIGNAL", signal.to_string());
        }
    }
    // This waits for all processes that hold the output, also for orphans.
    let output = run(&mut command);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let lines = |log| -> Vec<String> {
        let log = text(&fs_err::read(node.path(log)).unwrap());
        log.lines().map(str::to_owned).collect()
    };
    let (status, stdout) = (output.status, text(&output.stdout));
    let (usage, steps) = lines("/sweep/steps")
        .iter()
        .filter_map(|line| line.split_once(' '))
        .map(|(usage, step)| (usage.to_owned(), step.to_owned()))
        .unzip();
    Run {
        status: status
            .code()
            .unwrap_or_else(|| 128 + status.signal().unwrap()),
        succeeded: status.success() && (scenario.is_success)(&stdout),
        stdout,
        stderr: text(&output.stderr),
        steps,
        usage,
        disturbed: lines("/sweep/disturbed").pop(),
    }
}
