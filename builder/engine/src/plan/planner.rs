//! Turns a recipe and its lock into steps.

use super::content::{self, ContentLayer};
use super::digests::public_digests;
use super::error::PlanError;
use super::go::MAX_COST;
use super::input::PlanInput;
use super::programs;
use crate::graph::{StepGraph, StepHandle, StepInput};
use crate::lock::Debian;
use crate::lock::selection::required_features;
use crate::steps::base_layer::WriteBaseLayer;
use crate::steps::boot_files::MakeBootFiles;
use crate::steps::compose::ComposeBase;
use crate::steps::etcd::ProvideEtcd;
use crate::steps::etcd_layer::{EtcdContainer, WriteEtcdLayer};
use crate::steps::fetch::FetchPackage;
use crate::steps::layer::{LayerName, PlannedLayer};
use crate::steps::modules_layer::WriteModulesLayer;
use crate::steps::node::add_node_layer;
use crate::steps::squash::SquashSettings;
use crate::steps::unpack::UnpackPackage;
use bytes::Bytes;
use imgbuild_base::{ByteSize, Digest, PackageOrigin, Pocket};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_etcd::{container, debian};
use imgbuild_formats::squashfs::Level;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Encryption, EtcdSource, Machine, Node, NodeGroup, NodeImage};
use imgbuild_recipe::values::ModuleName;
use imgbuild_system::kmod::{self, ModulePatterns};
use imgbuild_system::packages::Feature;
use imgbuild_system::prune::{KeepRules, PruneOptions};
use imgbuild_system::{Overlays, PackageChoices};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The steps that build everything below the node layer for one platform. All nodes of a cluster
/// share a platform, unless some have a different machine, additional packages (a different base
/// layer), different kernel arguments (different boot files), or a different etcd, image size or
/// firmware.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlatformSteps {
    /// The shared layers, lowest first.
    pub layers: Vec<PlannedLayer>,
    /// The content layers among them.
    pub content: Vec<ContentLayer>,
    /// The step that stores the outline against which node layers are composed.
    pub outline: StepHandle<WriteBaseLayer>,
    /// The step that builds the board's boot files.
    pub boot: StepHandle<MakeBootFiles>,
    pub image: NodeImage,
    /// The estimated size of the imported container images.
    pub space_for_images: ByteSize,
}

impl PlatformSteps {
    /// Identifies the layers and the boot files, without building them.
    pub fn fingerprint(&self) -> Digest {
        let keys = self
            .layers
            .iter()
            .map(PlannedLayer::key)
            .chain([self.boot.key()]);
        Digest::of(String::from_iter(keys.map(|key| format!("{key}\n"))).as_bytes())
    }
}

/// The package with the Raspberry Pi firmware and device tree overlays.
const FIRMWARE: &str = "raspi-firmware";
/// Estimated cost of processing the whole base system, in bytes. Only the order of magnitude
/// matters.
const BASE_COST: u64 = 100 << 20;
/// Adds the steps of one machine to a graph.
pub(super) struct Planner<'a> {
    input: &'a PlanInput<'a>,
    machine: Machine,
    group: NodeGroup<'a>,
    debian: &'a Debian,
    overlays: Arc<Overlays>,
    keep: Arc<KeepRules>,
    keep_whole: Arc<KeepRules>,
    keep_of_kernel: Arc<KeepRules>,
    keep_of_firmware: Arc<KeepRules>,
    features: BTreeSet<Feature>,
    modules: Vec<ModuleName>,
    squash: SquashSettings,
    /// False if only overlay archives are built. They need no operating system, and run etcd as a
    /// unit instead of a pod.
    pub(super) has_disks: bool,
    /// By the package's digest: nodes may have different versions.
    unpacked: BTreeMap<Digest, StepHandle<UnpackPackage>>,
    pub(super) graph: &'a mut StepGraph,
}

impl<'a> Planner<'a> {
    pub(super) fn new(
        input: &'a PlanInput<'a>,
        machine: Machine,
        graph: &'a mut StepGraph,
    ) -> Result<Self, PlanError> {
        let recipe = input.recipe;
        let (group, debian) = (recipe.nodes_on(machine), input.lock.debian(machine));
        let overlays = Overlays::builtin();
        let modules = loaded_modules(machine, &group, &overlays)?;
        let mut wishes = PruneOptions {
            docs: group.bases().iter().any(|base| base.docs),
            modules: false,
            firmware: false,
        };
        let keep = KeepRules::for_base(&overlays, wishes)?;
        let mut nodes = group.nodes.iter();
        let keep_of_firmware = PruneOptions {
            firmware: nodes.any(|node| !node.system.config_txt.is_empty()),
            ..wishes
        };
        let keep_of_firmware = KeepRules::for_base(&overlays, keep_of_firmware)?;
        let keep_whole = KeepRules::for_requested(&overlays, wishes)?;
        let named = debian.whole.iter().map(ToString::to_string);
        let of_packages = ModulePatterns::new(&overlays, &named.collect())?;
        wishes.modules = !modules.is_empty()
            || !of_packages.is_empty()
            || has_foreign_kernel(recipe, debian)
            || recipe.image.is_physical(machine);
        let keep_of_kernel = KeepRules::for_base(&overlays, wishes)?;
        Ok(Self {
            input,
            machine,
            group,
            debian,
            keep: Arc::new(keep),
            keep_whole: Arc::new(keep_whole),
            keep_of_kernel: Arc::new(keep_of_kernel),
            keep_of_firmware: Arc::new(keep_of_firmware),
            features: required_features(recipe, machine),
            modules,
            squash: SquashSettings {
                index: true,
                level: Level::new(recipe.image.zstd_level).map_err(PlanError::Level)?,
                epoch: input.shared,
                verity: recipe.image.secure_boot.is_own(),
            },
            has_disks: input.formats.iter().any(|format| format.has_system()),
            overlays: Arc::new(overlays),
            unpacked: BTreeMap::new(),
            graph,
        })
    }

    /// Adds the steps that fetch and unpack the lock's packages.
    pub(super) fn plan_packages(&mut self) -> Vec<StepHandle<UnpackPackage>> {
        let mut planned = Vec::new();
        let debian = self.debian;
        let suffix = match self.machine {
            machine if machine == self.input.recipe.image.machine => String::new(),
            Machine { board, arch } => format!("@{board}-{arch}"),
        };
        for package in &debian.packages {
            if !self.has_disks && !self.is_etcd(package) {
                continue;
            }
            let (name, cost) = (package.name.to_string(), package.size.get());
            let subject = format!("{name}{suffix}");
            let fetch = FetchPackage {
                package: package.clone(),
            };
            // The files to keep are known only once the modules are selected.
            let is_device_firmware = self.features.contains(&Feature::Physical)
                && (name.starts_with("firmware-") || name.ends_with("-microcode"));
            let unpack = UnpackPackage {
                package: self.graph.add(&subject, cost, fetch),
                keep: Arc::clone(if is_kernel(&name) {
                    &self.keep_of_kernel
                } else if debian.whole.contains(&package.name) || is_device_firmware {
                    &self.keep_whole
                } else if name == FIRMWARE {
                    &self.keep_of_firmware
                } else {
                    &self.keep
                }),
            };
            let unpack = self.graph.add(&subject, cost, unpack);
            self.unpacked.insert(package.sha256, unpack.clone());
            planned.push(unpack);
        }
        planned
    }

    pub(super) fn plan_platform(
        &mut self,
        node: &Node,
        etcd_layer: Option<&PlannedLayer>,
    ) -> Result<PlatformSteps, PlanError> {
        let base = self.plan_base(node)?;
        let base_layer = self.base_layer(&base);
        let mut layers = vec![
            PlannedLayer::new(LayerName::BASE, base_layer.clone()),
            PlannedLayer::new(LayerName::MODULES, self.modules_layer(&base)),
        ];
        layers.extend(etcd_layer.cloned());
        let content = content::plan_layers(self.graph, self.input, node, &base_layer, self.squash)?;
        layers.extend(content.iter().map(ContentLayer::to_planned));
        // Generation 0 is stacked by file name, later generations and signed systems by this list.
        layers.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(PlatformSteps {
            layers,
            content,
            outline: base_layer,
            boot: self.plan_boot_files(node, &base),
            image: node.image,
            space_for_images: content::space_for_images(self.input, node),
        })
    }

    pub(super) fn plan_base(&mut self, node: &Node) -> Result<StepHandle<ComposeBase>, PlanError> {
        let Machine { board, arch } = self.machine;
        let packages: Vec<&LockedPackage> = self
            .debian
            .base_packages(&node.system.base)?
            .into_iter()
            .filter(|package| !self.is_etcd(package))
            .collect();
        let compose = ComposeBase {
            board,
            arch,
            epoch: self.input.shared,
            overlays: Arc::clone(&self.overlays),
            features: self.features.clone(),
            modules: self.modules.clone(),
            all_modules: self.group.has_all_modules(),
            choices: self.package_choices(node, &packages),
            known_problems: self.debian.problems.clone(),
            packages: packages
                .iter()
                .filter_map(|package| self.unpacked.get(&package.sha256).cloned())
                .collect(),
        };
        let subject = self.step_subject(arch.debian(), |other| self.has_same_base(other, node));
        Ok(self.graph.add(subject, BASE_COST, compose))
    }

    fn has_same_base(&self, one: &Node, other: &Node) -> bool {
        let ids = &self.input.lock.ids.packages;
        one.system.base == other.system.base && ids.for_node(&one.name) == ids.for_node(&other.name)
    }

    /// Returns the recipe's package settings for a node.
    fn package_choices(&self, node: &Node, packages: &[&LockedPackage]) -> PackageChoices {
        let base = &node.system.base;
        let whole = &self.debian.whole;
        let named = packages.iter().map(|package| &package.name);
        let answers = base.debconf.iter();
        PackageChoices {
            named: named
                .filter(|name| whole.contains(*name))
                .map(ToString::to_string)
                .collect(),
            third_party: packages
                .iter()
                .filter(|package| !matches!(package.origin(), PackageOrigin::Debian { .. }))
                .map(|package| package.name.to_string())
                .collect(),
            extended: packages
                .iter()
                .filter_map(|package| {
                    self.debian
                        .extended_scripts
                        .get(package.name.as_str())
                        .cloned()
                })
                .collect(),
            docs: base.docs,
            ids: self.input.lock.ids.packages.for_node(&node.name),
            answers: answers
                .map(|(question, answer)| (question.to_string(), answer.to_string()))
                .collect(),
            on_node: base.node_scripts.iter().map(ToString::to_string).collect(),
            skip: base
                .skipped_scripts
                .iter()
                .map(ToString::to_string)
                .collect(),
        }
    }

    fn base_layer(&mut self, base: &StepHandle<ComposeBase>) -> StepHandle<WriteBaseLayer> {
        let layer = WriteBaseLayer {
            base: base.clone(),
            squash: self.squash,
        };
        self.graph.add(base.name().subject(), BASE_COST, layer)
    }

    fn modules_layer(&mut self, base: &StepHandle<ComposeBase>) -> StepHandle<WriteModulesLayer> {
        let layer = WriteModulesLayer {
            base: base.clone(),
            squash: self.squash,
        };
        self.graph.add(base.name().subject(), BASE_COST, layer)
    }

    fn plan_boot_files(
        &mut self,
        node: &Node,
        base: &StepHandle<ComposeBase>,
    ) -> StepHandle<MakeBootFiles> {
        let args = node.system.kernel.args.iter();
        let encrypt = Some(node.image.encrypt)
            .filter(Encryption::is_on)
            .map(|how| format!("imgbuild.encrypt={}", how.as_str()));
        let boot = MakeBootFiles {
            base: base.clone(),
            args: args
                .map(|arg| arg.as_str().to_owned())
                .chain(encrypt)
                .collect(),
            serial_console: self.input.recipe.has_serial_console(node),
            config: node.system.config_txt.clone(),
            device_trees: self.device_trees(node),
        };
        let board = self.machine.board;
        let subject = self.step_subject(board.as_str(), |other| {
            self.has_same_base(other, node)
                && other.system.kernel.args == node.system.kernel.args
                && other.image.encrypt == node.image.encrypt
                && other.system.config_txt == node.system.config_txt
        });
        self.graph.add(subject, BASE_COST, boot)
    }

    /// Returns the user-supplied device tree overlays that a node's config.txt loads, by name.
    fn device_trees(&self, node: &Node) -> BTreeMap<String, Bytes> {
        node.system
            .config_txt
            .iter()
            .filter_map(|line| {
                let bytes = self.input.sources.get(&line.overlay_file()?)?;
                Some((line.overlay()?.to_owned(), bytes.clone()))
            })
            .collect()
    }

    /// Adds the step for a node's etcd layer, if it has one.
    pub(super) fn etcd_layer(&mut self, node: &Node) -> Result<Option<PlannedLayer>, PlanError> {
        let Some((source, bin_dir)) = node.etcd_binaries() else {
            return Ok(None);
        };
        let layer = WriteEtcdLayer {
            programs: self.plan_etcd_binaries(source)?,
            bin_dir: bin_dir.clone(),
            container: self.etcd_container(node)?,
            // Two versions of etcd share no blocks.
            squash: SquashSettings {
                index: false,
                ..self.squash
            },
        };
        let subject = self.step_subject(self.machine.arch.debian(), |other| {
            let run = |node: &Node| node.member().map(|member| member.etcd.run);
            (other.etcd_binaries(), run(other)) == (node.etcd_binaries(), run(node))
        });
        let step = self.graph.add(subject, BASE_COST, layer);
        Ok(Some(PlannedLayer::new(LayerName::ETCD, step)))
    }

    fn etcd_container(&self, node: &Node) -> Result<Option<EtcdContainer>, PlanError> {
        let member = node.member().filter(|_| self.has_disks);
        let image = member.and_then(|member| member.etcd.container_image());
        let Some(image) = image else {
            return Ok(None);
        };
        let pause = (self.debian.packages.iter())
            .find(|package| package.name.as_str() == container::PAUSE_PACKAGE)
            .and_then(|package| self.unpacked.get(&package.sha256));
        Ok(Some(EtcdContainer {
            image: image.parse()?,
            pause: match pause {
                Some(pause) => pause.clone(),
                None => {
                    let packages = self.debian.packages.len();
                    return Err(PlanError::NoPause { packages });
                }
            },
        }))
    }

    fn plan_etcd_binaries(
        &mut self,
        source: EtcdSource,
    ) -> Result<StepHandle<ProvideEtcd>, PlanError> {
        let arch = self.machine.arch;
        let programs = match self.input.lock.etcd(source)? {
            Some(etcd) => programs::provide(self.graph, etcd, arch)?,
            None => {
                let packages = self
                    .debian
                    .packages
                    .iter()
                    .filter(|package| self.is_etcd(package));
                ProvideEtcd::Debian {
                    packages: packages
                        .filter_map(|package| self.unpacked.get(&package.sha256).cloned())
                        .collect(),
                    arch,
                }
            }
        };
        let subject = format!("{}-{}", source.as_str(), arch.debian());
        let subject = self.step_subject(&subject, |other| {
            other.etcd_binaries().is_some_and(|(own, _)| own == source)
        });
        Ok(self.graph.add(subject, MAX_COST, programs))
    }

    /// Adds the step for a node layer, described by the node's settings and the digests of the
    /// files that it references. Files that are not world-readable on the node are omitted, because
    /// a digest could be used to confirm a guess of their content.
    pub(super) fn node_layer(&mut self, node: &Node) -> Result<StepInput, PlanError> {
        let read = public_digests(self.input.sources, self.input.recipe, node);
        let describe = |source| PlanError::Describe {
            node: node.name.clone(),
            source,
        };
        let sources = if read.is_empty() {
            None
        } else {
            Some(serde_json::to_string(&read).map_err(describe)?)
        };
        let resolved = serde_json::to_string(node).map_err(describe)?;
        let sources = sources.as_deref();

        Ok(add_node_layer(self.graph, &node.name, &resolved, sources))
    }

    /// Whether a package is etcd itself, which has its own layer.
    fn is_etcd(&self, package: &LockedPackage) -> bool {
        debian::PACKAGES.contains(&package.name.as_str())
            && self.group.etcd_sources().contains(&EtcdSource::Debian)
    }

    /// Returns the subject of a step shared by several nodes: `plain`, suffixed with the name of
    /// the first node that uses the step unless that is the cluster's first node.
    fn step_subject(&self, plain: &str, has_it: impl Fn(&Node) -> bool) -> String {
        let nodes = &self.input.recipe.nodes;
        match nodes
            .iter()
            .position(|node| node.machine() == self.machine && has_it(node))
        {
            None | Some(0) => plain.to_owned(),
            Some(at) => format!("{plain}-{}", nodes[at].name),
        }
    }
}

/// Whether a package contains a kernel or its modules.
fn is_kernel(package: &str) -> bool {
    let holds = ["linux-image-", "linux-modules-"];
    holds.iter().any(|start| package.starts_with(start))
}

/// Whether a kernel comes from outside the Debian release. Its drivers may depend on modules that
/// prune.txt drops.
fn has_foreign_kernel(recipe: &Recipe, debian: &Debian) -> bool {
    debian
        .packages
        .iter()
        .filter(|package| is_kernel(package.name.as_str()))
        .any(|package| match package.origin() {
            PackageOrigin::Debian { release, pocket } => {
                release != recipe.image.suite.as_str() || pocket == Pocket::Backports
            }
            PackageOrigin::Repository(_) | PackageOrigin::Local => true,
        })
}

/// Returns the modules loaded by any node of a machine. Each of its base layers includes all of them.
fn loaded_modules(
    machine: Machine,
    group: &NodeGroup<'_>,
    overlays: &Overlays,
) -> Result<Vec<ModuleName>, PlanError> {
    let mut modules = BTreeSet::new();
    let of_board = kmod::wanted_modules(overlays, machine.board, &BTreeSet::new())?;
    for node in &group.nodes {
        let kernel = &node.system.kernel;
        let is_needed = |name: &&ModuleName| {
            of_board
                .iter()
                .filter(|one| one.stage == kmod::LoadStage::Early)
                .into_iter()
                .any(|one| one.name == name.as_str())
        };
        if let Some(module) = kernel.blacklist.iter().find(is_needed) {
            return Err(PlanError::Blacklisted {
                node: node.name.clone(),
                module: module.clone(),
            });
        }
        modules.extend(kernel.modules.iter().cloned());
    }
    Ok(modules.into_iter().collect())
}
