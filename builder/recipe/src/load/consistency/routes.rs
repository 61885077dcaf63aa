//! Checks that each route's gateway is in one of the node's networks.

use super::one_node::NodeContext;
use crate::checker::{KeyDeclaration, error_at};
use crate::keys::network::route;
use crate::keys::{self, network, node};
use crate::load::network::ipv6_mtu_error;
use crate::resolved::{Addressing, ExtraAddressing, Interface, Route, Warning};
use std::ops::Range;

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let own = &at.node.network;
    for (nth, wanted) in own.routes.iter().enumerate() {
        let (router, name) = (wanted.gateway, &at.node.name);
        let is_itself = at.known_addresses().contains(&router);
        if !is_itself && let Some(interface) = at.node.interface_for(wanted) {
            warnings.extend(ambiguity_warning(at, wanted));
            check_mtu(at, nth, wanted, interface);
            continue;
        }
        if !is_itself && let Some(unknown) = &wanted.interface {
            let (span, path) = locate_route_key(at, nth, wanted, &route::INTERFACE);
            let known: Vec<String> = own.interfaces().map(|one| own.name_of(one)).collect();
            at.report(
                error_at(
                    span,
                    format!("`{path}`: {name} has no address on {unknown}"),
                )
                .label(format!("expected {}", known.join(" or ")))
                .help("use one of these, or add the interface as a [[node.network.extra]]"),
            );
            continue;
        }
        let (span, path) = locate_route_key(at, nth, wanted, &route::GATEWAY);
        let (why, label) = if is_itself {
            ("is its own address", "expected another machine")
        } else {
            ("is not in any of its networks", "cannot be reached")
        };
        let uses_dhcp = own.addressing == Addressing::Dhcp
            || own
                .extra
                .iter()
                .any(|extra| matches!(extra.addressing, ExtraAddressing::Dhcp { .. }));
        let help = if at.recipe().subnet.is_none() {
            "use a router in the node's network, or set the route's `interface`"
        } else if uses_dhcp {
            "use a router in the cluster's subnet; DHCP servers announce their own routes"
        } else {
            "use a router in the cluster's subnet, or give the node an address in the router's network \
                 with `addresses` in [node.network]"
        };
        at.report(
            error_at(span, format!("`{path}`: for {name}, {router} {why}"))
                .label(label)
                .help(help),
        );
    }
}

fn ambiguity_warning(at: &NodeContext<'_>, route: &Route) -> Option<Warning> {
    let (network, candidates) = (&at.node.network, at.node.ipv6_interfaces());
    let is_guess = route.interface.is_none() && route.has_link_local_gateway();
    (is_guess && candidates.len() > 1).then(|| Warning::AmbiguousRoute {
        node: at.node.name.clone(),
        gateway: route.gateway,
        used: network.name_of(Interface::Own),
        candidates: candidates.iter().map(|one| network.name_of(*one)).collect(),
    })
}

/// Rejects an IPv6 route on an additional interface whose MTU disables IPv6.
fn check_mtu(at: &NodeContext<'_>, nth: usize, wanted: &Route, interface: Interface<'_>) {
    if let Interface::Extra(extra) = interface
        && let Some(mtu) = extra
            .mtu
            .filter(|mtu| wanted.gateway.is_ipv6() && !mtu.fits_ipv6())
    {
        let (span, path) = locate_route_key(at, nth, wanted, &route::INTERFACE);
        at.report(ipv6_mtu_error(span, &path, mtu));
    }
}

/// Returns the location of a route's key, in the node's sections or else the cluster's.
fn locate_route_key(
    at: &NodeContext<'_>,
    nth: usize,
    wanted: &Route,
    key: &'static dyn KeyDeclaration,
) -> (Range<usize>, String) {
    let sections = at.node_and_cluster_sections(&node::NETWORK, &keys::NETWORK);
    sections
        .iter()
        .find_map(|table| {
            table.span_of(&network::ROUTE)?;
            let routes = table.sections(&network::ROUTE).ok()?;
            let own = routes.get(nth)?;
            let is_it = own.get(&route::GATEWAY).ok()?.value.0 == wanted.gateway;
            let path = format!("{}.{}", table.key_path(&network::ROUTE), key.spec().name);
            is_it.then(|| Some((own.span_of(key)?, path)))?
        })
        .unwrap_or_else(|| at.locate_network_key(&network::ROUTE))
}
