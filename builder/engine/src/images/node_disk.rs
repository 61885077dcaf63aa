//! A node's disk: the node layer, which holds its keys, on top of the shared layers.
//!
//! The disk is kept in memory and is only ever written to the output directory.

use crate::images::layout::{DiskLayout, LayerFile};
use crate::images::node_layer::{self, NodeLayerError};
use crate::images::shared_disk::SharedDisk;
use crate::project::Project;
use crate::realise::StepError;
use imgbuild_base::{AccountIds, AnyError, Digest, Failure, Hasher, IdTable, NodeName, Tree};
use imgbuild_cluster::{Composer, config};
use imgbuild_formats::bmap::{self, RangeDigests};
use imgbuild_formats::boot_partition::NODE_LAYER_PREFIX;
use imgbuild_formats::disk::{self, DiskImage, PrefixDigest};
use imgbuild_formats::install_plan::{InstallPlan, OldData};
use imgbuild_pki::{BootKeys, ClusterSecret, KeyLabel};
use imgbuild_recipe::resolved::{Encryption, ImageFormat, Node};
use imgbuild_system::{BaseSystem, Drivers};
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub struct NodeDisk<'a> {
    pub node: &'a Node,
    /// The file name of the node layer.
    pub(super) layer_name: String,
    /// Packed on first use, which a build that changes nothing never makes.
    layer: OnceLock<LayerFile>,
    /// Content of the node layer.
    tree: Tree,
    /// Digest of the disk's inputs, keyed with the cluster secret.
    pub(crate) key: Digest,
    pub(super) shared: Arc<SharedDisk>,
    /// Assembled on first use.
    disk: OnceLock<DiskLayout>,
    digest: OnceLock<Digest>,
    block_map: OnceLock<String>,
}

/// The system that a node runs, as stored on its boot partition.
#[derive(Clone, Debug)]
pub struct NodeSystem {
    pub node: NodeName,
    pub boot: Tree,
    /// The keys that signed the system, or `None` if Debian signed it.
    pub boot_keys: Option<Arc<BootKeys>>,
    pub encrypt: Encryption,
    /// The layers, lowest first, ending with the node layer.
    pub layers: Vec<LayerFile>,
    /// Content of the node layer.
    pub own: Tree,
    /// Files in the node layer that are read only by etcd, and only at startup.
    pub settings: BTreeSet<String>,
    /// Operating system users, by name.
    pub users: BTreeMap<String, u32>,
    pub groups: IdTable,
}

impl NodeSystem {
    /// `layer` is the node layer, whose content is `own`.
    pub(crate) fn new(
        node: &Node,
        shared: &SharedDisk,
        own: Tree,
        layer: LayerFile,
    ) -> Result<Self, StepError> {
        let content = shared.content()?;
        // A layer defines either all users or none.
        let mut users = shared.users().clone();
        users.extend(imgbuild_cluster::read_users(&own));
        Ok(Self {
            node: node.name.clone(),
            boot: content.boot.clone(),
            boot_keys: shared.boot_keys.clone(),
            encrypt: node.image.encrypt,
            layers: content.layers.iter().cloned().chain([layer]).collect(),
            settings: match node.member() {
                Some(member) => config::startup_files(member.etcd).collect(),
                None => BTreeSet::new(),
            },
            groups: shared.ids().overlaid(&AccountIds::of(&own)).groups,
            users,
            own,
        })
    }
}

impl<'a> NodeDisk<'a> {
    /// Composes the node layer. The rest of the disk is not read yet.
    pub(super) fn new(
        project: &Project,
        node: &'a Node,
        shared: &Arc<SharedDisk>,
        composer: &Composer<'_>,
        secret: &ClusterSecret,
    ) -> Result<Self, NodeLayerError> {
        let tree = shared
            .stack
            .node_layer(project, composer, node, &|_| None)?;
        let seal = composer.keyed_digest(&tree);
        let name = format!("{NODE_LAYER_PREFIX}{}-{}.squashfs", node.name, seal.short());
        let mut key = Hasher::new();
        key.field(shared.key.as_bytes())
            .field(node.name.as_str())
            .field(seal.as_bytes());
        Ok(Self {
            node,
            layer_name: name,
            layer: OnceLock::new(),
            tree,
            key: secret.keyed_digest(&KeyLabel::new(["disk"]), key.finish().as_bytes()),
            shared: Arc::clone(shared),
            disk: OnceLock::new(),
            digest: OnceLock::new(),
            block_map: OnceLock::new(),
        })
    }

    /// Returns the node layer, packing it on first use.
    pub fn layer(&self) -> Result<&LayerFile, StepError> {
        if let Some(layer) = self.layer.get() {
            return Ok(layer);
        }
        let (epoch, keys) = (self.shared.options().epoch, &self.shared.boot_keys);
        let name = self.layer_name.clone();
        let layer = node_layer::pack_layer(name, &self.tree, epoch, keys.as_deref())?;
        Ok(self.layer.get_or_init(|| layer))
    }

    /// Returns the disk, assembling it on first use. See [`SharedDisk::content`].
    ///
    /// # Errors
    /// Fails if the size in the recipe is too small or the content cannot be read.
    pub fn disk(&self) -> Result<&DiskLayout, AnyError> {
        if let Some(disk) = self.disk.get() {
            return Ok(disk);
        }
        let disk = self.shared.lay_out(Some(self.layer()?), None)?;
        Ok(self.disk.get_or_init(|| disk))
    }

    /// Returns the SHA-256 of the raw disk. When hashing several disks, call [`hash_disks`] first.
    pub(super) fn digest(&self) -> Result<Digest, AnyError> {
        let disk = self.disk()?;
        Ok(*self.digest.get_or_init(|| disk.image.digest()))
    }

    /// Describes the disk for the script that installs it.
    pub fn install_plan(&self) -> Result<InstallPlan<'_>, AnyError> {
        let name = format!("{}/{}", self.shared.options().cluster, self.node.name);
        let old_data = if self.node.image.encrypt.is_on() {
            OldData::Erase
        } else {
            OldData::Leave
        };
        let disks = self.node.system.disks.iter();
        let selectors = disks.filter_map(|disk| Some(disk.selector.as_ref()?.as_str()));
        InstallPlan::new(&self.disk()?.image, &name, old_data)
            .map(|plan| plan.spare_disks(selectors))
            .map_err(|error| Failure::Other.error(error))
    }

    /// Returns the drivers of the node's kernel.
    pub fn drivers(&self) -> Result<Drivers, StepError> {
        Ok(Drivers::of(&*self.base_system()?))
    }

    pub(super) fn base_system(&self) -> Result<Arc<BaseSystem>, StepError> {
        self.shared.base_system()
    }

    /// See [`SharedDisk::content`].
    pub(crate) fn read_shared_content(&self) -> Result<(), StepError> {
        self.shared.content().map(drop)
    }

    /// Returns the board's boot files.
    pub(super) fn boot_files(&self) -> Result<&Tree, StepError> {
        Ok(&self.shared.content()?.boot)
    }

    /// Returns the system that the node runs.
    ///
    /// # Errors
    /// Fails if the content cannot be read.
    pub fn system(&self) -> Result<NodeSystem, StepError> {
        NodeSystem::new(
            self.node,
            &self.shared,
            self.tree.clone(),
            self.layer()?.clone(),
        )
    }

    /// Returns the key of this disk's file in `format`. `version` distinguishes revisions of the
    /// writer.
    pub(super) fn key_of(&self, format: ImageFormat, version: &str) -> Digest {
        let mut hasher = Hasher::new();
        hasher
            .field(format.as_str())
            .field(version)
            .field(self.key.as_bytes());
        hasher.finish()
    }
}

/// Returns the disks whose machines support `format`.
pub(super) fn disks_for_format<'d, 'a>(
    disks: &'d [NodeDisk<'a>],
    format: ImageFormat,
) -> Vec<&'d NodeDisk<'a>> {
    disks
        .iter()
        .filter(|disk| format.is_for(disk.node.machine()))
        .collect()
}

/// Assembles the disks that need to be written. Shared content is read from the store once, and
/// only here, so up-to-date files cause no reads.
pub(super) fn read_disks<'a>(disks: &[&'a NodeDisk<'_>]) -> Result<Vec<&'a DiskLayout>, AnyError> {
    for one in disks {
        one.read_shared_content()?;
    }
    disks.par_iter().map(|one| one.disk()).collect()
}

/// Hashes all remaining disks in one batch, since they share most of their content. Returns the
/// hasher state after the shared prefix, for reuse in the next build.
pub(super) fn hash_disks(
    disks: &[&NodeDisk<'_>],
    head: Option<&PrefixDigest>,
) -> Result<Option<PrefixDigest>, AnyError> {
    let missing: Vec<_> = disks
        .iter()
        .copied()
        .filter(|one| one.digest.get().is_none())
        .collect();
    let images: Vec<_> = read_disks(&missing)?
        .into_iter()
        .map(|disk| (&disk.image, disk.own))
        .collect();
    let (digests, head) = disk::digests(&images, head);
    for (one, digest) in missing.iter().zip(digests) {
        one.digest.get_or_init(|| digest);
    }
    Ok(head)
}

/// Returns each disk's block map. The maps are computed once, in one batch, since the disks share
/// most of their content. If this call computed them, it also returns the checksums to cache for
/// the next build.
pub(super) fn block_maps<'a>(
    disks: &[&'a NodeDisk<'_>],
    ranges: &RangeDigests,
) -> Result<(Vec<&'a str>, Option<RangeDigests>), AnyError> {
    let known = disks.iter().map(|one| Some(one.block_map.get()?.as_str()));
    if let Some(maps) = known.collect() {
        return Ok((maps, None));
    }
    let images: Vec<&DiskImage> = read_disks(disks)?
        .into_iter()
        .map(|disk| &disk.image)
        .collect();
    let (maps, ranges) = bmap::maps_reusing(&images, ranges);
    let maps = disks
        .iter()
        .zip(maps)
        .map(|(one, map)| one.block_map.get_or_init(|| map).as_str())
        .collect();
    Ok((maps, Some(ranges)))
}
