//! Assigns a node's routes to its interfaces.

use super::network::{Addressing, ExtraAddressing, Interface, Route};
use super::node::Node;
use ipnet::IpNet;

impl Node {
    /// Returns the interface of a route, or `None` if the named one does not exist or none can
    /// reach the gateway.
    pub fn interface_for(&self, route: &Route) -> Option<Interface<'_>> {
        let network = &self.network;
        if let Some(name) = &route.interface {
            return network
                .interfaces()
                .find(|interface| network.name_of(*interface) == name.as_str());
        }
        if route.has_link_local_gateway() {
            return Some(match self.ipv6_interfaces()[..] {
                [only] => only,
                _ => Interface::Own,
            });
        }
        let gateway = Some(route.gateway);
        let is_in = |networks: &[IpNet]| networks.iter().any(|net| net.contains(&route.gateway));
        network.interfaces().find(|interface| match interface {
            Interface::Own => {
                network.addressing == Addressing::Static { gateway }
                    || is_in(&[self.subnet])
                    || is_in(&network.addresses)
            }
            Interface::Extra(extra) => is_in(extra.networks()),
        })
    }

    /// Returns the interfaces that have an IPv6 address, or may get one from the network.
    pub(crate) fn ipv6_interfaces(&self) -> Vec<Interface<'_>> {
        let network = &self.network;
        let any_ipv6 = |networks: &[IpNet]| networks.iter().any(|net| net.addr().is_ipv6());
        network
            .interfaces()
            .filter(|interface| match interface {
                Interface::Own => {
                    self.address.is_ipv6()
                        || network.addressing == Addressing::Dhcp
                        || network.accept_ra == Some(true)
                        || any_ipv6(&network.addresses)
                }
                Interface::Extra(extra) => match &extra.addressing {
                    ExtraAddressing::Static { addresses, .. } => any_ipv6(addresses),
                    ExtraAddressing::Dhcp { .. } => true,
                },
            })
            .collect()
    }

    /// Whether the interface that carries the node's address needs IPv6, for addresses or routes.
    pub fn has_ipv6(&self) -> bool {
        self.ipv6_interfaces().contains(&Interface::Own)
            || self.network.routes.iter().any(|route| {
                route.gateway.is_ipv6() && self.interface_for(route) == Some(Interface::Own)
            })
    }
}
