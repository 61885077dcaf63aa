//! Writes the etcd layer.

use super::etcd::{LICENCES, ProvideEtcd};
use super::squash::{LAYER, SquashSettings};
use super::unpack::{UnpackPackage, newest_timestamp};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use bytes::Bytes;
use imgbuild_base::{Epoch, Meta, TreePath};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_etcd::{EtcdBinaries, container};
use imgbuild_formats::oci::ImageReference;
use std::sync::Arc;

/// Writes a layer with the etcd binaries.
#[derive(Debug)]
pub struct WriteEtcdLayer {
    pub programs: StepHandle<ProvideEtcd>,
    /// Directory of the binaries on a node.
    pub bin_dir: TreePath,
    /// Set if etcd runs in a container.
    pub container: Option<EtcdContainer>,
    pub squash: SquashSettings,
}

/// An etcd container image.
#[derive(Debug)]
pub struct EtcdContainer {
    pub image: ImageReference,
    /// The package that provides the pod's pause binary.
    pub pause: StepHandle<UnpackPackage>,
}

impl Step for WriteEtcdLayer {
    const KIND: StepKind = StepKind {
        name: "etcd-layer",
        version: 5,
        doing: ("writing the etcd layer", "writing the etcd layer for {}"),
        kept: ResultStorage::Store,
        is_shared: true,
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts
            .inputs("programs", [self.programs.as_input()])
            .text("bin-dir", &self.bin_dir);
        if let Some(EtcdContainer { image, pause }) = &self.container {
            facts
                .text("container", image)
                .inputs("pause", [pause.as_input()]);
        }
        self.squash.describe(facts);
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.step_result(step).map(drop)
    }
}

/// The inputs of an etcd layer.
pub(crate) struct LayerInputs {
    binaries: Arc<EtcdBinaries>,
    /// Empty unless the binaries are Debian's.
    packages: Vec<Arc<UnpackedDeb>>,
    /// Only for binaries that imgbuild has compiled.
    module_licences: Option<Bytes>,
    container: Option<(ImageReference, Arc<UnpackedDeb>)>,
    epoch: Epoch,
}

impl StoredStep for WriteEtcdLayer {
    type Inputs = LayerInputs;

    fn inputs(&self, run: &Realisation) -> Result<Self::Inputs, StepError> {
        let container = match &self.container {
            Some(EtcdContainer { image, pause }) => Some((image.clone(), run.read_package(pause)?)),
            None => None,
        };
        let binaries = run.read_etcd_binaries(&self.programs)?;
        let packages = match self.programs.work() {
            ProvideEtcd::Debian { packages, .. } => run.read_packages(packages)?,
            _ => Vec::new(),
        };
        let module_licences = match self.programs.work() {
            ProvideEtcd::Build { .. } => {
                Some(run.read_output(&self.programs, LICENCES)?.bytes().clone())
            }
            _ => None,
        };
        let epoch = match self.squash.epoch {
            Some(epoch) => epoch,
            None if packages.is_empty() => binaries.newest_commit_time(),
            None => newest_timestamp(packages.iter().map(Arc::as_ref)),
        };
        Ok(LayerInputs {
            binaries,
            packages,
            module_licences,
            container,
            epoch,
        })
    }

    fn make(&self, inputs: LayerInputs, run: &Realisation) -> Result<StepProducts, StepError> {
        let LayerInputs {
            binaries,
            packages,
            module_licences,
            container,
            epoch,
        } = inputs;
        let mut tree = binaries.layer_tree(&self.bin_dir, epoch)?;
        for (path, text) in list_licences(&packages, module_licences) {
            tree.put_file(path, Meta::root(0o644, epoch), text);
        }
        if let Some((image, pause)) = container {
            let pause = pause
                .tree()
                .file(container::PAUSE_PROGRAM)
                .cloned()
                .ok_or(StepError::NoPauseProgram)?;
            tree.merge(container::build_store(&binaries, &pause, image, epoch)?)?;
        }
        let layer = run.write_squashfs(&tree, self.squash)?;
        Ok(StepProducts::default().with_object(LAYER, &layer))
    }
}

/// Returns etcd's licence, which is the unchanged Apache License 2.0, those of its `modules`, and the
/// packages' copyright files.
fn list_licences(packages: &[Arc<UnpackedDeb>], modules: Option<Bytes>) -> Vec<(TreePath, Bytes)> {
    let path =
        |name| TreePath::new(&format!("usr/share/doc/imgbuild/{name}")).expect("the path is valid");
    let mut files = vec![(
        path("etcd-LICENSE"),
        include_str!("../../../../LICENSE-APACHE").into(),
    )];
    files.extend(modules.map(|text| (path("etcd-modules-LICENSE"), text)));
    for tree in packages.iter().map(|package| package.tree()) {
        for (path, _) in tree.iter().filter(|(path, _)| path.name() == "copyright") {
            files.extend(
                tree.file(path.as_str())
                    .map(|text| (path.clone(), text.clone())),
            );
        }
    }
    files
}
