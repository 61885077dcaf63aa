//! Checks that a node can resolve the names it needs, through DNS or /etc/hosts.

use super::one_node::NodeContext;
use crate::checker::error_at;
use crate::keys::network;
use crate::resolved::{Addressing, Board, Node, Recipe, Warning};
use crate::values::{San, Var, Vars};

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let recipe = at.recipe();
    let own = &at.node.network;
    let unknown = own.ntp.iter().find_map(|server| match server {
        San::Dns(name) if !is_resolvable(recipe, at.node, name) => Some(name),
        _ => None,
    });
    if let Some(name) = unknown {
        reject_time_server(at, name);
    }
    let upload = recipe
        .snapshots
        .as_ref()
        .and_then(|snapshots| snapshots.upload.as_ref());
    let updates = recipe.updates.as_ref();
    let servers = [
        ("updates", updates.map(|updates| &updates.url)),
        ("snapshots", upload.map(|upload| &upload.url)),
    ];
    for (what, url) in servers {
        if let Some(San::Dns(name)) = url.and_then(|url| url.host())
            && !is_resolvable(recipe, at.node, &name)
        {
            warnings.push(Warning::UnknownServerName {
                node: at.node.name.clone(),
                what,
                name,
            });
        }
    }
    check_variables(at, "vars", &at.node.system.vars, warnings);
    // A virtual machine gets the time from its host. A Pi needs DNS to reach the default time
    // servers.
    if at.node.machine().board == Board::RaspberryPi
        && own.ntp.is_empty()
        && !has_name_server(at.node)
    {
        warnings.push(Warning::NoTime {
            node: at.node.name.clone(),
        });
    }
}

/// Warns about variables whose names suggest a server, and whose host the node cannot resolve.
fn check_variables(at: &NodeContext<'_>, table: &str, vars: &Vars, warnings: &mut Vec<Warning>) {
    for (key, value) in vars.iter() {
        let variable = format!("{table}.{key}");
        let last_word = key.rsplit(['-', '_']).next().unwrap_or(key);
        match value {
            Var::Table(inner) => check_variables(at, &variable, inner, warnings),
            Var::Text(text) if ["endpoint", "host", "server", "url"].contains(&last_word) => {
                if let Some(San::Dns(name)) = parse_host(text)
                    && name.contains('.')
                    && !is_resolvable(at.recipe(), at.node, &name)
                {
                    warnings.push(Warning::UnknownHostInVariable {
                        node: at.node.name.clone(),
                        variable,
                        name,
                    });
                }
            }
            _ => {}
        }
    }
}

/// Returns the host in a URL or in `HOST[:PORT]`.
fn parse_host(text: &str) -> Option<San> {
    let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
    let host_and_port = rest.split('/').next()?.rsplit('@').next()?;
    host_and_port.split(':').next()?.parse().ok()
}

/// Whether the node has a name server, either configured or from DHCP.
fn has_name_server(node: &Node) -> bool {
    !node.network.dns.is_empty() || node.network.addressing == Addressing::Dhcp
}

/// Whether `reader` can resolve `name`.
pub(super) fn is_resolvable(recipe: &Recipe, reader: &Node, name: &str) -> bool {
    let of_node = recipe.nodes.iter().any(|node| {
        let domain = node.network.domain.as_ref();
        node.names().any(|own| {
            own.as_str() == name || domain.is_some_and(|domain| format!("{own}.{domain}") == name)
        })
    });
    let mut hosts = reader.network.hosts.iter().flat_map(|entry| entry.names());
    has_name_server(reader)
        || of_node
        || name == "localhost"
        || hosts.any(|known| known.as_str() == name)
}

fn reject_time_server(at: &NodeContext<'_>, name: &str) {
    let (span, path) = at.locate_network_key(&network::NTP);
    let message = format!("`{path}`: {} cannot resolve {name}", at.node.name);
    at.report(
        error_at(span, message)
            .label("no name server, and not in /etc/hosts")
            .help("add `dns = [\"...\"]` to [network], or use the time servers' IP addresses"),
    );
}
