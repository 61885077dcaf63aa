//! Compiles programs the way their own repository builds them.
//!
//! A module proxy serves each module of a repository separately. This module reassembles them,
//! placing each where the others' `replace` lines expect it. Each program is built with its own
//! module as the main module: its `go.mod` selects the versions, its `go.sum` verifies them, and go
//! stamps the binary as it would in a clone. A small git stub supplies the commit ([`Commit`]).
//!
//! [`acquire`] needs the network and produces two [`bundle`]s, which are all that [`build`] needs.

mod commit;

pub use commit::{Commit, CommitError};

use crate::bundle::{self, BundleFile, write_atomically};
use crate::compiler::{CompiledProgram, Compiler, CompilerSetup, Reuse};
use crate::dirhash::H1;
use crate::download_progress::download_cache_dir;
use crate::gosum::{GoSum, GoSumError, ModuleHash};
use crate::host::HostGo;
use crate::lock::ToolchainLock;
use crate::module_zip;
use crate::modules;
use crate::sandbox::Namespaces;
use imgbuild_base::{AnyError, Arch, Events, Failure, TreePath};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Directory of the repository during the build.
const DIR: &str = "repository";

/// A program in a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MainModule {
    pub name: &'static str,
    /// Path of the module that has this program as its main package.
    pub path: &'static str,
    /// The module's directory in the repository.
    pub dir: &'static str,
}

#[derive(Clone, Copy, Debug)]
pub struct RepositoryRequest<'a> {
    /// The version of the programs' modules.
    pub version: &'a str,
    pub programs: &'a [MainModule],
    /// Expected hashes. Any module listed here must match.
    pub known: &'a GoSum,
}

/// The inputs for compiling a repository's programs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bundles {
    /// The repository's modules, each in its directory.
    pub tree: BundleFile,
    /// All other modules, in proxy layout.
    pub modules: BundleFile,
}

/// The parts of a `go.mod` that we use.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GoMod {
    require: Option<Vec<RequiredModule>>,
    replace: Option<Vec<Replaced>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RequiredModule {
    path: String,
    version: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Replaced {
    old: Named,
    new: Named,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Named {
    path: String,
}

/// Downloads, verifies and bundles the repository's modules and the programs' dependencies.
/// `scratch` is an existing empty directory that the caller removes. Go verifies modules that are
/// not in `known` against the programs' `go.sum` or the checksum database.
pub fn acquire(
    request: &RepositoryRequest<'_>,
    go: &HostGo,
    scratch: &Path,
) -> Result<Bundles, AnyError> {
    let (home, tree) = (scratch.join("home"), scratch.join("tree"));
    for dir in [&home, &tree] {
        fs_err::create_dir(dir)?;
    }
    let mut layout = RepositoryLayout {
        request,
        go,
        home: &home,
        tree: &tree,
        modules: BTreeMap::new(),
        files: BTreeMap::new(),
    };
    for program in request.programs {
        let module = archive_key(program.path, request.version);
        layout.place_module(program.dir, module)?;
    }
    for program in request.programs {
        for (dir, module) in layout.find_replacements(program.dir)? {
            layout.place_module(&dir, module)?;
        }
    }
    let files = layout.files;
    let mut sums = String::new();
    for program in request.programs {
        let dir = tree.join(program.dir);
        go.download_dependencies(&home, &dir, &[], &["."])?;
        sums += &fs_err::read_to_string(dir.join("go.sum"))?;
    }
    let mut sum: GoSum = sums.parse().map_err(|error: GoSumError| {
        let error = Failure::Fetch.error(error);
        error.while_doing("the go.sum files of the repository")
    })?;
    let downloaded = download_cache_dir(&home);
    sum.retain(|module| downloaded.join(modules::file_name(module)).is_file());
    let bundle = |name: &str| scratch.join(name);
    let (tree, modules) = (bundle("tree.tar"), bundle("modules.tar"));
    Ok(Bundles {
        tree: BundleFile {
            digest: write_atomically(&tree, None, |writer| {
                files
                    .iter()
                    .try_for_each(|(name, bytes)| writer.add(name, false, bytes))
            })?,
            path: tree,
        },
        modules: modules::write_verified_bundle(&downloaded, &sum, &modules)?,
    })
}

/// Returns the `go.sum` key for a module's archive.
fn archive_key(path: &str, version: &str) -> ModuleHash {
    ModuleHash {
        path: path.to_owned(),
        version: version.to_owned(),
        go_mod: false,
    }
}

/// A repository being reassembled.
struct RepositoryLayout<'a> {
    request: &'a RepositoryRequest<'a>,
    go: &'a HostGo,
    home: &'a Path,
    tree: &'a Path,
    modules: BTreeMap<String, ModuleHash>,
    /// All files added so far.
    files: BTreeMap<String, Vec<u8>>,
}

impl RepositoryLayout<'_> {
    /// Places a module in its directory, unless it is already there.
    fn place_module(&mut self, dir: &str, module: ModuleHash) -> Result<(), AnyError> {
        match self.modules.get(dir) {
            Some(there) if *there == module => return Ok(()),
            Some(there) => {
                let text = format!("{there} and {module} would both be in {dir}");
                return Err(Failure::Fetch.error(text));
            }
            None => {}
        }
        let name = format!("{}@{}", module.path, module.version);
        let place = |file: &str| {
            let path = TreePath::new(&format!("{dir}/{file}")).ok()?;
            Some(path.as_str().to_owned())
        };
        for one in self.go.download(self.home, std::slice::from_ref(&name))? {
            let bad = |error: AnyError| error.while_doing(module.to_string());
            let bytes = fs_err::read(&one.zip)?;
            let found = H1::of_zip(io::Cursor::new(&bytes)).map_err(bad)?;
            let pinned = self.request.known.get(&module);
            let expected = pinned.map_or(one.sum, |hash| hash.to_string());
            if found.to_string() != expected {
                return Err(Failure::Fetch.error(format!(
                    "{module} has hash {found}, but {expected} is expected: do not use this proxy"
                )));
            }
            let files =
                module_zip::extract_files(io::Cursor::new(&bytes), &format!("{name}/"), place);
            for (file, bytes) in files.map_err(bad)? {
                let path = self.tree.join(&file);
                fs_err::create_dir_all(path.parent().unwrap_or(self.tree))?;
                fs_err::write(path, &bytes)?;
                self.files.insert(file, bytes);
            }
        }
        self.modules.insert(dir.to_owned(), module);
        Ok(())
    }

    /// Returns the in-repository replacements of the module in `dir`, with their directories.
    fn find_replacements(&self, dir: &str) -> Result<Vec<(String, ModuleHash)>, AnyError> {
        let read: GoMod = self.go.read_go_mod(self.home, &self.tree.join(dir))?;
        let required: BTreeMap<String, String> = read
            .require
            .into_iter()
            .flatten()
            .map(|one| (one.path, one.version))
            .collect();
        let replaced = read.replace.into_iter().flatten();
        replaced
            // Some replacements exist only to block a module that must never be required.
            .filter_map(|one| Some((required.get(&one.old.path)?, one)))
            .map(
                |(version, Replaced { old, new })| match resolve_relative(dir, &new.path) {
                    Some(to) => Ok((to, archive_key(&old.path, version))),
                    None => Err(Failure::Fetch.error(format!(
                        "{dir}/go.mod replaces {} with {}, which is not in the repository",
                        old.path, new.path
                    ))),
                },
            )
            .collect()
    }
}

/// Resolves `path` relative to `dir`. Returns `None` unless the result is strictly inside the
/// repository.
fn resolve_relative(dir: &str, path: &str) -> Option<String> {
    let mut parts: Vec<&str> = dir.split('/').collect();
    for part in path.split('/') {
        match part {
            ".." => drop(parts.pop()?),
            "." => {}
            part => parts.push(part),
        }
    }
    let to = TreePath::new(&parts.join("/")).ok()?;
    Some(to.as_str().to_owned()).filter(|to| !to.is_empty())
}

/// Inputs of a repository build. The same bundles, programs, architecture, flags and commit produce
/// identical binaries on any host.
#[derive(Clone, Copy, Debug)]
pub struct RepositoryBuild<'a> {
    /// The locked toolchain and its bundle for this host.
    pub toolchain: (&'a ToolchainLock, &'a Path),
    /// The result of [`acquire`].
    pub bundles: &'a Bundles,
    pub programs: &'a [MainModule],
    pub arch: Arch,
    /// Flags for `go build`.
    pub flags: &'a [String],
    pub commit: Option<&'a Commit>,
    /// Path of the repository's root module. Without it, go cannot derive versions from tags.
    pub top: Option<&'a str>,
    /// An existing empty directory for up to 1 GiB of temporary files. The caller removes it.
    pub scratch: &'a Path,
    /// Whether to use namespaces. Always [`Namespaces::Try`] outside of tests.
    pub namespaces: Namespaces,
}

/// Compiles the programs.
pub fn build(
    request: &RepositoryBuild<'_>,
    events: &Events,
) -> Result<Vec<CompiledProgram>, AnyError> {
    let Bundles { tree, modules } = request.bundles;
    let mut compiler = Compiler::set_up(&CompilerSetup {
        toolchain: request.toolchain,
        modules,
        arch: request.arch,
        scratch: request.scratch,
        reuse: Reuse::Never,
        namespaces: request.namespaces,
    })?;
    let dir = compiler.create_dir(DIR)?;
    bundle::unpack(&tree.path, tree.digest, &dir)?;
    if let Some(top) = request.top {
        fs_err::write(dir.join("go.mod"), format!("module {top}\n"))?;
    }
    let mut flags: Vec<&str> = request.flags.iter().map(String::as_str).collect();
    match request.commit {
        Some(commit) => {
            compiler.add_tool("git", &commit.git(), events)?;
            // go detects a repository by this directory.
            fs_err::create_dir(dir.join(".git"))?;
            flags.push("-buildvcs=true");
        }
        None => flags.push("-buildvcs=false"),
    }
    request
        .programs
        .iter()
        .map(|one| compiler.build(one.name, &format!("{DIR}/{}", one.dir), ".", &flags, events))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacements_stay_in_the_repository() {
        assert_eq!(
            resolve_relative("server", "../client/v3").as_deref(),
            Some("client/v3")
        );
        assert_eq!(
            resolve_relative("client/v3", "../../api").as_deref(),
            Some("api")
        );
        assert_eq!(
            resolve_relative("server", "./x").as_deref(),
            Some("server/x")
        );
        for out in ["..", "../..", "../../x", "../../../x"] {
            assert_eq!(resolve_relative("server", out), None, "{out}");
        }
    }
}
