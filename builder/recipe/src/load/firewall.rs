//! Reads `[firewall]` and `[node.firewall]`.

use super::disabled_section::DisabledSection;
use crate::checker::{KeyDeclaration, Located, Reported, Table, mistake};
use crate::keys::firewall as keys;
use crate::keys::texts::Subnet;
use crate::resolved::Firewall;
use crate::values::OpenPort;
use ipnet::IpNet;

/// The `[firewall]` settings that nodes inherit.
pub(super) struct ClusterFirewall {
    enabled: bool,
    firewall: Firewall,
}

pub(super) fn read(table: &Table<'_>, subnet: Option<&IpNet>) -> Result<ClusterFirewall, Reported> {
    let enabled = table.get(&keys::ENABLED);
    let clients = table
        .given(&keys::CLIENTS)
        .and_then(|found| networks(table, &keys::CLIENTS, found));
    let peers = table
        .list(&keys::PEERS)
        .and_then(|found| check_networks(table, &keys::PEERS, found));
    let ssh = table
        .list(&keys::SSH)
        .and_then(|found| check_networks(table, &keys::SSH, found));
    let open = table.list(&keys::OPEN);
    let enabled = enabled?.value;
    if !enabled {
        OFF.check(table)?;
    }
    Ok(ClusterFirewall {
        enabled,
        firewall: Firewall {
            // An invalid subnet has already been reported, so nothing will be built.
            clients: clients?.unwrap_or_else(|| subnet.into_iter().copied().collect()),
            peers: peers?,
            ssh: ssh?,
            open: ports(open?),
        },
    })
}

pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterFirewall, Reported>,
) -> Result<Option<Firewall>, Reported> {
    let enabled = table.given(&keys::ENABLED);
    let clients = table
        .given(&keys::CLIENTS)
        .and_then(|found| networks(table, &keys::CLIENTS, found));
    let peers = table
        .given(&keys::PEERS)
        .and_then(|found| networks(table, &keys::PEERS, found));
    let ssh = table
        .given(&keys::SSH)
        .and_then(|found| networks(table, &keys::SSH, found));
    let open = table.given(&keys::OPEN);
    let cluster = cluster?;
    let enabled = enabled?.map_or(cluster.enabled, |found| found.value);
    if !enabled {
        OFF.check(table)?;
    }
    let shared = &cluster.firewall;
    let firewall = Firewall {
        clients: clients?.unwrap_or_else(|| shared.clients.clone()),
        peers: peers?.unwrap_or_else(|| shared.peers.clone()),
        ssh: ssh?.unwrap_or_else(|| shared.ssh.clone()),
        open: open?.map_or_else(|| shared.open.clone(), |found| ports(found.value)),
    };
    Ok(enabled.then_some(firewall))
}

const OFF: DisabledSection = DisabledSection {
    by: &keys::ENABLED,
    why: "the firewall is off",
    only: "only with a firewall",
    except: &[],
    on: "true",
};

fn networks(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    found: Option<Located<Vec<Located<Subnet>>>>,
) -> Result<Option<Vec<IpNet>>, Reported> {
    found
        .map(|found| check_networks(table, key, found.value))
        .transpose()
}

fn check_networks(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    found: Vec<Located<Subnet>>,
) -> Result<Vec<IpNet>, Reported> {
    let checked: Vec<Result<IpNet, Reported>> = found
        .into_iter()
        .map(|found| {
            let net = found.value.0;
            if net.addr() == net.network() {
                return Ok(net);
            }
            let message = format!(
                "`{}`: {net} is a host address, not a network",
                table.path(key)
            );
            Err(table.checker().report(
                mistake(found.span, message)
                    .label("expected a network")
                    .help(format!(
                        "did you mean \"{}\"? one host is \"{}/{}\"",
                        net.trunc(),
                        net.addr(),
                        net.max_prefix_len()
                    )),
            ))
        })
        .collect();
    checked.into_iter().collect()
}

fn ports(found: Vec<Located<OpenPort>>) -> Vec<OpenPort> {
    let mut ports: Vec<OpenPort> = found.into_iter().map(|found| found.value).collect();
    ports.sort_unstable();
    ports.dedup();
    ports
}
