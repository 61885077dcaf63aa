//! Completes a recipe's lock for `build`, `run` and `deploy` on a terminal.

use super::args::{BuildArgs, GlobalArgs};
use super::request::{build_request, load_project};
use super::{cache, lock, stage};
use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_engine::build;
use imgbuild_engine::locking::create::{LockOutcome, NewLock};
use imgbuild_engine::locking::missing_pins::MissingPins;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_operate::stage::OperationStage;
use std::cell::Cell;
use std::io;

/// The extent to which a command may change the lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pinning {
    /// Create the lock of a new cluster, or add to an existing one.
    CreateOrAdd,
    Add,
    /// Add pins in memory only.
    Preview,
}

/// Pins that a request has, and the lock on disk does not yet.
#[derive(Default)]
pub(super) struct UnsavedPins(Cell<Option<NewLock>>);

impl UnsavedPins {
    /// Writes them, once. Call it after all checks: a lock that is refused must stay as git has it.
    pub(super) fn save(&self, terminal: &Terminal, project: &Project) -> io::Result<()> {
        self.0
            .take()
            .map_or(Ok(()), |new| lock::write(terminal, project, &new))
    }
}

/// Like [`pin_and_request`], for a build, whose checks come before its work.
pub(super) fn pin_for_build(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    args: &BuildArgs,
) -> Result<BuildRequest> {
    let (request, pins) = pin_and_request(terminal, global, name, args, Pinning::CreateOrAdd)?;
    let Some(new) = pins.0.take() else {
        return Ok(request);
    };
    build::check_before(&request)?;
    let Err(error) = lock::write(terminal, &request.project, &new) else {
        return Ok(request);
    };
    // A read-only checkout may build without them.
    terminal
        .events()
        .warn(format!("cannot complete the lock: {error}"));
    build_request(terminal, global, name, args)
}

/// Creates the build request for a recipe. On a terminal, first adds the pins that it lacks.
pub(super) fn pin_and_request(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    args: &BuildArgs,
    pinning: Pinning,
) -> Result<(BuildRequest, UnsavedPins)> {
    let mut project = load_project(terminal, name)?;
    let resources = cache::resource_options(terminal, global)?;
    let (options, events) = (args.options(), terminal.events());
    let unsaved = UnsavedPins::default();
    if terminal.can_ask()
        && !global.locked
        && let Some(missing) = MissingPins::find(&project, &options)?
        && (missing != MissingPins::WholeLock || pinning == Pinning::CreateOrAdd)
    {
        events.note("adding the pins that the recipe lacks");
        match missing.add(&project, &resources, global.keyring.clone(), &events) {
            Ok(None) => {}
            Ok(Some(new)) if new.report.is_first => {
                lock::save(terminal, &project, new, Some(&options.secret))?;
            }
            Ok(Some(mut new)) => {
                project = project.with_lock(&new.lock)?;
                if pinning == Pinning::Preview {
                    new.report.outcome = LockOutcome::LeftAsItIs;
                    stage::print(terminal, OperationStage::Locked(&new.report));
                } else {
                    unsaved.0.set(Some(new));
                }
            }
            Err(error) if missing.blocks_build() => return Err(error),
            Err(error) => events.warn(format!("cannot complete the lock: {error:#}")),
        }
    }
    Ok((
        BuildRequest::new(project, &resources, &options, events)?,
        unsaved,
    ))
}
