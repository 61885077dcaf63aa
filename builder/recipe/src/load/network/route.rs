//! Reads `[[network.route]]` and `[[node.network.route]]`. Gateway reachability is checked later,
//! once a node's networks are known.

use crate::checker::{KeyDeclaration, Reported, Table, error_at};
use crate::keys::network::route as keys;
use crate::resolved::Route;
use ipnet::IpNet;
use std::ops::Range;

pub(super) fn read(tables: &[Table<'_>], subnet: Option<&IpNet>) -> Result<Vec<Route>, Reported> {
    let read: Vec<Result<Route, Reported>> = tables
        .iter()
        .map(|table| read_route(table, subnet))
        .collect();
    read.into_iter().collect()
}

fn read_route(table: &Table<'_>, subnet: Option<&IpNet>) -> Result<Route, Reported> {
    let destination = table.get(&keys::DESTINATION);
    let gateway = table.get(&keys::GATEWAY);
    let interface = table.get_optional(&keys::INTERFACE);
    let metric = table.get_optional(&keys::METRIC);
    let (destination, gateway) = (destination?, gateway?);
    let (net, router) = (destination.value.0, gateway.value.0);
    let refuse = |span: Range<usize>, key: &'static dyn KeyDeclaration, why, label: &str, help| {
        let message = format!("`{}`: {why}", table.key_path(key));
        let wrong = error_at(span, message).label(label).help(help);
        Err(table.checker().report(wrong))
    };
    if net.addr() != net.network() {
        return refuse(
            destination.span,
            &keys::DESTINATION,
            format!("{net} is a host address, not a network"),
            "expected a network",
            format!(
                "did you mean \"{}\"? For a single host, use \"{}/{}\"",
                net.trunc(),
                net.addr(),
                net.max_prefix_len()
            ),
        );
    }
    if subnet.is_some_and(|subnet| net.prefix_len() == 0 && same_family(subnet, &net)) {
        return refuse(
            destination.span,
            &keys::DESTINATION,
            format!("{net} is the default route, which `network.gateway` sets"),
            "expected a different network",
            format!("set `gateway = \"{router}\"` in [network]"),
        );
    }
    if let Some(subnet) = subnet.filter(|subnet| net == **subnet) {
        return refuse(
            destination.span,
            &keys::DESTINATION,
            format!("{subnet} is the cluster's subnet"),
            "the nodes are in this network",
            "remove it; if nodes reach each other only through the router, set `routed = true` in [network]"
                .to_owned(),
        );
    }
    if router.is_ipv4() != net.addr().is_ipv4() {
        return refuse(
            gateway.span,
            &keys::GATEWAY,
            format!("{router} cannot route to {net}"),
            "IPv4 and IPv6 have separate routers",
            "use the router's address of the same family".to_owned(),
        );
    }
    Ok(Route {
        destination: net,
        gateway: router,
        metric: metric?.map(|found| found.value),
        interface: interface?.map(|found| found.value),
    })
}

fn same_family(one: &IpNet, other: &IpNet) -> bool {
    one.addr().is_ipv4() == other.addr().is_ipv4()
}
