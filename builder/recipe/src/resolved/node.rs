//! A single machine in the cluster.

use super::access::Access;
use super::etcd::{AdvertisedUrls, Etcd, EtcdSource, Tuning};
use super::firewall::Firewall;
use super::image::NodeImage;
use super::machine::Machine;
use super::network::Network;
use super::part::{ClusterRole, MemberSettings};
use super::pki::{FilePair, NodePki, PkiLayout};
use super::system::System;
use super::updates::RestartHook;
use crate::values::{CheckCommand, DiskId, San};
use imgbuild_base::{HostName, NodeName, TreePath};
use ipnet::IpNet;
use serde::Serialize;
use std::net::{IpAddr, SocketAddr};
use std::ops::Deref;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Node {
    /// The etcd member name. Keys are derived from it.
    pub name: NodeName,
    pub hostname: HostName,
    pub address: IpAddr,
    /// The network of `address`. It is the cluster's subnet if the recipe has one.
    pub subnet: IpNet,
    pub image: NodeImage,
    pub network: Network,
    /// If `None`, all hosts can reach the node's ports.
    pub firewall: Option<Firewall>,
    /// The node's role in the etcd cluster.
    #[serde(flatten)]
    pub part: ClusterRole,
    pub pki: NodePki,
    /// Additional SANs for the node's certificates: the cluster's, then its own.
    pub extra_sans: Vec<San>,
    pub access: Access,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub install_disk: Option<DiskId>,
    /// Customizations of the operating system.
    pub system: System,
    /// Checks that must pass before the node keeps a new system.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckCommand>,
    #[serde(skip_serializing_if = "RestartHook::is_empty")]
    pub before_restart: RestartHook,
    #[serde(skip_serializing_if = "RestartHook::is_empty")]
    pub after_restart: RestartHook,
}

impl Node {
    /// Returns its checks, and the commands that run before and after a restart.
    pub fn commands(&self) -> impl Iterator<Item = &CheckCommand> {
        let hooks = [&self.before_restart, &self.after_restart];
        (self.checks.iter()).chain(hooks.into_iter().flat_map(|hook| &hook.commands))
    }

    pub const fn machine(&self) -> Machine {
        self.image.machine
    }

    /// Returns the member name, followed by the host name if it differs.
    pub fn names(&self) -> impl Iterator<Item = &HostName> {
        let own = Some(&self.hostname).filter(|hostname| *hostname != self.name.host());
        std::iter::once(self.name.host()).chain(own)
    }

    /// Returns `https://ADDRESS:PORT`, with brackets around an IPv6 address (RFC 3986, section
    /// 3.2.2).
    pub fn https_url(&self, port: u16) -> String {
        format!("https://{}", SocketAddr::new(self.address, port))
    }

    /// Returns the node as a cluster member, if it is one.
    pub fn member(&self) -> Option<MemberNode<'_>> {
        let ClusterRole::Member(member) = &self.part else {
            return None;
        };
        let MemberSettings {
            etcd,
            tuning,
            advertised,
        } = &**member;
        Some(MemberNode {
            node: self,
            etcd,
            tuning,
            advertised,
        })
    }

    /// Returns the source and directory of the node's etcd binaries, if it has any.
    pub fn etcd_binaries(&self) -> Option<(EtcdSource, &TreePath)> {
        match &self.part {
            ClusterRole::Member(member) => Some((member.etcd.source, &member.etcd.bin_dir)),
            ClusterRole::Client { etcd } => Some((etcd.source, &etcd.bin_dir)),
            ClusterRole::None {} => None,
        }
    }

    /// Returns the certificate and key pairs that the node holds in its layout.
    pub fn certificates(&self) -> Vec<&FilePair> {
        let files = &self.pki.files;
        match (&self.part, &self.pki.layout) {
            (ClusterRole::None {}, _) => Vec::new(),
            (_, PkiLayout::Shared { .. }) => vec![&files.server],
            (ClusterRole::Member(_), PkiLayout::Kubeadm { .. }) => {
                let own = [&files.server, &files.peer, &files.healthcheck];
                own.into_iter().chain(self.pki.apiserver_files()).collect()
            }
            (ClusterRole::Client { .. }, PkiLayout::Kubeadm { .. }) => {
                let own = std::iter::once(&files.healthcheck);
                own.chain(self.pki.apiserver_files()).collect()
            }
        }
    }
}

/// A member node together with its etcd settings.
#[derive(Clone, Copy, Debug)]
pub struct MemberNode<'a> {
    pub node: &'a Node,
    pub etcd: &'a Etcd,
    pub tuning: &'a Tuning,
    pub advertised: &'a AdvertisedUrls,
}

impl Deref for MemberNode<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.node
    }
}
