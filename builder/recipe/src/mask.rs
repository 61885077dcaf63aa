//! Masks a recipe's secrets in output that may end up in terminals, logs and bug reports.

use crate::resolved::{ArtifactSource, Download, Recipe};
use crate::values::{DebconfQuestion, FileMode, HIDDEN, Var, suggests_secret};
use imgbuild_base::credentials;
use std::fmt::Display;
use std::str::FromStr;
use toml_edit::{DocumentMut, Item, Table, TableLike, Value};

impl DebconfQuestion {
    /// Whether the name suggests that the answer is a password.
    pub fn asks_for_secret(&self) -> bool {
        let name = self.as_str();
        suggests_secret(name.split_once('/').map_or(name, |(_, question)| question))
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
    Ok(credentials::hide(&text))
}

fn mask_section(table: &mut Table, section: &str) {
    let is_private = section == "file" && is_private_file(table);
    for (key, item) in table.iter_mut() {
        let key = key.get();
        match item {
            Item::Table(inner) if key == "vars" => mask_vars(inner, false),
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
                    hide_value(value);
                }
            }
            Item::None => {}
        }
    }
}

fn hide_value(value: &mut Value) {
    let decor = value.decor().clone();
    *value = Value::from(HIDDEN);
    *value.decor_mut() = decor;
}

/// Hides the strings below names that suggest a password. `is_secret` is set below such a name.
fn mask_vars(table: &mut dyn TableLike, is_secret: bool) {
    for (name, item) in table.iter_mut() {
        let is_secret = is_secret || suggests_secret(name.get());
        match item {
            Item::Table(inner) => mask_vars(inner, is_secret),
            Item::Value(value) => mask_var(value, is_secret),
            Item::ArrayOfTables(_) | Item::None => {}
        }
    }
}

fn mask_var(value: &mut Value, is_secret: bool) {
    match value {
        Value::String(_) if is_secret => hide_value(value),
        Value::Array(all) => all.iter_mut().for_each(|one| mask_var(one, is_secret)),
        Value::InlineTable(inner) => mask_vars(inner, is_secret),
        _ => {}
    }
}

fn is_private_file(file: &Table) -> bool {
    let text = |key| file.get(key).and_then(Item::as_str);
    let is_restricted = match text("mode") {
        Some(mode) => !mode.parse().is_ok_and(FileMode::is_public),
        // Files in the admin bundle have relative paths.
        None => text("path")
            .is_some_and(|path| path.starts_with("/etc/sudoers.d/") || !path.starts_with('/')),
    };
    is_restricted || text("content").is_some_and(|content| content.contains("PRIVATE KEY"))
}

impl Recipe {
    /// Returns the URLs that may have credentials. [`Self::masked`] covers the same ones.
    pub fn urls(&self) -> Vec<&str> {
        let upload = self.snapshots.as_ref().and_then(|it| it.upload.as_ref());
        let mut urls = self.input_urls();
        urls.extend(self.updates.as_ref().map(|updates| updates.url.as_str()));
        urls.extend(upload.map(|upload| upload.url.as_str()));
        urls
    }

    /// Returns the URLs from which the build host downloads.
    pub fn input_urls(&self) -> Vec<&str> {
        let mirrors = self.image.mirrors.iter().map(|mirror| mirror.as_str());
        let repositories = self.repositories.iter().map(|one| one.url.as_str());
        let downloads = self.downloads().map(|download| download.url.as_str());
        mirrors.chain(repositories).chain(downloads).collect()
    }

    /// Returns the downloads of all nodes.
    pub fn downloads(&self) -> impl Iterator<Item = &Download> {
        let artifacts = self.artifacts().into_iter();
        artifacts.filter_map(|artifact| match &artifact.source {
            ArtifactSource::Download(download) => Some(download),
            ArtifactSource::Program(_) | ArtifactSource::ContainerImage(_) => None,
        })
    }

    /// Replaces each value in the variables of the cluster and its nodes for which `replacement` returns one.
    pub fn replace_vars(&mut self, replacement: &dyn Fn(&Var) -> Option<Var>) {
        let of_nodes = self.nodes.iter_mut().map(|node| &mut node.system.vars);
        for vars in of_nodes.chain([&mut self.vars]) {
            vars.replace(replacement);
        }
    }

    /// Masks URL credentials, debconf passwords, and variables that look like passwords. Password
    /// hashes and private files stay, but are never serialized.
    pub fn masked(mut self) -> Self {
        // A template may look a secret up by a name in `vars`.
        let names = self.secrets.iter().map(|secret| secret.name.as_str());
        let names: Vec<String> = names
            .flat_map(|name| [name.to_owned(), name.replace('-', "_")])
            .collect();
        self.vars.mask(false, &names);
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
            node.system.vars.mask(false, &names);
            for artifact in &mut node.system.artifacts {
                match &mut artifact.source {
                    ArtifactSource::Download(download) => mask_url(&mut download.url),
                    ArtifactSource::Program(_) | ArtifactSource::ContainerImage(_) => {}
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
    if let Ok(masked) = credentials::hide(&url.to_string()).parse() {
        *url = masked;
    }
}
