//! Typed declarations of keys: what [`Table`](super::Table) reads by.

use super::{Checker, Reported, mistake};
use crate::language::{
    DefaultPerWord, DefaultSpec, EtcdOptions, HasShape, KeySpec, Nodes, OFF,
    OptionalDefaultPerWord, RecipeWord, Section, Shape,
};
use toml::Spanned;
use toml::de::DeValue;

/// A form of value, and how it becomes a `T`.
pub(crate) trait Form<T>: HasShape {
    /// Reads a value that is written, or the default.
    fn read(&'static self, at: &At<'_>, value: &Spanned<DeValue<'_>>) -> Result<T, Reported>;
}

/// Where a value is: what errors about it name.
pub(crate) struct At<'a> {
    pub(crate) checker: &'a Checker,
    /// The key as errors name it: `network.dns`.
    pub(crate) path: &'a str,
    pub(crate) key: &'static KeySpec,
}

impl At<'_> {
    /// Complains about a value of another type.
    pub(crate) fn wrong_type(&self, expected: &str, value: &Spanned<DeValue<'_>>) -> Reported {
        let found = value.get_ref().type_str();
        let message = format!(
            "`{}` must be {expected}, not {} {found}",
            self.path,
            if matches!(found, "integer" | "array") {
                "an"
            } else {
                "a"
            },
        );
        let found = mistake(value.span(), message).label(format!("expected {expected}"));
        let found = match (expected, value.get_ref()) {
            ("a string", DeValue::Integer(number)) => {
                let text = number.as_str();
                let guess = match self.key.form.shape() {
                    Shape::Text(form) => (form.mend)(text),
                    _ => None,
                };
                match guess.filter(|guess| guess != text) {
                    Some(guess) => found.help(format!("did you mean \"{guess}\"?")),
                    None => found.help(format!("write it in quotes: \"{text}\"")),
                }
            }
            ("a whole number", DeValue::String(text)) if text.parse::<u64>().is_ok() => {
                found.help(format!("write it without quotes: {text}"))
            }
            ("an array", _) => {
                found.help(format!("write it in brackets: {} = [...]", self.key.name))
            }
            ("a section", value) => match self.key.off.filter(|_| is_off(value)) {
                Some(instead) => found.help(instead),
                None => found.help(format!("write a section [{}]", self.path)),
            },
            ("one or more sections", _) => found.help(format!("write each as [[{}]]", self.path)),
            _ => found.help(self.key.doc),
        };
        self.checker.report(found)
    }
}

/// Whether a value is one of those with which people switch something off.
fn is_off(value: &DeValue<'_>) -> bool {
    match value {
        DeValue::Boolean(on) => !on,
        DeValue::String(text) => OFF.contains(&text.as_ref()),
        _ => false,
    }
}

/// The key must be there, or has a default that depends on nothing.
#[derive(Clone, Copy)]
pub(crate) struct Required;

/// The key may be left out; what holds then is derived elsewhere.
#[derive(Clone, Copy)]
pub(crate) struct Optional;

/// A key whose values become a `T`. `A` is what holds without it: [`Required`], [`Optional`],
/// or [`DefaultPerWord`] and [`OptionalDefaultPerWord`] for defaults that depend on one other key.
pub(crate) struct Key<T: 'static, A: 'static = Optional> {
    pub(crate) spec: KeySpec,
    pub(crate) form: &'static dyn Form<T>,
    pub(crate) default: A,
}

/// A declaration of a key.
pub(crate) trait KeyDeclaration {
    fn spec(&'static self) -> &'static KeySpec;
}

impl<T, A> KeyDeclaration for Key<T, A> {
    fn spec(&'static self) -> &'static KeySpec {
        &self.spec
    }
}

impl<T, A> Key<T, A> {
    const fn new(
        name: &'static str,
        form: &'static dyn Form<T>,
        absent: DefaultSpec,
        default: A,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: spec(name, form, absent, doc),
            form,
            default,
        }
    }
}

impl<T, A: Copy> Key<T, A> {
    /// Other words people write for it.
    pub(crate) const fn aka(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }

    /// Its name in older recipes, which keep working.
    pub(crate) const fn formerly(mut self, name: &'static str) -> Self {
        self.spec.formerly = Some(name);
        self
    }

    /// Nodes cannot have it, and why.
    pub(crate) const fn never_of_nodes(mut self, why: &'static str) -> Self {
        self.spec.nodes = Nodes::Never(why);
        self
    }

    /// Nodes add to it with this key of theirs.
    pub(crate) const fn added_to_by(mut self, key: &'static str) -> Self {
        self.spec.nodes = Nodes::Add(key);
        self
    }

    /// What holds when a node leaves it out, where that is not simply the cluster's.
    pub(crate) const fn in_nodes(mut self, words: &'static str) -> Self {
        self.spec.nodes = Nodes::OverrideOr(words);
        self
    }
}

impl<T> Key<T, Required> {
    /// A key that must be there.
    pub(crate) const fn required(
        name: &'static str,
        form: &'static dyn Form<T>,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::Mistake, Required, doc)
    }

    /// A key with a default, as TOML.
    pub(crate) const fn default(
        name: &'static str,
        form: &'static dyn Form<T>,
        value: &'static str,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::Default(value), Required, doc)
    }
}

impl<T> Key<T, Optional> {
    /// A key that may be left out; what holds then, in words.
    pub(crate) const fn optional(
        name: &'static str,
        form: &'static dyn Form<T>,
        holds: &'static str,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::Depends(holds), Optional, doc)
    }
}

impl<T, W: RecipeWord> Key<T, DefaultPerWord<W>> {
    /// A key whose default depends on another key.
    pub(crate) const fn by(
        name: &'static str,
        form: &'static dyn Form<T>,
        cases: &'static DefaultPerWord<W>,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::By(cases), *cases, doc)
    }
}

impl<T, W: RecipeWord> Key<T, OptionalDefaultPerWord<W>> {
    /// A key that has a default with some words of another key.
    pub(crate) const fn by_if(
        name: &'static str,
        form: &'static dyn Form<T>,
        cases: &'static OptionalDefaultPerWord<W>,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::By(cases), *cases, doc)
    }
}

/// A key whose value is a section.
pub(crate) struct TableKey {
    pub(crate) spec: KeySpec,
    pub(crate) section: &'static Section,
}

/// A key whose value is any number of sections; at least one where it must be there.
pub(crate) struct TablesKey {
    pub(crate) spec: KeySpec,
    pub(crate) section: &'static Section,
}

/// A key whose value is a section of etcd's own options.
pub(crate) struct OptionsKey {
    pub(crate) spec: KeySpec,
}

impl KeyDeclaration for TableKey {
    fn spec(&'static self) -> &'static KeySpec {
        &self.spec
    }
}

impl KeyDeclaration for TablesKey {
    fn spec(&'static self) -> &'static KeySpec {
        &self.spec
    }
}

impl KeyDeclaration for OptionsKey {
    fn spec(&'static self) -> &'static KeySpec {
        &self.spec
    }
}

pub(crate) struct One(pub(crate) &'static Section);

/// Any number of sections.
pub(crate) struct Many(pub(crate) &'static Section);

impl HasShape for One {
    fn shape(&'static self) -> Shape {
        Shape::Table(self.0)
    }
}

impl HasShape for Many {
    fn shape(&'static self) -> Shape {
        Shape::Tables(self.0)
    }
}

impl HasShape for EtcdOptions {
    fn shape(&'static self) -> Shape {
        Shape::EtcdOptions(self)
    }
}

const fn spec(
    name: &'static str,
    form: &'static dyn HasShape,
    absent: DefaultSpec,
    doc: &'static str,
) -> KeySpec {
    KeySpec {
        name,
        doc,
        absent,
        formerly: None,
        aka: &[],
        nodes: Nodes::Override,
        off: None,
        form,
    }
}

impl TableKey {
    /// A section; `absent` is what holds without it.
    pub(crate) const fn new(
        name: &'static str,
        one: &'static One,
        absent: DefaultSpec,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: spec(name, one, absent, doc),
            section: one.0,
        }
    }

    /// Other words people write for it.
    pub(crate) const fn aka(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }

    /// How it is switched off, if not in the section itself.
    pub(crate) const fn off(mut self, instead: &'static str) -> Self {
        self.spec.off = Some(instead);
        self
    }
}

impl TablesKey {
    /// Sections; `absent` is what holds without any.
    pub(crate) const fn new(
        name: &'static str,
        many: &'static Many,
        absent: DefaultSpec,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: spec(name, many, absent, doc),
            section: many.0,
        }
    }

    /// Other words people write for it.
    pub(crate) const fn aka(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }

    /// Nodes cannot have it, and why.
    pub(crate) const fn never_of_nodes(mut self, why: &'static str) -> Self {
        self.spec.nodes = Nodes::Never(why);
        self
    }
}

impl OptionsKey {
    /// A section of etcd's options.
    pub(crate) const fn new(
        name: &'static str,
        form: &'static EtcdOptions,
        absent: DefaultSpec,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: spec(name, form, absent, doc),
        }
    }

    /// Other words people write for it.
    pub(crate) const fn aka(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }
}
