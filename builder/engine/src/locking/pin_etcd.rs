//! Chooses etcd's release, and pins its archives or Go modules.

use super::error::LockingError;
use super::pin_go;
use super::update_policy::UpdatePolicy;
use crate::kept_downloads::discard_dir;
use crate::lock::{EtcdLock, Lock};
use crate::realise::fetching::{fetch_through, fetch_to_file};
use crate::resources::Resources;
use imgbuild_base::{AnyError, Arch, EtcdRequirement, EtcdVersion, Events, Failure, with_causes};
use imgbuild_etcd::{BuildLock, ReleaseLock, build, release};
use imgbuild_golang::Resolver;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::EtcdSource;

pub(super) struct EtcdPinner<'a> {
    pub(super) recipe: &'a Recipe,
    pub(super) old: Option<&'a Lock>,
    pub(super) choice: ReleaseChoice<'a>,
    pub(super) update: &'a UpdatePolicy,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
}

/// The release that a series gets. One that has none yet takes the newest in any case.
#[derive(Clone, Copy, Debug)]
pub(super) enum ReleaseChoice<'a> {
    Locked,
    Newest,
    /// That of another cluster's lock.
    Tested(&'a Lock),
}

pub(super) struct PinnedEtcds {
    /// With the releases that its series have got.
    pub(super) recipe: Recipe,
    /// Each etcd that does not come from Debian, ordered by the first node that uses it.
    pub(super) locks: Vec<EtcdLock>,
}

impl EtcdPinner<'_> {
    pub(super) fn pin(&self) -> Result<PinnedEtcds, LockingError> {
        let (mut recipe, mut newest) = (self.recipe.clone(), Vec::new());
        for source in self.recipe.etcd_sources() {
            let Some(current) = source.version() else {
                continue;
            };
            if !self.recipe.follows_series_of(source) {
                self.mention_newer(source, current);
            } else if let Some(tested) = self.find_tested(current) {
                recipe.move_series(source, tested);
            } else if let Some(pin) = self.pin_newest(source, current) {
                recipe.move_series(source, pin.version());
                newest.push(pin);
            }
        }
        let pin = |source| match newest.iter().find(|pin| pin.matches_source(source)) {
            Some(EtcdLock::Release(pin)) => {
                let archs = list_archs(&recipe, source);
                Some(self.extend_release(pin, &archs).map(EtcdLock::Release))
            }
            Some(pin) => Some(Ok(pin.clone())),
            None => self
                .pin_source(source, &list_archs(&recipe, source))
                .transpose(),
        };
        let sources = recipe.etcd_sources().into_iter();
        let locks = sources.filter_map(pin).collect::<Result<_, _>>()?;
        Ok(PinnedEtcds { recipe, locks })
    }

    fn find_tested(&self, current: EtcdVersion) -> Option<EtcdVersion> {
        let ReleaseChoice::Tested(tested) = self.choice else {
            return None;
        };
        let versions = tested.pinned_etcds().map(EtcdLock::version);
        let series = EtcdRequirement::series_of(current);
        versions.filter(|version| series.matches(*version)).max()
    }

    /// Pins the newest usable release after `current`, if the series is to move.
    fn pin_newest(&self, source: EtcdSource, current: EtcdVersion) -> Option<EtcdLock> {
        let mut old = self.old.into_iter().flat_map(Lock::pinned_etcds);
        if old.any(|pin| pin.version() == current) && !matches!(self.choice, ReleaseChoice::Newest)
        {
            return None;
        }
        let archs = list_archs(self.recipe, source);
        let mut newer = self.list_newer(source, current).into_iter().rev();
        newer.find_map(|version| {
            let pinned = self.pin_source(source.with_version(version), &archs);
            pinned.unwrap_or_else(|error| {
                let why = with_causes(&error);
                self.events
                    .warn_once(format!("passing over etcd {version}: {why}"));
                None
            })
        })
    }

    fn mention_newer(&self, source: EtcdSource, current: EtcdVersion) {
        if matches!(self.choice, ReleaseChoice::Newest)
            && let Some(newest) = self.list_newer(source, current).pop()
        {
            let series = EtcdRequirement::series_of(current);
            self.events.warn_once(format!(
                "etcd {newest} exists, but the recipe names {current}: to get each fix, set `version = \"{series}\"`"
            ));
        }
    }

    /// Returns the later releases of the series, oldest first. Without the list, the pin stays.
    fn list_newer(&self, source: EtcdSource, current: EtcdVersion) -> Vec<EtcdVersion> {
        let mut versions = self
            .fetch_releases(source, current)
            .unwrap_or_else(|error| {
                let why = with_causes(&*error);
                let reason = why.lines().next().unwrap_or_default();
                let text = format!("cannot look for a newer etcd than {current}: {reason}");
                self.events.warn_once(text);
                Vec::new()
            });
        let series = EtcdRequirement::series_of(current);
        versions.retain(|version| series.matches(*version) && *version > current);
        versions.sort();
        versions
    }

    fn fetch_releases(
        &self,
        source: EtcdSource,
        current: EtcdVersion,
    ) -> Result<Vec<EtcdVersion>, AnyError> {
        let Self {
            resources,
            events,
            old,
            ..
        } = *self;
        if resources.offline {
            return Err(Failure::Fetch.error("--offline is set"));
        }
        let scratch = resources.store.scratch()?;
        if let EtcdSource::Release { .. } = source {
            let fetch = fetch_to_file(&resources.fetcher);
            let listed = release::list_newer(current, &resources.etcd, &fetch, scratch.path());
            return listed.map_err(|error| Failure::Fetch.error(error));
        }
        let list = |resolver: &Resolver<'_>| resolver.list_versions(build::SERVER_MODULE);
        let tags = pin_go::with_resolver(
            resources,
            events,
            "etcd's releases",
            old,
            scratch.path(),
            list,
        )?;
        // Release candidates do not parse.
        let versions = tags
            .iter()
            .filter_map(|tag| tag.strip_prefix('v')?.parse().ok());
        Ok(versions.collect())
    }

    /// Pins one etcd source. Returns `None` for the Debian package.
    fn pin_source(
        &self,
        source: EtcdSource,
        archs: &[Arch],
    ) -> Result<Option<EtcdLock>, LockingError> {
        let Some(version) = source.version() else {
            return Ok(None);
        };
        let old = self
            .old
            .and_then(|lock| lock.pinned_etcds().find(|old| old.matches_source(source)));
        match (source, old) {
            (_, Some(EtcdLock::Release(old))) if !self.update.is_named("etcd") => self
                .extend_release(old, archs)
                .map(|lock| Some(EtcdLock::Release(lock))),
            (_, Some(old @ EtcdLock::Build(_))) => Ok(Some(old.clone())),
            (EtcdSource::Build { .. }, _) => self.build_lock(version).map(Some),
            (EtcdSource::Release { .. }, _) => self
                .release_lock(version, archs)
                .map(|lock| Some(EtcdLock::Release(lock))),
            (EtcdSource::Debian, _) => Ok(None),
        }
    }

    fn build_lock(&self, version: EtcdVersion) -> Result<EtcdLock, LockingError> {
        let builtin = pin_go::builtin_locks(&version.tag()).find_map(|lock| {
            let etcd = lock.etcd(EtcdSource::Build { version });
            etcd.ok().flatten().cloned()
        });
        if let Some(builtin) = builtin {
            return Ok(builtin);
        }
        let modules = build::modules(version);
        let subject = format!("the modules of etcd {version}");
        let (go, ()) = pin_go::pin(
            self.resources,
            self.events,
            &subject,
            self.old,
            |resolver| Ok((resolver.modules(&build::resolve_request(&modules))?, ())),
        )
        .map_err(|source| LockingError::Modules { version, source })?;
        Ok(EtcdLock::Build(BuildLock { version, go }))
    }

    /// Keeps the pinned archives of `archs`, and pins those that are missing.
    fn extend_release(
        &self,
        old: &ReleaseLock,
        archs: &[Arch],
    ) -> Result<ReleaseLock, LockingError> {
        let mut lock = old.clone();
        lock.archives.retain(|arch, _| archs.contains(arch));
        let mut missing = archs.to_vec();
        missing.retain(|arch| !old.archives.contains_key(arch));
        if !missing.is_empty() {
            lock.archives
                .extend(self.release_lock(old.version, &missing)?.archives);
        }
        Ok(lock)
    }

    fn release_lock(
        &self,
        version: EtcdVersion,
        archs: &[Arch],
    ) -> Result<ReleaseLock, LockingError> {
        let scratch = self.resources.store.scratch()?;
        let subject = format!("the release of etcd {version}");
        let downloads = self.resources.download_dir(&subject, scratch.path());
        let downloads = downloads.map_err(LockingError::Keep)?;
        let fetch = fetch_through(&self.resources.fetcher, &downloads);

        let locations = &self.resources.etcd;
        let lock = release::resolve(version, archs, locations, &fetch, scratch.path())
            .inspect_err(|_| discard_dir(&downloads))?;
        Ok(lock)
    }
}

/// Returns the architectures of the nodes that get `source`.
fn list_archs(recipe: &Recipe, source: EtcdSource) -> Vec<Arch> {
    let mut archs = recipe.archs();
    archs.retain(|arch| {
        recipe
            .nodes_with_arch(*arch)
            .etcd_sources()
            .contains(&source)
    });
    archs
}
