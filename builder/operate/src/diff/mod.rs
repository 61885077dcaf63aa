//! Compares two states of a cluster, without its nodes or its secret.

mod files;
mod unlocked;

pub use crate::deploy::prediction::DeployPrediction;
pub use files::{FileChange, FilePlace, FileState};
pub use unlocked::UnlockedChanges;

use crate::deploy::packages::diff_versions;
use crate::deploy::prediction::{BuiltSystem, predict};
use crate::stage::PackageChange;
use files::{MaskedPair, SharedChanges};
use imgbuild_base::{AnyError, ByteSize, Digest, Events};
use imgbuild_engine::images::layout::SharedContent;
use imgbuild_engine::preview::{Preview, PreviewRequest, list_unreadable};
use imgbuild_engine::project::Project;
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug)]
pub struct ClusterDiff {
    /// All nodes that both states have, in the order of the new one.
    pub nodes: Vec<NodeDiff>,
    pub added_nodes: Vec<String>,
    pub removed_nodes: Vec<String>,
    /// Changes that stand-ins for the keys cannot show.
    pub notable: Vec<String>,
    /// Inputs that are missing from at least one state.
    pub not_compared: BTreeSet<String>,
    /// Present if a state does not match its lock. Then at most the node layers are compared.
    pub unlocked: Option<UnlockedChanges>,
}

#[derive(Debug)]
pub struct NodeDiff {
    pub node: String,
    /// The node that it is compared with.
    pub former: String,
    pub deploy: DeployPrediction,
    pub packages: Vec<PackageChange>,
    /// The size of the shared layers, before and after.
    pub sizes: (ByteSize, ByteSize),
    pub files: Vec<FileChange>,
}

impl ClusterDiff {
    fn of_node_names(
        recipes: [&Recipe; 2],
        pairs: &[[&Node; 2]],
        not_compared: BTreeSet<String>,
    ) -> Self {
        let list_unpaired = |side: usize| {
            let nodes = recipes[side].nodes.iter();
            let unpaired =
                nodes.filter(|node| pairs.iter().all(|pair| pair[side].name != node.name));
            unpaired.map(|node| node.name.to_string()).collect()
        };
        Self {
            nodes: Vec::new(),
            removed_nodes: list_unpaired(0),
            added_nodes: list_unpaired(1),
            notable: Vec::new(),
            not_compared,
            unlocked: None,
        }
    }

    pub fn differs(&self) -> bool {
        let lists = [&self.added_nodes, &self.removed_nodes, &self.notable];
        lists.iter().any(|list| !list.is_empty())
            || self.unlocked.is_some()
            || self.nodes.iter().any(|node| !node.files.is_empty())
    }
}

/// How the nodes of two states are paired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pairing {
    ByName,
    /// By name, and the remaining ones in their order. For two different clusters.
    ByNameOrOrder,
}

pub fn compare(
    [old, new]: [Project; 2],
    pairing: Pairing,
    resources: &ResourceOptions,
    events: &Events,
) -> Result<ClusterDiff, AnyError> {
    let not_compared = &list_unreadable(&old) | &list_unreadable(&new);
    if let Some(unlocked) = UnlockedChanges::find([&old, &new]) {
        let pairs = pair_nodes(&old.recipe, &new.recipe, pairing);
        let mut diff = ClusterDiff::of_node_names([&old.recipe, &new.recipe], &pairs, not_compared);
        let obstacle = compare_node_layers([old, new], &mut diff, resources, events).err();
        diff.unlocked = Some(UnlockedChanges {
            obstacle: obstacle.map(|error| format!("{error:#}")),
            ..unlocked
        });
        return Ok(diff);
    }
    // The new state comes first, because it puts own packages that are not in git into the store.
    let new = PreviewRequest::new(new, &not_compared, resources, events.clone())?;
    let old = PreviewRequest::new(old, &not_compared, resources, events.clone())
        .map_err(|error| error.while_doing("reading the old state"))?;
    let (before, after) = (&old.request.project.recipe, &new.request.project.recipe);
    let pairs = pair_nodes(before, after, pairing);
    Ok(ClusterDiff {
        nodes: compare_nodes([&old.realise()?, &new.realise()?], &pairs)?,
        notable: compare_keys(&old, &new),
        ..ClusterDiff::of_node_names([before, after], &pairs, not_compared)
    })
}

/// Composes the node layers of both states on the shared layers of the old one. That fails if the new files or
/// units need a package that is not locked.
fn compare_node_layers(
    [old, new]: [Project; 2],
    diff: &mut ClusterDiff,
    resources: &ResourceOptions,
    events: &Events,
) -> Result<(), AnyError> {
    let skipped = &diff.not_compared;
    let new = PreviewRequest::for_node_layers(new, skipped, resources, events.clone())?;
    let old = PreviewRequest::new(old, skipped, resources, events.clone())?;
    diff.notable = compare_keys(&old, &new);
    let (before, after) = (&old.request.project.recipe, &new.request.project.recipe);
    let pairs = pair_nodes(before, after, Pairing::ByName);
    let built = old.realise()?;
    diff.nodes = compare_nodes([&built, &built.with_node_layers_of(&new)], &pairs)?;
    for node in &mut diff.nodes {
        node.packages.clear();
    }
    Ok(())
}

fn pair_nodes<'a>(old: &'a Recipe, new: &'a Recipe, pairing: Pairing) -> Vec<[&'a Node; 2]> {
    let find =
        |recipe: &'a Recipe, node: &Node| recipe.nodes.iter().find(|other| other.name == node.name);
    let mut spare = (old.nodes.iter())
        .filter(|node| pairing == Pairing::ByNameOrOrder && find(new, node).is_none());
    let pair = |node| Some([find(old, node).or_else(|| spare.next())?, node]);
    new.nodes.iter().filter_map(pair).collect()
}

fn compare_keys(old: &PreviewRequest, new: &PreviewRequest) -> Vec<String> {
    let secrets = old
        .request
        .lock
        .secret
        .as_ref()
        .zip(new.request.lock.secret.as_ref());
    let changes = [
        (
            secrets.is_some_and(|(old, new)| old != new),
            "the cluster's secret differs, and so do the keys",
        ),
        (
            old.own_authority() != new.own_authority(),
            "the owner's CA differs",
        ),
        (
            old.key_kinds() != new.key_kinds(),
            "the types of keys differ",
        ),
    ];
    let found = changes.into_iter().filter(|(differs, _)| *differs);
    found.map(|(_, text)| text.to_owned()).collect()
}

fn compare_nodes(
    states: [&Preview<'_>; 2],
    pairs: &[[&Node; 2]],
) -> Result<Vec<NodeDiff>, AnyError> {
    // Most nodes have the same shared layers, which take longest to compare.
    let mut shared: BTreeMap<[Digest; 2], ([&SharedContent; 2], SharedChanges)> = BTreeMap::new();
    let mut keys = Vec::new();
    for [old, new] in pairs {
        let disks = [states[0].shared_disk(old)?, states[1].shared_disk(new)?];
        let key = disks.map(|disk| disk.key);
        if let std::collections::btree_map::Entry::Vacant(entry) = shared.entry(key) {
            let contents = [disks[0].content()?, disks[1].content()?];
            entry.insert((contents, SharedChanges::between(contents)?));
        }
        keys.push(key);
    }
    let compare = |(&nodes, key): (&[&Node; 2], &[Digest; 2])| {
        let (contents, changes) = &shared[key];
        let own = [
            states[0].node_layer(nodes[0])?,
            states[1].node_layer(nodes[1])?,
        ];
        let system = |side: usize| BuiltSystem {
            node: nodes[side],
            shared: contents[side],
            own: &own[side],
        };
        let size = |content: &SharedContent| {
            ByteSize::bytes(
                content
                    .layers
                    .iter()
                    .map(|layer| layer.body.bytes().len() as u64)
                    .sum(),
            )
        };
        let [old, new] = [0, 1].map(|side| states[side].source().list_inputs(nodes[side]));
        Ok(NodeDiff {
            node: nodes[1].name.to_string(),
            former: nodes[0].name.to_string(),
            deploy: predict(system(0), system(1)),
            packages: diff_versions(&old, &new),
            sizes: (size(contents[0]), size(contents[1])),
            files: changes.describe(&own, &MaskedPair::new(states, nodes)),
        })
    };
    pairs.par_iter().zip(&keys).map(compare).collect()
}
