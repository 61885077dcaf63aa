//! One QEMU process, and why it ended.
//!
//! A restart of the guest ends QEMU (`-no-reboot`), and the lab starts another one: where QEMU
//! translates, firmware and loader take up to twenty times as long after a warm reset as after
//! a cold start. The exit status is the same for a restart and for a guest that switched itself
//! off, so the event `SHUTDOWN` of the QEMU Machine Protocol (QMP) tells them apart.

use crate::process::ChildProcess;
use serde::Deserialize;
use serde_json::json;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The options for a control channel on standard input and output.
const CONTROL: [&str; 5] = [
    "-chardev",
    "stdio,id=control,signal=off",
    "-mon",
    "chardev=control,mode=control",
    "-no-reboot",
];
/// Asks for events; without this QEMU sends none.
const ASK_FOR_EVENTS: &[u8] = b"{\"execute\":\"qmp_capabilities\"}\n";

/// How long it may take to answer.
const PATIENCE: Duration = Duration::from_secs(30);

/// A QEMU that was started. Dropped, it is killed, as a power cut does.
pub(crate) struct Qemu {
    process: ChildProcess,
    /// What it says over its control channel.
    said: PathBuf,
    log: PathBuf,
}

impl Qemu {
    /// Starts one that leaves its messages in `scratch`.
    pub(crate) fn start(
        program: &str,
        arguments: Vec<OsString>,
        scratch: &Path,
    ) -> io::Result<Self> {
        let (said, log) = (scratch.join("qmp.log"), scratch.join("qemu.log"));
        let file = |path: &Path| fs_err::File::create(path).map(|file| file.into_parts().0);
        let mut command = Command::new(program);
        command
            .args(CONTROL)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(file(&said)?)
            .stderr(file(&log)?);
        let mut process = ChildProcess::start(&mut command)?;
        // One that ended at once says why in its log.
        let _ = process.tell(ASK_FOR_EVENTS);
        Ok(Self { process, said, log })
    }

    /// Takes a picture of its screen: `to` with the ending of its format, which is PNG from QEMU 7.1 on.
    pub(crate) fn picture(&mut self, to: &Path) -> io::Result<PathBuf> {
        let (png, ppm) = (to.with_extension("png"), to.with_extension("ppm"));
        if self.ask(json!({"filename": png, "format": "png"}))?.is_ok() {
            return Ok(png);
        }
        match self.ask(json!({"filename": ppm}))? {
            Ok(()) => Ok(ppm),
            Err(reason) => Err(io::Error::other(reason)),
        }
    }

    /// Asks for a picture; the reason, if there is none.
    fn ask(&mut self, arguments: serde_json::Value) -> io::Result<Result<(), String>> {
        let before = fs_err::metadata(&self.said)?.len();
        let id = before.to_string();
        let ask = json!({"execute": "screendump", "arguments": arguments, "id": id});
        self.process.tell(format!("{ask}\n").as_bytes())?;
        self.answer(&id, before)
    }

    /// The answer to a question, among what it said since so many bytes; what went wrong, if something did.
    fn answer(&mut self, id: &str, since: u64) -> io::Result<Result<(), String>> {
        let deadline = Instant::now() + PATIENCE;
        let since = usize::try_from(since).unwrap_or(usize::MAX);
        loop {
            let said = fs_err::read_to_string(&self.said)?;
            let lines = said.get(since..).unwrap_or_default().lines();
            let answers = lines.filter_map(|line| serde_json::from_str::<QmpResponse>(line).ok());
            if let Some(answer) = answers.into_iter().find(|answer| answer.id == id) {
                return Ok(answer.error.map_or(Ok(()), |error| Err(error.desc)));
            }
            if Instant::now() >= deadline || !self.process.is_running() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Why it is no longer running; nothing while it runs.
    pub(crate) fn ending(&mut self) -> io::Result<Option<QemuExit>> {
        if self.process.is_running() {
            return Ok(None);
        }
        let said = fs_err::read_to_string(&self.said)?;
        QemuExit::read(&said).map_or_else(
            || Ok(Some(QemuExit::Fault(fs_err::read_to_string(&self.log)?))),
            |ending| Ok(Some(ending)),
        )
    }
}

/// Why a QEMU is no longer there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum QemuExit {
    Restart,
    PowerOff,
    /// QEMU itself could not go on, and wrote this.
    Fault(String),
}

#[derive(Deserialize)]
struct QmpResponse {
    id: String,
    error: Option<QmpError>,
}

#[derive(Deserialize)]
struct QmpError {
    desc: String,
}

#[derive(Deserialize)]
struct QmpMessage {
    event: Option<String>,
    data: Option<QmpEventData>,
}

#[derive(Deserialize)]
struct QmpEventData {
    reason: Option<String>,
}

impl QemuExit {
    /// What the guest did, from the JSON objects that QEMU said until it ended, one on each line.
    fn read(said: &str) -> Option<Self> {
        let reason = said
            .lines()
            .filter_map(|line| serde_json::from_str::<QmpMessage>(line).ok())
            .filter(|message| message.event.as_deref() == Some("SHUTDOWN"))
            .find_map(|message| message.data?.reason);
        match reason.as_deref() {
            Some("guest-reset") => Some(Self::Restart),
            Some("guest-shutdown") => Some(Self::PowerOff),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_is_told_from_an_end() {
        let said = |reason: &str| {
            format!(
                "{{\"QMP\": {{\"version\": {{}}, \"capabilities\": [\"oob\"]}}}}\n{{\"return\": {{}}}}\n\
                 {{\"timestamp\": {{\"seconds\": 1, \"microseconds\": 2}}, \"event\": \"RTC_CHANGE\", \
                 \"data\": {{\"offset\": 0, \"qom-path\": \"/machine\"}}}}\n\
                 {{\"event\": \"SHUTDOWN\", \"data\": {{\"guest\": true, \"reason\": \"{reason}\"}}}}\n"
            )
        };
        assert_eq!(
            QemuExit::read(&said("guest-reset")),
            Some(QemuExit::Restart)
        );
        assert_eq!(
            QemuExit::read(&said("guest-shutdown")),
            Some(QemuExit::PowerOff)
        );
        assert_eq!(QemuExit::read(&said("host-error")), None);
        assert_eq!(QemuExit::read("{\"return\": {}}\n"), None);
        assert_eq!(QemuExit::read(""), None);
    }
}
