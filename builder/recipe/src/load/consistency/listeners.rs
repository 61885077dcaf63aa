//! Checks that etcd listens only on the node's own addresses, and on each only once.

use super::one_node::MemberContext;
use crate::checker::{KeyDeclaration, error_at};
use crate::etcd_options::OptionValue;
use crate::keys::etcd;
use crate::resolved::{ExtraAddressing, MemberNode, Warning};
use crate::values::ListenAddress;
use crate::values::web::parse_listener;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

const HTTP: &str = "listen-client-http-urls";

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    let tuning = &at.node.tuning;
    let lists: [(&'static dyn KeyDeclaration, Vec<SocketAddr>); 4] = [
        (
            &etcd::CLIENT_LISTENERS,
            socket_addresses(&tuning.listeners.client),
        ),
        (
            &etcd::PEER_LISTENERS,
            socket_addresses(&tuning.listeners.peer),
        ),
        (
            &etcd::METRICS_LISTENERS,
            socket_addresses(&tuning.listeners.metrics),
        ),
        (&etcd::METRICS, tuning.metrics.into_iter().collect()),
    ];
    for (key, listeners) in lists {
        for listener in listeners {
            check_address(at, listener.ip(), || at.locate_etcd_key(key), warnings);
            check_ssh(at, listener, key);
        }
    }
    check_http(at, warnings);
}

fn socket_addresses(listeners: &[ListenAddress]) -> Vec<SocketAddr> {
    listeners.iter().map(|at| at.socket()).collect()
}

fn check_address(
    at: &MemberContext<'_>,
    ip: IpAddr,
    place: impl Fn() -> (std::ops::Range<usize>, String),
    warnings: &mut Vec<Warning>,
) {
    let has = at.known_addresses();
    if ip.is_loopback() || ip.is_unspecified() || has.contains(&ip) {
        return;
    }
    let leases = |extra: &crate::resolved::ExtraInterface| {
        matches!(extra.addressing, ExtraAddressing::Dhcp { .. })
    };
    if at.node.network.extra.iter().any(leases) {
        warnings.push(Warning::UncertainListener {
            node: at.node.name.clone(),
            address: ip,
        });
        return;
    }
    let (span, path) = place();
    let has: Vec<String> = has.iter().map(ToString::to_string).collect();
    let message = format!("`{path}`: {ip} is not an address of {}", at.node.name);
    at.report(
        error_at(span, message)
            .label(format!("it has {}", has.join(", ")))
            .help(
                "etcd does not start if it cannot listen: use an address of the node, or 0.0.0.0 or \
                 [::] for all; set addresses that differ between nodes in [node.etcd]",
            ),
    );
}

/// Rejects port 22 if there is an ssh server, which binds it on all addresses.
fn check_ssh(at: &MemberContext<'_>, listener: SocketAddr, key: &'static dyn KeyDeclaration) {
    if listener.port() != 22 || at.node.access.ssh.is_none() {
        return;
    }
    let (span, path) = at.locate_etcd_key(key);
    at.report(
        error_at(span, format!("`{path}`: port 22 is used by the ssh server"))
            .label("port already in use")
            .help("choose another port, or remove `access.ssh_keys`"),
    );
}

/// Checks that `listen-client-http-urls` uses IP addresses and free ports.
fn check_http(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    let tuning = &at.node.tuning;
    let Some(OptionValue::List(urls)) = tuning.options.get(HTTP) else {
        return;
    };
    let mut taken = default_listeners(at.node);
    for url in urls {
        let refuse = |why: &str, label: &str, help: &str| {
            let (span, path) = at.locate_option(HTTP);
            let message = format!("`{path}`: {url} {why}");
            at.report(error_at(span, message).label(label).help(help));
        };
        let Some(listener) = parse_listener(url) else {
            refuse(
                "is not a valid listen address",
                "expected http:// or https://, an IP address and a port",
                "for example \"https://127.0.0.1:2382\"; host names other than localhost cannot be \
                 used",
            );
            continue;
        };
        let own = ListenAddress::from(listener);
        if let Some((other, what)) = taken.iter().find(|(other, _)| own.conflicts_with(*other)) {
            refuse(
                &format!("is already in use: {what} listen on {other}"),
                "port already in use",
                "choose another port, for example 2382",
            );
        }
        if url.starts_with("http:") && !listener.ip().is_loopback() {
            refuse(
                "gives everyone who can reach it access without a certificate",
                "expected https://",
                "use https:// for clients with certificates; http:// is only for 127.0.0.1",
            );
        }
        check_address(at, listener.ip(), || at.locate_option(HTTP), warnings);
        taken.push((listener, "other HTTP clients"));
    }
}

/// Returns the addresses that etcd already listens on.
fn default_listeners(node: MemberNode<'_>) -> Vec<(SocketAddr, &'static str)> {
    let tuning = &node.tuning;
    let local = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let mut taken = vec![
        (SocketAddr::new(node.address, 2379), "clients"),
        (SocketAddr::new(local, 2379), "clients"),
        (SocketAddr::new(node.address, 2380), "members"),
    ];
    let lists = [
        (&tuning.listeners.client, "clients"),
        (&tuning.listeners.peer, "members"),
        (&tuning.listeners.metrics, "metrics clients"),
    ];
    for (listeners, what) in lists {
        taken.extend(socket_addresses(listeners).into_iter().map(|at| (at, what)));
    }
    taken.extend(tuning.metrics.map(|at| (at, "metrics clients")));
    taken
}
