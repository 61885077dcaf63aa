//! Node access settings.

use crate::values::{PasswordHash, SshKey};
use serde::Serialize;

/// The ways to access a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Access {
    /// The ssh server, if there is one.
    pub ssh: Option<Ssh>,
    /// Whether the running node accepts deploys over ssh.
    pub deploy: bool,
    pub console: ConsoleAccess,
}

/// An ssh server that accepts only key authentication.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Ssh {
    /// root's authorized keys. Empty if the server exists only for deploys.
    pub keys: Vec<SshKey>,
}

/// The level of access on the serial console and screen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConsoleAccess {
    /// Kernel and system messages only, with no login.
    #[default]
    Log,
    /// A root shell without a password, for development machines and tests.
    Shell,
    /// A login prompt for root's password.
    Login { root_password: PasswordHash },
}

impl ConsoleAccess {
    /// Returns the name used in recipes.
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Shell => "shell",
            Self::Login { .. } => "login",
        }
    }
}
