//! String newtypes used only for parsing. Other code uses the plain inner types.

use crate::resolved::{BootReserve, DiskSize};
use crate::values::{San, SourcePath, SubjectName, ValueError, ip_address, is_mapped, value_error};
use imgbuild_base::{SizeError, TreePath};
use ipnet::IpNet;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IpText(pub(crate) IpAddr);

impl FromStr for IpText {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        ip_address(text).map(Self).ok_or_else(|| {
            value_error(text, "an IP address (write IPv4 addresses without ::ffff:)")
        })
    }
}

/// A node's address, optionally with a prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeAddress {
    pub(crate) ip: IpAddr,
    /// The network that the prefix length implies.
    pub(crate) subnet: Option<IpNet>,
}

impl FromStr for NodeAddress {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let Some((address, length)) = text.split_once('/') else {
            return text.parse().map(|IpText(ip)| Self { ip, subnet: None });
        };
        let IpText(ip) = address.parse()?;
        let net = length
            .parse()
            .ok()
            .and_then(|length| IpNet::new(ip, length).ok());
        let net = net.filter(|net| net.prefix_len() >= 8).ok_or_else(|| {
            value_error(
                text,
                "an address with a prefix length from 8 to 32, or to 128 for IPv6",
            )
        })?;
        Ok(Self {
            ip,
            subnet: Some(net.trunc()),
        })
    }
}

/// A network and its prefix length. The caller must reject set host bits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subnet(pub(crate) IpNet);

impl FromStr for Subnet {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let net: Option<IpNet> = text.parse().ok();
        net.filter(|net| !is_mapped(net.addr()))
            .map(Self)
            .ok_or_else(|| {
                value_error(
                    text,
                    "a subnet: expected a network address, '/' and a prefix length (IPv4 without \
                 ::ffff:)",
                )
            })
    }
}

/// `off` or an address and port to listen on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListenSetting(pub(crate) Option<SocketAddr>);

impl FromStr for ListenSetting {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text {
            "off" => Ok(Self(None)),
            _ => text
                .parse()
                .ok()
                .filter(|at: &SocketAddr| !is_mapped(at.ip()))
                .map(|at| Self(Some(at)))
                .ok_or_else(|| value_error(text, "\"off\" or an IP address and a port")),
        }
    }
}

/// A name in a certificate, which unlike other host names may be a wildcard.
#[derive(Clone, Debug)]
pub(crate) struct CertificateName(pub(crate) San);

impl FromStr for CertificateName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if !text.contains('*') {
            return text.parse().map(Self);
        }
        // OpenSSL and browsers ignore a wildcard that only one label follows.
        match text.strip_prefix("*.").map(str::parse) {
            Some(Ok(San::Dns(domain))) if domain.contains('.') && text.len() <= 253 => {
                Ok(Self(San::Dns(text.to_owned())))
            }
            _ => Err(value_error(
                text,
                "a wildcard that clients accept: expected \"*.\" and a domain of two or more labels, \
                 such as *.example.org",
            )),
        }
    }
}

/// A certificate's common name, or an empty string for none.
#[derive(Clone, Debug)]
pub(crate) struct CommonName(pub(crate) Option<SubjectName>);

impl FromStr for CommonName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text {
            "" => Ok(Self(None)),
            _ => text.parse().map(Some).map(Self),
        }
    }
}

/// `fit` or a size.
#[derive(Clone, Copy)]
pub(crate) struct DiskSizeText(pub(crate) DiskSize);

impl FromStr for DiskSizeText {
    type Err = SizeError;

    fn from_str(text: &str) -> Result<Self, SizeError> {
        match text {
            "fit" => Ok(Self(DiskSize::Fit)),
            _ => text.parse().map(|size| Self(DiskSize::Exactly(size))),
        }
    }
}

/// `auto`, `minimal` or a size.
#[derive(Clone, Copy)]
pub(crate) struct BootReserveText(pub(crate) BootReserve);

impl FromStr for BootReserveText {
    type Err = SizeError;

    fn from_str(text: &str) -> Result<Self, SizeError> {
        match text {
            "auto" => Ok(Self(BootReserve::Auto)),
            "minimal" => Ok(Self(BootReserve::Minimal)),
            _ => text.parse().map(|size| Self(BootReserve::Exactly(size))),
        }
    }
}

/// An absolute path on the node, limited to printable ASCII characters that have no special meaning
/// in units, shell scripts or YAML.
#[derive(Clone, Debug)]
pub(crate) struct AbsolutePath(TreePath);

impl AbsolutePath {
    pub(crate) fn tree_path(&self) -> &TreePath {
        &self.0
    }

    pub(crate) fn into_tree_path(self) -> TreePath {
        self.0
    }
}

/// The absolute path of a user-supplied file on the node, limited to printable ASCII characters
/// that never need quoting.
#[derive(Clone, Debug)]
pub(crate) struct FilePath(pub(crate) TreePath);

impl FromStr for FilePath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._+-@:,=~".contains(&byte);
        TreePath::new(text)
            .ok()
            .filter(|_| text.starts_with('/') && !text.ends_with('/') && text.bytes().all(plain))
            .map(Self)
            .ok_or_else(|| value_error(text, "an absolute file path without spaces or quotes"))
    }
}

/// An absolute path on the node, in which `*` matches any text.
#[derive(Clone, Debug)]
pub(crate) struct PathPattern(pub(crate) TreePath);

impl FromStr for PathPattern {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let is_valid = text.starts_with('/') && !text.contains(char::is_control);
        let path = TreePath::new(text).ok().filter(|_| is_valid);
        path.map(Self)
            .ok_or_else(|| value_error(text, "an absolute path, with `*` for any text"))
    }
}

/// A file next to the recipe or, with a trailing slash, a directory.
#[derive(Clone, Debug)]
pub(crate) enum FileOrTree {
    File(SourcePath),
    Tree(SourcePath),
}

impl FromStr for FileOrTree {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.ends_with('/') {
            text.parse().map(Self::Tree)
        } else {
            text.parse().map(Self::File)
        }
    }
}

/// The path of a file inside the admin bundle.
#[derive(Clone, Debug)]
pub(crate) struct BundlePath(pub(crate) TreePath);

impl FromStr for BundlePath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let path = format!("/{text}").parse::<AbsolutePath>().ok();
        path.filter(|path| path.0.as_str() == text)
            .map(|path| Self(path.0))
            .ok_or_else(|| value_error(text, "a relative path inside the admin bundle"))
    }
}

impl FromStr for AbsolutePath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._+-".contains(&byte);
        let bad = || {
            value_error(
                text,
                "an absolute path of letters, digits and '/', '.', '_', '+', '-'",
            )
        };
        if !text.starts_with('/') || !text.bytes().all(plain) {
            return Err(bad());
        }
        TreePath::new(text).map(Self).map_err(|_| bad())
    }
}
