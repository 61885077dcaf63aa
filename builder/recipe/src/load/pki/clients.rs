//! Reads `[[pki.client]]`: client certificates and the nodes that hold them.

use super::authorities::Signers;
use super::days::{check_days, leaf_days};
use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::pki::client as keys;
use crate::load::paths::persistent_path;
use crate::resolved::{CertificatePlacement, KeyMode, LeafPki, PkiClient};
use crate::values::{AccountRef, SubjectName, ValueError};
use imgbuild_base::{HostName, NodeName, TreePath};

pub(super) fn read(
    tables: &[Table<'_>],
    leaf: Result<LeafPki, Reported>,
    signers: Signers<'_>,
) -> Result<Vec<PkiClient>, Reported> {
    let mut seen: Vec<Located<HostName>> = Vec::new();
    let mut clients = Vec::new();
    for table in tables {
        let name = table.get(&keys::NAME);
        if let Ok(name) = &name {
            check_name(table, name, &seen);
            signers.check_name(table, "client", name);
            seen.push(name.clone());
        }
        clients.push(read_client(table, name, leaf, signers));
    }
    clients.into_iter().collect()
}

fn check_name(table: &Table<'_>, name: &Located<HostName>, seen: &[Located<HostName>]) {
    let taken = ["ca", "client"].contains(&name.value.as_str());
    let first = seen.iter().find(|first| first.value == name.value);
    let complain = |why: &str| {
        let message = format!("`pki.client.name`: {} {why}", name.value);
        error_at(name.span.clone(), message)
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

fn read_client(
    table: &Table<'_>,
    name: Result<Located<HostName>, Reported>,
    leaf: Result<LeafPki, Reported>,
    signers: Signers<'_>,
) -> Result<PkiClient, Reported> {
    let common_name = table.get_optional(&keys::COMMON_NAME);
    let organisation = table.get_optional(&keys::ORGANISATION);
    let days = table.get_optional(&keys::DAYS);
    let key = table.get_optional(&keys::KEY);
    let admin = table.get_optional(&keys::ADMIN);
    let dir = table.get_optional(&keys::DIR);
    let nodes = table.get_optional(&keys::NODES);
    let owner = table.get(&keys::OWNER);
    let mode = table.get(&keys::MODE);
    let reload = table.get_list(&keys::RELOAD);
    let authority = signers.find_authority(table, &keys::AUTHORITY);
    if let (Ok(Some(days)), Ok(None)) = (&days, authority) {
        check_days(table, &keys::DAYS, days, signers.cluster_days);
    }
    let dir = dir.and_then(|dir| {
        dir.map(|dir| persistent_path(table, &keys::DIR, &dir))
            .transpose()
    });
    let (name, leaf, nodes, dir) = (name?, leaf?, nodes?, dir?);
    let own_name = name.value.as_str().parse::<SubjectName>();
    let own_name = own_name.map_err(|why: ValueError| table.report_error(&why.to_string()))?;
    let common_name = common_name?.map_or(Some(own_name.clone()), |found| found.value.0);
    let organisation = organisation?.map(|found| found.value);
    let organisation = organisation.or(common_name.is_none().then_some(own_name));
    let is_per_node = common_name
        .iter()
        .chain(&organisation)
        .any(SubjectName::is_per_node);
    let admin = match admin? {
        Some(admin) if admin.value && is_per_node => {
            return Err(table.checker().report(
                error_at(
                    admin.span,
                    "`pki.client.admin`: each node has its own certificate",
                )
                .label("no single certificate for the admin bundle")
                .help("remove it, and add another [[pki.client]] for the bundle"),
            ));
        }
        Some(admin) => admin.value,
        None => !is_per_node,
    };
    let reload = reload?;
    if let (Some(unit), None) = (reload.first(), &dir) {
        return Err(table.checker().report(
            error_at(
                unit.span.clone(),
                "`pki.client.reload`: the certificate is not stored on any node",
            )
            .label("`dir` is missing")
            .help("add, for example, `dir = \"/etc/prometheus\"`"),
        ));
    }
    let place = match (dir, nodes) {
        (None, Some(nodes)) => {
            return Err(table.checker().report(
                error_at(
                    nodes.span,
                    "`pki.client.nodes`: the directory on these nodes is missing",
                )
                .label("`dir` is missing")
                .help("add, for example, `dir = \"/etc/prometheus\"`"),
            ));
        }
        (None, None) if !admin => {
            return Err(table.checker().report(
                error_at(
                    name.span,
                    "`pki.client`: this certificate would not be stored anywhere",
                )
                .label("neither `admin` nor `dir`")
                .help(if is_per_node {
                    "add, for example, `dir = \"/etc/prometheus\"`"
                } else {
                    "add `dir`, or remove `admin = false`"
                }),
            ));
        }
        (None, None) => None,
        (Some(dir), nodes) => Some(build_placement(dir, nodes, owner?.value, mode?.value)),
    };
    Ok(PkiClient {
        name: name.value,
        authority: authority?.map(|authority| authority.name.clone()),
        common_name,
        organisation,
        node: None,
        leaf: LeafPki {
            key: key?.map_or(leaf.key, |found| found.value),
            days: leaf_days(table, &keys::DAYS, days?, leaf, authority?),
            generation: leaf.generation,
        },
        admin,
        place,
        reload: reload.into_iter().map(|unit| unit.value).collect(),
    })
}

fn build_placement(
    dir: TreePath,
    nodes: Option<Located<Vec<Located<NodeName>>>>,
    owner: AccountRef,
    mode: KeyMode,
) -> CertificatePlacement {
    let nodes = nodes.into_iter().flat_map(|nodes| nodes.value);
    CertificatePlacement {
        dir,
        nodes: nodes.map(|node| node.value).collect(),
        owner,
        mode,
    }
}
