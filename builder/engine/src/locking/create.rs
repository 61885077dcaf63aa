//! Locks a recipe: pins its inputs and test-installs them to check that they are compatible.

use super::following::refuse_own_pins;
use super::pin_content::ContentPinner;
use super::pin_etcd::{EtcdPinner, PinnedEtcds, ReleaseChoice};
use super::pin_ids::IdPinner;
use super::promotion::Promotion;
use super::repositories;
use super::resolve::{ResolvedLock, Resolver, snapshot_time};
use super::stopped_scripts;
use super::update_policy::UpdatePolicy;
use crate::install_check::job_runners::JobRunners;
use crate::install_check::{self, Installation};
use crate::kept_downloads::KeptDownloads;
use crate::lock::Lock;
use crate::lock::diff::{LockChange, diff};
use crate::project::Project;
use crate::project::authority::{self, AuthorityFiles};
use crate::project::epoch;
use crate::project::lock_file::LockFile;
use crate::project::own_packages;
use crate::resources::{ResourceOptions, Resources, open_store, store_path};
use imgbuild_base::{AnyError, Arch, Epoch, Events, Failure, input, with_causes};
use imgbuild_debian::release::Keyring;
use imgbuild_fetch::mirrors::SnapshotTime;
use imgbuild_pki::SecretFingerprint;
use imgbuild_recipe::resolved::Machine;
use imgbuild_recipe::{EDITION_KEY, LockInputs, Recipe};
use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Options for locking a recipe.
#[derive(Clone, Debug)]
pub struct LockOptions {
    /// The packages to update.
    pub update: UpdatePolicy,
    /// Whether a series of etcd takes its newest release, even if `update` moves nothing.
    pub updates_etcd: bool,
    /// Whether to update the timestamp even if nothing else changes.
    pub renew: bool,
    /// Suites to skip.
    pub skip: Vec<String>,
    /// Keyring for verifying the Debian archive, instead of the built-in keys.
    pub keyring: Option<PathBuf>,
    /// Whether to report changes without writing the lock.
    pub diff_only: bool,
    /// The cluster whose pins are preferred to the recipe's own.
    pub promotion: Option<Promotion>,
}

impl LockOptions {
    fn choose_etcd(&self) -> ReleaseChoice<'_> {
        match &self.promotion {
            _ if self.updates_etcd || self.update.should_update("etcd") => ReleaseChoice::Newest,
            Some(promotion) => ReleaseChoice::Tested(&promotion.tested),
            None => ReleaseChoice::Locked,
        }
    }
}

/// The changes from the previous lock, and whether the file is written.
#[derive(Clone, Debug)]
pub struct LockReport {
    pub path: PathBuf,
    pub outcome: LockOutcome,
    /// Number of pinned Debian packages.
    pub packages: usize,
    pub changes: Vec<LockChange>,
    /// After a promotion: the inputs that the other cluster lacks or has in a different version.
    pub untested: Vec<LockChange>,
    /// Whether the recipe had no lock before.
    pub is_first: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockOutcome {
    Written,
    UpToDate,
    /// The lock has changes, but only a diff was requested.
    LeftAsItIs,
}

/// A lock that has not been written yet.
#[derive(Clone, Debug)]
pub struct NewLock {
    pub lock: Lock,
    pub report: LockReport,
    text: String,
    file: Arc<LockFile>,
}

/// To a script on a node, a changed answer looks like an upgrade, in which the existing settings win.
/// Reconfiguring instead would be dangerous: slapd then moves its database away.
fn note_answers_of_node_scripts(project: &Project, events: &Events) {
    let mut packages = std::collections::BTreeSet::new();
    for base in project.recipe.bases() {
        let owners = || {
            base.debconf
                .keys()
                .filter_map(|question| question.as_str().split('/').next())
        };
        let asking = base.node_scripts.iter().map(|package| package.as_str());
        packages.extend(asking.filter(|name| owners().any(|owner| name.starts_with(owner))));
    }
    for package in packages {
        events.note(format!(
            "only new nodes get the answers for {package} in `image.debconf`: on the others, change \
             its settings with its own tools"
        ));
    }
}

impl NewLock {
    /// Locks a recipe. Writes only to the store.
    pub fn create(
        project: &Project,
        resources: &ResourceOptions,
        options: &LockOptions,
        events: &Events,
    ) -> Result<Self, AnyError> {
        project.lock_writer()?;
        let old = project.lock()?;
        let is_frozen = options.update == UpdatePolicy::Freeze;
        let is_matching = |old: &Lock| old.check(&project.recipe).is_ok();
        if !is_frozen || options.updates_etcd || !old.as_ref().is_some_and(is_matching) {
            refuse_own_pins(&project.recipe)?;
        }
        let resources = ResourceOptions {
            // The trial installation does not produce reusable results.
            cache: None,
            ..resources.clone()
        };
        let store = open_store(&store_path(resources.store.as_deref())?, events)?;
        let (identity, what) = (
            project.root_owner().identity,
            format!("locking {}", project.name()),
        );
        let downloads = Arc::new(KeptDownloads::open(&store, &identity, &what)?);
        let locker = Locker {
            downloads: &downloads,
            project,
            resources: &resources,
            options,
            now: epoch::now(events)?,
            events,
        };
        let new = match &old {
            Some(old) if is_frozen && locker.has_packages(old) => locker.keep_packages(old),
            Some(old) if is_frozen => {
                events.note("the recipe's inputs have changed, so its packages are resolved again");
                locker.resolve(Some(old))
            }
            old => locker.resolve(old.as_ref()),
        };
        downloads.finish(&new);
        let mut new = Self::finish(project, new?, options.diff_only)?;
        if old.is_some() {
            note_answers_of_node_scripts(project, events);
        }
        if let Some(promotion) = &options.promotion {
            new.report.untested = promotion.list_untested(&new.lock);
        }
        Ok(new)
    }

    /// Checks the pins `new`, and compares them with the project's lock file.
    pub fn finish(project: &Project, mut new: Lock, diff_only: bool) -> Result<Self, AnyError> {
        let file = project.lock_writer()?.clone();
        if project.recipe.list_edition_changes().is_empty() {
            new.defaults.remove(EDITION_KEY);
        }
        let issuance = imgbuild_cluster::Issuance {
            from: new.certificates_start(),
            keys: new.keys(),
        };
        authority::check(project, &AuthorityFiles::default(), issuance)?;
        let old = project.lock()?;
        let is_written = project
            .lock_file()?
            .is_some_and(|(text, _)| new.is_written_as(&text));
        let outcome = match (is_written, diff_only) {
            (true, _) => LockOutcome::UpToDate,
            (false, true) => LockOutcome::LeftAsItIs,
            (false, false) => LockOutcome::Written,
        };
        Ok(Self {
            text: new.to_text()?,
            report: LockReport {
                path: file.path().to_owned(),
                outcome,
                packages: new.packages().count(),
                changes: diff(old.as_ref(), &new),
                untested: Vec::new(),
                is_first: old.is_none(),
            },
            lock: new,
            file,
        })
    }

    /// Records the cluster's secret.
    pub fn pin_secret(&mut self, fingerprint: SecretFingerprint) -> Result<(), AnyError> {
        self.lock.secret = Some(fingerprint.to_string());
        self.text = self.lock.to_text()?;
        Ok(())
    }

    /// Writes the lock if it differs from the existing file.
    pub fn write(&self) -> io::Result<()> {
        match self.report.outcome {
            LockOutcome::Written => self.file.write(&self.text),
            LockOutcome::UpToDate | LockOutcome::LeftAsItIs => Ok(()),
        }
    }
}

/// The inputs of a new lock.
struct Locker<'a> {
    project: &'a Project,
    resources: &'a ResourceOptions,
    downloads: &'a Arc<KeptDownloads>,
    options: &'a LockOptions,
    now: Epoch,
    events: &'a Events,
}

impl Locker<'_> {
    /// Whether `old` pins everything that the recipe needs, apart from a different version of etcd.
    fn has_packages(&self, old: &Lock) -> bool {
        LockInputs::of(&self.project.recipe).differs_only_in_etcd(&old.inputs)
    }

    /// Changes only etcd and the certificates. Without a new etcd, this needs no network.
    fn keep_packages(&self, old: &Lock) -> Result<Lock, AnyError> {
        let recipe = &self.project.recipe;
        let mut resources = Resources::for_lock(self.resources, recipe, old, self.events)?;
        resources.downloads = Some(self.downloads.clone());
        let pinner = EtcdPinner {
            recipe,
            old: Some(old),
            choice: self.options.choose_etcd(),
            update: &self.options.update,
            resources: &resources,
            events: self.events,
        };
        let PinnedEtcds {
            recipe: moved,
            locks,
        } = pinner.pin()?;
        let is_renewed = self.options.renew || !old.pinned_etcds().eq(&locks);
        let mut lock = old.clone().with_etcds(&moved, locks);
        if !self.options.diff_only {
            lock.ids.pin_users(recipe);
        }
        Ok(if is_renewed {
            lock.renewed(self.now)
        } else {
            lock
        })
    }

    /// Pins all inputs from the mirrors' current indexes.
    fn resolve(&self, old: Option<&Lock>) -> Result<Lock, AnyError> {
        let Self {
            project,
            options,
            now,
            events,
            ..
        } = *self;
        let snapshot = SnapshotTime::Present(snapshot_time(now)?);
        let mut resources =
            Resources::new(self.resources, &project.recipe, Some(snapshot), events)?;
        let promotion = options.promotion.as_ref();
        let promoted = promotion
            .map(|promotion| promotion.merge_pins(&project.recipe, old))
            .transpose()?;
        let pins = promoted.as_ref().or(old);
        if let Some(pins) = pins {
            resources = resources.with_snapshots(self.resources, &project.recipe, pins)?;
        }
        resources.downloads = Some(self.downloads.clone());
        let keyring = load_keyring(options.keyring.as_deref())?;
        let content = ContentPinner {
            project,
            old: pins,
            update: &options.update,
            resources: &resources,
            events,
        }
        .pin()?;
        let mut others = repositories::fetch_indexes(project, &resources, now, events)?;
        for machine in project.recipe.machines() {
            let local = own_packages::build_index(project, machine, &resources, events)?;
            others.entry(machine).or_default().extend(local);
        }
        let mut runners = JobRunners::guess(&project.recipe, old);
        let mut is_guess = true;
        let new = loop {
            let resolver = Resolver {
                others: &others,
                content: &content,
                recipe: &project.recipe,
                old,
                pins,
                update: &options.update,
                etcd: options.choose_etcd(),
                runners: &runners,
                renew: options.renew,
                skip: &options.skip,
                keyring: &keyring,
                resources: &resources,
                now,
                events,
            };
            let resolved = resolver.lock()?;
            if let Some((promotion, old)) = promotion.zip(old) {
                promotion.check_downgrades(old, &resolved.lock)?;
            }
            match self.try_installing(resolved, old, is_guess.then_some(&runners), &resources)? {
                Installation::Works(lock) => break *lock,
                Installation::Needs(needed) => (runners, is_guess) = (needed, false),
            }
        };
        if let Some(old) = old.filter(|_| !options.diff_only) {
            stopped_scripts::check(&project.recipe, old, &new)?;
        }
        if !options.diff_only {
            stopped_scripts::check_services(&project.recipe, &new)?;
        }
        repositories::warn_about_deletion(&project.recipe, old, &new, events);
        if let Some(old) = old {
            note_new_limits(&project.recipe, old, events);
        }
        Ok(new)
    }

    /// Completes a lock with the results of installing its packages, unless the `old` one has them.
    fn try_installing(
        &self,
        resolved: ResolvedLock,
        old: Option<&Lock>,
        guessed: Option<&JobRunners>,
        resources: &Resources,
    ) -> Result<Installation, AnyError> {
        let ResolvedLock { mut lock, archive } = resolved;
        let (mut project, events) = (self.project.clone(), self.events);
        project.recipe.follow_locked_etcd(&lock.inputs);
        let project = &project;
        if self.options.diff_only {
            return Ok(Installation::Works(Box::new(lock)));
        }
        let text = project.lock_file()?.map_or_default(|(text, _)| text);
        let is_same = old.is_some_and(|old| {
            old.machines().eq(lock.machines())
                && old.inputs == lock.inputs
                && !old.ids.packages.is_empty()
                && old.content == lock.content
                // A newer imgbuild, or a change to the recipe, may have solved a script's problem.
                && old.machines().all(|(_, debian)| debian.problems.is_empty())
                // The version that wrote it may have made fewer checks.
                && old.is_written_as(&text)
        });
        lock.ids.pin_users(&project.recipe);
        if is_same {
            return Ok(Installation::Works(Box::new(lock)));
        }
        // The trial installation keeps those that need it.
        for machine in project.recipe.machines() {
            let debian = lock.debian_mut(machine);
            let names = debian.packages.iter().map(|it| it.name.to_string());
            debian.extended_scripts = names.collect();
        }
        let pinner = IdPinner {
            project,
            resources,
            events,
        };
        pinner.pin(&mut lock, old, self.resources)?;
        install_check::check_installation(project, lock, &archive, guessed, resources, events)
    }
}

/// Reports the defaults of the other members that a newly added Raspberry Pi changes.
fn note_new_limits(recipe: &Recipe, old: &Lock, events: &Events) {
    if !recipe.members().any(|node| old.has_machine(node.machine())) {
        return;
    }
    let find_first = |has_limit: fn(Machine) -> bool| {
        let is_new = !old.machines().any(|(machine, _)| has_limit(machine));
        recipe
            .members()
            .find(|node| is_new && has_limit(node.machine()))
    };
    if let Some(node) = find_first(Machine::is_raspberry_pi) {
        events.note(format!(
            "{} is a Raspberry Pi, so all members now default to its longer heartbeat and election timeout",
            node.name
        ));
    }
    if let Some(node) = find_first(|machine| machine.arch == Arch::Armhf) {
        events.note(format!(
            "{} is 32-bit, so all members now default to a quota of at most 512 MiB, and to an etcd \
             that is compiled from source: check the size of the database with `imgbuild status`",
            node.name
        ));
    }
}

/// Loads the archive signing keys from `file`, or the built-in ones by default.
pub(super) fn load_keyring(file: Option<&Path>) -> Result<Keyring, AnyError> {
    let wrong = |error: &dyn Error| Failure::Verify.error(with_causes(error));
    let keyring = match file {
        None => Keyring::builtin(),
        Some(file) => Keyring::from_armored(&input::read(file).map_err(|error| wrong(&error))?),
    };
    keyring.map_err(|error| wrong(&error))
}
