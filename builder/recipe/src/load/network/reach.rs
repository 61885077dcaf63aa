//! Checks which addresses a host in a subnet can use or reach.

use crate::resolved::Neighbours;
use ipnet::IpNet;
use std::net::IpAddr;

/// Whether `address` is in fe80::/10 (RFC 4291, section 2.5.6).
pub(in crate::load) fn is_link_local(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.segments()[0] & 0xffc0 == 0xfe80)
}

/// Returns a reason and a hint if `address` is not a valid host address in `subnet`.
pub(in crate::load) fn find_address_problem(
    address: IpAddr,
    subnet: &IpNet,
) -> Option<(&'static str, String)> {
    if !subnet.contains(&address) {
        return Some((
            "outside the subnet",
            format!(
                "the subnet is {subnet}: {} to {}",
                subnet.network(),
                subnet.broadcast()
            ),
        ));
    }
    // On a point-to-point link, both addresses are hosts (RFC 3021, RFC 6164).
    if subnet.max_prefix_len() - subnet.prefix_len() <= 1 {
        return None;
    }
    let hosts = || "choose another address in the subnet".to_owned();
    if address == subnet.network() {
        return Some(("the subnet's network address", hosts()));
    }
    if subnet.addr().is_ipv4() && address == subnet.broadcast() {
        return Some(("the subnet's broadcast address", hosts()));
    }
    None
}

/// Whether a router outside the subnet is still reachable. IPv6 link-local addresses are on every
/// link, and the router is assumed to be on-link if the host is alone in its subnet (/32, /128) or
/// the network is routed.
pub(super) fn is_on_link(router: IpAddr, subnet: &IpNet, neighbours: Neighbours) -> bool {
    let same_family = router.is_ipv4() == subnet.addr().is_ipv4();
    let alone = subnet.prefix_len() == subnet.max_prefix_len() && router != subnet.addr();
    let routed = neighbours == Neighbours::Routed && !subnet.contains(&router);
    let usable = !router.is_unspecified() && !router.is_multicast() && !router.is_loopback();
    same_family && usable && (is_link_local(router) || alone || routed)
}
