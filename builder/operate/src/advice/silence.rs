//! Members and nodes that do not respond, and that report no reason.

use super::certificates;
use super::cure::{Cure, CureOrder};
use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::api::is_connection_refused;
use crate::node::{ETCD_UNIT, QueryFailure};
use crate::survey::{Survey, SurveyedMember};

pub(super) fn advise_on_member(
    survey: &Survey,
    member: &SurveyedMember,
    reason: &str,
    expected: ExpectedCluster<'_>,
) -> Advice {
    let name = &member.name;
    let (cure, remedy) = match certificates::explain_refusal(reason, expected) {
        Some(remedy) => (cure_foreign_keys(name, expected), remedy),
        None => explain_silence(survey, member, reason, expected),
    };
    Advice {
        urgency: Urgency::Now(cure),
        finding: format!("{name} does not respond: {reason}"),
        remedy: expected.fill_recipe_name(&remedy),
    }
}

fn explain_silence(
    survey: &Survey,
    member: &SurveyedMember,
    reason: &str,
    expected: ExpectedCluster<'_>,
) -> (Cure, String) {
    let name = &member.name;
    let node = expected.nodes.get(name);
    let cure = match node {
        _ if member.endpoint.is_none() => CureOrder::Startup.act(format!(
            "put the member {name} into the recipe, or remove it"
        )),
        Some(Ok(_)) if survey.lacks(member) => {
            CureOrder::Member.run(format!("member NAME add {name}"))
        }
        Some(Ok(state)) if state.is_etcd_failing() => CureOrder::Failure.read_log(name, "etcd"),
        Some(Ok(state)) if state.stopped.contains(ETCD_UNIT) => {
            CureOrder::Failure.run(format!("reboot NAME {name}"))
        }
        Some(Ok(_)) => await_etcd(name),
        _ => cure_outage(name, reason),
    };
    let remedy = if survey.lacks(member) {
        format!("it is not a member yet: start it, and run `imgbuild member NAME add {name}`")
    } else if node.is_some_and(Result::is_ok) {
        format!("check its log: `imgbuild logs NAME {name} etcd`")
    } else {
        "check its power, its network and its console. If its disk is dead, see \"A lost disk\" in \
         docs/backup.md"
            .to_owned()
    };
    (cure, remedy)
}

/// For a node that is not a member.
pub(super) fn advise_on_node(name: &str, failure: &QueryFailure) -> Advice {
    let cure = if failure.is_local {
        CureOrder::Access.act("install OpenSSH's client")
    } else {
        cure_outage(name, &failure.reason)
    };
    Advice {
        urgency: Urgency::Now(cure),
        finding: format!("{name} does not respond: {failure}"),
        remedy: "check its console, and that it can be reached over ssh".to_owned(),
    }
}

/// Only a machine that is on refuses connections.
fn cure_outage(name: &str, reason: &str) -> Cure {
    CureOrder::Power.act(if is_connection_refused(reason) {
        format!("wait for {name} to start, or read its screen")
    } else {
        format!("switch on {name}")
    })
}

pub(super) fn await_etcd(name: &str) -> Cure {
    CureOrder::Startup.act(format!("wait for etcd on {name}, or read its log"))
}

/// For a node whose keys are not those of the lock. If other nodes accept the lock's, the node is behind.
pub(crate) fn cure_foreign_keys(name: &str, expected: ExpectedCluster<'_>) -> Cure {
    let mut others = expected.nodes.iter().filter(|(other, _)| *other != name);
    let is_foreign = |failure: &QueryFailure| failure.has_unknown_host_key;
    let reply = expected.nodes.get(name);
    let has_foreign_host_key = reply.is_some_and(|reply| reply.as_ref().is_err_and(is_foreign));
    CureOrder::Access.act(
        if has_foreign_host_key && others.any(|(_, reply)| reply.is_ok()) {
            format!("build again, and flash {name} with --keep-state")
        } else {
            "get the cluster's current lock and secret, and check the clock".to_owned()
        },
    )
}
