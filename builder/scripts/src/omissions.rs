//! The commands that one run of a script leaves out.

use crate::InterpretError;

/// A command that cannot be interpreted, and writes no output that the script reads.
#[derive(Clone, Debug)]
pub(crate) struct Omission {
    /// A line of shell that runs the command with its directory, variables and input.
    pub(crate) command: String,
    pub(crate) error: InterpretError,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Omissions {
    /// These commands are skipped, and count as successful.
    pub(crate) planned: Vec<Omission>,
    /// The index of a planned command that counts as failed instead.
    pub(crate) failing: Option<usize>,
    /// Whether the run has reached a planned command.
    pub(crate) has_skipped: bool,
    /// The command that stopped the run, if it could be left out.
    pub(crate) candidate: Option<Omission>,
}
