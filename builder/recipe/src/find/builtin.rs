//! Recipes embedded in the binary.

use crate::find::source::{RecipeOrigin, RecipeSource};
use crate::write::edit::{EditError, with_value};
use imgbuild_base::{ClusterName, Embedded, embedded};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A recipe embedded in the binary.
#[derive(Debug)]
pub struct BuiltinRecipe {
    pub name: &'static str,
    pub text: &'static str,
    pub lock: &'static str,
    /// Paths and texts of its templates and parts, which are in a directory named after the recipe.
    pub files: Vec<(&'static str, &'static str)>,
}

impl BuiltinRecipe {
    /// Converts this to a [`RecipeSource`].
    pub fn to_source(&self) -> RecipeSource {
        RecipeSource {
            name: self.name.to_owned(),
            origin: RecipeOrigin::Builtin { lock: self.lock },
            text: self.text.to_owned(),
        }
    }

    /// Returns the text for a cluster called `name`, with its files in a directory of that name.
    pub fn renamed_text(&self, name: &ClusterName) -> Result<String, EditError> {
        rename_cluster(self.text, self.name, name.as_str())
    }

    /// Returns the files with their paths in `dir`, instead of the recipe's own directory.
    pub fn files_in(&self, dir: &str) -> impl Iterator<Item = (String, &'static str)> {
        let files = self.files.iter();
        files.map(move |(path, text)| (path.replacen(self.name, dir, 1), *text))
    }
}

/// Changes the cluster's name in a recipe's text, and the directory of its files with it.
pub fn rename_cluster(text: &str, old: &str, new: &str) -> Result<String, EditError> {
    let text = text.replace(&format!("{old}/"), &format!("{new}/"));
    with_value(&text, "cluster", "name", new)
}

pub fn find(name: &str) -> Option<&'static BuiltinRecipe> {
    ALL.iter().find(|one| one.name == name)
}

/// All built-in recipes, sorted by name.
pub static ALL: LazyLock<Vec<BuiltinRecipe>> = LazyLock::new(|| {
    let files: BTreeMap<&str, &str> = embedded::files()
        .iter()
        .filter_map(|&(path, _)| Some((path.strip_prefix("recipes/")?, Embedded(path).text())))
        .collect();
    let locks = files
        .iter()
        .filter_map(|(path, lock)| Some((path.strip_suffix(".lock")?, *lock)));
    let locks: BTreeMap<&str, &str> = locks.filter(|(name, _)| !name.contains('/')).collect();
    let assemble = |(name, lock): (&'static str, &'static str)| {
        let dir = format!("{name}/");
        let own = files.iter().filter(|(path, _)| path.starts_with(&dir));
        BuiltinRecipe {
            name,
            text: files[format!("{name}.toml").as_str()],
            lock,
            files: own.map(|(path, text)| (*path, *text)).collect(),
        }
    };
    locks.into_iter().map(assemble).collect()
});

#[cfg(test)]
mod tests {
    use super::*;

    /// Every new cluster starts from a copy of these locks.
    #[test]
    fn locks_have_no_cluster_history() {
        for builtin in ALL.iter() {
            let lock: toml::Table = builtin.lock.parse().unwrap();
            for key in ["secret", "keys", "certificates-before"] {
                let name = builtin.name;
                assert!(!lock.contains_key(key), "remove `{key}` from {name}.lock");
            }
        }
    }
}
