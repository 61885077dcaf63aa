//! Reads the references between recipe files, without validating the files.

use crate::extend::source_files::DEPTH;
use crate::extend::tidy;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use toml::Table;

/// Returns the base files among `files`: those that are extended by another and have no nodes. They
/// do not describe clusters.
pub fn bases<'f>(files: impl IntoIterator<Item = (&'f Path, &'f str)>) -> BTreeSet<PathBuf> {
    let mut extended = BTreeSet::new();
    let mut without_nodes = Vec::new();
    for (path, text) in files {
        // The code that reads the file reports its errors.
        let Ok(table) = text.parse::<Table>() else {
            continue;
        };
        extended.extend(extended_by(path, &table));
        if !table.contains_key("node") {
            without_nodes.push(path);
        }
    }
    without_nodes
        .into_iter()
        .filter(|path| extended.contains(&tidy(path)))
        .map(Path::to_owned)
        .collect()
}

/// Returns the name of the cluster that a file describes, or `None` if it has no nodes or is not a
/// recipe.
pub(crate) fn cluster_name(path: &Path) -> Option<String> {
    let (mut name, mut has_nodes) = (None, false);
    let mut next = Some(path.to_owned());
    for _ in 0..=DEPTH {
        let Some(path) = next else { break };
        let table: Table = fs_err::read_to_string(&path).ok()?.parse().ok()?;
        let own = table.get("cluster").and_then(|cluster| cluster.get("name"));
        name = name.or_else(|| Some(own?.as_str()?.to_owned()));
        has_nodes |= table.contains_key("node");
        next = if name.is_some() && has_nodes {
            None
        } else {
            extended_by(&path, &table)
        };
    }
    name.filter(|_| has_nodes)
}

/// Returns the file that `path` extends.
fn extended_by(path: &Path, table: &Table) -> Option<PathBuf> {
    let other = table.get("extends")?.as_str()?;
    Some(tidy(&path.with_file_name("").join(other)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bases_are_extended_files_without_nodes() {
        let files = [
            (
                "f/a.toml",
                "extends = \"base.toml\"\n[[node]]\nname = \"a\"",
            ),
            ("f/b.toml", "extends = \"./a.toml\""),
            ("f/base.toml", "[image]"),
            ("f/forgotten.toml", "[cluster]"),
            ("f/broken.toml", "="),
        ]
        .map(|(path, text)| (Path::new(path), text));
        assert_eq!(bases(files), [PathBuf::from("f/base.toml")].into());
    }
}
