//! Nodes that still have a credential which a deploy has taken away from others: they missed that deploy,
//! or have an older disk.

use super::cure::CureOrder;
use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::node::NodeState;
use imgbuild_base::Untrusted;
use imgbuild_cluster::KeyGenerations;
use imgbuild_cluster::credentials::{Credential, Grant, find_grant};
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::collections::BTreeSet;

/// The inputs from which a deploy would derive the nodes' credentials.
#[derive(Clone, Copy)]
pub(crate) struct Checkout<'a> {
    pub(crate) recipe: &'a Recipe,
    pub(crate) secret: &'a ClusterSecret,
    pub(crate) keys: KeyGenerations,
}

impl Checkout<'_> {
    fn find_grant(self, credential: &Credential, node: &Node) -> Grant {
        find_grant(credential, self.recipe, node, self.secret, self.keys)
    }
}

/// `yes` is the flag for consent, if a deploy may need it.
pub(crate) fn check(
    checkout: Checkout<'_>,
    expected: ExpectedCluster<'_>,
    yes: &str,
) -> Vec<Advice> {
    let cure = CureOrder::System.run(format!("deploy NAME{yes}"));
    let advise = |node: &Node| {
        let state = expected.nodes.get(node.name.as_str())?.as_ref().ok()?;
        let name = &node.name;
        let is_revoked = |credential: &Credential| is_stale(credential, node, checkout, expected);
        if let Some(revoked) = list_names(state, is_revoked) {
            return Some(Advice {
                finding: format!("{name} still has access that was revoked: {revoked}"),
                remedy: format!(
                    "it has missed a deploy, or has an older disk: {}",
                    cure.step
                ),
                urgency: Urgency::Now(cure.clone()),
            });
        }
        // Once all disks are older ones, no node remembers a revocation. But the checkout may be the older one.
        let withheld = list_names(state, |credential| {
            credential.is_login() && checkout.find_grant(credential, node) == Grant::Withheld
        })?;
        Some(Advice {
            finding: format!("{name} has a login that is not in the recipe: {withheld}"),
            remedy: format!("unless a different checkout is newer, {}", cure.step),
            urgency: Urgency::Soon,
        })
    };
    checkout.recipe.nodes.iter().filter_map(advise).collect()
}

/// Names the node's credentials that match, if there are any.
fn list_names(state: &NodeState, matches: impl Fn(&Credential) -> bool) -> Option<String> {
    let found = state
        .credentials
        .iter()
        .filter(|credential| matches(credential));
    let names = BTreeSet::from_iter(found.map(|credential| credential.name.as_str()));
    let names = Vec::from_iter(names).join(", ");
    (!names.is_empty()).then(|| Untrusted(names).to_string())
}

fn is_stale(
    credential: &Credential,
    node: &Node,
    checkout: Checkout<'_>,
    expected: ExpectedCluster<'_>,
) -> bool {
    let secret = checkout.secret;
    let id = credential.id.bring_forward(secret);
    let has_revoked = |state: &&NodeState| {
        let mut revoked = state.list_revoked();
        revoked.any(|revoked| revoked.bring_forward(secret) == id)
    };
    let witnesses = Vec::from_iter(expected.nodes.values().flatten().filter(has_revoked));
    // etcd's users are in the cluster's data, whichever list a node has.
    if witnesses.is_empty() || credential.is_of_etcd() {
        return false;
    }
    match checkout.find_grant(credential, node) {
        Grant::Given => false,
        Grant::Withheld => true,
        // The secret has a new value, rather than one user less.
        Grant::Unknown => {
            let mut successors = witnesses.iter().flat_map(|state| &state.credentials);
            successors.any(|successor| successor.name == credential.name)
        }
    }
}
