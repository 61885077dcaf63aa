//! Completes a recipe's lock for `build`, `run` and `deploy` on a terminal.

use super::args::{BuildArgs, GlobalArgs};
use super::request::load_project;
use super::{cache, lock, stage};
use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_engine::locking::create::LockOutcome;
use imgbuild_engine::locking::missing_pins::MissingPins;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_operate::stage::OperationStage;

/// The extent to which a command may change the lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pinning {
    /// Create the lock of a new cluster, or add to an existing one.
    CreateOrAdd,
    Add,
    /// Add pins in memory only.
    Preview,
}

/// Creates the build request for a recipe. On a terminal, first adds the pins that it lacks.
pub(super) fn pin_and_request(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    args: &BuildArgs,
    pinning: Pinning,
) -> Result<BuildRequest> {
    let mut project = load_project(terminal, name)?;
    let resources = cache::resource_options(terminal, global)?;
    let (options, events) = (args.options(), terminal.events());
    if terminal.can_ask()
        && !global.locked
        && let Some(missing) = MissingPins::find(&project, &options)?
        && (missing != MissingPins::WholeLock || pinning == Pinning::CreateOrAdd)
    {
        events.note("adding the pins that the recipe lacks");
        match missing.add(&project, &resources, global.keyring.clone(), &events) {
            Ok(None) => {}
            Ok(Some(mut new)) if pinning == Pinning::Preview => {
                new.report.outcome = LockOutcome::LeftAsItIs;
                stage::print(terminal, OperationStage::Locked(&new.report));
                project = project.with_lock(&new.lock)?;
            }
            Ok(Some(new)) => lock::save(terminal, &project, new, Some(&options.secret))?,
            Err(error) if missing.blocks_build() => return Err(error),
            Err(error) => events.warn(format!("cannot complete the lock: {error:#}")),
        }
    }
    BuildRequest::new(project, &resources, &options, events)
}
