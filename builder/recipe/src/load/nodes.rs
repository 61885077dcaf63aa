//! Reads `[[node]]` sections and checks their names and addresses for conflicts.

use super::etcd;
use super::firewall;
use super::image::{self, ClusterImage};
use super::listeners::NodeIdentity;
use super::network::{self, ClusterNetwork, NetworkContext, SeenAddresses, find_address_problem};
use super::pki::{self, ClusterPki};
use super::system::ClusterSystem;
use super::tuning::{self, ClusterTuning, TuningDefaults};
use super::updates::extend_hook;
use super::without_etcd;
use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::etcd_options::EtcdSeries;
use crate::keys::etcd as etcd_keys;
use crate::keys::node as keys;
use crate::keys::texts::CertificateName;
use crate::keys::texts::NodeAddress;
use crate::resolved::{
    Addressing, ClusterRole, Etcd, Firewall, MemberSettings, Node, NodeBinaries, RestartHook,
};
use crate::values::{AdvertisedUrl, CheckCommand, MacAddress, ModuleName, San};
use imgbuild_base::{HostName, NodeName};
use ipnet::IpNet;
use std::net::IpAddr;
use std::ops::Range;

/// Cluster settings that nodes inherit. Invalid ones are `Err` or `None`.
pub(super) struct InheritedSettings<'a> {
    pub(super) context: NetworkContext<'a>,
    pub(super) image: Result<&'a ClusterImage, Reported>,
    pub(super) etcd: Result<&'a etcd::EtcdKeys, Reported>,

    pub(super) network: Result<&'a ClusterNetwork, Reported>,
    pub(super) firewall: Result<&'a Firewall, Reported>,
    pub(super) tuning: Result<&'a ClusterTuning, Reported>,
    pub(super) defaults: Result<&'a TuningDefaults, Reported>,
    pub(super) pki: Result<&'a ClusterPki, Reported>,
    pub(super) sans: &'a [Located<CertificateName>],
    pub(super) checks: &'a [CheckCommand],
    pub(super) hooks: Result<&'a (RestartHook, RestartHook), Reported>,
    /// Whether the cluster runs etcd.
    pub(super) has_etcd: bool,
    pub(super) system: &'a ClusterSystem,
}

/// A node's identity, kept for detecting duplicates in later nodes.
struct KnownNode {
    name: Option<Located<NodeName>>,
    hostname: Option<Located<HostName>>,
    address: Option<Located<NodeAddress>>,
    mac: Option<Located<MacAddress>>,
}

pub(super) fn read(
    tables: &[Table<'_>],
    shared: &InheritedSettings<'_>,
) -> Result<Vec<Node>, Reported> {
    let mut seen: Vec<KnownNode> = Vec::new();
    let mut extra_addresses = SeenAddresses::default();
    let mut nodes = Vec::new();
    for table in tables {
        let name = table
            .get(&keys::NAME)
            .and_then(|name| check_name(table, name, &seen));
        let hostname = table
            .get_optional(&keys::HOSTNAME)
            .and_then(|given| check_hostname(table, given, &seen));
        let address = table.get(&keys::ADDRESS);
        let claims = NodeNames {
            name: name.as_ref().map_err(|&reported| reported),
            hostname: hostname.as_ref().map_err(|&reported| reported),
            address: address.as_ref().map_err(|&reported| reported),
        };
        let (node, mac) = read_node(table, shared, &claims, &seen);
        if node.is_ok()
            && let Ok(own) = table.section(&keys::NETWORK)
        {
            extra_addresses.check(&own);
        }
        nodes.push(node);
        seen.push(KnownNode {
            name: name.ok(),
            hostname: hostname.ok().flatten(),
            address: address.ok(),
            mac,
        });
    }
    let nodes = nodes.into_iter().collect::<Result<Vec<Node>, _>>()?;
    let names: Vec<&HostName> = nodes.iter().flat_map(Node::names).collect();
    for table in tables {
        network::check_hosts(&table.section(&keys::NETWORK)?, &names);
    }
    check_series(tables, &nodes)?;
    if let (true, Some(table)) = (shared.has_etcd, tables.first())
        && !nodes.iter().any(|node| node.member().is_some())
    {
        let span = table.span_of(&keys::MEMBER).unwrap_or_else(|| table.span());
        return Err(table.checker().report(
            error_at(span, "`node.member`: no node is a member of the cluster")
                .label("at least one node must be a member")
                .help("for a recipe without etcd, set `etcd = false` in [cluster]"),
        ));
    }
    Ok(nodes)
}

/// Rejects members that are more than one minor release apart. They cannot form a cluster, as etcd
/// is upgraded one minor release at a time (see etcd's upgrade guides).
fn check_series(tables: &[Table<'_>], nodes: &[Node]) -> Result<(), Reported> {
    let place = |node: &Node| {
        let series = node.member()?.etcd.series()?;
        EtcdSeries::ALL.iter().position(|one| *one == series)
    };
    let oldest = nodes.iter().filter_map(place).min();
    let newest = nodes.iter().filter_map(place).max();
    let (Some(oldest), Some(newest)) = (oldest, newest) else {
        return Ok(());
    };
    let at = nodes.iter().position(|node| place(node) == Some(newest));
    let (Some(table), true) = (at.and_then(|at| tables.get(at)), newest > oldest + 1) else {
        return Ok(());
    };
    let own = table.section(&keys::ETCD)?;
    let written = own
        .span_of(&etcd_keys::VERSION)
        .or_else(|| own.span_of(&etcd_keys::SOURCE));
    let (oldest, newest) = (EtcdSeries::ALL[oldest], EtcdSeries::ALL[newest]);
    let message = format!("`node.etcd.version`: etcd {newest} and {oldest} cannot form a cluster");
    Err(table.checker().report(
        error_at(written.unwrap_or_else(|| table.span()), message)
            .label(format!("this one runs {newest}, another runs {oldest}"))
            .help("etcd is upgraded one minor release at a time"),
    ))
}

/// A node's declared name, host name and address.
struct NodeNames<'a> {
    name: Result<&'a Located<NodeName>, Reported>,
    hostname: Result<&'a Option<Located<HostName>>, Reported>,
    address: Result<&'a Located<NodeAddress>, Reported>,
}

impl NodeNames<'_> {
    fn identity(&self) -> Result<NodeIdentity<'_>, Reported> {
        let (name, hostname, address) = (self.name?, self.hostname?, self.address?);
        let own = hostname.as_ref().map(|found| &found.value);
        Ok(NodeIdentity {
            name: &name.value,
            hostname: own.unwrap_or_else(|| name.value.host()),
            address: address.value.ip,
        })
    }
}

fn read_node(
    table: &Table<'_>,
    shared: &InheritedSettings<'_>,
    claims: &NodeNames<'_>,
    seen: &[KnownNode],
) -> (Result<Node, Reported>, Option<Located<MacAddress>>) {
    let own_sans = table.get_list(&keys::EXTRA_SANS);
    let own_checks = table.get_list(&keys::CHECKS);
    let install_disk = table.get_optional(&keys::INSTALL_DISK);
    let own_before_restart = table.get_list(&keys::BEFORE_RESTART);
    let own_after_restart = table.get_list(&keys::AFTER_RESTART);
    let is_member = without_etcd::is_member(table, shared.has_etcd);
    let image_table = table.section(&keys::IMAGE);
    let image_table = image_table.as_ref().map_err(|&reported| reported);
    let machine = image_table.and_then(|own| shared.image?.machine_of(own));
    let context = NetworkContext {
        board: machine.ok().map(|machine| machine.board),
        ..shared.context
    };
    let network = table
        .section(&keys::NETWORK)
        .and_then(|own| network::read_node(&own, shared.network, context));
    let firewall = table
        .section(&keys::FIREWALL)
        .and_then(|own| firewall::read_node(&own, shared.firewall, shared.context.subnet));
    let identity = claims.identity();

    let image = image_table.and_then(|own| image::read_node(own, shared.image));
    let etcd_table = table.section(&keys::ETCD);
    let etcd = etcd_table
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(|own| {
            let written = etcd::EtcdKeys::read(own);
            let arch = machine.ok().map(|machine| machine.arch);
            let has_armhf_member = shared
                .image
                .is_ok_and(|image| image.machines.has_armhf_member());
            written
                .with_inherited(own, shared.etcd?)
                .resolve(own, arch, has_armhf_member)
        });
    // Skip tuning for non-members, since the inherited values may not be valid for them.
    let has_tuning = !matches!(is_member, Ok(false));
    let tuning = has_tuning.then(|| {
        let (own, defaults) = (etcd_table?, shared.defaults?.with_etcd(etcd.as_ref().ok()));
        tuning::read_node(&own, shared.tuning, &defaults, identity)
    });
    let pki = table
        .section(&keys::PKI)
        .and_then(|own| pki::read_node(&own, shared.pki, is_member, shared.has_etcd));
    let system = shared.system.for_node(table, image_table, machine);
    let gateway = network
        .as_ref()
        .ok()
        .and_then(|own| match own.network.addressing {
            Addressing::Static { gateway: Some(ip) } => Some((ip, own.gateway.clone())),
            _ => None,
        });
    if let Ok(address) = claims.address {
        check_address(table, address, shared.context.subnet, gateway, seen);
    }
    let mac = network.as_ref().ok().and_then(|own| own.mac.clone());
    if let Some(mac) = &mac {
        check_mac(table, mac, seen);
    }
    let node = || {
        let own_sans = own_sans?;
        let (is_member, tuning) = (is_member?, tuning.transpose()?);
        let NodeIdentity {
            name,
            hostname,
            address,
        } = identity?;
        let network = network?.network;
        let subnet = shared
            .context
            .subnet
            .copied()
            .or(claims.address?.value.subnet);
        let (mut system, access) = system?;
        for bundle in &network.bundles {
            let module = bundle.kind.module().parse::<ModuleName>();
            let module = module.map_err(|why| table.report_error(&format!("{why}")))?;
            if !system.kernel.modules.contains(&module) {
                system.kernel.modules.push(module);
            }
        }
        let full_name = full_name(table, hostname, network.domain.as_ref())?;
        let written = shared.sans.iter().chain(&own_sans).map(|san| &san.value.0);
        // Clients verify the certificate against the advertised name.
        let told = tuning.iter().flat_map(|(_, advertised)| {
            advertised
                .client
                .iter()
                .chain(&advertised.peer)
                .map(AdvertisedUrl::host)
        });
        let mut extra_sans: Vec<San> = Vec::new();
        for san in full_name.iter().chain(written).chain(told) {
            // Client certificates have no SANs.
            if is_member && !extra_sans.contains(san) {
                extra_sans.push(san.clone());
            }
        }
        Ok(Node {
            name: name.clone(),
            hostname: hostname.clone(),
            address,
            subnet: subnet.unwrap_or_else(|| address.into()),
            image: image?,
            network,
            firewall: firewall?,
            part: match tuning {
                Some((tuning, advertised)) => ClusterRole::Member(Box::new(MemberSettings {
                    etcd: etcd?,
                    tuning,
                    advertised,
                })),
                None if shared.has_etcd => {
                    let Etcd {
                        source,
                        follows_series,
                        bin_dir,
                        ..
                    } = etcd?;
                    let etcd = NodeBinaries {
                        source,
                        follows_series,
                        bin_dir,
                    };
                    ClusterRole::Client { etcd }
                }
                None => ClusterRole::None {},
            },
            pki: pki?,
            install_disk: install_disk?.map(|disk| disk.value),
            extra_sans,
            access,
            system,
            checks: {
                let own = own_checks?.into_iter().map(|check| check.value);
                shared.checks.iter().cloned().chain(own).collect()
            },
            before_restart: extend_hook(&shared.hooks?.0, own_before_restart?),
            after_restart: extend_hook(&shared.hooks?.1, own_after_restart?),
        })
    };
    (node(), mac)
}

/// Returns the fully qualified host name, which the node's certificates must also cover.
fn full_name(
    table: &Table<'_>,
    name: &HostName,
    domain: Option<&crate::values::DomainName>,
) -> Result<Option<San>, Reported> {
    domain
        .map(|domain| format!("{name}.{domain}").parse())
        .transpose()
        .map_err(|why| table.report_error(&format!("{why}")))
}

/// Rejects a MAC address that another node already uses.
fn check_mac(table: &Table<'_>, mac: &Located<MacAddress>, seen: &[KnownNode]) {
    let first = seen
        .iter()
        .filter_map(|node| node.mac.as_ref())
        .find(|first| first.value == mac.value);
    if let Some(first) = first {
        let message = format!("`node.network.mac`: {} is used by two nodes", mac.value);
        table.checker().report(
            error_at(mac.span.clone(), message)
                .label("again")
                .also(first.span.clone(), "first here")
                .help("every network card has a unique address: see its label or `ip link`"),
        );
    }
}

fn check_name(
    table: &Table<'_>,
    name: Located<NodeName>,
    seen: &[KnownNode],
) -> Result<Located<NodeName>, Reported> {
    if name.value.as_str() == "localhost" {
        return Err(table.checker().report(
            error_at(name.span, "`node.name`: localhost is reserved")
                .label("expected a unique name")
                .help("for example \"controller-0\""),
        ));
    }
    check_name_unique(table, &keys::NAME, name.value.host(), &name.span, seen);
    Ok(name)
}

/// Like `check_name`, for the optional host name.
fn check_hostname(
    table: &Table<'_>,
    given: Option<Located<HostName>>,
    seen: &[KnownNode],
) -> Result<Option<Located<HostName>>, Reported> {
    let Some(found) = given else {
        return Ok(None);
    };
    if found.value.as_str() == "localhost" {
        return Err(table.checker().report(
            error_at(found.span, "`node.hostname`: localhost is reserved")
                .label("expected a unique name")
                .help("for example \"rack-7\"; the default is the node's name"),
        ));
    }
    check_name_unique(table, &keys::HOSTNAME, &found.value, &found.span, seen);
    Ok(Some(found))
}

/// Rejects a name that another node uses as its name or host name, since both resolve to that
/// node's address.
fn check_name_unique(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    name: &HostName,
    span: &Range<usize>,
    seen: &[KnownNode],
) {
    let first = seen.iter().find_map(|node| {
        let own = node.name.as_ref().filter(|own| own.value.host() == name);
        let host = node.hostname.as_ref().filter(|host| host.value == *name);
        own.map(|own| own.span.clone())
            .or_else(|| host.map(|host| host.span.clone()))
    });
    if let Some(first) = first {
        let message = format!("`{}`: two nodes are named {name}", table.key_path(key));
        table.checker().report(
            error_at(span.clone(), message)
                .label("again")
                .also(first, "first here")
                .help("use a different name for each node"),
        );
    }
}

fn check_address(
    table: &Table<'_>,
    address: &Located<NodeAddress>,
    subnet: Option<&IpNet>,
    gateway: Option<(IpAddr, Option<Range<usize>>)>,
    seen: &[KnownNode],
) {
    let ip = address.value.ip;
    let at = |message: &str| {
        error_at(
            address.span.clone(),
            format!("`node.address`: {ip} {message}"),
        )
    };
    if subnet.is_some() && address.value.subnet.is_some() {
        table.checker().report(
            at("cannot have its own prefix length")
                .label("`network.subnet` applies to all nodes")
                .help(format!(
                    "write \"{ip}\", or remove `subnet` for nodes in different networks"
                )),
        );
        return;
    }
    let subnet = subnet.or(address.value.subnet.as_ref());
    if let Some((what, help)) = subnet.and_then(|subnet| find_address_problem(ip, subnet)) {
        let found = at(&format!("is {what}")).label(what).help(help);
        table.checker().report(found);
    }
    if let Some((_, span)) = gateway.filter(|(gateway, _)| *gateway == ip) {
        let found = at("is the gateway's address")
            .label("already used by the gateway")
            .help("choose another address in the subnet");
        table.checker().report(match span {
            Some(span) => found.also(span, "the gateway"),
            None => found,
        });
    }
    let first = seen
        .iter()
        .filter_map(|node| node.address.as_ref())
        .find(|first| first.value.ip == ip);
    if let Some(first) = first {
        table.checker().report(
            at("belongs to two nodes")
                .label("again")
                .also(first.span.clone(), "first here")
                .help("use a different address for each node"),
        );
    }
}
