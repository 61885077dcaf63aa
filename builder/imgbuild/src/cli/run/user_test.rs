//! The command after `--`, which tests the running cluster from this machine.

use crate::failure::Result;
use imgbuild_base::{Failure, quoted};
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Child, Command};

/// Shells add this to the number of the signal that has ended a program.
const SIGNAL_OFFSET: i32 = 128;

/// Fails if the command's program does not exist, which would otherwise show only after the boot.
pub(in crate::cli) fn check_program(command: &[OsString]) -> Result<()> {
    let Some(program) = command.first().map(Path::new) else {
        return Ok(());
    };
    if which::which(program).is_ok() {
        return Ok(());
    }
    let error = Failure::Usage.error(format!("{} is not an executable program", quoted(program)));
    Err(error.hint(
        "pass a program in PATH or its path, or a shell's command line as `-- sh -c 'COMMAND'`",
    ))
}

/// Dropping it ends the command.
pub(super) struct UserTest(Child);

impl UserTest {
    /// With `is_json`, the command's output goes to standard error.
    pub(super) fn start(program: &OsStr, arguments: &[OsString], is_json: bool) -> Result<Self> {
        let mut command = Command::new(program);
        if is_json {
            command.stdout(io::stderr());
        }
        let child = command.args(arguments).spawn().map_err(|error| {
            Failure::Other.error(format!(
                "cannot run {}: {error}",
                quoted(Path::new(program))
            ))
        })?;
        Ok(Self(child))
    }

    /// Returns `None` while the command runs.
    pub(super) fn exit_code(&mut self) -> io::Result<Option<i32>> {
        Ok(self.0.try_wait()?.map(|status| {
            let signal = status.signal().unwrap_or_default();
            status.code().unwrap_or(SIGNAL_OFFSET + signal)
        }))
    }
}

impl Drop for UserTest {
    fn drop(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) {
            // It may have just exited. If it ignores the signal, a second interrupt ends the wait.
            let _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
            let _ = self.0.wait();
        }
    }
}
