//! Reads the directives of a `go.mod` that affect a build (Go modules reference, "go.mod files").
//! Malformed lines are skipped, since `go` reports them.

use crate::lock::GoVersion;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GoMod {
    pub(crate) module: String,
    /// The oldest Go that can build the module.
    pub(crate) go: Option<GoVersion>,
    /// The Go that its authors suggest.
    pub(crate) toolchain: Option<GoVersion>,
    pub(crate) godebug: BTreeMap<String, String>,
    /// Versions by module path.
    pub(crate) require: BTreeMap<String, String>,
    pub(crate) exclude: Vec<(String, String)>,
    pub(crate) replace: Vec<Replacement>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Replacement {
    pub(crate) path: String,
    /// Limits the replacement to one version.
    pub(crate) version: Option<String>,
    pub(crate) target: ReplacementTarget,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplacementTarget {
    Directory(String),
    Module { path: String, version: String },
}

impl GoMod {
    pub(crate) fn parse(text: &str) -> Self {
        let mut go_mod = Self::default();
        let mut block = None;
        for line in text.lines() {
            let words = split_words(line);
            match (block, &words[..]) {
                (Some(_), [")"]) => block = None,
                (Some(verb), arguments) => go_mod.add_directive(verb, arguments),
                (None, [verb, "("]) => block = Some(*verb),
                (None, [verb, arguments @ ..]) => go_mod.add_directive(verb, arguments),
                (None, []) => {}
            }
        }
        go_mod
    }

    fn add_directive(&mut self, verb: &str, arguments: &[&str]) {
        match (verb, arguments) {
            ("module", &[path]) => self.module = path.to_owned(),
            ("go", &[version]) => self.go = first_release(version),
            ("toolchain", &[name]) => {
                self.toolchain = name.strip_prefix("go").and_then(first_release);
            }
            ("godebug", &[setting]) => {
                if let Some((name, value)) = setting.split_once('=') {
                    self.godebug.insert(name.to_owned(), value.to_owned());
                }
            }
            ("require", &[path, version]) => {
                self.require.insert(path.to_owned(), version.to_owned());
            }
            ("exclude", &[path, version]) => {
                self.exclude.push((path.to_owned(), version.to_owned()));
            }
            ("replace", _) => self.replace.extend(parse_replacement(arguments)),
            _ => {}
        }
    }
}

fn parse_replacement(words: &[&str]) -> Option<Replacement> {
    let (old, new) = words.split_at(words.iter().position(|word| *word == "=>")?);
    let target = match *new {
        [_, directory] => ReplacementTarget::Directory(directory.to_owned()),
        [_, path, version] => ReplacementTarget::Module {
            path: path.to_owned(),
            version: version.to_owned(),
        },
        _ => return None,
    };
    Some(Replacement {
        path: (*old.first()?).to_owned(),
        version: old.get(1).map(|&version| version.to_owned()),
        target,
    })
}

/// Returns the first release that satisfies a version such as `1.26`, `1.26rc1` or `1.26.3`.
fn first_release(version: &str) -> Option<GoVersion> {
    let numbers = version
        .split(|c: char| !c.is_ascii_digit() && c != '.')
        .next()?;
    let exact = numbers.parse();
    exact.or_else(|_| format!("{numbers}.0").parse()).ok()
}

/// Splits a line into words, without quotes and without its comment. The patterns of `//go:embed`
/// have the same syntax.
pub(crate) fn split_words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while let Some(first) = rest.chars().next().filter(|_| !rest.starts_with("//")) {
        let (word, after) = match first {
            '"' | '`' => rest[1..].split_once(first).unwrap_or((&rest[1..], "")),
            '(' | ')' => rest.split_at(1),
            _ => {
                let space = rest.find(|c: char| c.is_whitespace() || c == '(' || c == ')');
                let end = space.into_iter().chain(rest.find("//")).min();
                rest.split_at(end.unwrap_or(rest.len()))
            }
        };
        words.push(word);
        rest = after.trim_start();
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn go_version_may_lack_a_patch_number() {
        let go = |text: &str| GoMod::parse(text).go.map(|go| go.to_string());
        assert_eq!(go("go 1.26.3 // x").as_deref(), Some("1.26.3"));
        assert_eq!(go("go 1.26").as_deref(), Some("1.26.0"));
        assert_eq!(go("go 1.27rc1").as_deref(), Some("1.27.0"));
        assert_eq!(go("module a"), None);
        let toolchain = |text: &str| GoMod::parse(text).toolchain;
        let pinned = Some(GoVersion::new(1, 26, 10));
        assert_eq!(toolchain("toolchain go1.26.10"), pinned);
        assert_eq!(toolchain("toolchain default"), None);
    }

    #[test]
    fn reads_single_directives_and_blocks() {
        let go_mod = GoMod::parse(
            "module \"a.org/m\"\r\ngodebug default=go1.21\nrequire(\n\tb.org/b v1.0.0// indirect\n)\n\
             replace (\n\t// c => d\n\tb.org/b => \"../my b\"\n)\nreplace c.org/c v1.0.0 => d.org/d v2.0.0\n",
        );
        assert_eq!(go_mod.module, "a.org/m");
        assert_eq!(go_mod.godebug["default"], "go1.21");
        assert_eq!(go_mod.require["b.org/b"], "v1.0.0");
        let [directory, module] = &go_mod.replace[..] else {
            panic!("{:?}", go_mod.replace);
        };
        assert_eq!(
            directory.target,
            ReplacementTarget::Directory("../my b".to_owned())
        );
        assert_eq!(module.version.as_deref(), Some("v1.0.0"));
        assert_matches!(&module.target, ReplacementTarget::Module { path, .. } if path == "d.org/d");
    }
}
