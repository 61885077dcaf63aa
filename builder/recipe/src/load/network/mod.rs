//! Reads `[network]` and `[node.network]`.

mod bundle;
mod card;
mod extra;
mod mtu;
mod reach;
mod route;
mod wifi;

pub(super) use extra::SeenAddresses;
pub(super) use mtu::ipv6_mtu_error;
pub(super) use reach::{find_address_problem, is_link_local};

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::network as keys;
use crate::keys::network::link;
use crate::keys::texts::{IpText, Subnet};
use crate::keys::words::AddressMode;
use crate::resolved::{Addressing, Board, Neighbours, Network};
use crate::values::{InterfaceName, MacAddress};
use imgbuild_base::HostName;
use ipnet::IpNet;
use reach::is_on_link;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

/// The `[network]` settings that nodes inherit.
pub(super) struct ClusterNetwork {
    network: Network,
    gateway: Option<Range<usize>>,
}

/// Context for validating network sections. A field is `None` if its value is omitted or invalid.
#[derive(Clone, Copy)]
pub(super) struct NetworkContext<'a> {
    pub(super) subnet: Option<&'a IpNet>,
    pub(super) board: Option<Board>,
}

/// A node's network, with the spans of the values that are compared across nodes.
pub(super) struct NodeNetwork {
    pub(super) network: Network,
    pub(super) gateway: Option<Range<usize>>,
    pub(super) mac: Option<Located<MacAddress>>,
}

/// The default wired interface.
const WIRED: &str = "eth0";

fn strip_locations<T>(found: Vec<Located<T>>) -> Vec<T> {
    found.into_iter().map(|found| found.value).collect()
}

fn to_addresses(found: Vec<Located<IpText>>) -> Vec<IpAddr> {
    found.into_iter().map(|found| found.value.0).collect()
}

pub(super) fn read_subnet(table: &Table<'_>) -> Result<Option<IpNet>, Reported> {
    table
        .get_optional(&keys::SUBNET)?
        .map(|subnet| check_subnet(table, &subnet))
        .transpose()
}

/// Reads the keys that a node's value simply replaces. The callers set the other fields.
fn read_plain_keys(table: &Table<'_>) -> Result<Network, Reported> {
    let vlan = table.get_optional(&link::VLAN);
    let mtu = table.get_optional(&link::MTU);
    let accept_ra = table.get_optional(&keys::ACCEPT_RA);
    let dns = table.get_list(&keys::DNS);
    let search = table.get_list(&keys::SEARCH);
    let ntp = table.get_list(&keys::NTP);
    let domain = table.get_optional(&keys::DOMAIN);
    let hosts = table.get_list(&keys::HOSTS);
    Ok(Network {
        vlan: vlan?.map(|found| found.value),
        mtu: mtu?.map(|found| found.value),
        accept_ra: accept_ra?.map(|found| found.value),
        dns: to_addresses(dns?),
        search: strip_locations(search?),
        ntp: strip_locations(ntp?),
        domain: domain?.map(|found| found.value),
        hosts: strip_locations(hosts?),
        interface: main_interface(table, None, None)?,
        addressing: Addressing::Dhcp,
        neighbours: Neighbours::Recognized,
        mac: None,
        addresses: Vec::new(),
        routes: Vec::new(),
        cards: BTreeMap::new(),
        bundles: Vec::new(),
        extra: Vec::new(),
        wifi: None,
    })
}

pub(super) fn read(
    table: &Table<'_>,
    context: NetworkContext<'_>,
) -> Result<ClusterNetwork, Reported> {
    let interface = table.get_optional(&keys::INTERFACE);
    let plain = read_plain_keys(table);
    let mode = table.get(&keys::MODE);
    let gateway = table.get_optional(&keys::GATEWAY);
    let routed = table.get_optional(&keys::ROUTED);
    let routes = table
        .sections(&keys::ROUTE)
        .and_then(|all| route::read(&all, context.subnet));
    let bundles = bundle::BundleSections::read(table, &keys::BOND, &keys::BRIDGE);
    let extra = table
        .sections(&keys::EXTRA)
        .and_then(|all| extra::read(&all));
    let wifi = table
        .section(&keys::WIFI)
        .and_then(|wifi| wifi::read(&wifi, None, context.board));

    let neighbours = match routed?.map(|found| found.value) {
        None => Neighbours::Recognized,
        Some(false) => Neighbours::Direct,
        Some(true) => Neighbours::Routed,
    };
    let gateway =
        gateway.and_then(|gateway| check_gateway(table, gateway, context.subnet, neighbours));
    let addressing = match (&gateway, mode) {
        (Ok(gateway), Ok(mode)) => resolve_addressing(table, mode.value, gateway),
        (&Err(reported), _) | (_, Err(reported)) => Err(reported),
    };
    let gateway = gateway?.map(|found| found.span);
    let wifi = wifi?;
    let interface = main_interface(table, interface?, wifi.as_ref())?;
    let network = Network {
        interface,
        addressing: addressing?,
        neighbours,
        routes: routes?,
        bundles: bundles?.with_inherited(&[]),
        extra: extra?,
        wifi,
        ..plain?
    };
    extra::check_interfaces(table, &network)?;
    bundle::check(table, &network)?;
    wifi::check_used(table, &network)?;
    Ok(ClusterNetwork { network, gateway })
}

pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterNetwork, Reported>,
    context: NetworkContext<'_>,
) -> Result<NodeNetwork, Reported> {
    let interface = table.get_optional(&keys::INTERFACE);
    let mac = table.get_optional(&link::MAC);
    let plain = read_plain_keys(&table.with_parent(cluster));
    let mode = table.get_optional(&keys::MODE);
    let gateway = table.get_optional(&keys::GATEWAY);
    let addresses_given = table
        .get_list(&link::ADDRESSES)
        .and_then(|found| extra::check_own_addresses(table, found, context.subnet));
    let routes_given = table.span_of(&keys::NODE_ROUTE).is_some();
    let routes = table
        .sections(&keys::NODE_ROUTE)
        .and_then(|all| route::read(&all, context.subnet));
    let bundles = bundle::BundleSections::read(table, &keys::NODE_BOND, &keys::NODE_BRIDGE);
    let extra_given = table.span_of(&keys::NODE_EXTRA).is_some();
    let extra = table
        .sections(&keys::NODE_EXTRA)
        .and_then(|all| extra::read_node(&all, context.subnet));
    let cards = table.sections(&keys::NODE_CARD);
    let wifi_table = table.section(&keys::NODE_WIFI);

    // Errors in the cluster's section are already reported.
    let neighbours = cluster.map_or(Neighbours::Routed, |cluster| cluster.network.neighbours);
    let gateway = gateway.and_then(|found| check_gateway(table, found, context.subnet, neighbours));
    let cluster = cluster?;
    let shared = &cluster.network;
    let wifi = wifi_table.and_then(|own| wifi::read(&own, shared.wifi.as_ref(), context.board));
    let (gateway, mode) = (gateway?, mode?.map(|found| found.value));
    let addressing = match (shared.addressing, mode) {
        (Addressing::Dhcp, None) => resolve_addressing(table, AddressMode::Dhcp, &gateway),
        (Addressing::Static { .. }, None) if gateway.is_none() => Ok(shared.addressing),
        (Addressing::Static { gateway: Some(ip) }, Some(AddressMode::Static))
            if gateway.is_none() =>
        {
            Ok(Addressing::Static { gateway: Some(ip) })
        }
        (_, mode) => resolve_addressing(table, mode.unwrap_or(AddressMode::Static), &gateway),
    };
    let mac = mac?;
    let wifi = wifi?;
    let interface = match interface? {
        // If the node has its own Wi-Fi, use that interface, as with the cluster's Wi-Fi.
        None if wifi.is_some() && follows_wifi(shared) => {
            main_interface(table, None, wifi.as_ref())?
        }
        None => shared.interface.clone(),
        given => main_interface(table, given, wifi.as_ref())?,
    };
    let mut network = Network {
        interface,
        mac: mac.as_ref().map(|found| found.value),
        addressing: addressing?,
        addresses: addresses_given?,
        neighbours,
        routes: match routes? {
            own if routes_given => own,
            _ => shared.routes.clone(),
        },
        bundles: bundles?.with_inherited(&shared.bundles),
        extra: match extra? {
            own if extra_given => own,
            _ => shared.extra.clone(),
        },
        wifi,
        ..plain?
    };
    extra::check_interfaces(table, &network)?;
    bundle::check(table, &network)?;
    card::read_into(&mut network, &cards?)?;
    match table.span_of(&keys::NODE_WIFI) {
        Some(_) => wifi::check_used(table, &network)?,
        // A node that does not use the cluster's Wi-Fi interface is wired.
        None => {
            network.wifi = network
                .wifi
                .take()
                .filter(|it| wifi::uses_wifi(&network, it))
        }
    }
    wifi::check_found_by_name(table, &network, mac.as_ref())?;
    let gateway = gateway.map(|found| found.span);
    Ok(NodeNetwork {
        network,
        gateway: gateway.or_else(|| cluster.gateway.clone()),
        mac,
    })
}

/// Whether the cluster's address is on the wireless interface, or would be if there were one.
fn follows_wifi(cluster: &Network) -> bool {
    let wireless = |wifi: &crate::resolved::Wifi| wifi.interface == cluster.interface;
    cluster.wifi.as_ref().is_none_or(wireless)
}

/// Returns the named interface, falling back to the wireless one and then the first wired one.
fn main_interface(
    table: &Table<'_>,
    named: Option<Located<InterfaceName>>,
    wifi: Option<&crate::resolved::Wifi>,
) -> Result<InterfaceName, Reported> {
    match (named, wifi) {
        (Some(named), _) => Ok(named.value),
        (None, Some(wifi)) => Ok(wifi.interface.clone()),
        (None, None) => WIRED
            .parse()
            .map_err(|why| table.report_error(&format!("{why}"))),
    }
}

fn resolve_addressing(
    table: &Table<'_>,
    mode: AddressMode,
    gateway: &Option<Located<IpText>>,
) -> Result<Addressing, Reported> {
    match (mode, gateway) {
        (AddressMode::Static, gateway) => Ok(Addressing::Static {
            gateway: gateway.as_ref().map(|found| found.value.0),
        }),
        (AddressMode::Dhcp, None) => Ok(Addressing::Dhcp),
        (AddressMode::Dhcp, Some(gateway)) => {
            let message = format!(
                "`{}` cannot be set with mode = \"dhcp\"",
                table.key_path(&keys::GATEWAY)
            );
            Err(table.checker().report(
                error_at(gateway.span.clone(), message)
                    .label("provided by the DHCP server")
                    .help("remove it, or use mode = \"static\""),
            ))
        }
    }
}

fn check_subnet(table: &Table<'_>, found: &Located<Subnet>) -> Result<IpNet, Reported> {
    let net = found.value.0;
    let (message, help) = if net.addr() != net.network() {
        (
            format!("`network.subnet`: {net} is a host address, not a network"),
            format!("did you mean \"{}\"?", net.trunc()),
        )
    } else if net.max_prefix_len() - net.prefix_len() == 1 {
        (
            format!("`network.subnet`: {net} is too small for nodes"),
            "use a shorter prefix, for example /24".to_owned(),
        )
    } else if net.addr().is_loopback() || net.addr().is_multicast() || net.prefix_len() < 8 {
        (
            format!("`network.subnet`: {net} cannot be used for nodes"),
            "for example \"192.168.1.0/24\"".to_owned(),
        )
    } else if is_link_local(net.addr()) {
        (
            format!(
                "`network.subnet`: {net} is link-local: such addresses are valid only on one interface"
            ),
            "for example \"fd00:1::/64\" (RFC 4193)".to_owned(),
        )
    } else {
        return Ok(net);
    };
    Err(table.checker().report(
        error_at(found.span.clone(), message)
            .label("expected a network for hosts")
            .help(help),
    ))
}

fn check_gateway(
    table: &Table<'_>,
    gateway: Option<Located<IpText>>,
    subnet: Option<&IpNet>,
    neighbours: Neighbours,
) -> Result<Option<Located<IpText>>, Reported> {
    if let (Some(found), Some(subnet)) = (&gateway, subnet)
        && !is_on_link(found.value.0, subnet, neighbours)
        && let Some((what, help)) = find_address_problem(found.value.0, subnet)
    {
        let message = format!(
            "`{}`: {} is {what}",
            table.key_path(&keys::GATEWAY),
            found.value.0
        );
        return Err(table
            .checker()
            .report(error_at(found.span.clone(), message).label(what).help(help)));
    }
    Ok(gateway)
}

/// Rejects `/etc/hosts` entries for a node's name or `localhost`, which imgbuild already defines.
pub(super) fn check_hosts(table: &Table<'_>, names: &[&HostName]) {
    let Ok(Some(hosts)) = table.get_optional(&keys::HOSTS) else {
        return;
    };
    for entry in hosts.value {
        let taken = entry.value.names().iter().find(|name| {
            name.as_str() == "localhost" || names.iter().any(|node| node.as_str() == name.as_str())
        });
        if let Some(name) = taken {
            let message = format!(
                "`{}`: {name} already has an entry",
                table.key_path(&keys::HOSTS)
            );
            table.checker().report(
                error_at(entry.span, message)
                    .label("this name cannot have another address")
                    .help("the names of all nodes and localhost are in /etc/hosts automatically"),
            );
        }
    }
}
