//! Reads the references between recipe files, without validating the files.

use crate::source_files::MAX_FILES;
use imgbuild_base::input;
use imgbuild_base::normalize_path;
use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use toml::{Table, Value};

/// Returns the base files among `files`: those that another extends or includes, and that have no
/// nodes. They do not describe clusters.
pub fn find_base_files<'f>(
    files: impl IntoIterator<Item = (&'f Path, &'f str)>,
) -> BTreeSet<PathBuf> {
    let mut extended = BTreeSet::new();
    let mut without_nodes = Vec::new();
    for (path, text) in files {
        // The code that reads the file reports its errors.
        let Ok(table) = text.parse::<Table>() else {
            continue;
        };
        extended.extend(referenced_files(path, &table));
        if !table.contains_key("node") {
            without_nodes.push(path);
        }
    }
    without_nodes
        .into_iter()
        .filter(|path| extended.contains(&normalize_path(path)))
        .map(Path::to_owned)
        .collect()
}

/// Returns the name of the cluster that a file describes, or `None` if it has no nodes or is not a
/// recipe.
pub(crate) fn cluster_name(path: &Path) -> Option<String> {
    let (mut name, mut has_nodes) = (None, false);
    let mut next = VecDeque::from([path.to_owned()]);
    for _ in 0..MAX_FILES {
        let Some(path) = next.pop_front() else { break };
        let table: Table = input::read_to_string(&path).ok()?.parse().ok()?;
        let own = table.get("cluster").and_then(|cluster| cluster.get("name"));
        name = name.or_else(|| Some(own?.as_str()?.to_owned()));
        has_nodes |= table.contains_key("node");
        if name.is_some() && has_nodes {
            break;
        }
        next.extend(referenced_files(&path, &table));
    }
    name.filter(|_| has_nodes)
}

/// Returns the files that the one at `path` extends or includes, without reading those.
pub fn list_references(path: &Path) -> Vec<PathBuf> {
    let table = input::read_to_string(path)
        .ok()
        .and_then(|it| it.parse().ok());
    referenced_files(path, &table.unwrap_or_default())
}

fn referenced_files(path: &Path, table: &Table) -> Vec<PathBuf> {
    let nodes = table.get("node").and_then(Value::as_array);
    let of_nodes = nodes.into_iter().flatten().map(|node| node.get("include"));
    let lists = of_nodes.chain([table.get("include")]);
    let parts = lists.filter_map(|list| list?.as_array()).flatten();
    let all = table.get("extends").into_iter().chain(parts);
    all.filter_map(Value::as_str)
        .map(|other| normalize_path(&path.with_file_name("").join(other)))
        .collect()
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
        assert_eq!(
            find_base_files(files),
            [PathBuf::from("f/base.toml")].into()
        );
    }
}
