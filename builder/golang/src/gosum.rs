use crate::dirhash::{H1, H1Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The module file that a `go.sum` line refers to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ModuleHash {
    pub path: String,
    /// The version, such as `v1.2.3`.
    pub version: String,
    /// Whether the hash covers only `go.mod` rather than the whole archive.
    pub go_mod: bool,
}

/// A `go.sum` (Go modules reference, "go.sum files"): one hash per module version and kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GoSum(BTreeMap<ModuleHash, H1>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GoSumError {
    #[error("go.sum, line {line}: {text:?} is not a module, a version and a hash")]
    Line {
        /// 1-based line number.
        line: usize,
        text: String,
    },
    #[error("go.sum, line {line}")]
    Hash {
        /// 1-based line number.
        line: usize,
        #[source]
        source: H1Error,
    },
    #[error("go.sum, line {line}: a second, different hash of {module}")]
    Conflict {
        /// 1-based line number.
        line: usize,
        module: ModuleHash,
    },
}

impl GoSum {
    /// Returns the hash of a module file.
    pub fn get(&self, module: &ModuleHash) -> Option<H1> {
        self.0.get(module).copied()
    }

    /// Iterates over the lines by path and version, with each archive before its `go.mod`.
    pub fn iter(&self) -> impl Iterator<Item = (&ModuleHash, H1)> {
        self.0.iter().map(|(module, hash)| (module, *hash))
    }

    /// Returns the number of lines.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps only the lines for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&ModuleHash) -> bool) {
        self.0.retain(|module, _| keep(module));
    }
}

impl fmt::Display for ModuleHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = if self.go_mod { "/go.mod" } else { "" };
        write!(f, "{} {}{suffix}", self.path, self.version)
    }
}

impl fmt::Display for GoSum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .try_for_each(|(module, hash)| writeln!(f, "{module} {hash}"))
    }
}

impl FromStr for GoSum {
    type Err = GoSumError;

    fn from_str(text: &str) -> Result<Self, GoSumError> {
        let mut lines = BTreeMap::new();
        for (at, text) in text.lines().enumerate() {
            let line = at + 1;
            let mut words = text.split_whitespace();
            let (path, version, hash) = match (words.next(), words.next(), words.next()) {
                (None, ..) => continue,
                (Some(path), Some(version), Some(hash)) if words.next().is_none() => {
                    (path, version, hash)
                }
                _ => {
                    let text = text.to_owned();
                    return Err(GoSumError::Line { line, text });
                }
            };
            let short = version.strip_suffix("/go.mod");
            let module = ModuleHash {
                path: path.to_owned(),
                version: short.unwrap_or(version).to_owned(),
                go_mod: short.is_some(),
            };
            let hash: H1 = hash
                .parse()
                .map_err(|source| GoSumError::Hash { line, source })?;
            if *lines.entry(module.clone()).or_insert(hash) != hash {
                return Err(GoSumError::Conflict { line, module });
            }
        }
        Ok(Self(lines))
    }
}

impl Serialize for GoSum {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for GoSum {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;

    const ZERO: &str = "h1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    const ONE: &str = "h1:AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

    #[test]
    fn go_sum_round_trips() {
        let text = format!("a.b/c v1.0.0 {ZERO}\na.b/c v1.0.0/go.mod {ONE}\n");
        let sum: GoSum = text.parse().unwrap();
        assert_eq!((sum.len(), sum.to_string()), (2, text));
        let module = ModuleHash {
            path: "a.b/c".to_owned(),
            version: "v1.0.0".to_owned(),
            go_mod: true,
        };
        assert_eq!(sum.get(&module), Some(ONE.parse().unwrap()));
    }

    #[test]
    fn rejects_malformed_lines() {
        let parse = |text: &str| text.parse::<GoSum>();
        assert_matches!(parse("a v1"), Err(GoSumError::Line { line: 1, .. }));
        assert_matches!(parse("\na v1 h1:x"), Err(GoSumError::Hash { line: 2, .. }));
        let text = format!("a v1 {ZERO}\na v1 {ONE}");
        assert_matches!(parse(&text), Err(GoSumError::Conflict { line: 2, .. }));
    }

    proptest! {
        #[test]
        fn accepted_input_round_trips(text in "[a-z/ .\n=:1]{0,80}") {
            if let Ok(sum) = text.parse::<GoSum>() {
                prop_assert_eq!(sum.to_string().parse::<GoSum>(), Ok(sum));
            }
        }
    }
}
