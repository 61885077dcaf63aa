//! Errors of requests to a node.

use super::protocol::{AgentErrorKind, NO_MESSAGE};
use super::state::StateError;
use imgbuild_base::{Classified, ErrorClass, Failure, Untrusted, with_causes};
use std::io;
use std::net::SocketAddr;

/// A request to a node failed.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("cannot run ssh")]
    NoSsh(#[source] io::Error),
    #[error("the address of {0} is unknown")]
    Nowhere(String),
    #[error("reading a file to send to a node")]
    Input(#[source] io::Error),
    #[error("{node} cannot be reached over ssh at {address}: {message}")]
    Unreachable {
        node: String,
        address: SocketAddr,
        message: String,
    },
    #[error("{node}: {message}")]
    Refused {
        node: String,
        kind: AgentErrorKind,
        message: String,
    },
    #[error("{node} {}: {}{}", .hook.consequence(), Untrusted(.message), indent_output(.output))]
    Hook {
        node: String,
        hook: Hook,
        message: String,
        /// The last lines that the command printed.
        output: String,
    },
    #[error("{0} runs an older system, which does not support this")]
    Outdated(String),
    #[error("{0} has changed since this command inspected it")]
    Changed(String),
    #[error("{node}: {source}")]
    Answer { node: String, source: StateError },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hook {
    BeforeRestart,
    AfterRestart,
}

impl Hook {
    const fn consequence(self) -> &'static str {
        match self {
            Self::BeforeRestart => "was not restarted",
            Self::AfterRestart => "is not back in service",
        }
    }
}

fn indent_output(output: &str) -> String {
    let lines = output.lines();
    lines
        .map(|line| format!("\n  {}", Untrusted(line)))
        .collect()
}

impl Classified for NodeError {
    fn class(&self) -> ErrorClass {
        let failure = match self {
            Self::NoSsh(_) => Failure::Other,
            Self::Input(_) => Failure::Storage,
            _ => Failure::Cluster,
        };
        ErrorClass {
            failure,
            hint: self.hint(),
        }
    }
}

impl NodeError {
    pub(crate) const UNKNOWN_HOST_KEY_HINT: &str = "another machine has this address, this secret was replaced or \
        is another cluster's, or the node's keys do not match this lock: run `git pull` for the secret and the \
        lock that `renew` wrote last, and use images that were built from them. If the node was renamed, see \
        docs/moving-nodes.md";

    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NoSsh(_) => "install OpenSSH's client (Debian: openssh-client)",
            Self::Unreachable { message, .. } if message.contains(KEY_REJECTED) => {
                "its disk was written without `deploy = true` in [access], or with another cluster's secret"
            }
            Self::Unreachable { message, .. } if message.contains(HOST_KEY_MISMATCH) => {
                Self::UNKNOWN_HOST_KEY_HINT
            }
            Self::Unreachable { .. } => {
                "check that it is powered on, has booted, and is reachable on that port. If its disk \
                 was written without `deploy = true` in [access], nothing listens there. If it still \
                 uses a different ssh port, list both as `Port` in the recipe for one deploy. If its \
                 address has changed, see docs/moving-nodes.md"
            }
            Self::Refused {
                kind: AgentErrorKind::Busy,
                ..
            } => {
                "wait for it to finish, then retry. If it has lost its connection, the node \
                 notices within a minute"
            }
            Self::Outdated(_) => {
                "deploy first: `imgbuild deploy NAME`, or `imgbuild deploy NAME NODE` if other nodes are lost. If \
                 the certificates have expired, run `imgbuild lock NAME --renew` before that"
            }
            Self::Changed(_)
            | Self::Refused {
                kind: AgentErrorKind::HoldLost,
                ..
            } => {
                "the node has rebooted, or another command may have changed it meanwhile. Check \
                 `imgbuild status NAME`, then run the same command again"
            }
            Self::Hook {
                hook: Hook::AfterRestart,
                ..
            } => {
                "the node retries every 30 s, and the remaining nodes were not changed. Fix the cause and run the \
                 same command again, or deploy a corrected `after_restart`"
            }
            Self::Hook {
                hook: Hook::BeforeRestart,
                ..
            } => {
                "fix the cause and run the same command again. To restart nodes without these commands, run \
                 `imgbuild deploy NAME --skip-before-restart`"
            }
            Self::Nowhere(_) | Self::Input(_) | Self::Refused { .. } | Self::Answer { .. } => {
                return None;
            }
        };
        Some(hint.to_owned())
    }
}

/// ssh's messages for a rejected key and for a host key mismatch.
const KEY_REJECTED: &str = "Permission denied";
const HOST_KEY_MISMATCH: &str = "Host key verification failed";

impl NodeError {
    /// Whether the agent could not mount a layer.
    pub(crate) fn is_unmountable(&self) -> bool {
        matches!(self, Self::Refused { message, .. } if message.ends_with("is not a layer"))
    }

    /// Whether ssh cannot run on this machine.
    pub(super) fn is_local(&self) -> bool {
        // This is ssh's message under a UID that /etc/passwd does not list, as in many containers.
        matches!(self, Self::Unreachable { message, .. } if message.starts_with("No user exists for uid"))
            || matches!(self, Self::NoSsh(_))
    }

    /// Whether the node rejected the login, and so ran nothing.
    pub(super) fn is_denied(&self) -> bool {
        let signs = [KEY_REJECTED, "Too many authentication"];
        matches!(self, Self::Unreachable { message, .. } if signs.iter().any(|sign| message.contains(sign)))
    }

    /// Whether sshd hung up without a reason, as it does with `RefuseConnection`.
    pub(super) fn is_hang_up(&self) -> bool {
        matches!(self, Self::Unreachable { message, .. }
            if message == NO_MESSAGE || message.starts_with("Connection closed by"))
    }

    pub(crate) fn is_unknown_host_key(&self) -> bool {
        matches!(self, Self::Unreachable { message, .. } if message.contains(HOST_KEY_MISMATCH))
    }

    /// Returns the cause of the error, without the node's name.
    pub fn reason(&self) -> String {
        match self {
            Self::Unreachable { message, .. } | Self::Refused { message, .. } => message.clone(),
            other => with_causes(other),
        }
    }

    /// Whether the error may be temporary because the node is still booting.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable { message, .. } => {
                !message.contains(KEY_REJECTED) && !message.contains(HOST_KEY_MISMATCH)
            }
            _ => false,
        }
    }
}
