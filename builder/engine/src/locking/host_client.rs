//! Pins etcd's client for this machine. A lock covers only the nodes' architecture, so for any
//! other the client is looked up the way `imgbuild lock` would. The store remembers the result, and
//! later runs need no network.

use super::create::load_keyring;
use super::error::LockingError;
use super::indexes::IndexSource;
use crate::lock::{Debian, Lock};
use crate::realise::fetching::fetch_to_file;
use crate::resources::Resources;
use imgbuild_base::{AnyError, Arch, Digest, Epoch, Events, Failure};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::relation::{Dependency, PackageName};
use imgbuild_debian::resolve::{ResolveOptions, resolve};
use imgbuild_etcd::{ReleaseLock, release};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::ArchiveComponent;
use imgbuild_store::{StepKey, StepKind, StepResult};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The C library that Debian's programs are linked against.
const LIBC: &str = "libc6";

/// Name of the value that holds a remembered pin, as JSON.
const PIN: &str = "pin";

/// Looks up the client for one architecture.
pub(crate) struct HostClient<'a> {
    pub(crate) arch: Arch,
    /// Debian's packages with the programs.
    pub(crate) packages: &'a [&'a str],
    pub(crate) recipe: &'a Recipe,
    pub(crate) resources: &'a Resources,
    /// The time at which signatures must be valid.
    pub(crate) now: Epoch,
    pub(crate) events: &'a Events,
}

impl HostClient<'_> {
    /// Returns upstream's archive of the locked version.
    pub(crate) fn pin_release(&self, locked: &ReleaseLock) -> Result<ReleaseLock, AnyError> {
        if locked.archives.contains_key(&self.arch) {
            return Ok(locked.clone());
        }
        self.cached_pin(locked, || {
            let scratch = self.resources.store.scratch()?;
            let fetch = fetch_to_file(&self.resources.fetcher);
            let arches: Vec<Arch> = locked.archives.keys().copied().chain([self.arch]).collect();
            let (version, locations) = (locked.version, &self.resources.etcd);
            let found = release::resolve(version, &arches, locations, &fetch, scratch.path())
                .map_err(LockingError::from)?;
            let differs = |(arch, digest)| found.archives.get(arch) != Some(digest);
            if locked.archives.iter().any(differs) {
                let text = format!("the checksums of etcd {version} no longer match the lock");
                return Err(Failure::Verify.error(text));
            }
            Ok(found)
        })
    }

    /// Returns Debian's packages of the client and its C library.
    pub(crate) fn pin_packages(&self, lock: &Lock) -> Result<Vec<LockedPackage>, AnyError> {
        let has_client = |(_, debian): &(_, &Debian)| {
            let is_locked =
                |name: &&str| debian.packages.iter().any(|one| one.name.as_str() == *name);
            self.packages.iter().all(is_locked)
        };
        let machines = lock.machines().filter(has_client);
        let nearest = machines.min_by_key(|(machine, _)| machine.arch != self.arch);
        let locked = nearest.map_or_default(|(_, debian)| self.needed_packages(&debian.packages));
        if nearest.is_some_and(|(machine, _)| machine.arch == self.arch) {
            return Ok(locked);
        }
        self.cached_pin(&locked, || {
            let source = IndexSource {
                recipe: self.recipe,
                skip: &[],
                keyring: &load_keyring(None)?,
                resources: self.resources,
                now: self.now,
                events: self.events,
            };
            Ok(self.current_packages(&source)?)
        })
    }

    fn current_packages(
        &self,
        source: &IndexSource<'_>,
    ) -> Result<Vec<LockedPackage>, LockingError> {
        let indexes = source.fetch_indexes(
            &source.current_releases()?,
            self.arch,
            &[ArchiveComponent::Main],
        )?;
        let mut wanted = Vec::new();
        for name in self.packages {
            let name: PackageName = name.parse().map_err(LockingError::Wanted)?;
            wanted.push(Dependency::from(&name));
        }
        let options = ResolveOptions::new(self.arch);
        let found = resolve(&indexes.parse()?, &wanted, &options)?;
        Ok(self.needed_packages(&found.packages))
    }

    /// Returns the pin that was found earlier for what is `locked`, or else runs `find`.
    fn cached_pin<T: Serialize + DeserializeOwned>(
        &self,
        locked: &T,
        find: impl FnOnce() -> Result<T, AnyError>,
    ) -> Result<T, AnyError> {
        let invalid = |error| Failure::Storage.error(error);
        let description = serde_json::to_vec(&(self.arch, locked)).map_err(invalid)?;
        let kind = StepKind::new("client").map_err(|error| Failure::Other.error(error))?;
        let key = StepKey::new(kind, Digest::of(&description));
        let what = format!("etcdctl for {}", self.arch);
        let result = self.resources.store.realise(&key, &what, || {
            let pin = serde_json::to_string(&find()?).map_err(invalid)?;
            Ok::<_, AnyError>(StepResult {
                what: what.clone(),
                values: [(PIN.to_owned(), pin)].into(),
                ..StepResult::default()
            })
        })?;
        let pin = result.into_result().values.remove(PIN).unwrap_or_default();
        serde_json::from_str(&pin).map_err(invalid)
    }

    fn needed_packages(&self, all: &[LockedPackage]) -> Vec<LockedPackage> {
        let is_needed = |name: &str| name == LIBC || self.packages.contains(&name);
        let needed = all.iter().filter(|it| is_needed(it.name.as_str()));
        needed.cloned().collect()
    }
}
