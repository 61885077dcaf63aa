//! Predicts a deploy from two builds, without a node.

use super::changes::{NodeChanges, UntrustedCa, changed_layers};
use super::node_files::{LayerComparison, is_metadata};
use crate::node::LayerEntries;
use crate::stage::{ChangeOutline, DeployEffect, RebootCause, RebootReason, UnitAction};
use imgbuild_base::{Digest, Tree};
use imgbuild_cluster::{CONFIG_TXT, config};
use imgbuild_engine::images::layout::SharedContent;
use imgbuild_formats::boot_partition::{INITRAMFS, KERNEL, PI_COMMAND_LINE, VM_COMMAND_LINE};
use imgbuild_recipe::resolved::Node;
use std::collections::{BTreeMap, BTreeSet};

/// The system of one node.
#[derive(Clone, Copy)]
pub(crate) struct BuiltSystem<'a> {
    pub(crate) node: &'a Node,
    pub(crate) shared: &'a SharedContent,
    pub(crate) own: &'a Tree,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeployPrediction {
    pub effect: DeployEffect,
    pub outline: ChangeOutline,
    pub units: BTreeMap<String, UnitAction>,
    pub reboot_causes: Vec<RebootCause>,
    /// The changed paths that only describe other files.
    pub metadata: BTreeSet<String>,
}

/// Returns what a deploy of `new` does to a node that runs `old`.
pub(crate) fn predict(old: BuiltSystem<'_>, new: BuiltSystem<'_>) -> DeployPrediction {
    let mut changes = NodeChanges::new(DeployEffect::Certificates);
    let digests = |system: BuiltSystem<'_>| -> Vec<Digest> {
        system
            .shared
            .layers
            .iter()
            .map(|layer| layer.body.digest())
            .collect()
    };
    let mut boot_files = [KERNEL, INITRAMFS, PI_COMMAND_LINE, VM_COMMAND_LINE].into_iter();
    let has_other_kernel =
        boot_files.any(|path| old.shared.boot.file(path) != new.shared.boot.file(path));
    let kernel = has_other_kernel.then(|| "kernel".to_owned());
    for change in (kernel.into_iter()).chain(changed_layers(
        &digests(old),
        &digests(new),
        &new.shared.layers,
    )) {
        changes.require_reboot(RebootReason::Image, Some(change));
    }
    let members = new.node.member().into_iter();
    let settings = members
        .flat_map(|member| config::startup_files(member.etcd))
        .collect();
    let before = LayerEntries::from_tree(old.own);
    let layers = LayerComparison::new(&before, new.own, &settings);
    let mut obstacles = Vec::new();
    if changes.add_trust(&layers) == Err(UntrustedCa) {
        obstacles.push("only `renew --ca` can replace the CA, in several steps");
    }
    changes.add_node_layer(&layers, false);
    if changes.files.contains(CONFIG_TXT) {
        obstacles.push("config.txt changes, which needs `flash --keep-state`");
    }
    if old.node.machine() != new.node.machine() {
        obstacles.push("the board or architecture changes, which needs a new disk");
    }
    if old.node.address != new.node.address {
        obstacles.push("the address changes, which needs `deploy --move`");
    }
    (changes.outline.notable).extend(obstacles.into_iter().map(str::to_owned));
    let is_same = changes.files.is_empty() && changes.effect == DeployEffect::Certificates;
    DeployPrediction {
        effect: if is_same {
            DeployEffect::Nothing
        } else {
            changes.effect
        },
        units: changes.affected_units(),
        metadata: changes
            .files
            .into_iter()
            .filter(|path| is_metadata(path))
            .collect(),
        reboot_causes: changes.reboot_causes.into_iter().collect(),
        outline: changes.outline,
    }
}
