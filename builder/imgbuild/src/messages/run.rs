//! JSON output of `run`.

use schemars::JsonSchema;
use serde::Serialize;

/// A running node.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct RunningNode {
    /// Its name.
    pub(crate) node: String,
    /// The machine that QEMU emulates, as named by `--machine`.
    pub(crate) machine: &'static str,
    /// Its state, as text; starts with `healthy` if the node is healthy.
    pub(crate) state: String,
    /// Whether it is disconnected from the network.
    pub(crate) cut: bool,
    /// The member's client URL on this machine; empty if the node is not a member.
    pub(crate) endpoint: String,
    /// The loopback port of its ssh server; null when it has none.
    pub(crate) ssh_port: Option<u16>,
    /// Its ports from `--forward`.
    pub(crate) forwards: Vec<PortForward>,
    /// Its last report on the console.
    pub(crate) report: Option<String>,
    /// The failed units in that report.
    pub(crate) failed: Vec<String>,
    /// Seconds since the nodes were started.
    pub(crate) seconds: f64,
}

/// A node's TCP port that can be reached from this machine.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PortForward {
    /// The port on the node.
    pub(crate) port: u16,
    /// Its address on this machine, such as `127.0.0.1:8080`.
    pub(crate) address: String,
}

/// A cluster in which all nodes are healthy.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Healthy {
    /// Seconds since the nodes were started.
    pub(crate) seconds: f64,
    /// The members' client URLs on this machine, separated by commas as for etcdctl; empty without etcd.
    pub(crate) endpoints: String,
}
