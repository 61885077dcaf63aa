//! Hints for unknown keys. A key is only suggested if it can take the value that was written.

use crate::error::{closest_match, format_alternatives};
use crate::language::{DefaultSpec, KeySpec, NodeOverride, Section, ValueShape};
use imgbuild_base::edit_distance;
use regex::Regex;
use toml::de::{DeTable, DeValue};

/// A key that its section does not have.
pub(super) struct UnknownKey<'a> {
    /// The root section.
    pub(super) language: &'static Section,
    pub(super) section: &'static Section,
    /// All keys written in the section, including this one.
    pub(super) entries: &'a DeTable<'a>,
    pub(super) word: &'a str,
    pub(super) value: &'a DeValue<'a>,
}

/// A section and whether it is repeated.
#[derive(Clone, Copy)]
struct SectionInfo {
    section: &'static Section,
    is_repeated: bool,
}

impl SectionInfo {
    fn header(self) -> String {
        if self.is_repeated {
            format!("[[{}]]", self.section.name)
        } else {
            format!("[{}]", self.section.name)
        }
    }

    fn is_node_section(self) -> bool {
        self.section.name.split('.').next() == Some("node")
    }
}

impl UnknownKey<'_> {
    /// Returns the hint, and the key of this section that was probably intended.
    pub(super) fn hint(&self) -> (String, Option<&'static str>) {
        if let Some(hint) = self.cluster_only_hint() {
            return (hint, None);
        }
        let lower = self.word.to_ascii_lowercase();
        let free = || {
            let specs = self.section.keys().map(|key| key.spec);
            specs.filter(|spec| !self.entries.contains_key(spec.name))
        };
        let is_fit = |spec: &&KeySpec| matches_shape(&spec.form.shape(), self.value);
        let is_synonym = |spec: &&KeySpec| spec.aka.contains(&lower.as_str());
        let meant = |name| (format!("did you mean `{name}`?"), Some(name));
        if let Some(spec) = free().filter(is_synonym).find(is_fit) {
            return meant(spec.name);
        }
        if let Some(hint) = self.other_section_hint() {
            return (hint, None);
        }
        let near = free().filter(|spec| closest_match(self.word, [spec.name]).is_some());
        if let Some(name) = closest_match(self.word, near.filter(is_fit).map(|spec| spec.name)) {
            return meant(name);
        }
        // With a value of the wrong type as well, only a synonym or a slip of one letter is likely.
        let is_slip = |spec: &&KeySpec| edit_distance(&lower, spec.name) <= 1;
        if let Some(spec) = free().find(is_synonym).or_else(|| free().find(is_slip)) {
            let hint = match spec.form.shape() {
                ValueShape::Tables(inner) => format!("did you mean a section [[{}]]?", inner.name),
                ValueShape::Table(inner) => format!("did you mean a section [{}]?", inner.name),
                ValueShape::Flag => format!("did you mean `{}`? It is true or false", spec.name),
                shape => match example_value(&shape) {
                    Some(value) => format!("did you mean `{0}`, as in `{0} = {value}`?", spec.name),
                    None => format!("did you mean a section [{}]?", self.key_path(spec.name)),
                },
            };
            return (hint, Some(spec.name));
        }
        // The key of a subsection, with a value that is wrong there too.
        let inner = self.section.keys().find_map(|key| match key.shape() {
            ValueShape::Table(inner) if !self.section.name.is_empty() => {
                Some((inner.name, example_value(&inner.key(self.word)?.shape())?))
            }
            _ => None,
        });
        if let Some((name, value)) = inner {
            let word = self.word;
            return (
                format!("`{word}` belongs in [{name}], as in `{word} = {value}`"),
                None,
            );
        }
        let names = self.section.keys().map(|key| key.spec.name);
        let place = match self.section.name {
            "" => "a recipe".to_owned(),
            name => format!("[{name}]"),
        };
        (
            format!("valid keys in {place} are {}", format_alternatives(names)),
            None,
        )
    }

    fn key_path(&self, key: &str) -> String {
        match self.section.name {
            "" => key.to_owned(),
            section => format!("{section}.{key}"),
        }
    }

    /// Returns the hint for a cluster key that nodes cannot override.
    fn cluster_only_hint(&self) -> Option<String> {
        let shared = match self.section.name {
            "node" => self.language,
            _ => self.section.overrides?,
        };
        let key = shared.key(self.word)?;
        let NodeOverride::Never(why) = key.spec.nodes else {
            return None;
        };
        if matches!(key.shape(), ValueShape::Tables(_)) && self.value.is_str() {
            return None;
        }
        let place = match (shared.name, key.shape()) {
            ("", ValueShape::Table(_)) => format!("write [{}]", self.word),
            ("", _) => format!("write [[{}]]", self.word),
            (name, shape) => {
                match example_value(&shape).filter(|_| !matches_shape(&shape, self.value)) {
                    Some(value) => format!("set it in [{name}], as in `{} = {value}`", self.word),
                    None => format!("set it in [{name}]"),
                }
            }
        };
        Some(format!("it applies to all nodes, so {place}: {why}"))
    }

    /// Returns the hint for a key of a different section, if it is clear which one is meant.
    fn other_section_hint(&self) -> Option<String> {
        let word = self.word;
        let all = list_sections(self.language);
        let here = *all.iter().find(|it| it.section.name == self.section.name)?;
        let takes = |place: &SectionInfo, name: &str, value| {
            let key = place.section.key(name);
            key.is_some_and(|key| matches_shape(&key.shape(), value))
        };
        let mut found = all;
        found.retain(|place| takes(place, word, self.value));

        // All keys of this section may be those of another kind of section.
        let takes_all = |place: &&SectionInfo| {
            let mut entries = self.entries.iter();
            place.is_repeated
                && place.is_node_section() == here.is_node_section()
                && entries.all(|(name, value)| takes(place, name.get_ref(), value.get_ref()))
        };
        let has_more = self.entries.keys().any(|name| {
            let name: &str = name.get_ref();
            name != word && name != "name"
        });
        if here.is_repeated
            && has_more
            && let Some(place) = found.iter().find(takes_all)
        {
            let (other, own) = (place.header(), here.header());
            return Some(format!(
                "`{word}` is a key of {other}: write {other} instead of {own}"
            ));
        }

        // Prefer the same scope, since a node's section and the cluster's often have the same keys.
        if found
            .iter()
            .any(|it| it.is_node_section() == here.is_node_section())
        {
            found.retain(|it| it.is_node_section() == here.is_node_section());
        }
        let name = self.section.name;
        let is_related = |place: &SectionInfo| {
            let other = place.section.name;
            parent_section(other) == name
                || parent_section(name) == other
                || other == format!("node.{name}")
        };
        if !name.is_empty() && found.iter().any(is_related) {
            found.retain(is_related);
        }
        // A key of a repeated section means little without the rest of that section.
        if found.iter().any(|place| !place.is_repeated) {
            found.retain(|place| !place.is_repeated);
        }
        let [place] = found[..] else {
            return None;
        };
        if place.section.name.is_empty() {
            return Some(format!(
                "`{word}` belongs at the top of the recipe, outside of any section"
            ));
        }
        let needed: Vec<String> = place
            .section
            .keys()
            .filter(|key| matches!(key.absent, DefaultSpec::Mistake) && key.spec.name != word)
            .map(|key| format!("`{}`", key.spec.name))
            .collect();
        let header = place.header();
        Some(if place.is_repeated && !needed.is_empty() {
            format!(
                "`{word}` belongs in {header}, next to {}",
                needed.join(" and ")
            )
        } else {
            format!("`{word}` belongs in {header}")
        })
    }
}

fn parent_section(section: &str) -> &str {
    section.rsplit_once('.').map_or("", |(parent, _)| parent)
}

/// Returns all sections, outer ones first.
fn list_sections(language: &'static Section) -> Vec<SectionInfo> {
    let mut all = vec![SectionInfo {
        section: language,
        is_repeated: false,
    }];
    let mut next = 0;
    while let Some(place) = all.get(next).copied() {
        all.extend(place.section.keys().filter_map(|key| {
            let (section, is_repeated) = match key.shape() {
                ValueShape::Table(section) => (section, false),
                ValueShape::Tables(section) => (section, true),
                _ => return None,
            };
            Some(SectionInfo {
                section,
                is_repeated,
            })
        }));
        next += 1;
    }
    all
}

/// Whether `value` has the type of `shape`, and matches its pattern, words or range.
fn matches_shape(shape: &ValueShape, value: &DeValue<'_>) -> bool {
    match (shape, value) {
        (ValueShape::Flag, DeValue::Boolean(_)) => true,
        // A pattern with look-ahead does not compile, and then any text may fit.
        (ValueShape::Text(form), DeValue::String(text)) => Regex::new(form.pattern)
            .ok()
            .is_none_or(|pattern| pattern.is_match(text)),
        (ValueShape::Choice(choices), DeValue::String(text)) => {
            choices.iter().any(|choice| choice.name == text)
        }
        (ValueShape::Integer { min, max }, DeValue::Integer(number)) => {
            let number = u64::from_str_radix(number.as_str(), number.radix());
            number.is_ok_and(|number| (*min..=*max).contains(&number))
        }
        (ValueShape::List(item), DeValue::Array(items)) => {
            items.iter().all(|one| matches_shape(item, one.get_ref()))
        }
        (ValueShape::Tables(_), DeValue::Array(items)) => {
            items.iter().all(|one| one.get_ref().is_table())
        }
        (
            ValueShape::Text(_)
            | ValueShape::Flag
            | ValueShape::Choice(_)
            | ValueShape::Integer { .. },
            _,
        )
        | (ValueShape::List(_) | ValueShape::Tables(_), _) => false,
        (_, value) => value.is_table(),
    }
}

/// Returns a valid value of `shape` as TOML, unless it is a section.
pub(super) fn example_value(shape: &ValueShape) -> Option<String> {
    match shape {
        ValueShape::Text(form) => Some(format!("{:?}", form.example)),
        ValueShape::Integer { min, .. } => Some(min.to_string()),
        ValueShape::Flag => Some("true".to_owned()),
        ValueShape::Choice(choices) => Some(format!("{:?}", choices.first()?.name)),
        ValueShape::List(item) => Some(format!("[{}]", example_value(item)?)),
        _ => None,
    }
}
