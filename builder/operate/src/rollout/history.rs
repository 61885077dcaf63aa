//! Remembers why a node was unhealthy. A node stops its services in order to roll back, so its
//! last answers can describe the shutdown instead of the cause.

use crate::node::{NodeProblem, ProblemKind};

#[derive(Default)]
pub(super) struct ProblemHistory {
    latest: Vec<NodeProblem>,
    previous: Vec<NodeProblem>,
}

impl ProblemHistory {
    pub(super) fn record(&mut self, problems: Vec<NodeProblem>) {
        let had_started = !self.latest.is_empty() && !is_starting_or_stopping(&self.latest);
        if had_started && is_starting_or_stopping(&problems) {
            return;
        }
        self.previous.clone_from(&self.latest);
        // A stopped unit no longer counts as failed, so units stay until others are reported.
        let has_units = problems.iter().any(|it| it.kind.is_unit());
        self.latest.retain(|it| it.kind.is_unit() && !has_units);
        self.latest.extend(problems);
    }

    pub(super) fn into_latest(self) -> Vec<NodeProblem> {
        self.latest
    }

    /// The shutdown may have begun while the last answer's checks ran, so those before it count.
    pub(super) fn into_rollback_causes(mut self) -> Vec<NodeProblem> {
        let is_check = |problem: &NodeProblem| problem.kind == ProblemKind::Check;
        if self.previous.iter().any(is_check) && !is_starting_or_stopping(&self.previous) {
            self.latest.retain(|it| !is_check(it));
            self.latest
                .extend(self.previous.into_iter().filter(is_check));
        }
        self.latest
    }
}

/// Agents of all versions report both states in these words.
fn is_starting_or_stopping(problems: &[NodeProblem]) -> bool {
    let mut subjects = problems.iter().map(|it| &it.subject);
    subjects.any(|it| it == "systemd has not finished starting")
}

#[cfg(test)]
mod tests {
    use super::*;

    const CAUSE: &str = "check ready\noutput invalid rule\n";
    const SERVICES_DOWN: &str = "check ready\noutput down\ncheck proxy\n";
    const IN_TRANSITION: &str =
        "system systemd has not finished starting\ncheck ready\noutput down\ncheck proxy\n";

    #[test]
    fn rollback_reports_the_cause_instead_of_the_shutdown() {
        for (answers, expected) in [
            (&[CAUSE, IN_TRANSITION, IN_TRANSITION][..], CAUSE),
            (&[CAUSE, SERVICES_DOWN, IN_TRANSITION], CAUSE),
            (&[IN_TRANSITION, CAUSE], CAUSE),
            (&[IN_TRANSITION, IN_TRANSITION], IN_TRANSITION),
            (&["failed a\n", "check b\n"], "failed a\ncheck b\n"),
        ] {
            let mut history = ProblemHistory::default();
            for answer in answers {
                history.record(NodeProblem::parse_list(answer));
            }
            let causes = history.into_rollback_causes();
            assert_eq!(causes, NodeProblem::parse_list(expected), "{answers:?}");
        }
    }
}
