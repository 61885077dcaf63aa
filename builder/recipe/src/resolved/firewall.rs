//! The nodes' firewall.

use crate::values::OpenPort;
use ipnet::IpNet;
use serde::Serialize;
use std::net::IpAddr;

/// A node's firewall. Cluster members can always reach both etcd ports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Firewall {
    /// Networks that may reach etcd's client port.
    pub clients: Vec<IpNet>,
    /// Networks that may reach etcd's peer port.
    pub peers: Vec<IpNet>,
    /// Networks that may reach the ssh server.
    pub ssh: Vec<IpNet>,
    /// Ports that are open to all hosts.
    pub open: Vec<OpenPort>,
}

impl Firewall {
    /// Whether a host that is not a member may reach etcd's client port.
    pub fn admits(&self, client: IpAddr) -> bool {
        self.clients.iter().any(|network| network.contains(&client))
    }
}
