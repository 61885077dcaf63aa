//! Node boot progress, derived from member responses and console output.

use crate::gateway::NodePorts;
use crate::health::Health;
use crate::spec::SSH_PORT;
use imgbuild_base::NodeName;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

/// A node's boot progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BootPhase {
    Off,
    /// Running, but with no kernel output yet.
    Firmware,
    Kernel,
    /// Waiting for the key to the encrypted state.
    Locked,
    /// Booting failed in the initramfs or systemd, with the given reason.
    CannotStart(String),
    System,
    /// The system has started, but without the address in its recipe.
    NoAddress,
    /// A member without data waits for these members before it founds the cluster.
    Awaiting(Vec<String>),
    /// etcd exits on every start. Contains its last message.
    Failing(String),
    /// etcd responds, but has no quorum.
    Unhealthy(String),
    Healthy {
        leader: bool,
        version: String,
    },
    /// A non-member node has finished booting with no failed units.
    Running,
    /// A non-member node has finished booting, but these units failed.
    Degraded(Vec<String>),
}

/// The current status of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    pub name: NodeName,
    /// Display name of the machine that the node runs on.
    pub machine: &'static str,
    pub is_raspberry_pi: bool,
    pub phase: BootPhase,
    /// Whether the node is disconnected from the network.
    pub cut: bool,
    /// The loopback ports forwarded to the node.
    pub ports: NodePorts,
    /// The node's latest report line on the console, if any.
    pub report: Option<String>,
    /// The failed units listed in that report.
    pub failed: Vec<String>,
}

/// Returns the phase of a member that is powered on.
pub(crate) fn member_phase(health: Health, console: &ConsoleLog) -> BootPhase {
    match health {
        Health::Healthy { leader, version } => BootPhase::Healthy { leader, version },
        Health::Unhealthy(reason) => BootPhase::Unhealthy(reason),
        Health::Silent(_) if console.report_contains("address=missing") => BootPhase::NoAddress,
        Health::Silent(_) if console.report_contains("etcd=failing") => {
            let message = console.failed.last().cloned();
            BootPhase::Failing(message.unwrap_or_else(|| "no reason given".to_owned()))
        }
        Health::Silent(_) => match console.report_value("awaits=") {
            Some(names) => BootPhase::Awaiting(names.split(',').map(str::to_owned).collect()),
            None => console.boot_phase(),
        },
    }
}

/// Returns the phase of a non-member node, based only on its console report.
pub(crate) fn non_member_phase(console: &ConsoleLog) -> BootPhase {
    if console.report_contains("address=missing") {
        BootPhase::NoAddress
    } else if console.report_contains("state=running") {
        BootPhase::Running
    } else if console.report_contains("state=degraded") {
        BootPhase::Degraded(console.failed.clone())
    } else {
        console.boot_phase()
    }
}

/// State parsed from the console output so far.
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
    /// Number of bytes to read from the end of the log.
    const TAIL: u64 = 64 << 10;
    /// Prefixes of a report line and of the following lines that list failed units
    /// (`overlays/base/usr/lib/imgbuild/report`).
    const REPORT: &str = "imgbuild: node=";
    const FAILED: &str = "imgbuild-failed: ";
    /// Prefix of the message printed by `fail` in the initramfs and by
    /// `overlays/base/usr/lib/imgbuild/emergency`.
    const CANNOT_START: &str = "imgbuild: CANNOT START: ";

    /// Reads the part of the file after its first `before` bytes.
    pub(crate) fn read(path: &Path, before: u64) -> Self {
        Self::read_tail(path, before).map_or_else(|_| Self::default(), |text| Self::parse(&text))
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

    /// Returns the port of the node's ssh server, once the node has reported.
    pub(crate) fn ssh_port(&self) -> Option<u16> {
        let mut words = self.report.as_deref()?.split_whitespace();
        let port = words.find_map(|word| word.strip_prefix("ssh=")?.parse().ok());
        Some(port.unwrap_or(SSH_PORT))
    }

    /// Returns the rest of the word with this prefix in the node's latest report.
    fn report_value(&self, prefix: &str) -> Option<&str> {
        let mut words = self.report.as_deref()?.split_whitespace();
        words.find_map(|word| word.strip_prefix(prefix))
    }

    /// Whether the node's latest report contains this word.
    fn report_contains(&self, wanted: &str) -> bool {
        let report = self.report.as_deref().unwrap_or_default();
        report.split_whitespace().any(|word| word == wanted)
    }

    /// Returns the boot phase of a node that has not reported working services yet.
    fn boot_phase(&self) -> BootPhase {
        if let Some(reason) = &self.cannot_start {
            return BootPhase::CannotStart(reason.clone());
        }
        match (self.system, self.kernel) {
            (true, _) => BootPhase::System,
            _ if self.locked => BootPhase::Locked,
            (false, true) => BootPhase::Kernel,
            (false, false) => BootPhase::Firmware,
        }
    }

    fn read_tail(path: &Path, before: u64) -> io::Result<String> {
        let mut file = fs_err::File::open(path)?;
        let length = file.metadata()?.len();
        let start = length.saturating_sub(Self::TAIL).max(before);
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy_owned(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_units_come_from_the_last_report() {
        let text = "x] y\nimgbuild: node=a state=starting etcd=activating up=4\nimgbuild-failed: old\n\
                    [   9.0] z\n\rimgbuild: node=a state=starting failed=0 err=0 etcd=failing up=9\r\n\
                    imgbuild-failed: etcd.service: no such file\r\n";
        let console = ConsoleLog::parse(text);
        assert_eq!(console.failed, ["etcd.service: no such file"]);
        let silent = || Health::Silent(String::new());
        let failing = BootPhase::Failing("etcd.service: no such file".to_owned());
        assert_eq!(member_phase(silent(), &console), failing);
        let before = ConsoleLog::parse(&text[..text.find("[   9").unwrap()]);
        assert_eq!(before.failed, ["old"]);
        assert_eq!(member_phase(silent(), &before), BootPhase::System);
        assert_eq!(ConsoleLog::parse("").report, None);
    }

    #[test]
    fn member_without_data_names_those_that_it_awaits() {
        let report = "imgbuild: node=a state=starting etcd=activating awaits=b,c up=24\n";
        assert_eq!(
            member_phase(Health::Silent(String::new()), &ConsoleLog::parse(report)),
            BootPhase::Awaiting(vec!["b".to_owned(), "c".to_owned()])
        );
    }

    #[test]
    fn boot_failure_is_reported_with_its_reason() {
        let text = "[ 1.0] x\r\nimgbuild: CANNOT START: no node layer\r\nimgbuild: rebooting in 120 seconds\r\n";
        let console = ConsoleLog::parse(text);
        let expected = BootPhase::CannotStart("no node layer".to_owned());
        assert_eq!(
            member_phase(Health::Silent(String::new()), &console),
            expected
        );
        assert_eq!(non_member_phase(&console), expected);
        let incomplete = &text[..text.find(" layer").unwrap()];
        assert_eq!(
            ConsoleLog::parse(incomplete).boot_phase(),
            BootPhase::Kernel
        );
        let rebooted = format!("{text}[ 0.0] Linux version 6.12\n");
        assert_eq!(ConsoleLog::parse(&rebooted).boot_phase(), BootPhase::Kernel);
    }

    #[test]
    fn non_member_phase_follows_its_console_report() {
        let phase = |text: &str| non_member_phase(&ConsoleLog::parse(text));
        let report = "imgbuild: node=a state=starting failed=0 err=0 up=4\n";
        assert_eq!(phase(report), BootPhase::System);
        let report = "imgbuild: node=a state=running failed=0 err=1 up=9\nimgbuild-err: x\n";
        assert_eq!(phase(report), BootPhase::Running);
        let report = "imgbuild: node=a state=running failed=0 err=0 address=missing up=9\n";
        assert_eq!(phase(report), BootPhase::NoAddress);
        let report =
            "imgbuild: node=a state=degraded failed=1 err=0 up=9\nimgbuild-failed: b.service\n";
        assert_eq!(
            phase(report),
            BootPhase::Degraded(vec!["b.service".to_owned()])
        );
        // Output from an earlier boot is ignored.
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("console.log");
        fs_err::write(&path, report).unwrap();
        let before = report.len() as u64;
        assert_eq!(
            non_member_phase(&ConsoleLog::read(&path, before)),
            BootPhase::Firmware
        );
    }
}
