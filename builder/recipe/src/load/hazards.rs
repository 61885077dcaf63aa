//! Finds settings that are known to leak or to give a wrong result. They do not keep a recipe from loading,
//! because a cluster that has them must remain repairable.

use crate::checker::error_at;
use crate::error::RecipeError;
use crate::etcd_options::OptionValue;
use crate::resolved::{KeyKind, Recipe};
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
    found.extend(
        (0..recipe.nodes.len()).find_map(|index| find_useless_suites(document, recipe, index)),
    );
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

/// Checks that etcd starts with a node's cipher suites, and that a client of TLS 1.2 can use one. HTTP/2
/// needs AES-128-GCM in the list, and allows only ephemeral keys and AEAD (RFC 9113 9.2.2).
fn find_useless_suites(
    document: &DeTable<'_>,
    recipe: &Recipe,
    index: usize,
) -> Option<RecipeError> {
    const OPTION: &str = "cipher-suites";
    let node = recipe.nodes[index].member()?;
    let OptionValue::List(suites) = node.tuning.options.get(OPTION)? else {
        return None;
    };
    let key = node.pki.leaf.key;
    let prefix = match key {
        KeyKind::P256 | KeyKind::Ed25519 => "TLS_ECDHE_ECDSA_",
        KeyKind::Rsa2048 | KeyKind::Rsa4096 => "TLS_ECDHE_RSA_",
    };
    let is_required =
        |suite: &String| suite.contains("_ECDHE_") && suite.ends_with("AES_128_GCM_SHA256");
    let is_usable = |suite: &String| {
        suite.starts_with(prefix) && (suite.contains("GCM") || suite.contains("CHACHA"))
    };
    let (problem, label) = if suites.is_empty() {
        return None;
    } else if !suites.iter().any(is_required) {
        (
            "HTTP/2 requires a suite with AES_128_GCM_SHA256".to_owned(),
            "etcd refuses to start",
        )
    } else if !suites.iter().any(is_usable) {
        let problem = format!(
            "none of them works with the certificates' keys, {}",
            key.as_str()
        );
        (problem, "clients of TLS 1.2 cannot connect")
    } else {
        return None;
    };
    let locate = |etcd: Option<&Spanned<DeValue<'_>>>| {
        Some(
            etcd?
                .get_ref()
                .get("options")?
                .get_ref()
                .get(OPTION)?
                .span(),
        )
    };
    let section = document
        .get("node")
        .and_then(|nodes| nodes.get_ref().get(index));
    let span = locate(section.and_then(|node| node.get_ref().get("etcd")))
        .or_else(|| locate(document.get("etcd")));
    let error = error_at(span.unwrap_or_default(), format!("`{OPTION}`: {problem}"));
    Some(
        error
            .label(label)
            .help(format!("add \"{prefix}WITH_AES_128_GCM_SHA256\"")),
    )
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
