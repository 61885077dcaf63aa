//! Downloads files pinned by digest in the lock: Debian packages and upstream's etcd archives.

use crate::graph::{Facts, Kind, ResultStorage, SharedStep, Step, StepHandle, StoredAs};
use crate::realise::StepError;
use crate::realise::fetching::{LARGEST_ARCHIVE, fetch_one};
use crate::realise::realisation::{FixedOutput, Realisation};
use imgbuild_base::{Arch, Digest, PackageOrigin, Pocket};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_etcd::ReleaseLock;
use imgbuild_fetch::mirrors::Archive;
use imgbuild_fetch::{FetchError, FetchItem, ItemError, Length};
use imgbuild_store::VerifiedObject;

/// The kind shared by all downloads, since a file is identified by its digest alone.
pub(super) const FETCH: Kind = Kind {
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
    const KIND: Kind = FETCH;

    fn describe(&self, facts: &mut Facts) {
        facts.digest("sha256", self.package.sha256);
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

/// Returns the package that a step downloads, if any. Packages are fetched in one batch while other
/// steps run.
pub fn package_of(step: &dyn SharedStep) -> Option<&LockedPackage> {
    let fetch: &FetchPackage = step.work().downcast_ref()?;
    Some(&fetch.package)
}

impl FixedOutput for FetchPackage {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        Ok((self.package.sha256, Some(self.package.size.get())))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let package = &step.work().package;
        let fetched = fetch_one(&run.resources.fetcher, run.store(), item(package, run)?);
        fetched.map_err(|error| failed(error, std::iter::once(package)))
    }
}

fn what(package: &LockedPackage) -> String {
    format!("{} {}", package.name, package.version)
}

/// Converts a download error, detecting packages that were removed from a third-party repository.
/// `packages` lists all requested packages.
pub(crate) fn failed<'p>(
    error: FetchError,
    mut packages: impl Iterator<Item = &'p LockedPackage>,
) -> StepError {
    let FetchError::Items(errors) = &error else {
        return error.into();
    };
    let missing = |package: &&LockedPackage| {
        let what = what(package);
        matches!(package.origin(), PackageOrigin::Repository(_))
            && errors
                .iter()
                .any(|one| matches!(one, ItemError::Failed { what: failed, .. } if *failed == what))
    };
    match packages.find(missing).filter(|_| error.is_missing()) {
        Some(package) => StepError::Deleted {
            repository: package.suite.to_string(),
            package: package.name.to_string(),
            source: error,
        },
        None => error.into(),
    }
}

/// Returns the download request for a package.
pub(crate) fn item(package: &LockedPackage, run: &Realisation) -> Result<FetchItem, StepError> {
    let (repository, archive) = match package.origin() {
        PackageOrigin::Repository(name) => (run.resources.repositories.get(name), Archive::Main),
        PackageOrigin::Debian {
            pocket: Pocket::Security,
            ..
        } => (None, Archive::Security),
        PackageOrigin::Debian { .. } | PackageOrigin::Local => (None, Archive::Main),
    };
    let path = package.path.as_str();
    Ok(FetchItem {
        what: what(package),
        candidates: match repository {
            Some(base) => vec![base.join(path)?],
            None => {
                if !run.resources.has_mirror(archive) {
                    run.resources.note_snapshot_use(archive, &run.events);
                }
                run.resources.debian(archive, path)?
            }
        },
        digest: package.sha256,
        length: Length::Exactly(package.size.get()),
    })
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
    const KIND: Kind = Kind {
        doing: ("fetching etcd's release", "fetching {}"),
        ..FETCH
    };

    fn describe(&self, facts: &mut Facts) {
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
        self.file(step)
    }
}
