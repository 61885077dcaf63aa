//! One machine of the cluster.

use super::access::Access;
use super::etcd::{Advertised, Etcd, EtcdSource, Tuning};
use super::firewall::Firewall;
use super::image::NodeImage;
use super::network::Network;
use super::part::{ClusterRole, MemberSettings};
use super::pki::{FilePair, NodePki, PkiLayout};
use super::system::System;
use crate::values::{CheckCommand, San};
use imgbuild_base::{HostName, NodeName, TreePath};
use serde::Serialize;
use std::net::{IpAddr, SocketAddr};
use std::ops::Deref;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Node {
    /// etcd's member name; keys derive from it.
    pub name: NodeName,
    pub hostname: HostName,
    /// Its address, in the recipe's subnet.
    pub address: IpAddr,
    pub image: NodeImage,
    /// How that address is set up.
    pub network: Network,
    /// Which hosts may reach its ports; without one, all may.
    pub firewall: Option<Firewall>,
    /// What it has to do with etcd.
    #[serde(flatten)]
    pub part: ClusterRole,
    pub pki: NodePki,
    /// Additional names of its certificates: the cluster's, then its own.
    pub extra_sans: Vec<San>,
    pub access: Access,
    /// What its operating system has beyond the base.
    pub system: System,
    /// What must succeed before it keeps another system.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckCommand>,
}

impl Node {
    /// Its names: the member's, and the host's where it is another.
    pub fn names(&self) -> impl Iterator<Item = &HostName> {
        let own = Some(&self.hostname).filter(|hostname| *hostname != self.name.host());
        std::iter::once(self.name.host()).chain(own)
    }

    /// `https://ADDRESS:PORT`, with brackets where IPv6 needs them (RFC 3986 3.2.2).
    #[must_use]
    pub fn https(&self, port: u16) -> String {
        format!("https://{}", SocketAddr::new(self.address, port))
    }

    /// The node as a member of the cluster, if it is one.
    #[must_use]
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

    /// Where its etcd programs come from and where they are, if it has them.
    #[must_use]
    pub fn programs(&self) -> Option<(EtcdSource, &TreePath)> {
        match &self.part {
            ClusterRole::Member(member) => Some((member.etcd.source, &member.etcd.bin_dir)),
            ClusterRole::Client { etcd } => Some((etcd.source, &etcd.bin_dir)),
            ClusterRole::None {} => None,
        }
    }

    /// The certificates with keys that its layout gives it.
    #[must_use]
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

/// A node that is a member, with what only members have.
#[derive(Clone, Copy, Debug)]
pub struct MemberNode<'a> {
    pub node: &'a Node,
    pub etcd: &'a Etcd,
    pub tuning: &'a Tuning,
    pub advertised: &'a Advertised,
}

impl Deref for MemberNode<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.node
    }
}
