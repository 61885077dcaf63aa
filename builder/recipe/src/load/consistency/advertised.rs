//! Checks advertised URLs: they must be unique to each member and resolvable by the others.

use super::names;
use super::one_node::MemberContext;
use crate::checker::{KeyDeclaration, error_at};
use crate::keys::etcd;
use crate::resolved::{MemberNode, Node, Warning};
use crate::values::{AdvertisedUrl, ListenAddress, San};
use std::net::SocketAddr;

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    let own = &at.node.advertised;
    // Members reach each other through these URLs, so a shared one would reach only one of them.
    for url in &own.peer {
        check_url_unique(at, &etcd::ADVERTISE_PEER, url, |node| &node.advertised.peer);
        check_address(at, &etcd::ADVERTISE_PEER, url);
        check_loopback(at, url);
        check_port(at, &etcd::ADVERTISE_PEER, url, 2380, |node| {
            &node.tuning.listeners.peer
        });
        if let Some(reader) = at
            .other_members()
            .find(|other| !can_resolve(at, other, url))
        {
            reject_name(at, url, &reader);
        }
        if is_unassigned(at, url) {
            warnings.push(Warning::UnknownPeerAddress {
                node: at.node.name.clone(),
                url: url.to_string(),
            });
        }
    }
    for url in &own.client {
        check_address(at, &etcd::ADVERTISE_CLIENT, url);
        check_port(at, &etcd::ADVERTISE_CLIENT, url, 2379, |node| {
            &node.tuning.listeners.client
        });
        let shared = at
            .other_members()
            .any(|other| other.advertised.client.contains(url));
        if shared && is_first_advertiser(at, |node| &node.advertised.client, url) {
            warnings.push(Warning::SharedClientUrl {
                url: url.to_string(),
            });
        }
        if is_loopback(url) && at.other_members().next().is_some() {
            warnings.push(Warning::LoopbackClientUrl {
                node: at.node.name.clone(),
                url: url.to_string(),
            });
        }
        if !can_resolve(at, &at.node, url) {
            warnings.push(Warning::UnknownClientName {
                node: at.node.name.clone(),
                url: url.to_string(),
            });
        }
    }
}

/// Whether no earlier member advertises `url`.
fn is_first_advertiser(
    at: &MemberContext<'_>,
    of: fn(MemberNode<'_>) -> &Vec<AdvertisedUrl>,
    url: &AdvertisedUrl,
) -> bool {
    let mut earlier = at
        .recipe()
        .nodes
        .iter()
        .take(at.index)
        .filter_map(Node::member);
    !earlier.any(|node| of(node).contains(url))
}

fn check_url_unique(
    at: &MemberContext<'_>,
    key: &'static dyn KeyDeclaration,
    url: &AdvertisedUrl,
    of: fn(MemberNode<'_>) -> &Vec<AdvertisedUrl>,
) {
    if is_first_advertiser(at, of, url) {
        return;
    }
    let (span, path) = at.locate_etcd_key(key);
    let message = format!("`{path}`: two nodes advertise {url}");
    at.report(
        error_at(span, message)
            .label(format!("also advertised by {}", at.node.name))
            .help(
                "members use it to reach each other, so each needs its own: for example, \
                 \"https://{address}:2380\" or \"https://{name}.example.org:2380\"",
            ),
    );
}

/// Rejects a URL that uses another node's address.
fn check_address(at: &MemberContext<'_>, key: &'static dyn KeyDeclaration, url: &AdvertisedUrl) {
    let San::Ip(address) = url.host() else {
        return;
    };
    let Some(owner) = at.one.other_nodes().find(|node| node.address == *address) else {
        return;
    };
    let (span, path) = at.locate_etcd_key(key);
    let message = format!("`{path}`: {address} is the address of {}", owner.name);
    at.report(
        error_at(span, message)
            .label(format!("advertised by {}", at.node.name))
            .help("`{address}` expands to each node's own address: \"https://{address}:2380\""),
    );
}

/// Whether the URL's host is a loopback address or `localhost`.
fn is_loopback(url: &AdvertisedUrl) -> bool {
    match url.host() {
        San::Ip(address) => address.is_loopback(),
        San::Dns(name) => name == "localhost",
    }
}

/// Whether the URL's address is in the cluster's subnet but not assigned to any node.
fn is_unassigned(at: &MemberContext<'_>, url: &AdvertisedUrl) -> bool {
    let San::Ip(address) = url.host() else {
        return false;
    };
    let mut nodes = at.recipe().nodes.iter();
    at.recipe()
        .subnet
        .is_some_and(|subnet| subnet.contains(address))
        && !nodes.any(|node| node.address == *address)
}

/// Rejects a loopback peer URL, which other members cannot reach.
fn check_loopback(at: &MemberContext<'_>, url: &AdvertisedUrl) {
    if !is_loopback(url) || at.other_members().next().is_none() {
        return;
    }
    let (span, path) = at.locate_etcd_key(&etcd::ADVERTISE_PEER);
    let message = format!("`{path}`: other members would connect to themselves at {url}");
    at.report(
        error_at(span, message)
            .label(format!("advertised by {}", at.node.name))
            .help("remove it, or write \"https://{address}:2380\""),
    );
}

/// Requires a listener for a URL with the node's own address. Any other address may belong to a
/// forwarding router.
fn check_port(
    at: &MemberContext<'_>,
    key: &'static dyn KeyDeclaration,
    url: &AdvertisedUrl,
    usual: u16,
    listeners: fn(MemberNode<'_>) -> &Vec<ListenAddress>,
) {
    let port = url.port();
    let own = at.node.address;
    let mut sockets = listeners(at.node).iter().map(|listener| listener.socket());
    let is_served = |socket: SocketAddr| {
        socket.port() == port && (socket.ip() == own || socket.ip().is_unspecified())
    };
    if *url.host() != San::Ip(own) || port == usual || sockets.any(is_served) {
        return;
    }
    let (span, path) = at.locate_etcd_key(key);
    let message = format!(
        "`{path}`: nothing listens on port {port} of {}",
        at.node.name
    );
    at.report(
        error_at(span, message)
            .label(format!("expected {usual}"))
            .help("or add the port to `client_listeners` or `peer_listeners` in [etcd]"),
    );
}

/// Whether `reader` can resolve the URL's host.
fn can_resolve(at: &MemberContext<'_>, reader: &Node, url: &AdvertisedUrl) -> bool {
    match url.host() {
        San::Dns(name) => names::is_resolvable(at.recipe(), reader, name),
        San::Ip(_) => true,
    }
}

fn reject_name(at: &MemberContext<'_>, url: &AdvertisedUrl, reader: &Node) {
    let (span, path) = at.locate_etcd_key(&etcd::ADVERTISE_PEER);
    let message = format!("`{path}`: {} cannot resolve {}", reader.name, url.host());
    at.report(
        error_at(span, message)
            .label("no name server, and not in /etc/hosts")
            .help(format!(
                "add `dns = [\"...\"]` to [network], or `hosts = [\"{} {}\"]`, or `domain`, which \
                 puts the nodes' full names into every /etc/hosts",
                at.node.address,
                url.host()
            )),
    );
}
