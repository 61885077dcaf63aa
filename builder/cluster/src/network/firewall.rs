//! The firewall: a single nftables table (nft(8)), loaded before the network is up.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{BundleKind, Firewall, FirewallRule, Network, Node, TrafficMatch};
use imgbuild_recipe::values::{ListenAddress, OpenPort, link_name};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use minijinja::context;
use minijinja::value::Serde;
use serde::Serialize;
use std::collections::BTreeSet;

const RULESET: Template = overlay!("node/nftables.conf");
const UNIT_OVERRIDE: &str = include_str!("../../../../overlays/node/nftables.override.conf");

/// Ports for etcd clients and etcd peers.
const CLIENTS: u16 = 2379;
const PEERS: u16 = 2380;

/// Interfaces of container engines and hypervisors, whose guests are behind NAT.
const ENGINES: [&str; 11] = [
    "podman*",
    "cni-podman*",
    "docker*",
    "br-*",
    "nerdctl*",
    "virbr*",
    "lxc*",
    "lxdbr*",
    "incusbr*",
    "ve-*",
    "vz-*",
];
/// Interfaces of Kubernetes' network plugins, including their tunnels between nodes.
const PODS: [&str; 9] = [
    "cni0",
    "flannel*",
    "cali*",
    "vxlan.calico",
    "vxlan-v6.calico",
    "cilium_*",
    "kube-bridge",
    "weave",
    "antrea-*",
];

/// The bit of a connection's mark that asks for masquerading. Docker, podman and Kubernetes mark
/// packets rather than connections.
const MASQUERADE_MARK: &str = "0x00000080";

/// A group of accept rules with a description.
#[derive(Serialize)]
struct RuleGroup {
    about: String,
    lines: Vec<String>,
}

impl RuleGroup {
    /// Accepts TCP to `ports` from `networks`. Returns `None` if either is empty.
    fn accept_tcp(about: &str, mut ports: Vec<u16>, networks: &[IpNet]) -> Option<Self> {
        ports.sort_unstable();
        ports.dedup();
        let lines = ports
            .iter()
            .flat_map(|port| {
                address_matches("saddr", networks)
                    .into_iter()
                    .map(move |(_, source)| format!("{source}tcp dport {port} accept"))
            })
            .collect::<Vec<_>>();
        (!lines.is_empty()).then(|| Self {
            about: about.to_owned(),
            lines,
        })
    }
}

/// Returns one match of `field` per family, such as `ip saddr { … } `, each with its family.
/// Overlapping networks are merged, because nftables sets reject overlaps.
fn address_matches(field: &str, networks: &[IpNet]) -> Vec<(&'static str, String)> {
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
            [all] if all.ends_with("/0") => (family, format!("meta nfproto {protocol} ")),
            _ => (
                family,
                format!("{family} {field} {{ {} }} ", networks.join(", ")),
            ),
        })
        .collect()
}

/// Returns the alternative matches for one side of a rule, each with the family that it implies.
fn side_matches(
    end: &TrafficMatch,
    interface: &str,
    address: &str,
) -> Vec<(Option<&'static str>, String)> {
    if end.is_any() {
        return vec![(None, String::new())];
    }
    let interfaces = end.interfaces.iter();
    let networks = address_matches(address, &end.networks).into_iter();
    interfaces
        .map(|name| (None, format!("{interface} \"{name}\" ")))
        .chain(networks.map(|(family, text)| (Some(family), text)))
        .collect()
}

fn port_match(port: &OpenPort) -> String {
    match *port {
        OpenPort::IpProtocol(number) => format!("meta l4proto {number} "),
        OpenPort::Ports {
            protocol,
            first,
            last,
        } if first == last => format!("{} dport {first} ", protocol.as_str()),
        OpenPort::Ports {
            protocol,
            first,
            last,
        } => format!("{} dport {first}-{last} ", protocol.as_str()),
    }
}

fn translate_rule(recipe: &Recipe, section: &str, rule: &FirewallRule) -> RuleGroup {
    let mut ports: Vec<String> = rule.ports.iter().map(port_match).collect();
    if ports.is_empty() {
        ports.push(String::new());
    }
    let verdict = if rule.masquerade {
        format!("ct mark set ct mark | {MASQUERADE_MARK} accept")
    } else {
        "accept".to_owned()
    };
    let mut lines = Vec::new();
    for (one, from) in side_matches(&recipe.resolve_traffic(&rule.from), "iifname", "saddr") {
        for (other, to) in side_matches(&recipe.resolve_traffic(&rule.to), "oifname", "daddr") {
            if one.zip(other).is_none_or(|(one, other)| one == other) {
                lines.extend(
                    ports
                        .iter()
                        .map(|port| format!("{from}{to}{port}{verdict}")),
                );
            }
        }
    }
    RuleGroup {
        about: format!("[[firewall.{section}]]"),
        lines,
    }
}

/// Returns the rules of the forward chain. The first that matches decides about masquerading.
fn forward_rules(recipe: &Recipe, network: &Network, firewall: &Firewall) -> Vec<RuleGroup> {
    let bridges = network
        .bundles
        .iter()
        .filter(|bundle| bundle.kind == BundleKind::Bridge)
        .map(|bridge| RuleGroup {
            about: "Bridged traffic passes here once br_netfilter is loaded.".to_owned(),
            lines: vec![format!(
                "iifname \"{0}\" oifname \"{0}\" accept",
                bridge.name
            )],
        });
    let rules = firewall.forward.iter();
    let rules = rules.map(|rule| translate_rule(recipe, "forward", rule));
    rules.chain(bridges).collect()
}

/// Returns the quoted names of the interfaces that lead out of the node. They never count as those
/// of containers, whatever they are called.
fn external_interfaces(network: &Network) -> String {
    let extras = network.extra.iter().map(|one| (&one.interface, one.vlan));
    let mut names: BTreeSet<String> = extras
        .chain([(&network.interface, network.vlan)])
        .flat_map(|(interface, vlan)| [interface.to_string(), link_name(interface, vlan)])
        .collect();
    for bundle in &network.bundles {
        if !bundle.interfaces.is_empty() {
            names.insert(bundle.name.to_string());
        } else if bundle.name != network.interface {
            names.remove(bundle.name.as_str());
        }
    }
    let quoted: Vec<String> = names.iter().map(|name| format!("\"{name}\"")).collect();
    quoted.join(", ")
}

/// Returns the sysctl.d(5) lines that turn on forwarding for the families that the rules match.
fn forwarding_sysctls(recipe: &Recipe, firewall: &Firewall) -> String {
    let is_used = |family: fn(&TrafficMatch) -> bool| {
        let mut rules = firewall.forward.iter();
        rules.any(|rule| {
            family(&recipe.resolve_traffic(&rule.from)) && family(&recipe.resolve_traffic(&rule.to))
        })
    };
    let mut text = String::new();
    if is_used(TrafficMatch::has_ipv4) {
        text.push_str("net.ipv4.ip_forward = 1\n");
    }
    if is_used(TrafficMatch::has_ipv6) {
        text.push_str("net.ipv6.conf.all.forwarding = 1\n");
    }
    text
}

/// Adds the node's firewall to its layer, if it has one.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    ssh_ports: Vec<u16>,
) -> Result<(), ComposeNodeError> {
    let Some(firewall) = &node.firewall else {
        return Ok(());
    };
    let rules = render_ruleset(recipe, node, firewall, ssh_ports)?;
    layer.add_text("etc/nftables.conf", rules)?;
    let settings = forwarding_sysctls(recipe, firewall);
    if !settings.is_empty() {
        layer.add_text("etc/sysctl.d/20-firewall.conf", settings)?;
    }
    let path = "etc/systemd/system/nftables.service.d/imgbuild.conf";
    layer.add_text(path, UNIT_OVERRIDE.to_owned())?;
    // nftables.service is ordered before the network, so the rules load first.
    layer.add_link(
        "etc/systemd/system/sysinit.target.wants/nftables.service",
        "/usr/lib/systemd/system/nftables.service",
    )
}

/// Renders the node's `/etc/nftables.conf`.
fn render_ruleset(
    recipe: &Recipe,
    node: &Node,
    firewall: &Firewall,
    ssh_ports: Vec<u16>,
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
    let mut rules: Vec<RuleGroup> = Vec::new();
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
        rules.extend(RuleGroup::accept_tcp("etcd's members.", peer_ports, &peers));
        rules.extend(RuleGroup::accept_tcp(
            "etcd's clients.",
            client_ports,
            &clients,
        ));
        rules.extend(RuleGroup::accept_tcp(
            "etcd's metrics.",
            metrics_ports,
            &clients,
        ));
    }
    rules.extend(RuleGroup::accept_tcp(
        "The ssh server.",
        ssh_ports,
        &firewall.ssh,
    ));
    if !firewall.open.is_empty() {
        let lines = firewall.open.iter();
        rules.push(RuleGroup {
            about: "Open to everyone.".to_owned(),
            lines: lines
                .map(|open| format!("{}accept", port_match(open)))
                .collect(),
        });
    }
    let input = firewall.input.iter();
    rules.extend(input.map(|rule| translate_rule(recipe, "input", rule)));
    let masquerades = firewall.forward.iter().any(|rule| rule.masquerade);
    RULESET.render(context! {
        node => node.name.as_str(),
        input => Serde(rules),
        forward => Serde(forward_rules(recipe, &node.network, firewall)),
        containers => firewall.containers.then(|| [&ENGINES[..], &PODS].concat()),
        pods => PODS,
        own_interfaces => external_interfaces(&node.network),
        masquerade => masquerades.then_some(MASQUERADE_MARK),
    })
}
