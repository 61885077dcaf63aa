//! The temporary layer with which a running node joins a cluster. It is composed without the shared layers,
//! so it needs no package, no store and no network.

use crate::images::layout::LayerFile;
use crate::images::node_layer::pack_layer;
use crate::project::request::BuildRequest;
use imgbuild_base::{AnyError, Tree, TreePath};
use imgbuild_cluster::SystemIds;
use imgbuild_cluster::config::JoinMode;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::{Encryption, MemberNode};

/// The part of a node layer that makes it a member.
#[derive(Clone, Debug)]
pub struct MemberLayer {
    pub own: Tree,
    /// The recipe's files in the rest of the node layer, which etcd's settings may name.
    pub other_files: Vec<TreePath>,
    /// `own`, packed and signed like a node layer.
    pub file: LayerFile,
    pub encrypt: Encryption,
}

impl MemberLayer {
    /// `ids` are those of the system that the node runs.
    pub fn compose(
        request: &BuildRequest,
        secret: &ClusterSecret,
        node: MemberNode<'_>,
        ids: SystemIds,
        origin: &JoinMode,
    ) -> Result<Self, AnyError> {
        let composer = request.composer(secret)?;
        let composer = composer.with_secret_files(request.secret_files()?);
        let own = composer.build_member_part(node, ids, origin)?;
        let (name, keys) = (node.name.to_string(), request.boot_keys(secret)?);
        Ok(Self {
            file: pack_layer(name, &own, request.times.now, keys.as_deref())?,
            other_files: composer.list_private_files(node),
            encrypt: node.image.encrypt,
            own,
        })
    }
}
