//! Reads the files and units with `public = true`.

use super::Project;
use super::private::{PrivateInputs, check_public_files};
use crate::realise::StepError;
use imgbuild_base::{AnyError, NodeName};
use imgbuild_cluster::PublicFiles;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the public files of the nodes that have any. Private files need not exist, so that a
/// release can be built without them.
pub(super) fn read(
    project: &Project,
    private: &PrivateInputs,
) -> Result<BTreeMap<NodeName, Arc<PublicFiles>>, AnyError> {
    let mut public = BTreeMap::new();
    let nodes = project.recipe.nodes.iter();
    let mut nodes: Vec<_> = nodes
        .filter(|node| node.system.has_public())
        .cloned()
        .collect();
    if nodes.is_empty() {
        return Ok(public);
    }
    nodes
        .iter_mut()
        .for_each(|node| node.system.retain_public());
    let sources = project.read_node_sources(&nodes)?;
    check_public_files(project, &sources, private)?;
    let recipe = Arc::new(project.recipe.clone());
    for node in &nodes {
        let files = PublicFiles::new(&recipe, node, &sources)
            .map_err(|error| project.underline_step(StepError::Public(error)))?;
        public.insert(node.name.clone(), Arc::new(files));
    }
    Ok(public)
}
