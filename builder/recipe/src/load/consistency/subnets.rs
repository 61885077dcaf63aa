//! Checks the nodes of a recipe without `network.subnet`, each of which has its own network.

use super::one_node::NodeContext;
use crate::checker::error_at;
use crate::keys::{self, firewall, network, node};
use crate::load::network::{find_address_problem, is_link_local};
use crate::resolved::{Addressing, ExtraInterface, Warning};
use std::net::IpAddr;

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    if at.recipe().subnet.is_some() {
        return;
    }
    check_address(at);
    check_gateway(at);
    check_extra_interfaces(at);
    warnings.extend(check_firewall(at));
}

fn check_address(at: &NodeContext<'_>) {
    let address = at.node.address;
    if !is_unicast(address) || is_link_local(address) {
        let why = "cannot be reached from other networks";
        reject_address(
            at,
            why,
            "not routable",
            "use the address that the machine has in its network",
        );
    } else if let Some(first) = at.recipe().nodes.first()
        && first.address.is_ipv4() != address.is_ipv4()
    {
        reject_address(
            at,
            &format!("cannot reach {} at {}", first.name, first.address),
            "a different address family",
            "use IPv4 for all nodes, or IPv6; add the other with `addresses` in [node.network]",
        );
    }
}

fn check_gateway(at: &NodeContext<'_>) {
    let gateway = match at.node.network.addressing {
        Addressing::Dhcp => return,
        Addressing::Static {
            gateway: Some(gateway),
        } => gateway,
        Addressing::Static { gateway: None } => {
            return reject_address(
                at,
                "has neither a shared subnet nor a gateway",
                "no route to other networks",
                "set `subnet` in [network] if all nodes share one, otherwise `gateway` in [node.network]",
            );
        }
    };
    let subnet = &at.node.subnet;
    let why = if gateway.is_ipv4() != at.node.address.is_ipv4() {
        "of a different address family"
    } else if !is_unicast(gateway) {
        "not a host address"
    } else if subnet.contains(&gateway)
        && let Some((why, _)) = find_address_problem(gateway, subnet)
    {
        why
    } else {
        return;
    };
    let (span, path) = at.locate_network_key(&network::GATEWAY);
    at.report(
        error_at(
            span,
            format!("`{path}`: for {}, {gateway} is {why}", at.node.name),
        )
        .label("not a usable gateway")
        .help("set `gateway` in [node.network] to the router of the node's network"),
    );
}

/// Rejects a second interface in the node's network, through which replies could leave.
fn check_extra_interfaces(at: &NodeContext<'_>) {
    let subnet = at.node.subnet;
    let mut networks = at
        .node
        .network
        .extra
        .iter()
        .flat_map(ExtraInterface::networks);
    if let Some(net) = networks.find(|net| subnet.contains(*net) || net.contains(&subnet)) {
        reject_address(
            at,
            &format!("is in a network that overlaps with {net}"),
            "also on an additional interface",
            "give the additional interface its own network",
        );
    }
}

fn check_firewall(at: &NodeContext<'_>) -> Option<Warning> {
    let node = at.node.name.clone();
    if at.node.firewall.is_none() {
        return is_public(at.node.address).then_some(Warning::NoFirewall { node });
    }
    let sections = at.node_and_cluster_sections(&node::FIREWALL, &keys::FIREWALL);
    let has_clients = sections
        .iter()
        .any(|table| table.span_of(&firewall::CLIENTS).is_some());
    (at.node.member().is_some() && !has_clients).then_some(Warning::ClosedClientPort { node })
}

fn reject_address(at: &NodeContext<'_>, why: &str, label: &str, help: &str) {
    let table = at.document.nodes.get(at.index);
    let span = table.and_then(|table| table.span_of(&node::ADDRESS));
    let message = format!("`node.address`: {} {why}", at.node.address);
    at.report(
        error_at(span.unwrap_or_default(), message)
            .label(label)
            .help(help),
    );
}

fn is_unicast(address: IpAddr) -> bool {
    let is_broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
    !(is_broadcast || address.is_unspecified() || address.is_multicast() || address.is_loopback())
}

fn is_public(address: IpAddr) -> bool {
    match address {
        // 100.64.0.0/10 is behind a provider's NAT (RFC 6598).
        IpAddr::V4(address) => {
            !address.is_private() && !matches!(address.octets(), [100, 64..=127, ..])
        }
        IpAddr::V6(address) => !address.is_unique_local(),
    }
}
