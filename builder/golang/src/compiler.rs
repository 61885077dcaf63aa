//! A ready-to-run compiler: the unpacked and verified toolchain and modules, a build directory, and
//! a sandbox around all three.

use crate::bundle::{self, BundleFile};
use crate::host::last_lines;
use crate::lock::{HostPlatform, ToolchainLock};
use crate::packages::{LIST, Packages};
use crate::sandbox::{
    Confinement, Mount, MountAccess, Namespaces, Sandbox, SandboxOutput, escape_braces,
};
use crate::seal::{self, Seal, SealedDirectory};
use crate::toolchain;
use imgbuild_base::event::{Task, Unit};
use imgbuild_base::{AnyError, Arch, Events, Failure};
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

#[derive(Clone, PartialEq, Eq)]
pub struct CompiledProgram {
    pub name: String,
    pub bytes: Vec<u8>,
}

/// Returns the error for a host that has no supported compiler.
pub(crate) fn unsupported_host_error() -> AnyError {
    Failure::Other
        .error("compiling needs Linux on amd64 or arm64; use etcd's source = \"release\" here")
}

/// Whether a work directory serves more than one compilation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reuse {
    /// The directory is empty, and is removed afterwards.
    Never,
    /// The toolchain, modules and compiled packages stay in the directory. They are checked against
    /// their checksums before they are used again.
    Verified,
}

/// Number of packages above which a program gets [`LARGE_MEMORY_LIMIT`].
const MANY_PACKAGES: usize = 1500;

/// The linker's heap for such programs exceeds the usual limit, so it would collect continuously.
const LARGE_MEMORY_LIMIT: &str = "2GiB";

/// A file in the work directory.
const PACKAGE_COUNT: &str = "package-count";

/// Inputs for setting up a compiler.
pub(crate) struct CompilerSetup<'a> {
    /// The locked toolchain and its bundle for this host.
    pub(crate) toolchain: (&'a ToolchainLock, &'a Path),
    pub(crate) modules: &'a BundleFile,
    pub(crate) arch: Arch,
    /// An existing directory.
    pub(crate) scratch: &'a Path,
    pub(crate) reuse: Reuse,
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
    /// The directories to keep for the next compilation, if any.
    kept: Option<(Seal, [SealedDirectory<'static>; 4])>,
}

impl Compiler {
    /// Unpacks the toolchain and modules, and prepares the sandbox.
    pub(crate) fn set_up(request: &CompilerSetup<'_>) -> Result<Self, AnyError> {
        let host = HostPlatform::current().ok_or_else(unsupported_host_error)?;
        let root = fs_err::canonicalize(request.scratch)?;
        let dir = |name: &str| -> io::Result<PathBuf> {
            let dir = root.join(name);
            fs_err::create_dir_all(&dir)?;
            Ok(dir)
        };
        let (mut kept, mut present) = (None, Vec::new());
        if request.reuse == Reuse::Verified {
            let pinned = toolchain::pinned_digest(request.toolchain.0, host)?;
            let dirs = [
                ("go", Some(pinned)),
                ("modules", Some(request.modules.digest)),
                ("build/mod", Some(request.modules.digest)),
                ("build/cache", None),
            ]
            .map(|(dir, bundle)| SealedDirectory {
                dir,
                bundle,
                is_read_only: !dir.starts_with("build/"),
            });
            remove_leftovers(&dir("build")?)?;
            let mut seal = Seal::new(&root);
            present = seal.verify(&dirs)?;
            kept = Some((seal, dirs));
        }
        let (go, modules, build) = (dir("go")?, dir("modules")?, dir("build")?);
        if !present.contains(&"go") {
            toolchain::unpack(request.toolchain.0, host, request.toolchain.1, &go)?;
        }
        if !present.contains(&"modules") {
            seal::remove_if_exists(&root.join(PACKAGE_COUNT))?;
            bundle::unpack(&request.modules.path, request.modules.digest, &modules)?;
        }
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
                    mount_at_root("go", &go, MountAccess::Read),
                    mount_at_root("modules", &modules, MountAccess::Read),
                    mount_at_root("build", &build, MountAccess::Write),
                ],
                root: dir("root")?,
                env: compiler_environment(request.arch),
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
            kept,
        })
    }

    /// Makes the packages compiled so far available to the next compilation.
    pub(crate) fn save(&mut self) -> io::Result<()> {
        match &mut self.kept {
            Some((seal, dirs)) => seal.record(dirs.as_slice()),
            None => Ok(()),
        }
    }

    /// Saves the compiled packages, and removes the sources and binaries.
    pub(crate) fn close(mut self) -> io::Result<()> {
        self.save()?;
        if self.kept.is_some() {
            remove_leftovers(&self.build)?;
        }
        Ok(())
    }

    /// Creates a build directory.
    pub(crate) fn create_dir(&self, name: &str) -> io::Result<PathBuf> {
        let dir = self.build.join(name);
        fs_err::create_dir_all(&dir)?;
        Ok(dir)
    }

    /// Returns the compiler's level of confinement, or `None` if it has not run yet.
    pub(crate) const fn confinement(&self) -> Option<Confinement> {
        self.confinement
    }

    /// Runs `go build` for a package in a directory created by [`Self::create_dir`].
    pub(crate) fn build(
        &mut self,
        name: &str,
        dir: &str,
        package: &str,
        flags: &[&str],
        events: &Events,
    ) -> Result<CompiledProgram, AnyError> {
        self.try_build(name, dir, package, flags, events)?
            .map_err(|failure| failure.into_error(name, self.arch))
    }

    /// Like [`Self::build`], but lets the caller interpret a failure of `go`.
    pub(crate) fn try_build(
        &mut self,
        name: &str,
        dir: &str,
        package: &str,
        flags: &[&str],
        events: &Events,
    ) -> Result<Result<CompiledProgram, BuildFailure>, AnyError> {
        // -v prints each package as it is compiled and has no other effect.
        let mut argv = ["build", "-v", "-o"].map(str::to_owned).to_vec();
        argv.push(format!("{{build}}/out/{name}"));
        argv.extend(
            flags
                .iter()
                .chain([&package])
                .map(|word| escape_braces(word)),
        );
        let done = self.run_go(argv, dir, events)?;
        if !done.status.success() {
            let message = String::from_utf8_lossy(&done.stderr);
            let is_progress = |line: &str| is_package(line) || line.starts_with("go: downloading");
            let errors: Vec<&str> = message.lines().filter(|line| !is_progress(line)).collect();
            return Ok(Err(BuildFailure {
                status: done.status,
                output: errors.join("\n"),
            }));
        }
        Ok(Ok(CompiledProgram {
            name: name.to_owned(),
            bytes: fs_err::read(self.build.join("out").join(name))?,
        }))
    }

    /// Runs `go list` in `dir`.
    pub(crate) fn list_packages(
        &mut self,
        dir: &str,
        arguments: &[&str],
        events: &Events,
    ) -> Result<Packages, AnyError> {
        let argv = LIST.iter().chain(arguments).map(|word| escape_braces(word));
        let done = self.run_go(argv.collect(), dir, events)?;
        if !done.status.success() {
            let (status, message) = (done.status, last_lines(&done.stderr));
            return Err(compiler_error(format!(
                "go list failed ({status}): {message}"
            )));
        }
        let mut packages = Packages::parse(&done.stdout)?;
        if matches!(done.confinement, Confinement::Namespaces { .. }) {
            for package in &mut packages.0 {
                let on_host = self.sandbox.mounts.iter().find_map(|mount| {
                    Some(
                        mount
                            .host
                            .join(package.dir.strip_prefix(&mount.inside).ok()?),
                    )
                });
                package.dir = on_host.unwrap_or_default();
            }
        }
        Ok(packages)
    }

    /// Like [`Self::list_packages`], but selects files as if there were a C compiler.
    pub(crate) fn list_with_cgo(
        &mut self,
        dir: &str,
        arguments: &[&str],
        events: &Events,
    ) -> Result<Packages, AnyError> {
        self.set_env("CGO_ENABLED", "1");
        let listed = self.list_packages(dir, arguments, events);
        self.set_env("CGO_ENABLED", "0");
        listed
    }

    fn set_env(&mut self, name: &str, value: &str) {
        self.sandbox.env.retain(|(other, _)| other != name);
        self.sandbox.env.push((name.to_owned(), value.to_owned()));
    }

    /// Returns the number of packages in an earlier compilation with the same modules. It is only
    /// an estimate for [`Self::start_progress`].
    pub(crate) fn last_package_count(&self) -> Option<usize> {
        let text = fs_err::read_to_string(self.build.with_file_name(PACKAGE_COUNT));
        text.ok()?.parse().ok()
    }

    pub(crate) fn record_package_count(&self, count: usize) -> io::Result<()> {
        fs_err::write(self.build.with_file_name(PACKAGE_COUNT), count.to_string())
    }

    /// Prepares for compiling `total` packages, and reports to `events` how many are done until
    /// [`Self::finish_progress`] is called.
    pub(crate) fn start_progress(&mut self, total: usize, events: &Events) {
        if total > MANY_PACKAGES {
            self.set_env("GOMEMLIMIT", LARGE_MEMORY_LIMIT);
        }
        let what = format!("compiling Go packages for {}", self.arch);
        self.task = Some(events.start(what, Some(total as u64), Unit::Items));
    }

    /// Completes the task started by [`Self::start_progress`].
    pub(crate) fn finish_progress(&mut self) {
        if let Some(task) = self.task.take() {
            task.done();
        }
    }

    /// Runs `go` in a directory created by [`Self::create_dir`].
    fn run_go(
        &mut self,
        argv: Vec<String>,
        dir: &str,
        events: &Events,
    ) -> Result<SandboxOutput, AnyError> {
        self.sandbox.argv = ["{go}/bin/go".to_owned()].into_iter().chain(argv).collect();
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
        let dir = self.create_dir(name)?;
        fs_err::write(dir.join("go.mod"), format!("module {name}\n"))?;
        fs_err::write(dir.join("main.go"), source)?;
        let target = std::mem::replace(
            &mut self.sandbox.env,
            compiler_environment(self.host.arch()),
        );
        let built = self.build(name, name, ".", &["-trimpath", "-buildvcs=false"], events);
        self.sandbox.env = target;
        built?;
        // The output directory does not allow execution.
        fs_err::rename(self.build.join("out").join(name), self.tools.join(name))?;
        if !self.sandbox.mounts.iter().any(|one| one.name == "tools") {
            self.sandbox
                .mounts
                .push(mount_at_root("tools", &self.tools, MountAccess::Read));
            let path = ("PATH".to_owned(), "{tools}".to_owned());
            self.sandbox.env.push(path);
        }
        Ok(())
    }
}

/// A failed `go build`.
pub(crate) struct BuildFailure {
    status: ExitStatus,
    pub(crate) output: String,
}

impl BuildFailure {
    /// Whether the machine is at fault rather than the program.
    pub(crate) fn is_out_of_resources(&self) -> bool {
        let signs = ["no space left on device", "signal: killed", "out of memory"];
        self.output.is_empty() || signs.iter().any(|sign| self.output.contains(sign))
    }

    pub(crate) fn into_error(self, name: &str, arch: Arch) -> AnyError {
        let (status, output) = (self.status, last_lines(self.output.as_bytes()));
        compiler_error(format!(
            "go build {name} for {arch} failed ({status}): {output}"
        ))
    }
}

/// Removes everything but `go`'s caches from the build directory.
fn remove_leftovers(build: &Path) -> io::Result<()> {
    for entry in fs_err::read_dir(build)? {
        let entry = entry?;
        if entry.file_name() != "mod" && entry.file_name() != "cache" {
            seal::remove_if_exists(&entry.path())?;
        }
    }
    Ok(())
}

/// Converts compiler output to an error. The build directory is inside the store, hence the hint
/// for a full disk.
fn compiler_error(text: String) -> AnyError {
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

fn mount_at_root(name: &str, host: &Path, access: MountAccess) -> Mount {
    Mount {
        name: name.to_owned(),
        host: host.to_owned(),
        inside: Path::new("/").join(name),
        access,
    }
}

/// Returns the compiler's complete environment.
fn compiler_environment(arch: Arch) -> Vec<(String, String)> {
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
        // Read-only directories could not be removed.
        ("GOFLAGS", "-modcacherw"),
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
        let hint = |message: &str| compiler_error(message.to_owned()).class().hint;
        let full = "go: writing /build/out/etcd: no space left on device";
        assert!(hint(full).unwrap().contains("--store DIR"));
        assert_eq!(hint("undefined: x"), None);
    }
}
