//! Validates one TOML table against its section of the language.

use super::found::{Located, OptionalValue};
use super::key::{Key, KeyDeclaration, OptionsKey, Required, TableKey, TablesKey, ValueContext};
use super::unknown::UnknownKey;
use super::{Checker, Reported, error_at};
use crate::error::format_alternatives;
use crate::language::{
    DefaultPerWord, DefaultSpec, KeySpec, OptionalDefaultPerWord, RecipeWord, Section, ValueShape,
};
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A table's keys and their values.
pub(crate) type TableEntries<'a> = Vec<(Spanned<String>, &'a Spanned<DeValue<'a>>)>;

/// A TOML table paired with the definition of its section.
#[derive(Clone)]
pub(crate) struct Table<'a> {
    checker: &'a Checker,
    /// The root section, used to suggest where a misplaced key belongs.
    language: &'static Section,
    section: &'static Section,
    entries: Option<&'a DeTable<'a>>,
    document: &'a DeTable<'a>,
    /// The cluster's section, if this one inherits from it.
    parent: Option<Parent<'a>>,
    span: Range<usize>,
    /// Whether this is a repeated section or is nested in one. Other files cannot add to those.
    repeated: bool,
    /// Keys that were probably misspelled. They are not also reported as missing.
    meant: Vec<&'static str>,
    /// Hint for disabling the section, if a key elsewhere does that.
    off: Option<&'static str>,
}

#[derive(Clone, Copy)]
struct Parent<'a> {
    section: &'static Section,
    entries: Option<&'a DeTable<'a>>,
    validity: Result<(), Reported>,
}

/// Key names that users may try in order to enable or disable a section.
const SWITCHES: [&str; 6] = ["enabled", "enable", "disabled", "disable", "active", "on"];

impl<'a> Table<'a> {
    pub(crate) fn root(
        checker: &'a Checker,
        language: &'static Section,
        document: &'a Spanned<DeTable<'a>>,
    ) -> Self {
        let entries = Some(document.get_ref());
        Self {
            checker,
            language,
            section: language,
            entries,
            document: document.get_ref(),
            parent: None,
            span: 0..0,
            repeated: false,
            meant: Vec::new(),
            off: None,
        }
        .report_unknown_keys()
    }

    /// Returns a node's section in which each omitted key has the value in the cluster's section. `cluster` is
    /// the result of reading that one. An error in an inherited value is the same as there, and so reported once.
    pub(crate) fn with_parent<T>(&self, cluster: Result<T, Reported>) -> Self {
        let parent = self.section.overrides.map(|section| Parent {
            section,
            entries: (section.name.split('.')).try_fold(self.document, |table, name| {
                table.get(name)?.get_ref().as_table()
            }),
            validity: cluster.map(drop),
        });
        Self {
            parent,
            ..self.clone()
        }
    }

    /// Fails if the inherited section has an error. Checks that compare several keys would only repeat it.
    pub(crate) fn require_valid_parent(&self) -> Result<(), Reported> {
        self.parent.map_or(Ok(()), |parent| parent.validity)
    }

    /// Returns the cluster's value, if this section inherits it.
    fn inherited_value(&self, key: &KeySpec) -> Option<&'a Spanned<DeValue<'a>>> {
        let parent = self.parent.filter(|_| self.raw_value(key).is_none())?;
        self.section.key(key.name)?;
        parent.entries?.get(key.name)
    }

    fn effective_value(&self, key: &KeySpec) -> Option<&'a Spanned<DeValue<'a>>> {
        self.raw_value(key).or_else(|| self.inherited_value(key))
    }

    /// Reports unknown keys and returns the table.
    fn report_unknown_keys(mut self) -> Self {
        for key in self.entries.into_iter().flat_map(|entries| entries.keys()) {
            if self.section.key(key.get_ref()).is_none() {
                let meant = self.report_unknown_key(key.get_ref(), key.span());
                self.meant.extend(meant);
            }
        }
        self
    }

    fn child_table(
        &self,
        section: &'static Section,
        entries: Option<&'a DeTable<'a>>,
        span: Range<usize>,
        off: Option<&'static str>,
    ) -> Self {
        Self {
            checker: self.checker,
            language: self.language,
            section,
            entries,
            document: self.document,
            parent: None,
            span,
            repeated: self.repeated,
            meant: Vec::new(),
            off,
        }
        .report_unknown_keys()
    }

    /// Like `child_table`, for one element of a repeated section.
    fn array_element(
        &self,
        section: &'static Section,
        entries: &'a DeTable<'a>,
        span: Range<usize>,
    ) -> Self {
        Self {
            repeated: true,
            ..self.child_table(section, Some(entries), span, None)
        }
    }

    /// Reports an unknown key and returns the key that was probably intended.
    fn report_unknown_key(&self, word: &str, span: Range<usize>) -> Option<&'static str> {
        let place = match self.section.name {
            "" => "a recipe".to_owned(),
            name => format!("[{name}]"),
        };
        let lower = word.to_ascii_lowercase();
        if let Some(instead) = self.off.filter(|_| SWITCHES.contains(&lower.as_str())) {
            let unknown = error_at(span, format!("{place} has no key `{word}`"));
            let unknown = unknown.label("unknown key").help(instead);
            self.checker.report(unknown);
            return None;
        }
        let entries = self.entries?;
        let (help, meant) = UnknownKey {
            language: self.language,
            section: self.section,
            entries,
            word,
            value: entries.get(word)?.get_ref(),
        }
        .hint();
        self.checker.report(
            error_at(span, format!("{place} has no key `{word}`"))
                .label("unknown key")
                .help(help),
        );
        meant
    }

    pub(crate) fn checker(&self) -> &'a Checker {
        self.checker
    }

    pub(crate) fn span(&self) -> Range<usize> {
        self.span.clone()
    }

    /// Reports an error about the table as a whole.
    pub(crate) fn report_error(&self, message: &str) -> Reported {
        self.checker.report(error_at(self.span(), message))
    }

    /// Reports the item at `span` as a duplicate of the one at `first`.
    pub(crate) fn report_duplicate(
        &self,
        message: String,
        span: Range<usize>,
        first: Range<usize>,
        help: &str,
    ) -> Reported {
        let wrong = error_at(span, message).label("again");
        self.checker
            .report(wrong.also(first, "first here").help(help))
    }

    /// Returns the dotted key shown in errors, such as `network.dns`.
    pub(crate) fn key_path(&self, key: &'static dyn KeyDeclaration) -> String {
        self.path_of(key.spec())
    }

    /// Like `key_path`, but takes a key spec.
    pub(crate) fn path_of(&self, key: &KeySpec) -> String {
        let parent = self.parent.filter(|_| self.inherited_value(key).is_some());
        match parent.map_or(self.section, |parent| parent.section).name {
            "" => key.name.to_owned(),
            section => format!("{section}.{}", key.name),
        }
    }

    fn raw_value(&self, key: &KeySpec) -> Option<&'a Spanned<DeValue<'a>>> {
        let entries = self.entries?;
        entries.get(key.name)
    }

    /// Returns the span of a key's value, if this section itself sets the key.
    pub(crate) fn span_of(&self, key: &'static dyn KeyDeclaration) -> Option<Range<usize>> {
        self.raw_value(key.spec()).map(Spanned::span)
    }

    /// Whether the section is present in the file.
    pub(crate) fn is_present(&self) -> bool {
        self.entries.is_some()
    }

    /// Returns the keys that are set, each with the span of its value.
    pub(crate) fn present_keys(&self) -> impl Iterator<Item = (&'static KeySpec, Range<usize>)> {
        self.section
            .keys()
            .filter_map(|key| Some((key.spec, self.raw_value(key.spec)?.span())))
    }

    /// Whether the key is explicitly set to its default.
    pub(crate) fn is_set_to_default(&self, key: &KeySpec) -> bool {
        let (Some(written), DefaultSpec::Default(text)) = (self.raw_value(key), key.absent) else {
            return false;
        };
        DeValue::parse(text).is_ok_and(|default| values_equal(written.get_ref(), default.get_ref()))
    }

    fn read_value<T, A>(
        &self,
        key: &'static Key<T, A>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<T, Reported> {
        let path = self.path_of(&key.spec);
        let at = ValueContext {
            checker: self.checker,
            path: &path,
            key: &key.spec,
        };
        key.form.read(&at, value)
    }

    /// Reports a value that is not a section.
    fn report_not_a_section(
        &self,
        key: &'static KeySpec,
        expected: &str,
        value: &Spanned<DeValue<'_>>,
    ) -> Reported {
        let path = self.path_of(key);
        let at = ValueContext {
            checker: self.checker,
            path: &path,
            key,
        };
        at.report_wrong_type(expected, value)
    }

    /// Returns a key's value, if the key is set or inherited.
    pub(crate) fn get_optional<T, A>(&self, key: &'static Key<T, A>) -> OptionalValue<T> {
        match self.effective_value(&key.spec) {
            None => Ok(None),
            Some(value) => Ok(Some(Located::explicit(
                self.read_value(key, value)?,
                value.span(),
            ))),
        }
    }

    /// Returns the value of a key that is required or has a default.
    pub(crate) fn get<T>(&self, key: &'static Key<T, Required>) -> Result<Located<T>, Reported> {
        if let Some(found) = self.get_optional(key)? {
            return Ok(found);
        }
        match key.spec.absent {
            DefaultSpec::Default(text) => self.read_default(key, text),
            _ => Err(self.report_missing_key(&key.spec)),
        }
    }

    /// Returns a key's value. A cluster section falls back to the default; a node section does not,
    /// because it inherits from the cluster.
    pub(crate) fn get_unless_inherited<T>(
        &self,
        key: &'static Key<T, Required>,
    ) -> OptionalValue<T> {
        match self.section.overrides {
            Some(_) => self.get_optional(key),
            None => self.get(key).map(Some),
        }
    }

    /// Returns the elements of an array-valued key.
    pub(crate) fn get_list<T>(
        &self,
        key: &'static Key<Vec<Located<T>>, Required>,
    ) -> Result<Vec<Located<T>>, Reported> {
        Ok(self.get(key)?.value)
    }

    /// Returns the default of `key` when the key that it depends on is set to `word`.
    pub(crate) fn default_by<T, W: RecipeWord>(
        &self,
        key: &'static Key<T, DefaultPerWord<W>>,
        word: W,
    ) -> Result<Located<T>, Reported> {
        self.read_default(key, (key.default.0)(word))
    }

    /// Like `default_by`, but ignores the lock.
    pub(crate) fn current_default_by<T, W: RecipeWord>(
        &self,
        key: &'static Key<T, DefaultPerWord<W>>,
        word: W,
    ) -> Result<Located<T>, Reported> {
        self.read_current_default(key, (key.default.0)(word))
    }

    /// Returns a key's default, whatever the lock pins.
    pub(crate) fn current_default<T>(
        &self,
        key: &'static Key<T, Required>,
    ) -> Result<Located<T>, Reported> {
        match key.spec.absent {
            DefaultSpec::Default(text) => self.read_current_default(key, text),
            _ => Err(self.report_missing_key(&key.spec)),
        }
    }

    fn read_current_default<T, A>(
        &self,
        key: &'static Key<T, A>,
        text: &str,
    ) -> Result<Located<T>, Reported> {
        let value = DeValue::parse(text).map_err(|_| self.report_missing_key(&key.spec))?;
        Ok(Located::by_default(
            self.read_value(key, &value)?,
            self.span(),
        ))
    }

    /// Like `default_by`, for a key that has a default only for some values.
    pub(crate) fn default_if<T, W: RecipeWord>(
        &self,
        key: &'static Key<T, OptionalDefaultPerWord<W>>,
        word: W,
    ) -> OptionalValue<T> {
        let default = (key.default.0)(word);
        default.map(|text| self.read_default(key, text)).transpose()
    }

    fn read_default<T, A>(
        &self,
        key: &'static Key<T, A>,
        text: &'static str,
    ) -> Result<Located<T>, Reported> {
        let path = self.path_of(&key.spec);
        let locked = self.checker.locked_default(&path, text);
        let value = DeValue::parse(locked).map_err(|_| self.report_missing_key(&key.spec))?;
        if let (ValueShape::Choice(choices), Some(word)) =
            (key.spec.form.shape(), value.get_ref().as_str())
            && locked != text
            && choices.iter().all(|choice| choice.name != word)
        {
            let message =
                format!("the lock sets `{path}` to {locked}, which this imgbuild does not support");
            let help = "use the imgbuild that wrote the lock, or set the key in the recipe";
            return Err(self
                .checker
                .report(error_at(self.span(), message).help(help)));
        }
        Ok(Located::by_default(
            self.read_value(key, &value)?,
            self.span(),
        ))
    }

    /// Whether a misspelling of this key has already been reported.
    pub(crate) fn is_misspelt(&self, key: &'static dyn KeyDeclaration) -> bool {
        self.meant.contains(&key.spec().name)
    }

    fn report_missing_key(&self, key: &'static KeySpec) -> Reported {
        if self.meant.contains(&key.name) {
            return Reported(());
        }
        let example = match key.form.shape() {
            ValueShape::Text(text) => format!("add `{} = \"{}\"`", key.name, text.example),
            ValueShape::Choice(choices) => format!(
                "add `{} = ...` with one of {}",
                key.name,
                format_alternatives(choices.iter().map(|choice| choice.name))
            ),
            ValueShape::Table(section) => {
                format!("add a section [{}]: {}", section.name, section.doc)
            }
            ValueShape::Tables(section) => {
                format!("add a section [[{}]]: {}", section.name, section.doc)
            }
            ValueShape::Pairs(pairs) => format!("for example `{}`", pairs.example),
            ValueShape::Integer { .. }
            | ValueShape::Flag
            | ValueShape::List(_)
            | ValueShape::Map(_)
            | ValueShape::Vars
            | ValueShape::EtcdOptions(_) => key.doc.to_owned(),
        };
        let message = format!("`{}` is missing", self.path_of(key));
        let section = self.section.name;
        // A key omitted by a base file must be set by the recipe that extends it.
        let extended = self.checker.extends_span_for(self.span.start);
        if let (false, Some(extends)) = (self.repeated, extended) {
            return self.checker.report(
                error_at(extends, message)
                    .label("missing here and in this recipe")
                    .help(format!(
                        "in a section [{section}] of this recipe, {example}"
                    )),
            );
        }
        let label = match section {
            "" => "in this recipe".to_owned(),
            section => format!("in this [{section}]"),
        };
        let help = match self.parent {
            Some(parent) => format!("there is no [{}] to inherit it from", parent.section.name),
            None => example,
        };
        let missing = error_at(self.span(), message).label(label);
        self.checker.report(missing.help(help))
    }

    /// Returns a subsection, which is empty if it is optional and omitted.
    pub(crate) fn section(&self, key: &'static TableKey) -> Result<Table<'a>, Reported> {
        match self.raw_value(&key.spec) {
            Some(value) => match value.get_ref() {
                DeValue::Table(entries) => {
                    let (section, off) = (key.section, key.spec.off);
                    Ok(self.child_table(section, Some(entries), value.span(), off))
                }
                _ => Err(self.report_not_a_section(&key.spec, "a section", value)),
            },
            None if matches!(key.spec.absent, DefaultSpec::Mistake) => {
                Err(self.report_missing_key(&key.spec))
            }
            None => Ok(self.child_table(key.section, None, self.span(), None)),
        }
    }

    /// Returns the elements of a repeated section. There is at least one unless the section is
    /// optional.
    pub(crate) fn sections(&self, key: &'static TablesKey) -> Result<Vec<Table<'a>>, Reported> {
        let needed = matches!(key.spec.absent, DefaultSpec::Mistake);
        let Some(value) = self.raw_value(&key.spec) else {
            return if needed {
                Err(self.report_missing_key(&key.spec))
            } else {
                Ok(Vec::new())
            };
        };
        let expected = "one or more sections";
        let Some(array) = value.get_ref().as_array() else {
            return Err(self.report_not_a_section(&key.spec, expected, value));
        };
        if array.is_empty() && needed {
            let path = self.path_of(&key.spec);
            return Err(self.checker.report(
                error_at(value.span(), format!("`{path}` is empty"))
                    .label("expected at least one")
                    .help(format!("write each as [[{path}]]")),
            ));
        }
        let opened: Vec<Result<Table<'a>, Reported>> = array
            .iter()
            .map(|item| match item.get_ref() {
                DeValue::Table(entries) => {
                    Ok(self.array_element(key.section, entries, item.span()))
                }
                _ => Err(self.report_not_a_section(&key.spec, expected, item)),
            })
            .collect();
        opened.into_iter().collect()
    }

    /// Returns the entries of an etcd options section in source order, or an empty list if it is
    /// omitted.
    pub(crate) fn options(&self, key: &'static OptionsKey) -> Result<TableEntries<'a>, Reported> {
        let Some(value) = self.raw_value(&key.spec) else {
            return Ok(Vec::new());
        };
        let DeValue::Table(entries) = value.get_ref() else {
            return Err(self.report_not_a_section(&key.spec, "a section", value));
        };
        let mut found: Vec<_> = entries
            .iter()
            .map(|(name, value)| {
                let text = name.get_ref().to_string();
                (Spanned::new(name.span(), text), value)
            })
            .collect();
        found.sort_by_key(|(name, _)| name.span().start);
        Ok(found)
    }
}

/// Whether two values are equal, ignoring spans.
pub(crate) fn values_equal(one: &DeValue<'_>, other: &DeValue<'_>) -> bool {
    match (one, other) {
        (DeValue::Array(one), DeValue::Array(other)) => {
            one.len() == other.len()
                && one
                    .iter()
                    .zip(other.iter())
                    .all(|(one, other)| values_equal(one.get_ref(), other.get_ref()))
        }
        (DeValue::Table(one), DeValue::Table(other)) => {
            one.len() == other.len()
                && one.iter().all(|(name, one)| {
                    let other = other.get(&**name.get_ref());
                    other.is_some_and(|other| values_equal(one.get_ref(), other.get_ref()))
                })
        }
        (DeValue::Float(one), DeValue::Float(other)) => one.as_str() == other.as_str(),
        (DeValue::Boolean(one), DeValue::Boolean(other)) => one == other,
        (DeValue::String(one), DeValue::String(other)) => one == other,
        (DeValue::Integer(one), DeValue::Integer(other)) => {
            (one.radix(), one.as_str()) == (other.radix(), other.as_str())
        }
        _ => false,
    }
}
