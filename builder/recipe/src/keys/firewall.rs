//! Keys of `[firewall]` and `[node.firewall]`.

use super::forms::{NET, PORT};
use crate::checker::{Flag, Key, ListOf, Located, Optional, Required};
use crate::keys::texts::Subnet;
use crate::language::Section;
use crate::values::OpenPort;

pub(crate) static FIREWALL: Section = Section {
    name: "firewall",
    doc: "The nodes' firewall. Off by default: etcd requires certificates either way.",
    overrides: None,
    own: &[
        &ENABLED.spec,
        &CLIENTS.spec,
        &PEERS.spec,
        &SSH.spec,
        &OPEN.spec,
    ],
};

pub(crate) static NODE_FIREWALL: Section = Section {
    name: "node.firewall",
    doc: "This node's firewall, where it differs.",
    overrides: Some(&FIREWALL),
    own: &[],
};

pub(crate) static ENABLED: Key<bool, Required> = Key::default(
    "enabled",
    &Flag,
    "false",
    "Whether there is a firewall (nftables). Traffic that no rule allows is dropped. Replies, ICMP \
     and DHCP are always allowed, and nothing is forwarded.",
)
.aka(&["enable", "on", "active"]);

pub(crate) static CLIENTS: Key<Vec<Located<Subnet>>, Optional> = Key::optional(
    "clients",
    &ListOf(&NET),
    "the cluster's subnet",
    "Networks that can reach etcd's client port, and its metrics unless they are on loopback. \
     Members always can.",
)
.aka(&["allow_clients", "allow", "allowed", "networks"]);

pub(crate) static PEERS: Key<Vec<Located<Subnet>>, Required> = Key::default(
    "peers",
    &ListOf(&NET),
    "[]",
    "Additional networks that can reach etcd's peer port, for future members.",
)
.aka(&["allow_peers", "members"]);

pub(crate) static SSH: Key<Vec<Located<Subnet>>, Required> = Key::default(
    "ssh",
    &ListOf(&NET),
    "[\"0.0.0.0/0\", \"::/0\"]",
    "Networks that can reach the ssh server, if there is one.",
)
.aka(&["allow_ssh"]);

pub(crate) static OPEN: Key<Vec<Located<OpenPort>>, Required> = Key::default(
    "open",
    &ListOf(&PORT),
    "[]",
    "Additional ports that are open to everyone.",
)
.aka(&["ports", "open_ports", "allow_ports"]);
