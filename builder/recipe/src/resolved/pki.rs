//! Certificate settings.

use super::rights::HEALTHCHECK;
use crate::values::{
    AccountRef, PkiFileName, San, SubjectName, UnitName, UserFilePath, VariableName,
};
use imgbuild_base::{HostName, KeyKind, NodeName, TreePath};
use serde::Serialize;

/// The CA and the certificates that are not specific to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Pki {
    pub authority: PkiAuthority,
    /// Settings for the certificate that nodes share and for the administrator's.
    pub leaf: LeafPki,
    /// Additional CAs, with unique names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub authorities: Vec<ServiceAuthority>,
    /// Additional client certificates. Those that differ between nodes have one entry for each.
    pub clients: Vec<PkiClient>,
    /// Certificates for services on nodes. No node has two with the same name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<PkiServer>,
}

impl Pki {
    /// Returns the issuance settings of `authorities`, `clients` and `servers`.
    pub fn extra_leaves(&self) -> impl Iterator<Item = LeafPki> {
        self.clients
            .iter()
            .map(|client| client.leaf)
            .chain(self.servers.iter().map(|server| server.leaf))
            .chain(self.authorities.iter().map(|authority| authority.leaf))
    }

    pub fn service_authority(&self, name: &HostName) -> Option<&ServiceAuthority> {
        self.authorities.iter().find(|known| known.name == *name)
    }

    /// Returns the client certificates that the cluster's CA signs, and that etcd therefore accepts.
    pub fn etcd_clients(&self) -> impl Iterator<Item = &PkiClient> {
        self.clients
            .iter()
            .filter(|client| client.authority.is_none())
    }

    /// Returns the client certificates on `node`, each with its location.
    pub fn clients_of<'a>(
        &'a self,
        node: &'a NodeName,
    ) -> impl Iterator<Item = (&'a PkiClient, &'a CertificatePlacement)> {
        self.clients
            .iter()
            .filter_map(|client| Some((client, client.place.as_ref()?)))
            .filter(move |(_, place)| place.nodes.contains(node))
    }

    /// Returns the additional CAs that have their key on `node`.
    pub fn authorities_of<'a>(
        &'a self,
        node: &'a NodeName,
    ) -> impl Iterator<Item = &'a ServiceAuthority> {
        self.authorities
            .iter()
            .filter(move |authority| authority.place.nodes.contains(node))
    }

    /// Returns the key pairs that the recipe's sections put on `node`.
    pub fn pairs_of<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = NodePair<'a>> {
        let pair = |name, place, leaf, authority: Option<&HostName>, reload| NodePair {
            name,
            place,
            leaf,
            authority: authority.and_then(|name| self.service_authority(name)),
            reload,
        };
        let clients = self.clients_of(node).map(move |(it, place)| {
            pair(
                &it.name,
                place,
                it.leaf,
                it.authority.as_ref(),
                it.reload.as_slice(),
            )
        });
        let servers = self.servers_of(node).map(move |it| {
            pair(
                &it.name,
                &it.place,
                it.leaf,
                it.authority.as_ref(),
                it.reload.as_slice(),
            )
        });
        let authorities = self.authorities_of(node).map(move |it| {
            pair(
                &it.name,
                &it.place,
                it.leaf,
                Some(&it.name),
                it.reload.as_slice(),
            )
        });
        clients.chain(servers).chain(authorities)
    }

    /// Returns the service certificates on `node`.
    pub fn servers_of<'a>(&'a self, node: &'a NodeName) -> impl Iterator<Item = &'a PkiServer> {
        self.servers
            .iter()
            .filter(move |server| server.place.nodes.contains(node))
    }
}

/// The certificate and key of a client, server or additional CA on a node.
#[derive(Clone, Copy, Debug)]
pub struct NodePair<'a> {
    pub name: &'a HostName,
    pub place: &'a CertificatePlacement,
    pub leaf: LeafPki,
    /// The signer, unless it is the cluster's CA.
    pub authority: Option<&'a ServiceAuthority>,
    /// Units to reload when the files change.
    pub reload: &'a [UnitName],
}

impl NodePair<'_> {
    /// Returns the absolute path of the certificate.
    pub fn cert_path(&self) -> String {
        format!("{}/{}.crt", self.place.dir.absolute(), self.name)
    }

    /// Returns the absolute path of the key.
    pub fn key_path(&self) -> String {
        format!("{}/{}.key", self.place.dir.absolute(), self.name)
    }
}

/// An additional CA, which etcd does not trust.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ServiceAuthority {
    /// Used to name the files and derive the key.
    pub name: HostName,
    pub common_name: SubjectName,
    /// Settings for its own certificate.
    pub leaf: LeafPki,
    /// Its directory on all nodes, and the nodes that hold its key.
    pub place: CertificatePlacement,
    /// Units to reload when the files change.
    pub reload: Vec<UnitName>,
}

impl ServiceAuthority {
    /// Returns the name of the file with the certificates to trust: two while the CA is replaced.
    pub fn bundle_name(&self) -> String {
        format!("{}-ca.crt", self.name)
    }

    /// Returns the absolute path of that file on nodes.
    pub fn bundle_path(&self) -> String {
        format!("{}/{}", self.place.dir.absolute(), self.bundle_name())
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
    Derived(DerivedAuthority),
    Own {
        /// The file with the CA certificate and its chain.
        cert: UserFilePath,
        /// The key file, unless it is passed on the command line.
        key: Option<UserFilePath>,
        /// The CA that replaces it. The recipe has that one once it no longer names the files.
        #[serde(skip)]
        successor: DerivedAuthority,
    },
}

impl PkiAuthority {
    /// Returns the settings for the generations that are not the owner's.
    pub const fn derived(&self) -> DerivedAuthority {
        match *self {
            Self::Derived(derived)
            | Self::Own {
                successor: derived, ..
            } => derived,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct DerivedAuthority {
    /// Determined by the cluster's layout.
    pub common_name: &'static str,
    pub key: KeyKind,
    /// Validity of the CA certificate in days.
    pub days: u32,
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
    /// The CA that signs it, unless that is the cluster's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authority: Option<HostName>,
    /// `None` for clients that log in with a password. These always have an organisation.
    pub common_name: Option<SubjectName>,
    pub organisation: Option<SubjectName>,
    /// The node that it belongs to, if each node has its own certificate and key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeName>,
    pub leaf: LeafPki,
    /// Whether to include it in the admin bundle.
    pub admin: bool,
    /// The location on nodes, if any node holds it.
    pub place: Option<CertificatePlacement>,
    /// Units to reload when the files change.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reload: Vec<UnitName>,
}

/// A service certificate, issued separately to each of its nodes with that node's names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PkiServer {
    /// Used to name the files and derive the keys.
    pub name: HostName,
    /// The CA that signs it, unless that is the cluster's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authority: Option<HostName>,
    /// Defaults to the node's name.
    pub common_name: Option<SubjectName>,
    pub organisation: Option<SubjectName>,
    /// Additional SANs, the same on every node.
    pub sans: Vec<San>,
    /// The variables that some of the `sans` come from.
    #[serde(skip)]
    pub variables: Vec<VariableName>,
    pub leaf: LeafPki,
    pub place: CertificatePlacement,
    /// Units to reload when the files change.
    pub reload: Vec<UnitName>,
}

/// The location of a client or server certificate on nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CertificatePlacement {
    pub dir: TreePath,
    /// The nodes that hold it, all of which are defined in the recipe.
    pub nodes: Vec<NodeName>,
    /// The key's owner.
    pub owner: AccountRef,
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
