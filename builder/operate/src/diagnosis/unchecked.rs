//! Checks that could not be made. They never count as passed without a word.

use std::fmt;

/// The subject of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum CheckSubject {
    /// Whether the members have the same data.
    Data,
    Writes,
    KeyCount,
    Clock,
    /// Everything that a node reports over ssh.
    System,
    /// The space that etcd has and needs.
    EtcdSpace,
    /// The replacements of keys and certificates that the lock records.
    Lock,
    /// Whether the nodes install the published release.
    Updates,
}

/// A check that was not made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unchecked {
    pub subject: CheckSubject,
    /// Empty if it concerns the whole cluster.
    pub nodes: Vec<String>,
    pub reason: String,
    /// `NAME` stands for the recipe.
    pub remedy: String,
    /// Whether the cause is on a node, which then is not healthy.
    pub is_fault: bool,
}

impl CheckSubject {
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

impl Unchecked {
    /// Describes a check that this machine could not make, or chose not to.
    pub fn new(
        subject: CheckSubject,
        reason: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            subject,
            nodes: Vec::new(),
            reason: reason.into(),
            remedy: remedy.into(),
            is_fault: false,
        }
    }

    /// Describes a check that etcd's authentication has denied.
    pub(super) fn denied(subject: CheckSubject) -> Self {
        let remedy = "use a certificate that has the role root";
        Self::new(subject, "etcd has denied it", remedy)
    }

    pub(crate) fn for_node(mut self, node: &str) -> Self {
        self.nodes.push(node.to_owned());
        self
    }

    pub(crate) fn into_fault(self) -> Self {
        Self {
            is_fault: true,
            ..self
        }
    }
}

impl fmt::Display for Unchecked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = self.nodes.join(", ");
        match self.subject {
            CheckSubject::Data => write!(f, "the members' data was not compared"),
            CheckSubject::Writes => write!(f, "writes through {nodes} were not checked"),
            CheckSubject::KeyCount => write!(f, "the keys on {nodes} were not counted"),
            CheckSubject::Clock => write!(f, "the clock of {nodes} was not checked"),
            CheckSubject::System => write!(f, "the system of {nodes} was not checked"),
            CheckSubject::EtcdSpace => write!(f, "etcd's space on {nodes} was not checked"),
            CheckSubject::Lock => write!(f, "unfinished replacements of keys were not looked for"),
            CheckSubject::Updates => write!(f, "the automatic updates were not checked"),
        }?;
        write!(f, ": {}", self.reason)
    }
}
