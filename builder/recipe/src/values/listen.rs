//! etcd's listen addresses and advertised URLs.

use super::{San, ValueError, is_mapped, value_error};
use imgbuild_base::{HostName, NodeName};
use serde::Serialize;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// An IP address and a port to listen on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct ListenAddress(SocketAddr);

impl ListenAddress {
    pub const fn socket(self) -> SocketAddr {
        self.0
    }

    /// Whether the two addresses conflict: they have the same port, and their IP addresses are
    /// equal or one is a wildcard that covers the other.
    pub fn conflicts_with(self, other: SocketAddr) -> bool {
        let (one, two) = (self.0.ip(), other.ip());
        self.0.port() == other.port()
            && (one == two || wildcard_covers(one, two) || wildcard_covers(two, one))
    }

    /// Whether this is a wildcard address (`0.0.0.0` or `[::]`) that also covers `other`.
    pub fn covers(self, other: SocketAddr) -> bool {
        self.0.port() == other.port() && wildcard_covers(self.0.ip(), other.ip())
    }
}

/// Whether `all` is a wildcard that covers `one`. Go's IPv6 sockets also accept IPv4.
fn wildcard_covers(all: IpAddr, one: IpAddr) -> bool {
    all.is_unspecified() && (all.is_ipv6() || one.is_ipv4())
}

impl From<SocketAddr> for ListenAddress {
    fn from(at: SocketAddr) -> Self {
        Self(at)
    }
}

impl fmt::Display for ListenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for ListenAddress {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        text.parse()
            .ok()
            .filter(|at: &SocketAddr| at.port() != 0 && !is_mapped(at.ip()))
            .map(Self)
            .ok_or_else(|| value_error(text, "an IP address and a port, such as 10.9.0.1:2379"))
    }
}

/// A URL that a member advertises: `https://`, a name or address, and a port.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AdvertisedUrl {
    host: San,
    port: u16,
}

impl AdvertisedUrl {
    /// Returns the name or address, which the member's certificates must cover.
    pub const fn host(&self) -> &San {
        &self.host
    }

    pub const fn port(&self) -> u16 {
        self.port
    }
}

impl fmt::Display for AdvertisedUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            San::Ip(address) => write!(f, "https://{}", SocketAddr::new(*address, self.port)),
            San::Dns(name) => write!(f, "https://{name}:{}", self.port),
        }
    }
}

impl Serialize for AdvertisedUrl {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl FromStr for AdvertisedUrl {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        const EXPECTED: &str = "an https URL with a host and a port";
        let bad = || value_error(text, EXPECTED);
        let origin = super::web::parse_origin(text).filter(|_| text.starts_with("https:"));
        let (host, port) = origin.ok_or_else(bad)?;
        let host: San = host.parse().map_err(|_| bad())?;
        if port == 0 || matches!(host, San::Ip(address) if address.is_unspecified()) {
            return Err(bad());
        }
        Ok(Self { host, port })
    }
}

/// An [`AdvertisedUrl`] with `{name}`, `{hostname}` and `{address}` placeholders for a node's
/// values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UrlPattern(String);

impl UrlPattern {
    /// Expands the pattern for a node.
    ///
    /// # Errors
    /// Returns [`ValueError`] if the expanded host name is too long.
    pub fn expand(
        &self,
        name: &NodeName,
        hostname: &HostName,
        address: IpAddr,
    ) -> Result<AdvertisedUrl, ValueError> {
        expand_placeholders(&self.0, name.as_str(), hostname.as_str(), address).parse()
    }
}

fn expand_placeholders(pattern: &str, name: &str, hostname: &str, address: IpAddr) -> String {
    let address = match address {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => format!("[{address}]"),
    };
    pattern
        .replace("{name}", name)
        .replace("{hostname}", hostname)
        .replace("{address}", &address)
}

impl FromStr for UrlPattern {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let trial = expand_placeholders(text, "n", "h", IpAddr::from([192, 0, 2, 1]));
        match trial.parse::<AdvertisedUrl>() {
            Ok(_) => Ok(Self(text.to_owned())),
            Err(error) => Err(value_error(text, error.expected)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_advertised_urls() {
        for good in [
            "https://10.0.0.1:2379",
            "https://[fd00::1]:2380",
            "https://etcd.example.org:443",
        ] {
            let url: AdvertisedUrl = good.parse().unwrap();
            assert_eq!(url.to_string(), good);
        }
        for bad in [
            "http://10.0.0.1:2379",
            "https://10.0.0.1",
            "https://10.0.0.1:0",
            "https://0.0.0.0:2379",
            "https://fd00::1:2379",
            "https://[10.0.0.1]:2379",
            "https://a b:2379",
            "https://a:2379/path",
        ] {
            assert!(bad.parse::<AdvertisedUrl>().is_err(), "{bad}");
        }
    }

    #[test]
    fn expands_url_patterns() {
        let name: NodeName = "e1".parse().unwrap();
        let hostname: HostName = "rack-7".parse().unwrap();
        let of = |text: &str, address: &str| {
            let pattern: UrlPattern = text.parse().unwrap();
            pattern
                .expand(&name, &hostname, address.parse().unwrap())
                .unwrap()
                .to_string()
        };
        assert_eq!(
            of("https://{name}.example.org:2379", "10.0.0.1"),
            "https://e1.example.org:2379"
        );
        assert_eq!(
            of("https://{address}:2379", "fd00::1"),
            "https://[fd00::1]:2379"
        );
        assert_eq!(
            of("https://{hostname}:2379", "10.0.0.1"),
            "https://rack-7:2379"
        );
        assert!("https://{host}:2379".parse::<UrlPattern>().is_err());
    }

    #[test]
    fn wildcard_address_clashes_with_specific_one() {
        let at = |text: &str| text.parse::<ListenAddress>().unwrap();
        let clash = |one: &str, two: &str| at(one).conflicts_with(at(two).socket());
        assert!(clash("0.0.0.0:2379", "10.0.0.1:2379"));
        assert!(clash("10.0.0.1:2379", "[::]:2379"));
        assert!(!clash("0.0.0.0:2379", "[fd00::1]:2379"));
        assert!(!clash("0.0.0.0:2379", "10.0.0.1:2380"));
        assert!(at("[::]:1").covers(at("10.0.0.1:1").socket()));
        assert!(!at("10.0.0.1:1").covers(at("0.0.0.0:1").socket()));
        assert!("10.0.0.1:0".parse::<ListenAddress>().is_err());
    }
}
