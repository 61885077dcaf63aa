//! Child processes that cannot outlive imgbuild.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};

/// A running child process that is killed and reaped on drop.
#[derive(Debug)]
pub struct ChildProcess(Child);

impl ChildProcess {
    /// Spawns a command that dies with this process. It gets its own process group, so Ctrl-C only
    /// reaches imgbuild.
    pub fn start(command: &mut Command) -> io::Result<Self> {
        command.process_group(0);
        die_with_parent(command);
        command.spawn().map(Self).map_err(|error| {
            let program = command.get_program().to_string_lossy();
            io::Error::new(error.kind(), format!("starting {program}: {error}"))
        })
    }

    /// Writes to the child's standard input, which must be a pipe, and keeps it open.
    pub fn write_stdin(&mut self, text: &[u8]) -> io::Result<()> {
        match &mut self.0.stdin {
            Some(input) => input.write_all(text),
            None => Err(io::ErrorKind::BrokenPipe.into()),
        }
    }

    /// Whether the child is still running.
    pub fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }

    pub(crate) fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.wait()
    }

    /// Kills the child immediately, like a power cut.
    pub fn kill(&mut self) {
        // Ignore errors, since the child may have already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Makes the kernel kill the command's process when the thread that starts it ends.
#[allow(unsafe_code)]
pub fn die_with_parent(command: &mut Command) {
    let parent = std::process::id();
    // SAFETY: between fork and exec only prctl, getppid and _exit run, all of which are
    // async-signal-safe; nothing is allocated and no lock is taken.
    unsafe {
        command.pre_exec(move || {
            nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)?;
            // The parent may have died before the call above.
            if u32::try_from(nix::unistd::getppid().as_raw()) != Ok(parent) {
                return Err(io::Error::from_raw_os_error(nix::libc::ESRCH));
            }
            Ok(())
        });
    }
}
