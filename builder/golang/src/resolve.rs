//! Resolves programs at a given version into a [`GoLock`]. Needs the network.

use crate::Fetch;
use crate::bundle::BundleFile;
use crate::compiler;
use crate::download_progress::{download_cache_dir, with_download_progress};
use crate::go_mod::GoMod;
use crate::gosum::{GoSum, GoSumError};
use crate::host::{HostGo, run_download};
use crate::lock::{GoLock, GoVersion, HostPlatform, ToolchainLock};
use crate::modules::{self, file_name};
use crate::toolchain::{self, ToolchainSources};
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Events, Failure};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The Go version used to download `go.mod` files and the toolchain they require, if the host has
/// no Go installed. It may be older than that toolchain. It is the one that etcd's authors use,
/// so that most recipes need only one.
pub const BOOTSTRAP: GoVersion = GoVersion::new(1, 26, 10);

#[derive(Clone, Debug)]
pub struct ResolveRequest<'a> {
    /// Path of the synthetic main module that selects the versions. It is never published.
    pub main: &'a str,
    /// The modules that contain the programs, with their versions (`v1.2.3`).
    pub modules: &'a [(String, String)],
    /// The programs' file names and packages.
    pub programs: BTreeMap<String, String>,
    /// The Go version to use. Defaults to the newest that the modules require.
    pub go: Option<GoVersion>,
}

/// New pins, and the files that they name.
#[derive(Clone, Debug)]
pub struct Resolved {
    pub lock: GoLock,
    /// The toolchain bundles in the scratch directory, kept so that a build need not fetch them
    /// again. Empty if the toolchain was already pinned.
    pub toolchains: Vec<BundleFile>,
    /// The module bundle in the scratch directory, kept for the same reason.
    pub modules: BundleFile,
}

/// Callback that returns the pin of a Go version and its bundle for this host, if they are already
/// available.
pub type KnownToolchains<'a> = &'a dyn Fn(GoVersion) -> Option<(ToolchainLock, PathBuf)>;

/// Creates one lock.
pub struct Resolver<'a> {
    /// The host's `go`, or [`BOOTSTRAP`].
    pub(crate) go: HostGo,
    fetch: Fetch<'a>,
    known: KnownToolchains<'a>,
    host: HostPlatform,
    scratch: &'a Path,
    downloads: &'a Path,
    pub(crate) events: &'a Events,
}

/// A pinned toolchain that is ready to download modules.
pub(crate) struct PinnedToolchain {
    pub(crate) lock: ToolchainLock,
    pub(crate) go: HostGo,
    pub(crate) downloaded: Vec<BundleFile>,
}

impl<'a> Resolver<'a> {
    /// `scratch` is an existing empty directory for about 1 GiB of temporary files. The caller
    /// removes it. `downloads` may have the files of an interrupted attempt at the same request.
    pub fn new(
        sources: ToolchainSources<'a>,
        known: KnownToolchains<'a>,
        scratch: &'a Path,
        downloads: &'a Path,
        events: &'a Events,
    ) -> Result<Self, AnyError> {
        let host = HostPlatform::current().ok_or_else(compiler::unsupported_host_error)?;
        let go = match sources.go {
            Some(go) => go.clone(),
            None => {
                let at = create_subdirectory(scratch, "bootstrap")?;
                if let Some((lock, bundle)) = known(BOOTSTRAP) {
                    toolchain::unpack(&lock, host, &bundle, &at)?;
                } else {
                    events.note(format!("no go command found: fetching Go {BOOTSTRAP}"));
                    let bundle = scratch.join("bootstrap.tar");
                    let work = create_subdirectory(downloads, "bootstrap")?;
                    let digest = toolchain::discover(BOOTSTRAP, host, sources, &work, &bundle)?;
                    crate::bundle::unpack(&bundle, digest, &at)?;
                }
                HostGo::at(&at.join("bin/go"))?
            }
        };
        Ok(Self {
            go,
            fetch: sources.fetch,
            known,
            host,
            scratch,
            downloads,
            events,
        })
    }

    /// Pins programs from several modules, in a main module that `go mod tidy` completes.
    pub fn modules(&self, request: &ResolveRequest<'_>) -> Result<Resolved, AnyError> {
        let version = match request.go {
            Some(version) => version,
            None => wanted_go(request, &self.go, &self.download_dir("ask")?)?,
        };
        let toolchain = self.pin_toolchain(version)?;
        let source = self.create_scratch_dir("main")?;
        fs_err::write(source.join("go.mod"), main_module(request, version))?;
        fs_err::write(source.join("programs.go"), render_imports(request))?;
        let home = self.download_dir("all")?;
        let mut tidy = toolchain.go.command(&home, &source, "-mod=mod");
        with_download_progress(self.events, "resolving Go modules", None, &home, || {
            run_download(tidy.args(["mod", "tidy"]), &home, "mod tidy")
        })?;
        fs_err::remove_file(source.join("programs.go"))?;
        let packages: Vec<&str> = request.programs.values().map(String::as_str).collect();
        let (go_sum, modules) = self.needed_modules(&toolchain.go, &source, &[], &packages)?;
        Ok(Resolved {
            lock: GoLock {
                toolchain: toolchain.lock,
                modules: modules.digest,
                programs: request.programs.clone(),
                tags: Vec::new(),
                go_mod: fs_err::read_to_string(source.join("go.mod"))?,
                go_sum,
            },
            toolchains: toolchain.downloaded,
            modules,
        })
    }

    pub(crate) fn create_scratch_dir(&self, name: &str) -> io::Result<PathBuf> {
        create_subdirectory(self.scratch, name)
    }

    pub(crate) fn download_dir(&self, name: &str) -> io::Result<PathBuf> {
        create_subdirectory(self.downloads, name)
    }

    /// Pins a Go release for all hosts.
    pub(crate) fn pin_toolchain(&self, version: GoVersion) -> Result<PinnedToolchain, AnyError> {
        let unpacked = self.create_scratch_dir("pinned")?;
        let go = self.go.with_binary(&unpacked.join("bin/go"));
        let mut downloaded = Vec::new();
        if let Some((lock, bundle)) = (self.known)(version) {
            toolchain::unpack(&lock, self.host, &bundle, &unpacked)?;
            return Ok(PinnedToolchain {
                lock,
                go,
                downloaded,
            });
        }
        let sources = ToolchainSources {
            go: Some(&self.go),
            fetch: self.fetch,
        };
        let mut bundles = BTreeMap::new();
        for platform in HostPlatform::ALL {
            let path = self.scratch.join(format!("go{version}.{platform}.tar"));
            let work = self.download_dir(&format!("toolchain-{platform}"))?;
            let what = format!("pinning Go {version} for {platform}");
            let task = self.events.start(what, None, Unit::Items);
            let digest = toolchain::discover(version, platform, sources, &work, &path)?;
            task.done();
            bundles.insert(platform, digest);
            if platform == self.host {
                crate::bundle::unpack(&path, digest, &unpacked)?;
            }
            downloaded.push(BundleFile { path, digest });
        }
        let lock = ToolchainLock { version, bundles };
        Ok(PinnedToolchain {
            lock,
            go,
            downloaded,
        })
    }

    /// Bundles the modules that `packages` need. Resolving downloads more than that, so this fills
    /// a second, empty module cache from the first.
    pub(crate) fn needed_modules(
        &self,
        go: &HostGo,
        source: &Path,
        tags: &[String],
        packages: &[&str],
    ) -> Result<(GoSum, BundleFile), AnyError> {
        let (second, all) = (
            self.create_scratch_dir("needed")?,
            download_cache_dir(&self.download_dir("all")?),
        );
        with_download_progress(
            self.events,
            "choosing the modules to pin",
            None,
            &second,
            || {
                go.with_local_cache(&all)
                    .download_dependencies(&second, source, tags, packages)
            },
        )?;
        self.bundle_modules(source, &download_cache_dir(&second))
    }

    /// Bundles the files of a download cache that the `go.sum` in `source` lists.
    pub(crate) fn bundle_modules(
        &self,
        source: &Path,
        cache: &Path,
    ) -> Result<(GoSum, BundleFile), AnyError> {
        let mut go_sum: GoSum = fs_err::read_to_string(source.join("go.sum"))?
            .parse()
            .map_err(|error: GoSumError| Failure::Fetch.error(error))?;
        go_sum.retain(|module| cache.join(file_name(module)).is_file());
        let modules =
            modules::write_verified_bundle(cache, &go_sum, &self.scratch.join("modules.tar"))?;
        Ok((go_sum, modules))
    }
}

fn create_subdirectory(parent: &Path, name: &str) -> io::Result<PathBuf> {
    let dir = parent.join(name);
    fs_err::create_dir_all(&dir)?;
    Ok(dir)
}

/// Returns the newest Go version that any of the modules requires.
fn wanted_go(
    request: &ResolveRequest<'_>,
    go: &HostGo,
    home: &Path,
) -> Result<GoVersion, AnyError> {
    let names: Vec<String> = request
        .modules
        .iter()
        .map(|(path, version)| format!("{path}@{version}"))
        .collect();
    let mut newest = None;
    for (go_mod, name) in go.download_go_mods(home, &names)?.iter().zip(&names) {
        let text = fs_err::read_to_string(go_mod)?;
        let version = go_of(&text).ok_or_else(|| no_go_version_error(name))?;
        newest = newest.max(Some(version));
    }
    newest.ok_or_else(|| no_go_version_error("none of them"))
}

fn no_go_version_error(module: &str) -> AnyError {
    Failure::Fetch.error(format!(
        "{module}'s go.mod sets no released Go version in its go and toolchain lines"
    ))
}

/// Returns the Go version from a `go.mod`'s `toolchain` line, falling back to its `go` line.
fn go_of(go_mod: &str) -> Option<GoVersion> {
    let go_mod = GoMod::parse(go_mod);
    go_mod.toolchain.or(go_mod.go)
}

fn main_module(request: &ResolveRequest<'_>, go: GoVersion) -> String {
    let mut text = format!("module {}\n\ngo {go}\n\nrequire (\n", request.main);
    for (path, version) in request.modules {
        text += &format!("\t{path} {version}\n");
    }
    text + ")\n"
}

/// Generates a source file that imports the programs, so that `go mod tidy` keeps their
/// dependencies.
fn render_imports(request: &ResolveRequest<'_>) -> String {
    let mut text = "package programs\n\nimport (\n".to_owned();
    for package in request.programs.values() {
        text += &format!("\t_ {package:?}\n");
    }
    text + ")\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_go_version_from_go_mod() {
        let version = |text| Some(GoVersion::new(1, 26, text));
        assert_eq!(
            go_of("module a\n\ngo 1.26.0\n\ntoolchain go1.26.10\n"),
            version(10)
        );
        assert_eq!(go_of("module a\n\ngo 1.26.3 // x\n"), version(3));
        assert_eq!(go_of("module a\n\ngo 1.26\n"), version(0));
        assert_eq!(go_of("module a\n"), None);
    }
}
