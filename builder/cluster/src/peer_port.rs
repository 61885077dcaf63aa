//! Closes the peer port to everything but members' peer certificates.
//!
//! etcd can require one SAN of its peers. That SAN is `::1`, because the peer certificates of all released
//! versions have it: members with and without the filter accept each other, so a cluster can be changed one node at
//! a time, in any order, and rolled back. With a new name, the first changed member would refuse all others.
//!
//! Client certificates have no SANs, and those of services are not valid for clients. A member's server
//! certificate has `::1` only if clients can connect there.

use imgbuild_recipe::etcd_options::OptionValue;
use imgbuild_recipe::resolved::MemberNode;
use imgbuild_recipe::values::{ListenAddress, San};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

pub(crate) const PEER_SAN: IpAddr = IpAddr::V6(Ipv6Addr::LOCALHOST);

/// Whether the member's server certificate has to keep [`PEER_SAN`].
pub(crate) fn clients_need_san(member: MemberNode<'_>) -> bool {
    let http_urls = match member.tuning.options.get("listen-client-http-urls") {
        Some(OptionValue::List(urls)) => urls.as_slice(),
        _ => &[],
    };
    let http = http_urls.iter().filter_map(|url| {
        let address = url.strip_prefix("https://")?.trim_end_matches('/');
        address.parse::<SocketAddr>().ok().map(ListenAddress::from)
    });
    let mut listeners = member.tuning.listeners.client.iter().copied().chain(http);
    member.extra_sans.contains(&San::Ip(PEER_SAN))
        || listeners.any(|at| at.covers(SocketAddr::new(PEER_SAN, at.socket().port())))
}
