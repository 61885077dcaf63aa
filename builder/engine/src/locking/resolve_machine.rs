//! Resolves the Debian packages of one machine.

use super::error::LockingError;
use super::held_kernel::PackagePolicy;
use super::indexes::{ArchiveIndexes, IndexSource, SuiteReleases};
use super::kept_packages::KeptPackages;
use super::update_policy::{UpdatePolicy, source_name};
use crate::install_check::job_runners::{CRON, JobRunners};
use crate::lock::selection::{packages_for_users, select_packages};
use crate::lock::sets::{BasePackages, combine_bases};
use crate::lock::{Debian, Lock};
use imgbuild_base::event::Unit;
use imgbuild_base::{Events, PackageOrigin};
use imgbuild_debian::index::{Index, IndexRecord, VerifiedIndex};
use imgbuild_debian::lock::SuiteName;
use imgbuild_debian::relation::{Dependency, PackageName};
use imgbuild_debian::resolve::{MovedPin, ResolveOptions, resolve as solve};
use imgbuild_etcd::debian;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ArchiveComponent, BaseSpec, EtcdSource, Machine};
use std::collections::{BTreeMap, BTreeSet};

/// Names from the indexes of all machines.
#[derive(Debug, Default)]
pub(super) struct ArchiveNames {
    /// All available packages.
    pub(super) packages: BTreeSet<String>,
    /// The source packages of the locked ones.
    pub(super) locked_sources: BTreeSet<String>,
}

pub(super) struct MachineResolver<'a> {
    pub(super) recipe: &'a Recipe,
    pub(super) machine: Machine,
    pub(super) source: &'a IndexSource<'a>,
    pub(super) releases: &'a SuiteReleases,
    /// Indexes from outside Debian: third-party repositories and local packages.
    pub(super) others: &'a [VerifiedIndex],
    pub(super) old: Option<&'a Lock>,
    pub(super) update: &'a UpdatePolicy,
    pub(super) runners: &'a JobRunners,
    pub(super) events: &'a Events,
}

impl MachineResolver<'_> {
    /// Resolves all base layers of the machine, and adds to `names`.
    pub(super) fn resolve(
        &self,
        snapshot: &str,
        names: &mut ArchiveNames,
    ) -> Result<Debian, LockingError> {
        let archive = self.fetch_archive_indexes(self.recipe.image.components_of(self.machine))?;
        let task = self.events.start("resolving packages", None, Unit::Items);
        let mut indexes = self.parse_indexes(&archive)?;
        let locked = self.old.into_iter().flat_map(Lock::packages);
        let locked = locked.map(|package| package.name.as_str()).collect();
        let update = self.update.expand_to_sources(&indexes, &locked);
        let policy = PackagePolicy::new(&update, self.recipe, self.machine);
        let kept = self
            .old
            .and_then(|old| KeptPackages::new(old, self.machine, policy))
            .map(|kept| kept.locate(self.recipe, &indexes, self.source.resources, self.events))
            .transpose()?;
        // Of two files with the same version, the first index's is used.
        indexes.splice(0..0, kept.iter().flat_map(KeptPackages::indexes));
        let mut moved = BTreeSet::new();
        let bases = self.recipe.nodes_on(self.machine).bases().into_iter();
        let resolved = bases.map(|base| {
            let (packages, moves) = self.resolve_packages(&indexes, base, kept.as_ref())?;
            moved.extend(moves);
            Ok((base, packages))
        });
        let resolved = match resolved.collect::<Result<Vec<_>, LockingError>>() {
            Err(error @ LockingError::Resolve(_)) => {
                if self.recipe.machines().len() > 1 {
                    self.events.note(format!(
                        "the packages of {} cannot be resolved",
                        self.machine
                    ));
                }
                return Err(self.missing_components_error().unwrap_or(error));
            }
            other => other?,
        };
        let combined = combine_bases(resolved)?;
        let chosen = BTreeSet::from_iter(combined.packages.iter().map(|package| package.sha256));
        for record in indexes.iter().flat_map(|index| &index.records) {
            names.packages.insert(record.name.to_owned());
            if chosen.contains(&record.sha256) {
                names.locked_sources.insert(source_name(record).to_owned());
            }
        }
        task.done();
        if let Some(kept) = &kept {
            kept.warn_about_gone(&combined.packages, self.events);
        }
        for pin in moved {
            self.events.warn_once(format!(
                "moved {} from {} to {}, because {}",
                pin.name, pin.old, pin.new, pin.reason
            ));
        }
        policy.warn_about_held_kernel(&combined.packages, &indexes, self.events);
        Ok(Debian {
            snapshot: snapshot.to_owned(),
            earlier_snapshots: kept
                .as_ref()
                .map_or_default(|kept| kept.earlier_snapshots(&combined.packages)),
            suites: self.releases.suites(),
            packages: combined.packages,
            whole: combined.whole,
            sets: combined.sets,
            services: BTreeSet::new(),
            extended_scripts: BTreeSet::new(),
            problems: BTreeSet::new(),
        })
    }

    /// Parses the Debian indexes and the additional ones.
    fn parse_indexes<'i>(
        &'i self,
        archive: &'i ArchiveIndexes,
    ) -> Result<Vec<Index<'i>>, LockingError> {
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
    fn missing_components_error(&self) -> Option<LockingError> {
        let own = self.recipe.image.components_of(self.machine);
        let archive = self.fetch_archive_indexes(&ArchiveComponent::ALL).ok()?;
        let indexes = self.parse_indexes(&archive).ok()?;
        let mut missing = BTreeMap::new();
        for base in self.recipe.nodes_on(self.machine).bases() {
            let (resolved, _) = self.resolve_packages(&indexes, base, None).ok()?;
            for package in resolved.packages {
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
                own: own.to_vec(),
            })
        }
    }

    /// Fetches the indexes of `components` in every suite.
    fn fetch_archive_indexes(
        &self,
        components: &[ArchiveComponent],
    ) -> Result<ArchiveIndexes, LockingError> {
        self.source
            .fetch_indexes(self.releases, self.machine.arch, components)
    }

    /// Resolves the packages of a base layer, and returns them with the pins that had to move.
    ///
    /// The built-in exclusions apply to the builder's own packages, but not to those in the recipe
    /// or their dependencies. Resolution therefore runs twice: first without exclusions, to find
    /// what the recipe's packages need, and then with the exclusions that remain.
    fn resolve_packages(
        &self,
        indexes: &[Index<'_>],
        base: &BaseSpec,
        kept: Option<&KeptPackages<'_>>,
    ) -> Result<(BasePackages, Vec<MovedPin>), LockingError> {
        let selection =
            select_packages(self.recipe, self.machine, base).map_err(LockingError::Selection)?;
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
        let mut runners = self.runners.list_for(self.recipe, self.machine, base);
        let mut records = indexes.iter().flat_map(|index| &index.records);
        if records.any(|record| is_named(record.name) && record.provides.contains("cron-daemon")) {
            runners.remove(CRON);
        }
        for name in packages_for_users(self.recipe, base, &selection)
            .into_iter()
            .chain(runners)
        {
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
        if self
            .recipe
            .nodes_on(self.machine)
            .etcd_sources()
            .contains(&EtcdSource::Debian)
        {
            let etcd = debian::PACKAGES.iter().map(|name| name.parse());
            roots.extend(
                etcd.collect::<Result<Vec<_>, _>>()
                    .map_err(LockingError::Wanted)?,
            );
        }
        let mut options = ResolveOptions {
            suites: self.chosen_suites(base)?,
            versions: base.versions.clone(),
            ..ResolveOptions::new(self.machine.arch)
        };
        if let Some(kept) = kept {
            kept.constrain(base, &mut options);
        }
        let mut whole = BTreeSet::new();
        if !wished.is_empty() {
            let mut own = named;
            loop {
                let wanted = wished
                    .iter()
                    .cloned()
                    .chain(roots.iter().map(Dependency::from));
                let all = solve(indexes, &wanted.collect::<Vec<_>>(), &options)?;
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
        let resolution = solve(indexes, &wanted, &options)?;
        let packages = resolution.packages;
        let mut told = base
            .backports
            .iter()
            .chain(&base.skipped_scripts)
            .chain(&base.partial_scripts)
            .chain(&base.node_scripts)
            .chain(base.sources.keys())
            .chain(base.repositories.keys());
        let is_there = |name: &PackageName| packages.iter().any(|one| one.name == *name);
        if let Some(name) = told.find(|name| !is_there(name)) {
            return Err(LockingError::NotThere(name.clone()));
        }
        Ok((BasePackages { packages, whole }, resolution.moved))
    }

    /// Returns the packages that the recipe takes from backports, repositories or files.
    fn chosen_suites(
        &self,
        base: &BaseSpec,
    ) -> Result<BTreeMap<PackageName, SuiteName>, LockingError> {
        let backports = self.recipe.image.suite.backports();
        let mut chosen = BTreeMap::new();
        for name in &base.backports {
            chosen.insert(name.clone(), backports.parse()?);
        }
        for name in base.sources.keys() {
            chosen.insert(name.clone(), PackageOrigin::LOCAL_SUITE.parse()?);
        }
        for (name, repository) in &base.repositories {
            chosen.insert(name.clone(), repository.as_str().parse()?);
        }
        Ok(chosen)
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
