//! Compares two states of a cluster, without its nodes or its secret.

mod admin;
mod files;
mod lines;
pub mod path_groups;
mod settings;
mod unlocked;

pub use crate::deploy::prediction::DeployPrediction;
pub use admin::AdminDiff;
pub use files::{FileChange, FilePlace, FileState};
pub use unlocked::UnlockedChanges;

use crate::deploy::packages::diff_versions;
use crate::deploy::prediction::{BuiltSystem, predict};
use crate::stage::{ChangeOutline, DeployEffect, PackageChange};
use files::{MaskedPair, SharedChanges, describe_changes};
use imgbuild_base::{AnyError, ByteSize, Digest, Events};
use imgbuild_engine::images::layout::SharedContent;
use imgbuild_engine::preview::revision::RecipeState;
use imgbuild_engine::preview::{Preview, PreviewOptions, PreviewRequest, list_unreadable};
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub struct ClusterDiff {
    /// All nodes that both states have, in the order of the new one.
    pub nodes: Vec<NodeDiff>,
    pub added_nodes: Vec<String>,
    pub removed_nodes: Vec<String>,
    pub admin: AdminDiff,
    /// Changes of keys, and of files that git filters.
    pub notable: Vec<String>,
    /// Secrets and files that git ignores, unless both states have their own.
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
    /// Sentences about the changes that no file shows.
    pub settings: Vec<String>,
    /// Whether its disk image differs, if only in timestamps.
    has_other_disk: bool,
}

impl NodeDiff {
    fn differs(&self) -> bool {
        self.has_other_disk
            || self.deploy.effect != DeployEffect::Nothing
            || !(self.files.is_empty()
                && self.settings.is_empty()
                && self.deploy.obstacles.is_empty())
    }
}

impl ClusterDiff {
    fn of_node_names(recipes: [&Recipe; 2], pairing: Pairing) -> Self {
        let pairs = pair_nodes(recipes, pairing);
        let list_unpaired = |side: usize| {
            let nodes = recipes[side].nodes.iter();
            let unpaired =
                nodes.filter(|node| pairs.iter().all(|pair| pair[side].name != node.name));
            unpaired.map(|node| node.name.to_string()).collect()
        };
        Self {
            removed_nodes: list_unpaired(0),
            added_nodes: list_unpaired(1),
            ..Self::default()
        }
    }

    /// Adds the differences of keys, admin bundles and nodes.
    fn add_systems(&mut self, states: [&Preview<'_>; 2], pairing: Pairing) -> Result<(), AnyError> {
        let sources = states.map(Preview::source);
        let recipes = sources.map(|source| &source.request.project.recipe);
        self.notable.extend(compare_keys(sources));
        self.admin = AdminDiff::between(sources)?;
        self.nodes = compare_nodes(states, &pair_nodes(recipes, pairing))?;
        redact(&mut self.admin.outline, sources);
        for node in &mut self.nodes {
            redact(&mut node.deploy.outline, sources);
        }
        Ok(())
    }

    pub fn differs(&self) -> bool {
        let lists = [&self.added_nodes, &self.removed_nodes, &self.notable];
        lists.iter().any(|list| !list.is_empty())
            || self.unlocked.is_some()
            || !self.admin.files.is_empty()
            || self.nodes.iter().any(NodeDiff::differs)
    }
}

/// How the nodes of two states are paired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pairing {
    ByName,
    /// By name, and the remaining ones in their order. For two different clusters.
    ByNameOrOrder,
}

/// Without an `old` state, all nodes are new.
pub fn compare(
    old: Option<RecipeState>,
    new: RecipeState,
    pairing: Pairing,
    (resources, events): (&ResourceOptions, &Events),
) -> Result<ClusterDiff, AnyError> {
    let skipped = BTreeSet::from_iter(old.iter().chain([&new]).flat_map(list_unreadable));
    let options = PreviewOptions {
        skipped: &skipped,
        other_keys: None,
        resources,
        events,
    };
    let mut diff = match old {
        Some(old) => compare_states([old, new], pairing, options)?,
        None => describe_new_cluster(new, options)?,
    };
    diff.not_compared.extend(skipped);
    Ok(diff)
}

fn describe_new_cluster(
    state: RecipeState,
    options: PreviewOptions<'_>,
) -> Result<ClusterDiff, AnyError> {
    let request = PreviewRequest::for_node_layers(state, options)?.request;
    let nodes = request.project.recipe.nodes.iter();
    Ok(ClusterDiff {
        added_nodes: nodes.map(|node| node.name.to_string()).collect(),
        ..ClusterDiff::default()
    })
}

fn compare_states(
    [old, new]: [RecipeState; 2],
    pairing: Pairing,
    options: PreviewOptions<'_>,
) -> Result<ClusterDiff, AnyError> {
    let projects = [&old.project, &new.project];
    let mut diff = ClusterDiff::of_node_names(projects.map(|it| &it.recipe), pairing);
    if let Some(revision) = &old.revision {
        diff.not_compared.extend(revision.list_borrowed());
        let describe = |path| format!("{path} has changed, and a filter of git hides its content");
        diff.notable
            .extend(revision.list_changed_filtered().map(describe));
    }
    if let Some(mut unlocked) = UnlockedChanges::find(projects) {
        let new = PreviewRequest::for_node_layers(new, options)?;
        let obstacle = compare_node_layers(old, &new, &mut diff, options).err();
        unlocked.obstacle = obstacle.map(|error| format!("{error:#}"));
        unlocked.lines = unlocked.lines.iter().map(|it| new.redact(it)).collect();
        diff.unlocked = Some(unlocked);
        return Ok(diff);
    }
    // The new state comes first, because it puts own packages that are not in git into the store.
    let after = PreviewRequest::new(new, options)?;
    let before = preview_old(old.clone(), &after, options)?;
    let built = before.realise().map_err(|error| old.explain(error))?;
    let compared = diff.add_systems([&built, &after.realise()?], pairing);
    compared.map_err(|error| find_own_error(&built).map_or(error, |own| old.explain(own)))?;
    Ok(diff)
}

fn preview_old(
    old: RecipeState,
    new: &PreviewRequest,
    options: PreviewOptions<'_>,
) -> Result<PreviewRequest, AnyError> {
    let options = PreviewOptions {
        other_keys: Some(&new.keys),
        ..options
    };
    PreviewRequest::new(old.clone(), options).map_err(|error| old.explain(error))
}

/// Returns the error that a state has without the other one.
fn find_own_error(state: &Preview<'_>) -> Option<AnyError> {
    let mut nodes = state.source().request.project.recipe.nodes.iter();
    let of_node = nodes.find_map(|node| state.system(node).err());
    of_node.or_else(|| state.source().admin_bundle().err())
}

/// Composes the node layers of both states on the shared layers of the old one. That fails if the new files or
/// units need a package that is not locked.
fn compare_node_layers(
    old: RecipeState,
    new: &PreviewRequest,
    diff: &mut ClusterDiff,
    options: PreviewOptions<'_>,
) -> Result<(), AnyError> {
    let old = preview_old(old, new, options)?;
    let built = old.realise()?;
    diff.add_systems([&built, &built.with_node_layers_of(new)], Pairing::ByName)?;
    for node in &mut diff.nodes {
        node.packages.clear();
    }
    Ok(())
}

fn redact(outline: &mut ChangeOutline, [old, new]: [&PreviewRequest; 2]) {
    let sentences = outline.notable.iter();
    outline.notable = sentences.map(|it| old.redact(&new.redact(it))).collect();
}

fn pair_nodes<'a>([old, new]: [&'a Recipe; 2], pairing: Pairing) -> Vec<[&'a Node; 2]> {
    let find =
        |recipe: &'a Recipe, node: &Node| recipe.nodes.iter().find(|other| other.name == node.name);
    let mut spare = (old.nodes.iter())
        .filter(|node| pairing == Pairing::ByNameOrOrder && find(new, node).is_none());
    let pair = |node| Some([find(old, node).or_else(|| spare.next())?, node]);
    new.nodes.iter().filter_map(pair).collect()
}

fn compare_keys([old, new]: [&PreviewRequest; 2]) -> Vec<String> {
    let mut found = new.keys.describe_changes(&old.keys);
    if let [Some(old), Some(new)] = [old, new].map(|it| it.request.lock.secret.as_ref())
        && old != new
    {
        found.insert(
            0,
            "the cluster's secret differs, and so do the keys".to_owned(),
        );
    }
    found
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
        let systems = [states[0].system(nodes[0])?, states[1].system(nodes[1])?];
        let [before, after] = [0, 1].map(|side| BuiltSystem {
            source: states[side].source(),
            node: nodes[side],
            system: &systems[side],
        });
        let compose = |side: usize| states[side].masked_layer(nodes[side]).ok();
        let masked = MaskedPair::new(&compose);
        let mut files = describe_changes(
            FilePlace::Node,
            systems.each_ref().map(|it| &it.own),
            &masked,
        );
        files.extend(changes.describe(&masked));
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
            deploy: predict(before, after)?,
            packages: diff_versions(&old, &new),
            sizes: (size(contents[0]), size(contents[1])),
            files,
            settings: settings::compare(before, after),
            has_other_disk: key[0] != key[1],
        })
    };
    pairs.par_iter().zip(&keys).map(compare).collect()
}
