//! Builds a board's boot files: kernel, initramfs and firmware.

use super::compose::ComposeBase;
use super::compressors;
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::packed_tree;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use bytes::Bytes;
use imgbuild_base::{Digest, Tree};
use imgbuild_formats::grub::GrubLoader;
use imgbuild_recipe::values::ConfigLine;
use imgbuild_store::StepResult;
use imgbuild_system::packages::Feature;
use imgbuild_system::{BaseSystem, boot};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Output name of the packed boot files.
const BOOT: &str = "boot";

/// Output name of the BIOS boot loader, which only some boot steps produce.
const LOADER: &str = "loader";

/// Name of the value that holds the digest of the boot file tree.
const BOOT_TREE: &str = "tree";

/// Key of the step value that describes the supported Raspberry Pi models.
const BOARDS: &str = "boards";

/// Builds a board's boot files. The board, the built-in files and the timestamp are taken from the
/// base step.
#[derive(Debug)]
pub struct MakeBootFiles {
    /// Source of the kernel and firmware.
    pub base: StepHandle<ComposeBase>,
    /// Additional kernel command line arguments.
    pub args: Vec<String>,
    /// Whether the first serial port is a kernel console.
    pub serial_console: bool,
    /// Additional lines for a Raspberry Pi's config.txt.
    pub config: Vec<ConfigLine>,
    /// User-supplied device tree overlays that `config` loads, by name.
    pub device_trees: BTreeMap<String, Bytes>,
}

impl Step for MakeBootFiles {
    const KIND: StepKind = StepKind {
        name: "boot",
        version: 6,
        doing: ("building the boot files", "building the boot files for {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts
            .inputs("base", [self.base.as_input()])
            .list("args", &self.args)
            .list("compressors", compressors::boot_files_versions());
        if !self.serial_console {
            facts.text("serial-console", false);
        }
        if !self.config.is_empty() {
            let trees = self
                .device_trees
                .iter()
                .map(|(name, bytes)| format!("{name} {}", Digest::of(bytes)));
            facts
                .list("config", &self.config)
                .list("device-trees", trees);
        }
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

impl StoredStep for MakeBootFiles {
    type Inputs = Arc<BaseSystem>;

    fn inputs(&self, run: &Realisation) -> Result<Arc<BaseSystem>, StepError> {
        run.base_system(&self.base)
    }

    fn make(&self, base: Arc<BaseSystem>, run: &Realisation) -> Result<StepProducts, StepError> {
        let system = self.base.work();
        let boot = boot::build(
            &base,
            &boot::BootOptions {
                board: system.board,
                arch: system.arch,
                epoch: system.epoch.unwrap_or(base.kernel.time),
                overlays: &system.overlays,
                command_line: &self.args,
                config: &self.config,
                device_trees: &self.device_trees,
                bios: system.features.contains(&Feature::Bios),
                serial_console: self.serial_console,
            },
        )?;
        let packed = run.store_parts(&[&packed_tree::encode(&boot.files)?])?;
        let mut products = StepProducts::default()
            .with_object(BOOT, &packed)
            .with_value(BOOT_TREE, boot.files.digest());
        if let Some(boards) = boot::PiBoards::from_boot_files(&boot.files) {
            products = products.with_value(BOARDS, boards);
        }
        Ok(match &boot.loader {
            Some(loader) => products.with_object(LOADER, &run.store_parts(&[&loader.to_bytes()])?),
            None => products,
        })
    }
}

/// Digests that identify the boot files without reading them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BootDigests {
    pub(crate) tree: Digest,
    /// Digest of the BIOS boot loader, if the step built one.
    pub(crate) loader: Option<Digest>,
}

impl BootDigests {
    /// Extracts the digests from a stored result. Returns `None` if it was built by an imgbuild
    /// version that did not record them.
    pub(crate) fn of(result: &StepResult) -> Option<Self> {
        let loader = result.outputs.get(LOADER);
        Some(Self {
            tree: result.values.get(BOOT_TREE)?.parse().ok()?,
            loader: loader.map(|output| output.digest),
        })
    }
}

impl Realisation {
    /// Reads a board's boot files.
    pub(crate) fn boot_files(&self, step: &StepHandle<MakeBootFiles>) -> Result<Tree, StepError> {
        let object = self.read_output(step, BOOT)?;
        Ok(packed_tree::decode(object.bytes())?)
    }

    /// Returns a description of the Raspberry Pi models that the boot files support.
    pub(crate) fn supported_boards(
        &self,
        step: &StepHandle<MakeBootFiles>,
    ) -> Result<Option<String>, StepError> {
        Ok(self.step_result(step)?.values.get(BOARDS).cloned())
    }

    pub(crate) fn read_bios_loader(
        &self,
        step: &StepHandle<MakeBootFiles>,
    ) -> Result<GrubLoader, StepError> {
        let object = self.read_output(step, LOADER)?;
        Ok(GrubLoader::from_bytes(object.bytes())?)
    }
}
