//! Pins etcd's release archives or Go modules.

use super::error::LockingError;
use super::pin_go;
use super::update_policy::UpdatePolicy;
use crate::kept_downloads::discard_dir;
use crate::lock::{EtcdLock, Lock};
use crate::realise::fetching::fetch_through;
use crate::resources::Resources;
use imgbuild_base::{Arch, EtcdVersion, Events};
use imgbuild_etcd::{BuildLock, ReleaseLock, build, release};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::EtcdSource;

pub(super) struct EtcdPinner<'a> {
    pub(super) recipe: &'a Recipe,
    pub(super) old: Option<&'a Lock>,
    pub(super) update: &'a UpdatePolicy,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
}

impl EtcdPinner<'_> {
    /// Pins each etcd that does not come from Debian, ordered by the first node that uses it.
    pub(super) fn pin(&self) -> Result<Vec<EtcdLock>, LockingError> {
        let sources = self.recipe.etcd_sources().into_iter();
        sources
            .filter_map(|source| self.pin_source(source).transpose())
            .collect()
    }

    /// Pins one etcd source. Returns `None` for the Debian package.
    fn pin_source(&self, source: EtcdSource) -> Result<Option<EtcdLock>, LockingError> {
        let Some(version) = source.version() else {
            return Ok(None);
        };
        let old = self
            .old
            .and_then(|lock| lock.pinned_etcds().find(|old| old.matches_source(source)));
        let mut archs = self.recipe.archs();
        archs.retain(|arch| {
            self.recipe
                .nodes_with_arch(*arch)
                .etcd_sources()
                .contains(&source)
        });
        match (source, old) {
            // The recipe sets the version, so there is nothing newer to find.
            (_, Some(EtcdLock::Release(old))) if !self.update.is_named("etcd") => self
                .extend_release(old, &archs)
                .map(|lock| Some(EtcdLock::Release(lock))),
            (_, Some(old @ EtcdLock::Build(_))) => Ok(Some(old.clone())),
            (EtcdSource::Build { .. }, _) => self.build_lock(version).map(Some),
            (EtcdSource::Release { .. }, _) => self
                .release_lock(version, &archs)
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
