//! Unpacks a Debian package, omitting files that no image needs.

use super::fetch::FetchPackage;
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use crate::threads;
use imgbuild_base::Epoch;
use imgbuild_debian::deb::{self, UnpackedDeb};
use imgbuild_store::VerifiedObject;
use imgbuild_system::ComposeError;
use imgbuild_system::prune::KeepRules;
use std::sync::Arc;

/// Output name of the unpacked package.
const PACKAGE: &str = "package";

/// Unpacks a Debian package, omitting files that no image needs.
#[derive(Debug)]
pub struct UnpackPackage {
    pub package: StepHandle<FetchPackage>,
    pub keep: Arc<KeepRules>,
}

impl Step for UnpackPackage {
    const KIND: StepKind = StepKind {
        name: "unpack",
        version: 3,
        doing: ("unpacking packages", "unpacking {}"),
        kept: ResultStorage::Store,
        // Unpacked packages are larger than the originals.
        is_shared: false,
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts
            .inputs("package", [self.package.as_input()])
            .digest("keep", self.keep.digest());
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        // Decode it now, since composing needs it in memory.
        run.read_package(step).map(drop)
    }
}

impl StoredStep for UnpackPackage {
    type Inputs = VerifiedObject;

    fn inputs(&self, run: &Realisation) -> Result<VerifiedObject, StepError> {
        run.pinned_file(&self.package)
    }

    fn make(&self, file: VerifiedObject, run: &Realisation) -> Result<StepProducts, StepError> {
        let judge = self.keep.filter().map_err(ComposeError::from)?;
        // Run on the pool that compresses layers, which would otherwise compete for this CPU, since
        // most of a build waits for the kernel package. Fewer threads also retain less freed
        // memory.
        let package = rayon::scope(|_| deb::unpack(file.bytes(), &|path| judge.is_unpacked(path)))?;
        let object = run.store_parts(&[&package.encode_manifest(), package.pack()])?;
        Ok(StepProducts::default().with_object(PACKAGE, &object))
    }
}

impl Realisation {
    pub(crate) fn read_package(
        &self,
        step: &StepHandle<UnpackPackage>,
    ) -> Result<Arc<UnpackedDeb>, StepError> {
        self.packages.get_or_make(step.key(), || {
            let object = self.read_output(step, PACKAGE)?;
            Ok(Arc::new(UnpackedDeb::decode(object.bytes())?))
        })
    }

    /// Returns the unpacked packages, reading them on `jobs` threads. For packages already in the
    /// store, the only work is hashing.
    pub(crate) fn read_packages(
        &self,
        steps: &[StepHandle<UnpackPackage>],
    ) -> Result<Vec<Arc<UnpackedDeb>>, StepError> {
        let jobs = self.resources.jobs.get();
        threads::try_map(steps, jobs, |step| self.read_package(step))
    }
}

/// Returns the timestamp of the newest package.
pub(crate) fn newest_timestamp<'p>(packages: impl IntoIterator<Item = &'p UnpackedDeb>) -> Epoch {
    packages
        .into_iter()
        .map(UnpackedDeb::newest)
        .max()
        .unwrap_or(Epoch::ZERO)
}
