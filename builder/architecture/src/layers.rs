//! Checks the crate diagram at the top of the workspace manifest.
//!
//! The diagram is a comment that lists crate names, without their common prefix, in layers
//! separated by `─►`. A crate may only depend on crates in later layers.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Common prefix of all crate names.
const PREFIX: &str = "imgbuild-";
/// The crate whose name is just the prefix.
const ROOT: &str = "imgbuild";

/// An error reading a manifest.
#[derive(Debug, thiserror::Error)]
pub enum CargoManifestError {
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error("{file} is not a manifest")]
    Parse {
        file: String,
        source: Box<toml::de::Error>,
    },
}

/// Maps each crate in the diagram to its layer, counted from the top.
pub fn parse_diagram(manifest: &str) -> BTreeMap<String, usize> {
    let drawn: Vec<&str> = manifest
        .lines()
        .take_while(|line| line.starts_with('#'))
        .map(|line| line.trim_start_matches('#'))
        .skip_while(|line| !line.contains('─'))
        .take_while(|line| !line.trim().is_empty())
        .collect();
    let drawn = drawn.join(" ");
    drawn
        .split("─►")
        .enumerate()
        .flat_map(|(at, layer)| {
            layer
                .split(',')
                .map(move |name| (name.trim().to_owned(), at))
        })
        .filter(|(name, _)| !name.is_empty())
        .collect()
}

/// Returns a manifest's dependencies on workspace crates, including dev-dependencies, as named in
/// the diagram.
///
/// # Errors
/// Fails if the text is not a valid manifest.
pub fn workspace_dependencies(
    file: &str,
    manifest: &str,
) -> Result<Vec<String>, CargoManifestError> {
    let manifest: toml::Table =
        toml::from_str(manifest).map_err(|source| CargoManifestError::Parse {
            file: file.to_owned(),
            source: Box::new(source),
        })?;
    let tables = ["dependencies", "dev-dependencies", "build-dependencies"];
    Ok(tables
        .iter()
        .filter_map(|table| manifest.get(*table)?.as_table())
        .flat_map(|table| table.keys())
        .filter_map(|name| name_in_diagram(name))
        .collect())
}

/// Returns the name that the diagram uses for a workspace crate.
fn name_in_diagram(name: &str) -> Option<String> {
    match name.strip_prefix(PREFIX) {
        Some(short) => Some(short.to_owned()),
        None => (name == ROOT).then(|| name.to_owned()),
    }
}

/// Returns the layering violations among the crates under `builder`: dependencies that do not point
/// downwards, and crates missing from the diagram. Crates in `undrawn` may be missing, since
/// nothing may depend on them.
///
/// # Errors
/// Fails if a manifest cannot be read.
pub fn find_violations(
    workspace: &Path,
    undrawn: &[&str],
) -> Result<Vec<String>, CargoManifestError> {
    let layers = parse_diagram(&fs_err::read_to_string(workspace.join("Cargo.toml"))?);
    let mut wrong = Vec::new();
    let mut names: Vec<String> = Vec::new();
    for entry in fs_err::read_dir(workspace.join("builder"))? {
        let path = entry?.path();
        let manifest = path.join("Cargo.toml");
        if manifest.exists() {
            let name = path.file_name().unwrap_or_default();
            names.push(name.to_string_lossy().into_owned());
        }
    }
    names.sort();
    for name in names {
        let file = format!("builder/{name}/Cargo.toml");
        let text = fs_err::read_to_string(workspace.join(&file))?;
        let own = layers.get(&name);
        if own.is_none() && !undrawn.contains(&name.as_str()) {
            wrong.push(format!("{name} is not in the drawing"));
        }
        for other in workspace_dependencies(&file, &text)? {
            match (own, layers.get(&other)) {
                (Some(own), Some(layer)) if layer > own => {}
                (None, Some(_)) => {}
                _ => wrong.push(format!("{name} ─► {other} does not point downwards")),
            }
        }
    }
    Ok(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRAWING: &str = "\
# A workspace.
#
#   imgbuild ─► top, other ─►
#   middle ─► base
#
# More.
[workspace]
";

    #[test]
    fn parses_a_multi_line_diagram() {
        let layers = parse_diagram(DRAWING);
        let found: Vec<(&str, usize)> = layers.iter().map(|(n, at)| (n.as_str(), *at)).collect();
        let expected = [
            ("base", 3),
            ("imgbuild", 0),
            ("middle", 2),
            ("other", 1),
            ("top", 1),
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn reports_upward_and_sideways_dependencies() {
        let dir = tempfile::tempdir().unwrap();
        fs_err::write(dir.path().join("Cargo.toml"), DRAWING).unwrap();
        let manifest = |name: &str, dependencies: &str| {
            let dir = dir.path().join("builder").join(name);
            fs_err::create_dir_all(&dir).unwrap();
            fs_err::write(dir.join("Cargo.toml"), dependencies).unwrap();
        };
        manifest(
            "imgbuild",
            "[dependencies]\nimgbuild-base.workspace = true\n",
        );
        manifest(
            "top",
            "[dev-dependencies]\nimgbuild-other.workspace = true\n",
        );
        manifest(
            "middle",
            "[dependencies]\nimgbuild-top.workspace = true\nserde = \"1\"\n",
        );
        manifest("stray", "[dependencies]\n");
        manifest("checks", "[dependencies]\nimgbuild-base.workspace = true\n");
        assert_eq!(
            find_violations(dir.path(), &["checks"]).unwrap(),
            [
                "middle ─► top does not point downwards",
                "stray is not in the drawing",
                "top ─► other does not point downwards",
            ]
        );
    }
}
