//! Reads `[[pki.server]]`: certificates for services on nodes.

use super::authorities::Signers;
use super::days::{check_days, leaf_days};
use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::pki::server as keys;
use crate::keys::texts::CertificateName;
use crate::load::paths::persistent_path;
use crate::resolved::{CertificatePlacement, LeafPki, PkiServer};
use crate::values::{Var, VariableName, Vars};
use imgbuild_base::HostName;

pub(super) fn read(
    tables: &[Table<'_>],
    leaf: Result<LeafPki, Reported>,
    signers: Signers<'_>,
    vars: Result<&Vars, Reported>,
) -> Result<Vec<PkiServer>, Reported> {
    let mut seen: Vec<Located<HostName>> = Vec::new();
    let mut servers = Vec::new();
    for table in tables {
        let name = table.get(&keys::NAME);
        if let Ok(name) = &name {
            check_name(table, name, &seen);
            signers.check_name(table, "server", name);
            seen.push(name.clone());
        }
        servers.push(read_server(table, name, leaf, signers, vars));
    }
    servers.into_iter().collect()
}

/// Rejects duplicate names, because keys are derived from them.
fn check_name(table: &Table<'_>, name: &Located<HostName>, seen: &[Located<HostName>]) {
    let Some(first) = seen.iter().find(|first| first.value == name.value) else {
        return;
    };
    let path = table.key_path(&keys::NAME);
    let message = format!("`{path}`: {} is used by two servers", name.value);
    table.checker().report(
        error_at(name.span.clone(), message)
            .label("again")
            .also(first.span.clone(), "first here")
            .help("use a different name for each server"),
    );
}

fn read_server(
    table: &Table<'_>,
    name: Result<Located<HostName>, Reported>,
    leaf: Result<LeafPki, Reported>,
    signers: Signers<'_>,
    vars: Result<&Vars, Reported>,
) -> Result<PkiServer, Reported> {
    let dir = table.get(&keys::DIR);
    let dir = dir.and_then(|dir| persistent_path(table, &keys::DIR, &dir));
    let sans = table.get_list(&keys::SANS);
    let variables = table.get_list(&keys::SANS_FROM_VARS);
    let from_vars = variables.and_then(|names| {
        let read =
            |name: Located<VariableName>| Ok((look_up_san(table, &name, vars?)?, name.value));
        names.into_iter().map(read).collect::<Result<Vec<_>, _>>()
    });
    let nodes = table.get_optional(&keys::NODES);
    let owner = table.get(&keys::OWNER);
    let mode = table.get(&keys::MODE);
    let reload = table.get_list(&keys::RELOAD);
    let common_name = table.get_optional(&keys::COMMON_NAME);
    let organisation = table.get_optional(&keys::ORGANISATION);
    let days = table.get_optional(&keys::DAYS);
    let key = table.get_optional(&keys::KEY);
    let authority = signers.find_authority(table, &keys::AUTHORITY);
    if let (Ok(Some(days)), Ok(None)) = (&days, authority) {
        check_days(table, &keys::DAYS, days, signers.cluster_days);
    }
    let leaf = leaf?;
    let (from_vars, variables): (Vec<_>, Vec<_>) = from_vars?.into_iter().unzip();
    let sans = from_vars
        .into_iter()
        .chain(sans?.into_iter().map(|found| found.value));
    let nodes = nodes?.into_iter().flat_map(|nodes| nodes.value);
    Ok(PkiServer {
        name: name?.value,
        authority: authority?.map(|authority| authority.name.clone()),
        common_name: common_name?.map(|found| found.value),
        organisation: organisation?.map(|found| found.value),
        sans: sans.map(|name| name.0).collect(),
        variables,
        leaf: LeafPki {
            key: key?.map_or(leaf.key, |found| found.value),
            days: leaf_days(table, &keys::DAYS, days?, leaf, authority?),
            generation: leaf.generation,
        },
        place: CertificatePlacement {
            dir: dir?,
            nodes: nodes.map(|node| node.value).collect(),
            owner: owner?.value,
            mode: mode?.value,
        },
        reload: reload?.into_iter().map(|found| found.value).collect(),
    })
}

fn look_up_san(
    table: &Table<'_>,
    name: &Located<VariableName>,
    vars: &Vars,
) -> Result<CertificateName, Reported> {
    let problem = match vars.get(name.value.as_str()) {
        Some(Var::Text(text)) => match text.parse() {
            Ok(san) => return Ok(san),
            Err(_) => "is not a DNS name in lower case or an IP address",
        },
        Some(_) => "is not a string",
        None => "is not set",
    };
    let path = table.key_path(&keys::SANS_FROM_VARS);
    let message = format!("`{path}`: `vars.{}` {problem}", name.value);
    Err(table.checker().report(
        error_at(name.span.clone(), message)
            .help("set it to a name or an address in the cluster's [vars]"),
    ))
}
