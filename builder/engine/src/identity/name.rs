//! Step names.

use super::kind::StepKind;
use std::fmt;

/// A step's name, unique in its graph: `kind:subject`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StepName {
    kind: StepKind,
    subject: String,
}

impl StepName {
    pub fn new(kind: StepKind, subject: impl Into<String>) -> Self {
        Self {
            kind,
            subject: subject.into(),
        }
    }

    pub const fn kind(&self) -> StepKind {
        self.kind
    }

    /// Returns the step's subject, such as a package, an architecture or a node.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// Returns the step's progress message, as a gerund phrase.
    pub fn progress_message(&self) -> String {
        self.kind.doing.1.replace("{}", &self.subject)
    }
}

impl fmt::Display for StepName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}:{}", self.kind.name(), self.subject))
    }
}
