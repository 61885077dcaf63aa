//! What steps are called.

use super::kind::Kind;
use std::fmt;

/// A step's name, unique in its graph: `kind:subject`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StepName {
    kind: Kind,
    subject: String,
}

impl StepName {
    /// The name of a step of that kind about a subject.
    pub fn new(kind: Kind, subject: impl Into<String>) -> Self {
        Self {
            kind,
            subject: subject.into(),
        }
    }

    /// What sort of work it is.
    pub const fn kind(&self) -> Kind {
        self.kind
    }

    /// What it is about: a package, an architecture, a node.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// What running the step does, as a gerund with its object.
    pub fn doing(&self) -> String {
        self.kind.doing.1.replace("{}", &self.subject)
    }
}

impl fmt::Display for StepName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}:{}", self.kind.name(), self.subject))
    }
}
