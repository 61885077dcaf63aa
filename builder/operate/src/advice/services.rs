//! A node's problems, its stopped services, and the warnings of its services.

use super::finding::{Advice, Urgency};
use crate::node::{NodeProblem, NodeState, ProblemKind};

const ETCD_UNIT: &str = "etcd.service";
/// It is judged by the age of the snapshots: any member's will do, and a failed run is repeated.
const SNAPSHOT_UNIT: &str = "etcd-snapshot.service";

pub(super) fn check(name: &str, state: &NodeState, recipe: &str) -> Vec<Advice> {
    let is_explained = |problem: &NodeProblem| {
        problem.kind.is_unit() && problem.subject == ETCD_UNIT && state.etcd_start.is_explained()
    };
    let problems = state.problems.iter();
    let problems = problems.filter(|problem| !is_explained(problem));
    let mut all = Vec::from_iter(problems.map(|problem| advise_on_problem(name, problem, recipe)));
    all.extend(state.stopped.iter().map(|unit| Advice {
        urgency: Urgency::Now,
        finding: format!("{unit} is enabled, but has stopped on {name}"),
        remedy: format!(
            "check its log: `imgbuild logs {recipe} {name} {unit}`. Then start it on the node, or \
             run `imgbuild reboot {recipe} {name}`"
        ),
    }));
    all.extend(state.warnings.iter().map(|(unit, text)| Advice {
        urgency: Urgency::Soon,
        finding: format!("{name}: {text}"),
        remedy: format!("check its log: `imgbuild logs {recipe} {name} {unit}`"),
    }));
    all
}

fn advise_on_problem(name: &str, problem: &NodeProblem, recipe: &str) -> Advice {
    let logs = format!("imgbuild logs {recipe} {name}");
    let (finding, remedy) = if problem.kind.is_unit() {
        let remedy = format!("check its log: `{logs} {}`", problem.subject);
        (format!("{problem} on {name}"), remedy)
    } else {
        let remedy = match problem.kind {
            ProblemKind::Unfinished => {
                "the node retries on its own; until then, no other node is stopped".to_owned()
            }
            _ => format!("check the node's log: `{logs}`"),
        };
        (format!("{name}: {}", problem.with_output()), remedy)
    };
    let urgency = match problem.kind {
        // The list of checks that were not made has the urgent finding.
        ProblemKind::Unfinished | ProblemKind::Unchecked => Urgency::Soon,
        kind if kind.is_unit() && problem.subject == SNAPSHOT_UNIT => Urgency::Soon,
        _ => Urgency::Now,
    };
    Advice {
        urgency,
        finding,
        remedy,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_problem_of_health_is_urgent_except_a_failed_snapshot() {
        for (line, urgency) in [
            ("failed app.service", Urgency::Now),
            ("restarting etcd.service", Urgency::Now),
            ("users not applied", Urgency::Now),
            ("system no address", Urgency::Now),
            ("check false", Urgency::Now),
            ("failed etcd-snapshot.service", Urgency::Soon),
            ("restarting etcd-snapshot.service", Urgency::Soon),
            ("unfinished after_restart has not run yet", Urgency::Soon),
        ] {
            let state = NodeState {
                problems: NodeProblem::parse_list(line),
                ..NodeState::default()
            };
            assert_eq!(check("a", &state, "home")[0].urgency, urgency, "{line}");
        }
    }
}
