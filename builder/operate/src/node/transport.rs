//! Sends requests to a node's agent over ssh.

use super::logins::Login;
use super::{AgentErrorKind, NodeError, RemoteNode, SSH_FAILURE, StateError, pipe_stdio, protocol};
use imgbuild_base::event::Task;
use std::io::{self, Read, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Output};

/// Bytes sent between progress updates.
const CHUNK_SIZE: usize = 256 << 10;

impl RemoteNode<'_> {
    pub(super) fn login(&self) -> Login {
        self.keys.logins.current(self.name, self.address)
    }

    /// Returns an ssh command with this node's options, up to its destination.
    pub(super) fn ssh_command(&self, login: Login, options: &[&str]) -> Command {
        let mut ssh = Command::new("ssh");
        // Keep Ctrl-C from reaching ssh. The agent then sees its input end early, and discards the
        // partial upload.
        ssh.process_group(0);
        ssh.args(self.keys.ssh_options(self.name));
        ssh.args(["-p", &login.address.port().to_string()]);
        ssh.args(options);
        ssh.arg(format!("{}@{}", login.user, login.address.ip()));
        ssh
    }

    pub(super) fn reply_error(&self, source: StateError) -> NodeError {
        NodeError::Answer {
            node: self.name.to_owned(),
            source,
        }
    }

    pub(super) fn request(&self, words: &str) -> Result<String, NodeError> {
        let send = || self.send_input(words, &mut io::empty(), None);
        // The running generation may differ from the recipe in which user name it accepts.
        // After a hang-up the action may have run, so only queries are repeated.
        let is_query = matches!(
            words,
            "running" | "generations" | "health" | "state" | "problems"
        );
        let is_refusal = |error: &NodeError| error.is_denied() || is_query && error.is_hang_up();
        let denied = match send() {
            Err(error) if is_refusal(&error) => error,
            answer => return answer,
        };
        self.keys.logins.switch_user(self.name);
        match send() {
            Err(error) if is_refusal(&error) => {
                self.keys.logins.switch_user(self.name);
                Err(denied)
            }
            answer => answer,
        }
    }

    /// Returns the fingerprint that ssh reports when it refuses the node's host key.
    pub(crate) fn read_unknown_host_key(&self) -> Option<String> {
        let output = self.run_ssh(self.login(), "running", &mut io::empty(), None);
        let stderr = String::from_utf8(output.ok()?.stderr).ok()?;
        let word = stderr
            .split_whitespace()
            .find(|it| it.starts_with("SHA256:"))?;
        Some(word.trim_end_matches('.').to_owned())
    }

    pub(crate) fn send_input(
        &self,
        words: &str,
        input: &mut dyn Read,
        progress: Option<&Task>,
    ) -> Result<String, NodeError> {
        let login = self.login();
        match self.check_output(login, &self.run_ssh(login, words, input, progress)?) {
            Err(NodeError::Outdated(_)) => self.stand_in(words),
            answer => answer,
        }
    }

    pub(super) fn run_ssh(
        &self,
        login: Login,
        words: &str,
        input: &mut dyn Read,
        progress: Option<&Task>,
    ) -> Result<Output, NodeError> {
        let mut ssh = self.ssh_command(login, &[]);
        let held = &self.keys.held;
        if held.contains(self.name) {
            ssh.arg(format!("as {} {words}", held.name()));
        } else {
            ssh.arg(words);
        };
        let mut child = pipe_stdio(&mut ssh).spawn().map_err(NodeError::NoSsh)?;
        if let Some(mut stdin) = child.stdin.take() {
            let mut piece = vec![0; CHUNK_SIZE];
            loop {
                let length = input.read(&mut piece).map_err(NodeError::Input)?;
                // A failed write needs no error here: the agent reports why it stopped reading.
                if length == 0 || stdin.write_all(&piece[..length]).is_err() {
                    break;
                }
                if let Some(progress) = progress {
                    progress.advance(length as u64);
                }
            }
        }
        child.wait_with_output().map_err(NodeError::NoSsh)
    }

    pub(super) fn check_output(&self, login: Login, output: &Output) -> Result<String, NodeError> {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let message = protocol::error_message(&stderr).to_owned();
        let node = self.name.to_owned();
        match output.status.code() {
            Some(0) => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            Some(SSH_FAILURE) => {
                self.keys.logins.forget_address(self.name);
                Err(NodeError::Unreachable {
                    node,
                    address: login.address,
                    message,
                })
            }
            status => Err(match AgentErrorKind::classify(status, &stderr) {
                AgentErrorKind::UnknownAction => NodeError::Outdated(node),
                kind => NodeError::Refused {
                    node,
                    kind,
                    message,
                },
            }),
        }
    }
}
