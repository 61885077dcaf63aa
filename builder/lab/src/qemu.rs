//! A QEMU process and its exit reason.
//!
//! A guest reboot makes QEMU exit (`-no-reboot`), and the lab starts a new process. Under
//! emulation, the firmware and boot loader take up to twenty times longer after a warm reset than
//! after a cold start. A reboot and a power-off have the same exit status, so we distinguish them
//! by the `SHUTDOWN` event of the QEMU Machine Protocol (QMP).

use imgbuild_operate::process::ChildProcess;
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
/// Enables events, which QEMU does not send otherwise.
const ASK_FOR_EVENTS: &[u8] = b"{\"execute\":\"qmp_capabilities\"}\n";

/// Timeout for a QMP response.
const QMP_TIMEOUT: Duration = Duration::from_secs(30);

/// A running QEMU process. Dropping it kills it, like a power cut.
pub(crate) struct Qemu {
    process: ChildProcess,
    /// Log of the output on the control channel.
    output: PathBuf,
    log: PathBuf,
}

impl Qemu {
    /// Starts QEMU, with its logs in `scratch`.
    pub(crate) fn start(
        program: &str,
        arguments: Vec<OsString>,
        scratch: &Path,
    ) -> io::Result<Self> {
        let (output, log) = (scratch.join("qmp.log"), scratch.join("qemu.log"));
        let file = |path: &Path| fs_err::File::create(path).map(|file| file.into_parts().0);
        let mut command = Command::new(program);
        command
            .args(CONTROL)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(file(&output)?)
            .stderr(file(&log)?);
        let mut process = ChildProcess::start(&mut command)?;
        // If QEMU exited immediately, the reason is in its log.
        let _ = process.write_stdin(ASK_FOR_EVENTS);
        Ok(Self {
            process,
            output,
            log,
        })
    }

    /// Saves a screenshot to `to`, with the extension of the format used. That is PNG on QEMU 7.1
    /// and later.
    pub(crate) fn screenshot(&mut self, to: &Path) -> io::Result<PathBuf> {
        let (png, ppm) = (to.with_extension("png"), to.with_extension("ppm"));
        if self
            .send_screendump(json!({"filename": png, "format": "png"}))?
            .is_ok()
        {
            return Ok(png);
        }
        match self.send_screendump(json!({"filename": ppm}))? {
            Ok(()) => Ok(ppm),
            Err(reason) => Err(io::Error::other(reason)),
        }
    }

    /// Sends a `screendump` command. The inner error is QEMU's reason for failing.
    fn send_screendump(&mut self, arguments: serde_json::Value) -> io::Result<Result<(), String>> {
        let before = fs_err::metadata(&self.output)?.len();
        let id = before.to_string();
        let ask = json!({"execute": "screendump", "arguments": arguments, "id": id});
        self.process.write_stdin(format!("{ask}\n").as_bytes())?;
        self.wait_for_response(&id, before)
    }

    /// Waits for the response to request `id` in the log after offset `since`. The inner error is
    /// QEMU's reason for failing.
    fn wait_for_response(&mut self, id: &str, since: u64) -> io::Result<Result<(), String>> {
        let deadline = Instant::now() + QMP_TIMEOUT;
        let since = usize::try_from(since).unwrap_or(usize::MAX);
        loop {
            let output = fs_err::read_to_string(&self.output)?;
            let answers = output
                .get(since..)
                .unwrap_or_default()
                .lines()
                .filter_map(|line| serde_json::from_str::<QmpResponse>(line).ok());
            if let Some(answer) = answers.into_iter().find(|answer| answer.id == id) {
                return Ok(answer.error.map_or(Ok(()), |error| Err(error.desc)));
            }
            if Instant::now() >= deadline || !self.process.is_running() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Returns the exit reason, or `None` if QEMU is still running.
    pub(crate) fn exit_reason(&mut self) -> io::Result<Option<QemuExit>> {
        if self.process.is_running() {
            return Ok(None);
        }
        let output = fs_err::read_to_string(&self.output)?;
        QemuExit::read(&output).map_or_else(
            || Ok(Some(QemuExit::Fault(fs_err::read_to_string(&self.log)?))),
            |ending| Ok(Some(ending)),
        )
    }
}

/// The reason why QEMU exited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum QemuExit {
    Restart,
    PowerOff,
    /// QEMU itself failed, with this output.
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
    /// Determines the guest's action from QEMU's QMP output, which has one JSON object per line.
    fn read(output: &str) -> Option<Self> {
        let reason = output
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
    fn distinguishes_reboot_from_power_off() {
        let output = |reason: &str| {
            format!(
                "{{\"QMP\": {{\"version\": {{}}, \"capabilities\": [\"oob\"]}}}}\n{{\"return\": {{}}}}\n\
                 {{\"timestamp\": {{\"seconds\": 1, \"microseconds\": 2}}, \"event\": \"RTC_CHANGE\", \
                 \"data\": {{\"offset\": 0, \"qom-path\": \"/machine\"}}}}\n\
                 {{\"event\": \"SHUTDOWN\", \"data\": {{\"guest\": true, \"reason\": \"{reason}\"}}}}\n"
            )
        };
        assert_eq!(
            QemuExit::read(&output("guest-reset")),
            Some(QemuExit::Restart)
        );
        assert_eq!(
            QemuExit::read(&output("guest-shutdown")),
            Some(QemuExit::PowerOff)
        );
        assert_eq!(QemuExit::read(&output("host-error")), None);
        assert_eq!(QemuExit::read("{\"return\": {}}\n"), None);
        assert_eq!(QemuExit::read(""), None);
    }
}
