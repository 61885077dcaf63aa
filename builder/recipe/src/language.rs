//! What a recipe's language is made of: sections, the keys in them, and what a key's value
//! looks like, as data. [`RECIPE`](crate::RECIPE) is the language itself.
//!
//! A key is declared once. The reader takes its form and default from the declaration, the
//! JSON Schema and the reference are written from it, and a key that is not declared is a
//! mistake.

pub(crate) mod old_names;
pub(crate) mod schema;

use std::fmt;

/// A section: a table of the file.
#[derive(Debug)]
pub struct Section {
    /// As written in its header, without brackets; empty for the whole file.
    pub name: &'static str,
    /// What it is about, as a sentence.
    pub doc: &'static str,
    /// For a section of a node: the cluster's section, whose keys a node may override.
    pub overrides: Option<&'static Section>,
    /// The keys that it declares itself. One of these hides an overridden one of its name.
    pub own: &'static [&'static KeySpec],
}

/// What is declared of a key.
#[derive(Debug)]
pub struct KeySpec {
    pub name: &'static str,
    pub doc: &'static str,
    /// What holds when it is left out.
    pub absent: DefaultSpec,
    /// Its name in older recipes, which keep working.
    pub formerly: Option<&'static str>,
    /// Other words people write for it, for suggestions.
    pub aka: &'static [&'static str],
    /// What a node may do about a key of the cluster's.
    pub nodes: Nodes,
    /// For a section that cannot be switched off there: how it is, where people write `false`.
    pub off: Option<&'static str>,
    pub form: &'static dyn HasShape,
}

/// What a node may do about a key of the cluster's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nodes {
    /// Set it again in the section of the same name; left out, it is as in the cluster's.
    Override,
    /// The same; what holds when a node leaves it out, in words.
    OverrideOr(&'static str),
    /// Add to it with this key of the node's.
    Add(&'static str),
    Never(&'static str),
}

/// What holds when a key is left out.
#[derive(Clone, Copy)]
pub enum DefaultSpec {
    /// It may not be.
    Mistake,
    /// This value, as TOML.
    Default(&'static str),
    /// A value that depends on one other key.
    By(&'static dyn Cases),
    /// Something that is derived from other values, in words.
    Depends(&'static str),
    /// What holds in this section of the cluster's.
    Inherited(&'static str),
}

impl fmt::Debug for DefaultSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words())
    }
}

impl DefaultSpec {
    /// The same in words, with Markdown's backquotes.
    #[must_use]
    pub fn words(&self) -> String {
        match self {
            Self::Mistake => "required".to_owned(),
            Self::Default(value) => format!("`{value}`"),
            Self::By(cases) => case_words(&cases.cases()),
            Self::Depends(words) => (*words).to_owned(),
            Self::Inherited(section) => format!("as in `[{section}]`"),
        }
    }
}

/// Defaults that depend on one other key, which is one of some words.
pub trait Cases: Sync {
    /// Each word of that key and the value that holds with it, as TOML; `None` where there
    /// is none.
    fn cases(&self) -> Vec<(&'static str, Option<&'static str>)>;
}

/// The default for each word.
#[derive(Clone, Copy)]
pub struct DefaultPerWord<W: 'static>(pub fn(W) -> &'static str);

/// The default for each word that has one.
#[derive(Clone, Copy)]
pub struct OptionalDefaultPerWord<W: 'static>(pub fn(W) -> Option<&'static str>);

impl<W: RecipeWord> Cases for DefaultPerWord<W> {
    fn cases(&self) -> Vec<(&'static str, Option<&'static str>)> {
        let all = W::ALL.iter();
        all.map(|&word| (word.word(), Some((self.0)(word))))
            .collect()
    }
}

impl<W: RecipeWord> Cases for OptionalDefaultPerWord<W> {
    fn cases(&self) -> Vec<(&'static str, Option<&'static str>)> {
        let all = W::ALL.iter();
        all.map(|&word| (word.word(), (self.0)(word))).collect()
    }
}

/// `x` for `a` and `b`, `y` for `c`: each value once.
fn case_words(cases: &[(&'static str, Option<&'static str>)]) -> String {
    let mut groups: Vec<(Option<&str>, Vec<String>)> = Vec::new();
    for (word, value) in cases {
        let word = format!("`{word}`");
        match groups.iter_mut().find(|(other, _)| other == value) {
            Some((_, words)) => words.push(word),
            None => groups.push((*value, vec![word])),
        }
    }
    let groups = groups.iter().map(|(value, words)| {
        let words = words.join(" and ");
        match value {
            Some(value) => format!("`{value}` for {words}"),
            None => format!("none for {words}"),
        }
    });
    groups.collect::<Vec<_>>().join(", ")
}

/// Words with which people switch something off.
pub(crate) const OFF: [&str; 4] = ["none", "off", "no", "false"];

/// A type whose values are words of the language.
pub trait RecipeWord: Copy + Sync + 'static {
    /// Every value, in the order of the reference.
    const ALL: &'static [Self];

    fn word(self) -> &'static str;

    fn about(self) -> &'static str;

    /// What to say of another word that people write.
    fn instead_of(_text: &str) -> Option<String> {
        None
    }
}

/// Something that has a shape.
pub trait HasShape: Sync {
    /// What its values look like.
    fn shape(&'static self) -> Shape;
}

impl fmt::Debug for dyn HasShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a form")
    }
}

/// What a value looks like.
#[derive(Clone, Debug)]
pub enum Shape {
    /// A string of a certain form.
    Text(&'static TextForm),
    Integer {
        min: u64,
        max: u64,
    },
    Flag,
    Choice(Vec<ChoiceWord>),
    List(Box<Shape>),
    Table(&'static Section),
    /// Sections of one kind (`[[name]]`): at least one, or any number where they may be left
    /// out.
    Tables(&'static Section),
    /// A section whose keys are names that the user chooses.
    Map(&'static MapSection),
    /// A section whose keys are etcd's own options ([`crate::etcd_options`]).
    EtcdOptions(&'static EtcdOptions),
    /// A section whose keys the user chooses; a dotted key may stand without quotes.
    Pairs(&'static Pairs),
}

/// A section whose keys are names that the user chooses.
#[derive(Debug)]
pub struct MapSection {
    /// What it is about, as a sentence.
    pub doc: &'static str,
    pub names: &'static TextForm,
    /// The form of every value.
    pub values: &'static TextForm,
}

/// A section whose keys are etcd's own options.
#[derive(Debug)]
pub struct EtcdOptions {
    /// What it is about, as a sentence.
    pub doc: &'static str,
}

/// A section whose keys the user chooses: names and what they are set to.
#[derive(Debug)]
pub struct Pairs {
    /// What a name is, in the reference and in errors.
    pub what: &'static str,
    /// A regular expression (ECMA 262) for names, and for the first parts of dotted ones.
    pub pattern: &'static str,
    pub example: &'static str,
}

/// A form of string.
#[derive(Debug)]
pub struct TextForm {
    /// Its name in the reference and in errors.
    pub what: &'static str,
    /// A regular expression (ECMA 262) for editors. It may allow more than the reader does.
    pub pattern: &'static str,
    pub example: &'static str,
    /// What a wrong one was probably meant to be.
    pub mend: fn(&str) -> Option<String>,
}

/// A word of a choice.
#[derive(Clone, Copy, Debug)]
pub struct ChoiceWord {
    pub name: &'static str,
    pub doc: &'static str,
}

/// A key as it is in one section: declared there, or one of the cluster's that a node may set.
#[derive(Clone, Copy, Debug)]
pub struct SectionKey {
    pub spec: &'static KeySpec,
    /// What holds when it is left out of this section.
    pub absent: DefaultSpec,
}

impl SectionKey {
    /// What its value looks like.
    #[must_use]
    pub fn shape(&self) -> Shape {
        self.spec.form.shape()
    }
}

impl Section {
    /// What may stand in it: the keys that it overrides, then its own.
    pub fn keys(&'static self) -> impl Iterator<Item = SectionKey> {
        let hidden = |spec: &KeySpec| self.own.iter().any(|own| own.name == spec.name);
        let overridden = self.overrides.into_iter().flat_map(|shared| {
            shared.own.iter().filter_map(|spec| {
                let absent = match spec.nodes {
                    Nodes::Override => DefaultSpec::Inherited(shared.name),
                    Nodes::OverrideOr(words) => DefaultSpec::Depends(words),
                    Nodes::Add(_) | Nodes::Never(_) => return None,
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

    #[must_use]
    pub fn key(&'static self, name: &str) -> Option<SectionKey> {
        self.keys().find(|key| key.spec.name == name)
    }

    /// The sections right below this one.
    pub fn sections(&'static self) -> impl Iterator<Item = &'static Section> {
        self.keys().filter_map(|key| match key.shape() {
            Shape::Table(section) | Shape::Tables(section) => Some(section),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::case_words;

    #[test]
    fn each_default_is_named_once() {
        let cases = [
            ("a", Some("1")),
            ("b", Some("1")),
            ("c", Some("2")),
            ("d", None),
        ];
        assert_eq!(
            case_words(&cases),
            "`1` for `a` and `b`, `2` for `c`, none for `d`"
        );
    }
}
