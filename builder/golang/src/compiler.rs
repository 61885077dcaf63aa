//! A ready-to-run compiler: the unpacked and verified toolchain and modules, a build directory, and
//! a sandbox around all three.

use crate::bundle::{self, BundleFile};
use crate::host::tail;
use crate::lock::{HostPlatform, ToolchainLock};
use crate::sandbox::{Confinement, Mount, MountAccess, Namespaces, Sandbox, SandboxOutput};
use crate::toolchain;
use imgbuild_base::event::{Task, Unit};
use imgbuild_base::{AnyError, Arch, Events, Failure};
use std::io;
use std::path::{Path, PathBuf};

#[derive(Clone, PartialEq, Eq)]
pub struct CompiledProgram {
    pub name: String,
    pub bytes: Vec<u8>,
}

/// Returns the error for a host that has no supported compiler.
pub(crate) fn no_host() -> AnyError {
    Failure::Other
        .error("compiling needs Linux on amd64 or arm64; use etcd's source = \"release\" here")
}

/// Inputs for setting up a compiler.
pub(crate) struct CompilerSetup<'a> {
    /// The locked toolchain and its bundle for this host.
    pub(crate) toolchain: (&'a ToolchainLock, &'a Path),
    pub(crate) modules: &'a BundleFile,
    pub(crate) arch: Arch,
    /// An existing empty directory.
    pub(crate) scratch: &'a Path,
    /// Whether to use namespaces.
    pub(crate) namespaces: Namespaces,
}

/// A compiler that is ready to run.
pub(crate) struct Compiler {
    sandbox: Sandbox,
    build: PathBuf,
    tools: PathBuf,
    host: HostPlatform,
    arch: Arch,
    confinement: Option<Confinement>,
    /// Counts compiled packages, if progress is reported.
    task: Option<Task>,
}

impl Compiler {
    /// Unpacks the toolchain and modules, and prepares the sandbox.
    pub(crate) fn set_up(request: &CompilerSetup<'_>) -> Result<Self, AnyError> {
        let host = HostPlatform::current().ok_or_else(no_host)?;
        let dir = |name: &str| -> io::Result<PathBuf> {
            let dir = fs_err::canonicalize(request.scratch)?.join(name);
            fs_err::create_dir_all(&dir)?;
            Ok(dir)
        };
        let (go, modules, build) = (dir("go")?, dir("modules")?, dir("build")?);
        toolchain::unpack(request.toolchain.0, host, request.toolchain.1, &go)?;
        bundle::unpack(&request.modules.path, request.modules.digest, &modules)?;
        for name in ["out", "tmp"] {
            fs_err::create_dir(build.join(name))?;
        }
        // Otherwise go writes telemetry to its home directory and spawns a second process.
        let telemetry = build.join("home/.config/go/telemetry");
        fs_err::create_dir_all(&telemetry)?;
        fs_err::write(telemetry.join("mode"), "off")?;
        Ok(Self {
            sandbox: Sandbox {
                mounts: vec![
                    mount("go", &go, MountAccess::Read),
                    mount("modules", &modules, MountAccess::Read),
                    mount("build", &build, MountAccess::Write),
                ],
                root: dir("root")?,
                env: environment(request.arch),
                argv: Vec::new(),
                cwd: String::new(),
                namespaces: request.namespaces,
            },
            build,
            tools: dir("tools")?,
            host,
            arch: request.arch,
            confinement: None,
            task: None,
        })
    }

    /// Creates a build directory.
    pub(crate) fn dir(&self, name: &str) -> io::Result<PathBuf> {
        let dir = self.build.join(name);
        fs_err::create_dir_all(&dir)?;
        Ok(dir)
    }

    /// Returns the compiler's level of confinement, or `None` if it has not run yet.
    pub(crate) const fn confinement(&self) -> Option<Confinement> {
        self.confinement
    }

    /// Runs `go build` for a package in a directory created by [`Self::dir`].
    pub(crate) fn build(
        &mut self,
        name: &str,
        dir: &str,
        package: &str,
        flags: &[&str],
        events: &Events,
    ) -> Result<CompiledProgram, AnyError> {
        let output = format!("{{build}}/out/{name}");
        // -v prints each package as it is compiled and has no other effect.
        let mut argv = vec!["build", "-v"];
        argv.extend(flags);
        argv.extend(["-o", &output, package]);
        let done = self.go(&argv, dir, events)?;
        if !done.status.success() {
            let message = String::from_utf8_lossy(&done.stderr);
            let errors: Vec<&str> = message.lines().filter(|line| !is_package(line)).collect();
            return Err(failed(format!(
                "go build {name} for {} failed ({}): {}",
                self.arch,
                done.status,
                tail(errors.join("\n").as_bytes())
            )));
        }
        Ok(CompiledProgram {
            name: name.to_owned(),
            bytes: fs_err::read(self.build.join("out").join(name))?,
        })
    }

    /// Starts reporting to `events` how many packages of the `programs` in `dir` have been
    /// compiled, until [`Self::finish_progress`] is called.
    pub(crate) fn start_progress(
        &mut self,
        dir: &str,
        programs: &[&str],
        events: &Events,
    ) -> Result<(), AnyError> {
        let mut argv = vec!["list", "-deps", "-mod=readonly"];
        argv.extend(programs);
        let listed = self.go(&argv, dir, events)?;
        // Ignore errors, since the build reports them too. `unsafe` is never compiled.
        let listed = String::from_utf8_lossy(&listed.stdout);
        let total = listed.lines().filter(|name| *name != "unsafe").count();
        let what = format!("compiling Go packages for {}", self.arch);
        self.task = Some(events.start(what, Some(total as u64), Unit::Items));
        Ok(())
    }

    /// Completes the task started by [`Self::start_progress`].
    pub(crate) fn finish_progress(&mut self) {
        if let Some(task) = self.task.take() {
            task.done();
        }
    }

    /// Runs `go` in a directory created by [`Self::dir`].
    fn go(&mut self, argv: &[&str], dir: &str, events: &Events) -> Result<SandboxOutput, AnyError> {
        let argv = ["{go}/bin/go"].iter().chain(argv);
        self.sandbox.argv = argv.map(|word| (*word).to_owned()).collect();
        self.sandbox.cwd = format!("{{build}}/{dir}");
        // Warn only once, not for every program.
        let quiet = Events::none();
        let events = match self.confinement {
            None => events,
            Some(_) => &quiet,
        };
        let done = self.sandbox.run_streaming(events, |line| {
            if let Some(task) = self.task.as_ref().filter(|_| is_package(line)) {
                task.advance(1);
            }
        })?;
        self.confinement = Some(done.confinement);
        Ok(done)
    }

    /// Compiles a single-file program for this host and adds it to `go`'s `PATH`.
    pub(crate) fn add_tool(
        &mut self,
        name: &str,
        source: &str,
        events: &Events,
    ) -> Result<(), AnyError> {
        let dir = self.dir(name)?;
        fs_err::write(dir.join("go.mod"), format!("module {name}\n"))?;
        fs_err::write(dir.join("main.go"), source)?;
        let target = std::mem::replace(&mut self.sandbox.env, environment(self.host.arch()));
        let built = self.build(name, name, ".", &["-trimpath", "-buildvcs=false"], events);
        self.sandbox.env = target;
        built?;
        // The output directory does not allow execution.
        fs_err::rename(self.build.join("out").join(name), self.tools.join(name))?;
        if !self.sandbox.mounts.iter().any(|one| one.name == "tools") {
            self.sandbox
                .mounts
                .push(mount("tools", &self.tools, MountAccess::Read));
            let path = ("PATH".to_owned(), "{tools}".to_owned());
            self.sandbox.env.push(path);
        }
        Ok(())
    }
}

/// Converts compiler output to an error. The build directory is inside the store, hence the hint
/// for a full disk.
fn failed(text: String) -> AnyError {
    let is_full = text.contains("no space left on device");
    let error = Failure::Other.error(text);
    if is_full {
        return error
            .hint("free some space on the store's disk, or use another one with --store DIR");
    }
    error
}

/// Whether a line of `go build -v` output is a package name rather than an error.
fn is_package(line: &str) -> bool {
    !line.is_empty() && !line.contains(|c: char| c.is_whitespace() || c == ':')
}

fn mount(name: &str, host: &Path, access: MountAccess) -> Mount {
    Mount {
        name: name.to_owned(),
        host: host.to_owned(),
        inside: Path::new("/").join(name),
        access,
    }
}

/// Returns the compiler's complete environment.
fn environment(arch: Arch) -> Vec<(String, String)> {
    let mut env = vec![
        ("HOME", "{build}/home"),
        ("TMPDIR", "{build}/tmp"),
        ("GOTMPDIR", "{build}/tmp"),
        ("GOROOT", "{go}"),
        ("GOPATH", "{build}/path"),
        ("GOMODCACHE", "{build}/mod"),
        ("GOCACHE", "{build}/cache"),
        ("GOPROXY", "file://{modules}"),
        ("GOSUMDB", "off"),
        ("GOENV", "off"),
        ("GOTOOLCHAIN", "local"),
        ("GOWORK", "off"),
        ("GO111MODULE", "on"),
        ("GOOS", "linux"),
        ("CGO_ENABLED", "0"),
        ("GOARCH", arch.goarch()),
        // Set each architecture's baseline explicitly.
        ("GOAMD64", "v1"),
        ("GOARM64", "v8.0"),
        ("LC_ALL", "C"),
        ("TZ", "UTC"),
        // The compiler runs as many short-lived processes that spend a quarter of their time in GC.
        // Only collect at a per-process limit, low enough to keep small machines from swapping.
        ("GOGC", "off"),
        ("GOMEMLIMIT", "768MiB"),
    ];
    env.extend(arch.goarm().map(|goarm| ("GOARM", goarm)));
    env.into_iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_error_has_a_hint() {
        let hint = |message: &str| failed(message.to_owned()).class().hint;
        let full = "go: writing /build/out/etcd: no space left on device";
        assert!(hint(full).unwrap().contains("--store DIR"));
        assert_eq!(hint("undefined: x"), None);
    }
}
