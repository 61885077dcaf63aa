//! Value types for Go programs.

use super::{SourcePath, ValueError, serialize_as_text, value_error};
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// The source code of a Go program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GoSource {
    /// A module, or a directory inside one, on a module proxy.
    Published {
        path: String,
        version: String,
    },
    Local(ModuleDirectory),
}

/// A directory relative to the recipe. Unlike a [`SourcePath`], it may be `.` or `..`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub struct ModuleDirectory(String);

impl ModuleDirectory {
    /// Resolves the path relative to `dir`.
    pub fn resolve_in(&self, dir: &Path) -> PathBuf {
        dir.join(&self.0)
    }
}

impl GoSource {
    /// Returns the name of the binary for the top directory, unless that is `.` or `..`.
    pub(crate) fn binary_name(&self) -> Option<&str> {
        match self {
            Self::Published { path, .. } => Some(binary_name(path)),
            Self::Local(ModuleDirectory(path)) => {
                let last = path.rsplit('/').next();
                last.filter(|last| is_path(last))
            }
        }
    }
}

impl fmt::Display for GoSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Published { path, version } => write!(f, "{path}@{version}"),
            Self::Local(directory) => directory.fmt(f),
        }
    }
}

serialize_as_text!(GoSource);

impl FromStr for GoSource {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        // As for `go`, a module path starts with a host name.
        let first = text.split('/').next().unwrap_or_default();
        if first.starts_with('.') || !text.contains('@') && !first.contains(['.', ':']) {
            return parse_directory(text).map(Self::Local).ok_or_else(|| {
                value_error(text, "a directory relative to the recipe, such as ./app")
            });
        }
        let has_host = first
            .split('@')
            .next()
            .is_some_and(|host| host.contains('.'));
        match text.split_once('@') {
            Some((path, version)) if is_path(path) && has_host && is_version(version) => {
                Ok(Self::Published {
                    path: path.to_owned(),
                    version: version.to_owned(),
                })
            }
            _ => Err(value_error(
                text,
                "an import path with a version, as for `go install`, or a directory that starts with ./",
            )),
        }
    }
}

fn parse_directory(text: &str) -> Option<ModuleDirectory> {
    let parts = text.split('/').filter(|part| !matches!(*part, "" | "."));
    let path = parts.clone().collect::<Vec<_>>().join("/");
    let is_valid = !text.is_empty()
        && !text.starts_with('/')
        && (parts.clone().all(|part| part == "..") || path.parse::<SourcePath>().is_ok());
    is_valid.then(|| {
        ModuleDirectory(if path.is_empty() {
            ".".to_owned()
        } else {
            path
        })
    })
}

/// Returns the name that `go install` gives a package's binary: the last element of its path that is
/// not a major version.
pub(crate) fn binary_name(path: &str) -> &str {
    let is_major = |name: &str| {
        let number = name
            .strip_prefix('v')
            .and_then(|rest| rest.parse::<u32>().ok());
        number.is_some_and(|number| number >= 2)
    };
    let mut names = path.rsplit('/');
    let last = names.next().unwrap_or(path);
    names.next().filter(|_| is_major(last)).unwrap_or(last)
}

/// Whether `text` is an import path (Go modules reference, "Module paths and versions").
fn is_path(text: &str) -> bool {
    let is_element = |name: &str| {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+".contains(&byte);
        !name.is_empty() && !name.starts_with(['.', '-']) && name.bytes().all(plain)
    };
    text.split('/').all(is_element) && !text.contains("...")
}

/// Whether `text` is a version, a commit or a branch. `1.2.3` is a version that lacks its `v`.
fn is_version(text: &str) -> bool {
    let lacks_v = text.starts_with(|c: char| c.is_ascii_digit()) && text.contains('.');
    is_path(text) && !lacks_v
}

/// Defines a string type that is validated by `$is_valid`.
macro_rules! checked_text {
    ($(#[$doc:meta])* $name:ident, $is_valid:expr, $expected:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
        pub(crate) struct $name(String);

        impl FromStr for $name {
            type Err = ValueError;

            fn from_str(text: &str) -> Result<Self, ValueError> {
                let is_valid: fn(&str) -> bool = $is_valid;
                if is_valid(text) {
                    Ok(Self(text.to_owned()))
                } else {
                    Err(value_error(text, $expected))
                }
            }
        }
    };
}

checked_text!(
    /// The directory of a main package, as written.
    CommandPath,
    |text| text == "." || is_path(text.trim_start_matches("./").trim_end_matches('/')),
    "a directory of the program, such as cmd/server; list each one, without `...`"
);

checked_text!(
    BuildTag,
    |text| is_path(text) && !text.contains(['/', '-', '~', '+']),
    "a build tag of letters, digits, '_' and '.'"
);

checked_text!(
    /// A package-level variable, as the linker names it.
    LinkerVariable,
    |text| text.rsplit_once('.').is_some_and(|(package, name)| {
        is_path(package)
            && !name.is_empty()
            && name.chars().all(|c| c.is_alphanumeric() || c == '_')
    }),
    "an import path and a variable, such as main.version"
);

checked_text!(
    LinkerValue,
    |text| !(text.contains(char::is_control) || text.contains('"') && text.contains('\'')),
    "one line of text with at most one kind of quote"
);

checked_text!(
    /// A module path, or a prefix followed by `*`.
    ModulePattern,
    |text| match text.strip_suffix('*') {
        Some(prefix) => prefix.is_empty() || is_path(prefix.trim_end_matches('/')),
        None => is_path(text),
    },
    "a module path, which may end with `*`"
);

checked_text!(
    ModuleVersion,
    |text| is_path(text) && text.starts_with('v') && text.split('.').count() >= 3,
    "a module version such as v1.2.3"
);

checked_text!(
    /// Older releases are not published as modules.
    GoRelease,
    |text| {
        let number = |part: &str| part.parse::<u16>().ok().filter(|it| it.to_string() == part);
        let numbers: Option<Vec<u16>> = text.split('.').map(number).collect();
        matches!(numbers.as_deref(), Some(&[1, minor, _]) if minor >= 21)
    },
    "a Go version in x.y.z form, 1.21.0 or later"
);

impl CommandPath {
    /// Returns the path without a leading `./` or a trailing slash.
    pub(crate) fn normalized(&self) -> &str {
        self.0.trim_start_matches("./").trim_end_matches('/')
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn source_is_a_module_with_a_version_or_a_directory() {
        let name = |text: &str| {
            let source: GoSource = text.parse().unwrap();
            let is_local = matches!(source, GoSource::Local(_));
            (source.binary_name().map(str::to_owned), is_local)
        };
        let app = || Some("app".to_owned());
        assert_eq!(name("example.org/app/v2@v2.0.1"), (app(), false));
        assert_eq!(name("example.org/m/cmd/app@3f2a9c1"), (app(), false));
        for text in ["app", "./app/", "../a.b/app", "./a@b/app"] {
            assert_eq!(name(text), (app(), true));
        }
        for text in [".", "./", "../.."] {
            assert_eq!(name(text), (None, true));
        }
        assert!(bad::<GoSource>(&[
            "",
            "/app",
            "a/../b",
            "app@v1.0.0",
            "example.org/app",
            "example.org/app@",
            "example.org/app@1.0.0",
            "example.org/app/...@v1.0.0",
            "https://example.org/app@v1.0.0",
            "-x.org/app@v1.0.0",
        ]));
    }

    #[test]
    fn settings_cannot_become_flags_or_leave_the_module() {
        assert!(good::<CommandPath>(&[".", "./cmd/a", "cmd/a/"]));
        assert!(bad::<CommandPath>(&[
            "", "../a", "/a", "./...", "-a", "a b"
        ]));
        assert!(bad::<BuildTag>(&["", "a,b", "a b", "!a"]));
        assert!(bad::<LinkerVariable>(&[
            "version", "main.", "a b.c", "a.b=c"
        ]));
        assert!(bad::<ModulePattern>(&["", "a*b", "a/**"]));
        assert!(bad::<GoRelease>(&["1.26", "1.20.1", "go1.26.1", "1.26.01"]));
    }
}
