//! The administrator's files and certificate.

use super::Composer;
use crate::layer::LayerTree;
use crate::render::context::Scope;
use crate::render::credentials::SecretRef;
use crate::{ComposeNodeError, ContentResolver, admin};
use imgbuild_base::Tree;
use imgbuild_pki::Issued;

impl Composer<'_> {
    /// Builds the generated files of the admin bundle, at the root of the tree.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`].
    pub fn build_admin_files(&self) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        let issuing = self.client_issue_context();
        admin::add(&mut layer, self.recipe, &issuing, &|node| {
            self.ssh_port(node)
        })?;
        Ok(layer.into_tree())
    }

    /// Builds the whole admin bundle, including the recipe's `[[admin.file]]` sections.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`].
    pub fn admin_bundle(&self) -> Result<Tree, ComposeNodeError> {
        let issuing = self.client_issue_context();
        let reveal = |secret: &SecretRef| secret.reveal(&self.secrets, &issuing);
        let contents = self.masked_contents(Scope::Admin);
        self.compose_bundle(&contents.with_revealed_secrets(&reveal))
    }

    /// Like [`Self::admin_bundle`], with placeholders for the secrets in the recipe's files.
    pub fn masked_admin_bundle(&self) -> Result<Tree, ComposeNodeError> {
        self.compose_bundle(&self.masked_contents(Scope::Admin))
    }

    fn compose_bundle(&self, contents: &ContentResolver<'_>) -> Result<Tree, ComposeNodeError> {
        let mut layer = LayerTree::new(self.issuance.from);
        admin::add(
            &mut layer,
            self.recipe,
            &self.client_issue_context(),
            &|node| self.ssh_port(node),
        )?;
        admin::add_files(&mut layer, self.recipe, contents)?;
        Ok(layer.into_tree())
    }

    /// Issues the admin certificate and key that imgbuild uses to query members. It is signed by
    /// the members' own CA, because during a CA rotation a member that rolled back to its previous
    /// generation trusts no other.
    ///
    /// # Errors
    /// Fails like [`Composer::build_node_layer`].
    pub fn issue_admin_certificate(&self) -> Result<Issued, ComposeNodeError> {
        admin::issue_admin_certificate(self.recipe, &self.issue_context())
    }
}
