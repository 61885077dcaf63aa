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

/// Reads `[firewall]`, also if it is off: nodes may turn it on.
pub(super) fn read(table: &Table<'_>, subnet: Option<&IpNet>) -> Result<Firewall, Reported> {
    let rules = [&keys::INPUT, &keys::FORWARD].map(|key| read_rules(table, key));
    let [input, forward] = rules.map(|rules| rules.map(Option::unwrap_or_default));
    Ok(read_settings(table, subnet, input, forward)?.1)
}

pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&Firewall, Reported>,
    subnet: Option<&IpNet>,
) -> Result<Option<Firewall>, Reported> {
    let read_own = |key, shared: fn(&Firewall) -> &Vec<FirewallRule>| {
        read_rules(table, key)?.map_or_else(|| cluster.map(shared).cloned(), Ok)
    };
    let input = read_own(&keys::NODE_INPUT, |firewall| &firewall.input);
    let forward = read_own(&keys::NODE_FORWARD, |firewall| &firewall.forward);
    let (is_enabled, firewall) =
        read_settings(&table.with_parent(cluster), subnet, input, forward)?;
    Ok(is_enabled.then_some(firewall))
}

/// Returns whether the firewall is on, and its settings.
fn read_settings(
    table: &Table<'_>,
    subnet: Option<&IpNet>,
    input: Result<Vec<FirewallRule>, Reported>,
    forward: Result<Vec<FirewallRule>, Reported>,
) -> Result<(bool, Firewall), Reported> {
    let enabled = table.get(&keys::ENABLED);
    let clients = table.get_optional(&keys::CLIENTS).and_then(|found| {
        let check = |found: Located<_>| check_networks(table, &keys::CLIENTS, found.value);
        found.map(check).transpose()
    });
    let [peers, ssh] =
        [&keys::PEERS, &keys::SSH].map(|key| check_networks(table, key, table.get_list(key)?));
    let open = table.get_list(&keys::OPEN);
    let containers = table.get(&keys::CONTAINERS);
    table.require_valid_parent()?;
    let is_enabled = enabled?.value;
    if !is_enabled {
        OFF.check(table)?;
    }
    let firewall = Firewall {
        // Never a single node's subnet, which it shares with a provider's other customers.
        clients: clients?.unwrap_or_else(|| subnet.into_iter().copied().collect()),
        peers: peers?,
        ssh: ssh?,
        open: sorted_ports(open?),
        containers: containers?.value,
        input: input?,
        forward: forward?,
    };
    Ok((is_enabled, firewall))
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
