//! Describes the state of nodes.

use crate::messages::run;
use imgbuild_lab::{BootPhase, NodeStatus};
use imgbuild_operate::api::Endpoint;
use imgbuild_operate::api::addresses::{ClusterAddresses, MemberAddress, NonMemberAddress};
use std::net::Ipv4Addr;

pub(super) fn all_healthy(status: &[NodeStatus]) -> bool {
    status
        .iter()
        .all(|node| matches!(node.phase, BootPhase::Healthy { .. } | BootPhase::Running))
}

/// Returns the reason the cluster cannot become healthy, if any node has reported one.
pub(super) fn fatal_failure(status: &[NodeStatus]) -> Option<String> {
    status.iter().find_map(|node| match &node.phase {
        BootPhase::Failing(reason) => {
            Some(format!("etcd does not start on {}: {reason}", node.name))
        }
        BootPhase::CannotStart(reason) => Some(format!("{} cannot start: {reason}", node.name)),
        _ => None,
    })
}

/// Describes all nodes in one sentence.
pub(super) fn format_inline(status: &[NodeStatus]) -> String {
    let states: Vec<String> = status
        .iter()
        .map(|node| format!("{} is {}", node.name, describe_phase(&node.phase)))
        .collect();
    states.join(", ")
}

/// Describes all nodes, one per line.
pub(super) fn format_lines(status: &[NodeStatus]) -> String {
    let lines: Vec<String> = status
        .iter()
        .map(|node| format!("{:16} {}", node.name.as_str(), describe_state(node)))
        .collect();
    lines.join("\n")
}

/// Describes a node's state, including whether its disk is full and whether it is disconnected.
pub(super) fn describe_state(node: &NodeStatus) -> String {
    let cut = if node.cut { ", disconnected" } else { "" };
    let is_full = node
        .report
        .as_ref()
        .is_some_and(|it| it.contains(" disk=full"));
    // A failing etcd gives it as its reason.
    let full = match node.phase {
        BootPhase::Healthy { .. }
        | BootPhase::Unhealthy(_)
        | BootPhase::Running
        | BootPhase::Degraded(_)
        | BootPhase::System
            if is_full =>
        {
            ", but the disk is full"
        }
        _ => "",
    };
    format!("{}{full}{cut}", describe_phase(&node.phase))
}

/// Converts a node's status to its JSON form. `seconds` is the time since the start.
pub(super) fn to_message(node: &NodeStatus, seconds: f64) -> run::RunningNode {
    run::RunningNode {
        node: node.name.to_string(),
        machine: node.machine,
        state: describe_state(node),
        cut: node.cut,
        endpoint: client_url(node).unwrap_or_default(),
        ssh_port: node.ports.ssh,
        forwards: port_forwards(node).collect(),
        report: node.report.clone(),
        failed: node.failed.clone(),
        seconds,
    }
}

pub(super) fn port_forwards(node: &NodeStatus) -> impl Iterator<Item = run::PortForward> {
    node.ports.others.iter().map(|port| run::PortForward {
        port: port.node,
        address: format!("127.0.0.1:{}", port.loopback),
    })
}

/// Returns a member's client URL on this machine.
fn client_url(node: &NodeStatus) -> Option<String> {
    let port = node.ports.client?;
    Some(format!("https://127.0.0.1:{port}"))
}

/// Returns all members' URLs in etcdctl's format. Empty if there is no etcd.
pub(super) fn client_urls(status: &[NodeStatus]) -> String {
    let all: Vec<String> = status.iter().filter_map(client_url).collect();
    all.join(",")
}

/// Returns the nodes' addresses on this machine.
pub(super) fn local_addresses(status: &[NodeStatus]) -> ClusterAddresses {
    let mut addresses = ClusterAddresses::default();
    for one in status {
        let node = one.name.to_string();
        let ssh = one.ports.ssh;
        let ssh = ssh.map(|port| (Ipv4Addr::LOCALHOST, port).into());
        match one.ports.client {
            Some(port) => addresses.members.push(MemberAddress {
                node: Some(node),
                endpoint: Endpoint::loopback(port),
                http: None,
                is_raspberry_pi: one.is_raspberry_pi,
                ssh,
            }),
            None => addresses.others.push(NonMemberAddress { node, ssh }),
        }
    }
    addresses
}

/// Returns the last `count` lines of `text`.
pub(super) fn last_lines(text: &str, count: usize) -> String {
    let all: Vec<&str> = text.lines().collect();
    all[all.len().saturating_sub(count)..].join("\n")
}

fn describe_phase(phase: &BootPhase) -> String {
    match phase {
        BootPhase::Off => "off".to_owned(),
        BootPhase::Firmware => "starting".to_owned(),
        BootPhase::Kernel => "booting".to_owned(),
        BootPhase::Locked => "waiting for its state key".to_owned(),
        BootPhase::CannotStart(reason) => format!("unable to start: {reason}"),
        BootPhase::System => "starting services".to_owned(),
        BootPhase::NoAddress => "running, but without its address".to_owned(),
        BootPhase::Awaiting(names) => format!("without data, waiting for {}", names.join(" and ")),
        BootPhase::Failing(output) => format!("etcd does not start: {output}"),
        BootPhase::Unhealthy(reason) if reason.is_empty() => "etcd has no quorum".to_owned(),
        BootPhase::Unhealthy(reason) => format!("etcd unhealthy: {reason}"),
        BootPhase::Healthy {
            leader: true,
            version,
        } => format!("healthy, leader, etcd {version}"),
        BootPhase::Healthy { version, .. } => format!("healthy, etcd {version}"),
        BootPhase::Running => "healthy".to_owned(),
        BootPhase::Degraded(units) => format!("running, but {} failed", units.join(" and ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_lab::gateway::NodePorts;

    fn node(name: &str, phase: BootPhase) -> NodeStatus {
        NodeStatus {
            is_raspberry_pi: false,
            name: name.parse().unwrap(),
            machine: "fast",
            phase,
            cut: false,
            ports: NodePorts {
                client: Some(2379),
                ssh: None,
                others: Vec::new(),
            },
            report: None,
            failed: Vec::new(),
        }
    }

    #[test]
    fn state_mentions_disconnection() {
        let mut cut = node("a", BootPhase::Unhealthy(String::new()));
        cut.cut = true;
        assert_eq!(describe_state(&cut), "etcd has no quorum, disconnected");
    }

    #[test]
    fn finds_the_node_with_a_failing_etcd() {
        let mut nodes = vec![node("a", BootPhase::System), node("b", BootPhase::Kernel)];
        assert_eq!(fatal_failure(&nodes), None);
        nodes.push(node("c", BootPhase::Failing("no such file".to_owned())));
        assert_eq!(
            fatal_failure(&nodes).unwrap(),
            "etcd does not start on c: no such file"
        );
        assert!(format_inline(&nodes).ends_with("c is etcd does not start: no such file"));
    }
}
