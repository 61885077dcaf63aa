//! The compiler, ready to run: the toolchain and the modules unpacked and checked, a directory
//! to build in, and the sandbox around all three.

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

/// No compiler runs on this machine.
pub(crate) fn no_host() -> AnyError {
    Failure::Other
        .error("compiling needs Linux on amd64 or arm64; use etcd's source = \"release\" here")
}

/// What a compiler is set up from.
pub(crate) struct CompilerSetup<'a> {
    /// The compiler, and its bundle for this host.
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
    /// Unpacks what is needed.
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
        // Without this go counts its own use in its home directory and starts a second process.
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

    /// A new directory to build in.
    pub(crate) fn dir(&self, name: &str) -> io::Result<PathBuf> {
        let dir = self.build.join(name);
        fs_err::create_dir_all(&dir)?;
        Ok(dir)
    }

    /// How well the compiler was confined; `None` before it ran.
    pub(crate) const fn confinement(&self) -> Option<Confinement> {
        self.confinement
    }

    /// Runs `go build` for a package in a directory that was made here.
    pub(crate) fn build(
        &mut self,
        name: &str,
        dir: &str,
        package: &str,
        flags: &[&str],
        events: &Events,
    ) -> Result<CompiledProgram, AnyError> {
        let output = format!("{{build}}/out/{name}");
        // -v names each package when it is compiled, and changes nothing else.
        let mut argv = vec!["build", "-v"];
        argv.extend(flags);
        argv.extend(["-o", &output, package]);
        let done = self.go(&argv, dir, events)?;
        if !done.status.success() {
            let said = String::from_utf8_lossy(&done.stderr);
            let errors: Vec<&str> = said.lines().filter(|line| !is_package(line)).collect();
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

    /// From now on until [`Self::finish_progress`] `events` are told how many of the packages that these
    /// programs of one directory consist of are compiled.
    pub(crate) fn start_progress(
        &mut self,
        dir: &str,
        programs: &[&str],
        events: &Events,
    ) -> Result<(), AnyError> {
        let mut argv = vec!["list", "-deps", "-mod=readonly"];
        argv.extend(programs);
        let listed = self.go(&argv, dir, events)?;
        // Whatever is wrong, the compiler says as well. Of `unsafe` there is nothing to compile.
        let listed = String::from_utf8_lossy(&listed.stdout);
        let total = listed.lines().filter(|name| *name != "unsafe").count();
        let what = format!("compiling Go packages for {}", self.arch);
        self.task = Some(events.start(what, Some(total as u64), Unit::Items));
        Ok(())
    }

    /// All is compiled that was announced by [`Self::start_progress`].
    pub(crate) fn finish_progress(&mut self) {
        if let Some(task) = self.task.take() {
            task.done();
        }
    }

    /// Runs `go` in a directory that was made here.
    fn go(&mut self, argv: &[&str], dir: &str, events: &Events) -> Result<SandboxOutput, AnyError> {
        let argv = ["{go}/bin/go"].iter().chain(argv);
        self.sandbox.argv = argv.map(|word| (*word).to_owned()).collect();
        self.sandbox.cwd = format!("{{build}}/{dir}");
        // One warning is enough for all programs.
        let quiet = Events::none();
        let events = match self.confinement {
            None => events,
            Some(_) => &quiet,
        };
        let done = self.sandbox.run_telling(events, |line| {
            if let Some(task) = self.task.as_ref().filter(|_| is_package(line)) {
                task.advance(1);
            }
        })?;
        self.confinement = Some(done.confinement);
        Ok(done)
    }

    /// Compiles a program of one file for this host, which `go` will find in its `PATH`.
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
        // Where programs are written none may run.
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

/// What the compiler says is text. It builds below the store.
fn failed(text: String) -> AnyError {
    let is_full = text.contains("no space left on device");
    let error = Failure::Other.error(text);
    if is_full {
        return error
            .hint("free some space on the store's disk, or use another one with --store DIR");
    }
    error
}

/// Whether a line of `go build -v` names a package, and is not an error.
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

/// The whole environment of the compiler.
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
        // The baseline of each architecture, stated explicitly.
        ("GOAMD64", "v1"),
        ("GOARM64", "v8.0"),
        ("LC_ALL", "C"),
        ("TZ", "UTC"),
        // The compiler is many short processes. Collecting garbage takes a quarter of their time, so it
        // only begins at a limit (of one process) that keeps small machines from swapping.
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
    fn a_full_disk_has_a_remedy() {
        let hint = |said: &str| failed(said.to_owned()).class().hint;
        let full = "go: writing /build/out/etcd: no space left on device";
        assert!(hint(full).unwrap().contains("--store DIR"));
        assert_eq!(hint("undefined: x"), None);
    }
}
