//! `imgbuild lock`: pins a recipe's inputs.

use super::args::GlobalArgs;
use super::request::load_project;
use super::stage;
use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_engine::locking::create::{LockOptions, NewLock};
use imgbuild_engine::locking::update_policy::UpdatePolicy;
use imgbuild_engine::project::private::keep_inputs_out_of_git;
use imgbuild_engine::project::role_bypasses::warn_about_role_bypasses;
use imgbuild_engine::project::secret::SecretOptions;
use imgbuild_engine::project::secret_choice::FirstSecret;
use imgbuild_operate::stage::OperationStage;

/// Converts `--update`, `--all` and `--renew` to an update policy.
pub(crate) fn update_policy(update: Vec<String>, all: bool, renew: bool) -> UpdatePolicy {
    match (all, update.is_empty()) {
        (true, _) => UpdatePolicy::All,
        (false, true) if renew => UpdatePolicy::Freeze,
        (false, true) => UpdatePolicy::Keep,
        (false, false) => UpdatePolicy::Update(update.into_iter().collect()),
    }
}

/// Locks a recipe with the current defaults, and reports each default that changed since the
/// previous lock. A mere renewal keeps the defaults. A first lock records the `secret`.
pub(crate) fn lock(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    options: &LockOptions,
    secret: Option<&SecretOptions>,
) -> Result<()> {
    let (project, events) = (load_project(terminal, name)?, terminal.events());
    let new = if options.update == UpdatePolicy::Freeze {
        project.clone()
    } else {
        project.with_new_defaults()?
    };
    for (key, former) in project.former_defaults(&new) {
        if key == imgbuild_recipe::SRV_KEY {
            events.note(
                "/srv now persists across reboots; to reset it at every boot as before, add a \
                 [[directory]] with `path = \"/srv\"` and `persist = false`",
            );
            continue;
        }
        if key == imgbuild_recipe::CONSOLE_KEY {
            events.note(
                "physical PCs no longer use the serial port as a console; to keep it, add \
                 \"console=ttyS0,115200\" to `args` in [kernel]",
            );
            continue;
        }
        let (section, name) = key.split_once('.').unwrap_or(("", key));
        events.note(format!(
            "the default of {key} has changed since this recipe was locked; to keep the old one, set \
             `{name} = {former}` in [{section}]"
        ));
    }
    if project
        .defaults()
        .iter()
        .any(|it| it == ("pki.leaf_days", "365"))
    {
        events.note(
            "this lock keeps its certificates of one year; for ten years, set `leaf_days = 3650` in [pki]",
        );
    }
    let mut lock = NewLock::create(&new, &global.resource_options()?, options, &events)?;
    let secret = secret
        .filter(|_| lock.report.is_first && !options.diff_only)
        .and_then(|secret| FirstSecret::find_or_create(&new, secret, &events));
    if let Some(secret) = &secret {
        lock.pin_secret(secret.fingerprint)?;
    }
    lock.write()?;
    warn_about_role_bypasses(&new.recipe, &lock.lock, &events);
    if !options.diff_only {
        keep_inputs_out_of_git(&new, &events);
    }
    stage::print(terminal, OperationStage::Locked(&lock.report));
    if let Some(path) = secret.and_then(|secret| secret.created) {
        terminal.print_summary(&stage::new_secret_note(&path));
    }
    Ok(())
}
