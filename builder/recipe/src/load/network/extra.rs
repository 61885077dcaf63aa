//! Reads additional interfaces from `[[network.extra]]` and `[[node.network.extra]]`.

use super::mtu;
use super::reach::is_on_link;
use crate::checker::{Key, KeyDeclaration, Located, Reported, Required, Table, error_at};
use crate::keys::network::extra as keys;
use crate::keys::network::{self, link};
use crate::keys::texts::IpText;
use crate::resolved::{ExtraAddressing, ExtraInterface, Neighbours, Network};
use crate::values::{InterfaceAddress, InterfaceName, MacAddress, VlanId, link_name};
use ipnet::IpNet;
use std::net::IpAddr;
use std::ops::Range;

/// Maximum length of a Linux interface name (IFNAMSIZ without the trailing NUL).
const MAX_NAME_LEN: usize = 15;

/// Interface addresses used by earlier nodes, with their spans.
#[derive(Default)]
pub(in crate::load) struct SeenAddresses(Vec<(IpAddr, Range<usize>)>);

impl SeenAddresses {
    /// Reports additional addresses in a node's `table` that another interface already uses.
    pub(in crate::load) fn check(&mut self, table: &Table<'_>) {
        self.check_list(table, &link::ADDRESSES);
        let Ok(extras) = table.sections(&network::NODE_EXTRA) else {
            return;
        };
        for extra in &extras {
            self.check_list(extra, &keys::ADDRESSES);
        }
    }

    fn check_list(
        &mut self,
        table: &Table<'_>,
        key: &'static Key<Vec<Located<InterfaceAddress>>, Required>,
    ) {
        let Ok(addresses) = table.get_list(key) else {
            return;
        };
        for found in addresses {
            let address = found.value.0.addr();
            let first = self.0.iter().find(|(seen, _)| *seen == address);
            if let Some((_, first)) = first {
                let message = format!(
                    "`{}`: {address} belongs to two interfaces",
                    table.key_path(key)
                );
                table.checker().report(
                    error_at(found.span.clone(), message)
                        .label("again")
                        .also(first.clone(), "first here")
                        .help("use a different address for each interface"),
                );
            }
            self.0.push((address, found.span));
        }
    }
}

pub(super) fn read(tables: &[Table<'_>]) -> Result<Vec<ExtraInterface>, Reported> {
    let read: Vec<Result<ExtraInterface, Reported>> = tables.iter().map(read_extra).collect();
    read.into_iter().collect()
}

fn read_extra(table: &Table<'_>) -> Result<ExtraInterface, Reported> {
    let interface = table.get(&keys::INTERFACE);
    let vlan = table.get_optional(&link::VLAN);
    let mtu = table.get_optional(&link::MTU);
    let default_route = table.get(&keys::DEFAULT_ROUTE);
    let addressing = ExtraAddressing::Dhcp {
        default_route: default_route?.value,
    };
    Ok(ExtraInterface {
        interface: interface?.value,
        mac: None,
        vlan: vlan?.map(|found| found.value),
        mtu: mtu.and_then(|mtu| mtu::check_extra(table, mtu, &addressing))?,
        addressing,
    })
}

pub(super) fn read_node(
    tables: &[Table<'_>],
    subnet: Option<&IpNet>,
) -> Result<Vec<ExtraInterface>, Reported> {
    let read: Vec<Result<ExtraInterface, Reported>> = tables
        .iter()
        .map(|table| read_node_extra(table, subnet))
        .collect();
    read.into_iter().collect()
}

fn read_node_extra(table: &Table<'_>, subnet: Option<&IpNet>) -> Result<ExtraInterface, Reported> {
    let interface = table.get(&keys::INTERFACE);
    let mac = table.get_optional(&link::MAC);
    let vlan = table.get_optional(&link::VLAN);
    let mtu = table.get_optional(&link::MTU);
    let addresses = table
        .get_list(&keys::ADDRESSES)
        .and_then(|found| check_addresses(table, found, subnet));
    let gateway = table.get_optional(&keys::GATEWAY);
    let default_route = table.get(&keys::DEFAULT_ROUTE);
    let addressing = resolve_addressing(table, addresses?, gateway?, &default_route?)?;
    Ok(ExtraInterface {
        interface: interface?.value,
        mac: mac?.map(|found| found.value),
        vlan: vlan?.map(|found| found.value),
        mtu: mtu.and_then(|mtu| mtu::check_extra(table, mtu, &addressing))?,
        addressing,
    })
}

fn resolve_addressing(
    table: &Table<'_>,
    addresses: Vec<IpNet>,
    gateway: Option<Located<IpText>>,
    default_route: &Located<bool>,
) -> Result<ExtraAddressing, Reported> {
    let refuse =
        |span: &Range<usize>, key: &'static dyn KeyDeclaration, label: &str, help: &str| {
            let message = format!("`{}` has no effect here", table.key_path(key));
            let found = error_at(span.clone(), message).label(label).help(help);
            Err(table.checker().report(found))
        };
    match (addresses.is_empty(), gateway) {
        (true, Some(gateway)) => refuse(
            &gateway.span,
            &keys::GATEWAY,
            "without addresses, the interface uses DHCP",
            "set `addresses`, or use the DHCP server's gateway with `default_route = true`",
        ),
        (false, _) if default_route.value => refuse(
            &default_route.span,
            &keys::DEFAULT_ROUTE,
            "with static addresses, the interface does not use DHCP",
            "set the router with `gateway`",
        ),
        (true, None) => Ok(ExtraAddressing::Dhcp {
            default_route: default_route.value,
        }),
        (false, gateway) => {
            if let Some(found) = &gateway
                && !addresses.iter().any(|own| {
                    let router = found.value.0;
                    own.contains(&router) && own.addr() != router
                        || is_on_link(router, own, Neighbours::Direct)
                })
            {
                let ip = found.value.0;
                let message = format!(
                    "`{}`: {ip} cannot be reached",
                    table.key_path(&keys::GATEWAY)
                );
                let found = error_at(found.span.clone(), message)
                    .label("not in the network of any of the addresses")
                    .help("the router needs an address in one of the interface's networks");
                return Err(table.checker().report(found));
            }
            Ok(ExtraAddressing::Static {
                addresses,
                gateway: gateway.map(|found| found.value.0),
            })
        }
    }
}

/// Rejects addresses that overlap the cluster's subnet, because replies could leave through the
/// wrong interface.
fn check_addresses(
    table: &Table<'_>,
    found: Vec<Located<InterfaceAddress>>,
    subnet: Option<&IpNet>,
) -> Result<Vec<IpNet>, Reported> {
    let checked: Vec<Result<IpNet, Reported>> = found
        .into_iter()
        .map(|found| {
            let net = found.value.0;
            match subnet {
                Some(subnet) if subnet.contains(&net.trunc()) || net.contains(subnet) => {
                    let message = format!(
                        "`{}`: {net} overlaps with the cluster's subnet {subnet}",
                        table.key_path(&keys::ADDRESSES)
                    );
                    Err(table.checker().report(
                        error_at(found.span, message)
                            .label("not on the cluster's interface")
                            .help("an additional interface needs its own network"),
                    ))
                }
                _ => Ok(net),
            }
        })
        .collect();
    checked.into_iter().collect()
}

/// Checks the additional addresses of the node's main interface.
pub(super) fn check_own_addresses(
    table: &Table<'_>,
    found: Vec<Located<InterfaceAddress>>,
    subnet: Option<&IpNet>,
) -> Result<Vec<IpNet>, Reported> {
    let overlaps =
        |net: &IpNet| subnet.filter(|subnet| subnet.contains(&net.addr()) || net.contains(*subnet));
    let checked: Vec<Result<IpNet, Reported>> = found
        .into_iter()
        .map(|found| match overlaps(&found.value.0) {
            None => Ok(found.value.0),
            Some(subnet) => {
                let (path, net) = (table.key_path(&link::ADDRESSES), found.value.0);
                let message =
                    format!("`{path}`: {net} overlaps with the cluster's subnet {subnet}");
                Err(table.checker().report(
                    error_at(found.span, message)
                        .label("expected an address in another network")
                        .help("in the subnet, a node has one address: `address` in [[node]]"),
                ))
            }
        })
        .collect();
    checked.into_iter().collect()
}

/// Checks that no link is defined twice and no interface name is too long.
pub(super) fn check_interfaces(table: &Table<'_>, network: &Network) -> Result<(), Reported> {
    let own = (&network.interface, network.vlan, network.mac);
    let extras = network
        .extra
        .iter()
        .map(|extra| (&extra.interface, extra.vlan, extra.mac));
    let links: Vec<(&InterfaceName, Option<VlanId>, Option<MacAddress>)> =
        std::iter::once(own).chain(extras).collect();
    for (at, (interface, vlan, mac)) in links.iter().enumerate() {
        let place = || {
            let written: &'static dyn KeyDeclaration = if at == 0 {
                &link::VLAN
            } else {
                &network::EXTRA
            };
            table.span_of(written).unwrap_or_else(|| table.span())
        };
        let name = link_name(interface, *vlan);
        if name.len() > MAX_NAME_LEN {
            let message = format!("the VLAN interface name {name} is too long for Linux");
            return Err(table.checker().report(
                error_at(place(), message)
                    .label(format!("expected at most {MAX_NAME_LEN} bytes"))
                    .help("with `mac`, you choose the name in `interface`: use a shorter one"),
            ));
        }
        let earlier = links.get(..at).unwrap_or_default();
        if earlier
            .iter()
            .any(|other| link_name(other.0, other.1) == name)
        {
            return Err(table.checker().report(
                error_at(place(), format!("the interface {name} is defined twice"))
                    .label("each interface and VLAN may appear only once")
                    .help("the cluster's interface is `network.interface`; put one of the two on a VLAN"),
            ));
        }
        if vlan.is_some() && links.iter().any(|other| other.0.as_str() == name) {
            let message = format!("{name} is the name of both a VLAN and an `interface`");
            return Err(table.checker().report(
                error_at(place(), message)
                    .label("one name for two interfaces")
                    .help("set `interface` to the network card, and `vlan` to the VLAN ID"),
            ));
        }
        let mut others = earlier.iter().filter(|other| other.0 != *interface);
        if let Some((other, ..)) = others.find(|other| mac.is_some() && other.2 == *mac) {
            let message = format!("{other} and {interface} have the same `mac`");
            return Err(table.checker().report(
                error_at(place(), message)
                    .label("one network card under two names")
                    .help("use one `interface` for each card"),
            ));
        }
        let other_card = earlier
            .iter()
            .find(|other| other.0 == *interface && other.2 != *mac);
        if other_card.is_some() {
            let message =
                format!("{interface} refers to two network cards: the `mac` values differ");
            return Err(table.checker().report(
                error_at(place(), message)
                    .label("VLANs of one interface share its card")
                    .help("use the same `mac` in both places, or two interface names"),
            ));
        }
    }
    mtu::check_vlans(table, network)
}
