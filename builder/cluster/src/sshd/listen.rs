//! The addresses and ports on which sshd listens.

use super::parse::SshdSetting;
use crate::ComposeNodeError;
use imgbuild_recipe::resolved::{ExtraAddressing, Node};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

pub const DEFAULT_PORT: u16 = 22;

/// Returns the sockets that sshd binds, except those on loopback.
pub(super) fn bound_sockets(
    settings: &[SshdSetting],
    node: &Node,
) -> Result<Vec<SocketAddr>, ComposeNodeError> {
    let all = |keyword: &'static str| settings.iter().filter(move |one| one.has_keyword(keyword));
    let mut ports = all("Port")
        .map(|setting| parse_port(setting, setting.value()))
        .collect::<Result<Vec<u16>, _>>()?;
    if ports.is_empty() {
        ports.push(DEFAULT_PORT);
    }
    let mut hosts: Vec<(IpAddr, Option<u16>)> = Vec::new();
    for setting in all("ListenAddress") {
        let (host, own_port) = split_host_port(setting.value());
        let own_port = own_port.map(|text| parse_port(setting, text)).transpose()?;
        hosts.extend(resolve_host(host, node).map(|address| (address, own_port)));
    }
    if all("ListenAddress").next().is_none() {
        hosts.push((Ipv4Addr::UNSPECIFIED.into(), None));
        hosts.push((Ipv6Addr::UNSPECIFIED.into(), None));
    }
    let family = all("AddressFamily").next();
    match family
        .map(|one| one.value().to_ascii_lowercase())
        .as_deref()
    {
        Some("inet") => hosts.retain(|(address, _)| address.is_ipv4()),
        Some("inet6") => hosts.retain(|(address, _)| address.is_ipv6()),
        _ => {}
    }
    let sockets = hosts
        .into_iter()
        .filter(|(address, _)| !address.is_loopback())
        .flat_map(|(address, own_port)| {
            let ports = own_port.map_or_else(|| ports.clone(), |port| vec![port]);
            ports.into_iter().map(move |port| (address, port).into())
        });
    Ok(sockets.collect())
}

/// Returns the addresses at which other machines reach `sockets`, the node's main address first.
pub(super) fn reachable_addresses(sockets: &[SocketAddr], node: &Node) -> Vec<SocketAddr> {
    let network = &node.network;
    let extra = network.extra.iter().flat_map(|extra| extra.networks());
    let others: Vec<IpAddr> = network
        .addresses
        .iter()
        .chain(extra)
        .map(|own| own.addr())
        .collect();
    let mut extras = network.extra.iter();
    // The recipe does not know which address such an interface gets.
    let has_lease = extras.any(|extra| matches!(extra.addressing, ExtraAddressing::Dhcp { .. }));
    let serves = |socket: &SocketAddr, own: IpAddr| {
        let bound = socket.ip();
        bound == own || bound.is_unspecified() && bound.is_ipv4() == own.is_ipv4()
    };
    let at = |own: IpAddr| {
        let serving = sockets.iter().filter(move |socket| serves(socket, own));
        serving.map(move |socket| SocketAddr::new(own, socket.port()))
    };
    let main: Vec<SocketAddr> = at(node.address).collect();
    if !main.is_empty() {
        return main;
    }
    let leased = sockets
        .iter()
        .filter(|socket| has_lease && !socket.ip().is_unspecified())
        .filter(|socket| !others.contains(&socket.ip()));
    let known = others.iter().copied().flat_map(at);
    known.chain(leased.copied()).collect()
}

fn parse_port(setting: &SshdSetting, text: &str) -> Result<u16, ComposeNodeError> {
    let number = match text {
        "ssh" => Some(DEFAULT_PORT),
        number => number.parse().ok().filter(|&port| port != 0),
    };
    number.ok_or_else(|| setting.error("has no valid port", "use a number from 1 to 65535"))
}

/// Splits `host`, `host:port` or `[host]:port`.
fn split_host_port(text: &str) -> (&str, Option<&str>) {
    if let Some((host, rest)) = text.strip_prefix('[').and_then(|it| it.split_once(']')) {
        return (host, rest.strip_prefix(':'));
    }
    match text.split_once(':') {
        Some((host, port)) if !port.contains(':') => (host, Some(port)),
        _ => (text, None),
    }
}

/// Resolves a host as far as that is possible without a name server.
fn resolve_host(host: &str, node: &Node) -> Option<IpAddr> {
    let is_own = node.names().any(|name| name.to_string() == host);
    host.parse().ok().or(is_own.then_some(node.address))
}
