//! Reads `[[pki.client]]`: client certificates and the nodes that hold them.

use super::days::check_days;
use crate::checker::{Located, Reported, Table, mistake};
use crate::keys::pki::client as keys;
use crate::load::paths::persistent_path;
use crate::resolved::{ClientPlace, KeyMode, LeafPki, Pki, PkiClient};
use crate::values::AccountName;
use imgbuild_base::{HostName, NodeName, TreePath};

pub(super) fn read(
    tables: &[Table<'_>],
    leaf: Result<LeafPki, Reported>,
    most: Option<u32>,
) -> Result<Vec<PkiClient>, Reported> {
    let mut seen: Vec<Located<HostName>> = Vec::new();
    let mut clients = Vec::new();
    for table in tables {
        let name = table.get(&keys::NAME);
        if let Ok(name) = &name {
            check_name(table, name, &seen);
            seen.push(name.clone());
        }
        clients.push(read_one(table, name, leaf, most));
    }
    clients.into_iter().collect()
}

fn check_name(table: &Table<'_>, name: &Located<HostName>, seen: &[Located<HostName>]) {
    let taken = ["ca", "client"].contains(&name.value.as_str());
    let first = seen.iter().find(|first| first.value == name.value);
    let complain = |why: &str| {
        let message = format!("`pki.client.name`: {} {why}", name.value);
        mistake(name.span.clone(), message)
    };
    if taken {
        table.checker().report(
            complain("is already a file in the admin bundle")
                .label("taken")
                .help("for example \"prometheus\""),
        );
    } else if let Some(first) = first {
        table.checker().report(
            complain("is used by two clients")
                .label("again")
                .also(first.span.clone(), "first here")
                .help("use a different name for each client"),
        );
    }
}

fn read_one(
    table: &Table<'_>,
    name: Result<Located<HostName>, Reported>,
    leaf: Result<LeafPki, Reported>,
    most: Option<u32>,
) -> Result<PkiClient, Reported> {
    let common_name = table.given(&keys::COMMON_NAME);
    let organisation = table.given(&keys::ORGANISATION);
    let days = table.given(&keys::DAYS);
    let key = table.given(&keys::KEY);
    let admin = table.get(&keys::ADMIN);
    let dir = table.given(&keys::DIR);
    let nodes = table.given(&keys::NODES);
    let owner = table.get(&keys::OWNER);
    let mode = table.get(&keys::MODE);
    if let Ok(Some(days)) = &days {
        check_days(table, &keys::DAYS, days, most);
    }
    let dir = dir.and_then(|dir| {
        dir.map(|dir| persistent_path(table, &keys::DIR, &dir))
            .transpose()
    });
    let (name, leaf, nodes, dir) = (name?, leaf?, nodes?, dir?);
    let admin = admin?.value;
    let place = match (dir, nodes) {
        (None, Some(nodes)) => {
            return Err(table.checker().report(
                mistake(
                    nodes.span,
                    "`pki.client.nodes`: the directory on these nodes is missing",
                )
                .label("`dir` is missing")
                .help("add for example `dir = \"/etc/prometheus\"`"),
            ));
        }
        (None, None) if !admin => {
            return Err(table.checker().report(
                mistake(
                    name.span,
                    "`pki.client`: this certificate would not be stored anywhere",
                )
                .label("neither `admin` nor `dir`")
                .help("add `dir`, or remove `admin = false`"),
            ));
        }
        (None, None) => None,
        (Some(dir), nodes) => Some(place(dir, nodes, owner?.value, mode?.value)),
    };
    let common_name = match common_name? {
        Some(found) => found.value,
        None => name
            .value
            .as_str()
            .parse()
            .map_err(|why: crate::values::ValueError| table.refuse(&why.to_string()))?,
    };
    Ok(PkiClient {
        name: name.value,
        common_name,
        organisation: organisation?.map(|found| found.value),
        leaf: LeafPki {
            key: key?.map_or(leaf.key, |found| found.value),
            days: days?.map_or(leaf.days, |found| found.value),
            generation: leaf.generation,
        },
        admin,
        place,
    })
}

fn place(
    dir: TreePath,
    nodes: Option<Located<Vec<Located<NodeName>>>>,
    owner: AccountName,
    mode: KeyMode,
) -> ClientPlace {
    let nodes = nodes.into_iter().flat_map(|nodes| nodes.value);
    ClientPlace {
        dir,
        nodes: nodes.map(|node| node.value).collect(),
        owner,
        mode,
    }
}

/// Resolves which nodes hold each client and server certificate. The default is all nodes.
pub(in crate::load) fn settle(
    table: &Table<'_>,
    pki: &mut Pki,
    nodes: &[&NodeName],
) -> Result<(), Reported> {
    let clients = pki.clients.iter_mut().filter_map(|client| {
        let PkiClient { name, place, .. } = client;
        Some(("client", &*name, place.as_mut()?))
    });
    let servers = pki
        .servers
        .iter_mut()
        .map(|server| ("server", &server.name, &mut server.place));
    for (kind, of, place) in clients.chain(servers) {
        if place.nodes.is_empty() {
            place.nodes = nodes.iter().map(|&name| name.clone()).collect();
        }
        if let Some(unknown) = place.nodes.iter().find(|name| !nodes.contains(name)) {
            let known: Vec<&str> = nodes.iter().map(|name| name.as_str()).collect();
            let message = format!("`pki.{kind}.nodes` of {of}: there is no node {unknown}");
            return Err(table.checker().report(
                mistake(table.span(), message)
                    .label("in this [pki]")
                    .help(format!("the nodes are {}", known.join(", "))),
            ));
        }
    }
    Ok(())
}
