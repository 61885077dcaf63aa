//! Finds nodes that do not have the recipe's name or address yet.

use crate::advice::{Advice, CureOrder, Urgency};
use crate::api::Member;
use crate::api::addresses::MemberAddress;
use crate::cluster_access::ClusterAccess;
use crate::node::{NodeError, query_each};
use crate::survey::{Survey, SurveyedMember};
use imgbuild_base::{AnyError, Failure, NodeName, Untrusted};
use imgbuild_cluster::config::peer_urls;
use imgbuild_engine::output::node_history::{MOVING_PAGE, NodeHistory, describe_former};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, Node};
use std::collections::BTreeSet;
use std::path::Path;

/// A survey, with the node that each of its queries was meant for.
#[derive(Clone, Copy, Debug)]
pub struct MemberLookup<'a> {
    pub addresses: &'a [MemberAddress],
    pub survey: &'a Survey,
}

impl<'a> MemberLookup<'a> {
    /// Unlike [`Survey::find_by_name`], this also finds a member that reports a different name.
    pub(crate) fn find_member(self, node: &Node) -> Option<&'a SurveyedMember> {
        let is_it = |address: &MemberAddress| address.node.as_deref() == Some(node.name.as_str());
        let index = self.addresses.iter().position(is_it)?;
        self.survey.members.get(index)
    }

    /// Describes how etcd's list of members differs from the recipe.
    fn describe_listing(self, node: &Node) -> Option<String> {
        // A takeover has its own findings.
        let surveyed = self
            .find_member(node)
            .filter(|member| !member.is_foreign())?;
        let (member, listed) = (node.member()?, surveyed.listed.as_ref()?);
        if listed.name.parse::<NodeName>().is_ok() && listed.name != node.name.as_str() {
            let name = Untrusted(&listed.name);
            return Some(format!("etcd lists {} as {name}", node.name));
        }
        let urls = listed.peer_urls.join(",");
        (!has_peer_urls(listed, member))
            .then(|| format!("etcd lists {} at {}", node.name, Untrusted(&urls)))
    }
}

pub(crate) fn has_peer_urls(listed: &Member, node: MemberNode<'_>) -> bool {
    let urls: BTreeSet<String> = listed.peer_urls.iter().cloned().collect();
    urls == peer_urls(node).collect()
}

/// Returns a finding about the nodes that still have to be moved, and forgets the past of those that
/// have been. `answers_ssh` returns `None` for a node that was not asked.
pub fn find_unmoved(
    recipe: &Recipe,
    out: &Path,
    members: MemberLookup<'_>,
    answers_ssh: impl Fn(&Node) -> Option<bool>,
) -> Option<Advice> {
    let mut history = NodeHistory::read(recipe, out);
    let (mut findings, mut is_urgent, mut has_forgotten) = (Vec::new(), false, false);
    for node in &recipe.nodes {
        let former = history.list_former(&node.name);
        let responds = match node.member() {
            Some(_) => members.find_member(node).map(|it| it.answer.is_ok()),
            None => answers_ssh(node),
        };
        if let Some(finding) = members.describe_listing(node) {
            findings.push(finding);
        } else if !former.is_empty() && responds == Some(false) {
            findings.push(describe_former(&node.name, former));
            is_urgent = true;
        } else if !former.is_empty() && responds == Some(true) {
            history.forget_former(&node.name);
            has_forgotten = true;
        }
    }
    if has_forgotten {
        // The directory may be read-only, and a stale record only costs a needless hint.
        let _ = history.write(out);
    }
    // Only an answer proves that a build has reached the nodes.
    let condition = if members.survey.responding().count() == 0 {
        "if the nodes were in use, "
    } else {
        ""
    };
    let step = format!("{condition}run `imgbuild deploy NAME --move`");
    (!findings.is_empty()).then(|| Advice {
        urgency: if is_urgent {
            Urgency::Now(CureOrder::Unfinished.act(&step))
        } else {
            Urgency::Soon
        },
        finding: format!(
            "the recipe's names or addresses have changed: {}",
            findings.join(", ")
        ),
        remedy: format!("{step}, and see {MOVING_PAGE}"),
    })
}

/// Fails at once if one of `nodes` has a former name or address, and does not answer under its new
/// one. Warns of other nodes that have not moved.
pub(crate) fn check_moved(
    request: &BuildRequest,
    access: &ClusterAccess,
    survey: &Survey,
    nodes: &[&Node],
) -> Result<(), AnyError> {
    let recipe = &request.project.recipe;
    let history = NodeHistory::read(recipe, &request.out);
    let mut changed = nodes.to_vec();
    changed.retain(|node| !history.list_former(&node.name).is_empty());
    let answers = query_each(&changed, |node| {
        let remote = access.find_node(node.name.as_str())?;
        remote.probe().and_then(|()| remote.boot_state())
    });
    for (node, answer) in changed.iter().zip(answers) {
        if let Err(error @ NodeError::Unreachable { .. }) = answer {
            let former = describe_former(&node.name, history.list_former(&node.name));
            let error = Failure::Cluster.error(format!("{former}, and now {error}"));
            return Err(error.hint(format!(
                "run `imgbuild deploy NAME --move`, and see {MOVING_PAGE}. If the node is only still \
                 booting, run this command again"
            )));
        }
    }
    let members = MemberLookup {
        addresses: &access.addresses.members,
        survey,
    };
    let answers_ssh = |node: &Node| {
        changed
            .iter()
            .any(|it| it.name == node.name)
            .then_some(true)
    };
    if let Some(advice) = find_unmoved(recipe, &request.out, members, answers_ssh) {
        let remedy = advice.remedy.replace("NAME", request.project.name());
        request.events.warn(format!("{}; {remedy}", advice.finding));
    }
    Ok(())
}
