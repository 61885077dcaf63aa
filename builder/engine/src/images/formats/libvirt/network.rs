//! Network XML for the cluster (libvirt's `formatnetwork`).

use super::cluster::LibvirtCluster;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Addressing;
use std::net::IpAddr;

/// Renders the network for the recipe's subnet. If the nodes have a gateway, the host takes that
/// address and performs NAT. Otherwise the network is isolated, and the host takes a free address
/// so that it can reach the nodes. DHCP nodes are leased the addresses in the recipe.
pub(super) fn xml(cluster: &LibvirtCluster<'_>) -> String {
    let gateway = configured_gateway(cluster.recipe);
    let forward = match gateway {
        Some(_) => "  <forward mode=\"nat\"/>\n",
        None => "",
    };
    let host = host_address(cluster.recipe);
    let ip = host
        .zip(cluster.recipe.subnet)
        .map_or_default(|(host, subnet)| ip_xml(cluster, host, subnet.prefix_len()));
    format!(
        "<network>\n  <name>{}</name>\n{forward}{ip}</network>\n",
        cluster.name
    )
}

/// Returns the host's address in the cluster network.
pub(in crate::images::formats) fn host_address(recipe: &Recipe) -> Option<IpAddr> {
    configured_gateway(recipe).or_else(|| free_address(recipe))
}

/// Returns the nodes' configured gateway, if it is in their subnet.
pub(in crate::images::formats) fn configured_gateway(recipe: &Recipe) -> Option<IpAddr> {
    recipe
        .nodes
        .iter()
        .filter_map(|node| match node.network.addressing {
            Addressing::Static { gateway } => gateway,
            Addressing::Dhcp => None,
        })
        .find(|gateway| recipe.subnet.is_some_and(|subnet| subnet.contains(gateway)))
}

/// Returns the first address in the subnet that is not used by a node.
fn free_address(recipe: &Recipe) -> Option<IpAddr> {
    let taken = |address: &IpAddr| recipe.nodes.iter().any(|node| node.address == *address);
    let subnet = recipe.subnet?;
    subnet
        .hosts()
        // The first address of an IPv6 subnet is its router anycast address.
        .filter(|address| *address != subnet.network())
        .find(|address| !taken(address))
}

fn ip_xml(cluster: &LibvirtCluster<'_>, host: IpAddr, prefix: u8) -> String {
    let family = match host {
        IpAddr::V4(_) => "ipv4",
        IpAddr::V6(_) => "ipv6",
    };
    let head = format!("  <ip family=\"{family}\" address=\"{host}\" prefix=\"{prefix}\"");
    let leases: String = cluster
        .guests
        .iter()
        .filter(|guest| guest.node.network.addressing == Addressing::Dhcp && host.is_ipv4())
        .map(|guest| {
            format!(
                "      <host mac=\"{}\" name=\"{}\" ip=\"{}\"/>\n",
                guest.mac, guest.node.hostname, guest.node.address
            )
        })
        .collect();
    if leases.is_empty() {
        format!("{head}/>\n")
    } else {
        format!("{head}>\n    <dhcp>\n{leases}    </dhcp>\n  </ip>\n")
    }
}
