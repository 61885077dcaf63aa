//! Resolves which nodes hold each certificate and key.

use crate::checker::{Key, KeyDeclaration, Located, Reported, Table, error_at};
use crate::keys::pki::{self as keys, authority, client, server};
use crate::load::subjects;
use crate::resolved::{CertificatePlacement, Node, Pki, PkiClient, PkiServer};
use crate::values::SubjectName;
use imgbuild_base::NodeName;

/// Gives certificates without `nodes` to all nodes, and replaces those with placeholders by one for
/// each node. `table` is `[pki]`.
pub(in crate::load) fn assign_to_nodes(
    table: &Table<'_>,
    pki: &mut Pki,
    nodes: &[Node],
) -> Result<(), Reported> {
    for table in table.sections(&keys::AUTHORITY)? {
        listed_nodes(&table, &authority::NODES, nodes)?;
    }
    let clients = std::mem::take(&mut pki.clients);
    for (table, one) in table.sections(&keys::CLIENT)?.iter().zip(clients) {
        let holders = listed_or_all_nodes(table, &client::NODES, nodes)?;
        let place = |nodes: &[&Node]| one.place.as_ref().map(|place| place_on_nodes(place, nodes));
        if !is_per_node(&one.common_name, &one.organisation) {
            let place = place(&holders);
            pki.clients.push(PkiClient { place, ..one });
            continue;
        }
        for node in holders {
            pki.clients.push(PkiClient {
                common_name: expand_subject(table, &client::COMMON_NAME, &one.common_name, node)?,
                organisation: expand_subject(
                    table,
                    &client::ORGANISATION,
                    &one.organisation,
                    node,
                )?,
                node: Some(node.name.clone()),
                place: place(&[node]),
                ..one.clone()
            });
        }
    }
    let servers = std::mem::take(&mut pki.servers);
    for (table, one) in table.sections(&keys::SERVER)?.iter().zip(servers) {
        let holders = listed_or_all_nodes(table, &server::NODES, nodes)?;
        if !is_per_node(&one.common_name, &one.organisation) {
            let place = place_on_nodes(&one.place, &holders);
            pki.servers.push(PkiServer { place, ..one });
            continue;
        }
        for node in holders {
            pki.servers.push(PkiServer {
                common_name: expand_subject(table, &server::COMMON_NAME, &one.common_name, node)?,
                organisation: expand_subject(
                    table,
                    &server::ORGANISATION,
                    &one.organisation,
                    node,
                )?,
                place: place_on_nodes(&one.place, &[node]),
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

fn expand_subject(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    name: &Option<SubjectName>,
    node: &Node,
) -> Result<Option<SubjectName>, Reported> {
    name.as_ref()
        .map(|name| subjects::for_node(table, key, name, node))
        .transpose()
}

fn place_on_nodes(place: &CertificatePlacement, nodes: &[&Node]) -> CertificatePlacement {
    CertificatePlacement {
        nodes: nodes.iter().map(|node| node.name.clone()).collect(),
        ..place.clone()
    }
}

fn listed_or_all_nodes<'n, A>(
    table: &Table<'_>,
    key: &'static Key<Vec<Located<NodeName>>, A>,
    nodes: &'n [Node],
) -> Result<Vec<&'n Node>, Reported> {
    let named = listed_nodes(table, key, nodes)?;
    Ok(if named.is_empty() {
        nodes.iter().collect()
    } else {
        named
    })
}

fn listed_nodes<'n, A>(
    table: &Table<'_>,
    key: &'static Key<Vec<Located<NodeName>>, A>,
    nodes: &'n [Node],
) -> Result<Vec<&'n Node>, Reported> {
    let mut found: Vec<&Node> = Vec::new();
    for name in table
        .get_optional(key)?
        .into_iter()
        .flat_map(|names| names.value)
    {
        let Some(node) = nodes.iter().find(|node| node.name == name.value) else {
            let known: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
            let message = format!("`{}`: there is no node {}", table.key_path(key), name.value);
            return Err(table.checker().report(
                error_at(name.span, message)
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
