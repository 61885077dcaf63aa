//! The terms of firewall rules: ports, protocols, sources and destinations.

use super::{InterfaceName, ValueError, serialize_as_text, value_error};
use ipnet::IpNet;
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::str::FromStr;

serialize_as_text!(OpenPort, TrafficEnd);

/// Names of IP protocols, with their numbers in IANA's registry.
const PROTOCOLS: [(&str, u8); 16] = [
    ("icmp", 1),
    ("igmp", 2),
    ("ipip", 4),
    ("tcp", 6),
    ("udp", 17),
    ("sit", 41),
    ("gre", 47),
    ("esp", 50),
    ("ah", 51),
    ("icmpv6", 58),
    ("eigrp", 88),
    ("ospf", 89),
    ("pim", 103),
    ("vrrp", 112),
    ("l2tp", 115),
    ("sctp", 132),
];

/// A transport protocol that has ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum Protocol {
    Tcp,
    Udp,
    Sctp,
}

impl Protocol {
    const ALL: [Self; 3] = [Self::Tcp, Self::Udp, Self::Sctp];

    /// Returns the name used by recipes and nftables.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// Ports of one protocol, such as `tcp/9100` or `udp/60000-61000`, or a whole IP protocol, such as
/// `vrrp` or `ip/112`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OpenPort {
    /// `first` is at least 1 and at most `last`.
    Ports {
        protocol: Protocol,
        first: u16,
        last: u16,
    },
    IpProtocol(u8),
}

impl OpenPort {
    /// Whether some packet matches both.
    pub(crate) fn overlaps(self, other: Self) -> bool {
        let [(one, ours), (other, theirs)] = [self, other].map(|port| match port {
            Self::Ports {
                protocol,
                first,
                last,
            } => (protocol.as_str().to_owned(), first..=last),
            Self::IpProtocol(_) => (port.to_string(), 0..=u16::MAX),
        });
        one == other && ours.start() <= theirs.end() && theirs.start() <= ours.end()
    }
}

impl fmt::Display for OpenPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Ports {
                protocol,
                first,
                last,
            } => {
                write!(f, "{}/{first}", protocol.as_str())?;
                if last != first {
                    write!(f, "-{last}")?;
                }
                Ok(())
            }
            Self::IpProtocol(number) => match PROTOCOLS.iter().find(|known| known.1 == number) {
                Some((name, _)) => f.write_str(name),
                None => write!(f, "ip/{number}"),
            },
        }
    }
}

/// Parses a positive number without a sign or leading zeros.
fn parse_positive<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok().filter(|_| !text.starts_with(['0', '+']))
}

fn port_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(parse_positive(first)?..=parse_positive(last)?).filter(|range| !range.is_empty())
}

impl FromStr for OpenPort {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let parsed = match text.split_once('/') {
            None => PROTOCOLS
                .iter()
                .find(|(name, _)| *name == text)
                .map(|&(_, number)| Self::IpProtocol(number)),
            Some(("ip", number)) => parse_positive(number).map(Self::IpProtocol),
            Some((name, ports)) => Protocol::ALL
                .into_iter()
                .find(|protocol| protocol.as_str() == name)
                .zip(port_range(ports))
                .map(|(protocol, range)| Self::Ports {
                    protocol,
                    first: *range.start(),
                    last: *range.end(),
                }),
        };
        parsed.ok_or_else(|| {
            value_error(
                text,
                "a port or protocol: expected tcp/PORT, udp/FIRST-LAST, a name such as vrrp, esp or \
                 gre, or ip/NUMBER",
            )
        })
    }
}

/// The source or destination of traffic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrafficEnd {
    /// The addresses of all nodes.
    Nodes,
    /// The cluster's subnet.
    Subnet,
    /// A network without host bits, or a single address.
    Network(IpNet),
    /// The name of a node, or else of an interface.
    Name(InterfaceName),
    /// All interfaces whose names start like this.
    Prefix(InterfaceName),
}

impl fmt::Display for TrafficEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nodes => f.write_str("nodes"),
            Self::Subnet => f.write_str("subnet"),
            Self::Network(network) => network.fmt(f),
            Self::Name(name) => name.fmt(f),
            Self::Prefix(prefix) => write!(f, "{prefix}*"),
        }
    }
}

impl FromStr for TrafficEnd {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        const EVERYWHERE: [&str; 6] = ["*", "all", "any", "anywhere", "everyone", "internet"];
        let bad = || value_error(text, "a network, an interface, a node, nodes or subnet");
        if EVERYWHERE.contains(&text) {
            return Err(value_error(
                text,
                "needed: a rule without this key applies to all",
            ));
        }
        if let Ok(address) = text.parse::<IpAddr>() {
            return Ok(Self::Network(address.into()));
        }
        if let Ok(network) = text.parse::<IpNet>() {
            if network != network.trunc() {
                return Err(value_error(text, "a network, but a host address"));
            }
            return Ok(Self::Network(network));
        }
        // Otherwise a mistyped address would pass as the name of an interface.
        if !text.contains(|c: char| c.is_ascii_alphabetic()) {
            return Err(bad());
        }
        match (text, text.strip_suffix('*')) {
            ("nodes", _) => Ok(Self::Nodes),
            ("subnet", _) => Ok(Self::Subnet),
            (_, Some(prefix)) if text.len() <= 15 => {
                prefix.parse().map(Self::Prefix).map_err(|_| bad())
            }
            _ => text.parse().map(Self::Name).map_err(|_| bad()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::bad;
    use super::*;

    #[test]
    fn ports_and_protocols_round_trip() {
        for text in ["udp/161", "tcp/30000-32767", "sctp/5", "vrrp", "ip/253"] {
            assert_eq!(text.parse::<OpenPort>().unwrap().to_string(), text);
        }
        assert_eq!("ip/50".parse::<OpenPort>(), "esp".parse());
        assert!(bad::<OpenPort>(&[
            "",
            "161",
            "tcp/0",
            "tcp/65536",
            "tcp/+5",
            "TCP/5",
            "tcp/9-8",
            "tcp/8-",
            "gre/5",
            "ip/0",
            "ip/256",
        ]));
    }

    #[test]
    fn traffic_ends_round_trip() {
        for text in ["nodes", "subnet", "10.0.0.0/8", "::/0", "wg0", "tap*"] {
            assert_eq!(text.parse::<TrafficEnd>().unwrap().to_string(), text);
        }
        assert!(bad::<TrafficEnd>(&[
            "",
            "any",
            "*",
            "10.0.0.1/8",
            "10.0.0",
            "10.0.*",
            "a*b",
            "a\"b",
        ]));
    }
}
