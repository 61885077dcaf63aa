//! Prints a recipe with all defaults filled in.
//!
//! A default is written only where that changes nothing, which [`load()`] itself decides: some keys
//! cannot stand next to others although they have a default (`pki.ca_days` beside a CA of one's
//! own). So the text always reads as the same recipe.

use crate::error::RecipeErrors;
use crate::keys::RECIPE;
use crate::language::{DefaultSpec, Section, Shape};
use crate::load::load;
use crate::lock::defaults::LockedDefaults;
use crate::write::print::{KeyLocations, print};
use toml::Table;

/// The recipe as it holds: what is written, and the defaults of the cluster's sections. A node
/// shows only what it has of its own. Comments are left out, but one behind each value that
/// `places` has says where it is written. `defaults` are those that the recipe's lock decides.
///
/// # Errors
/// [`RecipeErrors`] with every mistake in `text`.
pub fn complete(
    text: &str,
    file_name: &str,
    places: &KeyLocations,
    defaults: &LockedDefaults,
) -> Result<String, RecipeErrors> {
    load(text, file_name)?;
    // What was just read can be parsed.
    let mut document: Table = text.parse().unwrap_or_default();
    for (key, value) in defaults.iter() {
        let (section, name) = key.split_once('.').unwrap_or(("", key));
        insert(&mut document, &[section], name, value);
    }
    let recipe = load(&print(&document, &KeyLocations::new()), file_name)?;
    let same = |document: &Table| {
        let again = load(&print(document, &KeyLocations::new()), file_name);
        again.is_ok_and(|again| again == recipe)
    };
    fill(&mut document, &RECIPE, &mut Vec::new(), &same);
    Ok(print(&document, places))
}

/// Writes the defaults of a section, and of those in it, where the recipe stays the `same`.
fn fill(
    document: &mut Table,
    section: &'static Section,
    path: &mut Vec<&'static str>,
    same: &dyn Fn(&Table) -> bool,
) {
    // What only a key without a default switches on is off: its other keys would say nothing.
    let switch = section.keys().next().map(|key| key.absent);
    if matches!(switch, Some(DefaultSpec::Depends(_))) && !is_written(document, path) {
        return;
    }
    for key in section.keys() {
        let name = key.spec.name;
        if let Shape::Table(inner) = key.shape() {
            path.push(name);
            fill(document, inner, path, same);
            path.pop();
            continue;
        }
        let values = match key.absent {
            DefaultSpec::Default(value) => vec![value],
            DefaultSpec::By(cases) => cases
                .cases()
                .into_iter()
                .filter_map(|case| case.1)
                .collect(),
            DefaultSpec::Mistake | DefaultSpec::Depends(_) | DefaultSpec::Inherited(_) => continue,
        };
        let with = |value: &str| {
            let mut with = document.clone();
            insert(&mut with, path, name, value)?;
            same(&with).then_some(with)
        };
        if let Some(with) = values.into_iter().find_map(with) {
            *document = with;
        }
    }
}

/// Whether a section is in the document.
fn is_written(document: &Table, path: &[&str]) -> bool {
    let mut path = path.iter();
    let found = path.try_fold(document, |table, name| table.get(*name)?.as_table());
    found.is_some()
}

/// Adds a key that is not there; `value` is TOML.
fn insert(document: &mut Table, path: &[&str], name: &str, value: &str) -> Option<()> {
    let mut table = document;
    for section in path {
        let inner = table.entry(*section).or_insert_with(|| Table::new().into());
        table = inner.as_table_mut()?;
    }
    if table.contains_key(name) {
        return None;
    }
    let parsed: Table = format!("value = {value}").parse().ok()?;
    table.insert(name.to_owned(), parsed.get("value")?.clone());
    Some(())
}
