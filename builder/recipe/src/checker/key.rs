//! Typed key declarations, used by [`Table`](super::Table) to read values.

use super::unknown::example_value;
use super::{Checker, Reported, error_at};
use crate::language::{
    DefaultPerWord, DefaultSpec, EtcdOptions, HasShape, KeySpec, NodeOverride, OFF,
    OptionalDefaultPerWord, RecipeWord, Section, ValueShape,
};
use toml::Spanned;
use toml::de::DeValue;

/// A value form that can be parsed into a `T`.
pub(crate) trait ValueForm<T>: HasShape {
    /// Parses an explicit or default value.
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<T, Reported>;

    /// Returns the valid value that was probably meant by `text`, as TOML.
    fn mend(&'static self, _text: &str) -> Option<String> {
        None
    }
}

/// The location of a value, for error messages.
pub(crate) struct ValueContext<'a> {
    pub(crate) checker: &'a Checker,
    /// The dotted key shown in errors, such as `network.dns`.
    pub(crate) path: &'a str,
    pub(crate) key: &'static KeySpec,
}

impl ValueContext<'_> {
    /// Reports a value of the wrong type.
    pub(crate) fn report_wrong_type(
        &self,
        expected: &str,
        value: &Spanned<DeValue<'_>>,
    ) -> Reported {
        let help = match (expected, self.key.off) {
            ("a section", Some(instead)) if is_off(value.get_ref()) => instead.to_owned(),
            ("a section", _) => format!("write it as a section: [{}]", self.path),
            ("one or more sections", _) => format!("write each as [[{}]]", self.path),
            _ => self.key.doc.to_owned(),
        };
        self.report_type(expected, value, help)
    }

    /// Reports a value of the wrong type, and proposes one that `form` accepts.
    pub(crate) fn report_wrong_type_for<T, F: ValueForm<T> + ?Sized>(
        &self,
        form: &'static F,
        expected: &str,
        value: &Spanned<DeValue<'_>>,
    ) -> Reported {
        let (name, shape) = (self.key.name, form.shape());
        let text = scalar_text(value.get_ref());
        let mended = text.as_deref().and_then(|text| form.mend(text));
        let help = match (mended, &shape, value.get_ref()) {
            (Some(list), ValueShape::List(_), _) => {
                format!("write it in brackets: {name} = {list}")
            }
            (Some(item), _, DeValue::Array(_)) => format!("write it without brackets: {item}"),
            (Some(quoted), ..) if text.as_deref() == quoted.strip_circumfix('"', '"') => {
                format!("write it in quotes: {quoted}")
            }
            (Some(bare), ..) if text.as_ref() == Some(&bare) => {
                format!("write it without quotes: {bare}")
            }
            (Some(other), ..) => format!("did you mean {other}?"),
            (None, ValueShape::Text(_) | ValueShape::List(_) | ValueShape::Choice(_), _) => {
                format!("for example {}", example_value(&shape).unwrap_or_default())
            }
            (None, ..) => self.key.doc.to_owned(),
        };
        self.report_type(expected, value, help)
    }

    fn report_type(&self, expected: &str, value: &Spanned<DeValue<'_>>, help: String) -> Reported {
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
        let found = error_at(value.span(), message).label(format!("expected {expected}"));
        self.checker.report(found.help(help))
    }
}

/// Returns a single value as text, also if it is the only item of an array.
fn scalar_text(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) => Some(number.as_str().to_owned()),
        DeValue::Float(number) => Some(number.as_str().to_owned()),
        DeValue::Boolean(flag) => Some(flag.to_string()),
        DeValue::Array(items) if items.len() == 1 => scalar_text(items.first()?.get_ref()),
        DeValue::Array(_) | DeValue::Datetime(_) | DeValue::Table(_) => None,
    }
}

/// Whether `value` is commonly used to mean "off".
fn is_off(value: &DeValue<'_>) -> bool {
    match value {
        DeValue::Boolean(on) => !on,
        DeValue::String(text) => OFF.contains(&text.as_ref()),
        _ => false,
    }
}

/// Marks a key that is required or has a fixed default.
#[derive(Clone, Copy)]
pub(crate) struct Required;

/// Marks a key that may be omitted, in which case its value is derived elsewhere.
#[derive(Clone, Copy)]
pub(crate) struct Optional;

/// A key with values of type `T`. `A` determines what happens if it is omitted: [`Required`],
/// [`Optional`], or [`DefaultPerWord`] and [`OptionalDefaultPerWord`] for defaults that depend on
/// one other key.
pub(crate) struct Key<T: 'static, A: 'static = Optional> {
    pub(crate) spec: KeySpec,
    pub(crate) form: &'static dyn ValueForm<T>,
    pub(crate) default: A,
}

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
        form: &'static dyn ValueForm<T>,
        absent: DefaultSpec,
        default: A,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: new_spec(name, form, absent, doc),
            form,
            default,
        }
    }
}

impl<T, A: Copy> Key<T, A> {
    /// Sets other names that users may try for this key.
    pub(crate) const fn aliases(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }

    /// Lets a release publish the key's value.
    pub(crate) const fn public(mut self) -> Self {
        self.spec.is_public = true;
        self
    }

    /// Forbids the key in node sections, for the given reason.
    pub(crate) const fn cluster_only(mut self, why: &'static str) -> Self {
        self.spec.nodes = NodeOverride::Never(why);
        self
    }

    /// Names the node key that adds to this one.
    pub(crate) const fn extended_by(mut self, key: &'static str) -> Self {
        self.spec.nodes = NodeOverride::Add(key);
        self
    }

    /// Describes the default for nodes, if it is not simply the cluster's value.
    pub(crate) const fn node_default(mut self, words: &'static str) -> Self {
        self.spec.nodes = NodeOverride::OverrideOr(words);
        self
    }
}

impl<T> Key<T, Required> {
    /// Declares a required key.
    pub(crate) const fn required(
        name: &'static str,
        form: &'static dyn ValueForm<T>,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::Mistake, Required, doc)
    }

    /// Declares a key with a default, given as TOML.
    pub(crate) const fn default(
        name: &'static str,
        form: &'static dyn ValueForm<T>,
        value: &'static str,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::Default(value), Required, doc)
    }
}

impl<T> Key<T, Optional> {
    /// Declares an optional key. `holds` describes the behavior if it is omitted.
    pub(crate) const fn optional(
        name: &'static str,
        form: &'static dyn ValueForm<T>,
        holds: &'static str,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::Depends(holds), Optional, doc)
    }
}

impl<T, W: RecipeWord> Key<T, DefaultPerWord<W>> {
    /// Declares a key whose default depends on another key.
    pub(crate) const fn dependent_default(
        name: &'static str,
        form: &'static dyn ValueForm<T>,
        cases: &'static DefaultPerWord<W>,
        doc: &'static str,
    ) -> Self {
        Self::new(name, form, DefaultSpec::By(cases), *cases, doc)
    }
}

impl<T, W: RecipeWord> Key<T, OptionalDefaultPerWord<W>> {
    /// Declares a key that has a default only for some values of another key.
    pub(crate) const fn optional_dependent_default(
        name: &'static str,
        form: &'static dyn ValueForm<T>,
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

/// A key whose value is an array of sections. If the key is required, the array must not be empty.
pub(crate) struct TablesKey {
    pub(crate) spec: KeySpec,
    pub(crate) section: &'static Section,
}

/// A key whose value is a section of native etcd options.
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

pub(crate) struct SingleSection(pub(crate) &'static Section);

/// An array of sections.
pub(crate) struct RepeatedSection(pub(crate) &'static Section);

impl HasShape for SingleSection {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Table(self.0)
    }
}

impl HasShape for RepeatedSection {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Tables(self.0)
    }
}

impl HasShape for EtcdOptions {
    fn shape(&'static self) -> ValueShape {
        ValueShape::EtcdOptions(self)
    }
}

const fn new_spec(
    name: &'static str,
    form: &'static dyn HasShape,
    absent: DefaultSpec,
    doc: &'static str,
) -> KeySpec {
    KeySpec {
        name,
        doc,
        absent,
        aka: &[],
        nodes: NodeOverride::Override,
        off: None,
        is_public: false,
        form,
    }
}

impl TableKey {
    /// Declares a section. `absent` applies if it is omitted.
    pub(crate) const fn new(
        name: &'static str,
        one: &'static SingleSection,
        absent: DefaultSpec,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: new_spec(name, one, absent, doc),
            section: one.0,
        }
    }

    /// Sets other names that users may try for this key.
    pub(crate) const fn aliases(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }

    /// Explains how to disable the section, if that is done outside it.
    pub(crate) const fn disable_hint(mut self, instead: &'static str) -> Self {
        self.spec.off = Some(instead);
        self
    }
}

impl TablesKey {
    /// Declares an array of sections. `absent` applies if there are none.
    pub(crate) const fn new(
        name: &'static str,
        many: &'static RepeatedSection,
        absent: DefaultSpec,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: new_spec(name, many, absent, doc),
            section: many.0,
        }
    }

    /// Sets other names that users may try for this key.
    pub(crate) const fn aliases(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }

    /// Forbids the key in node sections, for the given reason.
    pub(crate) const fn cluster_only(mut self, why: &'static str) -> Self {
        self.spec.nodes = NodeOverride::Never(why);
        self
    }
}

impl OptionsKey {
    /// Declares a section of etcd options.
    pub(crate) const fn new(
        name: &'static str,
        form: &'static EtcdOptions,
        absent: DefaultSpec,
        doc: &'static str,
    ) -> Self {
        Self {
            spec: new_spec(name, form, absent, doc),
        }
    }

    /// Sets other names that users may try for this key.
    pub(crate) const fn aliases(mut self, words: &'static [&'static str]) -> Self {
        self.spec.aka = words;
        self
    }
}
