//! Handles Ctrl-C by removing partial files and exiting with a distinct code.

use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_base::{Failure, with_causes};
use imgbuild_engine::output::partial;
use imgbuild_operate::progress::unfinished;
use rustix::process::{Pid, Signal, kill_process};
use std::io;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// The exit code of an interrupted run (128 + SIGINT, following the shell convention).
pub(crate) const EXIT_CODE: i32 = 130;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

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

/// Runs a program and passes interrupts on to it, so that no tunnel or watch outlives a `kill` of this process.
pub(crate) fn run_until_interrupted(command: &mut Command) -> io::Result<Output> {
    defer_interrupts();
    imgbuild_operate::process::die_with_parent(command);
    let child = command.spawn()?;
    let pid = Pid::from_child(&child);
    let (sender, ended) = channel();
    std::thread::spawn(move || sender.send(child.wait_with_output()));
    let mut is_signalled = false;
    loop {
        match ended.recv_timeout(POLL_INTERVAL) {
            Ok(output) => return output,
            Err(RecvTimeoutError::Timeout) if is_pending() && !is_signalled => {
                is_signalled = true;
                // It may have just exited.
                let _ = kill_process(pid, Signal::TERM);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(error) => return Err(io::Error::other(error)),
        }
    }
}
