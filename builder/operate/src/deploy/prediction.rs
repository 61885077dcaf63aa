//! Predicts a deploy without a node, from the facts that one would report if it ran the old build.

use super::facts::{NewSystem, NodeFacts};
use super::forecast::forecast;
use super::node_files::is_metadata;
use super::{NewGeneration, Obstacle, etcd_location};
use crate::api::EndpointStatus;
use crate::drift::running_etcd::find_locked_version;
use crate::node::{
    BootSelector, DiskState, EtcdDisk, Generation, LayerEntries, NodeDisk, NodeState,
    PROTOCOL_VERSION, StoredFile,
};
use crate::stage::{ChangeOutline, DeployEffect, RebootCause, UnitAction};
use imgbuild_base::{AnyError, Digest};
use imgbuild_cluster::directories;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::preview::{PreviewRequest, stand_in_secret};
use imgbuild_formats::boot_partition::KERNEL;
use imgbuild_recipe::resolved::{Board, Node};
use std::collections::{BTreeMap, BTreeSet};

/// The system of one node.
#[derive(Clone, Copy)]
pub(crate) struct BuiltSystem<'a> {
    pub(crate) source: &'a PreviewRequest,
    pub(crate) node: &'a Node,
    pub(crate) system: &'a NodeSystem,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeployPrediction {
    /// The effect once there is no obstacle.
    pub effect: DeployEffect,
    pub obstacles: Vec<Obstacle>,
    pub outline: ChangeOutline,
    pub units: BTreeMap<String, UnitAction>,
    pub reboot_causes: Vec<RebootCause>,
    /// The changed paths that only describe other files.
    pub metadata: BTreeSet<String>,
}

/// Returns what a deploy of `new` does to a node that runs `old`.
pub(crate) fn predict(
    old: BuiltSystem<'_>,
    new: BuiltSystem<'_>,
) -> Result<DeployPrediction, AnyError> {
    let (state, etcd) = (describe_node(old)?, describe_etcd(old));
    let facts = NodeFacts {
        state: &state,
        read_layer: &|_| Ok(LayerEntries::from_tree(&old.system.own)),
        address: Some(old.node.address),
        etcd: etcd.as_ref(),
        served_until: None,
        is_listed: Some(old.node.member().is_some()),
    };
    let system = NewSystem {
        request: &new.source.request,
        node: new.node,
        system: new.system,
        secret: &stand_in_secret(),
        signer: new.source.keys.signer,
    };
    let found = forecast(facts, system)?;
    let mut changes = found.changes;
    (changes.outline.notable).extend(etcd_location::describe_removed_disk(new.node, &state));
    let metadata = changes.files.iter().filter(|path| is_metadata(path));
    Ok(DeployPrediction {
        effect: changes.effect,
        obstacles: found.obstacles,
        units: changes.affected_units(),
        metadata: metadata.cloned().collect(),
        reboot_causes: changes.reboot_causes.into_iter().collect(),
        outline: changes.outline,
    })
}

fn describe_node(built: BuiltSystem<'_>) -> Result<NodeState, AnyError> {
    let (node, system, times) = (built.node, built.system, built.source.request.times);
    let kernel = system.boot.file(KERNEL).map(|bytes| StoredFile {
        digest: Digest::of(bytes),
        size: bytes.len() as u64,
    });
    let data_disks = node.system.disks.iter().map(|disk| NodeDisk {
        name: disk.name.to_string(),
        path: disk.path.absolute(),
        state: DiskState::Mounted,
        is_encrypted: system.encrypt.is_on(),
        usage: None,
    });
    let groups = system.groups.iter().map(|(name, id)| (name.to_owned(), id));
    let mut state = NodeState {
        protocol: PROTOCOL_VERSION,
        arch: Some(node.machine().arch),
        loader: match node.machine().board {
            Board::RaspberryPi => BootSelector::Firmware,
            Board::Vm => BootSelector::SystemdBoot,
        },
        files: BTreeMap::from_iter(kernel.map(|file| (KERNEL.to_owned(), file))),
        users: system.users.clone(),
        groups: groups.collect(),
        certificates_from: Some(times.certificates),
        packages_locked: Some(times.now),
        data_disks: data_disks.collect(),
        ..NodeState::default()
    };
    state.protection.encryption = system.encrypt;
    state.protection.signer = built.source.keys.signer;
    let dirs = node
        .member()
        .into_iter()
        .flat_map(|it| directories(it.etcd));
    state.space.disks.extend(dirs.map(|dir| EtcdDisk {
        dir: dir.absolute(),
        ..EtcdDisk::default()
    }));
    let files = NewGeneration::from_system(system, &state)?
        .parts
        .into_iter();
    let generation = Generation {
        parts: files.map(|it| (it.role, it.digest, it.path)).collect(),
        ..Generation::default()
    };
    state.generations.insert(state.running, generation);
    Ok(state)
}

fn describe_etcd(built: BuiltSystem<'_>) -> Option<EndpointStatus> {
    built.node.member()?;
    let mut status = EndpointStatus::default();
    status.version = find_locked_version(built.node, &built.source.request.lock)?.to_string();
    Some(status)
}
