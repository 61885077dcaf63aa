//! Finds a firewall's rules that no program of the image could load.

use super::Project;
use super::etcd_variables::read_files;
use imgbuild_base::AnyError;
use imgbuild_cluster::{ContentResolver, RecipeFiles, Scope};
use imgbuild_recipe::NodeFileError;
use imgbuild_recipe::resolved::Node;
use imgbuild_system::check::FIREWALL_LOADERS;

pub(super) fn find_unloadable(project: &Project, sources: &RecipeFiles) -> Option<AnyError> {
    project.recipe.nodes.iter().find_map(|node| {
        let contents = ContentResolver::masked(sources, &project.recipe, Scope::Node(node));
        let found = FIREWALL_LOADERS.iter().filter_map(|loader| {
            let path = read_files(&contents, node, loader.path)
                .into_keys()
                .next()?;
            lacks_packages(project, node, loader.packages)?.then(|| NodeFileError {
                problem: format!(
                    "nothing on the node can load {}, so all ports would be open",
                    path.absolute()
                ),
                instead: loader.describe_remedy(),
                path,
            })
        });
        Some(
            project
                .locate_node_errors(&node.name, &Vec::from_iter(found))?
                .into(),
        )
    })
}

/// Returns `None` if the lock cannot tell.
fn lacks_packages(project: &Project, node: &Node, names: &[&str]) -> Option<bool> {
    let lock = project.matching_lock().ok()?;
    let packages = lock.debian(node.machine()).base_packages(&node.system.base);
    let mut packages = packages.ok()?.into_iter();
    Some(!packages.any(|package| names.contains(&package.name.as_str())))
}
