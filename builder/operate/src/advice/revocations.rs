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

/// `yes` is the flag for consent, if a deploy may need it.
pub(crate) fn check(
    checkout: Checkout<'_>,
    expected: ExpectedCluster<'_>,
    yes: &str,
) -> Vec<Advice> {
    let advise = |node: &Node| {
        let state = expected.nodes.get(node.name.as_str())?.as_ref().ok()?;
        let held = state.credentials.iter();
        let stale = held.filter(|credential| is_stale(credential, node, checkout, expected));
        let names = BTreeSet::from_iter(stale.map(|credential| credential.name.as_str()));
        let cure = CureOrder::System.run(format!("deploy NAME{yes}"));
        (!names.is_empty()).then(|| Advice {
            finding: format!(
                "{} still has access that was revoked: {}",
                node.name,
                Untrusted(Vec::from_iter(names).join(", "))
            ),
            remedy: format!(
                "it has missed a deploy, or has an older disk: {}",
                cure.step
            ),
            urgency: Urgency::Now(cure),
        })
    };
    checkout.recipe.nodes.iter().filter_map(advise).collect()
}

fn is_stale(
    credential: &Credential,
    node: &Node,
    checkout: Checkout<'_>,
    expected: ExpectedCluster<'_>,
) -> bool {
    let Checkout {
        recipe,
        secret,
        keys,
    } = checkout;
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
    match find_grant(credential, recipe, node, secret, keys) {
        Grant::Given => false,
        Grant::Withheld => true,
        // The secret has a new value, rather than one user less.
        Grant::Unknown => {
            let mut successors = witnesses.iter().flat_map(|state| &state.credentials);
            successors.any(|successor| successor.name == credential.name)
        }
    }
}
