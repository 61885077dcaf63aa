//! The dialects of regular expressions, and their errors.

use crate::{CommandStatus, InterpretError, Invocation};

/// The tools disagree about backslashes and misplaced operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RegexSyntax {
    Basic,
    Extended,
    SedBasic,
    SedExtended,
    Awk,
}

/// Why a pattern or a sed script cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SyntaxError {
    /// The real tool fails too.
    #[error("{0}")]
    Invalid(String),
    /// The real tool may accept it.
    #[error("{0}")]
    Unsupported(String),
}

impl From<&str> for SyntaxError {
    fn from(message: &str) -> Self {
        Self::Invalid(message.to_owned())
    }
}

impl SyntaxError {
    /// Fails the command with `status`, or refuses the script.
    pub(crate) fn report(
        self,
        call: &mut Invocation<'_>,
        status: CommandStatus,
    ) -> Result<CommandStatus, InterpretError> {
        match self {
            Self::Invalid(message) => call.complain(message).map(|()| status),
            Self::Unsupported(what) => Err(call.unknown_argument(&what)),
        }
    }
}
