//! Resolves programs at a given version into a [`GoLock`]. Needs the network.

use crate::bundle::BundleFile;
use crate::compiler;
use crate::download_progress::{cache, counted};
use crate::gosum::{GoSum, GoSumError};
use crate::host::{HostGo, download};
use crate::lock::{GoLock, GoVersion, HostPlatform, ToolchainLock};
use crate::modules::{self, file_name};
use crate::toolchain::{self, ToolchainSources};
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Events, Failure};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// The Go version used to download `go.mod` files and the toolchain they require, if the host has
/// no Go installed. It may be older than that toolchain.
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

/// The result of [`resolve`].
#[derive(Clone, Debug)]
pub struct Resolved {
    pub lock: GoLock,
    /// The toolchain bundles in the scratch directory, kept so that a build need not fetch them
    /// again.
    pub toolchains: Vec<BundleFile>,
    /// The module bundle in the scratch directory, kept for the same reason.
    pub modules: BundleFile,
}

/// Resolves a request into a lock. `scratch` is an existing empty directory for about 1 GiB of
/// temporary files. The caller removes it.
pub fn resolve(
    request: &ResolveRequest<'_>,
    sources: ToolchainSources<'_>,
    scratch: &Path,
    events: &Events,
) -> Result<Resolved, AnyError> {
    let host = HostPlatform::current().ok_or_else(compiler::no_host)?;
    let dir = |name: &str| -> io::Result<std::path::PathBuf> {
        let dir = scratch.join(name);
        fs_err::create_dir_all(&dir)?;
        Ok(dir)
    };
    let bootstrap;
    let asking = match sources.go {
        Some(go) => go,
        None => {
            events.note(format!("no go command found: fetching Go {BOOTSTRAP}"));
            let bundle = scratch.join("bootstrap.tar");
            let digest =
                toolchain::discover(BOOTSTRAP, host, sources, &dir("bootstrap-work")?, &bundle)?;
            let at = dir("bootstrap")?;
            crate::bundle::unpack(&bundle, digest, &at)?;
            bootstrap = HostGo::at(&at.join("bin/go"))?;
            &bootstrap
        }
    };

    let version = match request.go {
        Some(version) => version,
        None => wanted_go(request, asking, &dir("ask")?)?,
    };
    let with_go = ToolchainSources {
        go: Some(asking),
        ..sources
    };
    let mut toolchains = Vec::new();
    let mut toolchain = ToolchainLock {
        version,
        bundles: BTreeMap::new(),
    };
    for platform in HostPlatform::ALL {
        let bundle = scratch.join(format!("go{version}.{platform}.tar"));
        let work = dir(&format!("toolchain-{platform}"))?;
        let task = events.start(
            format!("pinning Go {version} for {platform}"),
            None,
            Unit::Items,
        );
        let digest = toolchain::discover(version, platform, with_go, &work, &bundle)?;
        task.done();
        fs_err::remove_dir_all(&work)?;
        toolchain.bundles.insert(platform, digest);
        if platform == host {
            crate::bundle::unpack(&bundle, digest, &dir("pinned")?)?;
        }
        toolchains.push(BundleFile {
            path: bundle,
            digest,
        });
    }
    let pinned = asking.with_binary(&scratch.join("pinned/bin/go"));

    let source = dir("main")?;
    fs_err::write(source.join("go.mod"), main_module(request, version))?;
    fs_err::write(source.join("programs.go"), imports(request))?;
    let home = dir("all")?;
    let mut tidy = pinned.command(&home, &source, "-mod=mod");
    counted(events, "resolving Go modules", None, &home, || {
        download(tidy.args(["mod", "tidy"]), &home, "mod tidy")
    })?;

    // tidy also downloads test dependencies. Fill a second, empty module cache from the first to
    // get only what the programs need.
    fs_err::remove_file(source.join("programs.go"))?;
    let (second, all) = (dir("needed")?, cache(&home));
    let packages: Vec<&str> = request.programs.values().map(String::as_str).collect();
    counted(events, "choosing the modules to pin", None, &second, || {
        pinned.offline(&all).load(&second, &source, &packages)
    })?;
    let mut go_sum: GoSum = fs_err::read_to_string(source.join("go.sum"))?
        .parse()
        .map_err(|error: GoSumError| Failure::Fetch.error(error))?;
    let needed = cache(&second);
    go_sum.retain(|module| needed.join(file_name(module)).is_file());

    let modules = modules::pack(&needed, &go_sum, &scratch.join("modules.tar"))?;
    Ok(Resolved {
        lock: GoLock {
            toolchain,
            modules: modules.digest,
            programs: request.programs.clone(),
            go_mod: fs_err::read_to_string(source.join("go.mod"))?,
            go_sum,
        },
        toolchains,
        modules,
    })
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
        let version = go_of(&text).ok_or_else(|| no_go(name))?;
        newest = newest.max(Some(version));
    }
    newest.ok_or_else(|| no_go("none of them"))
}

fn no_go(module: &str) -> AnyError {
    Failure::Fetch.error(format!(
        "{module}'s go.mod sets no released Go version in its go and toolchain lines"
    ))
}

/// Returns the Go version from a `go.mod`'s `toolchain` line, falling back to its `go` line.
fn go_of(go_mod: &str) -> Option<GoVersion> {
    let line = |word: &str| {
        go_mod
            .lines()
            .find_map(|line| line.trim().strip_prefix(word)?.split_whitespace().next())
    };
    line("toolchain go")
        .and_then(|text| text.parse().ok())
        .or_else(|| line("go ").and_then(|text| text.parse().ok()))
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
fn imports(request: &ResolveRequest<'_>) -> String {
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
        assert_eq!(go_of("module a\n\ngo 1.26\n"), None);
        assert_eq!(go_of("module a\n"), None);
    }
}
