//! Checks the link that carries a node's address: its MTU and its route to the other nodes.

use super::one_node::NodeContext;
use crate::checker::error_at;
use crate::keys::network::{self, link};
use crate::load::network::ipv6_mtu_error;
use crate::resolved::{Addressing, Neighbours};

pub(super) fn check(at: &NodeContext<'_>) {
    let own = &at.node.network;
    let has_ipv6 = at.node.has_ipv6();
    if let Some(mtu) = own.mtu.filter(|mtu| has_ipv6 && !mtu.fits_ipv6()) {
        let (span, path) = at.locate_network_key(&link::MTU);
        at.report(ipv6_mtu_error(span, &path, mtu));
    }
    if own.neighbours == Neighbours::Routed {
        check_router(at);
    }
    // DHCPv6 has no option for routes (RFC 8415).
    if own.accept_ra == Some(false)
        && own.addressing == Addressing::Dhcp
        && at.node.address.is_ipv6()
    {
        let (span, path) = at.locate_network_key(&network::ACCEPT_RA);
        let message = format!("`{path}`: {} would have no routes", at.node.name);
        at.report(
            error_at(span, message)
                .label("with IPv6, only router advertisements contain routes")
                .help("remove it, or use mode = \"static\" with `gateway`"),
        );
    }
}

/// Checks that a routed network has a router that is not one of the nodes.
fn check_router(at: &NodeContext<'_>) {
    let recipe = at.recipe();
    let (span, path) = at.locate_network_key(&network::ROUTED);
    if recipe.subnet.is_none() {
        at.report(
            error_at(span, format!("`{path}` needs `network.subnet`"))
                .label("the recipe has no subnet")
                .help("remove it: a node whose `address` has no prefix length always uses its gateway"),
        );
        return;
    }
    let mut nodes = recipe.nodes.iter();
    if nodes.all(|node| node.network.addressing == Addressing::Dhcp) {
        let message = format!("`{path}` has no effect with mode = \"dhcp\"");
        at.report(
            error_at(span, message)
                .label("the DHCP server provides the routes to the other nodes")
                .help("remove it"),
        );
        return;
    }
    let router = at.node.network.router(&at.node.subnet);
    let owner = recipe
        .nodes
        .iter()
        .find(|node| Some(node.address) == router);
    if let (Some(owner), Some(router)) = (owner, router) {
        let message = format!(
            "`{path}`: no router is set, and {router} is {}'s address",
            owner.name
        );
        at.report(
            error_at(span, message)
                .label("needs a router")
                .help("set it with `gateway`"),
        );
    }
}
