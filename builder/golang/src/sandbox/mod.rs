//! Runs a program in a sandbox that exposes only its inputs.
//!
//! The current executable re-executes itself (`/proc/self/exe`) with a hidden first argument, and
//! [`sandbox_main`] takes over in that helper process before any threads exist. The helper enters
//! new user, mount, network, pid, IPC and UTS namespaces (`namespaces(7)`), builds a tmpfs root
//! with only the [`Mount`]s, and drops the old root (`pivot_root(2)`). It then applies landlock
//! (`landlock(7)`) and a system call filter (`seccomp(2)`). Finally it starts the program as an
//! unprivileged user and as pid 1, so any leftover processes die when the program exits.
//!
//! If the host denies user namespaces, as some containers and hardened kernels do, landlock and the
//! filter still apply. The program can only read its inputs and write its scratch directory, and
//! cannot create sockets or access other processes, but it can see that other files and processes
//! exist. [`Confinement`] reports the mode that was used. If neither namespaces nor landlock are
//! available, the program is not run.

mod filter;
mod inside;

use imgbuild_base::{AnyError, Events, Failure};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

pub use inside::sandbox_main;

/// The hidden first argument.
const HELPER_ARG: &str = "__imgbuild_sandbox";

/// The program's access to a mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MountAccess {
    /// Read and execute.
    Read,
    /// Read and write, but not execute.
    Write,
}

/// A host directory or file exposed to the program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// Placeholder for the path in arguments and variables, written in braces: `{go}/bin/go`.
    pub name: String,
    pub host: PathBuf,
    /// Absolute path inside the sandbox. Without namespaces, the host path is used instead.
    pub inside: PathBuf,
    pub access: MountAccess,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Namespaces {
    /// Use namespaces if the host allows them.
    #[default]
    Try,
    /// Use only landlock and the system call filter.
    Avoid,
}

/// A program to run, with everything that it may access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sandbox {
    /// Host paths to expose. `/dev/null`, `/dev/zero` and `/dev/urandom` are always added.
    pub mounts: Vec<Mount>,
    /// An existing empty directory on which the new root is mounted.
    pub root: PathBuf,
    pub env: Vec<(String, String)>,
    pub argv: Vec<String>,
    pub cwd: String,
    pub namespaces: Namespaces,
}

/// The level of confinement that was achieved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Confinement {
    Namespaces {
        /// Whether landlock was also enforced.
        landlock: bool,
        /// Whether system calls were filtered, too.
        filter: bool,
    },
    /// Landlock without namespaces.
    Landlock {
        /// Whether system calls were filtered, too.
        filter: bool,
    },
}

impl Confinement {
    /// Returns a warning for the user if confinement was incomplete.
    pub const fn warning(self) -> Option<&'static str> {
        match self {
            Self::Namespaces { filter: true, .. } => None,
            Self::Namespaces { filter: false, .. } => Some(
                "this kernel has no system call filters (CONFIG_SECCOMP_FILTER): the compiler \
                 ran in namespaces without one (files confined, no network)",
            ),
            Self::Landlock { filter: true } => Some(
                "this host denies user namespaces: the compiler ran under landlock and a system \
                 call filter instead (no access to other files or the network, but it could see \
                 which files and processes exist)",
            ),
            Self::Landlock { filter: false } => Some(
                "this host denies user namespaces, and its kernel has no system call filters \
                 (CONFIG_SECCOMP_FILTER): the compiler's files were confined, its network access \
                 was not",
            ),
        }
    }
}

/// The result of running a sandboxed program.
#[derive(Clone, Debug)]
pub struct SandboxOutput {
    pub status: ExitStatus,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
    pub confinement: Confinement,
}

/// The last line of the helper's standard output, after all of the program's output.
#[derive(Serialize, Deserialize)]
enum SandboxReport {
    Confined(Confinement),
    /// Namespaces are denied and landlock failed with the given error, so the program was not run.
    Unsupported(String),
    Failed(String),
}

/// The request that the helper reads from its standard input.
#[derive(Serialize, Deserialize)]
struct SandboxRequest {
    sandbox: Sandbox,
    parent: u32,
}

impl Sandbox {
    /// Runs the program and waits for it to exit. A failure of the program itself is reported in
    /// [`SandboxOutput::status`].
    ///
    /// The program is killed when the calling thread exits.
    ///
    /// # Errors
    /// Fails without running the program if it cannot be confined or started.
    pub fn run(&self, events: &Events) -> Result<SandboxOutput, AnyError> {
        self.run_streaming(events, |_| {})
    }

    /// Like [`Self::run`], but calls `told` for each line of the program's standard error.
    pub fn run_streaming(
        &self,
        events: &Events,
        told: impl FnMut(&str),
    ) -> Result<SandboxOutput, AnyError> {
        let order = SandboxRequest {
            sandbox: self.clone(),
            parent: std::process::id(),
        };
        let order =
            serde_json::to_vec(&order).map_err(|error| confinement_error(&error.to_string()))?;
        let mut helper = Command::new("/proc/self/exe")
            .arg(HELPER_ARG)
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(missing_helper_error)?;
        if let Some(mut stdin) = helper.stdin.take() {
            // If the helper has already died, that is detected when reading its report.
            let _ = stdin.write_all(&order);
        }
        let output = wait_with_streaming(helper, told).map_err(missing_helper_error)?;
        let split = output.stdout.iter().rposition(|&byte| byte == b'\n');
        let report = split.and_then(|at| serde_json::from_slice(&output.stdout[at..]).ok());
        match (report, split) {
            (Some(SandboxReport::Confined(confinement)), Some(at)) => {
                if let Some(warning) = confinement.warning() {
                    events.warn(warning);
                }
                Ok(SandboxOutput {
                    status: output.status,
                    stdout: output.stdout[..at].to_vec(),
                    stderr: output.stderr,
                    confinement,
                })
            }
            (Some(SandboxReport::Unsupported(why)), _) => Err(no_sandbox_error(&why)),
            (Some(SandboxReport::Failed(why)), _) => Err(confinement_error(&why)),
            _ => Err(Failure::Other.error(format!(
                "the sandbox's helper ended early ({}): {}",
                output.status,
                String::from_utf8_lossy(&output.stderr)
            ))),
        }
    }
}

fn missing_helper_error(error: io::Error) -> AnyError {
    let error = Failure::Other.error(error);
    error.while_doing("starting the sandbox's helper (/proc/self/exe)")
}

fn confinement_error(why: &str) -> AnyError {
    Failure::Other.error(format!("confining the program: {why}"))
}

/// Creates the error for a host that allows no sandbox. Docker's default seccomp profile denies
/// `unshare`, and its AppArmor profile denies `mount` (moby/profiles, `seccomp/default.json` and
/// `apparmor/template.go`). No sysctl can override that.
fn no_sandbox_error(landlock: &str) -> AnyError {
    let error = Failure::Other.error(format!(
        "cannot sandbox the Go compiler: user namespaces are denied, and landlock is not available \
         ({landlock})"
    ));
    error.hint(
        "in a container, pass `--security-opt seccomp=unconfined --security-opt apparmor=unconfined` \
         to `docker run` (in Kubernetes, set both profiles to Unconfined). On a host, allow user \
         namespaces with the sysctls user.max_user_namespaces and kernel.unprivileged_userns_clone. \
         To build without compiling, set etcd.source = \"release\" (amd64, arm64) or \"debian\"",
    )
}

/// Waits for a program to exit, streaming each line of its standard error to `told`.
fn wait_with_streaming(
    mut child: Child,
    mut told: impl FnMut(&str),
) -> io::Result<std::process::Output> {
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    std::thread::scope(|scope| {
        let collect = move || {
            let mut bytes = Vec::new();
            let read = stdout.map_or(Ok(0), |mut pipe| pipe.read_to_end(&mut bytes));
            read.map(|_| bytes)
        };
        let stdout = scope.spawn(collect);
        let mut message = Vec::new();
        if let Some(pipe) = stderr {
            let mut pipe = BufReader::new(pipe);
            let mut begins = 0;
            while pipe.read_until(b'\n', &mut message)? > 0 {
                told(String::from_utf8_lossy(&message[begins..]).trim_end());
                begins = message.len();
            }
        }
        let stdout = match stdout.join() {
            Ok(stdout) => stdout?,
            Err(panic) => std::panic::resume_unwind(panic),
        };
        Ok(std::process::Output {
            status: child.wait()?,
            stdout,
            stderr: message,
        })
    })
}

/// Protects text that may contain braces from the replacement of placeholders.
pub(crate) fn escape_braces(text: &str) -> String {
    text.replace('{', "{{")
}

/// Replaces `{name}` placeholders with the paths of the mounts, and `{{` with `{`.
fn expand_placeholders(text: &str, mounts: &[Mount], path: impl Fn(&Mount) -> &Path) -> String {
    let expand = |part: &str| {
        mounts.iter().fold(part.to_owned(), |text, mount| {
            let name = format!("{{{}}}", mount.name);
            text.replace(&name, &path(mount).to_string_lossy())
        })
    };
    text.split("{{").map(expand).collect::<Vec<_>>().join("{")
}

impl fmt::Display for Confinement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (main, filter) = match self {
            Self::Namespaces {
                landlock: true,
                filter,
            } => ("namespaces, landlock", filter),
            Self::Namespaces {
                landlock: false,
                filter,
            } => ("namespaces", filter),
            Self::Landlock { filter } => ("landlock", filter),
        };
        f.write_str(main)?;
        if *filter {
            f.write_str(", filtered system calls")
        } else {
            Ok(())
        }
    }
}
