//! Build information embedded in a Go binary, as printed by `go version -m`.
//!
//! Since Go 1.18 the linker writes a `.go.buildinfo` section (`debug/buildinfo` in Go's standard
//! library). It contains 14 bytes of magic, the pointer size, flags, padding to 32 bytes, and two
//! strings prefixed with varint lengths. The first is the Go version. The second holds lines of
//! tab-separated fields (`runtime/debug`, `BuildInfo.String`) between two 16-byte sentinels. Most
//! build flags are recorded, but `-trimpath` omits `-ldflags`.

use crate::pseudo_version;
use imgbuild_base::Epoch;
use object::{Object, ObjectSection};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

const SECTION: &str = ".go.buildinfo";
const MAGIC: &[u8] = b"\xff Go buildinf:";
/// Offset of the flags byte. Its `INLINE` bit means that the strings follow the header.
const FLAGS: usize = 15;
const INLINE: u8 = 2;
/// Offset of the first string.
const STRINGS: usize = 32;
/// Length of the sentinels around the lines.
const SENTINEL_LEN: usize = 16;

/// Build information of a Go binary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BuildInfo {
    /// The Go version, such as `go1.26.10`.
    pub go: String,
    pub path: String,
    pub main: ModuleInfo,
    /// Dependencies, by module path.
    pub modules: BTreeMap<String, ModuleDependency>,
    /// Build flags and variables, such as `-trimpath` or `GOARCH`, with their values.
    pub settings: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ModuleInfo {
    /// The module path. For a replacement, this may be a directory.
    pub path: String,
    /// The version, or `(devel)` if there is none.
    pub version: String,
    /// The go.sum hash. Empty for a module built from a directory.
    pub sum: String,
}

/// A module that a binary depends on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ModuleDependency {
    /// The required module.
    pub module: ModuleInfo,
    /// The replacement module, if any.
    pub replaced: Option<ModuleInfo>,
}

/// Failure to read the build information from a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BuildInfoError {
    #[error("not an ELF file: {0}")]
    Elf(String),
    #[error("no .go.buildinfo section: not built with Go, or stripped")]
    NoSection,
    #[error("the .go.buildinfo section is damaged, or older than Go 1.18")]
    Section,
    #[error("its build information has a line that cannot be read: {0:?}")]
    Line(String),
}

/// A difference between the build information of two binaries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuildDifference {
    /// The differing item: "Go", "module …", or the name of a flag or variable.
    pub what: String,
    /// The value in the first binary, if set.
    pub first: Option<String>,
    /// The value in the second binary, if set.
    pub second: Option<String>,
}

impl BuildInfo {
    /// Reads the build information from a binary.
    pub fn of(program: &[u8]) -> Result<Self, BuildInfoError> {
        let file =
            object::File::parse(program).map_err(|error| BuildInfoError::Elf(error.to_string()))?;
        let section = file
            .section_by_name(SECTION)
            .ok_or(BuildInfoError::NoSection)?;
        Self::of_section(section.data().map_err(|_| BuildInfoError::Section)?)
    }

    fn of_section(section: &[u8]) -> Result<Self, BuildInfoError> {
        let inline = section.get(FLAGS).is_some_and(|flags| flags & INLINE != 0);
        if !section.starts_with(MAGIC) || !inline {
            return Err(BuildInfoError::Section);
        }
        let mut rest = section.get(STRINGS..).ok_or(BuildInfoError::Section)?;
        let go = take_string(&mut rest)?;
        let lines = take_string(&mut rest)?;
        let go = String::from_utf8(go.to_vec()).map_err(|_| BuildInfoError::Section)?;
        let lines = match lines.len() {
            0 => lines,
            len => {
                let end = len
                    .checked_sub(SENTINEL_LEN)
                    .ok_or(BuildInfoError::Section)?;
                lines
                    .get(SENTINEL_LEN..end)
                    .ok_or(BuildInfoError::Section)?
            }
        };
        let lines = std::str::from_utf8(lines).map_err(|_| BuildInfoError::Section)?;
        let read = Self {
            go,
            ..Self::default()
        };
        lines
            .lines()
            .try_fold((read, None), parse_line)
            .map(|(read, _)| read)
    }

    /// Returns the latest time encoded in the module versions. Reproducible binaries contain no
    /// other timestamp.
    pub fn newest_module(&self) -> Option<Epoch> {
        self.modules
            .values()
            .map(|one| one.replaced.as_ref().unwrap_or(&one.module))
            .chain([&self.main])
            .filter_map(|module| pseudo_version::commit_time(&module.version))
            .max()
    }

    /// Lists the differences from `other`, ordered by Go version, package, modules and settings.
    pub fn differences(&self, other: &Self) -> Vec<BuildDifference> {
        let (first, second) = (self.flatten_fields(), other.flatten_fields());
        let whats: BTreeSet<_> = first.keys().chain(second.keys()).collect();
        whats
            .into_iter()
            .filter(|what| first.get(*what) != second.get(*what))
            .map(|what| BuildDifference {
                what: what.1.clone(),
                first: first.get(what).cloned(),
                second: second.get(what).cloned(),
            })
            .collect()
    }

    /// Flattens all fields into names and values. The number in each key sets the order.
    fn flatten_fields(&self) -> BTreeMap<(u8, String), String> {
        let mut facts = BTreeMap::from([
            ((0, "Go".to_owned()), self.go.clone()),
            ((1, "package".to_owned()), self.path.clone()),
            ((2, "main module".to_owned()), self.main.to_string()),
        ]);
        for (path, one) in &self.modules {
            let mut text = one.module.to_string();
            if let Some(replaced) = &one.replaced {
                text += &format!(" => {replaced}");
            }
            facts.insert((3, format!("module {path}")), text);
        }
        let settings = self.settings.iter();
        facts.extend(settings.map(|(name, value)| ((4, name.clone()), value.clone())));
        facts
    }
}

impl fmt::Display for ModuleInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words: Vec<&str> = [&self.path, &self.version, &self.sum]
            .map(String::as_str)
            .into_iter()
            .filter(|word| !word.is_empty())
            .collect();
        f.write_str(&words.join(" "))
    }
}

/// Reads the next length-prefixed string from the section.
fn take_string<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], BuildInfoError> {
    let mut len: usize = 0;
    // A varint longer than four bytes would mean a string of at least 256 MiB.
    for at in 0..4 {
        let byte = *rest.get(at).ok_or(BuildInfoError::Section)?;
        len |= usize::from(byte & 0x7F) << (7 * at);
        if byte & 0x80 == 0 {
            let (text, after) = rest
                .get(at + 1..)
                .and_then(|rest| rest.split_at_checked(len))
                .ok_or(BuildInfoError::Section)?;
            *rest = after;
            return Ok(text);
        }
    }
    Err(BuildInfoError::Section)
}

/// Parses one line into the accumulated info, tracking the last dependency in case a replacement
/// line follows.
fn parse_line(
    (mut read, last): (BuildInfo, Option<String>),
    line: &str,
) -> Result<(BuildInfo, Option<String>), BuildInfoError> {
    if line.is_empty() {
        return Ok((read, last));
    }
    let bad = || BuildInfoError::Line(line.to_owned());
    let (kind, value) = line.split_once('\t').ok_or_else(bad)?;
    let module = || {
        let mut words = value.split('\t').map(str::to_owned);
        ModuleInfo {
            path: words.next().unwrap_or_default(),
            version: words.next().unwrap_or_default(),
            sum: words.next().unwrap_or_default(),
        }
    };
    let mut last = last;
    match kind {
        "path" => value.clone_into(&mut read.path),
        "mod" => read.main = module(),
        "dep" => {
            let module = module();
            last = Some(module.path.clone());
            let one = ModuleDependency {
                module,
                replaced: None,
            };
            read.modules.insert(one.module.path.clone(), one);
        }
        "=>" => {
            last.take()
                .and_then(|path| read.modules.get_mut(&path))
                .ok_or_else(bad)?
                .replaced = Some(module());
        }
        "build" => {
            let (name, value) = parse_setting(value).ok_or_else(bad)?;
            read.settings.insert(name, value);
        }
        _ => return Err(bad()),
    }
    Ok((read, last))
}

/// Parses `name=value`, where either side may be a quoted Go string.
fn parse_setting(text: &str) -> Option<(String, String)> {
    let (name, rest) = if text.starts_with(['"', '`']) {
        let quote = text.chars().next()?;
        let end = text[1..].find(quote)? + 2;
        (unquote_string(&text[..end])?, &text[end..])
    } else {
        let end = text.find('=')?;
        (text[..end].to_owned(), &text[end..])
    };
    Some((name, unquote_string(rest.strip_prefix('=')?)?))
}

fn unquote_string(text: &str) -> Option<String> {
    match text.chars().next() {
        // The escapes that Go uses in flags and paths are also valid JSON.
        Some('"') => serde_json::from_str(text).ok(),
        Some('`') => text.get(1..)?.strip_suffix('`').map(str::to_owned),
        _ => Some(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;

    const LINES: &str = "path\texample.org/x\n\
        mod\texample.org/x\t(devel)\t\n\
        dep\texample.org/a\tv1.0.0\th1:AAAA=\n\
        dep\texample.org/b\tv1.1.0\t\n\
        =>\t../b\t(devel)\t\n\
        build\t-trimpath=true\n\
        build\t-ldflags=\"-s -w\"\n\n";

    fn section(go: &str, lines: &str) -> Vec<u8> {
        let mut bytes = [MAGIC, &[8, INLINE], &[0; 16]].concat();
        for text in [
            go.as_bytes(),
            format!("{:16}{lines}{:16}", "", "").as_bytes(),
        ] {
            let len = text.len();
            bytes.extend([
                u8::try_from(len % 128).unwrap() | 0x80,
                u8::try_from(len / 128).unwrap(),
            ]);
            bytes.extend(text);
        }
        bytes
    }

    #[test]
    fn parses_build_info() {
        let info = BuildInfo::of_section(&section("go1.26.10", LINES)).unwrap();
        assert_eq!((&*info.go, &*info.path), ("go1.26.10", "example.org/x"));
        assert_eq!(info.main.to_string(), "example.org/x (devel)");
        assert_eq!(info.modules["example.org/a"].module.sum, "h1:AAAA=");
        let replaced = info.modules["example.org/b"].replaced.as_ref().unwrap();
        assert_eq!(replaced.to_string(), "../b (devel)");
        assert_eq!(info.settings["-ldflags"], "-s -w");
        assert_eq!(
            parse_setting("\"a b\"=`c`"),
            Some(("a b".to_owned(), "c".to_owned()))
        );
    }

    #[test]
    fn reports_differences() {
        let read = |go: &str, lines: &str| BuildInfo::of_section(&section(go, lines)).unwrap();
        let one = read("go1.26.10", LINES);
        assert_eq!(one.differences(&one), []);
        let lines = LINES.replace("v1.0.0", "v1.0.1") + "build\t-tags=x\n";
        let found = one.differences(&read("go1.26.9", &lines));
        let whats: Vec<&str> = found.iter().map(|one| one.what.as_str()).collect();
        assert_eq!(whats, ["Go", "module example.org/a", "-tags"]);
        assert_eq!(
            (&found[2].first, found[2].second.as_deref()),
            (&None, Some("x"))
        );
    }

    #[test]
    fn rejects_non_go_binaries_and_corrupt_sections() {
        let own = fs_err::read(std::env::current_exe().unwrap()).unwrap();
        assert_eq!(BuildInfo::of(&own), Err(BuildInfoError::NoSection));
        assert_matches!(BuildInfo::of(b"#!/bin/sh"), Err(BuildInfoError::Elf(_)));
        let good = section("go1.26.10", LINES);
        for len in 0..good.len() {
            assert_eq!(
                BuildInfo::of_section(&good[..len]),
                Err(BuildInfoError::Section)
            );
        }
        for bad in ["x", "=>\ta\n", "build\tx\n", "huh\tx\n"] {
            let error = BuildInfo::of_section(&section("go1", bad)).unwrap_err();
            assert_matches!(error, BuildInfoError::Line(_), "{bad}: {error}");
        }
    }

    proptest! {
        #[test]
        fn corrupt_section_never_panics(
            lines in "((path|mod|dep|=>|build)\t[a-z=\"`\t]{0,12}\n){0,5}",
            at in 0_usize..60,
            byte: u8,
        ) {
            let mut bytes = section("go1", &lines);
            let at = at % bytes.len();
            bytes[at] = byte;
            let _ = BuildInfo::of_section(&bytes);
            let _ = BuildInfo::of(&bytes);
        }
    }
}
