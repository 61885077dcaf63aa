//! Data types that describe the recipe language: sections, keys and value shapes.
//! [`RECIPE`](crate::RECIPE) is the language definition itself.
//!
//! Each key is declared once. The parser takes its form and default from the declaration, the JSON
//! Schema and the reference are generated from it, and an undeclared key is an error.

use std::fmt;

/// The definition of a TOML table in a recipe.
#[derive(Debug)]
pub struct Section {
    /// The name in its header, without brackets. Empty for the root section.
    pub name: &'static str,
    /// One-sentence description.
    pub doc: &'static str,
    /// For a node section, the cluster section that it overrides.
    pub overrides: Option<&'static Section>,
    /// Keys declared by this section. They shadow inherited keys of the same name.
    pub own: &'static [&'static KeySpec],
}

/// The declaration of a key.
#[derive(Debug)]
pub struct KeySpec {
    pub name: &'static str,
    pub doc: &'static str,
    /// Behavior when the key is omitted.
    pub absent: DefaultSpec,
    /// Other names that users may try, used for suggestions.
    pub aka: &'static [&'static str],
    /// Whether and how a node can change the cluster's value.
    pub nodes: NodeOverride,
    /// Hint shown when a section that is disabled elsewhere is set to `false`.
    pub off: Option<&'static str>,
    /// Whether a release publishes the value, because it affects the shared parts.
    pub is_public: bool,
    pub form: &'static dyn HasShape,
}

/// The ways in which a node can change a cluster key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeOverride {
    /// The node can override it in its section of the same name, and otherwise inherits it.
    Override,
    /// Like `Override`, with a description of the default for nodes that omit it.
    OverrideOr(&'static str),
    /// The node can add to it with the named key.
    Add(&'static str),
    Never(&'static str),
}

/// The behavior when a key is omitted.
#[derive(Clone, Copy)]
pub enum DefaultSpec {
    /// Omitting the key is an error.
    Mistake,
    /// A fixed default, as TOML.
    Default(&'static str),
    /// A value that depends on one other key.
    By(&'static dyn DefaultCases),
    /// A value derived from other settings, described in prose.
    Depends(&'static str),
    /// The value from the named cluster section.
    Inherited(&'static str),
}

impl fmt::Debug for DefaultSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe())
    }
}

impl DefaultSpec {
    /// Describes the default in Markdown.
    pub fn describe(&self) -> String {
        match self {
            Self::Mistake => "required".to_owned(),
            Self::Default(value) => format!("`{value}`"),
            Self::By(cases) => describe_cases(&cases.cases()),
            Self::Depends(words) => (*words).to_owned(),
            Self::Inherited(section) => format!("as in `[{section}]`"),
        }
    }
}

/// Defaults that depend on the keyword chosen for another key.
pub trait DefaultCases: Sync {
    /// Returns each keyword of that key with its default as TOML, or `None` if it has no default.
    fn cases(&self) -> Vec<(&'static str, Option<&'static str>)>;
}

/// Maps each keyword to a default.
#[derive(Clone, Copy)]
pub struct DefaultPerWord<W: 'static>(pub fn(W) -> &'static str);

/// Maps each keyword to its default, if it has one.
#[derive(Clone, Copy)]
pub struct OptionalDefaultPerWord<W: 'static>(pub fn(W) -> Option<&'static str>);

impl<W: RecipeWord> DefaultCases for DefaultPerWord<W> {
    fn cases(&self) -> Vec<(&'static str, Option<&'static str>)> {
        W::ALL
            .iter()
            .map(|&word| (word.word(), Some((self.0)(word))))
            .collect()
    }
}

impl<W: RecipeWord> DefaultCases for OptionalDefaultPerWord<W> {
    fn cases(&self) -> Vec<(&'static str, Option<&'static str>)> {
        W::ALL
            .iter()
            .map(|&word| (word.word(), (self.0)(word)))
            .collect()
    }
}

/// Describes the cases, grouped by value: "`x` for `a` and `b`, `y` for `c`".
fn describe_cases(cases: &[(&'static str, Option<&'static str>)]) -> String {
    let mut groups: Vec<(Option<&str>, Vec<String>)> = Vec::new();
    for (word, value) in cases {
        let word = format!("`{word}`");
        match groups.iter_mut().find(|(other, _)| other == value) {
            Some((_, words)) => words.push(word),
            None => groups.push((*value, vec![word])),
        }
    }
    groups
        .iter()
        .map(|(value, words)| {
            let words = words.join(" and ");
            match value {
                Some(value) => format!("`{value}` for {words}"),
                None => format!("none for {words}"),
            }
        })
        .collect::<Vec<_>>()
        .join(", ")
}

/// Values commonly used to mean "off".
pub(crate) const OFF: [&str; 4] = ["none", "off", "no", "false"];

/// A type whose values are recipe keywords.
pub trait RecipeWord: Copy + Sync + 'static {
    /// All values, in the order used in the reference.
    const ALL: &'static [Self];

    fn word(self) -> &'static str;

    fn about(self) -> &'static str;

    /// Returns a hint for a common but unsupported keyword.
    fn instead_of(_text: &str) -> Option<String> {
        None
    }
}

/// A value form that can be described by a [`ValueShape`].
pub trait HasShape: Sync {
    fn shape(&'static self) -> ValueShape;
}

impl fmt::Debug for dyn HasShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a form")
    }
}

/// The type and constraints of a value.
#[derive(Clone, Debug)]
pub enum ValueShape {
    /// A string of the given form.
    Text(&'static TextForm),
    Integer {
        min: u64,
        max: u64,
    },
    Flag,
    Choice(Vec<ChoiceWord>),
    List(Box<ValueShape>),
    Table(&'static Section),
    /// A repeated section (`[[name]]`). At least one is needed unless the key is optional.
    Tables(&'static Section),
    /// A section with user-defined keys.
    Map(&'static MapSection),
    /// A section of native etcd options ([`crate::etcd_options`]).
    EtcdOptions(&'static EtcdOptions),
    /// A section with user-defined keys, where dotted keys need no quotes.
    Pairs(&'static PairsSection),
    /// A section with user-defined keys and values of any type.
    Vars,
}

/// A section with user-defined keys.
#[derive(Debug)]
pub struct MapSection {
    /// One-sentence description.
    pub doc: &'static str,
    pub names: &'static TextForm,
    /// The form of every value.
    pub values: &'static TextForm,
}

/// A section of native etcd options.
#[derive(Debug)]
pub struct EtcdOptions {
    /// One-sentence description.
    pub doc: &'static str,
}

/// A section of user-defined name-value pairs.
#[derive(Debug)]
pub struct PairsSection {
    /// The term for a name, used in the reference and in errors.
    pub what: &'static str,
    /// A regular expression (ECMA 262) that matches names and the leading components of dotted
    /// names.
    pub pattern: &'static str,
    pub example: &'static str,
}

/// A string format.
#[derive(Debug)]
pub struct TextForm {
    /// The format's name, used in the reference and in errors.
    pub what: &'static str,
    /// A regular expression (ECMA 262) for editors. It may be more permissive than the parser.
    pub pattern: &'static str,
    pub example: &'static str,
    /// Suggests a correction for an invalid value.
    pub mend: fn(&str) -> Option<String>,
}

/// One keyword of a choice.
#[derive(Clone, Copy, Debug)]
pub struct ChoiceWord {
    pub name: &'static str,
    pub doc: &'static str,
}

/// A key within a section: either declared there, or a cluster key that a node can override.
#[derive(Clone, Copy, Debug)]
pub struct SectionKey {
    pub spec: &'static KeySpec,
    /// Behavior when the key is omitted from this section.
    pub absent: DefaultSpec,
}

impl SectionKey {
    pub fn shape(&self) -> ValueShape {
        self.spec.form.shape()
    }
}

impl Section {
    /// Returns the allowed keys: inherited ones first, then those declared here.
    pub fn keys(&'static self) -> impl Iterator<Item = SectionKey> {
        let hidden = |spec: &KeySpec| self.own.iter().any(|own| own.name == spec.name);
        let overridden = self.overrides.into_iter().flat_map(|shared| {
            shared.own.iter().filter_map(|spec| {
                let absent = match spec.nodes {
                    NodeOverride::Override => DefaultSpec::Inherited(shared.name),
                    NodeOverride::OverrideOr(words) => DefaultSpec::Depends(words),
                    NodeOverride::Add(_) | NodeOverride::Never(_) => return None,
                };
                Some(SectionKey { spec, absent })
            })
        });
        let own = self.own.iter().map(|spec| SectionKey {
            spec,
            absent: spec.absent,
        });
        overridden.filter(move |key| !hidden(key.spec)).chain(own)
    }

    pub fn key(&'static self, name: &str) -> Option<SectionKey> {
        self.keys().find(|key| key.spec.name == name)
    }

    /// Returns the direct subsections.
    pub fn sections(&'static self) -> impl Iterator<Item = &'static Section> {
        self.keys().filter_map(|key| match key.shape() {
            ValueShape::Table(section) | ValueShape::Tables(section) => Some(section),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::describe_cases;

    #[test]
    fn groups_cases_by_default_value() {
        let cases = [
            ("a", Some("1")),
            ("b", Some("1")),
            ("c", Some("2")),
            ("d", None),
        ];
        assert_eq!(
            describe_cases(&cases),
            "`1` for `a` and `b`, `2` for `c`, none for `d`"
        );
    }
}
