//! A cluster's quorum, and the expiry of its certificates.

use crate::layout::IssueContext;
use crate::{ComposeNodeError, Quorum};
use imgbuild_base::Epoch;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ClusterRole, LeafPki, Node};

/// Summary information about a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSummary {
    pub quorum: Quorum,
    /// Earliest certificate expiry.
    pub certificates_until: Epoch,
    /// Expiry of the CA certificate.
    pub authority_until: Epoch,
    /// Non-fatal warnings for the user, as full sentences.
    pub warnings: Vec<String>,
}

impl ClusterSummary {
    pub(crate) fn of(
        recipe: &Recipe,
        issuing: &IssueContext<'_>,
    ) -> Result<Self, ComposeNodeError> {
        let leaves = std::iter::once(recipe.pki.leaf)
            .chain(recipe.nodes.iter().map(|node| node.pki.leaf))
            .chain(recipe.pki.extra_leaves());
        Ok(Self {
            quorum: Quorum::of(recipe.members().count()),
            certificates_until: earliest_expiry(leaves, issuing)?,
            authority_until: issuing.authority.certificate().validity().not_after(),
            warnings: recipe.warning_messages(),
        })
    }
}

/// Returns the earliest expiry among a node's certificates.
pub(crate) fn node_expiry(
    recipe: &Recipe,
    node: &Node,
    issuing: &IssueContext<'_>,
) -> Result<Epoch, ComposeNodeError> {
    let own = match node.part {
        ClusterRole::None {} => None,
        ClusterRole::Member(_) | ClusterRole::Client { .. } => Some(node.pki.leaf),
    };
    let services = recipe.pki.pairs_of(&node.name).map(|pair| pair.leaf);
    earliest_expiry(own.into_iter().chain(services), issuing)
}

fn earliest_expiry(
    mut leaves: impl Iterator<Item = LeafPki>,
    issuing: &IssueContext<'_>,
) -> Result<Epoch, ComposeNodeError> {
    let authority = issuing.authority.certificate().validity().not_after();
    leaves.try_fold(authority, |until, leaf| {
        Ok(until.min(issuing.validity(leaf)?.not_after()))
    })
}
