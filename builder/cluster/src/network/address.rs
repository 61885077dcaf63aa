//! The check that a node has its address, which its status report and its agent run.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use imgbuild_recipe::resolved::{Addressing, Node};
use std::net::IpAddr;

const HAS_ADDRESS: &str = include_str!("../../../../overlays/node/has-address");

pub(super) fn add(layer: &mut LayerTree, node: &Node) -> Result<(), ComposeNodeError> {
    let is_leased = node.network.addressing == Addressing::Dhcp;
    let pattern = match node.address {
        // Clouds lease a private address and translate the public one to it.
        IpAddr::V4(address) if is_leased && !address.is_private() && node.member().is_none() => {
            "*".to_owned()
        }
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => format!("{:032x}", address.to_bits()),
    };
    let line = format!("{} {pattern}\n", node.address);
    layer.add_text("usr/lib/imgbuild/address", line)?;
    let path = "usr/lib/imgbuild/has-address";
    layer.add_file(path, 0o755, Owner::ROOT, HAS_ADDRESS)
}
