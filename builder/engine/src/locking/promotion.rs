//! Takes over the pins that another cluster has tested.
//!
//! Only the pins come from the other lock. They are resolved and checked like those of any earlier lock.

use super::held_kernel::PackagePolicy;
use super::update_policy::UpdatePolicy;
use crate::lock::diff::{LockChange, diff};
use crate::lock::{Debian, EtcdLock, Lock};
use imgbuild_base::{AnyError, Failure, PackageOrigin, Pocket};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_debian::version::Version;
use imgbuild_recipe::resolved::Machine;
use imgbuild_recipe::{LockInputs, Recipe};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug)]
pub struct Promotion {
    /// The name of the other recipe.
    pub name: String,
    pub tested: Lock,
    pub may_downgrade: bool,
}

impl Promotion {
    /// Returns a lock with the tested pins, and those of `own` for everything else.
    pub(super) fn merge_pins(&self, recipe: &Recipe, own: Option<&Lock>) -> Result<Lock, AnyError> {
        self.check_same_system(recipe)?;
        let locks = || [&self.tested].into_iter().chain(own);
        let mut machines = (recipe.machines().into_iter())
            .map(|machine| (machine, self.merge_packages(recipe, machine, own)));
        let first = machines.next().map(|(_, debian)| debian);
        let first = first.ok_or_else(|| Failure::Recipe.error("the recipe has no nodes"))?;
        let updated = locks().map(Lock::packages_updated).max();
        let etcds = locks().flat_map(Lock::pinned_etcds).cloned().collect();
        let mut pins = Lock::new(recipe, updated.unwrap_or(self.tested.epoch), first, etcds)
            .with_other_machines(machines);
        // The first pin that fits is used.
        for lock in locks() {
            let content = lock.content.clone();
            let is_same_arch = lock.first_machine().arch == recipe.image.machine.arch;
            let images = content.images.into_iter();
            (pins.content.images)
                .extend(images.filter(|image| is_same_arch || image.arch.is_some()));
            pins.content.downloads.extend(content.downloads);
            pins.content.programs.extend(content.programs);
        }
        Ok(pins)
    }

    fn check_same_system(&self, recipe: &Recipe) -> Result<(), AnyError> {
        let (name, suite) = (&self.name, recipe.image.suite.as_str());
        let tested: Vec<_> = self.tested.machines().collect();
        let problem = if !tested
            .iter()
            .any(|(_, debian)| debian.suites.iter().any(|name| name.as_str() == suite))
        {
            format!("{name} does not run Debian {suite}")
        } else if !tested
            .iter()
            .any(|(machine, _)| recipe.archs().contains(&machine.arch))
        {
            format!("{name} has no node of this recipe's architecture")
        } else {
            return Ok(());
        };
        let error = Failure::Lock.error(format!(
            "{problem}, so it has tested none of these packages"
        ));
        Err(error.hint("give both recipes the same `image.suite` and `image.arch`, or use --all"))
    }

    fn merge_packages(&self, recipe: &Recipe, machine: Machine, own: Option<&Lock>) -> Debian {
        let policy = PackagePolicy::new(&UpdatePolicy::Keep, recipe, machine);
        let is_held =
            |package: &LockedPackage| own.is_some() && policy.holds_back(package.name.as_str());
        let mut chosen = list_usable(&self.tested, recipe, machine);
        chosen.retain(|(package, _)| !is_held(package));
        let names: BTreeSet<_> = chosen.iter().map(|(package, _)| &package.name).collect();
        let others = own.map_or_default(|own| list_usable(own, recipe, machine));
        let others = others
            .into_iter()
            .filter(|(package, _)| !names.contains(&package.name));
        let mut merged = Debian {
            packages: Vec::new(),
            earlier_snapshots: BTreeMap::new(),
            ..self.tested.debian(machine).clone()
        };
        for (package, snapshot) in chosen.iter().copied().chain(others) {
            merged.packages.push(package.clone());
            let paths = merged
                .earlier_snapshots
                .entry(snapshot.to_owned())
                .or_default();
            paths.insert(package.path.clone());
        }
        merged
    }

    /// Refuses a new lock that has an older version of a package or a program than `own`.
    pub(super) fn check_downgrades(&self, own: &Lock, new: &Lock) -> Result<(), AnyError> {
        let (before, after) = (list_versions(own), list_versions(new));
        let older = after.iter().filter_map(|(key, new)| {
            let old = before.get(key).filter(|old| *old > new)?;
            Some(format!("{} from {old} to {new}", key.1))
        });
        let older: BTreeSet<String> = older.collect();
        if older.is_empty() || self.may_downgrade {
            return Ok(());
        }
        let (name, list) = (&self.name, Vec::from_iter(older).join("\n  "));
        Err(Failure::Lock
            .error(format!("the pins of {name} would downgrade:\n  {list}"))
            .hint(format!(
                "that may undo security fixes. Update and test {name} first, or pass --allow-downgrade"
            )))
    }

    /// Returns the inputs of `new` that the other cluster lacks, or has in a different version.
    pub(super) fn list_untested(&self, new: &Lock) -> Vec<LockChange> {
        let is_tested = |change: &LockChange| {
            let name = change.what.split(" on ").next().unwrap_or_default();
            let mut own = new
                .packages()
                .filter(|package| package.name.as_str() == name)
                .peekable();
            own.peek().is_some()
                && own.all(|package| {
                    self.tested
                        .packages()
                        .any(|other| other.sha256 == package.sha256)
                })
        };
        let mut changes = diff(Some(&self.tested), new);
        changes.retain(|change| change.new.is_some() && !is_tested(change));
        changes
    }
}

/// Returns those of a lock's packages that the recipe may use on `machine`, each with a time at which the
/// snapshot archive has it.
fn list_usable<'l>(
    lock: &'l Lock,
    recipe: &Recipe,
    machine: Machine,
) -> Vec<(&'l LockedPackage, &'l str)> {
    let alike = lock.machines().filter(|(own, _)| own.arch == machine.arch);
    let Some((_, debian)) = alike.min_by_key(|(own, _)| *own != machine) else {
        return Vec::new();
    };
    let (inputs, bases) = (LockInputs::of(recipe), recipe.nodes_on(machine).bases());
    // Such packages are only installed on request, and then with what they need from the same source.
    let is_usable = |package: &&LockedPackage| {
        let was_chosen = |setting: &str| {
            let key = format!("package.{}.{setting}", package.name);
            lock.inputs.iter().any(|(own, _)| own.ends_with(&key))
        };
        match package.origin() {
            PackageOrigin::Local => false,
            PackageOrigin::Repository(name) => {
                let key = format!("repository.{name}");
                inputs.get(&key) == lock.inputs.get(&key)
                    && (!was_chosen("repository")
                        || bases
                            .iter()
                            .any(|base| base.repositories.contains_key(&package.name)))
            }
            PackageOrigin::Debian {
                pocket: Pocket::Backports,
                ..
            } => bases.iter().any(|base| {
                base.backports.contains(&package.name)
                    || !was_chosen("suite") && !base.backports.is_empty()
            }),
            PackageOrigin::Debian { .. } => true,
        }
    };
    let usable = debian.packages.iter().filter(is_usable);
    usable
        .map(|package| (package, debian.snapshot_of(package)))
        .collect()
}

/// Returns the version of each package and published program, and of etcd. Only packages have a machine.
fn list_versions(lock: &Lock) -> BTreeMap<(Option<Machine>, &str), Version> {
    let packages = lock.machines().flat_map(|(machine, debian)| {
        let packages = debian
            .packages
            .iter()
            .filter(|package| package.origin() != PackageOrigin::Local);
        packages.map(move |package| {
            (
                (Some(machine), package.name.as_str()),
                package.version.clone(),
            )
        })
    });
    let programs = lock.content.programs.iter().filter_map(|program| {
        // In Debian's order, `~` marks a pre-release.
        let version = program
            .version
            .as_ref()?
            .trim_start_matches('v')
            .replace('-', "~");
        Some(((None, program.name.as_str()), version.parse().ok()?))
    });
    let etcd = lock.pinned_etcds().map(EtcdLock::version).min();
    let etcd = etcd.and_then(|version| Some(((None, "etcd"), version.to_string().parse().ok()?)));
    packages.chain(programs).chain(etcd).collect()
}
