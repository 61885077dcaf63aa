//! JSON output of `logs` and `ssh`.

use schemars::JsonSchema;
use serde::Serialize;

/// An entry of a node's journal. Fields that it lacks are null.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct JournalEntry {
    /// The node's name.
    pub(crate) node: String,
    /// Microseconds since 1970, by the node's clock.
    pub(crate) microseconds: Option<u64>,
    /// The unit that wrote it, or that systemd wrote it about.
    pub(crate) unit: Option<String>,
    /// The name of the program that wrote it.
    pub(crate) program: Option<String>,
    /// That program's process ID.
    pub(crate) pid: Option<u32>,
    /// From 0 (emergency) to 7 (debug), as in syslog.
    pub(crate) priority: Option<u8>,
    /// The text. Invalid UTF-8 is replaced.
    pub(crate) message: String,
}

/// A command that ran over ssh.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct RemoteCommand {
    /// The node's name.
    pub(crate) node: String,
    /// The user that ran it.
    pub(crate) user: String,
    /// Its exit code; 255 if ssh itself failed.
    pub(crate) exit_code: i32,
    /// Its standard output. Invalid UTF-8 is replaced.
    pub(crate) stdout: String,
    /// Its standard error, and the messages of ssh.
    pub(crate) stderr: String,
}
