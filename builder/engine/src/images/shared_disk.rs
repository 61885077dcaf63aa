//! Disk content shared by nodes that run the same system: everything except the node layers.
//!
//! The content is identified by digests. It is read and hashed only when an output file needs it.

use crate::graph::StepHandle;
use crate::images::layout::{self, DiskLayout, LayerFile, SharedContent};
use crate::images::shared_layer::SharedLayer;
use crate::images::size::{check_budget, largest_budget, min_state_size};
use crate::images::stack::LayerStack;
use crate::plan::{BuildPlan, PlatformSteps};
use crate::project::Project;
use crate::realise::{Realisation, StepError};
use crate::steps::boot_files::{BootDigests, MakeBootFiles};
use imgbuild_base::{AccountIds, AnyError, ByteSize, Digest, Hasher, NodeName, Tree};
use imgbuild_cluster::budget::DiskBudget;
use imgbuild_formats::Library;
use imgbuild_pki::BootKeys;
use imgbuild_recipe::resolved::{Board, BootReserve, DiskSize, Firmware, Machine};
use imgbuild_system::BaseSystem;
use imgbuild_system::boot::signed;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub struct SharedDisk {
    pub nodes: Vec<NodeName>,
    /// The layers, lowest first.
    pub layers: Vec<SharedLayer>,
    /// Digest of the disk's inputs.
    pub key: Digest,
    /// A description of the Raspberry Pi models that the disk boots on.
    pub boards: Option<String>,
    pub(crate) stack: LayerStack,
    pub(super) boot_keys: Option<Arc<BootKeys>>,
    options: layout::LayoutOptions,
    budget: Option<DiskBudget>,
    boot: StepHandle<MakeBootFiles>,
    boot_digests: BootDigests,
    run: Arc<Realisation>,
    /// Read on first use.
    content: OnceLock<SharedContent>,
}

impl SharedDisk {
    /// Describes the disk for platform `number` of the plan. The platform's steps must have
    /// finished.
    pub(super) fn new(
        project: &Project,
        plan: &BuildPlan,
        (number, steps): (usize, &PlatformSteps),
        run: &Arc<Realisation>,
        boot_keys: Option<Arc<BootKeys>>,
    ) -> Result<Self, StepError> {
        let recipe = &project.recipe;
        let mut parts = Vec::new();
        for layer in &steps.content {
            parts.extend(run.part_outlines(&layer.step)?);
        }
        let stack = LayerStack::new(run.read_outline(&steps.outline)?, parts, &run.events)?;
        let mut nodes = recipe.nodes.iter();
        if let Some(node) = nodes.find(|node| plan.platform_of.get(&node.name) == Some(&number)) {
            stack.check(project, node, &|_| None)?;
        }
        let boot_digests = BootDigests::of(&run.step_result(&steps.boot)?).ok_or_else(|| {
            StepError::Incomplete {
                step: steps.boot.name().to_string(),
                what: "digest".to_owned(),
            }
        })?;
        let layers = steps
            .layers
            .iter()
            .map(|layer| run.shared_layer(steps.image.machine.arch, layer))
            .collect::<Result<Vec<_>, _>>()?;
        let options = layout::LayoutOptions {
            cluster: recipe.cluster.name.clone(),
            board: steps.image.machine.board,
            image: steps.image,
            least_state: min_state_size(
                recipe,
                steps.image,
                &steps.boot.work().args,
                steps.space_for_images,
            ),
            headroom: steps.image.boot_headroom(),
            epoch: plan.epoch,
        };
        let nodes = plan
            .platform_of
            .iter()
            .filter(|(_, platform)| **platform == number);
        Ok(Self {
            nodes: nodes.map(|(name, _)| name.clone()).collect(),
            key: disk_key(&options, &layers, boot_digests, boot_keys.as_deref()),
            boards: run.supported_boards(&steps.boot)?,
            boot_keys,
            layers,
            stack,
            options,
            budget: largest_budget(recipe, steps.image, &steps.boot.work().args),
            boot: steps.boot.clone(),
            boot_digests,
            run: Arc::clone(run),
            content: OnceLock::new(),
        })
    }

    pub const fn machine(&self) -> Machine {
        self.options.image.machine
    }

    /// Whether a clone of this disk can take its node layer from a configuration disk.
    pub fn can_be_template(&self) -> bool {
        self.machine().board == Board::Vm
            && self.boot_keys.is_none()
            && self.options.image.encrypt.is_off()
    }

    /// Returns the operating system's users, by name.
    pub fn users(&self) -> &BTreeMap<String, u32> {
        self.stack.below.users()
    }

    /// Returns the users and groups of the base layer.
    pub fn ids(&self) -> AccountIds {
        self.stack.ids()
    }

    /// Returns the base system. Unless this run has built it, it is composed again from the packages.
    pub(super) fn base_system(&self) -> Result<Arc<BaseSystem>, StepError> {
        self.run.base_system(&self.boot.work().base)
    }

    pub(super) const fn options(&self) -> &layout::LayoutOptions {
        &self.options
    }

    /// Returns a disk without a node layer, which is safe to publish. Adding a node layer under
    /// `layers/` on the boot partition completes it.
    ///
    /// # Errors
    /// Fails if the size in the recipe is too small or the content cannot be read.
    pub fn without_node(&self) -> Result<DiskLayout, AnyError> {
        self.lay_out(None, None)
    }

    /// Returns the disk with the node layer `own`. `size` overrides the size in the recipe.
    pub(super) fn lay_out(
        &self,
        own: Option<&LayerFile>,
        size: Option<ByteSize>,
    ) -> Result<DiskLayout, AnyError> {
        let mut options = self.options.clone();
        if let Some(size) = size {
            options.image.size = DiskSize::Exactly(size);
            options.least_state = ByteSize::bytes(0);
        }
        let disk = layout::lay_out_disk(&options, self.content()?, own)?;
        if let (Some(budget), Some(_), None) = (self.budget, own, size)
            && let Some(warning) = check_budget(budget, disk.image.size(), disk.state)
        {
            self.run.events.warn_once(warning);
        }
        Ok(disk)
    }

    /// Returns the disk's content, reading it on first use. Corrupt store objects are rebuilt,
    /// which can be slow, so the first call must not run on a rayon thread.
    ///
    /// # Errors
    /// Fails if an object can be neither read nor rebuilt.
    pub fn content(&self) -> Result<&SharedContent, StepError> {
        if let Some(content) = self.content.get() {
            return Ok(content);
        }
        let content = self.read_content()?;
        Ok(self.content.get_or_init(|| content))
    }

    fn read_content(&self) -> Result<SharedContent, StepError> {
        std::thread::scope(|scope| {
            let layers: Vec<_> = self
                .layers
                .iter()
                .map(|layer| scope.spawn(move || self.run.read_layer(layer)))
                .collect();
            let boot = self.run.boot_files(&self.boot)?;
            if boot.digest() != self.boot_digests.tree {
                let step = self.boot.name().to_string();
                return Err(StepError::Changed { step });
            }
            let loader = bios_loader_digest(&self.options, self.boot_digests)
                .map(|_| self.run.read_bios_loader(&self.boot))
                .transpose()?;
            let layers: Vec<LayerFile> = layers
                .into_iter()
                .map(|layer| match layer.join() {
                    Ok(layer) => layer,
                    Err(panic) => std::panic::resume_unwind(panic),
                })
                .collect::<Result<_, _>>()?;
            Ok(SharedContent {
                boot: self.sign_boot_files(boot, &layers)?,
                layers,
                loader,
            })
        })
    }

    fn sign_boot_files(&self, boot: Tree, layers: &[LayerFile]) -> Result<Tree, StepError> {
        let Some(keys) = &self.boot_keys else {
            return Ok(boot);
        };
        let layers: Vec<&[u8]> = layers.iter().map(|layer| &layer.body.bytes()[..]).collect();
        signed::sign_files(&boot, &layers, keys).map_err(StepError::Signing)
    }
}

/// Returns the digest of the BIOS boot loader, if the recipe enables it.
fn bios_loader_digest(options: &layout::LayoutOptions, boot: BootDigests) -> Option<Digest> {
    match options.image.firmware {
        Firmware::Hybrid => boot.loader,
        Firmware::Uefi => None,
    }
}

/// Hashes all of a disk's inputs, to detect whether an image is up to date. The compressor version
/// is included because other digests cover the content of node layers, but not their compressed
/// bytes.
fn disk_key(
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
    let reserve = match (image.boot_reserve, options.headroom.get()) {
        (BootReserve::Exactly(reserve), _) => reserve.get().to_string(),
        (_, 0) => "as much again, growable".to_owned(),
        (_, headroom) => format!("as much again and {headroom}, growable"),
    };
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
    if let Some(loader) = bios_loader_digest(options, boot) {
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
