//! Generates a new recipe, with the essential keys set and the rest as comments.
//!
//! The descriptions and defaults in the comments come from the key declarations.

use crate::checker::KeyDeclaration;
use crate::keys::texts::{Ip, NodeAddress, Subnet};
use crate::keys::{access, cluster, etcd, firewall, image, network, node, pki};
use crate::language::{DefaultSpec, Section, Shape};
pub use crate::resolved::EtcdSourceKind as Source;
use crate::resolved::{Board, Hardware};
use crate::values::{Country, HostPath, SshKey, Ssid, ValueError};
use imgbuild_base::{Arch, ClusterName, NodeName};
use ipnet::IpNet;
use std::net::IpAddr;
use std::str::FromStr;
use toml::Value;

/// The settings for a new recipe. To validate them together, pass [`Draft::text`] to
/// [`crate::load()`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Draft {
    pub name: ClusterName,
    pub board: Board,
    pub arch: Arch,
    pub hardware: Hardware,
    /// The source of etcd, or `None` for a recipe without etcd.
    pub source: Option<Source>,
    /// `None` if each node has its own network.
    pub subnet: Option<IpNet>,
    pub gateway: Option<IpAddr>,
    pub dns: Vec<IpAddr>,
    pub wifi: Option<DraftWifi>,
    pub ssh_keys: Vec<SshKey>,
    pub nodes: Vec<DraftNode>,
}

/// Parses a subnet in recipe syntax.
///
/// # Errors
/// Returns a [`ValueError`] that describes the expected format.
pub fn subnet(text: &str) -> Result<IpNet, ValueError> {
    text.parse().map(|Subnet(subnet)| subnet)
}

/// Parses an IP address in recipe syntax.
///
/// # Errors
/// Returns a [`ValueError`] that describes the expected format.
pub fn address(text: &str) -> Result<IpAddr, ValueError> {
    text.parse().map(|Ip(address)| address)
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
    pub fn at(name: NodeName, text: &str) -> Result<Self, DraftNodeError> {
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
                .map(|text| address(text).map_err(|_| invalid(text)))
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
    pub fn usual(arch: Arch) -> Self {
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
        Self::at(name.parse()?, address)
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

impl Draft {
    pub fn text(&self) -> String {
        let mut page = DraftText::default();
        self.head(&mut page);

        page.section(&cluster::CLUSTER, "[cluster]");
        page.set(&cluster::NAME, self.name.as_str());
        match self.source {
            Some(_) => page.comment(&cluster::TOKEN),
            None => page.set(&cluster::ETCD, false),
        }

        page.section(&image::IMAGE, "[image]");
        page.set(&image::BOARD, self.board.as_str());
        page.set(&image::ARCH, self.arch.debian());
        if self.hardware.is_physical() {
            page.set(&image::HARDWARE, self.hardware.as_str());
            if self.arch == Arch::Amd64 {
                page.comment_with_example(&image::MICROCODE, Some(texts(&["amd", "intel"])));
            }
        }
        page.comment(&image::SIZE);
        page.comment(&image::PACKAGES);
        page.comment(&image::FORMATS);

        if let Some(source) = self.source {
            page.section(&etcd::ETCD, "[etcd]");
            page.set(&etcd::SOURCE, source.as_str());
            if source != Source::Debian {
                page.comment(&etcd::VERSION);
            }
            page.comment(&etcd::QUOTA);
            page.comment(&etcd::AUTO_COMPACTION);
        }

        page.section(&pki::PKI, "[pki]");
        if self.source.is_some() {
            page.comment(&pki::LAYOUT);
        }
        page.comment(&pki::LEAF_DAYS);

        page.section(&network::NETWORK, "[network]");
        if let Some(subnet) = self.subnet {
            page.set(&network::SUBNET, subnet.to_string());
        }
        if let Some(gateway) = self.gateway {
            page.set(&network::GATEWAY, gateway.to_string());
        } else if let Some(subnet) = self.subnet {
            let router = subnet.hosts().next().unwrap_or(subnet.addr());
            page.comment_with_example(&network::GATEWAY, Some(router.to_string().into()));
        }
        if self.dns.is_empty() {
            page.comment(&network::DNS);
        } else {
            page.set(&network::DNS, texts(&self.dns));
        }
        page.comment(&network::NTP);
        page.comment(&network::MODE);
        if let Some(wifi) = &self.wifi {
            page.section(&network::wifi::WIFI, "[network.wifi]");
            page.set(&network::wifi::COUNTRY, wifi.country.to_string());
            page.set(&network::wifi::SSID, wifi.ssid.as_str());
            let file = wifi.passphrase_file.as_path().to_string_lossy();
            page.set(&network::wifi::PASSPHRASE_FILE, file.into_owned());
            page.comment(&network::wifi::SECURITY);
        }

        if self.subnet.is_none() {
            page.section(&firewall::FIREWALL, "[firewall]");
            page.set(&firewall::ENABLED, true);
            if self.source.is_some() {
                page.comment(&firewall::CLIENTS);
            }
        }

        page.section(&access::ACCESS, "[access]");
        if self.ssh_keys.is_empty() {
            page.comment(&access::SSH_KEYS);
        } else {
            page.set(&access::SSH_KEYS, texts(&self.ssh_keys));
        }
        page.set(&access::DEPLOY, true);
        page.comment(&access::CONSOLE);

        for node in &self.nodes {
            page.section(&node::NODE, "[[node]]");
            page.set(&node::NAME, node.name.as_str());
            let length = node.prefix_length.map(|length| format!("/{length}"));
            page.set(
                &node::ADDRESS,
                format!("{}{}", node.address, length.unwrap_or_default()),
            );
            if let Some(gateway) = node.gateway {
                page.line(&format!("network.gateway = \"{gateway}\""));
            }
        }
        page.text
    }

    fn head(&self, page: &mut DraftText) {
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
        page.words(&format!("{count} {machine}{plural} ({}).", self.arch));
        page.words("");
        page.words(&format!(
            "`# key = value` shows an unset key with its default, or with an example if the comment \
             describes the default. `imgbuild reference` describes all keys; `imgbuild show {}` \
             prints the settings of each node.",
            self.name
        ));
    }
}

fn texts(values: &[impl ToString]) -> Value {
    values
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .into()
}

/// A builder for the recipe text.
#[derive(Default)]
struct DraftText {
    text: String,
    told: Vec<&'static str>,
}

impl DraftText {
    const WIDTH: usize = 96;

    /// Appends a comment, wrapped to the line width.
    fn words(&mut self, words: &str) {
        let mut line = "#".to_owned();
        for word in words.split_whitespace() {
            if line.len() + word.len() >= Self::WIDTH {
                self.line(&line);
                line = "#".to_owned();
            }
            line.push(' ');
            line.push_str(word);
        }
        self.line(&line);
    }

    fn line(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    /// Starts a section, with its description on first use.
    fn section(&mut self, section: &'static Section, header: &str) {
        self.line("");
        if !self.told.contains(&section.name) {
            self.words(section.doc);
            self.told.push(section.name);
        }
        self.line(header);
    }

    /// Writes a key and its value.
    fn set(&mut self, key: &'static dyn KeyDeclaration, value: impl Into<Value>) {
        self.line(&format!("{} = {}", key.spec().name, value.into()));
    }

    /// Writes a commented-out key with its description.
    fn comment(&mut self, key: &'static dyn KeyDeclaration) {
        self.comment_with_example(key, None);
    }

    /// Like `comment`, but `better` can replace the declaration's example value.
    fn comment_with_example(&mut self, key: &'static dyn KeyDeclaration, better: Option<Value>) {
        let key = key.spec();
        let name = key.name;
        match key.absent {
            DefaultSpec::Default(value) => {
                self.words(key.doc);
                self.line(&format!("# {name} = {value}"));
            }
            DefaultSpec::By(_) | DefaultSpec::Depends(_) | DefaultSpec::Inherited(_) => {
                let holds = key.absent.words();
                self.words(&format!("{} Default: {holds}.", key.doc));
                if let Some(example) = better.or_else(|| example(&key.form.shape())) {
                    self.line(&format!("# {name} = {example}"));
                }
            }
            // Required keys are never commented out.
            DefaultSpec::Mistake => {}
        }
    }
}

/// Returns a valid example value for `shape`.
fn example(shape: &Shape) -> Option<Value> {
    match shape {
        Shape::Text(form) => Some(form.example.into()),
        Shape::List(item) => Some(Value::Array(vec![example(item)?])),
        Shape::Choice(choices) => Some(choices.first()?.name.into()),
        _ => None,
    }
}
