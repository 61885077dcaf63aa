//! Checks etcd's certificate allowlist options against the generated certificates (see the layouts
//! in the cluster crate).

use super::one_node::MemberContext;
use crate::checker::error_at;
use crate::etcd_options::OptionValue;
use crate::resolved::{Node, PEER_HOSTS, PEER_NAMES, PeerFilter, PkiLayout, Recipe, Warning};
use crate::values::San;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

const CLIENT_HOSTS: &str = "client-cert-allowed-hostname";

fn list_option<'a>(at: &'a MemberContext<'_>, name: &str) -> Option<&'a [String]> {
    match at.node.tuning.options.get(name)? {
        OptionValue::List(list) => Some(list),
        _ => None,
    }
}

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    if let PeerFilter::Overridden { client } = at.recipe().peer_filter(at.node) {
        warnings.push(Warning::ClientAsPeer {
            node: at.node.name.clone(),
            client: client.to_owned(),
        });
    }
    if at.node.etcd.needs_flags() {
        warnings.push(Warning::ConfigFileTooOld {
            node: at.node.name.clone(),
        });
    }
    let refuse = |name: &str, why: String, label: String, help: &str| {
        let (span, path) = at.locate_option(name);
        at.report(
            error_at(span, format!("`{path}`: {why}"))
                .label(label)
                .help(help),
        );
    };
    let (names, hosts) = (list_option(at, PEER_NAMES), list_option(at, PEER_HOSTS));
    if names.is_some() && hosts.is_some() {
        refuse(
            PEER_HOSTS,
            format!("it cannot be combined with {PEER_NAMES}"),
            "etcd refuses to start with both".to_owned(),
            "remove one of them",
        );
        return;
    }
    for other in at.other_members() {
        if let Some(names) = names
            && !names.iter().any(|name| name == common_name(&other))
        {
            let own = common_name(&other);
            refuse(
                PEER_NAMES,
                format!("{} would reject {}", at.node.name, other.name),
                format!("the common name of its certificate is {own}"),
                "allow the common names of all members, or remove the option: even without it, the peer \
                 port accepts only members",
            );
        }
        if let Some(hosts) = hosts
            && !hosts
                .iter()
                .any(|host| certificate_covers(at.recipe(), &other, host))
        {
            refuse(
                PEER_HOSTS,
                format!("{} would reject {}", at.node.name, other.name),
                format!("the certificate of {} has none of these names", other.name),
                "add the name to `extra_sans` in [pki], or remove the option",
            );
        }
    }
    let Some(hosts) = list_option(at, CLIENT_HOSTS) else {
        return;
    };
    // Client certificates have no SANs, except for the single pair of the shared layout.
    let shared = matches!(at.node.pki.layout, PkiLayout::Shared { .. });
    if !shared
        || !hosts
            .iter()
            .any(|host| certificate_covers(at.recipe(), &at.node, host))
    {
        refuse(
            CLIENT_HOSTS,
            "it would reject all clients, even root's etcdctl on the node".to_owned(),
            "client certificates do not contain host names".to_owned(),
            "remove it: use etcd's users and roles to control access",
        );
    }
}

/// Returns the common name of a node's peer certificate.
fn common_name(node: &Node) -> &str {
    match node.pki.layout {
        PkiLayout::Kubeadm { .. } => node.name.as_str(),
        PkiLayout::Shared { .. } => "kubernetes",
    }
}

/// Whether a node's certificate is valid for `host` according to Go's `VerifyHostname`. The shared
/// layout's certificate covers all nodes with that layout.
fn certificate_covers(recipe: &Recipe, node: &Node, host: &str) -> bool {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let wanted: Option<San> = bare.to_ascii_lowercase().parse().ok();
    let holders: Vec<&Node> = match node.pki.layout {
        PkiLayout::Kubeadm { .. } => vec![node],
        PkiLayout::Shared { .. } => recipe
            .nodes
            .iter()
            .filter(|one| matches!(one.pki.layout, PkiLayout::Shared { .. }))
            .collect(),
    };
    let local = [
        IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(Ipv6Addr::LOCALHOST),
    ];
    match wanted {
        Some(San::Ip(ip)) => {
            local.contains(&ip)
                || holders
                    .iter()
                    .any(|node| node.address == ip || node.extra_sans.contains(&San::Ip(ip)))
        }
        Some(San::Dns(name)) => {
            name == "localhost"
                || holders.iter().any(|node| {
                    node.names().any(|own| own.as_str() == name)
                        || node.extra_sans.iter().any(|san| san.covers(&name))
                })
        }
        None => false,
    }
}
