//! Interface names and subject alternative names.

use super::{ValueError, ip_address, serialize_as_text, value_error};
use imgbuild_base::HostName;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

serialize_as_text!(InterfaceName, San);

/// A network interface name: 1 to 15 printable ASCII characters without `/`, `:`, `%` or quotes, so
/// that both Linux and systemd.network treat it literally.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct InterfaceName(String);

impl InterfaceName {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the kernel could give this name to a wired card: eth0, eth1 and so on.
    pub fn is_kernel_ethernet(&self) -> bool {
        let number = self.0.strip_prefix("eth");
        number.is_some_and(|number| number.parse::<u32>().is_ok())
    }
}

impl FromStr for InterfaceName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let fits = (1..=15).contains(&text.len());
        let allowed =
            |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_' | b'@');
        if fits && text.bytes().all(allowed) && !matches!(text, "." | "..") {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "an interface name: 1 to 15 letters, digits, '.', '-', '_' or '@', such as eth0",
            ))
        }
    }
}

/// An additional name in a node's certificate (X.509 subjectAltName).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum San {
    /// A DNS name of dot-separated host name labels. In a certificate, the first may be `*`.
    Dns(String),
    Ip(IpAddr),
}

impl San {
    /// Whether a certificate with this SAN is valid for the DNS name `host` (RFC 9525 6.3).
    pub fn covers(&self, host: &str) -> bool {
        let Self::Dns(name) = self else {
            return false;
        };
        match name.strip_prefix("*.") {
            Some(domain) => host.split_once('.').is_some_and(|(_, rest)| rest == domain),
            None => name == host,
        }
    }
}

impl fmt::Display for San {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dns(name) => f.pad(name),
            Self::Ip(ip) => fmt::Display::fmt(ip, f),
        }
    }
}

impl FromStr for San {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if let Some(ip) = ip_address(text) {
            return Ok(Self::Ip(ip));
        }
        let looks_like_ip = text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.');
        let labels = text
            .split('.')
            .all(|label| label.parse::<HostName>().is_ok());
        if labels && !looks_like_ip && text.len() <= 253 {
            Ok(Self::Dns(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a DNS name in lower case or an IP address, such as etcd.example.org",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn validates_interface_names() {
        assert!(good::<InterfaceName>(&[
            "eth0",
            "enp0s31f6",
            "eth0.100",
            "wlx0123456789ab"
        ]));
        assert!(bad::<InterfaceName>(&[
            "",
            ".",
            "eth 0",
            "a/b",
            "sixteencharacter",
            "e*"
        ]));
    }

    #[test]
    fn parses_ip_and_dns_sans() {
        assert_eq!("10.0.0.1".parse(), Ok(San::Ip(IpAddr::from([10, 0, 0, 1]))));
        assert_eq!("a.example".parse(), Ok(San::Dns("a.example".into())));
        assert!(bad::<San>(&[
            "",
            "10.0.0",
            "10.0.0.256",
            "A.example",
            "a..b",
            "*.a",
            "a:1"
        ]));
    }
}
