//! Masks a recipe's secrets in output that may end up in terminals, logs and bug reports.

use crate::resolved::{ArtifactSource, Recipe};
use crate::values::{DebconfQuestion, FileMode};
use std::fmt::Display;
use std::str::FromStr;
use toml_edit::{DocumentMut, Item, Table, Value};

const HIDDEN: &str = "<hidden>";

/// Removes `user:password@` from every HTTP(S) URL in `text`. A bare user name is removed too,
/// since it is often a token.
pub fn without_credentials(text: &str) -> String {
    replace_credentials(text, "")
}

fn replace_credentials(text: &str, with: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("://") {
        result.extend([before, "://"]);
        let ends_authority = |c: char| matches!(c, '/' | '"') || c.is_whitespace();
        let authority = after.split(ends_authority).next().unwrap_or(after);
        let is_web = before.ends_with("http") || before.ends_with("https");
        rest = match authority.rfind('@') {
            Some(at) if is_web => {
                result.push_str(with);
                &after[at + 1..]
            }
            _ => after,
        };
    }
    result + rest
}

impl DebconfQuestion {
    /// Whether the name suggests that the answer is a password.
    pub fn asks_for_secret(&self) -> bool {
        let name = self.as_str().to_ascii_lowercase();
        let question = name
            .split_once('/')
            .map_or(&*name, |(_, question)| question);
        ["passw", "-pass", "adminpw", "secret", "token"]
            .iter()
            .any(|word| question.contains(word))
    }
}

/// Masks the secrets in the output of [`complete`](crate::complete): password hashes, the contents
/// of private files, credentials in URLs, and debconf passwords.
///
/// A masked hash is invalid and masked content is commented out, so a copy of the output fails to
/// load instead of building nodes with the wrong values.
pub fn masked_text(text: &str) -> Result<String, toml_edit::TomlError> {
    let mut document: DocumentMut = text.parse()?;
    mask_section(document.as_table_mut(), "");
    let content = format!("content = \"{HIDDEN}\"");
    let text = document
        .to_string()
        .replace(&format!("\n{content}"), &format!("\n# {content}"));
    Ok(replace_credentials(&text, "hidden@"))
}

fn mask_section(table: &mut Table, section: &str) {
    let is_private = section == "file" && is_private_file(table);
    for (key, item) in table.iter_mut() {
        let key = key.get();
        match item {
            Item::Table(inner) => mask_section(inner, key),
            Item::ArrayOfTables(all) => all.iter_mut().for_each(|inner| mask_section(inner, key)),
            Item::Value(value) => {
                let is_secret = match (section, key) {
                    ("debconf", question) => question
                        .parse()
                        .is_ok_and(|question: DebconfQuestion| question.asks_for_secret()),
                    (_, "content") => is_private,
                    _ => key.ends_with("password_hash"),
                };
                if is_secret {
                    let decor = value.decor().clone();
                    *value = Value::from(HIDDEN);
                    *value.decor_mut() = decor;
                }
            }
            Item::None => {}
        }
    }
}

fn is_private_file(file: &Table) -> bool {
    let text = |key| file.get(key).and_then(Item::as_str);
    let is_restricted = match text("mode") {
        Some(mode) => !mode.parse().is_ok_and(FileMode::is_public),
        None => text("path").is_some_and(|path| path.starts_with("/etc/sudoers.d/")),
    };
    is_restricted || text("content").is_some_and(|content| content.contains("PRIVATE KEY"))
}

impl Recipe {
    /// Masks URL credentials and debconf passwords for JSON output. Password hashes and private
    /// files are never serialized.
    pub fn masked(mut self) -> Self {
        self.image.mirrors.iter_mut().for_each(mask_url);
        for repository in &mut self.repositories {
            mask_url(&mut repository.url);
        }
        if let Some(updates) = &mut self.updates {
            mask_url(&mut updates.url);
        }
        if let Some(upload) = self.snapshots.as_mut().and_then(|it| it.upload.as_mut()) {
            mask_url(&mut upload.url);
        }
        for node in &mut self.nodes {
            for artifact in &mut node.system.artifacts {
                match &mut artifact.source {
                    ArtifactSource::Download(download) => mask_url(&mut download.url),
                }
            }
            for (question, answer) in &mut node.system.base.debconf {
                if question.asks_for_secret()
                    && let Ok(hidden) = HIDDEN.parse()
                {
                    *answer = hidden;
                }
            }
        }
        self
    }
}

fn mask_url<U: Display + FromStr>(url: &mut U) {
    if let Ok(masked) = replace_credentials(&url.to_string(), "hidden@").parse() {
        *url = masked;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removes_only_credentials() {
        for (text, expected) in [
            ("\"https://a:b@c@host/x@y z\"", "\"https://host/x@y z\""),
            ("http://token@a http://u:p@b", "http://a http://b"),
            ("https://host me@example.org", "https://host me@example.org"),
            ("\"https://host\", \"a@b\"", "\"https://host\", \"a@b\""),
        ] {
            assert_eq!(without_credentials(text), expected);
        }
    }
}
