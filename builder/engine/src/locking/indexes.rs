//! Fetches the current signed releases and indexes of the Debian archive from the first mirror that
//! passes verification.

use super::error::{InReleaseError, LockingError};
use crate::resources::Resources;
use imgbuild_base::{Arch, Epoch, Events, with_causes};
use imgbuild_debian::index::{Index, PackageIndexError, VerifiedIndex};
use imgbuild_debian::lock::{Component, SuiteName};
use imgbuild_debian::release::{DebianRelease, IndexRef, Keyring, verify_inrelease};
use imgbuild_fetch::mirrors::{Archive, MirrorOrigin};
use imgbuild_fetch::{FetchError, FetchItem, Fetcher, Length, Location, LocationError};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::ArchiveComponent;

/// The size limit of an InRelease file, in bytes.
const MAX_INRELEASE: u64 = 4 << 20;

/// Settings for fetching and verifying indexes.
pub(super) struct IndexSource<'a> {
    pub(super) recipe: &'a Recipe,
    /// Suites to skip.
    pub(super) skip: &'a [String],
    /// Keys trusted to sign the archive.
    pub(super) keyring: &'a Keyring,
    pub(super) resources: &'a Resources,
    /// The time at which signatures must be valid.
    pub(super) now: Epoch,
    pub(super) events: &'a Events,
}

/// The verified indexes of the archive.
pub(super) struct Indexes {
    verified: Vec<VerifiedIndex>,
    /// Date of the newest release.
    pub(super) newest: Epoch,
    pub(super) suites: Vec<SuiteName>,
}

impl Indexes {
    pub(super) fn parse(&self) -> Result<Vec<Index<'_>>, PackageIndexError> {
        self.verified.iter().map(VerifiedIndex::parse).collect()
    }
}

impl IndexSource<'_> {
    /// Fetches the indexes of `components` in every suite.
    pub(super) fn indexes(&self, components: &[ArchiveComponent]) -> Result<Indexes, LockingError> {
        self.indexes_for(self.recipe.image.arch, components)
    }

    /// Like [`Self::indexes`], for an architecture other than the recipe's.
    pub(super) fn indexes_for(
        &self,
        arch: Arch,
        components: &[ArchiveComponent],
    ) -> Result<Indexes, LockingError> {
        let mut all = Indexes {
            verified: Vec::new(),
            newest: Epoch::ZERO,
            suites: Vec::new(),
        };
        for (suite, archive) in suites(self.recipe)? {
            if self.skip.iter().any(|skipped| skipped == suite.as_str()) {
                let text = format!("skipping {suite}: its newer packages are not used");
                self.events.warn(text);
                continue;
            }
            all.suites.push(suite.clone());
            let release = self.release(&suite, archive)?;
            all.newest = all.newest.max(release.date().unwrap_or(Epoch::ZERO));
            for component in components {
                let component: Component = component.as_str().parse()?;
                let (index, others) = release.index(&component, arch)?;
                let places = |index: &IndexRef| {
                    let paths = index.paths().map(|path| format!("dists/{suite}/{path}"));
                    self.resources
                        .debian_any(archive, &paths.collect::<Vec<_>>())
                };
                let fetcher = &self.resources.fetcher;
                all.verified
                    .push(fetch_index(fetcher, &index, &others, places)?);
            }
        }
        Ok(all)
    }

    /// Fetches a suite's release from the first mirror whose copy passes verification.
    fn release(&self, suite: &SuiteName, archive: Archive) -> Result<DebianRelease, LockingError> {
        let mut tries: Vec<(Location, InReleaseError)> = Vec::new();
        let mirrors = &self.resources.mirrors;
        for mirror in mirrors.iter().filter(|mirror| mirror.archive == archive) {
            let candidate = mirror.base.join(&format!("dists/{suite}/InRelease"))?;
            let is_snapshot = mirror.origin == MirrorOrigin::Snapshot;
            if is_snapshot && tries.is_empty() {
                self.resources.note_snapshot_use(archive, self.events);
            }
            match self.verified_release(&candidate, suite) {
                Ok(release) => {
                    if is_snapshot {
                        self.report_fallback(archive, &tries);
                    }
                    return Ok(release);
                }
                Err(error) => tries.push((candidate, error)),
            }
        }
        let suite = suite.clone();
        Err(LockingError::NoRelease { suite, tries })
    }

    /// Reports why the snapshot archive was used instead of the mirrors.
    fn report_fallback(&self, archive: Archive, tries: &[(Location, InReleaseError)]) {
        for (place, error) in tries {
            match error {
                // Most mirrors do not carry the security archive, and its URL was only a guess.
                InReleaseError::Fetch(error)
                    if archive == Archive::Security && error.is_missing() => {}
                InReleaseError::Fetch(error) => self.events.warn(with_causes(error)),
                InReleaseError::Release(error) => {
                    self.events.warn(format!("skipping {place}: {error}"))
                }
            }
        }
        self.resources.note_snapshot_use(archive, self.events);
    }

    fn verified_release(
        &self,
        place: &Location,
        suite: &SuiteName,
    ) -> Result<DebianRelease, InReleaseError> {
        let what = format!("the release of {suite}");
        let places = std::slice::from_ref(place);
        let fetcher = &self.resources.fetcher;
        let (bytes, _) = fetcher.get_unpinned(&what, places, MAX_INRELEASE)?;
        let verified =
            bytes.verify(|bytes| verify_inrelease(&bytes, self.keyring, self.now, suite));
        Ok(verified?)
    }
}

/// Fetches the smallest variant of an index, falling back to `others` if no mirror has it.
pub(super) fn fetch_index(
    fetcher: &Fetcher,
    smallest: &IndexRef,
    others: &[IndexRef],
    places: impl Fn(&IndexRef) -> Result<Vec<Location>, LocationError>,
) -> Result<VerifiedIndex, LockingError> {
    let fetch = |index: &IndexRef| -> Result<_, LocationError> {
        Ok(fetcher.fetch_bytes(vec![FetchItem {
            what: format!("the index of {}/{}", index.suite, index.component),
            candidates: places(index)?,
            digest: index.sha256,
            length: Length::Exactly(index.size.get()),
        }]))
    };
    let mut form = smallest;
    let mut fetched = fetch(form)?;
    for other in others {
        if !fetched.as_ref().is_err_and(FetchError::is_missing) {
            break;
        }
        let again = fetch(other)?;
        if again.is_ok() {
            (form, fetched) = (other, again);
        }
    }
    let bytes = fetched.map_err(|source| LockingError::FetchIndex {
        suite: form.suite.clone(),
        source,
    })?;
    Ok(form.verify(&bytes[0])?)
}

/// Returns the suites that a recipe's packages come from, each with its archive.
fn suites(recipe: &Recipe) -> Result<Vec<(SuiteName, Archive)>, LockingError> {
    let suite = recipe.image.suite.as_str();
    let from_backports = recipe.bases().iter().any(|base| {
        !base.backports.is_empty() || base.versions.values().any(|one| one.is_backport())
    });
    let backports = (recipe.image.suite.backports().to_owned(), Archive::Main);
    let usual = [
        (suite.to_owned(), Archive::Main),
        (format!("{suite}-updates"), Archive::Main),
        (format!("{suite}-security"), Archive::Security),
    ];
    usual
        .into_iter()
        .chain(from_backports.then_some(backports))
        .map(|(name, archive)| Ok((name.parse()?, archive)))
        .collect()
}
