//! Detection of local and private network addresses.

use reqwest::Url;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Whether a URL's host is this machine or on a private network. Host names are resolved, and those
/// that cannot be (behind a proxy, for example) count as public.
///
/// DNS could return a different address at connection time. The download is verified against a
/// digest or signature regardless.
pub(crate) async fn is_internal_url(url: &Url) -> bool {
    let Some(host) = url.host_str() else {
        return false;
    };
    let plain = host.trim_start_matches('[').trim_end_matches(']');
    if let Ok(address) = plain.parse() {
        return is_internal(address);
    }
    let name = host.trim_end_matches('.').to_ascii_lowercase();
    if name == "localhost" || name.ends_with(".localhost") {
        return true;
    }
    let port = url.port_or_known_default().unwrap_or(0);
    match tokio::net::lookup_host((name, port)).await {
        Ok(mut found) => found.any(|address| is_internal(address.ip())),
        Err(_) => false,
    }
}

fn is_internal(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_internal_v4(address),
        IpAddr::V6(address) => match embedded_ipv4(address) {
            Some(address) => is_internal_v4(address),
            None => is_internal_v6(address),
        },
    }
}

/// Whether the address is non-global according to IANA's special-purpose IPv4 registry (RFC 6890).
fn is_internal_v4(address: Ipv4Addr) -> bool {
    let [a, b, c, _] = address.octets();
    address.is_loopback()
        || address.is_private()
        || address.is_link_local()
        || address.is_multicast()
        || a == 0
        || a >= 240
        // Carrier-grade NAT (RFC 6598), protocol assignments, benchmarking (RFC 2544).
        || (a == 100 && b & 0xc0 == 64)
        || (a, b, c) == (192, 0, 0)
        || (a == 198 && b & 0xfe == 18)
}

/// Whether the address is loopback, unspecified, unique local (RFC 4193), link-local, site-local or
/// multicast.
fn is_internal_v6(address: Ipv6Addr) -> bool {
    let first = address.segments()[0];
    address.is_loopback()
        || address.is_unspecified()
        || address.is_multicast()
        || first & 0xfe00 == 0xfc00
        || first & 0xff80 == 0xfe80
}

/// Extracts the IPv4 address from a mapped (RFC 4291 2.5.5.2), translated (RFC 6052 2.1) or 6to4
/// (RFC 3056) IPv6 address.
fn embedded_ipv4(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let of = |high: u16, low: u16| {
        let ([a, b], [c, d]) = (high.to_be_bytes(), low.to_be_bytes());
        Ipv4Addr::new(a, b, c, d)
    };
    match address.segments() {
        [0, 0, 0, 0, 0, 0xffff, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            Some(of(high, low))
        }
        [0x2002, high, low, ..] => Some(of(high, low)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classifies_internal_and_public_addresses() {
        for internal in [
            "127.0.0.1",
            "127.8.9.1",
            "0.0.0.0",
            "10.1.2.3",
            "172.31.0.1",
            "192.168.0.9",
            "169.254.169.254",
            "100.64.0.1",
            "255.255.255.255",
            "::1",
            "::",
            "fd00::1",
            "fe80::1",
            "fec0::1",
            "::ffff:10.0.0.1",
            "64:ff9b::7f00:1",
            "2002:a00:1::1",
        ] {
            assert!(is_internal(internal.parse().unwrap()), "{internal}");
        }
        for public in [
            "151.101.2.132",
            "172.32.0.1",
            "100.128.0.1",
            "2a04:4e42::644",
            "::ffff:1.1.1.1",
            "2002:101:101::1",
        ] {
            assert!(!is_internal(public.parse().unwrap()), "{public}");
        }
    }

    #[tokio::test]
    async fn classifies_internal_and_public_urls() {
        for internal in [
            "http://localhost/x",
            "http://LOCALHOST./x",
            "http://a.localhost:81/",
            "http://[::1]:80/",
            "https://[::ffff:127.0.0.1]/",
            "http://0x7f000001/",
            "http://2130706433/",
            "http://127.1/",
        ] {
            assert!(
                is_internal_url(&internal.parse().unwrap()).await,
                "{internal}"
            );
        }
        for public in ["https://151.101.2.132/", "file:///etc/passwd"] {
            assert!(!is_internal_url(&public.parse().unwrap()).await, "{public}");
        }
    }
}
