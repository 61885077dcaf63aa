//! Unpacks a Debian package and leaves out what no image needs.

use super::fetch::FetchPackage;
use crate::graph::{Facts, Kind, ResultStorage, Step, StepHandle};
use crate::realise::StepError;
use crate::realise::realisation::{Products, Realisation, StoredStep};
use imgbuild_base::Epoch;
use imgbuild_debian::deb::{self, UnpackedDeb};
use imgbuild_store::VerifiedObject;
use imgbuild_system::ComposeError;
use imgbuild_system::prune::Keep;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The name of an unpacked package among the step's objects.
const PACKAGE: &str = "package";

/// Unpacks a Debian package and leaves out what no image needs.
#[derive(Debug)]
pub struct UnpackPackage {
    pub package: StepHandle<FetchPackage>,
    pub keep: Arc<Keep>,
}

impl Step for UnpackPackage {
    const KIND: Kind = Kind {
        name: "unpack",
        // 2: manifest and bodies are one object. 3: with maintainer scripts.
        version: 3,
        doing: ("unpacking packages", "unpacking {}"),
        kept: ResultStorage::Store,
        // An unpacked package is larger than the package.
        is_shared: false,
    };

    fn describe(&self, facts: &mut Facts) {
        facts
            .inputs("package", [self.package.input()])
            .digest("keep", self.keep.digest());
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        // Decoded: composing wants it in memory.
        run.package(step).map(drop)
    }
}

impl StoredStep for UnpackPackage {
    type Inputs = VerifiedObject;

    fn inputs(&self, run: &Realisation) -> Result<VerifiedObject, StepError> {
        run.file(&self.package)
    }

    fn make(&self, file: VerifiedObject, run: &Realisation) -> Result<Products, StepError> {
        let judge = self.keep.judge().map_err(ComposeError::from)?;
        // On a thread of the pool that compresses layers, which would otherwise compete for its processor: most
        // of a build waits for the kernel's package. Fewer threads also keep less freed memory.
        let package = rayon::scope(|_| deb::unpack(file.bytes(), &|path| judge.is_unpacked(path)))?;
        let object = run.put(&[&package.encode_manifest(), package.pack()])?;
        Ok(Products::default().object(PACKAGE, &object))
    }
}

impl Realisation {
    pub(crate) fn package(
        &self,
        step: &StepHandle<UnpackPackage>,
    ) -> Result<Arc<UnpackedDeb>, StepError> {
        self.packages.get_or_make(step.key(), || {
            let object = self.object(step, PACKAGE)?;
            Ok(Arc::new(UnpackedDeb::decode(object.bytes())?))
        })
    }

    /// Packages, unpacked. They are read on as many threads as work at once: hashing them is
    /// all there is to do when they are in the store.
    pub(crate) fn packages(
        &self,
        steps: &[StepHandle<UnpackPackage>],
    ) -> Result<Vec<Arc<UnpackedDeb>>, StepError> {
        let next = AtomicUsize::new(0);
        let read = || -> Result<(), StepError> {
            while let Some(step) = steps.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.package(step)?;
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
        steps.iter().map(|step| self.package(step)).collect()
    }
}

/// The time of the newest package.
pub(crate) fn newest<'p>(packages: impl IntoIterator<Item = &'p UnpackedDeb>) -> Epoch {
    let times = packages.into_iter().map(UnpackedDeb::newest);
    times.max().unwrap_or(Epoch::ZERO)
}
