//! Checks that each route's gateway is in one of the node's networks.

use super::one_node::OneNode;
use crate::checker::mistake;
use crate::keys::network::route;
use crate::keys::{self, network, node};
use crate::resolved::{Addressing, ExtraAddressing, Route};
use std::ops::Range;

pub(super) fn check(at: &OneNode<'_>) {
    let own = &at.node.network;
    for (nth, wanted) in own.routes.iter().enumerate() {
        let (router, name) = (wanted.gateway, &at.node.name);
        let is_itself = at.addresses().contains(&router);
        if !is_itself && own.interface_for(router, &at.recipe().subnet).is_some() {
            continue;
        }
        let (span, path) = place(at, nth, wanted);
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
        let help = if uses_dhcp {
            "use a router in the cluster's subnet; DHCP servers announce their own routes"
        } else {
            "use a router in the cluster's subnet, or give the node an address in the router's network \
                 with `addresses` in [node.network]"
        };
        at.report(
            mistake(span, format!("`{path}`: for {name}, {router} {why}"))
                .label(label)
                .help(help),
        );
    }
}

/// Returns the location of the route's gateway, in the node's sections or else the cluster's.
fn place(at: &OneNode<'_>, nth: usize, wanted: &Route) -> (Range<usize>, String) {
    let sections = at.sections(&node::NETWORK, &keys::NETWORK);
    sections
        .iter()
        .find_map(|table| {
            table.written_at(&network::ROUTE)?;
            let routes = table.sections(&network::ROUTE).ok()?;
            let own = routes.get(nth)?;
            let is_it = own.get(&route::GATEWAY).ok()?.value.0 == wanted.gateway;
            let path = format!(
                "{}.{}",
                table.path(&network::ROUTE),
                route::GATEWAY.spec.name
            );
            is_it.then(|| Some((own.written_at(&route::GATEWAY)?, path)))?
        })
        .unwrap_or_else(|| at.network(&network::ROUTE))
}
