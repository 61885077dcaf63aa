//! Relations between packages: the grammar of `Depends` and similar fields (Debian Policy 7.1).
//!
//! A field is a comma-separated list of [`Dependency`]s, each a choice between [`Relation`]s
//! separated by `|`. Fields are kept as raw index text and parsed on demand.

use crate::version::{Version, VersionError};
use imgbuild_base::{Arch, PackageNameError};
use std::fmt;
use std::str::FromStr;

pub use imgbuild_base::PackageName;

impl From<&PackageName> for Dependency {
    /// Creates a dependency on any version of the package.
    fn from(name: &PackageName) -> Self {
        Self(vec![Relation {
            name: name.clone(),
            qualifier: None,
            version: None,
            architectures: Vec::new(),
        }])
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RelationError {
    #[error(transparent)]
    Name(#[from] PackageNameError),
    #[error("in the relation {relation:?}: {source}")]
    Version {
        relation: String,
        source: VersionError,
    },
    #[error("the relation {relation:?} is malformed: {why}")]
    Form { relation: String, why: &'static str },
}

/// Comparison operator of a version constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionOperator {
    /// `<<`
    Earlier,
    /// `<=`
    AtMost,
    /// `=`
    Exactly,
    /// `>=`
    AtLeast,
    /// `>>`
    Later,
}

impl VersionOperator {
    /// Whether `version` satisfies this comparison against `bound`.
    pub fn holds(self, version: &Version, bound: &Version) -> bool {
        match self {
            Self::Earlier => version < bound,
            Self::AtMost => version <= bound,
            Self::Exactly => version == bound,
            Self::AtLeast => version >= bound,
            Self::Later => version > bound,
        }
    }

    const fn symbol(self) -> &'static str {
        match self {
            Self::Earlier => "<<",
            Self::AtMost => "<=",
            Self::Exactly => "=",
            Self::AtLeast => ">=",
            Self::Later => ">>",
        }
    }
}

/// A reference to a package, optionally restricted by version or architecture.
///
/// ```
/// use imgbuild_debian::relation::Relation;
/// let relation: Relation = "perl:any (>= 5.36) [amd64 arm64]".parse().unwrap();
/// assert_eq!(relation.name.as_str(), "perl");
/// assert_eq!(relation.to_string(), "perl:any (>= 5.36) [amd64 arm64]");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relation {
    /// The package, which may be virtual.
    pub name: PackageName,
    /// The architecture after the colon, as in `perl:any`.
    pub qualifier: Option<String>,
    pub version: Option<(VersionOperator, Version)>,
    /// Architectures that the relation applies to: either all plain names or all negated with `!`.
    /// Empty means every architecture.
    pub architectures: Vec<String>,
}

impl Relation {
    /// Whether the relation applies when resolving for `arch`.
    pub fn applies_to(&self, arch: Arch) -> bool {
        let name = arch.debian();
        if self.architectures.is_empty() {
            return true;
        }
        let negated = self.architectures[0].starts_with('!');
        let listed = self.architectures.iter().any(|listed| {
            let listed = listed.trim_start_matches('!');
            listed == name || matches!(listed, "any" | "linux-any")
        });
        listed != negated
    }

    /// Whether `version` satisfies the relation. `None`, as for an unversioned `Provides`, only
    /// satisfies an unversioned relation.
    pub fn accepts(&self, version: Option<&Version>) -> bool {
        match (&self.version, version) {
            (None, _) => true,
            (Some((comparison, bound)), Some(version)) => comparison.holds(version, bound),
            (Some(_), None) => false,
        }
    }
}

impl fmt::Display for Relation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.name)?;
        if let Some(qualifier) = &self.qualifier {
            write!(f, ":{qualifier}")?;
        }
        if let Some((comparison, version)) = &self.version {
            write!(f, " ({} {version})", comparison.symbol())?;
        }
        if !self.architectures.is_empty() {
            write!(f, " [{}]", self.architectures.join(" "))?;
        }
        Ok(())
    }
}

impl FromStr for Relation {
    type Err = RelationError;

    fn from_str(text: &str) -> Result<Self, RelationError> {
        let text = text.trim();
        let bad = |why| RelationError::Form {
            relation: text.to_owned(),
            why,
        };
        let end = text
            .find(|c: char| c.is_whitespace() || matches!(c, '(' | '[' | '<'))
            .unwrap_or(text.len());
        let (head, mut rest) = text.split_at(end);
        let (name, qualifier) = match head.split_once(':') {
            None => (head, None),
            Some((_, "")) => return Err(bad("nothing after the colon")),
            Some((name, qualifier)) => (name, Some(qualifier.to_owned())),
        };
        let name = name.parse()?;
        rest = rest.trim_start();
        let mut version = None;
        if let Some(after) = rest.strip_prefix('(') {
            let (inner, after) = after
                .split_once(')')
                .ok_or_else(|| bad("the parenthesis is not closed"))?;
            version = Some(parse_constraint(inner.trim(), text)?);
            rest = after.trim_start();
        }
        let mut architectures = Vec::new();
        if let Some(after) = rest.strip_prefix('[') {
            let (inner, after) = after
                .split_once(']')
                .ok_or_else(|| bad("the bracket is not closed"))?;
            architectures = inner.split_whitespace().map(str::to_owned).collect();
            let negated = architectures.iter().filter(|a| a.starts_with('!')).count();
            if negated != 0 && negated != architectures.len() {
                return Err(bad("either all architectures or none must be negated"));
            }
            rest = after.trim_start();
        }
        if !rest.is_empty() {
            return Err(bad("unexpected text at the end"));
        }
        Ok(Self {
            name,
            qualifier,
            version,
            architectures,
        })
    }
}

/// Parses the version constraint inside the parentheses.
fn parse_constraint(
    inner: &str,
    relation: &str,
) -> Result<(VersionOperator, Version), RelationError> {
    let symbols = [
        ("<<", VersionOperator::Earlier),
        ("<=", VersionOperator::AtMost),
        (">>", VersionOperator::Later),
        (">=", VersionOperator::AtLeast),
        ("=", VersionOperator::Exactly),
    ];
    let (comparison, version) = symbols
        .iter()
        .find_map(|(symbol, comparison)| Some((*comparison, inner.strip_prefix(symbol)?)))
        .ok_or_else(|| RelationError::Form {
            relation: relation.to_owned(),
            why: "expected <<, <=, =, >= or >> after the parenthesis",
        })?;
    let version = version
        .trim()
        .parse()
        .map_err(|source| RelationError::Version {
            relation: relation.to_owned(),
            source,
        })?;
    Ok((comparison, version))
}

/// A choice between relations, the preferred one first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency(Vec<Relation>);

impl Dependency {
    /// Returns the alternatives. Never empty.
    pub fn alternatives(&self) -> &[Relation] {
        &self.0
    }
}

impl From<Relation> for Dependency {
    fn from(relation: Relation) -> Self {
        Self(vec![relation])
    }
}

impl FromStr for Dependency {
    type Err = RelationError;

    fn from_str(text: &str) -> Result<Self, RelationError> {
        text.split('|')
            .map(str::parse)
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

impl fmt::Display for Dependency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, relation) in self.0.iter().enumerate() {
            let separator = if at == 0 { "" } else { " | " };
            write!(f, "{separator}{relation}")?;
        }
        Ok(())
    }
}

/// Parses a whole field, such as `Depends: a, b (>= 1) | c`. A trailing comma is allowed.
pub fn parse_list(field: &str) -> Result<Vec<Dependency>, RelationError> {
    field
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .map(str::parse)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn parses_a_dependency_list() {
        let list =
            parse_list("libc6 (>= 2.38), default-mta|mail-agent ,\n perl:any(<<6),").unwrap();
        let shown: Vec<String> = list.iter().map(ToString::to_string).collect();
        assert_eq!(
            shown,
            [
                "libc6 (>= 2.38)",
                "default-mta | mail-agent",
                "perl:any (<< 6)"
            ]
        );
        assert_eq!(list[1].alternatives().len(), 2);
    }

    #[test]
    fn rejects_malformed_relations() {
        for bad in [
            "",
            "a",
            "A_b",
            "ab (1)",
            "ab (>= 1",
            "ab (>= )",
            "ab [amd64",
            "ab [amd64 !arm64]",
            "ab:",
            "ab cd",
            "ab (= 1) x",
            "ab | ",
            "ab <!nocheck>",
        ] {
            assert!(bad.parse::<Dependency>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn applies_architecture_restrictions() {
        let applies = |text: &str| text.parse::<Relation>().unwrap().applies_to(Arch::Amd64);
        assert!(applies("ab") && applies("ab [amd64 i386]") && applies("ab [!armhf]"));
        assert!(applies("ab [linux-any]"));
        assert!(!applies("ab [arm64]") && !applies("ab [!amd64]"));
    }

    #[test]
    fn versioned_relation_requires_a_version() {
        let relation: Relation = "ab (>= 2)".parse().unwrap();
        let v = |text: &str| text.parse::<Version>().unwrap();
        assert!(relation.accepts(Some(&v("2"))) && !relation.accepts(Some(&v("1.9"))));
        assert!(!relation.accepts(None));
    }

    proptest! {
        #[test]
        fn never_panics(text in "([a-z0-9 ,|()\\[\\]<>=:!.-]|\\PC){0,60}") {
            if let Ok(list) = parse_list(&text) {
                for dependency in list {
                    let shown = dependency.to_string();
                    prop_assert_eq!(shown.parse::<Dependency>().unwrap(), dependency);
                }
            }
        }
    }
}
