//! How far nodes have come, from what their members answer and their consoles show.

use crate::gateway::Ports;
use crate::health::Health;
use imgbuild_base::NodeName;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

/// How far a node has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    Off,
    /// Running; nothing from the kernel yet.
    Firmware,
    Kernel,
    /// Its encrypted state needs a key.
    Locked,
    /// The initramfs or systemd has given up, for this reason.
    CannotStart(String),
    System,
    /// etcd ends each time that it is started; what it said last.
    Failing(String),
    /// etcd answers, but has no quorum.
    Unhealthy(String),
    Healthy {
        leader: bool,
        version: String,
    },
    /// A node that is not a member has finished starting, and no unit has failed.
    Running,
    /// The same, but these units have failed.
    Degraded(Vec<String>),
}

/// A node as it is now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    pub name: NodeName,
    /// What people call the machine that it runs in.
    pub machine: &'static str,
    pub phase: Phase,
    /// Whether it is cut off from the network.
    pub cut: bool,
    /// The loopback ports that lead to it.
    pub ports: Ports,
    /// The last line of its own report on the console, if there was one.
    pub report: Option<String>,
    /// The units that it then named as failed.
    pub failed: Vec<String>,
}

/// How far a member has come that is switched on.
pub(crate) fn phase(health: Health, console: &ConsoleLog) -> Phase {
    match health {
        Health::Healthy { leader, version } => Phase::Healthy { leader, version },
        Health::Unhealthy(reason) => Phase::Unhealthy(reason),
        Health::Silent(_) if console.says("etcd=failing") => {
            let said = console.failed.last().cloned();
            Phase::Failing(said.unwrap_or_else(|| "no reason given".to_owned()))
        }
        Health::Silent(_) => console.stage(),
    }
}

/// The same of a node that is not a member: its own report is all that there is.
pub(crate) fn phase_of_other(console: &ConsoleLog) -> Phase {
    if console.says("state=running") {
        Phase::Running
    } else if console.says("state=degraded") {
        Phase::Degraded(console.failed.clone())
    } else {
        console.stage()
    }
}

/// What the console shows so far.
#[derive(Default)]
pub(crate) struct ConsoleLog {
    kernel: bool,
    locked: bool,
    cannot_start: Option<String>,
    system: bool,
    pub(crate) report: Option<String>,
    pub(crate) failed: Vec<String>,
}

impl ConsoleLog {
    /// How much of the end is looked at.
    const TAIL: u64 = 64 << 10;
    /// How a report begins, and the lines below it that name failed units
    /// (`overlays/base/usr/lib/imgbuild/report`).
    const REPORT: &str = "imgbuild: node=";
    const FAILED: &str = "imgbuild-failed: ";
    /// Printed by `fail` in the initramfs, and by `overlays/base/usr/lib/imgbuild/emergency`.
    const CANNOT_START: &str = "imgbuild: CANNOT START: ";

    /// Reads what was added to the file behind its first `before` bytes.
    pub(crate) fn read(path: &Path, before: u64) -> Self {
        Self::tail(path, before).map_or_else(|_| Self::default(), |text| Self::parse(&text))
    }

    fn parse(text: &str) -> Self {
        let last = text.rfind(Self::REPORT).map(|at| &text[at..]);
        let mut since = last.unwrap_or_default().lines();
        let report = since.next().map(|line| line.trim().to_owned());
        let failed = since.filter_map(|line| line.split_once(Self::FAILED));
        Self {
            kernel: !text.is_empty() && text.contains("Linux version") || text.contains("] "),
            locked: text
                .rsplit("imgbuild: ")
                .next()
                .is_some_and(|last| last.starts_with("waiting for the state key")),
            cannot_start: text.rsplit_once(Self::CANNOT_START).and_then(|(_, rest)| {
                // The line may not be complete yet, or the node may have recovered since.
                let (reason, later) = rest.split_once('\n')?;
                let recovered = later.contains("Linux version") || later.contains(" state=running");
                (!recovered).then(|| reason.trim().to_owned())
            }),
            system: report.is_some() || text.contains("systemd["),
            failed: failed.map(|(_, what)| what.trim().to_owned()).collect(),
            report,
        }
    }

    /// Whether the node's last report has this word.
    fn says(&self, wanted: &str) -> bool {
        let report = self.report.as_deref().unwrap_or_default();
        report.split_whitespace().any(|word| word == wanted)
    }

    /// How far a node has come whose services are not known to work yet.
    fn stage(&self) -> Phase {
        if let Some(reason) = &self.cannot_start {
            return Phase::CannotStart(reason.clone());
        }
        match (self.system, self.kernel) {
            (true, _) => Phase::System,
            _ if self.locked => Phase::Locked,
            (false, true) => Phase::Kernel,
            (false, false) => Phase::Firmware,
        }
    }

    fn tail(path: &Path, before: u64) -> io::Result<String> {
        let mut file = fs_err::File::open(path)?;
        let length = file.metadata()?.len();
        let start = length.saturating_sub(Self::TAIL).max(before);
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_failed_is_read_from_the_last_report() {
        let text = "x] y\nimgbuild: node=a state=starting etcd=activating up=4\nimgbuild-failed: old\n\
                    [   9.0] z\n\rimgbuild: node=a state=starting failed=0 err=0 etcd=failing up=9\r\n\
                    imgbuild-failed: etcd.service: no such file\r\n";
        let console = ConsoleLog::parse(text);
        assert_eq!(console.failed, ["etcd.service: no such file"]);
        let silent = || Health::Silent(String::new());
        let failing = Phase::Failing("etcd.service: no such file".to_owned());
        assert_eq!(phase(silent(), &console), failing);
        let before = ConsoleLog::parse(&text[..text.find("[   9").unwrap()]);
        assert_eq!(before.failed, ["old"]);
        assert_eq!(phase(silent(), &before), Phase::System);
        assert_eq!(ConsoleLog::parse("").report, None);
    }

    #[test]
    fn a_node_that_cannot_start_gives_its_reason() {
        let text = "[ 1.0] x\r\nimgbuild: CANNOT START: no node layer\r\nimgbuild: rebooting in 120 seconds\r\n";
        let console = ConsoleLog::parse(text);
        let expected = Phase::CannotStart("no node layer".to_owned());
        assert_eq!(phase(Health::Silent(String::new()), &console), expected);
        assert_eq!(phase_of_other(&console), expected);
        let incomplete = &text[..text.find(" layer").unwrap()];
        assert_eq!(ConsoleLog::parse(incomplete).stage(), Phase::Kernel);
        let rebooted = format!("{text}[ 0.0] Linux version 6.12\n");
        assert_eq!(ConsoleLog::parse(&rebooted).stage(), Phase::Kernel);
    }

    #[test]
    fn a_node_that_is_not_a_member_is_healthy_when_it_says_so() {
        let phase = |text: &str| phase_of_other(&ConsoleLog::parse(text));
        let report = "imgbuild: node=a state=starting failed=0 err=0 up=4\n";
        assert_eq!(phase(report), Phase::System);
        let report = "imgbuild: node=a state=running failed=0 err=1 up=9\nimgbuild-err: x\n";
        assert_eq!(phase(report), Phase::Running);
        let report =
            "imgbuild: node=a state=degraded failed=1 err=0 up=9\nimgbuild-failed: b.service\n";
        assert_eq!(phase(report), Phase::Degraded(vec!["b.service".to_owned()]));
        // What an earlier start has left there tells nothing.
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("console.log");
        fs_err::write(&path, report).unwrap();
        let before = report.len() as u64;
        assert_eq!(
            phase_of_other(&ConsoleLog::read(&path, before)),
            Phase::Firmware
        );
    }
}
