//! The files with which a running node joins a cluster.

use super::Composer;
use crate::config::JoinMode;
use crate::layer::{LayerTree, SystemIds};
use crate::lower_layers::KeyOwners;
use crate::render::context::Scope;
use crate::{CLOCK_FLOOR, ComposeNodeError};
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::resolved::MemberNode;

impl Composer<'_> {
    /// Builds the part of a node layer that makes it a member, which needs no lower layers. The result is as
    /// sensitive as the whole layer.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`].
    pub fn build_member_part(
        &self,
        node: MemberNode<'_>,
        ids: SystemIds,
        origin: &JoinMode,
    ) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        let owners = KeyOwners::Etcd(ids);
        self.add_member_files(&mut layer, node, owners, node.etcd.run, origin)?;
        // The agent reads it from every layer that it applies.
        layer.add_timestamp_file(CLOCK_FLOOR, self.clock_floor())?;
        Ok(layer.into_tree())
    }

    /// Returns the regular files that the recipe adds to the node layer, as far as they can be read.
    pub fn list_private_files(&self, node: MemberNode<'_>) -> Vec<TreePath> {
        let contents = self.masked_contents(Scope::Node(node.node));
        let files = node.system.files.iter().filter(|file| !file.public);
        files
            .flat_map(|file| contents.entries(file).unwrap_or_default())
            .filter(|entry| matches!(entry.kind, Kind::File(_)))
            .map(|entry| entry.path)
            .collect()
    }
}
