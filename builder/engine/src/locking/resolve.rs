//! Resolves a recipe's inputs to pinned versions. This is the only operation that looks up the
//! latest versions.

use super::error::LockingError;
use super::indexes::IndexSource;
use super::pin_etcd::{EtcdPinner, PinnedEtcds, ReleaseChoice};
use super::resolve_machine::{ArchiveNames, MachineResolver};
use super::update_policy::UpdatePolicy;
use crate::install_check::job_runners::JobRunners;
use crate::lock::{ContentLock, Debian, Lock, LockError};
use crate::project::epoch::shortest_validity_days;
use crate::resources::Resources;
use imgbuild_base::{Epoch, Events};
use imgbuild_debian::index::VerifiedIndex;
use imgbuild_debian::release::Keyring;
use imgbuild_etcd::debian;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Board, EtcdSource, Machine};
use std::collections::{BTreeMap, BTreeSet};
use time::OffsetDateTime;
use time::macros::format_description;

/// Inputs to dependency resolution.
pub struct Resolver<'a> {
    pub recipe: &'a Recipe,
    /// Indexes from outside Debian: third-party repositories and local packages.
    pub others: &'a BTreeMap<Machine, Vec<VerifiedIndex>>,
    pub old: Option<&'a Lock>,
    /// The pins to keep: those of `old`, or promoted ones.
    pub pins: Option<&'a Lock>,
    pub content: &'a ContentLock,
    pub update: &'a UpdatePolicy,
    pub(super) etcd: ReleaseChoice<'a>,
    pub runners: &'a JobRunners,
    /// Whether to reissue certificates even if nothing else changed.
    pub renew: bool,
    /// Suites to skip.
    pub skip: &'a [String],
    /// Keys trusted to sign the archive.
    pub keyring: &'a Keyring,
    pub resources: &'a Resources,
    /// Current time, used to verify signatures and to timestamp the new lock.
    pub now: Epoch,
    pub events: &'a Events,
}

/// The result of resolution.
#[derive(Debug)]
pub struct ResolvedLock {
    /// Unless this is the old lock, its services and script problems are not filled in yet.
    pub lock: Lock,
    /// Names of all packages in the archive.
    pub archive: BTreeSet<String>,
}

/// Whether a package is one of Debian's unsigned kernels.
fn is_unsigned_kernel(package: &str) -> bool {
    package.starts_with("linux-") && package.ends_with("-unsigned")
}

impl Resolver<'_> {
    /// Pins all inputs. If nothing changed and no renewal was requested, returns the old lock,
    /// including its timestamps. Any new lock also renews the certificates, which costs only a few
    /// KiB.
    ///
    /// The file timestamp changes only with the packages, so neither a renewal nor an etcd upgrade
    /// affects the lower layers.
    pub fn lock(&self) -> Result<ResolvedLock, LockingError> {
        let mut names = ArchiveNames::default();
        let machines = self.resolve_machines(&mut names)?;
        for (_, debian) in machines
            .iter()
            .filter(|(machine, _)| machine.board == Board::Vm)
        {
            let packages = debian.packages.iter().map(|package| package.name.as_str());
            for kernel in packages.filter(|name| is_unsigned_kernel(name)) {
                self.events.warn_once(format!(
                    "{kernel} is not signed: machines with Secure Boot will not boot it"
                ));
            }
        }
        check_debian_etcd(self.recipe, &machines)?;
        self.check_names(&machines, &names)?;
        Ok(ResolvedLock {
            lock: self.assemble_lock(machines)?,
            archive: names.packages,
        })
    }

    fn assemble_lock(&self, mut machines: Vec<(Machine, Debian)>) -> Result<Lock, LockingError> {
        let pinner = EtcdPinner {
            old: self.pins,
            recipe: self.recipe,
            choice: self.etcd,
            update: self.update,
            resources: self.resources,
            events: self.events,
        };
        let PinnedEtcds { recipe, locks } = pinner.pin()?;
        let same_packages = |old: &&Lock| {
            let mut all = machines.iter();
            all.all(|(machine, new)| old.debian(*machine).has_same_packages(new))
        };
        let unchanged = self.old.filter(same_packages);
        let updated = self.find_last_update(&machines);
        let (_, debian) = machines.remove(0);
        let epoch = unchanged.map_or(self.now, |old| old.epoch);
        let lock = Lock::new(&recipe, epoch, debian, locks)
            .with_packages_updated(updated)
            .with_other_machines(machines)
            .with_content(self.content);
        let continue_cluster = |lock: Lock| {
            let days = shortest_validity_days(self.recipe);
            lock.with_cluster_state(self.old)
                .with_oldest_certificates(self.old.filter(|_| !self.renew), days)
        };
        let Some(old) = unchanged else {
            return Ok(continue_cluster(lock));
        };
        if old.pinned_etcds().eq(lock.pinned_etcds())
            && old.content == *self.content
            && old.check(&recipe).is_ok()
        {
            let new = lock;
            let mut lock = old.clone().with_packages_updated(updated);
            for (machine, debian) in new.machines() {
                lock.debian_mut(machine).relocate_packages(debian);
            }
            return Ok(if self.renew {
                lock.renewed(self.now)
            } else {
                lock
            });
        }
        Ok(continue_cluster(lock.renewed(self.now)))
    }

    /// Returns the time at which all packages were last updated: now, unless pins were kept.
    fn find_last_update(&self, machines: &[(Machine, Debian)]) -> Epoch {
        let has_kept_pins = |old: &&Lock| {
            let mut new = machines.iter().flat_map(|(_, debian)| &debian.packages);
            *self.update != UpdatePolicy::All
                && new.any(|new| old.packages().any(|old| old.sha256 == new.sha256))
        };
        let old = self.pins.filter(has_kept_pins);
        old.map_or(self.now, Lock::packages_updated)
    }

    /// Checks that every name to update is in the new or the previous lock.
    fn check_names(
        &self,
        machines: &[(Machine, Debian)],
        known: &ArchiveNames,
    ) -> Result<(), LockingError> {
        let UpdatePolicy::Update(names) = self.update else {
            return Ok(());
        };
        let pinned = |name: &str| {
            let new = machines.iter().flat_map(|(_, debian)| &debian.packages);
            let mut packages = new.chain(self.old.into_iter().flat_map(Lock::packages));
            let mut artifacts = self.recipe.artifacts().into_iter();
            name == "etcd"
                || known.locked_sources.contains(name)
                || artifacts.any(|artifact| artifact.short_name() == name)
                || packages.any(|package| package.name.as_str() == name)
        };
        match names.iter().find(|name| !pinned(name)) {
            None => Ok(()),
            Some(name) => Err(LockingError::NotLocked(name.clone())),
        }
    }

    /// Resolves the packages of each machine from the same releases, starting with that of `[image]`.
    fn resolve_machines(
        &self,
        names: &mut ArchiveNames,
    ) -> Result<Vec<(Machine, Debian)>, LockingError> {
        let source = IndexSource {
            recipe: self.recipe,
            skip: self.skip,
            keyring: self.keyring,
            resources: self.resources,
            now: self.now,
            events: self.events,
        };
        let releases = source.current_releases()?;
        let snapshot = snapshot_time(releases.newest_date())?;
        let mut all = Vec::new();
        for machine in self.recipe.machines() {
            let resolver = MachineResolver {
                recipe: self.recipe,
                machine,
                source: &source,
                releases: &releases,
                others: self.others.get(&machine).map_or(&[], Vec::as_slice),
                old: self.pins,
                update: self.update,
                runners: self.runners,
                events: self.events,
            };
            all.push((machine, resolver.resolve(&snapshot, names)?));
        }
        Ok(all)
    }
}

/// Checks that Debian's etcd is the same release on all machines. Its revision may differ, because
/// Debian rebuilds packages for single architectures.
fn check_debian_etcd(recipe: &Recipe, machines: &[(Machine, Debian)]) -> Result<(), LockError> {
    let [server, _] = debian::PACKAGES;
    let mut versions = machines.iter().filter_map(|(machine, debian)| {
        let is_used = recipe
            .nodes_on(*machine)
            .etcd_sources()
            .contains(&EtcdSource::Debian);
        let package = debian
            .packages
            .iter()
            .find(|one| is_used && one.name.as_str() == server)?;
        Some((*machine, package.version.upstream().to_owned()))
    });
    let Some(one) = versions.next() else {
        return Ok(());
    };
    match versions.find(|(_, version)| *version != one.1) {
        Some(other) => Err(LockError::TwoEtcds { one, other }),
        None => Ok(()),
    }
}

/// Formats a time as a directory name of the snapshot archive.
pub(super) fn snapshot_time(epoch: Epoch) -> Result<String, LockingError> {
    let format = format_description!("[year][month][day]T[hour][minute][second]Z");
    i64::try_from(epoch.seconds())
        .ok()
        .and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok())
        .and_then(|time| time.format(format).ok())
        .ok_or(LockingError::Snapshot(epoch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_time_like_the_snapshot_archive() {
        let time = snapshot_time(Epoch::from_u32(1_794_622_501)).unwrap();
        assert_eq!(time, "20261114T021501Z");
    }
}
