//! Restricts the peer port to members' peer certificates.
//!
//! etcd can require its peers to present a specific SAN. We use `::1` because the peer certificates
//! of all released versions include it. Members with and without the filter therefore accept each
//! other, so a cluster can be updated one node at a time, in any order, and rolled back. With a new
//! name, the first updated member would reject all the others.
//!
//! Client certificates have no SANs, and service certificates are not valid for client
//! authentication. A member's server certificate includes `::1` only if clients can connect to that
//! address.

use imgbuild_recipe::resolved::MemberNode;
use imgbuild_recipe::values::{ListenAddress, San};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

pub(crate) const PEER_SAN: IpAddr = IpAddr::V6(Ipv6Addr::LOCALHOST);

/// Whether the member's server certificate has to keep [`PEER_SAN`].
pub(crate) fn clients_need_san(member: MemberNode<'_>) -> bool {
    let http = member.tuning.https_listeners().unwrap_or_default();
    let http = http.into_iter().map(ListenAddress::from);
    let mut listeners = member.tuning.listeners.client.iter().copied().chain(http);
    member.extra_sans.contains(&San::Ip(PEER_SAN))
        || listeners.any(|at| at.covers(SocketAddr::new(PEER_SAN, at.socket().port())))
}
