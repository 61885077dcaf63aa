//! Files for running Kubernetes on this cluster with kubeadm: its configuration and the API
//! server's etcd credentials, laid out as on the target machine.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::layout::{CertificateHolder, IssueContext};
use crate::template::{Template, overlay};
use imgbuild_pki::KeyLabel;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::API_SERVER;
use imgbuild_recipe::values::EtcdVersion;
use minijinja::context;

const CONFIGURATION: Template = overlay!("node/admin/kubeadm/kubeadm.yaml");

/// The oldest etcd that kubeadm accepts for a new cluster (its `MinExternalEtcdVersion`). Running
/// API servers accept older versions.
pub(super) const OLDEST: EtcdVersion = EtcdVersion {
    major: 3,
    minor: 5,
    patch: 24,
};

/// Whether kubeadm supports the cluster's etcd version. Debian's etcd has no version here and is
/// too old.
pub(super) fn supports_etcd_version(recipe: &Recipe) -> bool {
    recipe
        .members()
        .map(|node| node.etcd.version())
        .all(|version| version.is_some_and(|version| version >= OLDEST))
}

/// Adds the `kubeadm` directory.
pub(super) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
    endpoints: &[String],
) -> Result<(), ComposeNodeError> {
    if supports_etcd_version(recipe) {
        let cluster = recipe.cluster.name.as_str();
        let text = CONFIGURATION.render(context! { cluster, endpoints => endpoints.to_vec() })?;
        layer.add_text("kubeadm/kubeadm.yaml", text)?;
    }
    let label = KeyLabel::new(["admin", API_SERVER]);
    let client = issuing.issue(
        CertificateHolder::client(label, API_SERVER),
        recipe.pki.leaf,
    )?;
    layer.add_certificates("kubeadm/pki/etcd/ca.crt", issuing.trusted)?;
    layer.add_text("kubeadm/pki/apiserver-etcd-client.crt", client.pem())?;
    let key = "kubeadm/pki/apiserver-etcd-client.key";
    layer.add_private_key(key, Owner::ROOT, &client.key)
}
