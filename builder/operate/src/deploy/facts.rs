//! The inputs of a forecast: a node as it is, and the system that it is to run.

use super::comparison::LayerReader;
use crate::api::EndpointStatus;
use crate::node::NodeState;
use imgbuild_base::{Digest, Epoch};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
use std::net::IpAddr;

#[derive(Clone, Copy)]
pub(super) struct NodeFacts<'a> {
    pub(super) state: &'a NodeState,
    pub(super) read_layer: LayerReader<'a>,
    /// `None` if it has answered at the address that it is to have.
    pub(super) address: Option<IpAddr>,
    /// `None` unless its etcd answers.
    pub(super) etcd: Option<&'a EndpointStatus>,
    /// When the certificate that its etcd serves expires.
    pub(super) served_until: Option<Epoch>,
    /// Whether it is among the cluster's members. `None` if the cluster cannot tell.
    pub(super) is_listed: Option<bool>,
}

#[derive(Clone, Copy)]
pub(super) struct NewSystem<'a> {
    pub(super) request: &'a BuildRequest,
    pub(super) node: &'a Node,
    pub(super) system: &'a NodeSystem,
    pub(super) secret: &'a ClusterSecret,
    /// Identifies the cluster's own Secure Boot key, if that has signed the system.
    pub(super) signer: Option<Digest>,
}
