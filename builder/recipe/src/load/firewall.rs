//! Reads `[firewall]` and `[node.firewall]`.

use super::disabled_section::DisabledSection;
use crate::checker::{
    Key, KeyDeclaration, Located, Optional, Reported, Table, TablesKey, error_at,
};
use crate::keys::firewall as keys;
use crate::keys::texts::Subnet;
use crate::resolved::{Firewall, FirewallRule};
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
        .get_optional(&keys::CLIENTS)
        .and_then(|found| check_optional_networks(table, &keys::CLIENTS, found));
    let peers = table
        .get_list(&keys::PEERS)
        .and_then(|found| check_networks(table, &keys::PEERS, found));
    let ssh = table
        .get_list(&keys::SSH)
        .and_then(|found| check_networks(table, &keys::SSH, found));
    let open = table.get_list(&keys::OPEN);
    let containers = table.get(&keys::CONTAINERS);
    let input = read_rules(table, &keys::INPUT);
    let forward = read_rules(table, &keys::FORWARD);
    let enabled = enabled?.value;
    if !enabled {
        OFF.check(table)?;
    }
    Ok(ClusterFirewall {
        enabled,
        firewall: Firewall {
            // Never a single node's subnet, which it shares with a provider's other customers.
            clients: clients?.unwrap_or_else(|| subnet.into_iter().copied().collect()),
            peers: peers?,
            ssh: ssh?,
            open: sorted_ports(open?),
            containers: containers?.value,
            input: input?.unwrap_or_default(),
            forward: forward?.unwrap_or_default(),
        },
    })
}

pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterFirewall, Reported>,
) -> Result<Option<Firewall>, Reported> {
    let enabled = table.get_optional(&keys::ENABLED);
    let clients = table
        .get_optional(&keys::CLIENTS)
        .and_then(|found| check_optional_networks(table, &keys::CLIENTS, found));
    let peers = table
        .get_optional(&keys::PEERS)
        .and_then(|found| check_optional_networks(table, &keys::PEERS, found));
    let ssh = table
        .get_optional(&keys::SSH)
        .and_then(|found| check_optional_networks(table, &keys::SSH, found));
    let open = table.get_optional(&keys::OPEN);
    let containers = table.get_optional(&keys::CONTAINERS);
    let input = read_rules(table, &keys::NODE_INPUT);
    let forward = read_rules(table, &keys::NODE_FORWARD);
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
        open: open?.map_or_else(|| shared.open.clone(), |found| sorted_ports(found.value)),
        containers: containers?.map_or(shared.containers, |found| found.value),
        input: input?.unwrap_or_else(|| shared.input.clone()),
        forward: forward?.unwrap_or_else(|| shared.forward.clone()),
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

/// Reads the rules of `key`, or returns `None` if it is omitted.
fn read_rules(
    table: &Table<'_>,
    key: &'static TablesKey,
) -> Result<Option<Vec<FirewallRule>>, Reported> {
    let all: Vec<_> = table.sections(key)?.iter().map(read_rule).collect();
    let all = all.into_iter().collect::<Result<_, _>>()?;
    Ok(table.span_of(key).map(|_| all))
}

fn read_rule(table: &Table<'_>) -> Result<FirewallRule, Reported> {
    let from = read_restriction(table, &keys::FROM);
    let to = read_restriction(table, &keys::TO);
    let ports = read_restriction(table, &keys::PORTS);
    let masquerade = table.get(&keys::MASQUERADE);
    Ok(FirewallRule {
        from: from?,
        to: to?,
        ports: ports?,
        masquerade: masquerade?.value,
    })
}

/// Reads a list that restricts a rule. An empty one is rejected, since it could mean either
/// everything or nothing.
fn read_restriction<T>(
    table: &Table<'_>,
    key: &'static Key<Vec<Located<T>>, Optional>,
) -> Result<Vec<T>, Reported> {
    let Some(found) = table.get_optional(key)? else {
        return Ok(Vec::new());
    };
    if found.value.is_empty() {
        return Err(table.checker().report(
            error_at(found.span, format!("`{}` is empty", table.key_path(key)))
                .label("expected at least one")
                .help("to allow all, remove the key; to allow none, remove the section"),
        ));
    }
    Ok(found.value.into_iter().map(|one| one.value).collect())
}

fn check_optional_networks(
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
                table.key_path(key)
            );
            Err(table.checker().report(
                error_at(found.span, message)
                    .label("expected a network")
                    .help(format!(
                        "did you mean \"{}\"? For a single host, use \"{}/{}\"",
                        net.trunc(),
                        net.addr(),
                        net.max_prefix_len()
                    )),
            ))
        })
        .collect();
    checked.into_iter().collect()
}

fn sorted_ports(found: Vec<Located<OpenPort>>) -> Vec<OpenPort> {
    let mut ports: Vec<OpenPort> = found.into_iter().map(|found| found.value).collect();
    ports.sort_unstable();
    ports.dedup();
    ports
}
