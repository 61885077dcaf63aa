//! The files that make a machine an etcd member.

use super::Composer;
use crate::config::JoinMode;
use crate::layer::LayerTree;
use crate::limits::LimitsTarget;
use crate::lower_layers::KeyOwners;
use crate::lower_layers::LowerLayers;
use crate::pod::{MANIFEST_PATH, Pod};
use crate::{
    ComposeNodeError, config, etcdctl, first_start, forwarding, layout, limits, overlay, rights,
    snapshots, token_key, unit,
};
use imgbuild_base::Meta;
use imgbuild_base::Tree;
use imgbuild_recipe::resolved::{MemberNode, Node, RunMode};

impl Composer<'_> {
    /// Keeps the owners and modes of the directories above etcd's programs. The etcd layer has those too,
    /// but does not know the base layer.
    pub(super) fn inherit_bin_dir(layer: &mut LayerTree, node: &Node, below: &LowerLayers) {
        let Some((_, bin_dir)) = node.etcd_binaries() else {
            return;
        };
        let is_special = |meta: &Meta| (meta.mode, meta.uid, meta.gid) != (0o755, 0, 0);
        for dir in bin_dir.ancestors().chain([bin_dir.clone()]) {
            if let Some(meta) = below.directory_meta(&dir).filter(is_special) {
                layer.add_directory_with_meta(dir, meta);
            }
        }
    }

    /// Makes the node of an image an etcd member.
    pub(super) fn add_member(
        &self,
        layer: &mut LayerTree,
        node: MemberNode<'_>,
        below: &LowerLayers,
    ) -> Result<(), ComposeNodeError> {
        let owners = KeyOwners::Users(below);
        self.add_member_files(layer, node, owners, node.etcd.run, &self.origin)?;
        add_data_directories(layer, node)
    }

    /// Gives a node that is not a member its client certificate, and etcdctl if it has that.
    pub(super) fn add_client(
        &self,
        layer: &mut LayerTree,
        node: &Node,
        below: &LowerLayers,
    ) -> Result<(), ComposeNodeError> {
        layout::add(
            layer,
            self.recipe,
            node,
            &self.issue_context(),
            KeyOwners::Users(below),
        )?;
        self.add_etcdctl(layer, node, &layout::certificate_paths(&node.pki)?)
    }

    /// Adds everything that makes a machine a cluster member: certificates, configuration, the unit
    /// or pod, and tools.
    pub(super) fn add_member_files(
        &self,
        layer: &mut LayerTree,
        node: MemberNode<'_>,
        owners: KeyOwners<'_>,
        run: RunMode,
        origin: &JoinMode,
    ) -> Result<(), ComposeNodeError> {
        let mut files = layout::certificate_paths(&node.pki)?;
        if self.recipe.rights.is_some() {
            (files.client_cert, files.client_key) = layout::admin_paths(&node.pki)?;
        }
        if let Some(rights) = self.recipe.applied_rights() {
            rights::add(layer, self.recipe, rights, node.etcd, &self.secrets)?;
        }
        let settings = config::settings(self.recipe, node, &files, origin)?;
        let rendered = config::render(node.etcd, &settings)?;
        let prestart = first_start::prestart_command(self.recipe, node, &settings)?;
        self.add_keys(layer, node, &files, owners)?;
        let target = match (run, node.etcd.container_image()) {
            (RunMode::StaticPod, Some(image)) => {
                let pod = Pod {
                    recipe: self.recipe,
                    node,
                    image: &image,
                    config: &rendered,
                    prestart: &prestart,
                    files: &files,
                    ids: owners.ids(),
                };
                pod.add(layer)?;
                LimitsTarget::Pod(MANIFEST_PATH)
            }
            _ => {
                let text = unit::render_unit(self.recipe, node, &rendered, &prestart)?;
                layer.add_text(config::UNIT, text)?;
                layer.enable_unit("etcd.service", "/etc/systemd/system")?;
                match (&rendered.file, &rendered.environment_file) {
                    (Some((path, _)), None) => LimitsTarget::File(path),
                    _ => LimitsTarget::Environment,
                }
            }
        };
        if let Some((path, text)) = &rendered.file {
            layer.add_text(path, text.clone())?;
        }
        first_start::add(layer, node)?;
        limits::add(layer, self.recipe, node, target)?;
        if let Some(wished) = &self.recipe.snapshots {
            snapshots::add(layer, self.recipe, node, &files, wished, self.sources)?;
        }
        self.add_etcdctl(layer, &node, &files)
    }

    /// Returns the content of [`crate::ETCD_USERS`], which may have passwords, or `None` if the recipe has no users.
    ///
    /// # Errors
    /// Fails if a password is missing, or etcdctl cannot read it.
    pub fn list_etcd_users(&self) -> Result<Option<String>, ComposeNodeError> {
        let password = |user: &_| rights::user_password(self.recipe, user, &self.secrets);
        let access = self.recipe.applied_rights();
        access
            .map(|access| rights::desired_state(access, password))
            .transpose()
    }

    /// Adds the member's certificates, and the key for its tokens.
    fn add_keys(
        &self,
        layer: &mut LayerTree,
        node: MemberNode<'_>,
        files: &layout::CertificatePaths,
        owners: KeyOwners<'_>,
    ) -> Result<(), ComposeNodeError> {
        if let JoinMode::Moves(former) = &self.origin {
            let recipe = forwarding::add_former_sans(self.recipe, former);
            let own = recipe.nodes.iter().find(|it| it.name == node.name);
            layout::add(
                layer,
                &recipe,
                own.unwrap_or(&node),
                &self.issue_context(),
                owners,
            )?;
            forwarding::add(layer, self.recipe, &node, former)?;
        } else {
            layout::add(layer, self.recipe, &node, &self.issue_context(), owners)?;
        }
        if let Some(path) = token_key::find_path(self.recipe, node, files) {
            let key = token_key::derive(self.recipe, &self.issue_context(), &self.secrets)?;
            token_key::add(layer, &path, &key, owners.ids().etcd)?;
        }
        Ok(())
    }

    /// Adds root's etcdctl wrapper, if the node has etcd's binaries.
    fn add_etcdctl(
        &self,
        layer: &mut LayerTree,
        node: &Node,
        files: &layout::CertificatePaths,
    ) -> Result<(), ComposeNodeError> {
        let Some((_, bin_dir)) = node.etcd_binaries() else {
            return Ok(());
        };
        let wrapper = etcdctl::render_wrapper(self.recipe, node, bin_dir, files)?;
        layer.add_file(etcdctl::WRAPPER, 0o755, crate::Owner::ROOT, wrapper)
    }

    /// Builds the files of `node` for a machine that already has an operating system; see
    /// [`overlay`](crate::overlay). The result is as sensitive as the layer.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`].
    pub fn build_overlay(&self, node: MemberNode<'_>) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        // A pod would require podman on that machine, and the UID of the etcd user.
        self.add_member_files(
            &mut layer,
            node,
            KeyOwners::Etcd(overlay::IDS),
            RunMode::Service,
            &self.origin,
        )?;
        overlay::from_layer(layer, node.etcd, self.issuance.from)
    }
}

/// podman does not create directories for other users, and `StateDirectory=` only works under /var/lib.
fn add_data_directories(
    layer: &mut LayerTree,
    node: MemberNode<'_>,
) -> Result<(), ComposeNodeError> {
    let lines: String = crate::data_dir::directories(node.etcd)
        .filter(|dir| node.etcd.run == RunMode::StaticPod || !dir.is_within("var/lib"))
        .map(|dir| format!("d {} 0700 etcd etcd\n", dir.absolute()))
        .collect();
    if lines.is_empty() {
        return Ok(());
    }
    layer.add_text("etc/tmpfiles.d/etcd.conf", lines)
}
