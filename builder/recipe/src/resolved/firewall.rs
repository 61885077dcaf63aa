//! The nodes' firewall.

use crate::values::{OpenPort, TrafficEnd};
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
    /// Whether containers and virtual machines on the node can use the network.
    pub containers: bool,
    /// Additional traffic to the node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub input: Vec<FirewallRule>,
    /// Traffic that the node routes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub forward: Vec<FirewallRule>,
}

/// Traffic that is allowed. An empty list does not restrict it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FirewallRule {
    pub from: Vec<TrafficEnd>,
    pub to: Vec<TrafficEnd>,
    pub ports: Vec<OpenPort>,
    /// Whether it leaves with the node's address as its source. Only for forwarded traffic.
    pub masquerade: bool,
}

impl Firewall {
    /// Whether a host that is not a member may reach etcd's client port.
    pub fn admits(&self, client: IpAddr) -> bool {
        self.clients.iter().any(|network| network.contains(&client))
    }
}
