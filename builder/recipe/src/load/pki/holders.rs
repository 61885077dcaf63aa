//! Resolves which nodes hold each certificate and key.

use crate::checker::{Key, KeyDeclaration, Located, Reported, Table, mistake};
use crate::keys::pki::{self as keys, authority, client, server};
use crate::load::subjects;
use crate::resolved::{ClientPlace, Node, Pki, PkiClient, PkiServer};
use crate::values::SubjectName;
use imgbuild_base::NodeName;

/// Gives certificates without `nodes` to all nodes, and replaces those with placeholders by one for
/// each node. `table` is `[pki]`.
pub(in crate::load) fn settle(
    table: &Table<'_>,
    pki: &mut Pki,
    nodes: &[Node],
) -> Result<(), Reported> {
    for table in table.sections(&keys::AUTHORITY)? {
        named(&table, &authority::NODES, nodes)?;
    }
    let clients = std::mem::take(&mut pki.clients);
    for (table, one) in table.sections(&keys::CLIENT)?.iter().zip(clients) {
        let holders = holders(table, &client::NODES, nodes)?;
        let place = |nodes: &[&Node]| one.place.as_ref().map(|place| on(place, nodes));
        if !is_per_node(&one.common_name, &one.organisation) {
            let place = place(&holders);
            pki.clients.push(PkiClient { place, ..one });
            continue;
        }
        for node in holders {
            pki.clients.push(PkiClient {
                common_name: fill(table, &client::COMMON_NAME, &one.common_name, node)?,
                organisation: fill(table, &client::ORGANISATION, &one.organisation, node)?,
                node: Some(node.name.clone()),
                place: place(&[node]),
                ..one.clone()
            });
        }
    }
    let servers = std::mem::take(&mut pki.servers);
    for (table, one) in table.sections(&keys::SERVER)?.iter().zip(servers) {
        let holders = holders(table, &server::NODES, nodes)?;
        if !is_per_node(&one.common_name, &one.organisation) {
            let place = on(&one.place, &holders);
            pki.servers.push(PkiServer { place, ..one });
            continue;
        }
        for node in holders {
            pki.servers.push(PkiServer {
                common_name: fill(table, &server::COMMON_NAME, &one.common_name, node)?,
                organisation: fill(table, &server::ORGANISATION, &one.organisation, node)?,
                place: on(&one.place, &[node]),
                ..one.clone()
            });
        }
    }
    Ok(())
}

fn is_per_node(common_name: &Option<SubjectName>, organisation: &Option<SubjectName>) -> bool {
    common_name
        .iter()
        .chain(organisation)
        .any(SubjectName::is_per_node)
}

fn fill(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    name: &Option<SubjectName>,
    node: &Node,
) -> Result<Option<SubjectName>, Reported> {
    name.as_ref()
        .map(|name| subjects::for_node(table, key, name, node))
        .transpose()
}

fn on(place: &ClientPlace, nodes: &[&Node]) -> ClientPlace {
    ClientPlace {
        nodes: nodes.iter().map(|node| node.name.clone()).collect(),
        ..place.clone()
    }
}

/// Returns the nodes that `key` lists, or all nodes if it lists none.
fn holders<'n, A>(
    table: &Table<'_>,
    key: &'static Key<Vec<Located<NodeName>>, A>,
    nodes: &'n [Node],
) -> Result<Vec<&'n Node>, Reported> {
    let named = named(table, key, nodes)?;
    Ok(if named.is_empty() {
        nodes.iter().collect()
    } else {
        named
    })
}

fn named<'n, A>(
    table: &Table<'_>,
    key: &'static Key<Vec<Located<NodeName>>, A>,
    nodes: &'n [Node],
) -> Result<Vec<&'n Node>, Reported> {
    let mut found: Vec<&Node> = Vec::new();
    for name in table.given(key)?.into_iter().flat_map(|names| names.value) {
        let Some(node) = nodes.iter().find(|node| node.name == name.value) else {
            let known: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
            let message = format!("`{}`: there is no node {}", table.path(key), name.value);
            return Err(table.checker().report(
                mistake(name.span, message)
                    .label("not defined")
                    .help(format!("the nodes are {}", known.join(", "))),
            ));
        };
        if found.iter().all(|known| known.name != node.name) {
            found.push(node);
        }
    }
    Ok(found)
}
