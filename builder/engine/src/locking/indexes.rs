//! Fetches the current signed releases and indexes of the Debian archive from the first mirror that
//! passes verification.

use super::error::{InReleaseError, LockingError};
use crate::resources::Resources;
use imgbuild_base::{Arch, Epoch, Events, with_causes};
use imgbuild_debian::index::{Index, PackageIndexError, VerifiedIndex};
use imgbuild_debian::lock::{Component, SuiteName};
use imgbuild_debian::release::{
    DebianRelease, DebianReleaseError, IndexRef, Keyring, verify_inrelease,
};
use imgbuild_fetch::mirrors::{self, Archive, Mirror, MirrorOrigin};
use imgbuild_fetch::{FetchError, FetchItem, Length, Location, LocationError};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::ArchiveComponent;
use imgbuild_store::ExpectedObject;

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

/// The current signed releases of a recipe's suites. They cover all architectures.
pub(super) struct SuiteReleases {
    all: Vec<((SuiteName, Archive), DebianRelease)>,
    /// The mirrors that are not known to be out of date.
    mirrors: Vec<Mirror>,
}

impl SuiteReleases {
    /// Returns the date of the newest release.
    pub(super) fn newest_date(&self) -> Epoch {
        let dates = self.all.iter().filter_map(|(_, release)| release.date());
        dates.max().unwrap_or(Epoch::ZERO)
    }

    pub(super) fn suites(&self) -> Vec<SuiteName> {
        self.all
            .iter()
            .map(|((suite, _), _)| suite.clone())
            .collect()
    }
}

/// The verified indexes of the archive for one architecture.
pub(super) struct ArchiveIndexes {
    verified: Vec<VerifiedIndex>,
}

impl ArchiveIndexes {
    pub(super) fn parse(&self) -> Result<Vec<Index<'_>>, PackageIndexError> {
        self.verified.iter().map(VerifiedIndex::parse).collect()
    }
}

/// The state of the search for one suite's release.
struct ReleaseSearch<'a> {
    suite: &'a SuiteName,
    archive: Archive,
    found: Option<DebianRelease>,
    tries: Vec<(Location, InReleaseError)>,
}

impl IndexSource<'_> {
    pub(super) fn current_releases(&self) -> Result<SuiteReleases, LockingError> {
        let mut suites = recipe_suites(self.recipe)?;
        suites.retain(|(suite, _)| {
            let is_skipped = self.skip.iter().any(|skipped| skipped == suite.as_str());
            if is_skipped {
                let text = format!("skipping {suite}: its newer packages are not used");
                self.events.warn(text);
            }
            !is_skipped
        });
        let (releases, mirrors) = self.fetch_releases(&suites)?;
        let all = suites.into_iter().zip(releases).collect();
        Ok(SuiteReleases { all, mirrors })
    }

    /// Fetches the indexes of `components` in every suite.
    pub(super) fn fetch_indexes(
        &self,
        releases: &SuiteReleases,
        arch: Arch,
        components: &[ArchiveComponent],
    ) -> Result<ArchiveIndexes, LockingError> {
        let mut all = ArchiveIndexes {
            verified: Vec::new(),
        };
        for ((suite, archive), release) in &releases.all {
            for component in components {
                let component: Component = component.as_str().parse()?;
                let (index, others) = release.index(&component, arch)?;
                let places = |index: &IndexRef| {
                    let paths = index.paths().map(|path| format!("dists/{suite}/{path}"));
                    let paths: Vec<String> = paths.collect();
                    mirrors::candidates(
                        &releases.mirrors,
                        *archive,
                        paths.iter().map(String::as_str),
                    )
                };
                all.verified
                    .push(fetch_index(self.resources, &index, &others, places)?);
            }
        }
        Ok(all)
    }

    /// Fetches each suite's release from the first mirror whose copy passes verification. Also
    /// returns the mirrors that are not known to be out of date.
    fn fetch_releases(
        &self,
        suites: &[(SuiteName, Archive)],
    ) -> Result<(Vec<DebianRelease>, Vec<Mirror>), LockingError> {
        let mut searches: Vec<ReleaseSearch<'_>> = suites
            .iter()
            .map(|(suite, archive)| ReleaseSearch {
                suite,
                archive: *archive,
                found: None,
                tries: Vec::new(),
            })
            .collect();
        let mut current = Vec::new();
        for mirror in self.resources.mirrors.iter() {
            if self.search_mirror(mirror, &mut searches)? {
                current.push(mirror.clone());
            }
        }
        let mut releases = Vec::new();
        let mut missing = Vec::new();
        for search in searches {
            match search.found {
                Some(release) => releases.push(release),
                None => missing.push((search.suite.clone(), search.tries)),
            }
        }
        // An expired release also explains why the other suites are missing.
        missing.sort_by_key(|(_, tries)| !tries.iter().any(|(_, error)| is_expired(error)));
        match missing.into_iter().next() {
            Some((suite, tries)) => Err(LockingError::NoRelease { suite, tries }),
            None => Ok((releases, current)),
        }
    }

    /// Takes the releases that are still missing from a mirror, unless it is out of date, in which
    /// case it returns false. A stable release never expires, so only the other suites show that.
    fn search_mirror(
        &self,
        mirror: &Mirror,
        searches: &mut [ReleaseSearch<'_>],
    ) -> Result<bool, LockingError> {
        let mut searches: Vec<_> = searches
            .iter_mut()
            .filter(|one| one.archive == mirror.archive)
            .collect();
        if searches.iter().all(|one| one.found.is_some()) {
            return Ok(true);
        }
        let is_snapshot = mirror.origin == MirrorOrigin::Snapshot;
        if is_snapshot {
            searches.retain(|one| one.found.is_none());
            if searches.iter().all(|one| one.tries.is_empty()) {
                self.resources
                    .note_snapshot_use(mirror.archive, self.events);
            }
        }
        let (mut verified, mut is_current) = (Vec::new(), true);
        for search in searches {
            let place = mirror
                .base
                .join(&format!("dists/{}/InRelease", search.suite))?;
            match self.verified_release(&place, search.suite) {
                Ok(release) => verified.push((search, release)),
                Err(error) => {
                    if is_current && is_expired(&error) {
                        is_current = false;
                        self.events
                            .warn(format!("skipping {}: {error}", mirror.base));
                    }
                    search.tries.push((place, error));
                }
            }
        }
        for (search, release) in verified.into_iter().filter(|_| is_current) {
            if is_snapshot {
                self.report_fallback(mirror.archive, &search.tries);
            }
            search.found.get_or_insert(release);
        }
        Ok(is_current)
    }

    /// Reports why the snapshot archive was used instead of the mirrors.
    fn report_fallback(&self, archive: Archive, tries: &[(Location, InReleaseError)]) {
        for (place, error) in tries {
            match error {
                // Most mirrors do not carry the security archive, and its URL was only a guess.
                InReleaseError::Fetch(error)
                    if archive == Archive::Security && error.is_missing() => {}
                // Reported when the mirror was dropped.
                _ if is_expired(error) => {}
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

const fn is_expired(error: &InReleaseError) -> bool {
    matches!(
        error,
        InReleaseError::Release(DebianReleaseError::Expired { .. })
    )
}

/// Fetches the smallest variant of an index, falling back to `others` if no mirror has it. The
/// store keeps it for the next lock, since most indexes change only with a point release.
pub(super) fn fetch_index(
    resources: &Resources,
    smallest: &IndexRef,
    others: &[IndexRef],
    places: impl Fn(&IndexRef) -> Result<Vec<Location>, LocationError>,
) -> Result<VerifiedIndex, LockingError> {
    for index in std::iter::once(smallest).chain(others) {
        let stored = resources.store.read(&ExpectedObject {
            digest: index.sha256,
            len: Some(index.size.get()),
            what: &index.path,
        })?;
        if let Some(stored) = stored {
            return Ok(index.verify(stored.bytes())?);
        }
    }
    let fetch = |index: &IndexRef| -> Result<_, LocationError> {
        Ok(resources.fetcher.fetch_bytes(vec![FetchItem {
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
    resources.store.put(&bytes[0])?;
    Ok(form.verify(&bytes[0])?)
}

/// Returns the suites that a recipe's packages come from, each with its archive.
pub(super) fn recipe_suites(recipe: &Recipe) -> Result<Vec<(SuiteName, Archive)>, LockingError> {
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
