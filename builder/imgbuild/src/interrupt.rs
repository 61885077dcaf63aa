//! Handles Ctrl-C by removing partial files and exiting with a distinct code.

use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_base::{Failure, with_causes};
use imgbuild_engine::output::partial;
use imgbuild_operate::unfinished;
use std::sync::atomic::{AtomicBool, Ordering};

/// The exit code of an interrupted run (128 + SIGINT, following the shell convention).
pub(crate) const EXIT_CODE: i32 = 130;

static PENDING: AtomicBool = AtomicBool::new(false);
static DEFERRED: AtomicBool = AtomicBool::new(false);

/// Installs the handler for SIGINT, SIGTERM and SIGHUP.
pub(crate) fn install(terminal: &Terminal) -> Result<()> {
    let events = terminal.events();
    let installed = ctrlc::set_handler(move || {
        if DEFERRED.load(Ordering::SeqCst) && !PENDING.swap(true, Ordering::SeqCst) {
            return;
        }
        for problem in unfinished::list_problems() {
            events.warn(problem);
        }
        if let Some(left) = unfinished::abort() {
            events.warn(format!(
                "interrupted: {left}. To resume: `imgbuild ARGUMENTS`"
            ));
        }
        partial::remove_all();
        std::process::exit(EXIT_CODE);
    });
    installed.map_err(|error| Failure::Other.error(with_causes(&error)))
}

/// Makes the first interrupt only set a flag, for commands that shut down gracefully.
pub(crate) fn defer_interrupts() {
    DEFERRED.store(true, Ordering::SeqCst);
}

/// Whether a deferred interrupt has been received.
pub(crate) fn is_pending() -> bool {
    PENDING.load(Ordering::SeqCst)
}
