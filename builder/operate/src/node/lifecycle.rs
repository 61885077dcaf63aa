//! Requests about a node's health, and those around a restart.

use super::RemoteNode;
use super::error::{Hook, NodeError};
use super::problem::{NodeProblem, ProblemKind};
use std::io::{self, BufReader, Read as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;
use std::time::Duration;

const PROBE_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const PROBE_GREETING_TIMEOUT: Duration = Duration::from_secs(20);

impl RemoteNode<'_> {
    /// Formats a blank disk for the missing data disk `name`, and returns its device. Without a
    /// `selector`, it is the only blank disk.
    pub(crate) fn replace_disk(&self, name: &str, selector: &str) -> Result<String, NodeError> {
        let action = format!("replace-disk {name}");
        let device = self.send_input(&action, &mut selector.as_bytes(), None)?;
        Ok(imgbuild_base::Untrusted(device.trim()).to_string())
    }

    /// Returns the address that requests go to, which may be a former one.
    pub(crate) fn find_address(&self) -> SocketAddr {
        self.login().address
    }

    /// Checks that an ssh server responds. For a node that is down, this fails sooner than a login.
    pub(crate) fn probe(&self) -> Result<(), NodeError> {
        let address = self.login().address;
        read_greeting(address).map_err(|error| NodeError::Unreachable {
            node: self.name.to_owned(),
            address,
            message: match error.kind() {
                io::ErrorKind::WouldBlock | io::ErrorKind::UnexpectedEof => {
                    "no response".to_owned()
                }
                kind => kind.to_string(),
            },
        })
    }

    /// Returns everything that is wrong with the node. This runs the recipe's checks.
    pub fn problems(&self) -> Result<Vec<NodeProblem>, NodeError> {
        Ok(NodeProblem::parse_list(&self.request("problems")?))
    }

    /// Like [`Self::problems`], but a failed query is a problem.
    pub(crate) fn problems_or_failure(&self) -> Vec<NodeProblem> {
        self.problems().unwrap_or_else(|error| {
            let why = format!("cannot query its health: {}", error.reason());
            vec![NodeProblem::new(ProblemKind::Unchecked, why)]
        })
    }

    /// Records the problems that the node has before a change. Returns the record, which may be
    /// that of an interrupted rollout, or `None` if the agent is too old to keep one.
    pub(crate) fn record_problems(
        &self,
        problems: &[NodeProblem],
    ) -> Result<Option<Vec<NodeProblem>>, NodeError> {
        let lines = NodeProblem::format_list(problems);
        match self.send_input("record", &mut lines.as_bytes(), None) {
            Err(NodeError::Outdated(_)) => Ok(None),
            answer => Ok(Some(NodeProblem::parse_list(&answer?))),
        }
    }

    /// Runs the `before_restart` commands of the running system, and schedules `after_restart`.
    pub fn before_restart(&self) -> Result<(), NodeError> {
        self.run_hook("before-restart", Hook::BeforeRestart)
    }

    pub(crate) fn schedule_after_restart(&self) -> Result<(), NodeError> {
        self.request("before-restart skip").map(drop)
    }

    /// Removes the record, and runs `after_restart` if it is scheduled.
    pub(crate) fn finish_rollout(&self) -> Result<(), NodeError> {
        self.run_hook("finish", Hook::AfterRestart)
    }

    fn run_hook(&self, action: &str, hook: Hook) -> Result<(), NodeError> {
        let login = self.login();
        let output = self.run_ssh(login, action, &mut io::empty(), None)?;
        match self.check_output(login, &output) {
            Err(NodeError::Outdated(_)) => self.stand_in(action).map(drop),
            Err(NodeError::Refused { node, message, .. }) => Err(NodeError::Hook {
                node,
                hook,
                message,
                output: String::from_utf8_lossy_owned(output.stdout),
            }),
            answer => answer.map(drop),
        }
    }

    /// Keeps the generations that follow in this boot from falling back.
    pub(crate) fn forbid_fallback(&self) -> Result<(), NodeError> {
        self.request("forbid-fallback").map(drop)
    }

    pub fn reboot(&self) -> Result<(), NodeError> {
        self.request_shutdown("reboot")
    }

    pub(crate) fn power_off(&self) -> Result<(), NodeError> {
        self.request_shutdown("poweroff")
    }

    fn request_shutdown(&self, action: &str) -> Result<(), NodeError> {
        match self.request(action) {
            // The node may close the connection first. The caller checks what became of it.
            Err(error) if error.is_hang_up() || error.reason().contains("closed by remote") => {}
            answer => drop(answer?),
        }
        self.keys.held.release(self.name);
        // Requests over the shared connection would hang.
        self.control_connection("exit");
        Ok(())
    }

    /// Makes the next request log in again. The node stays locked.
    pub(crate) fn reconnect(&self) {
        self.control_connection("stop");
    }

    fn control_connection(&self, command: &str) {
        let mut ssh = self.ssh_command(self.login(), &["-O", command]);
        // It fails if no connection is open.
        let _ = ssh.stdout(Stdio::null()).stderr(Stdio::null()).status();
        self.keys.logins.forget_address(self.name);
    }
}

fn read_greeting(address: SocketAddr) -> io::Result<()> {
    let stream = TcpStream::connect_timeout(&address, PROBE_CONNECT_TIMEOUT)?;
    stream.set_read_timeout(Some(PROBE_GREETING_TIMEOUT))?;
    // The buffer takes the rest of the line. Closing with unread data resets the connection, which sshd logs as an error.
    BufReader::new(stream).read_exact(&mut [0])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;
    use std::net::TcpListener;

    #[test]
    fn probe_closes_its_connection_without_a_reset() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let probe = std::thread::spawn(move || read_greeting(address));
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(b"SSH-2.0-OpenSSH_10.0\r\n").unwrap();

        assert_eq!(stream.read(&mut [0]).unwrap(), 0);
        probe.join().unwrap().unwrap();
    }
}
