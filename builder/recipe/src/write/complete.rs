//! Prints a recipe with all defaults filled in.
//!
//! A default is written only if [`load()`] confirms that it does not change the recipe, because
//! some keys with defaults conflict with others (such as `pki.ca_days` with a user-supplied CA).
//! The output therefore always loads as the same recipe.

use crate::error::RecipeErrors;
use crate::keys::RECIPE;
use crate::language::{DefaultSpec, Section, ValueShape};
use crate::load::load;
use crate::lock::defaults::LockedDefaults;
use crate::print::{KeyLocations, print_document};
use crate::resolved::Recipe;
use toml::{Table, Value};

/// Enough for most clusters to be their own sample.
const SAMPLE_NODES: usize = 5;

/// Returns the effective recipe: the explicit settings plus the defaults of the cluster's sections.
/// Nodes show only their own settings. Comments are dropped, but each value in `places` gets a
/// trailing comment with its source location. `defaults` are those pinned by the recipe's lock.
///
/// # Errors
/// Returns [`RecipeErrors`] with every error in `text`.
pub fn complete(
    text: &str,
    file_name: &str,
    places: &KeyLocations,
    defaults: &LockedDefaults,
) -> Result<String, RecipeErrors> {
    let written = load(text, file_name)?;
    // The text was just loaded, so parsing cannot fail.
    let mut document: Table = text.parse().unwrap_or_default();
    // Unlike an explicit size, the default grows with the image.
    for (key, value) in defaults.iter().filter(|(key, _)| *key != "image.size") {
        let (section, name) = key.rsplit_once('.').unwrap_or(("", key));
        let path: Vec<&str> = section.split('.').collect();
        let mut with = document.clone();
        insert_if_missing(&mut with, &path, name, value);
        // Other defaults may not apply, such as the validity of a CA that the user brings.
        let is_valid = || {
            load(
                &print_document(&with, &written, &KeyLocations::new()),
                file_name,
            )
            .is_ok()
        };
        if key.starts_with("image.") || is_valid() {
            document = with;
        }
    }
    let reload = |document: &Table| {
        load(
            &print_document(document, &written, &KeyLocations::new()),
            file_name,
        )
    };
    let recipe = reload(&document)?;
    // Each default costs one load, so look for them in a smaller recipe and confirm them together.
    for max_nodes in [SAMPLE_NODES, usize::MAX] {
        if let Some(filled) = fill_from_sample(&document, max_nodes, &reload)
            && reload(&filled).is_ok_and(|again| again == recipe)
        {
            return Ok(print_document(&filled, &written, places));
        }
    }
    let same = |document: &Table| reload(document).is_ok_and(|again| again == recipe);
    insert_defaults(&mut document, &RECIPE, &mut Vec::new(), &same);
    Ok(print_document(&document, &written, places))
}

/// Returns `document` with the defaults of a sample that has no `[[file]]` and only the first nodes,
/// or `None` if that is not a valid recipe.
fn fill_from_sample(
    document: &Table,
    max_nodes: usize,
    reload: &dyn Fn(&Table) -> Result<Recipe, RecipeErrors>,
) -> Option<Table> {
    const SHORTENED: [&str; 2] = ["file", "node"];
    let mut sample = document.clone();
    sample.remove("file");
    sample.get_mut("node")?.as_array_mut()?.truncate(max_nodes);
    let recipe = reload(&sample).ok()?;
    let same = |sample: &Table| reload(sample).is_ok_and(|again| again == recipe);
    insert_defaults(&mut sample, &RECIPE, &mut Vec::new(), &same);
    sample.extend(
        SHORTENED
            .iter()
            .filter_map(|key| Some(((*key).to_owned(), document.get(*key)?.clone()))),
    );
    Some(sample)
}

/// Recursively inserts a section's defaults, keeping only those for which `same` confirms that the
/// recipe is unchanged.
fn insert_defaults(
    document: &mut Table,
    section: &'static Section,
    path: &mut Vec<&'static str>,
    same: &dyn Fn(&Table) -> bool,
) {
    // Skip an omitted section that is enabled by a key without a default: its other keys would have
    // no effect. `[network]` always applies.
    let switch = section.keys().next().map(|key| key.absent);
    if matches!(switch, Some(DefaultSpec::Depends(_)))
        && path[..] != ["network"]
        && !is_written(document, path)
    {
        return;
    }
    for key in section.keys() {
        let name = key.spec.name;
        if let ValueShape::Table(inner) = key.shape() {
            path.push(name);
            insert_defaults(document, inner, path, same);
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
            insert_if_missing(&mut with, path, name, value)?;
            same(&with).then_some(with)
        };
        if let Some(with) = values.into_iter().find_map(with) {
            *document = with;
        }
    }
}

/// Whether a section is in the document.
fn is_written(document: &Table, path: &[&str]) -> bool {
    let found = path
        .iter()
        .try_fold(document, |table, name| table.get(*name)?.as_table());
    found.is_some()
}

/// Inserts a key unless it is already set, into each element of a repeated section. `value` is TOML.
fn insert_if_missing(table: &mut Table, path: &[&str], name: &str, value: &str) -> Option<()> {
    if let [section, rest @ ..] = path {
        return match table.entry(*section).or_insert_with(|| Table::new().into()) {
            Value::Array(all) => {
                for one in all.iter_mut().filter_map(Value::as_table_mut) {
                    insert_if_missing(one, rest, name, value);
                }
                Some(())
            }
            inner => insert_if_missing(inner.as_table_mut()?, rest, name, value),
        };
    }
    if table.contains_key(name) {
        return None;
    }
    let parsed: Table = format!("value = {value}").parse().ok()?;
    table.insert(name.to_owned(), parsed.get("value")?.clone());
    Some(())
}
