//! Ways into a node.

use crate::values::{PasswordHash, SshKey};
use serde::Serialize;

/// Ways into a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Access {
    /// The ssh server, if there is one.
    pub ssh: Option<Ssh>,
    /// Whether the node can be changed while it runs, through the ssh server.
    pub deploy: bool,
    pub console: ConsoleAccess,
}

/// An ssh server that takes keys only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Ssh {
    /// root's authorized keys; none where the server is there for deploys only.
    pub keys: Vec<SshKey>,
}

/// What the console (serial and screen) offers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConsoleAccess {
    /// The kernel's and the system's messages; nobody can log in there.
    #[default]
    Log,
    /// A root shell without a password, for machines on a desk and for tests.
    Shell,
    /// A login prompt that takes root's password.
    Login { root_password: PasswordHash },
}

impl ConsoleAccess {
    /// The name as recipes write it.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Shell => "shell",
            Self::Login { .. } => "login",
        }
    }
}
