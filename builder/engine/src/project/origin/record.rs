//! Reads and writes `NAME.origin`.

use crate::output::put_text;
use imgbuild_base::{AnyError, ClusterName, Digest, Failure, input};
use imgbuild_recipe::builtin::BuiltinRecipe;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

const HEADER: &str = "# Written by `imgbuild init`; commit it together with its recipe. With it,\n\
                      # `imgbuild init --update` can tell your changes from those of the built-in recipe.\n";
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A built-in recipe as it was copied.
#[derive(Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The name of the built-in recipe.
    pub(super) recipe: String,
    /// The version of imgbuild that provided the files.
    pub(super) version: String,
    /// The directory of the files, next to the recipe.
    pub(super) directory: ClusterName,
    /// The digest of the recipe's own file, renamed but without any other option of `init`.
    pub(super) main: Digest,
    /// By their paths in `directory`.
    pub(super) files: BTreeMap<String, Digest>,
}

impl Origin {
    /// Describes a new copy whose files are in `directory`.
    pub fn for_copy(builtin: &BuiltinRecipe, directory: &ClusterName) -> Result<Self, AnyError> {
        let files =
            list_files(builtin).map(|(path, text)| (path.to_owned(), Digest::of(text.as_bytes())));
        Ok(Self {
            recipe: builtin.name.to_owned(),
            version: VERSION.to_owned(),
            directory: directory.clone(),
            main: Digest::of(builtin.renamed_text(directory)?.as_bytes()),
            files: files.collect(),
        })
    }

    /// Writes the record of the recipe at `recipe`.
    pub fn write_record(&self, recipe: &Path) -> Result<(), AnyError> {
        let text = toml::to_string(self).map_err(io::Error::other)?;
        Ok(put_text(
            &locate_record(recipe),
            &format!("{HEADER}{text}"),
        )?)
    }

    /// Returns the origin of the recipe at `recipe`, if it is a copy.
    pub(super) fn find_for(recipe: &Path) -> Result<Option<Self>, AnyError> {
        let path = locate_record(recipe);
        let text = match input::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => text?,
        };
        toml::from_str(&text).map(Some).map_err(|error| {
            let message = format!("{} is damaged: {}", path.display(), error.message());
            (Failure::Recipe.error(message)).hint("restore it from version control, or delete it")
        })
    }

    /// Whether a later version of imgbuild wrote the record.
    pub(super) fn is_from_the_future(&self) -> bool {
        let parse = |version: &str| -> Vec<u32> {
            let numbers = version.split(['.', '-', '+']);
            numbers.map_while(|number| number.parse().ok()).collect()
        };
        parse(&self.version) > parse(VERSION)
    }
}

/// Returns the files of a built-in recipe with their paths in its directory.
pub(super) fn list_files(
    builtin: &BuiltinRecipe,
) -> impl Iterator<Item = (&'static str, &'static str)> {
    let files = builtin.files.iter();
    files.filter_map(|&(path, text)| Some((path.split_once('/')?.1, text)))
}

fn locate_record(recipe: &Path) -> PathBuf {
    recipe.with_extension("origin")
}
