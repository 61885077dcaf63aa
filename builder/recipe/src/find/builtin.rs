//! Recipes embedded in the binary.

use crate::find::source::{RecipeOrigin, RecipeSource};
use crate::write::edit::{EditError, with_value};
use imgbuild_base::ClusterName;
use imgbuild_base::embedded::list_files;
use include_dir::{Dir, include_dir};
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

macro_rules! embed_recipes {
    ($($name:literal $(with $files:ident)?,)*) => {
        vec![$(BuiltinRecipe {
            name: $name,
            text: include_str!(concat!("../../../../recipes/", $name, ".toml")),
            lock: include_str!(concat!("../../../../recipes/", $name, ".lock")),
            files: list_texts($name, &[$(&$files)?]),
        }),*]
    };
}

static KUBERNETES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../recipes/kubernetes-3node");
static POSTGRES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../recipes/postgres-3node");

/// All built-in recipes, sorted by name. They are named, because `recipes/` may also have the user's own.
pub static ALL: LazyLock<Vec<BuiltinRecipe>> = LazyLock::new(|| {
    embed_recipes![
        "backup-4node",
        "debian-3node",
        "dns-2node",
        "envfile-3node",
        "kubeadm-3node",
        "kubernetes-3node" with KUBERNETES,
        "pi-2node",
        "pi-3node",
        "pi5-3node",
        "postgres-3node" with POSTGRES,
        "secure-3node",
        "static-pod",
        "vm-1node",
        "vm-1node-arm64",
        "vm-3node",
    ]
});

fn list_texts(name: &str, dirs: &[&Dir<'static>]) -> Vec<(&'static str, &'static str)> {
    let files = dirs.iter().flat_map(|dir| list_files(name, dir));
    files
        .filter_map(|(path, bytes)| Some((&*path.leak(), str::from_utf8(bytes).ok()?)))
        .collect()
}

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
