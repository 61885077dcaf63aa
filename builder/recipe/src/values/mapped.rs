//! IP address parsing that rejects IPv4-mapped IPv6 addresses.

use std::net::IpAddr;

/// Parses an IP address, rejecting IPv4-mapped ones (`::ffff:10.0.0.1`, RFC 4291, section 2.5.5.2).
/// They never appear in packets, so a node with such an address would be unreachable.
pub(crate) fn ip_address(text: &str) -> Option<IpAddr> {
    text.parse().ok().filter(|ip| !is_mapped(*ip))
}

/// Whether `address` is an IPv4-mapped IPv6 address.
pub(crate) fn is_mapped(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(six) if six.to_ipv4_mapped().is_some())
}
