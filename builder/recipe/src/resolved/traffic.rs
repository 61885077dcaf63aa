//! Resolves the sources and destinations of firewall rules to interfaces and networks.

use super::Recipe;
use crate::values::TrafficEnd;
use ipnet::IpNet;

/// One side of a firewall rule. Traffic matches if it matches any interface or any network.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrafficMatch {
    /// Interface names, which may end with `*`.
    pub interfaces: Vec<String>,
    pub networks: Vec<IpNet>,
}

impl TrafficMatch {
    /// Whether this side is unrestricted.
    pub const fn is_any(&self) -> bool {
        self.interfaces.is_empty() && self.networks.is_empty()
    }

    /// Whether an IPv4 packet can match.
    pub fn has_ipv4(&self) -> bool {
        self.matches_family(|network| network.addr().is_ipv4())
    }

    /// Whether an IPv6 packet can match.
    pub fn has_ipv6(&self) -> bool {
        self.matches_family(|network| network.addr().is_ipv6())
    }

    fn matches_family(&self, family: fn(&IpNet) -> bool) -> bool {
        self.is_any() || !self.interfaces.is_empty() || self.networks.iter().any(family)
    }
}

impl Recipe {
    /// Resolves one side of a firewall rule.
    pub fn resolve_traffic(&self, ends: &[TrafficEnd]) -> TrafficMatch {
        let mut found = TrafficMatch::default();
        for end in ends {
            let mut nodes = self.nodes.iter();
            match end {
                TrafficEnd::Nodes => found
                    .networks
                    .extend(nodes.map(|node| IpNet::from(node.address))),
                TrafficEnd::Subnet => found.networks.extend(self.subnet),
                TrafficEnd::Network(network) => found.networks.push(*network),
                TrafficEnd::Name(name) => {
                    match nodes.find(|node| node.name.as_str() == name.as_str()) {
                        Some(node) => found.networks.push(node.address.into()),
                        None => found.interfaces.push(end.to_string()),
                    }
                }
                TrafficEnd::Prefix(_) => found.interfaces.push(end.to_string()),
            }
        }
        found
    }
}
