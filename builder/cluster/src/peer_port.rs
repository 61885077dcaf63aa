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
//!
//! Certificates that were made by hand usually lack `::1`. So during a takeover, members also accept the hosts of all
//! peer URLs, which such a certificate must have.

use imgbuild_pki::{AltName, Certificate};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, PeerFilter};
use imgbuild_recipe::values::{ListenAddress, San};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

pub(crate) const PEER_SAN: IpAddr = IpAddr::V6(Ipv6Addr::LOCALHOST);

/// Returns the names of which the built-in filter requires one.
pub(crate) fn list_hosts(recipe: &Recipe) -> Vec<String> {
    let mut hosts = vec![PEER_SAN.to_string()];
    for member in recipe.members().filter(|_| recipe.cluster.is_taking_over) {
        hosts.push(member.address.to_string());
        let urls = member.advertised.peer.iter();
        hosts.extend(urls.map(|url| url.host().to_string()));
    }
    hosts
}

/// Whether the filter on a member's peer port lets a certificate pass.
pub fn accepts(recipe: &Recipe, member: MemberNode<'_>, certificate: &Certificate) -> bool {
    let names = certificate.alt_names();
    let has_host = |host: &String| {
        names.iter().any(|name| match name {
            AltName::Ip(address) => host.trim_matches(['[', ']']).parse() == Ok(*address),
            AltName::Dns(name) => San::Dns(name.clone()).covers(&host.to_ascii_lowercase()),
        })
    };
    match recipe.peer_filter(member) {
        PeerFilter::Default | PeerFilter::Overridden { .. } => {
            list_hosts(recipe).iter().any(has_host)
        }
        PeerFilter::Hosts(hosts) => hosts.iter().any(has_host),
        PeerFilter::CommonNames(allowed) => certificate
            .common_name()
            .is_some_and(|name| allowed.contains(&name)),
    }
}

/// Whether the member's server certificate has to keep [`PEER_SAN`].
pub(crate) fn clients_need_san(member: MemberNode<'_>) -> bool {
    let http = member.tuning.https_listeners().unwrap_or_default();
    let http = http.into_iter().map(ListenAddress::from);
    let mut listeners = member.tuning.listeners.client.iter().copied().chain(http);
    member.extra_sans.contains(&San::Ip(PEER_SAN))
        || listeners.any(|at| at.covers(SocketAddr::new(PEER_SAN, at.socket().port())))
}
