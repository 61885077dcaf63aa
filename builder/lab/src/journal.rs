//! Reads a node's journal and screen, and queries its agent, over a serial port that only lab machines have.
//!
//! This needs no support in the image and no login: systemd loads the responding unit from the
//! machine's firmware tables (systemd.system-credentials(7), `systemd.extra-unit.*`). A request is
//! a line with a number and a unit name, [`SCREEN`], or an action of the agent. The response ends with
//! EOT and the same number.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Name of the port under /dev/virtio-ports.
pub(crate) const PORT: &str = "logs";

/// Requests the text on the screen instead of a unit's journal. The first two bytes of /dev/vcsa1
/// are the line and column counts (vcs(4)).
pub(crate) const SCREEN: &str = "@screen";

/// The unit that responds on the node. The port can only be opened once, by one program. The unit
/// waits for the port itself, because systemd would time out after 90 seconds, and a slow machine
/// may need that long to find its devices.
const UNIT: &str = r#"[Unit]
Description=Tells `imgbuild run` what is in the journal
DefaultDependencies=no
After=systemd-journald.service

[Service]
ExecStart=/bin/sh -c 'until [ -c /dev/virtio-ports/logs ]; do sleep 1; done; \
    while read -r id unit action input; do \
    if [ "$$unit" = @agent ]; then \
    { echo "$$input" | base64 -d | SSH_ORIGINAL_COMMAND=$$action /usr/lib/imgbuild/agent 2>/dev/null; \
    echo "exit $$?"; } | tr -d "\\004"; \
    elif [ "$$unit" = @screen ]; then \
    set -- $$(od -A n -t u1 -N 2 /dev/vcsa1); fold -w "$$2" /dev/vcs1; \
    else journalctl --boot --quiet --no-pager --lines=100 $${unit:+"--unit=$$unit"} </dev/null; fi 2>&1; \
    printf "\\004%%s\\n" "$$id"; \
    done <>/dev/virtio-ports/logs >&0'
Restart=always
RestartSec=1
"#;

/// Drop-in that starts the unit.
const WANTED: &str = "[Unit]\nWants=imgbuild-logs.service\n";

/// Timeout for a node's response. The lab is blocked in the meantime.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL_MS: u8 = 200;

/// A request to a node's agent.
#[derive(Clone, Copy)]
pub struct AgentQuery<'a> {
    pub action: &'a str,
    pub input: &'a str,
    /// Called several times a second until the agent has answered. False ends the wait.
    pub may_wait: &'a dyn Fn() -> bool,
}

/// Returns the systemd credentials to pass through the firmware, as values for QEMU's `-smbios`.
pub(crate) fn credentials() -> [String; 2] {
    let units = [
        ("systemd.extra-unit.imgbuild-logs.service", UNIT),
        ("systemd.unit-dropin.multi-user.target", WANTED),
    ];
    units.map(|(name, text)| {
        let text = STANDARD.encode(text);
        format!("type=11,value=io.systemd.credential.binary:{name}={text}")
    })
}

/// Creates the FIFOs between this process and a machine. QEMU expects `PATH.in` and `PATH.out`.
pub(crate) fn create_fifos(pipes: &Path) -> io::Result<()> {
    for pipe in fifo_paths(pipes) {
        match mkfifo(&pipe, Mode::S_IRUSR | Mode::S_IWUSR) {
            Ok(()) | Err(Errno::EEXIST) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn fifo_paths(pipes: &Path) -> [PathBuf; 2] {
    ["in", "out"].map(|end| pipes.with_extension(end))
}

/// Requests the tail of the journal, optionally for one unit. `number` must be unique per request.
/// Returns `None` if the node does not respond.
pub(crate) fn request_tail(pipes: &Path, number: u32, unit: &str) -> io::Result<Option<String>> {
    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    send_request(pipes, number, unit, &|| Instant::now() < deadline)
}

/// Returns the agent's output, or `None` if the node does not respond.
pub(crate) fn query_agent(
    pipes: &Path,
    number: u32,
    query: AgentQuery<'_>,
) -> io::Result<Option<String>> {
    let request = format!("@agent {} {}", query.action, STANDARD.encode(query.input));
    let Some(answer) = send_request(pipes, number, &request, query.may_wait)? else {
        return Ok(None);
    };
    match answer.rsplit_once("exit ").unwrap_or_default() {
        (output, "0") => Ok(Some(output.to_owned())),
        (_, status) => Err(io::Error::other(format!("its agent exited with {status}"))),
    }
}

fn send_request(
    pipes: &Path,
    number: u32,
    request: &str,
    may_wait: &dyn Fn() -> bool,
) -> io::Result<Option<String>> {
    let open = |pipe: PathBuf| {
        // Opening a pipe for reading and writing does not block.
        let mut options = fs_err::OpenOptions::new();
        options.read(true).write(true).open(pipe)
    };
    let [question, answer] = fifo_paths(pipes).map(open);
    let (mut question, mut answer) = (question?, answer?);
    writeln!(question, "{number} {request}")?;
    let end = format!("\u{4}{number}\n");
    let mut message = Vec::new();
    while !message.ends_with(end.as_bytes()) {
        if !may_wait() {
            return Ok(None);
        }
        let mut arrives = [PollFd::new(answer.as_fd(), PollFlags::POLLIN)];
        match poll(&mut arrives, POLL_INTERVAL_MS) {
            Ok(0) | Err(Errno::EINTR) => continue,
            ready => ready?,
        };
        let mut part = [0; 4096];
        let length = answer.read(&mut part)?;
        message.extend_from_slice(part.get(..length).unwrap_or_default());
    }
    message.truncate(message.len() - end.len());
    Ok(Some(
        last_reply(&String::from_utf8_lossy(&message)).to_owned(),
    ))
}

/// Extracts the reply, dropping late replies to earlier requests.
fn last_reply(message: &str) -> &str {
    let behind = message.rsplit_once('\u{4}');
    let answer = behind.and_then(|(_, number)| number.split_once('\n'));
    answer.map_or(message, |(_, answer)| answer).trim_end()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drops_late_replies() {
        assert_eq!(last_reply("a\nb\n"), "a\nb");
        assert_eq!(last_reply("old\n\u{4}1\n\u{4}2\nnew\n"), "new");
        assert_eq!(last_reply("old\n\u{4}1\n"), "");
    }

    /// A shell stands in for the node.
    #[test]
    fn replies_are_matched_to_requests() {
        let dir = tempfile::tempdir().unwrap();
        let pipes = dir.path().join("journal");
        create_fifos(&pipes).unwrap();
        create_fifos(&pipes).unwrap();
        let node = "while read -r id unit; do printf 'of %s\\n\\004%s\\n' \"$unit\" \"$id\"; done \
                    <>journal.in 1<>journal.out";
        let mut shell = std::process::Command::new("sh");
        let mut shell = shell
            .args(["-c", node])
            .current_dir(dir.path())
            .spawn()
            .unwrap();
        let answers =
            [(1, "etcd"), (2, "")].map(|(number, unit)| request_tail(&pipes, number, unit));
        shell.kill().unwrap();
        shell.wait().unwrap();
        let answers = answers.map(|answer| answer.unwrap().unwrap());
        assert_eq!(answers, ["of etcd", "of"]);
    }
}
