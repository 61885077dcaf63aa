//! Pins the toolchain and modules of any Go program, whether it is published or local.

use crate::download_progress::{download_cache_dir, with_download_progress};
use crate::error::{ProgramError, Setting};
use crate::go_mod::{GoMod, ReplacementTarget};
use crate::host::{FoundModule, HostGo, run_download};
use crate::local::LocalModule;
use crate::lock::{GoLock, GoVersion};
use crate::packages::check_command;
use crate::resolve::{Resolved, Resolver};
use imgbuild_base::{AnyError, Arch, Failure};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Path of the synthetic main module that requires a published program. It is never published.
const MAIN: &str = "imgbuild.invalid/program";

/// The Go version that compiles the programs that need no newer one.
pub const DEFAULT_GO: GoVersion = GoVersion::new(1, 27, 5);

/// The first release that supports `godebug` in `go.mod`.
const HAS_GODEBUG: GoVersion = GoVersion::new(1, 23, 0);

#[derive(Clone, Copy, Debug)]
pub enum ProgramSource<'a> {
    Published {
        /// A module, or a directory inside one.
        path: &'a str,
        /// A version, or a query such as a commit or `latest`.
        version: &'a str,
        /// Versions for the modules that `go.mod` replaces with directories. Keys are module paths,
        /// or prefixes followed by `*`.
        replace: &'a BTreeMap<String, String>,
    },
    Local(&'a LocalModule),
}

/// The Go release that compiles a program.
#[derive(Clone, Copy, Debug)]
pub enum ToolchainChoice {
    Exactly(GoVersion),
    /// This release, or a newer one if `go.mod` names one.
    AtLeast(GoVersion),
}

#[derive(Clone, Copy, Debug)]
pub struct ProgramRequest<'a> {
    pub source: ProgramSource<'a>,
    /// Maps binary names to directories, relative to the source.
    pub commands: &'a BTreeMap<String, String>,
    pub tags: &'a [String],
    pub toolchain: ToolchainChoice,
    /// The architectures to check the program for. The pins cover all.
    pub archs: &'a [Arch],
}

#[derive(Clone, Debug)]
pub struct ResolvedProgram {
    /// The module that contains the program.
    pub module: String,
    /// Its version, unless it is local.
    pub version: Option<String>,
    pub pins: Resolved,
}

/// Maps binary names to the packages to pass to `go build`. `base` is an import path, or `.`.
pub fn packages(base: &str, commands: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let package = |command: &str| match command {
        "." => base.to_owned(),
        _ => format!("{base}/{command}"),
    };
    let all = commands.iter();
    all.map(|(name, command)| (name.clone(), package(command)))
        .collect()
}

impl Resolver<'_> {
    /// Pins a program.
    ///
    /// # Errors
    /// Fails with a [`ProgramError`] if the request is at fault.
    pub fn program(&self, request: &ProgramRequest<'_>) -> Result<ResolvedProgram, AnyError> {
        match request.source {
            ProgramSource::Published {
                path,
                version,
                replace,
            } => self.pin_published(request, path, version, replace),
            ProgramSource::Local(module) => self
                .pin_local(request, module)
                .map_err(explain_untidy_module),
        }
    }

    /// Returns the version that a query such as `latest` selects now.
    pub fn find_version(&self, path: &str, query: &str) -> Result<String, AnyError> {
        Ok(self.look_up_module(path, query)?.version)
    }

    /// Returns the tags of a module's releases.
    pub fn list_versions(&self, path: &str) -> Result<Vec<String>, AnyError> {
        let home = self.download_dir("all")?;
        let mut list = self.go.command(&home, &home, "");
        let listed =
            crate::host::run_download(list.args(["list", "-m", "-versions", path]), &home, "list")?;
        let listed = String::from_utf8_lossy(&listed);
        // The path comes first.
        Ok(listed
            .split_whitespace()
            .skip(1)
            .map(str::to_owned)
            .collect())
    }

    fn look_up_module(&self, path: &str, query: &str) -> Result<FoundModule, AnyError> {
        let (home, what) = (self.download_dir("all")?, format!("looking up {path}"));
        with_download_progress(self.events, what, None, &home, || {
            find_module(&self.go, &home, path, query)
        })
    }

    fn pin_published(
        &self,
        request: &ProgramRequest<'_>,
        path: &str,
        query: &str,
        replace: &BTreeMap<String, String>,
    ) -> Result<ResolvedProgram, AnyError> {
        let (home, source) = (self.download_dir("all")?, self.create_scratch_dir("main")?);
        let module = self.look_up_module(path, query)?;
        let go_mod = GoMod::parse(&fs_err::read_to_string(&module.go_mod)?);
        if go_mod.module != module.path {
            return Err(Setting::Source.error(
                format!(
                    "the go.mod of {} declares its path as {}",
                    module.path, go_mod.module
                ),
                "use that path in `go`",
            ));
        }
        let version = choose_toolchain(&go_mod, request.toolchain)?;
        let main = main_module(&module.version, &go_mod, version, replace)?;
        fs_err::write(source.join("go.mod"), main)?;
        let toolchain = self.pin_toolchain(version)?;
        let go = &toolchain.go;

        let name = format!("{}@{}", module.path, module.version);
        let inside = path[module.path.len()..].trim_start_matches('/');
        for downloaded in go.download(&home, std::slice::from_ref(&name))? {
            if !downloaded.dir.join(inside).is_dir() {
                return Err(Setting::Source.error(
                    format!("{name} has no directory {inside}"),
                    "check the path, including a major version such as /v2",
                ));
            }
            for (name, command) in request.commands {
                check_command(&downloaded.dir.join(inside), name, command)?;
            }
        }
        let programs = packages(path, request.commands);
        let arguments: Vec<&str> = programs.values().map(String::as_str).collect();
        with_download_progress(self.events, "resolving Go modules", None, &home, || {
            go.add_requirements(&home, &source, request.tags, &arguments)
        })?;
        let main = fs_err::read_to_string(source.join("go.mod"))?;
        let selected = GoMod::parse(&main).require.remove(&module.path);
        if let Some(selected) = selected.filter(|selected| *selected != module.version) {
            return Err(Setting::Source.error(
                format!("the dependencies of {name} require {selected} of that module"),
                format!("use {selected} or a later version"),
            ));
        }
        self.check_packages(go, &source, request, &programs, str::to_owned)?;
        let (go_sum, modules) = self.needed_modules(go, &source, request.tags, &arguments)?;
        let lock = GoLock {
            toolchain: toolchain.lock,
            modules: modules.digest,
            programs,
            tags: request.tags.to_vec(),
            go_mod: main,
            go_sum,
        };
        Ok(ResolvedProgram {
            module: module.path,
            version: Some(module.version),
            pins: Resolved {
                lock,
                toolchains: toolchain.downloaded,
                modules,
            },
        })
    }

    /// Pins every module that `go.mod` requires, so that the lock does not depend on the imports.
    fn pin_local(
        &self,
        request: &ProgramRequest<'_>,
        module: &LocalModule,
    ) -> Result<ResolvedProgram, AnyError> {
        let (home, copy) = (self.download_dir("all")?, self.create_scratch_dir("main")?);
        let source = copy.join(module.copy_into(&copy)?);
        for (name, command) in request.commands {
            check_command(&source, name, command)?;
        }
        if module.dir().join("vendor/modules.txt").exists() {
            self.events.note(format!(
                "ignoring the vendor directory of {}: its dependencies are downloaded and checked \
                 against go.sum",
                module.path()
            ));
        }
        let toolchain = self.pin_toolchain(choose_toolchain(&module.go_mod, request.toolchain)?)?;
        let go = &toolchain.go;
        with_download_progress(self.events, "downloading Go modules", None, &home, || {
            ["graph", "download"].into_iter().try_for_each(|verb| {
                let mut command = go.command(&home, &source, "");
                run_download(command.args(["mod", verb]), &home, &format!("mod {verb}")).map(drop)
            })
        })?;
        // `go` may have added checksums to the copy, which would hide that they are missing.
        module.copy_into(&copy)?;
        fs_err::write(source.join("go.sum"), module.go_sum())?;
        let programs = packages(".", request.commands);
        self.check_packages(go, &source, request, &programs, |text| {
            module.rewrite_positions(text)
        })?;
        let (go_sum, modules) = self.bundle_modules(&source, &download_cache_dir(&home))?;
        let lock = GoLock {
            toolchain: toolchain.lock,
            modules: modules.digest,
            programs: BTreeMap::new(),
            tags: Vec::new(),
            go_mod: String::new(),
            go_sum,
        };
        Ok(ResolvedProgram {
            module: module.path().to_owned(),
            version: None,
            pins: Resolved {
                lock,
                toolchains: toolchain.downloaded,
                modules,
            },
        })
    }

    /// Checks the packages, and reports those whose C parts are left out. Some of them compile to
    /// stubs that fail only when they run.
    fn check_packages(
        &self,
        go: &HostGo,
        source: &Path,
        request: &ProgramRequest<'_>,
        programs: &BTreeMap<String, String>,
        locate: impl Fn(&str) -> String,
    ) -> Result<(), AnyError> {
        let home = self.download_dir("all")?;
        let mut paths = BTreeSet::new();
        for &arch in request.archs {
            let list = |cgo: &str| {
                let mut command =
                    go.list_command(&home, source, "-mod=readonly", arch, request.tags);
                command
                    .env("CGO_ENABLED", cgo)
                    .arg("-deps")
                    .args(programs.values());
                crate::host::list_packages(&mut command, &home)
            };
            list("0")?.check(programs, || list("1"), &locate)?;
            paths.extend(list("1")?.using_cgo().map(|one| one.import_path.clone()));
        }
        if !paths.is_empty() {
            self.events.warn(format!(
                "compiling without cgo, so the features of these packages that need C are missing: {}",
                Vec::from_iter(paths).join(", ")
            ));
        }
        Ok(())
    }
}

/// Blames a local module for errors of `go` that are about its go.mod or go.sum.
fn explain_untidy_module(error: AnyError) -> AnyError {
    let message = error.to_string();
    let signs = [
        "missing go.sum entry",
        "updates to go.mod needed",
        "errors parsing go.mod",
        "malformed go.sum",
    ];
    if error.is::<ProgramError>() || !signs.iter().any(|sign| message.contains(sign)) {
        return error;
    }
    Setting::Source.error(message, "run `go mod tidy` in that directory")
}

/// Finds the module with the longest path that is a prefix of `path`.
fn find_module(go: &HostGo, home: &Path, path: &str, query: &str) -> Result<FoundModule, AnyError> {
    let mut errors = Vec::new();
    let ends = path
        .match_indices('/')
        .map(|(at, _)| at)
        .chain([path.len()]);
    for end in ends.collect::<Vec<_>>().into_iter().rev() {
        match go.find_module(home, &format!("{}@{query}", &path[..end]))? {
            Ok(module) => return Ok(module),
            Err(error) if error.contains("checksum mismatch") => {
                return Err(Failure::Verify.error(error));
            }
            Err(error) => errors.push(error),
        }
    }
    let mut about_version = errors
        .iter()
        .filter(|error| error.contains("invalid version"));
    let error = about_version.next().or(errors.first());
    let error = Setting::Source.error(
        format!(
            "cannot find {path} at {query}: {}",
            error.map_or("", String::as_str)
        ),
        "check the path and the version, and that the proxy from `go env GOPROXY` is reachable. \
         For a private module, set GOPRIVATE",
    );
    Err(error.as_failure(Failure::Fetch))
}

fn choose_toolchain(go_mod: &GoMod, choice: ToolchainChoice) -> Result<GoVersion, AnyError> {
    match (choice, go_mod.go) {
        (ToolchainChoice::Exactly(wanted), Some(required)) if wanted < required => {
            Err(Setting::Toolchain.error(
                format!("{} requires Go {required} or later", go_mod.module),
                "set a later version, or remove the key",
            ))
        }
        (ToolchainChoice::Exactly(wanted), _) => Ok(wanted),
        // The `go` line is a minimum, and old releases lack security fixes.
        (ToolchainChoice::AtLeast(least), required) => Ok(required
            .into_iter()
            .chain(go_mod.toolchain)
            .fold(least, Ord::max)),
    }
}

/// Generates a main module that builds `version` of a module the way its own `go.mod` does. `go`
/// ignores the replacements, exclusions and GODEBUG settings of all but the main module.
fn main_module(
    version: &str,
    go_mod: &GoMod,
    go: GoVersion,
    replace: &BTreeMap<String, String>,
) -> Result<String, AnyError> {
    let module = &go_mod.module;
    let mut text = format!("module {MAIN}\n\ngo {go}\n\nrequire {module} {version}\n\n");
    if go >= HAS_GODEBUG {
        // Without a `go` line, Go 1.16 is assumed.
        let default = go_mod.go.unwrap_or(GoVersion::new(1, 16, 0));
        let mut settings = BTreeMap::from([("default".to_owned(), format!("go{default}"))]);
        settings.extend(go_mod.godebug.clone());
        for (name, value) in settings {
            text += &format!("godebug {name}={value}\n");
        }
    }
    for (path, version) in &go_mod.exclude {
        text += &format!("exclude {path} {version}\n");
    }
    let (mut unused, mut missing) = (BTreeSet::from_iter(replace.keys()), Vec::new());
    for replacement in go_mod.replace.iter().filter(|one| one.path != *module) {
        let path = &replacement.path;
        let new = match &replacement.target {
            ReplacementTarget::Module { path, version } => format!("{path} {version}"),
            ReplacementTarget::Directory(_) => {
                let matching = replace
                    .iter()
                    .filter(|(pattern, _)| matches_pattern(pattern, path));
                unused.retain(|pattern| !matches_pattern(pattern, path));
                match matching.max_by_key(|(pattern, _)| (*pattern == path, pattern.len())) {
                    Some((_, version)) => format!("{path} {version}"),
                    None => {
                        missing.extend(go_mod.require.get_key_value(path));
                        continue;
                    }
                }
            }
        };
        let old = replacement.version.as_deref().unwrap_or_default();
        text += &format!("replace {path} {old} => {new}\n");
    }
    if let Some(pattern) = unused.pop_first() {
        return Err(Setting::Replace(pattern.clone()).error(
            format!("{pattern} matches no module that {module} replaces with a directory"),
            "correct the pattern, or remove it",
        ));
    }
    match &missing[..] {
        [] => Ok(text),
        [first, rest @ ..] => Err(missing_replacement_error(module, *first, rest)),
    }
}

fn matches_pattern(pattern: &str, path: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(prefix) => path.starts_with(prefix),
        None => pattern == path,
    }
}

/// Returns the error for required modules, with their versions, that `replace` does not cover.
fn missing_replacement_error(
    module: &str,
    first: (&String, &String),
    rest: &[(&String, &String)],
) -> AnyError {
    let (path, required) = first;
    let shared_prefix = path
        .rmatch_indices('/')
        .map(|(at, _)| &path[..=at])
        .find(|prefix| rest.iter().all(|(other, _)| other.starts_with(prefix)));
    let pattern = match shared_prefix {
        Some(prefix) if !rest.is_empty() => format!("{prefix}*"),
        _ => path.clone(),
    };
    let is_placeholder = required.ends_with(".0.0") || required.ends_with("-000000000000");
    let version = if is_placeholder { "VERSION" } else { required };
    let what = match rest.len() {
        0 => format!("{path} with a directory that is"),
        more => format!("{path} and {more} more with directories that are"),
    };
    Setting::Source.error(
        format!("{module} replaces {what} not part of the published module"),
        format!(
            "set `program.replace` to the published version: `replace = {{ \"{pattern}\" = \"{version}\" }}`"
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const GO_MOD: &str = "module a.org/m\ngo 1.22\nrequire (\nb.org/x v0.0.0\nb.org/y v0.0.0\n)\n\
                          replace (\nb.org/x => ./x\nb.org/y => ./y\nb.org/unused => ./z\n\
                          c.org/c v1.0.0 => c.org/fork v1.0.1\n)\n";

    fn main_with(replace: &[(&str, &str)]) -> Result<String, AnyError> {
        let replace = replace.iter().map(|&(a, b)| (a.to_owned(), b.to_owned()));
        main_module(
            "v1.0.0",
            &GoMod::parse(GO_MOD),
            DEFAULT_GO,
            &replace.collect(),
        )
    }

    #[test]
    fn main_module_follows_replacements_and_prefers_exact_patterns() {
        let text = main_with(&[("b.org/*", "v0.2.0"), ("b.org/y", "v0.3.0")]).unwrap();
        for line in [
            "godebug default=go1.22.0",
            "replace b.org/x  => b.org/x v0.2.0",
            "replace b.org/y  => b.org/y v0.3.0",
            "replace c.org/c v1.0.0 => c.org/fork v1.0.1",
        ] {
            assert!(text.contains(line), "{text}");
        }
    }

    #[test]
    fn replacements_by_directories_need_versions() {
        let hint = main_with(&[]).unwrap_err().class().hint.unwrap();
        assert!(hint.contains("replace = { \"b.org/*\" = "), "{hint}");
        let error = main_with(&[("b.org/*", "v0.2.0"), ("d.org/*", "v1.0.0")]).unwrap_err();
        assert!(
            error.to_string().starts_with("d.org/* matches no"),
            "{error}"
        );
    }

    #[test]
    fn toolchain_is_never_older_than_the_default() {
        let choose = |text: &str, choice| choose_toolchain(&GoMod::parse(text), choice).ok();
        let default = ToolchainChoice::AtLeast(DEFAULT_GO);
        assert_eq!(choose("go 1.18", default), Some(DEFAULT_GO));
        assert_eq!(choose("go 1.99", default), Some(GoVersion::new(1, 99, 0)));
        assert_eq!(
            choose("go 1.99", ToolchainChoice::Exactly(DEFAULT_GO)),
            None
        );
    }
}
