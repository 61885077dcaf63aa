//! Checks a program's packages, as reported by `go list`, before anything is compiled.

use crate::declarations::{is_identifier, parse_declarations};
use crate::error::{Setting, nearest};
use imgbuild_base::{AnyError, Failure};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Arguments that make `go` print [`Package`]s.
pub(crate) const LIST: [&str; 3] = [
    "list",
    "-e",
    "-json=ImportPath,Name,Dir,Standard,Match,GoFiles,CgoFiles,Error",
];

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Package {
    pub(crate) import_path: String,
    pub(crate) name: String,
    pub(crate) dir: PathBuf,
    standard: bool,
    /// The command-line arguments that name this package.
    #[serde(rename = "Match")]
    arguments: Vec<String>,
    go_files: Vec<String>,
    cgo_files: Vec<String>,
    error: Option<PackageError>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PackageError {
    pos: String,
    err: String,
}

impl Package {
    fn read_file(&self, file: &str) -> String {
        let bytes = fs_err::read(self.dir.join(file)).unwrap_or_default();
        String::from_utf8_lossy_owned(bytes)
    }

    /// Returns the text of each file that is compiled.
    pub(crate) fn sources(&self) -> impl Iterator<Item = String> {
        self.go_files.iter().map(|file| self.read_file(file))
    }

    /// Returns the error, with its position in the source if there is one.
    pub(crate) fn error(&self) -> Option<String> {
        self.error.as_ref().map(|error| match error.pos.as_str() {
            "" => error.err.clone(),
            position => format!("{position}: {}", error.err),
        })
    }

    /// Whether no file matches the architecture and the tags.
    pub(crate) fn is_excluded(&self) -> bool {
        let mut errors = self.error.iter();
        errors.any(|error| error.err.contains("build constraints exclude all Go files"))
    }
}

/// A program's commands with all their dependencies.
#[derive(Clone, Debug, Default)]
pub(crate) struct Packages(pub(crate) Vec<Package>);

impl Packages {
    pub(crate) fn parse(json: &[u8]) -> Result<Self, AnyError> {
        let stream = serde_json::Deserializer::from_slice(json).into_iter();
        match stream.collect::<Result<_, _>>() {
            Ok(packages) => Ok(Self(packages)),
            Err(error) => Err(Failure::Other
                .error(error)
                .while_doing("reading the output of go list")),
        }
    }

    /// Returns the packages outside the standard library that use cgo. They must have been listed
    /// with cgo enabled.
    pub(crate) fn using_cgo(&self) -> impl Iterator<Item = &Package> {
        let all = self.0.iter();
        all.filter(|package| !package.standard && !package.cgo_files.is_empty())
    }

    /// Returns the package whose cgo files declare a name that the compiler's `output` misses.
    pub(crate) fn providing_with_cgo(&self, output: &str) -> Option<&Package> {
        let mut missing: BTreeSet<&str> = output
            .lines()
            .filter_map(|line| line.split_once("undefined: ")?.1.rsplit('.').next())
            .collect();
        if output.contains("function main is undeclared") {
            missing.insert("main");
        }
        self.using_cgo().find(|package| {
            package.cgo_files.iter().any(|file| {
                let source = package.read_file(file);
                let mut names = parse_declarations(&source).into_keys();
                let words: Vec<&str> = source.split(|c| !is_identifier(c)).collect();
                names.any(|name| missing.contains(name.as_str()))
                    || words.array_windows().any(|&[keyword, name]| {
                        matches!(keyword, "func" | "type") && missing.contains(name)
                    })
            })
        })
    }

    /// Checks that every package can be loaded and that each of `commands` is a main package.
    /// `with_cgo` lists them with cgo enabled, and `locate` adjusts the paths in Go's messages.
    pub(crate) fn check(
        &self,
        commands: &BTreeMap<String, String>,
        with_cgo: impl FnOnce() -> Result<Self, AnyError>,
        locate: impl Fn(&str) -> String,
    ) -> Result<(), AnyError> {
        let broken = self.0.iter().find_map(|one| Some((one, one.error()?)));
        if let Some((package, error)) = broken {
            let path = package.import_path.as_str();
            if !package.is_excluded() {
                return Err(Setting::Source.error(
                    format!("cannot load the package {path}: {}", locate(&error)),
                    "check that `go build` accepts the program. In your own module, \
                     `go mod tidy` adds missing requirements",
                ));
            }
            if with_cgo()?
                .0
                .iter()
                .any(|one| one.import_path == path && !one.is_excluded())
            {
                return Err(needs_cgo(path));
            }
            return Err(Setting::Source.error(
                format!("build constraints exclude all files of the package {path}"),
                "check that the program supports Linux on this architecture, and whether it needs `tags`",
            ));
        }
        for (name, argument) in commands {
            let mut named = self.0.iter().filter(|one| one.arguments.contains(argument));
            if !named.any(|package| package.name == "main") {
                return Err(Setting::Command(name.clone()).error(
                    format!("{argument} is a library, not a command"),
                    "set `commands` to directories that contain `package main`",
                ));
            }
        }
        Ok(())
    }
}

pub(crate) fn needs_cgo(package: &str) -> AnyError {
    Setting::Source.error(
        format!("the package {package} needs cgo, but imgbuild has no C compiler"),
        "select a pure Go implementation with `tags` if there is one. Otherwise install a \
         prebuilt binary with [[download]] or from a Debian package",
    )
}

/// Checks that `command`, a path relative to `base`, is a directory with a main package. Otherwise
/// `go` would look for it in other modules and versions.
pub(crate) fn check_command(base: &Path, name: &str, command: &str) -> Result<(), AnyError> {
    if is_command(&base.join(command)) {
        return Ok(());
    }
    let mut found = Vec::new();
    commands_below(base, Path::new(""), &mut found);
    found.sort_by_key(|one| (!one.starts_with("cmd/"), one.clone()));
    let all = || found.iter().map(String::as_str);
    let same_name = all().find(|one| one.rsplit('/').next() == command.rsplit('/').next());
    let hint = match same_name.or_else(|| nearest(command, all())) {
        Some(meant) if command != "." => format!("did you mean \"{meant}\"?"),
        _ if found.is_empty() => "choose a module that contains `package main`".to_owned(),
        _ => {
            let listed: Vec<String> = all().take(12).map(|one| format!("{one:?}")).collect();
            format!("set `commands` to one or more of {}", listed.join(", "))
        }
    };
    let problem = match command {
        "." => "the directory does not contain a main package".to_owned(),
        _ if base.join(command).is_dir() => format!("{command} does not contain a main package"),
        _ => format!("the program has no directory {command}"),
    };
    Err(Setting::Command(name.to_owned()).error(problem, hint))
}

fn list_directory(dir: &Path) -> impl Iterator<Item = fs_err::DirEntry> {
    fs_err::read_dir(dir).into_iter().flatten().flatten()
}

fn is_command(dir: &Path) -> bool {
    list_directory(dir).any(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_main = |line: &str| {
            let words = line.split(|c| !is_identifier(c));
            !line.starts_with("//")
                && words
                    .filter(|word| !word.is_empty())
                    .take(2)
                    .eq(["package", "main"])
        };
        name.ends_with(".go")
            && !name.ends_with("_test.go")
            && fs_err::read_to_string(entry.path()).is_ok_and(|text| text.lines().any(is_main))
    })
}

fn commands_below(base: &Path, dir: &Path, found: &mut Vec<String>) {
    if is_command(&base.join(dir)) {
        let name = dir.to_str().filter(|name| !name.is_empty());
        found.push(name.unwrap_or(".").to_owned());
    }
    for entry in list_directory(&base.join(dir)) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_ignored = name.starts_with(['.', '_']) || name == "testdata" || name == "vendor";
        if !is_ignored && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            commands_below(base, &dir.join(name), found);
        }
    }
}
