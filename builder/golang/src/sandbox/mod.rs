//! Running a program where it sees its inputs and nothing else.
//!
//! The running executable starts itself again (`/proc/self/exe`) with a hidden first argument;
//! [`sandbox_main`] takes over in that second process, before it has any thread. There it enters
//! new user, mount, network, pid, IPC and UTS namespaces (`namespaces(7)`), makes its own root on a
//! tmpfs that holds only the [`Mount`]s, drops the old one (`pivot_root(2)`), restricts itself with
//! landlock (`landlock(7)`) and a filter of system calls (`seccomp(2)`) on top, and only then
//! starts the program, as an unprivileged user and as pid 1: when it ends, whatever it left running
//! ends too.
//!
//! Where the host denies user namespaces (some containers and hardened kernels), landlock and
//! the filter remain: the program still reads only its inputs, writes only its scratch directory,
//! makes no socket and reaches no other process; but it sees that other files and processes
//! exist. [`Confinement`] says which it was. Without namespaces and landlock nothing is run.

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
const MARK: &str = "__imgbuild_sandbox";

/// What a directory or file of the host is to the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MountAccess {
    /// It may be read, and programs in it run.
    Read,
    /// It may be changed, but nothing in it run.
    Write,
}

/// A directory or file of the host that the program sees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// Stands, in braces, for the path in arguments and variables: `{go}/bin/go`.
    pub name: String,
    pub host: PathBuf,
    /// Where the program sees it, absolute. Without namespaces it sees the host's path.
    pub inside: PathBuf,
    pub access: MountAccess,
}

/// Whether to use namespaces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Namespaces {
    /// If the host allows them.
    #[default]
    Try,
    /// No: landlock and the filter of system calls alone.
    Avoid,
}

/// A program to run and all it may know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sandbox {
    /// What it sees of the host. `/dev/null`, `/dev/zero` and `/dev/urandom` are added.
    pub mounts: Vec<Mount>,
    /// An existing empty directory on which the new root is mounted.
    pub root: PathBuf,
    pub env: Vec<(String, String)>,
    pub argv: Vec<String>,
    pub cwd: String,
    /// Whether to use namespaces.
    pub namespaces: Namespaces,
}

/// How well the program was confined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Confinement {
    Namespaces {
        /// Whether landlock held on top of that.
        landlock: bool,
        /// Whether system calls were filtered, too.
        filter: bool,
    },
    /// By landlock without namespaces.
    Landlock {
        /// Whether system calls were filtered, too.
        filter: bool,
    },
}

impl Confinement {
    /// What the user should know, if anything.
    #[must_use]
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

/// What a confined program did.
#[derive(Clone, Debug)]
pub struct SandboxOutput {
    pub status: ExitStatus,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
    pub confinement: Confinement,
}

/// The last line on the helper's standard output, after all that the program wrote.
#[derive(Serialize, Deserialize)]
enum SandboxReport {
    Confined(Confinement),
    /// The host denies namespaces, and landlock failed for this reason. Nothing was run.
    Unsupported(String),
    Failed(String),
}

/// What the helper reads from its standard input.
#[derive(Serialize, Deserialize)]
struct SandboxRequest {
    sandbox: Sandbox,
    parent: u32,
}

impl Sandbox {
    /// Runs the program and waits for its end. A failure of the program itself is in
    /// [`SandboxOutput::status`].
    ///
    /// The program is killed when the calling thread ends.
    ///
    /// # Errors
    /// When it could not be confined or started; then it did not run.
    pub fn run(&self, events: &Events) -> Result<SandboxOutput, AnyError> {
        self.run_telling(events, |_| {})
    }

    /// As [`Self::run`]; `told` gets each line that the program writes to its standard error.
    pub fn run_telling(
        &self,
        events: &Events,
        told: impl FnMut(&str),
    ) -> Result<SandboxOutput, AnyError> {
        let order = SandboxRequest {
            sandbox: self.clone(),
            parent: std::process::id(),
        };
        let order = serde_json::to_vec(&order).map_err(|error| refused(&error.to_string()))?;
        let mut helper = Command::new("/proc/self/exe")
            .arg(MARK)
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(no_helper)?;
        if let Some(mut stdin) = helper.stdin.take() {
            // A helper that died already shows in its report.
            let _ = stdin.write_all(&order);
        }
        let output = wait(helper, told).map_err(no_helper)?;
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
            (Some(SandboxReport::Unsupported(why)), _) => Err(unsupported(&why)),
            (Some(SandboxReport::Failed(why)), _) => Err(refused(&why)),
            _ => Err(Failure::Other.error(format!(
                "the sandbox's helper ended early ({}): {}",
                output.status,
                String::from_utf8_lossy(&output.stderr)
            ))),
        }
    }
}

fn no_helper(error: io::Error) -> AnyError {
    let error = Failure::Other.error(error);
    error.while_doing("starting the sandbox's helper (/proc/self/exe)")
}

/// The program could not be confined.
fn refused(why: &str) -> AnyError {
    Failure::Other.error(format!("confining the program: {why}"))
}

/// Docker's default seccomp profile denies `unshare`, and its AppArmor profile denies `mount`
/// (moby/profiles, `seccomp/default.json` and `apparmor/template.go`). No sysctl changes that.
fn unsupported(landlock: &str) -> AnyError {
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

/// Waits for a program's end; `told` gets each line of its standard error as it comes.
fn wait(mut child: Child, mut told: impl FnMut(&str)) -> io::Result<std::process::Output> {
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    std::thread::scope(|scope| {
        let collect = move || {
            let mut bytes = Vec::new();
            let read = stdout.map_or(Ok(0), |mut pipe| pipe.read_to_end(&mut bytes));
            read.map(|_| bytes)
        };
        let stdout = scope.spawn(collect);
        let mut said = Vec::new();
        if let Some(pipe) = stderr {
            let mut pipe = BufReader::new(pipe);
            let mut begins = 0;
            while pipe.read_until(b'\n', &mut said)? > 0 {
                told(String::from_utf8_lossy(&said[begins..]).trim_end());
                begins = said.len();
            }
        }
        let stdout = match stdout.join() {
            Ok(stdout) => stdout?,
            Err(panic) => std::panic::resume_unwind(panic),
        };
        Ok(std::process::Output {
            status: child.wait()?,
            stdout,
            stderr: said,
        })
    })
}

/// Puts the mounts' paths instead of their names in braces.
fn expand(text: &str, mounts: &[Mount], path: impl Fn(&Mount) -> &Path) -> String {
    mounts.iter().fold(text.to_owned(), |text, mount| {
        let name = format!("{{{}}}", mount.name);
        text.replace(&name, &path(mount).to_string_lossy())
    })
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
        match filter {
            true => f.write_str(", filtered system calls"),
            false => Ok(()),
        }
    }
}
