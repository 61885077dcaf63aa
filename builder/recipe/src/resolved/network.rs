//! How a node is connected.

use super::bundle::InterfaceBundle;
use crate::values::{
    Country, DomainName, EnvName, HostPath, HostsEntry, InterfaceName, MacAddress, Mtu, San, Ssid,
    VlanId,
};
use ipnet::IpNet;
use serde::Serialize;
use std::net::IpAddr;

/// How a node is connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Network {
    /// The interface with the node's address, or under its VLAN.
    pub interface: InterfaceName,
    /// The card's own address, when the interface is found by it and not by its name.
    pub mac: Option<MacAddress>,
    /// The VLAN of the interface that the node's address is on.
    pub vlan: Option<VlanId>,
    /// The largest packet; where there is none, DHCP or the card says it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mtu: Option<Mtu>,
    pub addressing: Addressing,
    /// Further addresses of the same interface, outside the cluster's subnet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<IpNet>,
    /// Whether the interface listens to routers' advertisements; unless the recipe says it, only with DHCP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept_ra: Option<bool>,
    /// How the other nodes are reached, where the address is static.
    #[serde(skip_serializing_if = "Neighbours::is_usual")]
    pub neighbours: Neighbours,
    /// Name servers, in order. With DHCP they replace what it says.
    pub dns: Vec<IpAddr>,
    /// Domains in which short names are looked up, in order.
    pub search: Vec<DomainName>,
    /// Time servers, names or addresses. Empty: those systemd-timesyncd was built with.
    pub ntp: Vec<San>,
    /// The domain that makes the nodes' names full ones.
    pub domain: Option<DomainName>,
    /// Additional lines of `/etc/hosts`.
    pub hosts: Vec<HostsEntry>,
    /// Ways to other networks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<Route>,
    /// Bonds and bridges, names distinct.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bundles: Vec<InterfaceBundle>,
    /// Additional interfaces; no two entries are of one interface and VLAN.
    pub extra: Vec<Extra>,
    /// The wireless network that one of the interfaces is on.
    pub wifi: Option<Wifi>,
}

impl Network {
    /// What passes packets on to the other nodes, where the network is routed: the gateway, or else
    /// the subnet's first address, which is the router's in the clouds that do so. `None` with DHCP,
    /// whose server says it, and in a subnet of one address.
    #[must_use]
    pub fn router(&self, subnet: &IpNet) -> Option<IpAddr> {
        let Addressing::Static { gateway } = self.addressing else {
            return None;
        };
        let hosts = subnet.max_prefix_len() - subnet.prefix_len() > 1;
        let first = || match subnet.network() {
            IpAddr::V4(net) => IpAddr::from(std::net::Ipv4Addr::from_bits(net.to_bits() | 1)),
            IpAddr::V6(net) => IpAddr::from(std::net::Ipv6Addr::from_bits(net.to_bits() | 1)),
        };
        hosts.then(|| gateway.unwrap_or_else(first))
    }

    /// Whether the interface with the node's address speaks IPv6, too.
    #[must_use]
    pub fn has_ipv6(&self, address: IpAddr) -> bool {
        address.is_ipv6()
            || self.addressing == Addressing::Dhcp
            || self.accept_ra == Some(true)
            || self.addresses.iter().any(|own| own.addr().is_ipv6())
    }

    /// The interface that has a router on its link; none, where it is in no network that is known.
    #[must_use]
    pub fn way_to(&self, router: IpAddr, subnet: &IpNet) -> Option<Interface<'_>> {
        let link_local = matches!(router, IpAddr::V6(six) if six.is_unicast_link_local());
        let is_gateway = self.addressing
            == Addressing::Static {
                gateway: Some(router),
            };
        let in_one = |networks: &[IpNet]| networks.iter().any(|net| net.contains(&router));
        if link_local || is_gateway || in_one(&[*subnet]) || in_one(&self.addresses) {
            return Some(Interface::Own);
        }
        let has_it = |extra: &&Extra| in_one(extra.networks());
        self.extra.iter().find(has_it).map(Interface::Extra)
    }
}

/// One of a node's interfaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interface<'a> {
    /// The one with the node's address.
    Own,
    Extra(&'a Extra),
}

/// A way to another network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Route {
    pub destination: IpNet,
    /// The router, of the same family.
    pub gateway: IpAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metric: Option<u32>,
}

/// Where an interface's address comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "mode")]
pub enum Addressing {
    /// It is set from the recipe.
    Static {
        /// The way out of the subnet, if there is one.
        gateway: Option<IpAddr>,
    },
    /// A DHCP server hands out the very address of the recipe (a reservation).
    Dhcp,
}

/// How a node with a static address reaches the others of its subnet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Neighbours {
    /// Directly, but through the router in clouds that are known to want it.
    #[default]
    Recognized,
    /// Always directly: they answer on the same link.
    Direct,
    /// Always through the router: nothing else answers.
    Routed,
}

impl Neighbours {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
    fn is_usual(&self) -> bool {
        *self == Self::default()
    }
}

/// An additional interface, or a VLAN of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Extra {
    pub interface: InterfaceName,
    /// The card's own address, when the interface is found by it.
    pub mac: Option<MacAddress>,
    pub vlan: Option<VlanId>,
    /// The largest packet; where there is none, DHCP or the card says it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mtu: Option<Mtu>,
    pub addressing: ExtraAddressing,
}

impl Extra {
    /// Its addresses with their networks, as far as the recipe has them.
    #[must_use]
    pub fn networks(&self) -> &[IpNet] {
        match &self.addressing {
            ExtraAddressing::Static { addresses, .. } => addresses,
            ExtraAddressing::Dhcp { .. } => &[],
        }
    }
}

/// Where an additional interface's addresses come from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "mode")]
pub enum ExtraAddressing {
    /// They are set from the recipe.
    Static {
        /// The addresses, at least one, each with its network's prefix length.
        addresses: Vec<IpNet>,
        /// A router for a default route behind the cluster's.
        gateway: Option<IpAddr>,
    },
    /// A DHCP server hands one out.
    Dhcp {
        /// Whether the server's router is taken, behind the cluster's.
        default_route: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Wifi {
    pub interface: InterfaceName,
    pub country: Country,
    pub ssid: Ssid,
    /// Where the passphrase is when images are built.
    pub passphrase: PassphraseSource,
    pub security: WifiSecurity,
    /// Whether it does not announce its name.
    pub hidden: bool,
}

/// Where the passphrase of a wireless network is when images are built.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PassphraseSource {
    File(HostPath),
    /// In an environment variable.
    Environment(EnvName),
}

/// How a wireless network is secured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum WifiSecurity {
    /// WPA2-Personal.
    Wpa2,
    /// WPA3-Personal where both sides can, else WPA2.
    Wpa2Wpa3,
    /// WPA3-Personal (SAE).
    Wpa3,
}

impl WifiSecurity {
    pub const ALL: [Self; 3] = [Self::Wpa2, Self::Wpa2Wpa3, Self::Wpa3];

    /// The word as recipes write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Wpa2 => "wpa2",
            Self::Wpa2Wpa3 => "wpa2-wpa3",
            Self::Wpa3 => "wpa3",
        }
    }
}
