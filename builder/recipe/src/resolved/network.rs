//! Node network settings.

use super::bundle::InterfaceBundle;
use crate::values::{
    Country, DomainName, EnvName, HostPath, HostsEntry, InterfaceName, MacAddress, Mtu, San, Ssid,
    VlanId, link_name,
};
use ipnet::IpNet;
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A node's network configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Network {
    /// The interface that carries the node's address, or the parent of its VLAN.
    pub interface: InterfaceName,
    /// The MAC address, if the interface is matched by it instead of by name.
    pub mac: Option<MacAddress>,
    /// The VLAN that carries the node's address.
    pub vlan: Option<VlanId>,
    /// If `None`, DHCP or the network card determines the MTU.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mtu: Option<Mtu>,
    pub addressing: Addressing,
    /// Additional addresses on the same interface, outside the cluster's subnet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<IpNet>,
    /// Whether the interface accepts router advertisements. If `None`, it does so only with DHCP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept_ra: Option<bool>,
    /// The way to reach other nodes when the address is static.
    #[serde(skip_serializing_if = "Neighbours::is_default")]
    pub neighbours: Neighbours,
    /// Name servers, in order. They override those from DHCP.
    pub dns: Vec<IpAddr>,
    /// DNS search domains, in order.
    pub search: Vec<DomainName>,
    /// Time server names or addresses. If empty, systemd-timesyncd uses its built-in defaults.
    pub ntp: Vec<San>,
    /// The domain of the nodes' fully qualified names.
    pub domain: Option<DomainName>,
    /// Additional lines of `/etc/hosts`.
    pub hosts: Vec<HostsEntry>,
    /// Static routes to other networks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<Route>,
    /// The MAC addresses in `[[node.network.card]]`, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub cards: BTreeMap<InterfaceName, MacAddress>,
    /// Bonds and bridges, with unique names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bundles: Vec<InterfaceBundle>,
    /// Additional interfaces. Each combination of interface and VLAN is unique.
    pub extra: Vec<ExtraInterface>,
    /// The wireless network, if one of the interfaces uses it.
    pub wifi: Option<Wifi>,
}

impl Network {
    /// Returns the router to the other nodes in a routed network: the gateway if set, otherwise the
    /// subnet's first address, which such clouds use for the router. `None` with DHCP, which
    /// provides the routes, and for a single-address subnet.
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

    /// Returns all cards that the recipe selects by MAC address, by the name that they get.
    pub fn named_cards(&self) -> BTreeMap<&InterfaceName, MacAddress> {
        let extras = self.extra.iter().map(|extra| (&extra.interface, extra.mac));
        let links = extras.chain([(&self.interface, self.mac)]);
        (links.filter_map(|(name, mac)| Some((name, mac?))))
            .chain(self.cards.iter().map(|(name, mac)| (name, *mac)))
            .collect()
    }

    /// Returns the cards in a bond or bridge, in the recipe's order, or else the interface itself.
    pub fn cards_of<'a>(&'a self, interface: &'a InterfaceName) -> Vec<&'a InterfaceName> {
        match self.bundles.iter().find(|it| it.name == *interface) {
            Some(bundle) => (bundle.interfaces.iter())
                .flat_map(|it| self.cards_of(it))
                .collect(),
            None => vec![interface],
        }
    }

    /// Returns the MAC address for a virtual machine's only card, if the recipe expects one.
    pub fn first_mac(&self) -> Option<MacAddress> {
        let first = *self.cards_of(&self.interface).first()?;
        self.named_cards().get(first).copied()
    }

    /// Returns the node's own interface, followed by the additional ones.
    pub fn interfaces(&self) -> impl Iterator<Item = Interface<'_>> {
        std::iter::once(Interface::Own).chain(self.extra.iter().map(Interface::Extra))
    }

    /// Returns an interface's name, including its VLAN.
    pub fn name_of(&self, interface: Interface<'_>) -> String {
        match interface {
            Interface::Own => link_name(&self.interface, self.vlan),
            Interface::Extra(extra) => link_name(&extra.interface, extra.vlan),
        }
    }
}

/// One of a node's interfaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interface<'a> {
    /// The interface that carries the node's address.
    Own,
    Extra(&'a ExtraInterface),
}

/// A static route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Route {
    pub destination: IpNet,
    /// The router, in the same address family as `destination`.
    pub gateway: IpAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metric: Option<u32>,
    /// If `None`, the gateway determines the interface.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interface: Option<InterfaceName>,
}

impl Route {
    /// Whether the gateway's address is valid on every interface.
    pub const fn has_link_local_gateway(&self) -> bool {
        matches!(self.gateway, IpAddr::V6(gateway) if gateway.is_unicast_link_local())
    }
}

/// The source of an interface's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "mode")]
pub enum Addressing {
    /// The address from the recipe is configured statically.
    Static {
        /// The default gateway, if any.
        gateway: Option<IpAddr>,
    },
    /// A DHCP server assigns the recipe's address through a reservation.
    Dhcp,
}

/// The way that a node with a static address reaches other nodes in its subnet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Neighbours {
    /// Directly, except in clouds that are known to require the router.
    #[default]
    Recognized,
    /// Always directly, on the same link.
    Direct,
    /// Always through the router, the only host reachable on the link.
    Routed,
}

impl Neighbours {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// An additional interface or VLAN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExtraInterface {
    pub interface: InterfaceName,
    /// The MAC address, if the interface is matched by it.
    pub mac: Option<MacAddress>,
    pub vlan: Option<VlanId>,
    /// If `None`, DHCP or the network card determines the MTU.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mtu: Option<Mtu>,
    pub addressing: ExtraAddressing,
}

impl ExtraInterface {
    /// Returns the static addresses with their prefix lengths. Empty with DHCP.
    pub fn networks(&self) -> &[IpNet] {
        match &self.addressing {
            ExtraAddressing::Static { addresses, .. } => addresses,
            ExtraAddressing::Dhcp { .. } => &[],
        }
    }
}

/// The source of an additional interface's addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "mode")]
pub enum ExtraAddressing {
    /// The addresses from the recipe are configured statically.
    Static {
        /// At least one address, each with its prefix length.
        addresses: Vec<IpNet>,
        /// The gateway for a default route with lower priority than the cluster's.
        gateway: Option<IpAddr>,
    },
    /// A DHCP server assigns the address.
    Dhcp {
        /// Whether to use the DHCP gateway, with lower priority than the cluster's.
        default_route: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Wifi {
    pub interface: InterfaceName,
    pub country: Country,
    pub ssid: Ssid,
    /// The source of the passphrase at build time.
    pub passphrase: PassphraseSource,
    pub security: WifiSecurity,
    /// Whether the network hides its SSID.
    pub hidden: bool,
}

/// The source of a Wi-Fi passphrase at build time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PassphraseSource {
    File(HostPath),
    /// An environment variable.
    Environment(EnvName),
}

/// The security protocol of a wireless network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum WifiSecurity {
    /// WPA2-Personal.
    Wpa2,
    /// WPA3-Personal if both sides support it, otherwise WPA2.
    Wpa2Wpa3,
    /// WPA3-Personal (SAE).
    Wpa3,
}

impl WifiSecurity {
    pub const ALL: [Self; 3] = [Self::Wpa2, Self::Wpa2Wpa3, Self::Wpa3];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}
