//! The part of a lock that describes another cluster's release, for a recipe that follows it.

use imgbuild_base::{Digest, NodeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FollowedRelease {
    /// The version that made the release. Other versions plan different steps.
    pub imgbuild: String,
    #[serde(rename = "node")]
    pub nodes: BTreeMap<NodeName, FollowedNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FollowedNode {
    /// The release's node with the same shared layers.
    pub follows: NodeName,
    /// The [fingerprint](crate::plan::PlatformSteps::fingerprint) of the steps that build them.
    pub steps: Digest,
}

impl FollowedRelease {
    /// Returns the release's node for each of the recipe's.
    pub(crate) fn map_names(release: Option<&Self>) -> BTreeMap<NodeName, NodeName> {
        let nodes = release.iter().flat_map(|release| &release.nodes);
        (nodes.map(|(name, node)| (name.clone(), node.follows.clone()))).collect()
    }
}
