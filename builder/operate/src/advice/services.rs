//! A node's problems, its stopped services, and the warnings of its services.

use super::cure::{Cure, CureOrder};
use super::finding::{Advice, Urgency};
use super::silence::await_etcd;
use crate::node::{EtcdStart, NodeProblem, NodeState, ProblemKind};

/// It is judged by the age of the snapshots: any member's will do, and a failed run is repeated.
const SNAPSHOT_UNIT: &str = "etcd-snapshot.service";

/// With a `report` of why etcd does not start, leaves out the problems that follow from that.
pub(super) fn check(
    name: &str,
    state: &NodeState,
    report: Option<&EtcdStart>,
    recipe: &str,
) -> Vec<Advice> {
    let is_explained = |problem: &NodeProblem| {
        report.is_some() && (problem.is_of_etcd_unit() || problem.passes_once_etcd_runs())
    };
    let problems = state.problems.iter();
    let problems = problems.filter(|problem| !is_explained(problem));
    let mut all = Vec::from_iter(problems.map(|problem| advise_on_problem(name, problem, recipe)));
    all.extend(state.stopped.iter().map(|unit| Advice {
        urgency: Urgency::Now(CureOrder::Service.run(format!("reboot NAME {name}"))),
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
        _ => Urgency::Now(cure_problem(name, problem)),
    };
    Advice {
        urgency,
        finding,
        remedy,
    }
}

fn cure_problem(name: &str, problem: &NodeProblem) -> Cure {
    if problem.is_of_etcd_unit() {
        CureOrder::Failure.read_log(name, "etcd")
    } else if problem.kind.is_unit() {
        CureOrder::Service.read_log(name, &problem.subject)
    } else if problem.is_still_booting() {
        // A service that never starts may need a deploy.
        CureOrder::Service.act(format!("wait for {name} to start, or read its log"))
    } else if problem.passes_once_etcd_runs() {
        await_etcd(name)
    } else {
        CureOrder::Service.read_log(name, "")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_problem_of_health_is_urgent_except_a_failed_snapshot() {
        for (line, is_urgent) in [
            ("failed app.service", true),
            ("restarting etcd.service", true),
            ("users not applied", true),
            ("system no address", true),
            ("check false", true),
            ("failed etcd-snapshot.service", false),
            ("restarting etcd-snapshot.service", false),
            ("unfinished after_restart has not run yet", false),
        ] {
            let state = NodeState {
                problems: NodeProblem::parse_list(line),
                ..NodeState::default()
            };
            assert_eq!(
                check("a", &state, None, "home")[0].is_urgent(),
                is_urgent,
                "{line}"
            );
        }
    }
}
