//! What several nodes need together. The nodes of one machine share their packages and modules, so
//! each of them gets what any of them needs.

use super::access::ConsoleAccess;
use super::artifact::Artifact;
use super::base::BaseSpec;
use super::etcd::{EtcdSource, RunMode};
use super::image::{Firmware, ModuleSet};
use super::node::Node;
use super::protection::Encryption;

/// Some of a recipe's nodes, in source order.
#[derive(Clone, Debug)]
pub struct NodeGroup<'a> {
    pub nodes: Vec<&'a Node>,
    pub(super) modules: ModuleSet,
}

impl<'a> NodeGroup<'a> {
    pub fn has_wifi(&self) -> bool {
        self.nodes.iter().any(|node| node.network.wifi.is_some())
    }

    pub fn has_firewall(&self) -> bool {
        self.nodes.iter().any(|node| node.firewall.is_some())
    }

    pub fn any_ssh(&self) -> bool {
        self.nodes.iter().any(|node| node.access.ssh.is_some())
    }

    /// Whether any node has a password login on its console.
    pub fn any_login(&self) -> bool {
        let asks = |node: &&Node| matches!(node.access.console, ConsoleAccess::Login { .. });
        self.nodes.iter().any(asks)
    }

    /// Whether any node runs etcd in a container.
    pub fn any_static_pod(&self) -> bool {
        let mut members = self.nodes.iter().filter_map(|node| node.member());
        members.any(|node| node.etcd.run == RunMode::StaticPod)
    }

    /// Whether any node supports booting from a PC BIOS.
    pub fn any_bios(&self) -> bool {
        let hybrid = |node: &&Node| node.image.firmware == Firmware::Hybrid;
        self.nodes.iter().any(hybrid)
    }

    /// Returns the encryption mode in use that needs the most packages.
    pub fn max_encryption(&self) -> Encryption {
        let modes = self.nodes.iter().map(|node| node.image.encrypt);
        modes.max().unwrap_or_default()
    }

    /// Whether the images include all kernel modules that a server might need.
    pub fn has_all_modules(&self) -> bool {
        let may_need = |node: &&Node| node.system.may_need_modules();
        match self.modules {
            ModuleSet::All => true,
            ModuleSet::Needed => false,
            ModuleSet::Auto => self.nodes.iter().any(may_need),
        }
    }

    pub fn etcd_sources(&self) -> Vec<EtcdSource> {
        let programs = self.nodes.iter().filter_map(|node| node.etcd_binaries());
        dedup_in_order(programs.map(|(source, _)| source))
    }

    pub fn artifacts(&self) -> Vec<&'a Artifact> {
        dedup_in_order(self.nodes.iter().flat_map(|&node| &node.system.artifacts))
    }

    pub fn bases(&self) -> Vec<&'a BaseSpec> {
        dedup_in_order(self.nodes.iter().map(|&node| &node.system.base))
    }
}

/// Keeps the first of equal items.
pub(super) fn dedup_in_order<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut kept = Vec::new();
    for item in items {
        if !kept.contains(&item) {
            kept.push(item);
        }
    }
    kept
}
