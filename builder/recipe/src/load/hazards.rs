//! Finds settings that are known to leak or to give a wrong result. They do not keep a recipe from loading,
//! because a cluster that has them must remain repairable.

use crate::checker::error_at;
use crate::error::RecipeError;
use crate::resolved::Recipe;
use regex::Regex;
use std::sync::LazyLock;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A Jinja tag that reads a secret. GitHub's `${{ secrets.NAME }}` does not match.
static SECRET_TAG: LazyLock<Regex> = LazyLock::new(|| {
    let start = r"(?:^|[^$])\{[{%](?:[^{}]*?[\s(\[,~+=-])??";
    Regex::new(&format!(
        r#"{start}secret(?:\.|\[\s*["']?)([A-Za-z0-9_-]+)"#
    ))
    .expect("a valid pattern")
});

/// The remedy for a tag that [`find_secret_tag`] has found.
pub const UNRENDERED_SECRET_HELP: &str = "only the file of a `template` is rendered: move the text there. For the value alone, set `secret = \"NAME\"`";

/// Returns the name in the first Jinja tag that reads a secret.
pub fn find_secret_tag(text: &str) -> Option<&str> {
    // Most recipes never need the pattern to be compiled.
    let may_match = text.contains("secret") && (text.contains("{{") || text.contains("{%"));
    let captures = may_match.then(|| SECRET_TAG.captures(text))??;
    Some(captures.get(1)?.as_str())
}

pub(super) fn find(document: &DeTable<'_>, recipe: &Recipe) -> Vec<RecipeError> {
    let mut found = Vec::from_iter(find_roles_without_users(document, recipe));
    document
        .values()
        .for_each(|value| add_secret_tags(value, &mut found));
    found
}

fn find_roles_without_users(document: &DeTable<'_>, recipe: &Recipe) -> Option<RecipeError> {
    let roles = document.get("etcd")?.get_ref().get("role")?;
    let first = roles.get_ref().as_array()?.first()?;
    let message = "the recipe has [[etcd.role]] but no [[etcd.user]]: every client certificate has full access";
    let error = error_at(first.span(), message).label("restricts nobody");
    recipe
        .rights
        .is_none()
        .then(|| error.help("add an [[etcd.user]] for each client, or remove the roles"))
}

fn add_secret_tags(value: &Spanned<DeValue<'_>>, found: &mut Vec<RecipeError>) {
    match value.get_ref() {
        DeValue::String(text) => found.extend(find_secret_tag(text).map(|name| {
            let message = format!(
                "this Jinja tag is copied verbatim, so its text would stand for `secret.{name}`"
            );
            error_at(value.span(), message)
                .label("not rendered")
                .help(UNRENDERED_SECRET_HELP)
        })),
        DeValue::Array(items) => items.iter().for_each(|item| add_secret_tags(item, found)),
        DeValue::Table(table) => table.values().for_each(|item| add_secret_tags(item, found)),
        _ => {}
    }
}
