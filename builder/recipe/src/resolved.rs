//! The recipe as resolved: complete, checked, every default filled in.
//!
//! What was optional in the file is settled here, what differs per node stands in the
//! [`Node`], and no combination that cannot be built can be read from a file: `load`
//! is the one way in.

mod access;
mod base;
mod bundle;
mod etcd;
mod firewall;
mod image;
mod network;
mod node;
mod part;
mod peers;
mod pki;
mod protection;
mod repository;
mod rights;
mod snapshots;
mod system;
mod updates;
mod warning;

pub use access::{Access, ConsoleAccess, Ssh};
pub use base::BaseSpec;
pub(crate) use base::TIME_ZONES;
pub use bundle::{BondMode, BundleKind, InterfaceBundle};
pub use etcd::{
    Advertised, ConfigStyle, Etcd, EtcdSource, EtcdSourceKind, Listeners, LogLevel, RunMode, Tuning,
};
pub use firewall::Firewall;
pub use image::{
    ArchiveComponent, Board, DiskSize, Firmware, Format, ImageSpec, ModuleSet, NodeImage, Suite,
};
pub use imgbuild_base::KeyKind;
pub use network::{
    Addressing, Extra, ExtraAddressing, Interface, Neighbours, Network, PassphraseSource, Route,
    Wifi, WifiSecurity,
};
pub use node::{MemberNode, Node};
pub use part::{ClusterRole, MemberSettings, Programs};
pub use peers::{PEER_HOSTS, PEER_NAMES, PeerFilter};
pub use pki::{
    ClientPlace, FilePair, KeyMode, LeafPki, NodePki, Pki, PkiAuthority, PkiClient, PkiFiles,
    PkiLayout, PkiServer,
};
pub use protection::{BootKeyFiles, Encryption, SecureBoot};
pub use repository::Repository;
pub use rights::{
    API_SERVER, ClientAccess, EtcdAccess, EtcdUser, HEALTHCHECK, Permission, ROOT, Role,
};
pub use snapshots::{Period, Snapshots, Upload};
pub use system::{
    Account, ContentSource, KernelSettings, Start, System, UnitAction, UnitChange, UserFile,
};
pub use updates::UpdateSettings;
pub use warning::{Warning, majority};

use crate::values::ClusterToken;
use imgbuild_base::ClusterName;
use ipnet::IpNet;
use serde::Serialize;

/// A recipe that can be built.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Recipe {
    pub cluster: Cluster,
    /// What the images are made of, as far as that is the same for every node.
    pub image: ImageSpec,
    /// The CA, and the certificates that belong to no single node.
    pub pki: Pki,
    /// Permissions on the data; without them, every client certificate may do everything.
    pub rights: Option<EtcdAccess>,
    /// Copies of the data that each node makes by itself, if any.
    pub snapshots: Option<Snapshots>,
    /// Releases that nodes fetch by themselves, if any.
    pub updates: Option<UpdateSettings>,
    /// Apt repositories of others than Debian.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repositories: Vec<Repository>,
    /// The network that all nodes' addresses are in.
    pub subnet: IpNet,
    /// The nodes, in the order of the file; at least one, names, host names and addresses
    /// distinct.
    pub nodes: Vec<Node>,
    /// What the user should know though it is not a mistake.
    pub warnings: Vec<Warning>,
}

impl Recipe {
    /// The nodes that are members of the cluster.
    pub fn members(&self) -> impl DoubleEndedIterator<Item = MemberNode<'_>> + Clone {
        self.nodes.iter().filter_map(Node::member)
    }

    /// Whether any node is on a wireless network.
    #[must_use]
    pub fn has_wifi(&self) -> bool {
        self.nodes.iter().any(|node| node.network.wifi.is_some())
    }

    /// Whether nodes copy their snapshots to object storage.
    #[must_use]
    pub fn has_upload(&self) -> bool {
        let mut snapshots = self.snapshots.iter();
        snapshots.any(|snapshots| snapshots.upload.is_some())
    }

    /// Whether any node has a firewall.
    #[must_use]
    pub fn has_firewall(&self) -> bool {
        self.nodes.iter().any(|node| node.firewall.is_some())
    }

    /// Whether some node has an ssh server.
    #[must_use]
    pub fn any_ssh(&self) -> bool {
        self.nodes.iter().any(|node| node.access.ssh.is_some())
    }

    /// Whether some node asks for a password on its console.
    #[must_use]
    pub fn any_login(&self) -> bool {
        let asks = |node: &Node| matches!(node.access.console, ConsoleAccess::Login { .. });
        self.nodes.iter().any(asks)
    }

    /// Whether some node runs etcd in a container.
    #[must_use]
    pub fn any_static_pod(&self) -> bool {
        self.members()
            .any(|node| node.etcd.run == RunMode::StaticPod)
    }

    /// Whether a PC's BIOS starts some node.
    #[must_use]
    pub fn any_bios(&self) -> bool {
        let hybrid = |node: &Node| node.image.firmware == Firmware::Hybrid;
        self.nodes.iter().any(hybrid)
    }

    /// The encryption of the node that needs most packages for it.
    #[must_use]
    pub fn most_encryption(&self) -> Encryption {
        let all = self.nodes.iter().map(|node| node.image.encrypt);
        all.max().unwrap_or_default()
    }

    /// Whether the images hold all kernel modules that a server can need.
    #[must_use]
    pub fn has_all_modules(&self) -> bool {
        let brings = |node: &Node| {
            let System {
                base, files, units, ..
            } = &node.system;
            base.named_packages().next().is_some() || !files.is_empty() || !units.is_empty()
        };
        match self.image.kernel_modules {
            ModuleSet::All => true,
            ModuleSet::Needed => false,
            ModuleSet::Auto => self.nodes.iter().any(brings),
        }
    }

    /// The distinct etcds that nodes run, in the order of the nodes.
    #[must_use]
    pub fn etcd_sources(&self) -> Vec<EtcdSource> {
        let mut sources = Vec::new();
        for (source, _) in self.nodes.iter().filter_map(Node::programs) {
            if !sources.contains(&source) {
                sources.push(source);
            }
        }
        sources
    }

    /// What a client certificate with this common name is good for.
    #[must_use]
    pub fn power_of(&self, common_name: &str) -> ClientAccess<'_> {
        let Some(rights) = &self.rights else {
            return ClientAccess::All;
        };
        let mut users = rights.users.iter();
        match users.find(|user| user.name.as_str() == common_name) {
            Some(user) if user.roles.iter().any(|role| role.as_str() == ROOT) => ClientAccess::All,
            Some(user) => ClientAccess::Roles(&user.roles),
            None if [ROOT, API_SERVER].contains(&common_name) => ClientAccess::All,
            None => ClientAccess::Roles(&[]),
        }
    }

    /// The warnings in sentences; what holds for several nodes is one.
    #[must_use]
    pub fn warned(&self) -> Vec<String> {
        let names: Vec<_> = self.nodes.iter().map(|node| &node.name).collect();
        warning::messages(&self.warnings, &names)
    }

    /// The distinct base layers that nodes have, in the order of the nodes.
    #[must_use]
    pub fn bases(&self) -> Vec<&BaseSpec> {
        let mut bases: Vec<&BaseSpec> = Vec::new();
        for node in &self.nodes {
            if !bases.contains(&&node.system.base) {
                bases.push(&node.system.base);
            }
        }
        bases
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cluster {
    /// Every derived name and key starts from it; also names the secret's file.
    pub name: ClusterName,
    /// etcd's `initial-cluster-token`.
    pub token: ClusterToken,
}
