//! With what kubeadm makes a Kubernetes on this cluster: its configuration, and the files that the API
//! server shows to etcd, laid out as they are copied.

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

/// The oldest etcd with which kubeadm begins a Kubernetes (its `MinExternalEtcdVersion`). API servers that
/// run already take older ones.
pub(super) const OLDEST: EtcdVersion = EtcdVersion {
    major: 3,
    minor: 5,
    patch: 24,
};

/// Whether kubeadm takes the cluster. Debian's etcd, which names no version here, is older.
pub(super) fn takes(recipe: &Recipe) -> bool {
    let mut versions = recipe.members().map(|node| node.etcd.version());
    versions.all(|version| version.is_some_and(|version| version >= OLDEST))
}

/// Adds the directory `kubeadm`.
pub(super) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    issuing: &IssueContext<'_>,
    endpoints: &[String],
) -> Result<(), ComposeNodeError> {
    if takes(recipe) {
        let cluster = recipe.cluster.name.as_str();
        let text = CONFIGURATION.render(context! { cluster, endpoints })?;
        layer.text("kubeadm/kubeadm.yaml", text)?;
    }
    let label = KeyLabel::new(["admin", API_SERVER]);
    let client = issuing.issue(
        CertificateHolder::client(label, API_SERVER),
        recipe.pki.leaf,
    )?;
    layer.certificates("kubeadm/pki/etcd/ca.crt", issuing.trusted)?;
    layer.text("kubeadm/pki/apiserver-etcd-client.crt", client.pem())?;
    let key = "kubeadm/pki/apiserver-etcd-client.key";
    layer.key(key, Owner::ROOT, &client.key)
}
