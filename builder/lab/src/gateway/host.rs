//! The gateway's configuration: nodes and forwarded ports.

use std::net::{IpAddr, SocketAddr};

/// A node's addresses on its network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NetworkHost {
    pub mac: [u8; 6],
    pub address: IpAddr,
    pub router: Option<IpAddr>,
}

/// A port to forward from loopback to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardRule {
    pub to: SocketAddr,
    /// Source address for the connections, if a specific one is needed.
    pub from: Option<IpAddr>,
    /// The loopback port, or `None` for any free one.
    pub local: Option<u16>,
}
