//! Resolves a recipe's inputs to pinned versions. This is the only operation that looks up the
//! latest versions.

use super::error::LockingError;
use super::held_kernel;
use super::indexes::{IndexSource, Indexes};
use super::pin_etcd::EtcdPinner;
use super::update_policy::UpdatePolicy;
use crate::lock::selection::{for_users, selection};
use crate::lock::sets::{BasePackages, combine};
use crate::lock::{ContentLock, Debian, Lock};
use crate::resources::Resources;
use imgbuild_base::event::Unit;
use imgbuild_base::{Epoch, Events, PackageOrigin};
use imgbuild_debian::index::{Index, IndexRecord, VerifiedIndex};
use imgbuild_debian::lock::SuiteName;
use imgbuild_debian::relation::{Dependency, PackageName};
use imgbuild_debian::release::Keyring;
use imgbuild_debian::resolve::{Pin, Resolution, ResolveError, ResolveOptions, resolve as solve};
use imgbuild_etcd::debian;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ArchiveComponent, BaseSpec, Board, EtcdSource};
use std::collections::{BTreeMap, BTreeSet};
use time::OffsetDateTime;
use time::macros::format_description;

/// Inputs to dependency resolution.
pub struct Resolver<'a> {
    pub recipe: &'a Recipe,
    /// Indexes from outside Debian: third-party repositories and local packages.
    pub others: &'a [VerifiedIndex],
    pub old: Option<&'a Lock>,
    pub content: &'a ContentLock,
    pub update: &'a UpdatePolicy,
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
pub struct Locked {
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
    pub fn lock(&self) -> Result<Locked, LockingError> {
        let (debian, archive) = self.debian()?;
        if self.recipe.image.board == Board::Vm {
            let packages = debian.packages.iter().map(|package| package.name.as_str());
            for kernel in packages.filter(|name| is_unsigned_kernel(name)) {
                self.events.warn(format!(
                    "{kernel} is not signed: machines with Secure Boot will not boot it"
                ));
            }
        }
        let lock = self.lock_of(debian)?;
        Ok(Locked { lock, archive })
    }

    fn lock_of(&self, debian: Debian) -> Result<Lock, LockingError> {
        self.check_names(&debian)?;
        let pinner = EtcdPinner {
            old: self.old,
            recipe: self.recipe,
            update: self.update,
            resources: self.resources,
            events: self.events,
        };
        let etcds = pinner.pin()?;
        let same_packages = |old: &&Lock| {
            old.debian.packages == debian.packages
                && old.debian.whole == debian.whole
                && old.debian.sets == debian.sets
        };
        let Some(old) = self.old.filter(same_packages) else {
            let lock = Lock::new(self.recipe, self.now, debian, etcds).with_content(self.content);
            return Ok(lock.of_same_cluster(self.old));
        };
        if old.etcds().eq(&etcds) && old.content == *self.content && old.check(self.recipe).is_ok()
        {
            let mut lock = old.clone();
            // The edition may have changed.
            lock.inputs = imgbuild_recipe::LockInputs::of(self.recipe);
            return Ok(if self.renew {
                lock.renewed(self.now)
            } else {
                lock
            });
        }
        let lock = Lock::new(self.recipe, old.epoch, debian, etcds)
            .with_content(self.content)
            .renewed(self.now);
        Ok(lock.of_same_cluster(Some(old)))
    }

    /// Checks that every name to update is in the new or the previous lock.
    fn check_names(&self, debian: &Debian) -> Result<(), LockingError> {
        let UpdatePolicy::Update(names) = self.update else {
            return Ok(());
        };
        let old = self.old.map(|lock| &lock.debian);
        let pinned = |name: &str| {
            let mut packages = [Some(debian), old]
                .into_iter()
                .flatten()
                .flat_map(|lock| &lock.packages);
            let mut artifacts = self.recipe.artifacts().into_iter();
            name == "etcd"
                || artifacts.any(|artifact| artifact.short_name() == name)
                || packages.any(|package| package.name.as_str() == name)
        };
        match names.iter().find(|name| !pinned(name)) {
            None => Ok(()),
            Some(name) => Err(LockingError::NotLocked(name.clone())),
        }
    }

    /// Resolves the Debian packages. Also returns the names of all available packages.
    fn debian(&self) -> Result<(Debian, BTreeSet<String>), LockingError> {
        let archive = self.archive(&self.recipe.image.components)?;
        let task = self.events.start("resolving packages", None, Unit::Items);
        let indexes = self.parse(&archive)?;
        let resolved = self
            .recipe
            .bases()
            .into_iter()
            .map(|base| Ok((base, self.packages(&indexes, base)?)));
        let mut resolved = match resolved.collect::<Result<Vec<_>, LockingError>>() {
            Err(error @ LockingError::Resolve(_)) => {
                return Err(self.in_other_components().unwrap_or(error));
            }
            other => other?,
        };
        let kernel_snapshot = self.old.and_then(|old| {
            held_kernel::hold(
                self.recipe,
                self.update,
                &old.debian,
                &mut resolved,
                self.events,
            )
        });
        let combined = combine(self.recipe.image.board, resolved)?;
        let names = indexes
            .iter()
            .flat_map(|index| &index.records)
            .map(|record| record.name.to_owned())
            .collect();
        task.done();
        let debian = Debian {
            snapshot: snapshot_time(archive.newest)?,
            kernel_snapshot,
            suites: archive.suites,
            packages: combined.packages,
            whole: combined.whole,
            sets: combined.sets,
            services: BTreeSet::new(),
            problems: BTreeSet::new(),
        };
        Ok((debian, names))
    }

    /// Parses the Debian indexes and the additional ones.
    fn parse<'i>(&'i self, archive: &'i Indexes) -> Result<Vec<Index<'i>>, LockingError> {
        let mut indexes = archive.parse()?;
        for other in self.others {
            if self.is_foreign(&other.source().suite) {
                // Skipped stanzas were reported when the index was fetched.
                indexes.push(other.parse_foreign().0);
            } else {
                indexes.push(other.parse()?);
            }
        }
        Ok(indexes)
    }

    /// Whether a suite is one of the recipe's third-party repositories.
    fn is_foreign(&self, suite: &SuiteName) -> bool {
        self.recipe
            .repositories
            .iter()
            .any(|one| one.name.as_str() == suite.as_str())
    }

    /// Returns an error naming the missing components, if enabling them would make all packages
    /// available.
    fn in_other_components(&self) -> Option<LockingError> {
        let own = &self.recipe.image.components;
        let archive = self.archive(&ArchiveComponent::ALL).ok()?;
        let indexes = self.parse(&archive).ok()?;
        let mut missing = BTreeMap::new();
        for base in self.recipe.bases() {
            for package in self.packages(&indexes, base).ok()?.packages {
                let of = ArchiveComponent::ALL
                    .into_iter()
                    .find(|one| one.as_str() == package.component.as_str())
                    .filter(|one| !own.contains(one));
                missing.extend(of.map(|component| (package.name.to_string(), component)));
            }
        }
        if missing.is_empty() {
            None
        } else {
            Some(LockingError::OtherComponent {
                packages: missing,
                own: own.clone(),
            })
        }
    }

    /// Fetches the indexes of `components` in every suite.
    fn archive(&self, components: &[ArchiveComponent]) -> Result<Indexes, LockingError> {
        let source = IndexSource {
            recipe: self.recipe,
            skip: self.skip,
            keyring: self.keyring,
            resources: self.resources,
            now: self.now,
            events: self.events,
        };
        source.indexes(components)
    }

    /// Resolves the packages of a base layer.
    ///
    /// The built-in exclusions apply to the builder's own packages, but not to those in the recipe
    /// or their dependencies. Resolution therefore runs twice: first without exclusions, to find
    /// what the recipe's packages need, and then with the exclusions that remain.
    fn packages(
        &self,
        indexes: &[Index<'_>],
        base: &BaseSpec,
    ) -> Result<BasePackages, LockingError> {
        let selection = selection(self.recipe, base).map_err(LockingError::Selection)?;
        let debians = indexes
            .iter()
            .filter(|index| !self.is_foreign(&index.suite))
            .flat_map(|index| &index.records);
        let standard = &selection.standard;
        let is_named = |other: &str| base.packages.iter().any(|name| name.as_str() == other);
        let essential = debians
            .clone()
            .filter(|record| record.essential || standard.essential.contains(record.name))
            .filter(|record| !selection.is_replaced(record.name, is_named));
        let (mut wished, named) = requested_packages(essential, base)?;
        for name in for_users(self.recipe, base, &selection) {
            let mut records = indexes.iter().flat_map(|index| &index.records);
            if records.any(|record| record.name == name) {
                let name: PackageName = name.parse().map_err(LockingError::Wanted)?;
                wished.push(Dependency::from(&name));
            }
        }
        let runs_more = base.essential || !base.packages.is_empty();
        let expected = debians
            .map(|record| record.name)
            .filter(|name| runs_more && standard.base.contains(*name));
        let mut roots: BTreeSet<PackageName> = selection
            .roots
            .iter()
            .map(String::as_str)
            .filter(|root| !selection.is_replaced(root, is_named))
            .chain(expected)
            .map(|name| name.parse().map_err(LockingError::Wanted))
            .collect::<Result<_, _>>()?;
        if self.recipe.etcd_sources().contains(&EtcdSource::Debian) {
            let etcd = debian::PACKAGES.iter().map(|name| name.parse());
            roots.extend(
                etcd.collect::<Result<Vec<_>, _>>()
                    .map_err(LockingError::Wanted)?,
            );
        }
        let mut options = ResolveOptions {
            arch: self.recipe.image.arch,
            exclude: BTreeSet::new(),
            pins: self.pins(indexes, base)?,
            versions: base.versions.clone(),
        };
        let mut whole = BTreeSet::new();
        if !wished.is_empty() {
            let mut own = named;
            loop {
                let wanted = wished
                    .iter()
                    .cloned()
                    .chain(roots.iter().map(Dependency::from));
                let all = self.solve(indexes, &wanted.collect::<Vec<_>>(), &mut options)?;
                whole = all.needed_by_first(wished.len());
                let matters = |name: &PackageName| selection.recommended.contains(name.as_str());
                let further = all.recommended(indexes, &all.needed_by_first(own), matters);
                if further.is_empty() {
                    break;
                }
                // Put them first, with the recipe's packages, since they may recommend more.
                own += further.len();
                wished.splice(0..0, further);
            }
        }
        let excluded = selection.exclude.iter().map(|name| name.parse());
        options.exclude = excluded
            .collect::<Result<_, _>>()
            .map_err(LockingError::Excluded)?;
        options
            .exclude
            .retain(|name| !roots.contains(name) && !whole.contains(name));
        roots.extend(whole.iter().cloned());
        let wanted: Vec<Dependency> = roots.iter().map(Dependency::from).collect();
        let packages = self.solve(indexes, &wanted, &mut options)?.packages;
        let mut told = base
            .backports
            .iter()
            .chain(&base.skipped_scripts)
            .chain(base.sources.keys())
            .chain(base.repositories.keys());
        let is_there = |name: &PackageName| packages.iter().any(|one| one.name == *name);
        if let Some(name) = told.find(|name| !is_there(name)) {
            return Err(LockingError::NotThere(name.clone()));
        }
        Ok(BasePackages { packages, whole })
    }

    fn solve(
        &self,
        indexes: &[Index<'_>],
        wanted: &[Dependency],
        options: &mut ResolveOptions,
    ) -> Result<Resolution, LockingError> {
        match solve(indexes, wanted, options) {
            Err(ResolveError::Conflict(_)) if options.has_versions() => {
                // The pinned versions conflict with the new packages.
                self.events
                    .note("the locked versions are no longer compatible: updating them");
                options.forget_versions();
                Ok(solve(indexes, wanted, options)?)
            }
            other => Ok(other?),
        }
    }

    /// Returns pins for the locked versions that are still available, and for packages that the
    /// recipe takes from backports, repositories or files.
    fn pins(
        &self,
        indexes: &[Index<'_>],
        base: &BaseSpec,
    ) -> Result<BTreeMap<PackageName, Pin>, LockingError> {
        let suite: SuiteName = self.recipe.image.suite.backports().parse()?;
        let mut chosen = BTreeMap::new();
        for name in &base.backports {
            chosen.insert(name.clone(), Pin::Suite(suite.clone()));
        }
        for name in base.sources.keys() {
            chosen.insert(
                name.clone(),
                Pin::Suite(PackageOrigin::LOCAL_SUITE.parse()?),
            );
        }
        for (name, repository) in &base.repositories {
            chosen.insert(name.clone(), Pin::Suite(repository.as_str().parse()?));
        }
        let Some(old) = self.old else {
            return Ok(chosen);
        };
        let available: BTreeSet<(&str, _)> = indexes
            .iter()
            .flat_map(|index| &index.records)
            .map(|record| (record.name, record.sha256))
            .collect();
        let mut pins: BTreeMap<_, _> = old
            .debian
            .versions_for(base, self.recipe.image.board)
            .filter(|package| !self.update.updates(package.name.as_str()))
            .filter(|package| available.contains(&(package.name.as_str(), package.sha256)))
            .map(|package| (package.name.clone(), Pin::Version(package.version.clone())))
            .collect();
        pins.extend(chosen);
        Ok(pins)
    }
}

/// Returns the packages that the recipe lists, followed by Debian's Essential packages, along with
/// the number of listed ones.
fn requested_packages<'i>(
    essential: impl Iterator<Item = &'i IndexRecord<'i>>,
    base: &BaseSpec,
) -> Result<(Vec<Dependency>, usize), LockingError> {
    let named: BTreeSet<&str> = base.packages.iter().map(|name| name.as_str()).collect();
    let essential: BTreeSet<&str> = essential
        .filter(|_| base.essential)
        .map(|record| record.name)
        .collect();
    let wishes = named
        .iter()
        .chain(essential.difference(&named))
        .map(|name| name.parse().map(|name| Dependency::from(&name)))
        .collect::<Result<_, _>>();
    Ok((wishes.map_err(LockingError::Wanted)?, named.len()))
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
