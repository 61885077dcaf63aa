//! Picks source addresses for forwarded connections that a node's firewall admits. `Some(None)`
//! means that any address in the subnet works, and `None` that no address was found.

use imgbuild_lab::gateway::outside_network;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::{OpenPort, Protocol, TrafficEnd};
use ipnet::IpNet;
use std::net::IpAddr;

/// Picks the address for etcd and ssh.
pub(super) fn choose_client_address(
    recipe: &Recipe,
    node: &Node,
    routed: bool,
) -> Option<Option<IpAddr>> {
    let Some(firewall) = &node.firewall else {
        return Some(None);
    };
    // Non-members are reached only over ssh, and can also run without it.
    let clients = match node.member() {
        Some(_) => &firewall.clients,
        None if firewall.ssh.is_empty() => return Some(None),
        None => &firewall.ssh,
    };
    first_host(recipe, node, routed, clients)
}

/// Picks the address for a TCP port from the rules that open it.
pub(super) fn choose_client_for_port(
    recipe: &Recipe,
    node: &Node,
    routed: bool,
    port: u16,
) -> Option<Option<IpAddr>> {
    let has_port = |open: &OpenPort| match *open {
        OpenPort::Ports {
            protocol,
            first,
            last,
        } => protocol == Protocol::Tcp && (first..=last).contains(&port),
        OpenPort::IpProtocol(_) => open.to_string() == Protocol::Tcp.as_str(),
    };
    let firewall = node.firewall.as_ref()?;
    let rules = firewall
        .input
        .iter()
        .filter(|rule| rule.ports.is_empty() || rule.ports.iter().any(has_port));
    if firewall.open.iter().any(has_port) || rules.clone().any(|rule| rule.from.is_empty()) {
        return Some(None);
    }
    let clients: Vec<IpNet> = rules
        .flat_map(|rule| &rule.from)
        .filter_map(|source| match source {
            TrafficEnd::Subnet => recipe.subnet,
            TrafficEnd::Network(network) => Some(*network),
            _ => None,
        })
        .collect();
    first_host(recipe, node, routed, &clients)
}

/// Returns the first free host of the first network that the node can reply to.
fn first_host(
    recipe: &Recipe,
    node: &Node,
    routed: bool,
    clients: &[IpNet],
) -> Option<Option<IpAddr>> {
    let subnet = recipe
        .subnet
        .unwrap_or_else(|| outside_network(node.address));
    if clients.iter().any(|net| net.contains(&subnet)) {
        return Some(None);
    }
    let taken = |address: &IpAddr| recipe.nodes.iter().any(|node| node.address == *address);
    clients
        .iter()
        .filter(|net| net.addr().is_ipv4() == node.address.is_ipv4())
        .filter(|net| routed || subnet.contains(*net))
        .find_map(|net| {
            // The first address of an IPv6 network is reserved for routers.
            let router = |address: &IpAddr| {
                address.is_ipv6() && net.prefix_len() < 127 && *address == net.network()
            };
            net.hosts()
                .find(|address| !taken(address) && !router(address))
        })
        .map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_engine::project::Project;

    #[test]
    fn forward_comes_from_a_network_that_may_reach_the_port() {
        let text = "cluster.name = 'a'\nimage.board = 'vm'\nnetwork.subnet = '10.0.0.0/24'\n\
            [firewall]\nenabled = true\nopen = ['tcp/443']\n\
            [[firewall.input]]\nports = ['tcp/80-81', 'udp/82']\nfrom = ['10.9.0.0/16']\n\
            [[firewall.input]]\nports = ['tcp/81']\nfrom = ['subnet']\n\
            [[firewall.input]]\nfrom = ['10.8.0.1/32']\n\
            [[node]]\nname = 'a'\naddress = '10.0.0.7'\n";
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.toml");
        fs_err::write(&path, text).unwrap();
        let recipe = &Project::find(path.to_str().unwrap()).unwrap().recipe;
        let client = |port| choose_client_for_port(recipe, &recipe.nodes[0], true, port).unwrap();
        assert_eq!(client(80), "10.9.0.1".parse().ok());
        assert_eq!(client(81), None);
        assert_eq!(client(82), "10.8.0.1".parse().ok());
        assert_eq!(client(443), None);
    }
}
