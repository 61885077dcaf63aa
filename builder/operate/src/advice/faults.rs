//! The remedies for what the diagnosis has found, and for a cluster without a quorum.

use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::diagnosis::{ClusterFault, Diagnosis};
use crate::survey::Survey;

pub(super) fn advise_on_faults(diagnosis: &Diagnosis, recipe: &str) -> Vec<Advice> {
    let faults = diagnosis.list_faults().into_iter().map(|fault| Advice {
        urgency: Urgency::Now,
        finding: fault.to_string(),
        remedy: describe_remedy(fault, &diagnosis.survey, recipe),
    });
    faults.collect()
}

fn describe_remedy(fault: ClusterFault<'_>, survey: &Survey, recipe: &str) -> String {
    match fault {
        ClusterFault::Stranger(name) => {
            let is_new = survey.find_by_name(name).is_some_and(|it| survey.lacks(it));
            let verb = if is_new { "add" } else { "replace" };
            format!("run `imgbuild member {recipe} {verb} {name}`, which sets its own data aside")
        }
        ClusterFault::OddData(name) => format!(
            "run `imgbuild member {recipe} replace {name} --yes`. Its disk may be failing: consider \
             a new one first"
        ),
        ClusterFault::TwoClusters(_) | ClusterFault::UndecidedData(_) => describe_choice(recipe),
        ClusterFault::FailedWrite { member, .. } => {
            format!("check its log: `imgbuild logs {recipe} {member} etcd`")
        }
    }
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
    let (finding, remedy) = if !is_unreachable {
        if survey.failure_tolerance().is_some() || survey.members.is_empty() {
            return None;
        }
        (
            "no quorum: writes fail, and reads may return stale data".to_owned(),
            "restart the members that are down. If they run with new disks, they wait for \
             `imgbuild restore NAME --from-survivor`",
        )
    } else if let Some(subnet) = expected.foreign_subnet {
        (
            format!("the cluster is unreachable, and this machine is outside its subnet {subnet}"),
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
            remedy,
        )
    };
    let remedy = expected.fill_recipe_name(remedy);
    let remedy = match (expected.is_moving, is_unreachable) {
        (true, false) => "finish the move; the members' data is still on their disks".to_owned(),
        // The former addresses may be those of images that never ran.
        (true, true) => remedy,
        (false, _) => {
            format!("{remedy}. If the nodes' addresses have changed, see docs/moving-nodes.md")
        }
    };
    Some(Advice {
        urgency: Urgency::Now,
        finding,
        remedy,
    })
}
