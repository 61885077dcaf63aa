//! Reads `[pki]`, its CAs, clients and servers, and `[node.pki]`.

mod authorities;
mod clients;
mod days;
mod holders;
mod paths;
mod servers;

pub(super) use holders::assign_to_nodes as settle_nodes;

use crate::checker::{KeyDeclaration, Reported, Table, error_at};
use crate::keys::pki as keys;
use crate::resolved::{DerivedAuthority, KeyKind, LeafPki, NodePki, Pki, PkiAuthority, PkiLayout};
use crate::values::Vars;
use authorities::Signers;
use days::check_days;
use paths::PkiPaths;

/// The `[pki]` settings, both those common to all nodes and those that nodes can override.
pub(super) struct ClusterPki {
    pub(super) pki: Pki,
    places: PkiPaths,
}

pub(super) fn read(
    table: &Table<'_>,
    has_etcd: bool,
    vars: Result<&Vars, Reported>,
) -> Result<ClusterPki, Reported> {
    let places = PkiPaths::read(table, &keys::FILES);
    let key = table.get(&keys::KEY);
    let settled = places.resolve(table);
    let layout = settled.as_ref().ok().map(|(layout, _)| layout);
    let common_name = match layout {
        _ if !has_etcd => "cluster-ca",
        // The CA names used in each layout's walkthrough.
        Some(PkiLayout::Shared { .. }) => "Kubernetes",
        Some(PkiLayout::Kubeadm { .. }) | None => "etcd-ca",
    };
    let leaves = key.as_ref().ok().map(|key| key.value);
    let authority = read_authority(table, common_name, leaves);
    let mut days = table.get(&keys::LEAF_DAYS);
    let generation = table.get(&keys::GENERATION);
    let most = ca_validity_days(&authority);
    if let Ok(days) = &mut days {
        if !days.written {
            days.value = days.value.min(most.unwrap_or(u32::MAX));
        }
        check_days(table, &keys::LEAF_DAYS, days, most);
    }
    let leaf = match (&key, &days, &generation) {
        (Ok(key), Ok(days), Ok(generation)) => Ok(LeafPki {
            key: key.value,
            days: days.value,
            generation: generation.value,
        }),
        (&Err(reported), ..) | (_, &Err(reported), _) | (.., &Err(reported)) => Err(reported),
    };
    let authorities = table
        .sections(&keys::AUTHORITY)
        .and_then(|tables| authorities::read(&tables, leaf));
    let signers = Signers {
        cluster_days: most,
        authorities: authorities.as_deref().map_err(|&reported| reported),
    };
    let clients = table
        .sections(&keys::CLIENT)
        .and_then(|tables| clients::read(&tables, leaf, signers));
    let servers = table
        .sections(&keys::SERVER)
        .and_then(|tables| servers::read(&tables, leaf, signers, vars));
    settled?;
    let pki = Pki {
        authority: authority?,
        leaf: leaf?,
        authorities: authorities?,
        clients: clients?,
        servers: servers?,
    };
    Ok(ClusterPki { pki, places })
}

fn read_authority(
    table: &Table<'_>,
    common_name: &'static str,
    leaves: Option<KeyKind>,
) -> Result<PkiAuthority, Reported> {
    let kind = table.get_optional(&keys::AUTHORITY_KEY);
    let given_days = table.get_optional(&keys::CA_DAYS);
    let days = table.get(&keys::CA_DAYS);
    let cert = table.get_optional(&keys::CA_CERT);
    let key = table.get_optional(&keys::CA_KEY);
    let (kind, given_days, cert, key) = (kind?, given_days?, cert?, key?);
    let derived = DerivedAuthority {
        common_name,
        key: (kind.as_ref().map(|kind| kind.value))
            .or(leaves)
            .unwrap_or(KeyKind::P256),
        days: days?.value,
    };
    let Some(cert) = cert else {
        if let Some(key) = key {
            return Err(table.checker().report(
                error_at(key.span, "`pki.ca_key`: the CA's certificate is missing")
                    .label("key without a certificate")
                    .help("add `ca_cert = \"our-ca.crt\"`, or remove both"),
            ));
        }
        return Ok(PkiAuthority::Derived(derived));
    };
    let not_with_own = [
        kind.map(|kind| {
            (
                &keys::AUTHORITY_KEY as &'static dyn KeyDeclaration,
                kind.span,
            )
        }),
        given_days.map(|days| (&keys::CA_DAYS as &'static dyn KeyDeclaration, days.span)),
    ];
    let mut wrong = None;
    for (key, span) in not_with_own.into_iter().flatten() {
        wrong = Some(
            table.checker().report(
                error_at(
                    span,
                    format!("`{}` cannot be set for your own CA", table.key_path(key)),
                )
                .label("the CA already exists")
                .also(cert.span.clone(), "the CA")
                .help("remove it"),
            ),
        );
    }
    if let Some(reported) = wrong {
        return Err(reported);
    }
    Ok(PkiAuthority::Own {
        cert: cert.value,
        key: key.map(|key| key.value),
        // A lock's former default was never this CA's.
        successor: DerivedAuthority {
            days: table.current_default(&keys::CA_DAYS)?.value,
            ..derived
        },
    })
}

/// Returns the CA certificate's validity in days, if the recipe determines it.
fn ca_validity_days(authority: &Result<PkiAuthority, Reported>) -> Option<u32> {
    match authority {
        Ok(PkiAuthority::Derived(derived)) => Some(derived.days),
        Ok(PkiAuthority::Own { .. }) | Err(_) => None,
    }
}

/// Reads a node's certificate settings, falling back to `[pki]`.
pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterPki, Reported>,
    is_member: Result<bool, Reported>,
    has_etcd: bool,
) -> Result<NodePki, Reported> {
    let apiserver_client = table.get_optional(&keys::APISERVER_CLIENT);
    let key = table.get_optional(&keys::KEY);
    let days = table.get_optional(&keys::LEAF_DAYS);
    let generation = table.get_optional(&keys::GENERATION);
    let places = PkiPaths::read(table, &keys::NODE_FILES);
    let cluster = cluster?;
    let places = places.with_inherited(&cluster.places);
    if let (Ok(Some(days)), PkiAuthority::Derived(authority)) = (&days, &cluster.pki.authority) {
        check_days(table, &keys::LEAF_DAYS, days, Some(authority.days));
    }
    let settled = places.resolve(table);
    let (key, days, generation) = (key?, days?, generation?);
    let (layout, files) = settled?;
    let spans = [
        key.as_ref().map(|found| found.span.clone()),
        days.as_ref().map(|found| found.span.clone()),
        generation.as_ref().map(|found| found.span.clone()),
    ];
    if let PkiLayout::Shared { .. } = layout
        && let Some(span) = spans.into_iter().flatten().next()
    {
        return Err(table.checker().report(
            error_at(
                span,
                "`node.pki`: with layout = \"shared\" all nodes have the same certificate",
            )
            .label("cannot be set per node")
            .help("set it in [pki], or use layout = \"kubeadm\""),
        ));
    }
    let is_available = has_etcd && files.apiserver.is_some();
    let apiserver_client = match apiserver_client? {
        Some(found) if found.value && !is_available => {
            let path = table.key_path(&keys::APISERVER_CLIENT);
            return Err(table.checker().report(
                error_at(
                    found.span,
                    format!("`{path}`: there is no such certificate"),
                )
                .label("needs etcd, and layout = \"kubeadm\"")
                .help("remove it; a [[pki.client]] can put any client certificate on a node"),
            ));
        }
        Some(found) => found.value,
        None => is_available && is_member?,
    };
    let leaf = cluster.pki.leaf;
    Ok(NodePki {
        layout,
        files,
        apiserver_client,
        leaf: LeafPki {
            key: key.map_or(leaf.key, |found| found.value),
            days: days.map_or(leaf.days, |found| found.value),
            generation: generation.map_or(leaf.generation, |found| found.value),
        },
    })
}
