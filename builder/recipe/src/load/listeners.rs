//! Reads etcd's listen addresses and advertised URLs.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::etcd as keys;
use crate::resolved::{AdvertisedUrls, Listeners};
use crate::values::{AdvertisedUrl, ListenAddress, UrlPattern};
use imgbuild_base::{HostName, NodeName};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The ports of etcd's default listeners.
const CLIENT: u16 = 2379;
const PEER: u16 = 2380;

/// Reads a table's additional listeners, falling back to `inherited`.
pub(super) fn read(
    table: &Table<'_>,
    inherited: Option<&Listeners>,
    plain: bool,
) -> Result<Listeners, Reported> {
    let client = table.get_optional(&keys::CLIENT_LISTENERS);
    let peer = table.get_optional(&keys::PEER_LISTENERS);
    let metrics = table.get_optional(&keys::METRICS_LISTENERS);
    let (client, peer, metrics) = (client?, peer?, metrics?);
    let mut seen: Vec<Located<ListenAddress>> = Vec::new();
    for (given, key, not) in [
        (&client, &keys::CLIENT_LISTENERS, PEER),
        (&peer, &keys::PEER_LISTENERS, CLIENT),
        (&metrics, &keys::METRICS_LISTENERS, 0),
    ] {
        for found in given.iter().flat_map(|given| &given.value) {
            check_not_in_use(table, key, found, not, plain, &seen)?;
            seen.push(found.clone());
        }
    }
    let taken = [
        (client.is_some(), inherited.map(|all| &all.client)),
        (peer.is_some(), inherited.map(|all| &all.peer)),
        (metrics.is_some(), inherited.map(|all| &all.metrics)),
    ];
    let kept = taken
        .iter()
        .filter_map(|(own, shared)| shared.filter(|_| !own));
    check_plain(table, plain, kept.flatten())?;
    let chosen = |given: Option<Located<Vec<Located<ListenAddress>>>>,
                  of: fn(&Listeners) -> &Vec<ListenAddress>| match given {
        Some(given) => given.value.into_iter().map(|found| found.value).collect(),
        None => inherited.map_or_default(|all| of(all).clone()),
    };
    Ok(Listeners {
        client: chosen(client, |all| &all.client),
        peer: chosen(peer, |all| &all.peer),
        metrics: chosen(metrics, |all| &all.metrics),
    })
}

/// Reports an inherited listener that conflicts with the node's plain HTTP listener.
fn check_plain<'a>(
    table: &Table<'_>,
    plain: bool,
    mut inherited: impl Iterator<Item = &'a ListenAddress>,
) -> Result<(), Reported> {
    let local = SocketAddr::from((Ipv4Addr::LOCALHOST, CLIENT));
    let Some(at) = inherited.find(|at| plain && at.conflicts_with(local)) else {
        return Ok(());
    };
    let key = &keys::INSECURE_LOCAL_LISTENER;
    let span = table.span_of(key).unwrap_or_else(|| table.span());
    let message = format!("`{}`: [etcd] already listens on {at}", table.key_path(key));
    Err(table.checker().report(
        error_at(span, message)
            .label("127.0.0.1:2379 is already in use")
            .help("set this node's own listeners: client_listeners = [] in [node.etcd]"),
    ))
}

/// Reports a listen address that is already in use.
fn check_not_in_use(
    table: &Table<'_>,
    key: &'static keys::ListenerKeys,
    found: &Located<ListenAddress>,
    not: u16,
    plain: bool,
    seen: &[Located<ListenAddress>],
) -> Result<(), Reported> {
    let at = found.value;
    let port = at.socket().port();
    let complain = |why: &str| {
        error_at(
            found.span.clone(),
            format!("`{}`: {at} {why}", table.key_path(key)),
        )
    };
    let local = SocketAddr::from((Ipv4Addr::LOCALHOST, CLIENT));
    let wrong = if let Some(first) = seen
        .iter()
        .find(|first| first.value.conflicts_with(at.socket()))
    {
        complain("is used by two listeners")
            .label("again")
            .also(first.span.clone(), "first here")
            .help("use a different port for each listener")
    } else if port == not
        || std::ptr::eq(key, &keys::METRICS_LISTENERS) && matches!(port, CLIENT | PEER)
    {
        complain("uses the port of another listener")
            .label("2379 is for clients, 2380 for peers")
            .help("choose another port")
    } else if plain && at.conflicts_with(local) {
        complain("is used by insecure_local_listener")
            .label("127.0.0.1:2379 is already in use")
            .help("choose another port, or remove insecure_local_listener")
    } else {
        return Ok(());
    };
    Err(table.checker().report(wrong))
}

/// The node-specific values that are substituted into URL patterns.
#[derive(Clone, Copy)]
pub(super) struct NodeIdentity<'a> {
    pub(super) name: &'a NodeName,
    pub(super) hostname: &'a HostName,
    pub(super) address: IpAddr,
}

/// URL patterns to expand for each node. `None` means the node's address.
pub(super) struct UrlPatterns {
    client: Option<Located<Vec<Located<UrlPattern>>>>,
    peer: Option<Located<Vec<Located<UrlPattern>>>>,
}

/// Reads a table's advertised URL patterns.
pub(super) fn read_patterns(table: &Table<'_>) -> Result<UrlPatterns, Reported> {
    let client = table.get_optional(&keys::ADVERTISE_CLIENT);
    let peer = table.get_optional(&keys::ADVERTISE_PEER);
    Ok(UrlPatterns {
        client: client?,
        peer: peer?,
    })
}

impl UrlPatterns {
    /// Falls back to `cluster` for patterns that are not set.
    pub(super) fn with_inherited(self, cluster: &Self) -> Self {
        Self {
            client: self.client.or_else(|| cluster.client.clone()),
            peer: self.peer.or_else(|| cluster.peer.clone()),
        }
    }

    /// Expands the patterns for one node.
    pub(super) fn expand(
        &self,
        table: &Table<'_>,
        node: NodeIdentity<'_>,
    ) -> Result<AdvertisedUrls, Reported> {
        let NodeIdentity {
            name,
            hostname,
            address,
        } = node;
        let fill = |given: &Option<Located<Vec<Located<UrlPattern>>>>| {
            given
                .iter()
                .flat_map(|given| &given.value)
                .map(|pattern| pattern.value.expand(name, hostname, address))
                .collect::<Result<Vec<AdvertisedUrl>, _>>()
                .map_err(|why| table.report_error(&why.to_string()))
        };
        Ok(AdvertisedUrls {
            client: fill(&self.client)?,
            peer: fill(&self.peer)?,
        })
    }
}
