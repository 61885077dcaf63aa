//! The reasons why a node is not healthy. `agent.d/problems` defines them.

use imgbuild_base::Untrusted;
use std::fmt;

pub(crate) const ETCD_UNIT: &str = "etcd.service";

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum ProblemKind {
    #[strum(serialize = "failed")]
    FailedUnit,
    #[strum(serialize = "restarting")]
    RestartingUnit,
    /// etcd's users are not yet those of the recipe.
    Users,
    System,
    /// The member does not serve this machine's requests.
    Member,
    Check,
    /// The recipe's checks could not be run.
    Unchecked,
    /// A rollout has not finished. This alone does not make the node unhealthy.
    Unfinished,
}

impl ProblemKind {
    const ALL: [Self; 8] = [
        Self::FailedUnit,
        Self::RestartingUnit,
        Self::Users,
        Self::System,
        Self::Member,
        Self::Check,
        Self::Unchecked,
        Self::Unfinished,
    ];

    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    pub const fn is_unit(self) -> bool {
        matches!(self, Self::FailedUnit | Self::RestartingUnit)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeProblem {
    pub kind: ProblemKind,
    /// The unit, the check's command, or a description.
    pub subject: String,
    /// The last lines of the unit's journal, or of the command's output.
    pub output: Vec<String>,
}

impl NodeProblem {
    /// Returns the lines that [`Self::parse_list`] reads, without the output of checks.
    pub(super) fn format_list(problems: &[Self]) -> String {
        let line = |problem: &Self| format!("{} {}\n", problem.kind.as_str(), problem.subject);
        problems.iter().map(line).collect()
    }

    pub fn new(kind: ProblemKind, subject: impl Into<String>) -> Self {
        Self {
            kind,
            subject: subject.into(),
            output: Vec::new(),
        }
    }

    /// Parses the agent's list. A kind that a later agent adds is a problem too.
    pub fn parse_list(text: &str) -> Vec<Self> {
        let mut problems: Vec<Self> = Vec::new();
        for (word, rest) in text.lines().filter_map(|line| line.split_once(' ')) {
            match problems.last_mut() {
                Some(last) if word == "output" => last.output.push(rest.to_owned()),
                _ => {
                    let kind = ProblemKind::ALL.into_iter().find(|it| it.as_str() == word);
                    problems.push(Self::new(kind.unwrap_or(ProblemKind::System), rest));
                }
            }
        }
        problems
    }

    pub(crate) fn is_of_etcd_unit(&self) -> bool {
        self.kind.is_unit() && self.subject == ETCD_UNIT
    }

    pub(crate) fn is_still_booting(&self) -> bool {
        self.kind == ProblemKind::System && self.subject == "systemd has not finished starting"
    }

    /// Whether every member has this problem until its etcd works.
    pub(crate) fn passes_once_etcd_runs(&self) -> bool {
        self.is_still_booting()
            || self.kind == ProblemKind::Users
            || self.kind == ProblemKind::System && self.subject == "its etcd is not healthy"
    }

    /// Whether this is one of `known`, apart from details that vary between two queries.
    pub(crate) fn is_among(&self, known: &[Self]) -> bool {
        known.iter().any(|other| match self.kind {
            kind if kind.is_unit() => other.kind.is_unit() && other.subject == self.subject,
            ProblemKind::Check | ProblemKind::System | ProblemKind::Unchecked => {
                other.kind == self.kind && other.subject == self.subject
            }
            kind => other.kind == kind,
        })
    }

    /// Formats the problem with its output below it.
    pub fn with_output(&self) -> String {
        let lines = self.output.iter();
        let output: String = lines.map(|it| format!("\n  {}", Untrusted(it))).collect();
        format!("{self}{output}")
    }
}

impl fmt::Display for NodeProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = Untrusted(&self.subject);
        match self.kind {
            ProblemKind::FailedUnit => write!(f, "{subject} has failed"),
            ProblemKind::RestartingUnit => write!(f, "{subject} keeps restarting"),
            ProblemKind::Member => write!(f, "its member is not healthy: {subject}"),
            ProblemKind::Check => write!(f, "check failed: {subject}"),
            _ => write!(f, "{subject}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_is_the_same_problem_whether_failed_or_restarting() {
        let known =
            NodeProblem::parse_list("failed a.service\noutput no such file\ncheck b.service\n");
        assert_eq!(
            known[0].with_output(),
            "a.service has failed\n  no such file"
        );
        let now =
            NodeProblem::parse_list("restarting a.service\nrestarting b.service\nfan too hot\n");
        let is_known: Vec<bool> = now.iter().map(|it| it.is_among(&known)).collect();
        assert_eq!(is_known, [true, false, false]);
    }
}
