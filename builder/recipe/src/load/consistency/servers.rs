//! Checks for name and time servers that are invalid, unreachable or only the node itself.

use super::one_node::NodeContext;
use crate::checker::{KeyDeclaration, error_at};
use crate::keys::network;
use crate::resolved::{Addressing, Board, ExtraAddressing, Warning};
use crate::values::San;
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Documentation addresses (RFC 5737, RFC 3849) that stand for any server on the internet.
const INTERNET: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(198, 51, 100, 123)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 0x123)),
];

/// Debian packages that provide a local DNS resolver.
const RESOLVERS: [&str; 9] = [
    "bind9",
    "dnsdist",
    "dnsmasq",
    "knot-resolver",
    "knot-resolver6",
    "pdns-recursor",
    "stubby",
    "systemd-resolved",
    "unbound",
];

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let own = &at.node.network;
    let ntp = own.ntp.iter().map(|server| match server {
        San::Ip(address) => Some(*address),
        San::Dns(name) if name == "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        San::Dns(_) => None,
    });
    check_addresses(at, &network::DNS, own.dns.iter().copied());
    check_addresses(at, &network::NTP, ntp.clone().flatten());
    for (server, mut addresses) in [
        ("name", own.dns.clone().into_iter()),
        (
            "time",
            ntp.clone().flatten().collect::<Vec<_>>().into_iter(),
        ),
    ] {
        let lost = addresses.find(|address| !can_reach(at, *address));
        warnings.extend(lost.map(|address| Warning::UnreachableServer {
            node: at.node.name.clone(),
            server,
            address,
        }));
    }
    let needs_internet = at.node.machine().board == Board::RaspberryPi && own.ntp.is_empty();
    if needs_internet && !INTERNET.iter().any(|address| can_reach(at, *address)) {
        warnings.push(Warning::NoRouteToTime {
            node: at.node.name.clone(),
        });
    }
    let packages = &at.recipe().image.packages;
    let resolves = |known: &&str| packages.iter().any(|package| package.as_str() == *known);
    if refers_only_to_self(at, own.dns.iter().copied().map(Some)) && !RESOLVERS.iter().any(resolves)
    {
        warnings.push(Warning::OwnNameServer {
            node: at.node.name.clone(),
        });
    }
    if refers_only_to_self(at, ntp) {
        warnings.push(Warning::OwnTimeServer {
            node: at.node.name.clone(),
        });
    }
}

/// Whether `servers` is non-empty and refers only to the node itself. A host name counts as a
/// different host.
fn refers_only_to_self(
    at: &NodeContext<'_>,
    servers: impl Iterator<Item = Option<IpAddr>>,
) -> bool {
    let own = at.known_addresses();
    let mut servers = servers.peekable();
    servers.peek().is_some()
        && servers.all(|server| server.is_some_and(|ip| ip.is_loopback() || own.contains(&ip)))
}

/// Whether the node can reach `address`, directly or through a router.
fn can_reach(at: &NodeContext<'_>, address: IpAddr) -> bool {
    let network = &at.node.network;
    let gateway = match network.addressing {
        Addressing::Static { gateway } => gateway,
        // A DHCP server also provides routers.
        Addressing::Dhcp => return true,
    };
    let by = |gateway: Option<IpAddr>| {
        gateway.is_some_and(|gateway| gateway.is_ipv4() == address.is_ipv4())
    };
    let in_one = |networks: &[IpNet]| networks.iter().any(|net| net.contains(&address));
    let link_local = matches!(address, IpAddr::V6(six) if six.is_unicast_link_local());
    address.is_loopback()
        || by(gateway)
        || in_one(&[at.node.subnet])
        || in_one(&network.addresses)
        || address.is_ipv6() && network.accept_ra == Some(true)
        || network
            .routes
            .iter()
            .any(|route| route.destination.contains(&address))
        || link_local && at.node.address.is_ipv6()
        || network.extra.iter().any(|extra| match &extra.addressing {
            ExtraAddressing::Dhcp { .. } => true,
            ExtraAddressing::Static { addresses, gateway } => by(*gateway) || in_one(addresses),
        })
}

/// Whether `address` is the network or broadcast address of `net`.
fn is_network_or_broadcast(net: IpNet, address: IpAddr) -> bool {
    let hosts = net.max_prefix_len() - net.prefix_len() > 1;
    hosts && net.addr().is_ipv4() && [net.network(), net.broadcast()].contains(&address)
}

fn check_addresses(
    at: &NodeContext<'_>,
    key: &'static dyn KeyDeclaration,
    mut servers: impl Iterator<Item = IpAddr>,
) {
    let subnet = at.node.subnet;
    let is_none = |address: &IpAddr| {
        address.is_unspecified()
            || address.is_multicast()
            || is_network_or_broadcast(subnet, *address)
    };
    let Some(address) = servers.find(is_none) else {
        return;
    };
    let (span, path) = at.locate_network_key(key);
    at.report(
        error_at(span, format!("`{path}`: {address} is not a host address"))
            .label("no server at this address")
            .help("use the server's own address, often that of the router"),
    );
}
