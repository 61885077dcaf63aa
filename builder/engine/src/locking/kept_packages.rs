//! Selects the packages of the previous lock that a new one keeps.
//!
//! Debian's indexes drop a version as soon as there is a newer one, and a lock does not record
//! dependencies. The resolver therefore learns about such a version from the package's own file,
//! which is in the store, on a mirror or in the snapshot archive.

use super::error::LockingError;
use super::held_kernel::PackagePolicy;
use super::indexes::recipe_suites;
use crate::lock::{Debian, Lock};
use crate::realise::fetching::StoreSink;
use crate::realise::package_download::{explain_fetch_error, fetch_item, package_label};
use crate::realise::{Realisation, StepError};
use crate::resources::Resources;
use imgbuild_base::{Digest, Events, PackageOrigin, Pocket, TreePath};
use imgbuild_debian::deb;
use imgbuild_debian::index::{Index, VerifiedIndex};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::resolve::ResolveOptions;
use imgbuild_fetch::{FetchError, ItemError};
use imgbuild_recipe::resolved::{BaseSpec, Machine};
use imgbuild_recipe::{LockInputs, Recipe};
use imgbuild_store::ExpectedObject;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, mpsc};

/// The previous lock's packages for one machine.
pub(super) struct KeptPackages<'a> {
    old: &'a Lock,
    debian: &'a Debian,
    machine: Machine,
    policy: PackagePolicy<'a>,
    /// The files that may stay in the lock.
    available: BTreeSet<Digest>,
    /// Those of them that no index lists, each with an index for it.
    unlisted: Vec<(&'a LockedPackage, VerifiedIndex)>,
    /// The packages that would stay if their files could be fetched, each with the reason.
    gone: Vec<(&'a LockedPackage, String)>,
}

impl<'a> KeptPackages<'a> {
    /// Returns `None` if `old` has no packages for the machine's architecture.
    pub(super) fn new(old: &'a Lock, machine: Machine, policy: PackagePolicy<'a>) -> Option<Self> {
        let alike = old.machines().filter(|(own, _)| own.arch == machine.arch);
        let (_, debian) = alike.min_by_key(|(own, _)| *own != machine)?;
        Some(Self {
            old,
            debian,
            machine,
            policy,
            available: BTreeSet::new(),
            unlisted: Vec::new(),
            gone: Vec::new(),
        })
    }

    /// Finds each package in the current `indexes`, or else reads its file.
    pub(super) fn locate(
        mut self,
        recipe: &Recipe,
        indexes: &[Index<'_>],
        resources: &Resources,
        events: &Events,
    ) -> Result<Self, LockingError> {
        let records = indexes.iter().flat_map(|index| &index.records);
        let listed: HashSet<Digest> = records.map(|record| record.sha256).collect();
        let mut unlisted = Vec::new();
        for package in &self.debian.packages {
            if self.policy.should_update(package.name.as_str()) {
                continue;
            }
            if listed.contains(&package.sha256) {
                self.available.insert(package.sha256);
            } else if self.has_source(recipe, package)? {
                unlisted.push(package);
            }
        }
        let missing = self.read_stored(unlisted, resources)?;
        let failures = fetch_packages(&missing, resources, events)?;
        for package in self.read_stored(missing, resources)? {
            let what = package_label(package);
            let failure = failures.iter().find(|failure| failure.what() == what);
            self.gone
                .push((package, failure.map_or(what, ToString::to_string)));
        }
        Ok(self)
    }

    /// Makes those `packages` available that are in the store, and returns the others.
    fn read_stored(
        &mut self,
        packages: Vec<&'a LockedPackage>,
        resources: &Resources,
    ) -> Result<Vec<&'a LockedPackage>, StepError> {
        let mut missing = Vec::new();
        for package in packages {
            let file = resources.store.read(&ExpectedObject {
                digest: package.sha256,
                len: Some(package.size.get()),
                what: &package_label(package),
            })?;
            let Some(file) = file else {
                missing.push(package);
                continue;
            };
            let index = VerifiedIndex::of_locked(package, &deb::read_stanza(file.bytes())?);
            self.available.insert(package.sha256);
            self.unlisted.push((package, index));
        }
        Ok(missing)
    }

    /// Whether the recipe still takes packages from where this one came.
    fn has_source(&self, recipe: &Recipe, package: &LockedPackage) -> Result<bool, LockingError> {
        Ok(match package.origin() {
            PackageOrigin::Debian { .. } => {
                let mut components = recipe.image.components_of(self.machine).iter();
                components.any(|one| one.as_str() == package.component.as_str())
                    && recipe_suites(recipe)?
                        .iter()
                        .any(|(suite, _)| *suite == package.suite)
            }
            PackageOrigin::Repository(name) => {
                let key = format!("repository.{name}");
                LockInputs::of(recipe).get(&key) == self.old.inputs.get(&key)
            }
            // The file next to the recipe decides.
            PackageOrigin::Local => false,
        })
    }

    /// Returns indexes for the packages that the current ones lack.
    pub(super) fn indexes(&self) -> impl Iterator<Item = Index<'_>> {
        let all = self.unlisted.iter();
        all.map(|(_, index)| index.parse_foreign().0)
    }

    /// Adds the versions that a base layer keeps, and the packages that it updates.
    pub(super) fn constrain(&self, base: &BaseSpec, options: &mut ResolveOptions) {
        let locked = self.debian.versions_for(base);
        let locked: BTreeMap<_, _> = locked.map(|package| (&package.name, package)).collect();
        for (name, package) in locked {
            if !options.suites.contains_key(name) && self.was_source_chosen(package) {
                options.updated.insert(name.clone());
            } else if self.available.contains(&package.sha256) {
                options.locked.insert(name.clone(), package.version.clone());
            } else if self.policy.should_update(name.as_str()) || self.is_gone(package) {
                options.updated.insert(name.clone());
            }
        }
    }

    fn is_gone(&self, package: &LockedPackage) -> bool {
        self.gone.iter().any(|(gone, _)| *gone == package)
    }

    /// Whether a `[[package]]` section took this package from backports or a repository.
    fn was_source_chosen(&self, package: &LockedPackage) -> bool {
        let setting = match package.origin() {
            PackageOrigin::Debian {
                pocket: Pocket::Backports,
                ..
            } => "suite",
            PackageOrigin::Repository(_) => "repository",
            PackageOrigin::Debian { .. } | PackageOrigin::Local => return false,
        };
        let key = format!("package.{}.{setting}", package.name);
        self.old.inputs.iter().any(|(own, _)| own.ends_with(&key))
    }

    /// Returns the paths of those `packages` that only an earlier snapshot has, by its time.
    pub(super) fn earlier_snapshots(
        &self,
        packages: &[LockedPackage],
    ) -> BTreeMap<String, BTreeSet<TreePath>> {
        let mut by_time: BTreeMap<String, BTreeSet<TreePath>> = BTreeMap::new();
        for (package, _) in &self.unlisted {
            let is_of_debian = matches!(package.origin(), PackageOrigin::Debian { .. });
            if is_of_debian && packages.contains(package) {
                let time = self.debian.snapshot_of(package).to_owned();
                by_time
                    .entry(time)
                    .or_default()
                    .insert(package.path.clone());
            }
        }
        by_time
    }

    /// Warns about those of the new `packages` that replace one whose file is gone.
    pub(super) fn warn_about_gone(&self, packages: &[LockedPackage], events: &Events) {
        for (old, reason) in &self.gone {
            if let Some(new) = packages.iter().rfind(|new| new.name == old.name) {
                events.warn_once(format!(
                    "moved {} from {} to {}, because its file is no longer available: {reason}",
                    old.name, old.version, new.version
                ));
            }
        }
    }
}

/// Fetches packages into the store, and returns the errors of those that are gone.
///
/// # Errors
/// Fails if a later attempt may succeed, since a passing fault must not move a pin.
fn fetch_packages(
    packages: &[&LockedPackage],
    resources: &Resources,
    events: &Events,
) -> Result<Vec<ItemError>, StepError> {
    let run = Realisation::new(resources, events);
    let items = packages.iter().map(|package| fetch_item(package, &run));
    let items = items.collect::<Result<_, _>>()?;
    let (sender, _receiver) = mpsc::channel();
    let sink = Arc::new(StoreSink::new(&resources.store, sender));
    let mut errors = match resources.fetcher.fetch_all(items, sink) {
        Ok(_) => return Ok(Vec::new()),
        Err(FetchError::Items(errors)) => errors,
        Err(error) => return Err(error.into()),
    };
    if errors.iter().all(ItemError::is_gone) {
        return Ok(errors);
    }
    errors.retain(|error| !error.is_gone());
    let error = FetchError::Items(errors);
    Err(explain_fetch_error(error, packages.iter().copied()))
}
