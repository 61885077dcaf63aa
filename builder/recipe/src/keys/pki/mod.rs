//! Keys of `[pki]` and `[node.pki]`.

pub(crate) mod authority;
pub(crate) mod client;
pub(crate) mod files;
pub(crate) mod server;

use super::forms::{BESIDE, CERTIFICATE_NAME, DAYS, PATH};
use super::words::LayoutKind;
use crate::checker::{
    BooleanForm, IntegerRange, Key, ListOf, Located, OneOf, Optional, RepeatedSection, Required,
    SingleSection, TableKey, TablesKey,
};
use crate::keys::texts::{AbsolutePath, CertificateName};
use crate::language::{DefaultPerWord, DefaultSpec, Section};
use crate::lock::validity::{DEFAULT_CA_DAYS, DEFAULT_LEAF_DAYS};
use crate::resolved::KeyKind;
use crate::values::UserFilePath;

pub(crate) static PKI: Section = Section {
    name: "pki",
    doc: "The certificates. The key of the cluster's CA is never on a node.",
    overrides: None,
    own: &[
        &LAYOUT.spec,
        &DIR.spec,
        &KEY.spec,
        &AUTHORITY_KEY.spec,
        &LEAF_DAYS.spec,
        &CA_DAYS.spec,
        &GENERATION.spec,
        &EXTRA_SANS.spec,
        &CA_CERT.spec,
        &CA_KEY.spec,
        &FILES.spec,
        &AUTHORITY.spec,
        &CLIENT.spec,
        &SERVER.spec,
    ],
};

pub(crate) static NODE_PKI: Section = Section {
    name: "node.pki",
    doc: "Overrides the certificate settings for this node. The cluster's CA signs them all. Nodes with \
          `layout = \"shared\"` share one certificate, with the names of these nodes, so its `key`, \
          `leaf_days` and `generation` are those of `[pki]`.",
    overrides: Some(&PKI),
    own: &[&APISERVER_CLIENT.spec, &NODE_FILES.spec],
};

/// The reason that the CA cannot be set per node.
const ONE_CA: &str = "members trust each other because one CA signs for all of them";

pub(crate) static LAYOUT: Key<LayoutKind, Required> = Key::default(
    "layout",
    &OneOf::NEW,
    "\"kubeadm\"",
    "Which certificate files a node holds.",
);

pub(crate) static DIR: Key<AbsolutePath, DefaultPerWord<LayoutKind>> = Key::dependent_default(
    "dir",
    &PATH,
    &DefaultPerWord(|layout| match layout {
        LayoutKind::Kubeadm => "\"/etc/kubernetes/pki\"",
        LayoutKind::Shared => "\"/etc/etcd\"",
    }),
    "Their directory.",
)
.node_default("as in `[pki]`; with a different `layout`, that layout's default");

pub(crate) static KEY: Key<KeyKind, Required> =
    Key::default("key", &OneOf::NEW, "\"p256\"", "The type of all keys.").aliases(&[
        "key_type",
        "algorithm",
        "key_algorithm",
    ]);

pub(crate) static AUTHORITY_KEY: Key<KeyKind, Optional> = Key::optional(
    "authority_key",
    &OneOf::NEW,
    "as `key`",
    "The type of the CA's key. Not allowed with your own CA.",
)
.cluster_only(ONE_CA)
.aliases(&["ca_key_type", "ca_algorithm"]);

pub(crate) static LEAF_DAYS: Key<u32, Required> = Key::default(
    "leaf_days",
    &DAYS,
    DEFAULT_LEAF_DAYS,
    "Validity of the nodes' certificates in days, from the lock's epoch. The default ends no later \
     than the CA.",
)
.aliases(&["days", "validity"]);

pub(crate) static CA_DAYS: Key<u32, Required> = Key::default(
    "ca_days",
    &DAYS,
    DEFAULT_CA_DAYS,
    "Validity of the CA certificate in days. Not allowed with your own CA.",
)
.cluster_only(ONE_CA);

pub(crate) static GENERATION: Key<u32, Required> = Key::default(
    "generation",
    &IntegerRange(1, 65_535),
    "1",
    "Increase it to give every node new keys and certificates.",
);

pub(crate) static EXTRA_SANS: Key<Vec<Located<CertificateName>>, Required> = Key::default(
    "extra_sans",
    &ListOf(&CERTIFICATE_NAME),
    "[]",
    "Additional names (SANs) in all nodes' certificates, such as a load balancer's.",
)
.extended_by("node.extra_sans")
.aliases(&["sans", "san", "alt_names"]);

pub(crate) static CA_CERT: Key<UserFilePath, Optional> = Key::optional(
    "ca_cert",
    &BESIDE,
    "a CA derived from the cluster's secret",
    "Your own CA: a PEM file with its certificate, optionally followed by its issuers. etcd trusts \
     only this CA. Its key is read, but never copied. Same as `--ca-cert` and `--ca-key`.",
)
.cluster_only(ONE_CA)
.aliases(&["ca", "ca_certificate", "ca_file"]);

pub(crate) static CA_KEY: Key<UserFilePath, Optional> = Key::optional(
    "ca_key",
    &BESIDE,
    "with `ca_cert`: given by `--ca-key`",
    "The PEM file with its private key: P-256, RSA or Ed25519, without a passphrase.",
)
.cluster_only(ONE_CA);

pub(crate) static APISERVER_CLIENT: Key<bool, Optional> = Key::optional(
    "apiserver_client",
    &BooleanForm,
    "true for members, false for other nodes",
    "Whether the node holds the client certificate of a Kubernetes API server, which has full access \
     to etcd. Needs `layout = \"kubeadm\"`.",
);

pub(crate) static FILES: TableKey = TableKey::new(
    "files",
    &SingleSection(&files::FILES),
    DefaultSpec::Depends("the layout's names"),
    "Custom file names.",
);

pub(crate) static NODE_FILES: TableKey = TableKey::new(
    "files",
    &SingleSection(&files::NODE_FILES),
    DefaultSpec::Inherited("pki.files"),
    "Custom file names for this node.",
);

pub(crate) static AUTHORITY: TablesKey = TablesKey::new(
    "authority",
    &RepeatedSection(&authority::AUTHORITY),
    DefaultSpec::Depends("none"),
    "Additional CAs for your services.",
)
.cluster_only("CAs belong to the cluster; `nodes` sets which nodes store the key")
.aliases(&["authorities", "cas", "issuer"]);

pub(crate) static CLIENT: TablesKey = TablesKey::new(
    "client",
    &RepeatedSection(&client::CLIENT),
    DefaultSpec::Depends("none"),
    "Additional client certificates.",
)
.cluster_only("clients belong to the cluster; `nodes` sets which nodes store the certificate")
.aliases(&["clients"]);

pub(crate) static SERVER: TablesKey = TablesKey::new(
    "server",
    &RepeatedSection(&server::SERVER),
    DefaultSpec::Depends("none"),
    "Certificates for services on nodes.",
)
.cluster_only("`nodes` sets which nodes have the certificate")
.aliases(&["servers", "service", "services", "certificate"]);
