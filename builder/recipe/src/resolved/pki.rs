//! Certificate settings.

use super::rights::HEALTHCHECK;
use crate::values::{AccountName, BesidePath, PkiFileName, San, SubjectName, UnitName};
use imgbuild_base::{HostName, KeyKind, NodeName, TreePath};
use serde::Serialize;

/// The CA and the certificates that are not specific to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Pki {
    pub authority: PkiAuthority,
    /// Settings for the certificate that nodes share and for the administrator's.
    pub leaf: LeafPki,
    /// Additional client certificates, with unique names.
    pub clients: Vec<PkiClient>,
    /// Certificates for services on nodes, with unique names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<PkiServer>,
}

impl Pki {
    /// Returns the issuance settings of `clients` and `servers`.
    pub fn extra_leaves(&self) -> impl Iterator<Item = LeafPki> {
        self.clients
            .iter()
            .map(|client| client.leaf)
            .chain(self.servers.iter().map(|server| server.leaf))
    }

    /// Returns the service certificates on `node`.
    pub fn servers_of<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a PkiServer> {
        self.servers
            .iter()
            .filter(move |server| server.place.nodes.contains(node))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodePki {
    /// The set of files and their directory.
    pub layout: PkiLayout,
    pub files: PkiFiles,
    /// Whether the node gets the API server's client certificate (`files.apiserver`).
    pub apiserver_client: bool,
    /// Issuance settings. The shared layout always uses the cluster's.
    pub leaf: LeafPki,
}

impl NodePki {
    /// Returns the Kubernetes API server's certificate and key files, if the node has them.
    pub fn apiserver_files(&self) -> Option<&FilePair> {
        let files = self.files.apiserver.as_ref();
        files.filter(|_| self.apiserver_client)
    }
}

/// Settings for issuing a leaf certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LeafPki {
    pub key: KeyKind,
    /// Validity in days, at most that of the CA.
    pub days: u32,
    /// Starts at 1. Increment it to rotate the key and certificate.
    pub generation: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "from")]
pub enum PkiAuthority {
    /// A CA derived from the cluster's secret.
    Derived {
        /// Determined by the cluster's layout.
        common_name: &'static str,
        key: KeyKind,
        /// Validity of the CA certificate in days.
        days: u32,
    },
    Own {
        /// The file with the CA certificate and its chain.
        cert: BesidePath,
        /// The key file, unless it is passed on the command line.
        key: Option<BesidePath>,
    },
}

/// The set of certificate files on a node, and their directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "style")]
pub enum PkiLayout {
    /// The kubeadm layout, with separate server, peer, healthcheck-client and apiserver-etcd-client
    /// certificates.
    Kubeadm {
        /// Defaults to `/etc/kubernetes/pki`.
        dir: TreePath,
    },
    /// A single server and peer pair, `kubernetes.pem` and `kubernetes-key.pem`, next to `ca.pem`.
    /// It covers the names and addresses of all nodes with this layout.
    Shared {
        /// Defaults to `/etc/etcd`.
        dir: TreePath,
    },
}

impl PkiLayout {
    /// Returns the certificate directory.
    pub const fn dir(&self) -> &TreePath {
        match self {
            Self::Kubeadm { dir } | Self::Shared { dir } => dir,
        }
    }

    /// Returns the common name of the client certificate that a non-member node uses.
    pub const fn client_name(&self) -> &'static str {
        match self {
            Self::Kubeadm { .. } => HEALTHCHECK,
            Self::Shared { .. } => "kubernetes",
        }
    }
}

/// Certificate file names, relative to their directory. In the shared layout, the three pairs are
/// identical.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiFiles {
    pub ca: PkiFileName,
    /// etcd's server certificate, for clients.
    pub server: FilePair,
    /// etcd's peer certificate, for other members.
    pub peer: FilePair,
    pub healthcheck: FilePair,
    /// The client certificate for a Kubernetes API server. `None` in the shared layout.
    pub apiserver: Option<FilePair>,
}

/// The file names of a certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FilePair {
    pub cert: PkiFileName,
    pub key: PkiFileName,
}

/// An additional client certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiClient {
    /// Used to name the files and derive the key.
    pub name: HostName,
    pub common_name: SubjectName,
    pub organisation: Option<SubjectName>,
    pub leaf: LeafPki,
    /// Whether to include it in the admin bundle.
    pub admin: bool,
    /// The location on nodes, if any node holds it.
    pub place: Option<ClientPlace>,
}

/// A service certificate, issued separately to each of its nodes with that node's names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiServer {
    /// Used to name the files and derive the keys.
    pub name: HostName,
    /// Defaults to the node's name.
    pub common_name: Option<SubjectName>,
    pub organisation: Option<SubjectName>,
    /// Additional SANs, the same on every node.
    pub sans: Vec<San>,
    pub leaf: LeafPki,
    pub place: ClientPlace,
    /// Units to reload when the files change.
    pub reload: Vec<UnitName>,
}

/// The location of a client or server certificate on nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientPlace {
    pub dir: TreePath,
    /// The nodes that hold it, all of which are defined in the recipe.
    pub nodes: Vec<NodeName>,
    /// The key's owner.
    pub owner: AccountName,
    pub mode: KeyMode,
}

/// The permissions of a key on a node: never world-readable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyMode {
    /// 0400.
    OwnerReads,
    /// 0440.
    GroupReads,
    /// 0600.
    OwnerWrites,
    /// 0640.
    OwnerWritesGroupReads,
}

impl KeyMode {
    pub const ALL: [Self; 4] = [
        Self::OwnerReads,
        Self::GroupReads,
        Self::OwnerWrites,
        Self::OwnerWritesGroupReads,
    ];

    pub const fn bits(self) -> u16 {
        match self {
            Self::OwnerReads => 0o400,
            Self::GroupReads => 0o440,
            Self::OwnerWrites => 0o600,
            Self::OwnerWritesGroupReads => 0o640,
        }
    }

    /// Returns the mode as written in recipes.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::OwnerReads => "0400",
            Self::GroupReads => "0440",
            Self::OwnerWrites => "0600",
            Self::OwnerWritesGroupReads => "0640",
        }
    }
}

impl Serialize for KeyMode {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.bits().serialize(to)
    }
}
