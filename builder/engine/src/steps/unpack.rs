//! Unpacks a Debian package, omitting files that no image needs.

use super::fetch::FetchPackage;
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind};
use crate::realise::StepError;
use crate::realise::realisation::{Realisation, StepProducts, StoredStep};
use imgbuild_base::Epoch;
use imgbuild_debian::deb::{self, UnpackedDeb};
use imgbuild_store::VerifiedObject;
use imgbuild_system::ComposeError;
use imgbuild_system::prune::KeepRules;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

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
        // 2: manifest and bodies are one object. 3: includes maintainer scripts.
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
        let next = AtomicUsize::new(0);
        let read = || -> Result<(), StepError> {
            while let Some(step) = steps.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.read_package(step)?;
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            let threads: Vec<_> = (0..self.resources.jobs.get().min(steps.len()))
                .map(|_| scope.spawn(read))
                .collect();
            threads
                .into_iter()
                .try_for_each(|thread| match thread.join() {
                    Ok(read) => read,
                    Err(panic) => std::panic::resume_unwind(panic),
                })
        })?;
        steps.iter().map(|step| self.read_package(step)).collect()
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
