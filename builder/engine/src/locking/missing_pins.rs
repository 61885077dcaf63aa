//! Adds the pins that an edited recipe lacks, so that a build needs no `imgbuild lock` first.

use super::create::{LockOptions, LockOutcome, NewLock};
use super::update_policy::UpdatePolicy;
use crate::lock::Lock;
use crate::lock::selection::describe_missing_for_users;
use crate::project::Project;
use crate::project::request::BuildOptions;
use crate::project::secret::SecretFile;
use crate::project::secret::record::SecretRecord;
use crate::resources::ResourceOptions;
use imgbuild_base::{AnyError, Events, Failure, PackageOrigin};
use imgbuild_recipe::{LockInputs, Recipe, is_public_recipe};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The way in which a recipe's lock falls short.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingPins {
    /// The cluster is new, and has neither a lock nor a secret.
    WholeLock,
    /// The lock does not match the recipe.
    Inputs,
    /// The lock can be built, but lacks packages for the recipe's users.
    PackagesForUsers,
    /// The lock can be built, but lacks the IDs of the recipe's users.
    UserIds,
}

impl MissingPins {
    /// Returns `None` if nothing is missing, or if only the owner may decide what the lock contains.
    pub fn find(project: &Project, build: &BuildOptions) -> Result<Option<Self>, AnyError> {
        if project.lock_path().is_err() || is_public_recipe(project.file_text()) {
            return Ok(None);
        }
        let recipe = &project.recipe;
        // Only `lock` chooses the release that a site follows.
        if recipe.followed_release().is_some() {
            let lock = project.lock()?.filter(|lock| lock.check(recipe).is_ok());
            return Ok(lock.and_then(|lock| Self::find_user_ids(recipe, &lock)));
        }
        let Some(lock) = project.lock()? else {
            // A lost lock must be restored: a new one would not have the cluster's keys and IDs.
            return Ok((!has_secret(project, build)).then_some(Self::WholeLock));
        };
        if lock.check(recipe).is_err() {
            return Ok(Some(Self::Inputs));
        }
        for (machine, debian) in lock.machines() {
            let is_locked =
                |name: &str| debian.packages.iter().any(|one| one.name.as_str() == name);
            let missing = describe_missing_for_users(recipe, machine, is_locked);
            if !missing
                .map_err(|error| Failure::Other.error(error))?
                .is_empty()
            {
                return Ok(Some(Self::PackagesForUsers));
            }
        }
        Ok(Self::find_user_ids(recipe, &lock))
    }

    fn find_user_ids(recipe: &Recipe, lock: &Lock) -> Option<Self> {
        let mut ids = lock.ids.clone();
        ids.pin_users(recipe);
        (ids != lock.ids).then_some(Self::UserIds)
    }

    /// Whether a build fails without these pins.
    pub const fn blocks_build(self) -> bool {
        matches!(self, Self::WholeLock | Self::Inputs)
    }

    /// Returns the completed lock. Writes only to the store.
    ///
    /// # Errors
    /// Fails if a pinned package would have to change.
    pub fn add(
        self,
        project: &Project,
        resources: &ResourceOptions,
        keyring: Option<PathBuf>,
        events: &Events,
    ) -> Result<Option<NewLock>, AnyError> {
        let options = LockOptions {
            promotion: None,
            update: match self {
                Self::UserIds => UpdatePolicy::Freeze,
                Self::WholeLock | Self::Inputs | Self::PackagesForUsers => UpdatePolicy::Keep,
            },
            updates_etcd: false,
            renew: false,
            skip: Vec::new(),
            keyring,
            diff_only: false,
        };
        let new = NewLock::create(project, resources, &options, events)?;
        if let Some(old) = project.lock()? {
            check_pins_stay(&project.recipe, &old, &new.lock)?;
        }
        Ok(Some(new).filter(|new| new.report.outcome != LockOutcome::UpToDate))
    }
}

/// Whether the cluster has ever had a secret, as far as this machine can tell.
fn has_secret(project: &Project, build: &BuildOptions) -> bool {
    let given = SecretFile::new(&build.secret, project.secret_path());
    let mut outputs = build.out.iter().cloned().chain([project.out_path()]);
    given.path().exists()
        || project.secret_path().exists()
        || outputs.any(|out| SecretRecord::from_output(&out).is_some())
        || SecretRecord::from_release(&project.release_path()).is_some()
}

/// Refuses a different version of any pinned package, unless the recipe now chooses it.
fn check_pins_stay(recipe: &Recipe, old: &Lock, new: &Lock) -> Result<(), AnyError> {
    let edits = LockInputs::of(recipe).differences(&old.inputs);
    let is_chosen = |name: &str| {
        let section = format!("package.{name}.");
        edits.iter().any(|edit| edit.key.contains(&section))
    };
    let mut moved = BTreeSet::new();
    for (machine, debian) in new.machines().filter(|(one, _)| old.has_machine(*one)) {
        let pinned = &old.debian(machine).packages;
        for package in &debian.packages {
            let before = Vec::from_iter(pinned.iter().filter(|one| one.name == package.name));
            let is_kept = before.iter().any(|one| one.sha256 == package.sha256);
            let is_own = matches!(package.origin(), PackageOrigin::Local);
            if let Some(before) = before.first()
                && !(is_kept || is_own || is_chosen(package.name.as_str()))
            {
                let (name, from, to) = (&package.name, &before.version, &package.version);
                moved.insert(format!("\n  {name} from {from} to {to}"));
            }
        }
    }
    if moved.is_empty() {
        return Ok(());
    }
    let list: String = moved.into_iter().collect();
    let error = format!("the recipe cannot be locked without changing pinned packages:{list}");
    Err(Failure::Lock
        .error(error)
        .hint("to accept these versions, run `imgbuild lock NAME`"))
}
