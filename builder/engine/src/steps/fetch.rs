//! Downloads files pinned by digest in the lock: Debian packages and upstream's etcd archives.

use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind, StoredAs};
use crate::realise::StepError;
use crate::realise::fetching::{LARGEST_ARCHIVE, fetch_one};
use crate::realise::package_download::{explain_fetch_error, fetch_item};
use crate::realise::realisation::{FixedOutput, Realisation};
use imgbuild_base::{Arch, Digest};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_etcd::ReleaseLock;
use imgbuild_fetch::{FetchItem, Length};
use imgbuild_store::VerifiedObject;

/// The kind shared by all downloads, since a file is identified by its digest alone.
pub(super) const FETCH: StepKind = StepKind {
    name: "fetch",
    version: 1,
    doing: ("fetching packages", "fetching {}"),
    kept: ResultStorage::Store,
    is_shared: false,
};

/// Downloads a Debian package.
#[derive(Debug)]
pub struct FetchPackage {
    pub package: LockedPackage,
}

impl Step for FetchPackage {
    const KIND: StepKind = FETCH;

    fn describe(&self, facts: &mut StepFacts) {
        facts.digest("sha256", self.package.sha256);
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn package(&self) -> Option<&LockedPackage> {
        Some(&self.package)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

impl FixedOutput for FetchPackage {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        Ok((self.package.sha256, Some(self.package.size.get())))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let package = &step.work().package;
        let fetched = fetch_one(
            &run.resources.fetcher,
            run.store(),
            fetch_item(package, run)?,
        );
        fetched.map_err(|error| explain_fetch_error(error, std::iter::once(package)))
    }
}

/// Downloads an upstream etcd release archive.
#[derive(Debug)]
pub struct FetchRelease {
    pub lock: ReleaseLock,
    pub arch: Arch,
    /// The archive's digest, from the lock.
    pub sha256: Digest,
}

impl Step for FetchRelease {
    const KIND: StepKind = StepKind {
        doing: ("fetching etcd's release", "fetching {}"),
        ..FETCH
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts.digest("sha256", self.sha256);
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

impl FixedOutput for FetchRelease {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        Ok((self.sha256, None))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let name = step.name().subject().to_owned();
        let urls = run.resources.etcd.urls(step.work().lock.version, &name);
        let candidates = urls.iter().map(|url| url.parse());
        let item = FetchItem {
            candidates: candidates.collect::<Result<_, _>>()?,
            what: name,
            digest: step.work().sha256,
            length: Length::AtMost(LARGEST_ARCHIVE),
        };
        fetch_one(&run.resources.fetcher, run.store(), item).map_err(StepError::FetchRelease)
    }
}

impl Realisation {
    pub(crate) fn release_archive(
        &self,
        step: &StepHandle<FetchRelease>,
    ) -> Result<VerifiedObject, StepError> {
        self.pinned_file(step)
    }
}
