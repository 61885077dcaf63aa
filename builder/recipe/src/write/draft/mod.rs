//! Generates a new recipe, with the essential keys set and the rest as comments.
//!
//! The descriptions and defaults in the comments come from the key declarations.

mod takeover;
mod text;

pub use takeover::{DraftMember, DraftTakeover, parse_certificate_name};

use crate::keys::texts::{IpText, NodeAddress, Subnet};
use crate::keys::{access, cluster, etcd, firewall, image, network, node, package, pki};
pub use crate::resolved::EtcdSourceKind as Source;
use crate::resolved::{Board, Hardware, ImageFormat};
use crate::values::{Country, HostPath, SshKey, Ssid, ValueError};
use imgbuild_base::{Arch, ClusterName, NodeName};
use ipnet::IpNet;
use std::net::IpAddr;
use std::str::FromStr;
use text::{DraftText, to_string_array};
use toml::Value;

/// The settings for a new recipe. To validate them together, pass [`RecipeDraft::render`] to
/// [`crate::load()`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipeDraft {
    pub name: ClusterName,
    pub board: Board,
    pub arch: Arch,
    pub kernel: DraftKernel,
    pub hardware: Hardware,
    /// The hypervisor's format, or `None` for raw images of the default size.
    pub format: Option<ImageFormat>,
    /// The source of etcd, or `None` for a recipe without etcd.
    pub source: Option<Source>,
    /// `None` if each node has its own network.
    pub subnet: Option<IpNet>,
    pub gateway: Option<IpAddr>,
    pub dns: Vec<IpAddr>,
    pub wifi: Option<DraftWifi>,
    pub ssh_keys: Vec<SshKey>,
    pub nodes: Vec<DraftNode>,
    pub takeover: Option<DraftTakeover>,
}

/// The origin of a new recipe's kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DraftKernel {
    Stable,
    /// A Raspberry Pi 5 needs its drivers.
    Backports,
}

/// Parses a subnet in recipe syntax.
///
/// # Errors
/// Returns a [`ValueError`] that describes the expected format.
pub fn parse_subnet(text: &str) -> Result<IpNet, ValueError> {
    text.parse().map(|Subnet(subnet)| subnet)
}

/// Parses an IP address in recipe syntax.
///
/// # Errors
/// Returns a [`ValueError`] that describes the expected format.
pub fn parse_address(text: &str) -> Result<IpAddr, ValueError> {
    text.parse().map(|IpText(address)| address)
}

/// A node in a new recipe, parsed from `NAME=ADDRESS[/LENGTH][@GATEWAY]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DraftNode {
    pub name: NodeName,
    pub address: IpAddr,
    pub prefix_length: Option<u8>,
    pub gateway: Option<IpAddr>,
}

impl DraftNode {
    /// Creates a node in the cluster's subnet.
    pub const fn new(name: NodeName, address: IpAddr) -> Self {
        Self {
            name,
            address,
            prefix_length: None,
            gateway: None,
        }
    }

    /// Parses `ADDRESS[/LENGTH][@GATEWAY]`.
    pub fn with_address(name: NodeName, text: &str) -> Result<Self, DraftNodeError> {
        let (own, gateway) = match text.split_once('@') {
            Some((own, gateway)) => (own, Some(gateway)),
            None => (text, None),
        };
        let invalid = |text: &str| DraftNodeError::Address(text.to_owned());
        let own: NodeAddress = own.parse().map_err(|_| invalid(own))?;
        Ok(Self {
            name,
            address: own.ip,
            prefix_length: own.subnet.map(|subnet| subnet.prefix_len()),
            gateway: gateway
                .map(|text| parse_address(text).map_err(|_| invalid(text)))
                .transpose()?,
        })
    }
}

/// The Wi-Fi settings of a new recipe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DraftWifi {
    pub ssid: Ssid,
    pub country: Country,
    pub passphrase_file: HostPath,
}

impl Source {
    /// Returns the default etcd source for `arch`.
    pub fn default_for(arch: Arch) -> Self {
        let usual = (etcd::SOURCE.default.0)(arch);
        let message = |source: &Self| Value::from(source.as_str()).to_string() == usual;
        Self::ALL.into_iter().find(message).unwrap_or(Self::Build)
    }
}

/// An error from parsing `NAME=ADDRESS`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DraftNodeError {
    /// The `=` is missing.
    #[error("{0:?} is not a node: expected NAME=ADDRESS, such as etcd-0=10.0.0.10")]
    NoAddress(String),
    /// The part before `=` is not a valid name.
    #[error(transparent)]
    Name(#[from] imgbuild_base::NameError),
    #[error("{0:?} is not an IP address: expected one such as 10.0.0.10")]
    Address(String),
}

impl FromStr for DraftNode {
    type Err = DraftNodeError;

    fn from_str(text: &str) -> Result<Self, DraftNodeError> {
        let (name, address) = text
            .split_once('=')
            .ok_or_else(|| DraftNodeError::NoAddress(text.to_owned()))?;
        Self::with_address(name.parse()?, address)
    }
}

/// Generates `count` nodes named `NAME-0`, `NAME-1` and so on, with addresses in `subnet`.
/// Addresses start at `.10` or `::10` if there is enough space, since lower ones are often used by
/// routers and reservations, and skip the gateway. Returns `None` if the subnet is too small.
pub fn number_nodes(
    name: &str,
    subnet: IpNet,
    gateway: Option<IpAddr>,
    count: u16,
) -> Option<Vec<DraftNode>> {
    let wanted = usize::from(count);
    // The first address of an IPv6 network is reserved for routers (RFC 4291, section 2.6.1). For
    // IPv4, `hosts` already skips the non-host addresses.
    let (early, routers) = match subnet {
        IpNet::V4(_) => (9, 0),
        IpNet::V6(_) => (16, 1),
    };
    let from = |skipped: usize| -> Vec<IpAddr> {
        subnet
            .hosts()
            .skip(skipped)
            .filter(|address| Some(*address) != gateway)
            .take(wanted)
            .collect()
    };
    let usual = from(early);
    let addresses = if usual.len() == wanted {
        usual
    } else {
        from(routers)
    };
    if addresses.len() < wanted {
        return None;
    }
    addresses
        .into_iter()
        .enumerate()
        .map(|(at, address)| {
            let name = format!("{name}-{at}").parse().ok()?;
            Some(DraftNode::new(name, address))
        })
        .collect()
}

impl RecipeDraft {
    pub fn render(&self) -> String {
        let mut page = DraftText::default();
        self.write_header(&mut page);

        page.start_section(&cluster::CLUSTER, "[cluster]");
        page.write_key(&cluster::NAME, self.name.as_str());
        match self.source {
            Some(_) => page.write_commented_key(&cluster::TOKEN),
            None => page.write_key(&cluster::ETCD, false),
        }
        if self.takeover.is_some() {
            page.write_comment(cluster::TAKEOVER.spec.doc);
            page.write_key(&cluster::TAKEOVER, true);
        }

        page.start_section(&image::IMAGE, "[image]");
        page.write_key(&image::BOARD, self.board.as_str());
        page.write_key(&image::ARCH, self.arch.debian());
        if self.hardware.is_physical() {
            page.write_key(&image::HARDWARE, self.hardware.as_str());
            if self.arch == Arch::Amd64 {
                page.write_commented_example(
                    &image::MICROCODE,
                    Some(to_string_array(&["amd", "intel"])),
                );
            }
        }
        match self.format {
            // Enough for etcd's full quota.
            Some(_) => page.write_key(&image::SIZE, "8G"),
            None => page.write_commented_key(&image::SIZE),
        }
        page.write_commented_key(&image::PACKAGES);
        match self.format {
            Some(format) => page.write_key(&image::FORMATS, vec![format.as_str()]),
            None => page.write_commented_key(&image::FORMATS),
        }
        if self.kernel == DraftKernel::Backports {
            let kernel = format!("linux-image-{}", self.arch.debian());
            page.write_key(&image::KERNEL, kernel.as_str());
            page.write_line("");
            page.write_comment("The kernel of Debian's stable release lacks a Pi 5's drivers.");
            page.write_line("[[package]]");
            page.write_key(&package::NAME, kernel);
            page.write_key(&package::SUITE, "trixie-backports");
        }

        if let Some(source) = self.source {
            page.start_section(&etcd::ETCD, "[etcd]");
            page.write_key(&etcd::SOURCE, source.as_str());
            match &self.takeover {
                _ if source == Source::Debian => {}
                Some(takeover) => page.write_key(&etcd::VERSION, takeover.series.as_str()),
                None => page.write_commented_key(&etcd::VERSION),
            }
            page.write_commented_key(&etcd::QUOTA);
            page.write_commented_key(&etcd::AUTO_COMPACTION);
        }
        if let Some(takeover) = &self.takeover {
            takeover.write_rights(&mut page);
        }

        page.start_section(&pki::PKI, "[pki]");
        if let Some(takeover) = &self.takeover {
            takeover.write_authority(&mut page);
        }
        if self.source.is_some() {
            page.write_commented_key(&pki::LAYOUT);
        }
        page.write_commented_key(&pki::LEAF_DAYS);

        page.start_section(&network::NETWORK, "[network]");
        if let Some(subnet) = self.subnet {
            page.write_key(&network::SUBNET, subnet.to_string());
        }
        if let Some(gateway) = self.gateway {
            page.write_key(&network::GATEWAY, gateway.to_string());
        } else if let Some(subnet) = self.subnet {
            let router = subnet.hosts().next().unwrap_or(subnet.addr());
            page.write_commented_example(&network::GATEWAY, Some(router.to_string().into()));
        }
        if self.dns.is_empty() {
            page.write_commented_key(&network::DNS);
        } else {
            page.write_key(&network::DNS, to_string_array(&self.dns));
        }
        page.write_commented_key(&network::NTP);
        page.write_commented_key(&network::MODE);
        if let Some(wifi) = &self.wifi {
            page.start_section(&network::wifi::WIFI, "[network.wifi]");
            page.write_key(&network::wifi::COUNTRY, wifi.country.to_string());
            page.write_key(&network::wifi::SSID, wifi.ssid.as_str());
            let file = wifi.passphrase_file.as_path().to_string_lossy();
            page.write_key(&network::wifi::PASSPHRASE_FILE, file.into_owned());
            page.write_commented_key(&network::wifi::SECURITY);
        }

        if self.subnet.is_none() {
            page.start_section(&firewall::FIREWALL, "[firewall]");
            page.write_key(&firewall::ENABLED, true);
            if self.source.is_some() {
                page.write_commented_key(&firewall::CLIENTS);
            }
        }

        page.start_section(&access::ACCESS, "[access]");
        if self.ssh_keys.is_empty() {
            page.write_commented_key(&access::SSH_KEYS);
        } else {
            page.write_key(&access::SSH_KEYS, to_string_array(&self.ssh_keys));
        }
        page.write_key(&access::DEPLOY, true);
        page.write_commented_key(&access::CONSOLE);

        for node in &self.nodes {
            page.start_section(&node::NODE, "[[node]]");
            page.write_key(&node::NAME, node.name.as_str());
            let length = node.prefix_length.map(|length| format!("/{length}"));
            page.write_key(
                &node::ADDRESS,
                format!("{}{}", node.address, length.unwrap_or_default()),
            );
            if let Some(gateway) = node.gateway {
                page.write_line(&format!("network.gateway = \"{gateway}\""));
            }
            if let Some(takeover) = &self.takeover {
                takeover.write_member(&mut page, &node.name, node.address);
            }
        }
        page.text
    }

    fn write_header(&self, page: &mut DraftText) {
        let machine = match self.board {
            Board::Vm if self.hardware.is_physical() => "physical machine",
            Board::Vm => "virtual machine",
            Board::RaspberryPi => "Raspberry Pi",
        };
        let plural = match self.nodes.len() {
            1 => "",
            _ => "s",
        };
        let count = self.nodes.len();
        page.write_comment(&format!("{count} {machine}{plural} ({}).", self.arch));
        page.write_comment("");
        page.write_comment(&format!(
            "`# key = value` shows an unset key with its default, or with an example if the comment \
             describes the default. `imgbuild reference` describes all keys; `imgbuild show {}` \
             prints the settings of each node.",
            self.name
        ));
    }
}
