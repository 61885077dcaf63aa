//! Keys of `[pki.files]` and `[node.pki.files]`.

use crate::checker::Key;
use crate::keys::forms::FILE;
use crate::keys::words::LayoutKind;
use crate::language::{OptionalDefaultPerWord, Section};
use crate::values::PkiFileName;

pub(crate) static FILES: Section = Section {
    name: "pki.files",
    doc: "Names of the certificate files, below `pki.dir`. With `layout = \"shared\"`, the server's \
          key pair is also used for peers and by root's etcdctl.",
    overrides: None,
    own: &[
        &CA.spec,
        &SERVER.spec,
        &SERVER_KEY.spec,
        &PEER.spec,
        &PEER_KEY.spec,
        &HEALTHCHECK.spec,
        &HEALTHCHECK_KEY.spec,
        &APISERVER.spec,
        &APISERVER_KEY.spec,
    ],
};

pub(crate) static NODE_FILES: Section = Section {
    name: "node.pki.files",
    doc: "Overrides the certificate file names for this node.",
    overrides: Some(&FILES),
    own: &[],
};

/// A key that names a file that exists only in some layouts.
pub(crate) type PkiFileKey = Key<PkiFileName, OptionalDefaultPerWord<LayoutKind>>;

macro_rules! file {
    ($name:literal, $kubeadm:literal, $shared:expr, $doc:literal) => {
        Key::optional_dependent_default(
            $name,
            &FILE,
            &OptionalDefaultPerWord(|layout| match layout {
                LayoutKind::Kubeadm => Some($kubeadm),
                LayoutKind::Shared => $shared,
            }),
            $doc,
        )
        .node_default("as in `[pki.files]`; with a different `layout`, that layout's names")
    };
}

pub(crate) static CA: PkiFileKey = file!(
    "ca",
    "\"etcd/ca.crt\"",
    Some("\"ca.pem\""),
    "The CA's certificate."
);
pub(crate) static SERVER: PkiFileKey = file!(
    "server",
    "\"etcd/server.crt\"",
    Some("\"kubernetes.pem\""),
    "etcd's server certificate, for clients."
);
pub(crate) static SERVER_KEY: PkiFileKey = file!(
    "server_key",
    "\"etcd/server.key\"",
    Some("\"kubernetes-key.pem\""),
    "Its key."
);
pub(crate) static PEER: PkiFileKey = file!(
    "peer",
    "\"etcd/peer.crt\"",
    None,
    "etcd's peer certificate, for other members."
);
pub(crate) static PEER_KEY: PkiFileKey = file!("peer_key", "\"etcd/peer.key\"", None, "Its key.");
pub(crate) static HEALTHCHECK: PkiFileKey = file!(
    "healthcheck",
    "\"etcd/healthcheck-client.crt\"",
    None,
    "The client certificate of root's etcdctl on the node."
);
pub(crate) static HEALTHCHECK_KEY: PkiFileKey = file!(
    "healthcheck_key",
    "\"etcd/healthcheck-client.key\"",
    None,
    "Its key."
);
pub(crate) static APISERVER: PkiFileKey = file!(
    "apiserver",
    "\"apiserver-etcd-client.crt\"",
    None,
    "The client certificate of a Kubernetes API server on the node."
);
pub(crate) static APISERVER_KEY: PkiFileKey = file!(
    "apiserver_key",
    "\"apiserver-etcd-client.key\"",
    None,
    "Its key."
);
