//! The firewall: a single nftables table (nft(8)), loaded before the network is up.

use crate::ComposeNodeError;
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Firewall, Node};
use imgbuild_recipe::values::ListenAddress;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use minijinja::context;
use serde::Serialize;

const RULESET: Template = overlay!("node/nftables.conf");

/// Ports for etcd clients, etcd peers and ssh.
const CLIENTS: u16 = 2379;
const PEERS: u16 = 2380;
const SSH: u16 = 22;

/// A group of accept rules with a description.
#[derive(Serialize)]
struct FirewallRule {
    about: String,
    lines: Vec<String>,
}

impl FirewallRule {
    /// Accepts TCP to `ports` from `networks`. Returns `None` if either is empty.
    fn tcp(about: &str, mut ports: Vec<u16>, networks: &[IpNet]) -> Option<Self> {
        ports.sort_unstable();
        ports.dedup();
        let lines = ports
            .iter()
            .flat_map(|port| {
                sources(networks)
                    .into_iter()
                    .map(move |source| format!("{source}tcp dport {port} accept"))
            })
            .collect::<Vec<_>>();
        (!lines.is_empty()).then(|| Self {
            about: about.to_owned(),
            lines,
        })
    }
}

/// Returns one source address match per family, such as `ip saddr { … } `. Overlapping networks are
/// merged, because nftables sets reject overlaps.
fn sources(networks: &[IpNet]) -> Vec<String> {
    let v4: Vec<Ipv4Net> = networks
        .iter()
        .filter_map(|net| match net {
            IpNet::V4(net) => Some(net.trunc()),
            IpNet::V6(_) => None,
        })
        .collect();
    let v6: Vec<Ipv6Net> = networks
        .iter()
        .filter_map(|net| match net {
            IpNet::V6(net) => Some(net.trunc()),
            IpNet::V4(_) => None,
        })
        .collect();
    let v4: Vec<String> = Ipv4Net::aggregate(&v4)
        .iter()
        .map(ToString::to_string)
        .collect();
    let v6: Vec<String> = Ipv6Net::aggregate(&v6)
        .iter()
        .map(ToString::to_string)
        .collect();
    [("ip", "ipv4", v4), ("ip6", "ipv6", v6)]
        .into_iter()
        .filter(|(.., networks)| !networks.is_empty())
        .map(|(family, protocol, networks)| match networks.as_slice() {
            // A set interval cannot cover the whole address space.
            [all] if all.ends_with("/0") => format!("meta nfproto {protocol} "),
            _ => format!("{family} saddr {{ {} }} ", networks.join(", ")),
        })
        .collect()
}

/// Renders the node's `/etc/nftables.conf`.
pub fn ruleset(
    recipe: &Recipe,
    node: &Node,
    firewall: &Firewall,
) -> Result<String, ComposeNodeError> {
    let clients: Vec<IpNet> = recipe
        .nodes
        .iter()
        .map(|node| IpNet::from(node.address))
        .chain(firewall.clients.iter().copied())
        .collect();
    let peers: Vec<IpNet> = recipe
        .members()
        .map(|node| IpNet::from(node.address))
        .chain(firewall.peers.iter().copied())
        .collect();
    let ports = |all: &[ListenAddress]| -> Vec<u16> {
        all.iter()
            .map(|at| at.socket())
            .filter(|at| !at.ip().is_loopback())
            .map(|at| at.port())
            .collect()
    };
    let mut rules: Vec<FirewallRule> = Vec::new();
    if let Some(member) = node.member() {
        let listeners = &member.tuning.listeners;
        let client_ports = [vec![CLIENTS], ports(&listeners.client)].concat();
        let peer_ports = [vec![PEERS], ports(&listeners.peer)].concat();
        let metrics_ports = member
            .tuning
            .metrics
            .iter()
            .filter(|at| !at.ip().is_loopback())
            .map(|at| at.port())
            .chain(ports(&listeners.metrics))
            .collect();
        rules.extend(FirewallRule::tcp("etcd's members.", peer_ports, &peers));
        rules.extend(FirewallRule::tcp("etcd's clients.", client_ports, &clients));
        rules.extend(FirewallRule::tcp(
            "etcd's metrics.",
            metrics_ports,
            &clients,
        ));
    }
    let ssh_ports = node.access.ssh.iter().map(|_| SSH).collect();
    rules.extend(FirewallRule::tcp(
        "The ssh server.",
        ssh_ports,
        &firewall.ssh,
    ));
    if !firewall.open.is_empty() {
        let lines = firewall.open.iter();
        rules.push(FirewallRule {
            about: "Open to everyone.".to_owned(),
            lines: lines
                .map(|open| format!("{} dport {} accept", open.protocol.as_str(), open.port))
                .collect(),
        });
    }
    RULESET.render(context! { node => node.name.as_str(), rules })
}
