//! The remedies for what the diagnosis has found, and for a cluster without a quorum.

use super::cure::{Cure, CureOrder};
use super::finding::{Advice, ExpectedCluster, Urgency};
use super::recovery;
use super::silence::await_etcd;
use crate::diagnosis::{ClusterFault, Diagnosis};
use crate::survey::Survey;

pub(super) fn advise_on_faults(
    diagnosis: &Diagnosis,
    expected: ExpectedCluster<'_>,
) -> Vec<Advice> {
    let faults = diagnosis.list_faults().into_iter();
    faults
        .map(|fault| advise_on_fault(fault, &diagnosis.survey, expected))
        .collect()
}

fn advise_on_fault(
    fault: ClusterFault<'_>,
    survey: &Survey,
    expected: ExpectedCluster<'_>,
) -> Advice {
    let (finding, recipe) = (fault.to_string(), expected.recipe);
    let (cure, remedy) = match fault {
        ClusterFault::Stranger(name) => return recovery::advise(finding, name, survey, expected),
        ClusterFault::OddData(name) => (replace_member(name), describe_replacement(name, recipe)),
        ClusterFault::TwoClusters(_) | ClusterFault::UndecidedData(_) => {
            (choose_copy(), describe_choice(recipe))
        }
        ClusterFault::FailedWrite { member, .. } => (
            CureOrder::Failure.read_log(member, "etcd"),
            format!("check its log: `imgbuild logs {recipe} {member} etcd`"),
        ),
    };
    Advice {
        urgency: Urgency::Now(cure),
        finding,
        remedy,
    }
}

/// For a member that runs with wrong data.
pub(super) fn replace_member(name: &str) -> Cure {
    CureOrder::Member.run(format!("member NAME replace {name} --yes"))
}

pub(super) fn describe_replacement(name: &str, recipe: &str) -> String {
    format!(
        "run `imgbuild member {recipe} replace {name} --yes`. Its disk may be failing: consider a \
         new one first"
    )
}

pub(super) fn choose_copy() -> Cure {
    CureOrder::Data.act("find out which member has the right data, as described above")
}

/// Returns the steps for members that contradict each other without a majority.
pub(super) fn describe_choice(recipe: &str) -> String {
    format!(
        "save each member's data (`imgbuild snapshot {recipe} FILE --endpoints URL`), and compare their \
         keys (`imgbuild etcdctl {recipe} --endpoints URL get --prefix '' --consistency s`). Then replace \
         the wrong member (`imgbuild member {recipe} replace NODE --yes`), or restore the right copy on all \
         (`imgbuild restore {recipe} FILE`)"
    )
}

/// Whether no node answers at all, so that nothing is known about the cluster.
pub(super) fn is_unreachable(survey: &Survey, expected: ExpectedCluster<'_>) -> bool {
    let is_empty = survey.members.is_empty() && expected.nodes.is_empty();
    !is_empty && survey.responding().count() == 0 && expected.nodes.values().all(Result::is_err)
}

pub(super) fn check_quorum(survey: &Survey, expected: ExpectedCluster<'_>) -> Option<Advice> {
    let is_unreachable = is_unreachable(survey, expected);
    let (finding, cure, remedy) = if !is_unreachable {
        if survey.failure_tolerance().is_some() || survey.members.is_empty() {
            return None;
        }
        (
            "no quorum: writes fail, and reads may return stale data".to_owned(),
            // Each member that is down has a finding of its own.
            match &survey.members[..] {
                [only] => await_etcd(&only.name),
                _ => recovery::await_quorum(),
            },
            "bring back the members that are down",
        )
    } else if let Some(subnet) = expected.foreign_subnet {
        (
            format!("the cluster is unreachable, and this machine is outside its subnet {subnet}"),
            CureOrder::Power.act(format!(
                "switch on the nodes, and check the route to {subnet}"
            )),
            "connect this machine to that network, or check the route to it",
        )
    } else {
        let remedy = if survey.members.len() > 1 {
            "check that all nodes are switched on and connected. A member without data does not \
             respond while it waits for the others, which its screen names"
        } else {
            "check that the nodes are switched on and connected"
        };
        (
            "the cluster is unreachable: no node responds".to_owned(),
            recovery::await_quorum(),
            remedy,
        )
    };
    let remedy = match (expected.is_moving, is_unreachable) {
        (true, false) => "finish the move; the members' data is still on their disks".to_owned(),
        // The former addresses may be those of images that never ran.
        (true, true) => remedy.to_owned(),
        (false, _) => {
            format!("{remedy}. If the nodes' addresses have changed, see docs/moving-nodes.md")
        }
    };
    Some(Advice {
        urgency: Urgency::Now(cure),
        finding,
        remedy,
    })
}
