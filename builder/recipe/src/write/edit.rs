//! Edits a recipe's text while preserving its formatting and comments.

use crate::values::EtcdRequirement;
use imgbuild_base::{Classified, ErrorClass, Failure};
use toml_edit::{DocumentMut, Item, TomlError, Value, table};

/// The text is not valid TOML.
#[derive(Debug, thiserror::Error)]
#[error("the recipe cannot be changed")]
pub struct EditError(#[from] TomlError);

impl Classified for EditError {
    fn class(&self) -> ErrorClass {
        Failure::Recipe.into()
    }
}

/// Returns the recipe with `etcd.version` set to `version`.
///
/// # Errors
/// Fails if `text` is not valid TOML.
pub fn with_etcd_version(text: &str, version: EtcdRequirement) -> Result<String, EditError> {
    with_value(text, "etcd", "version", &version.to_string())
}

/// Returns the recipe `new`, with Debian's etcd if `old` has that. A running cluster cannot go from there
/// to a current version in one step.
///
/// # Errors
/// Fails if `new` is not valid TOML.
pub fn keep_debian_etcd(old: &str, new: String) -> Result<String, EditError> {
    let old: DocumentMut = old.parse().unwrap_or_default();
    if old.get("etcd").and_then(|it| it.get("source")?.as_str()) != Some("debian") {
        return Ok(new);
    }
    let mut recipe: DocumentMut = with_value(&new, "etcd", "source", "debian")?.parse()?;
    recipe["etcd"]["version"] = Item::None;
    Ok(recipe.to_string())
}

pub(crate) fn with_value(
    text: &str,
    section: &str,
    key: &str,
    value: &str,
) -> Result<String, EditError> {
    let mut recipe: DocumentMut = text.parse()?;
    let section = recipe.entry(section).or_insert_with(table);
    let mut new = Value::from(value);
    let old = section.get_mut(key).and_then(Item::as_value_mut);
    if let Some(old) = old {
        // Preserve any trailing comment.
        *new.decor_mut() = old.decor().clone();
        *old = new;
    } else if let Some(section) = section.as_table_like_mut() {
        section.insert(key, Item::Value(new));
    }
    Ok(recipe.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_only_the_version() {
        let version = "3.6.17".parse().unwrap();
        for (before, after) in [
            (
                "# mine\n[etcd] # here\nversion   = '3.6.16' # pinned\nquota = \"1G\"\n\n[[node]]\n",
                "# mine\n[etcd] # here\nversion   = \"3.6.17\" # pinned\nquota = \"1G\"\n\n[[node]]\n",
            ),
            (
                "etcd = { version = \"3.6.16\", quota = \"1G\" }\n",
                "etcd = { version = \"3.6.17\", quota = \"1G\" }\n",
            ),
            ("etcd.version = \"3.6.16\"\n", "etcd.version = \"3.6.17\"\n"),
            (
                "[etcd]\nquota = \"1G\"\n",
                "[etcd]\nquota = \"1G\"\nversion = \"3.6.17\"\n",
            ),
            (
                "[cluster]\nname = \"a\"\n",
                "[cluster]\nname = \"a\"\n\n[etcd]\nversion = \"3.6.17\"\n",
            ),
        ] {
            assert_eq!(with_etcd_version(before, version).unwrap(), after);
        }
    }
}
