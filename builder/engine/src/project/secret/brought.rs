//! Reads the secrets that the user brings. Their values stay in memory.

use crate::project::Project;
use crate::project::secret::SecretFile;
use imgbuild_base::{AnyError, Events, NodeName};
use imgbuild_cluster::secrets::SecretFiles;
use imgbuild_recipe::resolved::Secret;

/// Reads the files of `secrets`, decrypting them with the keys that open `cluster`. If each node
/// has its own file, a missing one is an error only when that node uses it.
pub fn read<'s>(
    project: &Project,
    secrets: impl IntoIterator<Item = &'s Secret>,
    cluster: &SecretFile,
    events: &Events,
) -> Result<SecretFiles, AnyError> {
    let nodes: Vec<&NodeName> = project.recipe.nodes.iter().map(|node| &node.name).collect();
    let mut files = SecretFiles::new();
    for secret in secrets {
        for file in nodes.iter().filter_map(|node| secret.file(Some(node))) {
            let path = project.resolve_path(&file);
            if files.contains_key(&file) || secret.per_node && !path.exists() {
                continue;
            }
            let value = cluster.read_other(&path, events).map_err(|error| {
                error.while_doing(format!("reading the secret {}", secret.name))
            })?;
            files.insert(file, value);
        }
    }
    Ok(files)
}
