//! `imgbuild lock`: pins a recipe's inputs.

use super::args::GlobalArgs;
use super::request::load_project;
use super::signing::list_required_keys;
use super::stage;
use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Events, quoted};
use imgbuild_engine::locking::create::{LockOptions, NewLock};
use imgbuild_engine::locking::promotion::Promotion;
use imgbuild_engine::locking::update_policy::UpdatePolicy;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::private::keep_inputs_out_of_git;
use imgbuild_engine::project::role_bypasses::warn_about_role_bypasses;
use imgbuild_engine::project::secret::SecretOptions;
use imgbuild_engine::project::secret::choice::FirstSecret;
use imgbuild_operate::stage::OperationStage;
use imgbuild_publish::follow::{self, FollowRequest};
use std::io;

/// Converts `--update`, `--all` and `--renew` to an update policy.
pub(crate) fn update_policy(update: Vec<String>, all: bool, renew: bool) -> UpdatePolicy {
    match (all, update.is_empty()) {
        (true, _) => UpdatePolicy::All,
        (false, true) if renew => UpdatePolicy::Freeze,
        (false, true) => UpdatePolicy::Keep,
        (false, false) => UpdatePolicy::Update(update.into_iter().collect()),
    }
}

/// Reads the lock of the recipe that `--from` names.
fn read_promotion(name: String, may_downgrade: bool) -> Result<Promotion> {
    let tested = Project::find(&name).and_then(|project| project.matching_lock());
    let tested = tested.map_err(|error| {
        let error = AnyError::from(error).while_doing(format!("reading the lock of {name}"));
        error.hint(format!("check it with `imgbuild check {}`", quoted(&name)))
    })?;
    Ok(Promotion {
        name,
        tested,
        may_downgrade,
    })
}

/// The options `--from` and `--allow-downgrade`.
pub(super) struct PinSource {
    pub(super) from: Option<String>,
    pub(super) may_downgrade: bool,
}

/// Locks a recipe. A first lock records the `secret`.
pub(super) fn lock(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    mut options: LockOptions,
    source: PinSource,
    secret: Option<&SecretOptions>,
) -> Result<()> {
    let (project, events) = (load_project(terminal, name)?, terminal.events());
    let new = if options.update == UpdatePolicy::Freeze {
        project.clone()
    } else {
        project.for_new_lock()?
    };
    let resources = &global.resource_options()?;
    let followed = project.recipe.updates.as_ref();
    let lock = match followed
        .filter(|updates| updates.release.is_some() && options.update == UpdatePolicy::Keep)
    {
        Some(updates) => follow::lock(&FollowRequest {
            project: &project,
            place: source.from.as_deref().unwrap_or(updates.url.as_str()),
            keys: &list_required_keys(&project.recipe, &[])?,
            may_downgrade: source.may_downgrade,
            renew: options.renew,
            diff_only: options.diff_only,
            resources,
            events: &events,
        })?,
        None => {
            let promotion = source
                .from
                .map(|name| read_promotion(name, source.may_downgrade));
            options.promotion = promotion.transpose()?;
            note_defaults(&project, &new, &events);
            NewLock::create(&new, resources, &options, &events)?
        }
    };
    if options.diff_only {
        warn_about_role_bypasses(&new.recipe, &lock.lock, &events);
        stage::print(terminal, OperationStage::Locked(&lock.report));
        return Ok(());
    }
    save(terminal, &new, lock, secret)?;
    secret.map_or(Ok(()), |secret| {
        super::secret::copy_former_secrets(terminal, &new, secret)
    })
}

/// Writes a new lock and reports its changes. A first lock records the `secret`.
pub(super) fn save(
    terminal: &Terminal,
    project: &Project,
    mut lock: NewLock,
    secret: Option<&SecretOptions>,
) -> Result<()> {
    let events = terminal.events();
    let secret = secret
        .filter(|_| lock.report.is_first)
        .and_then(|secret| FirstSecret::find_or_create(project, secret, &events));
    if let Some(secret) = &secret {
        lock.pin_secret(secret.fingerprint)?;
    }
    write(terminal, project, &lock)?;
    if let Some(path) = secret.and_then(|secret| secret.created) {
        terminal.print_summary(&stage::new_secret_note(&path));
    }
    Ok(())
}

pub(super) fn write(terminal: &Terminal, project: &Project, lock: &NewLock) -> io::Result<()> {
    let events = terminal.events();
    lock.write()?;
    warn_about_role_bypasses(&project.recipe, &lock.lock, &events);
    keep_inputs_out_of_git(project, &events);
    stage::print(terminal, OperationStage::Locked(&lock.report));
    Ok(())
}

/// Mentions short certificates, and packages that the `new` lock adds unasked.
fn note_defaults(project: &Project, new: &Project, events: &Events) {
    if project
        .defaults()
        .iter()
        .any(|it| it == ("pki.leaf_days", "365"))
    {
        events.note(
            "this lock keeps its certificates of one year; for ten years, set `leaf_days = 3650` in [pki]",
        );
    }
    let mut nodes = project.recipe.nodes.iter().zip(&new.recipe.nodes);
    if nodes.any(|(old, new)| {
        let (old, new) = (&old.system.base, &new.system.base);
        !old.essential && new.essential && new.named_packages().next().is_some()
    }) {
        events.note(
            "nodes with additional packages now always get Debian's Essential packages, which those \
             rely on",
        );
    }
}
