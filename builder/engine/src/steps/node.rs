//! Per-node steps: the node layer, disk image and archive. Their results contain keys or are user
//! output, so they never enter the store. `images` builds them directly, and the graph only
//! displays them.

use super::boot_files::MakeBootFiles;
use crate::graph::{ResultStorage, StepFacts, StepGraph, StepHandle, StepInput, StepKind};
use crate::steps::layer::PlannedLayer;
use imgbuild_base::{NodeName, credentials};

/// Builds a node layer in memory.
pub const NODE_LAYER: StepKind = StepKind {
    name: "node-layer",
    version: 3,
    doing: ("building node layers", "building the layer of {}"),
    kept: ResultStorage::Memory,
    is_shared: false,
};

/// Writes a node's disk image to the output directory.
pub const DISK: StepKind = StepKind {
    name: "disk",
    version: 1,
    doing: ("writing images", "writing the image of {}"),
    kept: ResultStorage::Output,
    is_shared: false,
};

/// Writes a node's overlay archive to the output directory.
pub const OVERLAY: StepKind = StepKind {
    name: "overlay",
    version: 1,
    doing: ("writing archives", "writing the archive of {}"),
    kept: ResultStorage::Output,
    is_shared: false,
};

/// Adds the step for a node layer. `resolved` is the resolved node as JSON. `sources` holds the
/// digests of any files that the recipe references, also as JSON.
pub(crate) fn add_node_layer(
    graph: &mut StepGraph,
    node: &NodeName,
    resolved: &str,
    sources: Option<&str>,
) -> StepInput {
    let mut facts = StepFacts::default();
    // Facts are written to build.json, and the node has the URLs of its downloads.
    facts.text("node", credentials::remove(resolved));
    if let Some(sources) = sources {
        facts.text("sources", sources);
    }
    graph.add_for_node(NODE_LAYER, node, facts)
}

/// Adds a node's disk image.
pub(crate) fn add_disk(
    graph: &mut StepGraph,
    node: &NodeName,
    layers: &[PlannedLayer],
    boot: &StepHandle<MakeBootFiles>,
    node_layer: &StepInput,
) {
    let mut facts = StepFacts::default();
    facts
        .inputs("layers", layers.iter().map(PlannedLayer::as_input))
        .inputs("boot", [boot.as_input()])
        .inputs("node-layer", [node_layer.clone()]);
    graph.add_for_node(DISK, node, facts);
}

/// Adds a node's overlay archive.
pub(crate) fn add_overlay(
    graph: &mut StepGraph,
    node: &NodeName,
    etcd_layer: Option<&PlannedLayer>,
    node_layer: &StepInput,
) {
    let mut facts = StepFacts::default();
    facts
        .inputs("etcd-layer", etcd_layer.map(PlannedLayer::as_input))
        .inputs("node-layer", [node_layer.clone()]);
    graph.add_for_node(OVERLAY, node, facts);
}
