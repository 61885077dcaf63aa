//! Network value types: MAC addresses, VLANs, domain names and interface addresses.

use super::{
    InterfaceName, San, ValueError, ip_address, is_mapped, serialize_as_text, value_error,
};
use ipnet::IpNet;
use serde::Serialize;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

serialize_as_text!(MacAddress, DomainName, HostsEntry);

/// A unicast MAC address (EUI-48).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MacAddress([u8; 6]);

impl MacAddress {
    /// Returns the bytes in transmission order.
    pub const fn octets(self) -> [u8; 6] {
        self.0
    }
}

impl fmt::Display for MacAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, e, g] = self.0;
        write!(f, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{g:02x}")
    }
}

impl FromStr for MacAddress {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let bad = || {
            value_error(
                text,
                "a MAC address: expected six pairs of hexadecimal digits separated by ':', with an even \
                 first pair",
            )
        };
        let mut octets = [0; 6];
        let mut parts = text.split(':');
        for octet in &mut octets {
            let part = parts
                .next()
                .filter(|part| part.len() == 2)
                .ok_or_else(bad)?;
            if !part.bytes().all(|byte| byte.is_ascii_hexdigit()) {
                return Err(bad());
            }
            *octet = u8::from_str_radix(part, 16).map_err(|_| bad())?;
        }
        // The lowest bit of the first byte marks a multicast address (IEEE 802).
        if parts.next().is_some() || octets[0] & 1 == 1 || octets == [0; 6] {
            return Err(bad());
        }
        Ok(Self(octets))
    }
}

/// A VLAN ID (IEEE 802.1Q), from 1 to 4094.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, derive_more::Display,
)]
#[serde(transparent)]
pub struct VlanId(u16);

impl VlanId {
    pub const fn get(self) -> u16 {
        self.0
    }
}

/// Returns the Linux name of an interface or of a VLAN on it.
pub fn link_name(interface: &InterfaceName, vlan: Option<VlanId>) -> String {
    match vlan {
        None => interface.to_string(),
        Some(vlan) => format!("{interface}.{vlan}"),
    }
}

impl TryFrom<u64> for VlanId {
    type Error = ValueError;

    fn try_from(number: u64) -> Result<Self, ValueError> {
        u16::try_from(number)
            .ok()
            .filter(|number| (1..=4094).contains(number))
            .map(Self)
            .ok_or_else(|| value_error(&number.to_string(), "a VLAN ID: expected 1 to 4094"))
    }
}

/// An MTU in bytes, from 576 to 9216. The lower bound is the IPv4 minimum (RFC 791, section 3.2),
/// and the upper bound is the most that switches support.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, derive_more::Display,
)]
#[serde(transparent)]
pub struct Mtu(u16);

impl Mtu {
    /// The Ethernet default.
    pub const ETHERNET: Self = Self(1500);

    /// Returns the size in bytes.
    pub const fn get(self) -> u16 {
        self.0
    }

    /// Whether the MTU is large enough for IPv6 (RFC 8200, section 5).
    pub const fn fits_ipv6(self) -> bool {
        self.0 >= 1280
    }
}

impl TryFrom<u64> for Mtu {
    type Error = ValueError;

    fn try_from(number: u64) -> Result<Self, ValueError> {
        u16::try_from(number)
            .ok()
            .filter(|number| (576..=9216).contains(number))
            .map(Self)
            .ok_or_else(|| value_error(&number.to_string(), "an MTU: expected 576 to 9216"))
    }
}

/// A lowercase domain name of one or more dot-separated labels.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct DomainName(String);

impl DomainName {
    /// Returns the name, without a trailing dot.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for DomainName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.parse() {
            // Leave space for a host name in front (RFC 1035, section 2.3.4: 255 bytes in total).
            Ok(San::Dns(name)) if name.len() <= 180 => Ok(Self(name)),
            _ => Err(value_error(
                text,
                "a domain in lower case, such as example.org",
            )),
        }
    }
}

/// A line of `/etc/hosts` (hosts(5)): an address and its names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HostsEntry {
    address: IpAddr,
    names: Vec<DomainName>,
}

impl HostsEntry {
    pub const fn address(&self) -> IpAddr {
        self.address
    }

    /// Returns the names, canonical name first. There is at least one.
    pub fn names(&self) -> &[DomainName] {
        &self.names
    }
}

impl fmt::Display for HostsEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.address)?;
        self.names.iter().try_for_each(|name| write!(f, " {name}"))
    }
}

impl FromStr for HostsEntry {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let bad = || {
            value_error(
                text,
                "a line of /etc/hosts: expected an IP address and one or more names in lower case",
            )
        };
        let mut words = text.split_ascii_whitespace();
        let address = words.next().and_then(ip_address);
        let names = words
            .map(str::parse)
            .collect::<Result<Vec<DomainName>, _>>();
        match (address, names) {
            (Some(address), Ok(names)) if !names.is_empty() => Ok(Self { address, names }),
            _ => Err(bad()),
        }
    }
}

/// An interface address with its prefix length, such as `10.1.0.5/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InterfaceAddress(pub(crate) IpNet);

impl FromStr for InterfaceAddress {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let bad = || value_error(text, "an address with a prefix length, such as 10.1.0.5/24");
        let net: IpNet = text.parse().map_err(|_| bad())?;
        let address = net.addr();
        // Both addresses of a point-to-point link are hosts (RFC 3021 and RFC 6164).
        let has_only_hosts = net.prefix_len() + 1 >= net.max_prefix_len();
        let edge = address == net.network() || address.is_ipv4() && address == net.broadcast();
        let special = address.is_loopback() || address.is_multicast() || address.is_unspecified();
        if special || edge && !has_only_hosts || is_mapped(address) {
            Err(bad())
        } else {
            Ok(Self(net))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::bad;
    use super::*;

    #[test]
    fn parses_mac_addresses() {
        let mac: MacAddress = "B8:27:eb:00:01:0f".parse().unwrap();
        assert_eq!(mac.to_string(), "b8:27:eb:00:01:0f");
        assert_eq!(mac.octets(), [0xb8, 0x27, 0xeb, 0, 1, 0x0f]);
        assert!(bad::<MacAddress>(&[
            "",
            "b8:27:eb:00:01",
            "b8:27:eb:00:01:0f:00",
            "b8-27-eb-00-01-0f",
            "b8:27:eb:00:1:0f",
            "+8:27:eb:00:01:0f",
            "01:00:5e:00:00:01",
            "00:00:00:00:00:00",
        ]));
    }

    #[test]
    fn only_point_to_point_links_have_hosts_at_their_edges() {
        for text in ["10.78.0.0/31", "10.78.0.1/31", "fd00::/127"] {
            assert!(text.parse::<InterfaceAddress>().is_ok(), "{text}");
        }
        assert!(bad::<InterfaceAddress>(&["10.78.0.0/30", "10.78.0.3/30"]));
    }

    #[test]
    fn vlan_id_is_limited_to_802_1q_range() {
        assert_eq!(VlanId::try_from(4094).unwrap().get(), 4094);
        assert!(VlanId::try_from(0).is_err() && VlanId::try_from(4095).is_err());
    }

    #[test]
    fn enforces_mtu_bounds() {
        let of = |number: u64| Mtu::try_from(number);
        assert!(of(575).is_err() && of(9217).is_err());
        assert!(!of(1279).unwrap().fits_ipv6() && of(1280).unwrap().fits_ipv6());
    }

    #[test]
    fn parses_domains_and_hosts_entries() {
        assert_eq!("lan".parse::<DomainName>().unwrap().as_str(), "lan");
        assert!(bad::<DomainName>(&[
            "",
            ".",
            "a.",
            "10.0.0.1",
            "A.b",
            &"a".repeat(181)
        ]));
        let entry: HostsEntry = "fd00::5\tregistry.example.org  registry".parse().unwrap();
        assert_eq!(entry.to_string(), "fd00::5 registry.example.org registry");
        assert_eq!(entry.names().len(), 2);
        assert!(bad::<HostsEntry>(&[
            "",
            "10.0.0.1",
            "registry 10.0.0.1",
            "10.0.0.1 10.0.0.2"
        ]));
    }

    #[test]
    fn interface_address_must_be_a_host_address() {
        for text in ["10.1.0.5/24", "fd00::1/64", "10.1.0.5/32"] {
            assert_eq!(
                text.parse::<InterfaceAddress>().unwrap().0.to_string(),
                text
            );
        }
        assert!(bad::<InterfaceAddress>(&[
            "10.1.0.5",
            "10.1.0.0/24",
            "10.1.0.255/24",
            "127.0.0.1/8",
            "ff02::1/64",
            "::/0"
        ]));
    }
}
