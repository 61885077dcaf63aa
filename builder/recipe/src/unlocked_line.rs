//! Maps the differences between a recipe and its lock back to the lines that cause them.

use crate::checker::Checker;
use crate::extend;
use crate::find::source::RecipeSource;
use crate::lock::inputs::InputDifference;
use crate::source_files::{ExtendsChain, SourceLocation};
use std::fmt;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A setting that the lock does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnlockedLine {
    /// `None` if the line was deleted, or the value follows from other settings.
    pub location: Option<SourceLocation>,
    pub difference: InputDifference,
}

impl fmt::Display for UnlockedLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(location) = &self.location {
            write!(f, "{location}: ")?;
        }
        self.difference.fmt(f)
    }
}

impl RecipeSource {
    /// Finds the line of each difference, in the recipe or the files that it extends or includes.
    /// Those without a line come last.
    pub fn locate_differences(&self, mut differences: Vec<InputDifference>) -> Vec<UnlockedLine> {
        // A first package brings the Essential ones, even with `essential = false`.
        if differences
            .iter()
            .any(|difference| difference.key.ends_with(".packages"))
        {
            differences.retain(|difference| !difference.key.ends_with("image.essential"));
        }
        let (checker, chain) = (Checker::default(), ExtendsChain::default());
        let file_name = self.file_name();
        let mut offsets = KeyOffsets::default();
        if let Ok(document) = extend::load_document(&checker, &chain, self.source_text(&file_name))
        {
            offsets.add_table("", document.get_ref());
        }
        let locate = |difference: InputDifference| UnlockedLine {
            location: list_spellings(&difference)
                .iter()
                .find_map(|key| chain.locate_offset(offsets.find(key)?)),
            difference,
        };
        let mut lines: Vec<_> = differences.into_iter().map(locate).collect();
        lines.sort_by_key(|line| line.location.is_none());
        lines
    }

    /// Returns the names of the recipe's file and of those that it extends or includes.
    pub fn list_files(&self) -> Vec<String> {
        let (checker, chain) = (Checker::default(), ExtendsChain::default());
        let file_name = self.file_name();
        // `load` reports the errors.
        let _ = extend::load_document(&checker, &chain, self.source_text(&file_name));
        chain.files().map(|file| file.name.clone()).collect()
    }
}

/// Returns the dotted keys that can cause a difference, the most exact first.
fn list_spellings(difference: &InputDifference) -> Vec<String> {
    let key = difference.key.as_str();
    let (section, name) = key.rsplit_once('.').unwrap_or(("", key));
    let locked = difference.lock.as_deref().unwrap_or_default();
    let words = difference.recipe.iter().flat_map(|text| text.split(' '));
    let added = words.filter(|word| !locked.split(' ').any(|known| known == *word));
    let mut spellings: Vec<_> = added.map(|word| format!("{key}.{word}")).collect();
    spellings.push(key.to_owned());
    match section {
        "image" => spellings.push(format!("container_image.{name}")),
        "access" | "firewall" => spellings.push(section.to_owned()),
        _ => {}
    }
    if let Some(package) = section.strip_prefix("package.") {
        spellings.extend([section.to_owned(), format!("packages.{package}")]);
    }
    spellings
}

/// The offset of each dotted key. Items of lists are keys too: sections by their `name`, and texts by
/// their value up to any `=`.
#[derive(Default)]
struct KeyOffsets(Vec<(String, usize)>);

impl KeyOffsets {
    fn add_table(&mut self, path: &str, table: &DeTable<'_>) {
        for (name, value) in table {
            self.add_value(&format!("{path}.{}", name.get_ref()), value);
        }
    }

    fn add_value(&mut self, path: &str, value: &Spanned<DeValue<'_>>) {
        self.0.push((path.to_owned(), value.span().start));
        match value.get_ref() {
            DeValue::Table(table) => self.add_table(path, table),
            DeValue::Array(items) => {
                for item in items.iter() {
                    let name = item.get_ref().get("name").unwrap_or(item).get_ref();
                    if let Some(name) = name.as_str().and_then(|text| text.split('=').next()) {
                        self.add_value(&format!("{path}.{name}"), item);
                    }
                }
            }
            _ => {}
        }
    }

    /// Prefers the cluster's key to a node's, which the lock may record as the cluster's.
    fn find(&self, key: &str) -> Option<usize> {
        let suffix = format!(".{key}");
        let matching = self.0.iter().filter(|(path, _)| path.ends_with(&suffix));
        let (_, offset) = matching.min_by_key(|(path, _)| path.len())?;
        Some(*offset)
    }
}
