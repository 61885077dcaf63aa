//! What the disks of nodes have in common that run the same system: all but the nodes' own layers.
//!
//! It is known by its digests. Its content is read, and hashed, only when something is written from it.

use crate::graph::StepHandle;
use crate::images::layout::{self, Disk, LayerFile, SharedContent};
use crate::images::size::least_state;
use crate::plan::{Plan, PlatformSteps};
use crate::realise::{Realisation, SharedLayer, StepError};
use crate::steps::boot_files::{BootDigests, MakeBootFiles};
use imgbuild_base::{AnyError, ByteSize, Digest, Hasher, NodeName, Tree};
use imgbuild_cluster::LowerLayers;
use imgbuild_formats::Library;
use imgbuild_pki::BootKeys;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{DiskSize, Firmware};
use imgbuild_system::boot::signed;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub struct SharedDisk {
    pub nodes: Vec<NodeName>,
    /// The layers, lowest first.
    pub layers: Vec<SharedLayer>,
    /// What the disk is made from, as a digest.
    pub key: Digest,
    /// The Raspberry Pi models that it boots, in words.
    pub boards: Option<String>,
    /// The base layer's paths, with the content that tells of users and units.
    pub(super) outline: Tree,
    /// The same in the form that node layers are made with.
    pub(super) below: LowerLayers,
    pub(super) boot_keys: Option<Arc<BootKeys>>,
    options: layout::LayoutOptions,
    boot: StepHandle<MakeBootFiles>,
    boot_digests: BootDigests,
    run: Arc<Realisation>,
    /// Once it was read.
    content: OnceLock<SharedContent>,
}

impl SharedDisk {
    /// Describes the disk of the plan's platform with this number, whose steps are done.
    pub(super) fn new(
        recipe: &Recipe,
        plan: &Plan,
        (number, steps): (usize, &PlatformSteps),
        run: &Arc<Realisation>,
        boot_keys: Option<Arc<BootKeys>>,
    ) -> Result<Self, StepError> {
        let outline = run.outline(&steps.outline)?;
        let boot_digests = BootDigests::of(&run.result(&steps.boot)?);
        let boot_digests = boot_digests.ok_or_else(|| StepError::Incomplete {
            step: steps.boot.name().to_string(),
            what: "digest",
        })?;
        let layers = steps
            .layers
            .iter()
            .map(|layer| run.shared_layer(plan.arch, layer))
            .collect::<Result<Vec<_>, _>>()?;
        let options = layout::LayoutOptions {
            cluster: recipe.cluster.name.clone(),
            board: recipe.image.board,
            image: steps.image,
            least_state: least_state(recipe, steps.image, &steps.boot.work().args),
            epoch: plan.epoch,
        };
        let nodes = plan.platform_of.iter();
        let nodes = nodes.filter(|(_, platform)| **platform == number);
        Ok(Self {
            nodes: nodes.map(|(name, _)| name.clone()).collect(),
            key: key(&options, &layers, boot_digests, boot_keys.as_deref()),
            boards: run.boards(&steps.boot)?,
            boot_keys,
            layers,
            below: LowerLayers::new(outline.clone())?,
            outline,
            options,
            boot: steps.boot.clone(),
            boot_digests,
            run: Arc::clone(run),
            content: OnceLock::new(),
        })
    }

    /// The users of the operating system, by name.
    pub fn users(&self) -> &BTreeMap<String, u32> {
        self.below.users()
    }

    /// A disk that lacks a node's layer: it can be published. A node's layer, put below
    /// `layers/` on the boot partition, completes it.
    ///
    /// # Errors
    /// When the recipe makes the disk too small, or its content cannot be read.
    pub fn without_node(&self) -> Result<Disk, AnyError> {
        layout::disk(&self.options, self.content()?, None)
    }

    /// The disk of the node with this layer; `size` replaces the recipe's.
    pub(super) fn with_node(
        &self,
        own: &LayerFile,
        size: Option<ByteSize>,
    ) -> Result<Disk, AnyError> {
        let mut options = self.options.clone();
        if let Some(size) = size {
            options.image.size = DiskSize::Exactly(size);
            options.least_state = ByteSize::bytes(0);
        }
        layout::disk(&options, self.content()?, Some(own))
    }

    /// Everything on the disk, which is read once. What is damaged in the store is made again, which may
    /// take long: the first call must not be on rayon's threads.
    ///
    /// # Errors
    /// When something cannot be read or made again.
    pub fn content(&self) -> Result<&SharedContent, StepError> {
        if let Some(content) = self.content.get() {
            return Ok(content);
        }
        let content = self.read()?;
        Ok(self.content.get_or_init(|| content))
    }

    fn read(&self) -> Result<SharedContent, StepError> {
        std::thread::scope(|scope| {
            let layers = self.layers.iter();
            let layers = layers.map(|layer| scope.spawn(move || self.run.layer(layer)));
            let layers: Vec<_> = layers.collect();
            let boot = self.run.boot_files(&self.boot)?;
            if boot.digest() != self.boot_digests.tree {
                let step = self.boot.name().to_string();
                return Err(StepError::Changed { step });
            }
            let loader = loader(&self.options, self.boot_digests);
            let loader = loader.map(|_| self.run.loader(&self.boot)).transpose()?;
            let layers = layers.into_iter().map(|layer| match layer.join() {
                Ok(layer) => layer,
                Err(panic) => std::panic::resume_unwind(panic),
            });
            let layers: Vec<LayerFile> = layers.collect::<Result<_, _>>()?;
            Ok(SharedContent {
                boot: self.signed(boot, &layers)?,
                layers,
                loader,
            })
        })
    }

    fn signed(&self, boot: Tree, layers: &[LayerFile]) -> Result<Tree, StepError> {
        let Some(keys) = &self.boot_keys else {
            return Ok(boot);
        };
        let layers: Vec<&[u8]> = layers.iter().map(|layer| &layer.body.bytes()[..]).collect();
        signed::files(&boot, &layers, keys).map_err(StepError::Signing)
    }
}

/// The digest of what a PC's BIOS starts, where the recipe wants it.
fn loader(options: &layout::LayoutOptions, boot: BootDigests) -> Option<Digest> {
    match options.image.firmware {
        Firmware::Hybrid => boot.loader,
        Firmware::Uefi => None,
    }
}

/// A digest of all that a disk is made from, for telling whether an image is still what it would
/// become. The compressor of nodes' layers belongs to it: their content is known by other digests, their
/// bytes by none.
fn key(
    options: &layout::LayoutOptions,
    layers: &[SharedLayer],
    boot: BootDigests,
    keys: Option<&BootKeys>,
) -> Digest {
    let image = options.image;
    let size = match image.size {
        DiskSize::Fit => "fit".to_owned(),
        DiskSize::Exactly(size) => size.get().to_string(),
        DiskSize::AtLeast(size) => format!("{} or {} free", size.get(), options.least_state.get()),
    };
    let reserve = image.boot_reserve.map_or_else(
        || "as much again".to_owned(),
        |reserve| reserve.get().to_string(),
    );
    let mut hasher = Hasher::new();
    hasher
        .field("imgbuild images 4")
        .field(options.cluster.as_str())
        .field(options.board.as_str())
        .field(size)
        .field(reserve)
        .field(options.epoch.to_string())
        .field(Library::Zstd.version())
        .field(boot.tree.as_bytes())
        .field(layers.len().to_string());
    for layer in layers {
        hasher.field(&layer.name).field(layer.digest.as_bytes());
    }
    if let Some(loader) = loader(options, boot) {
        hasher.field("loader").field(loader.as_bytes());
    }
    if let Some(keys) = keys {
        hasher
            .field("signed 1")
            .field(keys.certificate().der())
            .field(keys.platform_certificate().der());
    }
    hasher.finish()
}
