//! The certificates.

use super::rights::HEALTHCHECK;
use crate::values::{AccountName, BesidePath, PkiFileName, San, SubjectName, UnitName};
use imgbuild_base::{HostName, KeyKind, NodeName, TreePath};
use serde::Serialize;

/// The CA, and the certificates that belong to no single node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Pki {
    pub authority: PkiAuthority,
    /// Of the nodes together that share a certificate, and of the administrator.
    pub leaf: LeafPki,
    /// Further client certificates, names distinct.
    pub clients: Vec<PkiClient>,
    /// Certificates of services on nodes, names distinct.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<PkiServer>,
}

impl Pki {
    /// What the certificates of `clients` and `servers` are issued with.
    pub fn further_leaves(&self) -> impl Iterator<Item = LeafPki> {
        let clients = self.clients.iter().map(|client| client.leaf);
        clients.chain(self.servers.iter().map(|server| server.leaf))
    }

    /// The certificates of services on a node.
    pub fn servers_of<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a PkiServer> {
        let servers = self.servers.iter();
        servers.filter(move |server| server.place.nodes.contains(node))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodePki {
    /// Which files there are, and where.
    pub layout: PkiLayout,
    pub files: PkiFiles,
    /// Whether the node holds `files.apiserver`.
    pub apiserver_client: bool,
    /// What they are issued with; the cluster's where the layout is the shared one.
    pub leaf: LeafPki,
}

impl NodePki {
    /// The files of a Kubernetes API server's certificate, if the node holds one.
    pub fn apiserver_files(&self) -> Option<&FilePair> {
        let files = self.files.apiserver.as_ref();
        files.filter(|_| self.apiserver_client)
    }
}

/// What a certificate is issued with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LeafPki {
    pub key: KeyKind,
    /// Days it is valid; at most the CA's.
    pub days: u32,
    /// Counted up to rotate key and certificate; starts at 1.
    pub generation: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "from")]
pub enum PkiAuthority {
    /// An authority derived from the cluster's secret.
    Derived {
        /// Its common name, which is that of the cluster's layout.
        common_name: &'static str,
        key: KeyKind,
        /// Days its certificate is valid.
        days: u32,
    },
    Own {
        /// Its certificate's file, and those above it.
        cert: BesidePath,
        /// Its key's file, unless it is given by a flag.
        key: Option<BesidePath>,
    },
}

/// Which certificate files a node holds, and where.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "style")]
pub enum PkiLayout {
    /// kubeadm's: separate server, peer, healthcheck-client and apiserver-etcd-client.
    Kubeadm {
        /// `/etc/kubernetes/pki` unless the recipe says otherwise.
        dir: TreePath,
    },
    /// One pair, `kubernetes.pem` and `kubernetes-key.pem`, next to `ca.pem`, for server and peer,
    /// with the names and addresses of every node that has this layout.
    Shared {
        /// `/etc/etcd` unless the recipe says otherwise.
        dir: TreePath,
    },
}

impl PkiLayout {
    /// The directory of the certificates.
    #[must_use]
    pub const fn dir(&self) -> &TreePath {
        match self {
            Self::Kubeadm { dir } | Self::Shared { dir } => dir,
        }
    }

    /// The common name of the certificate with which a node that is not a member uses the cluster.
    #[must_use]
    pub const fn client_name(&self) -> &'static str {
        match self {
            Self::Kubeadm { .. } => HEALTHCHECK,
            Self::Shared { .. } => "kubernetes",
        }
    }
}

/// The names of the certificate files below their directory. In the shared layout the three
/// pairs are one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiFiles {
    pub ca: PkiFileName,
    /// etcd's server certificate, for clients.
    pub server: FilePair,
    /// etcd's peer certificate, for other members.
    pub peer: FilePair,
    pub healthcheck: FilePair,
    /// What a Kubernetes API server shows; none in the shared layout.
    pub apiserver: Option<FilePair>,
}

/// A certificate's file and its key's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FilePair {
    pub cert: PkiFileName,
    pub key: PkiFileName,
}

/// An additional client certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiClient {
    /// Names its files and its key.
    pub name: HostName,
    pub common_name: SubjectName,
    pub organisation: Option<SubjectName>,
    pub leaf: LeafPki,
    /// Whether to put it into the admin bundle.
    pub admin: bool,
    /// Where nodes have it, if any do.
    pub place: Option<ClientPlace>,
}

/// A certificate of a service, which each of its nodes has for its own names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiServer {
    /// Names its files and its keys.
    pub name: HostName,
    /// The node's name, where there is none.
    pub common_name: Option<SubjectName>,
    pub organisation: Option<SubjectName>,
    /// Additional names, the same on every node.
    pub sans: Vec<San>,
    pub leaf: LeafPki,
    pub place: ClientPlace,
    /// What reads the files again once they are others.
    pub reload: Vec<UnitName>,
}

/// Where nodes have a certificate of a client or a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientPlace {
    pub dir: TreePath,
    /// The nodes, all of the recipe's.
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

    #[must_use]
    pub const fn bits(self) -> u16 {
        match self {
            Self::OwnerReads => 0o400,
            Self::GroupReads => 0o440,
            Self::OwnerWrites => 0o600,
            Self::OwnerWritesGroupReads => 0o640,
        }
    }

    /// As recipes write it.
    #[must_use]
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
