//! Errors that the author of a recipe can fix.

use imgbuild_base::{AnyError, Classified, ErrorClass, Failure, find_closest};

/// The setting of a program that an error is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Setting {
    /// The module or directory.
    Source,
    /// The command with this binary name.
    Command(String),
    /// The link-time variable with this name.
    Variable(String),
    /// The replacement with this pattern.
    Replace(String),
    Toolchain,
}

/// A reason why a program cannot be built as requested.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}")]
pub struct ProgramError {
    pub setting: Setting,
    pub problem: String,
    pub hint: String,
}

impl Setting {
    pub(crate) fn error(self, problem: impl Into<String>, hint: impl Into<String>) -> AnyError {
        AnyError::from(ProgramError {
            setting: self,
            // Go indents with tabs, which a report would show as escapes.
            problem: problem.into().replace('\t', "  "),
            hint: hint.into(),
        })
    }
}

impl Classified for ProgramError {
    fn class(&self) -> ErrorClass {
        Failure::Recipe.hint(&self.hint)
    }
}

/// Returns the candidate that `word` is most likely a misspelling of.
pub(crate) fn nearest<'a>(
    word: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    find_closest(word, candidates, (1 + word.len() / 4).min(3))
}
