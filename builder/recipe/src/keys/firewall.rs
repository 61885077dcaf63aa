//! Keys of `[firewall]` and `[node.firewall]`.

use super::forms::{NET, PORT, TRAFFIC_END};
use crate::checker::{
    BooleanForm, Key, ListOf, Located, Optional, RepeatedSection, Required, TablesKey,
};
use crate::keys::texts::Subnet;
use crate::language::{DefaultSpec, KeySpec, Section};
use crate::values::{OpenPort, TrafficEnd};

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
        &CONTAINERS.spec,
        &INPUT.spec,
        &FORWARD.spec,
    ],
};

pub(crate) static NODE_FIREWALL: Section = Section {
    name: "node.firewall",
    doc: "Overrides the firewall settings for this node.",
    overrides: Some(&FIREWALL),
    own: &[&NODE_INPUT.spec, &NODE_FORWARD.spec],
};

pub(crate) static ENABLED: Key<bool, Required> = Key::default(
    "enabled",
    &BooleanForm,
    "false",
    "Whether to enable the firewall (nftables). Traffic that no rule allows is dropped. Replies, ICMP \
     and DHCP are always allowed.",
)
.aliases(&["enable", "on", "active"]);

pub(crate) static CLIENTS: Key<Vec<Located<Subnet>>, Optional> = Key::optional(
    "clients",
    &ListOf(&NET),
    "the cluster's subnet; without `network.subnet`, only the nodes",
    "Networks that can reach etcd's client port, and its metrics unless they are on loopback. \
     Members always can.",
)
.aliases(&["allow_clients", "allow", "allowed", "networks"]);

pub(crate) static PEERS: Key<Vec<Located<Subnet>>, Required> = Key::default(
    "peers",
    &ListOf(&NET),
    "[]",
    "Additional networks that can reach etcd's peer port, for future members.",
)
.aliases(&["allow_peers", "members"]);

pub(crate) static SSH: Key<Vec<Located<Subnet>>, Required> = Key::default(
    "ssh",
    &ListOf(&NET),
    "[\"0.0.0.0/0\", \"::/0\"]",
    "Networks that can reach the ssh server, if there is one.",
)
.aliases(&["allow_ssh"]);

pub(crate) static OPEN: Key<Vec<Located<OpenPort>>, Required> = Key::default(
    "open",
    &ListOf(&PORT),
    "[]",
    "Additional ports that are open to everyone: `tcp/443`, a range such as `udp/60000-61000`, or \
     a whole protocol such as `vrrp`, `esp`, `gre` or `ip/112`.",
)
.aliases(&["ports", "open_ports", "allow_ports"]);

pub(crate) static CONTAINERS: Key<bool, Required> = Key::default(
    "containers",
    &BooleanForm,
    "true",
    "Whether containers and virtual machines on the node can reach the network and the node's name \
     server, and be reached at their published ports. They are recognized by the usual interface \
     names of podman, Docker, Kubernetes, libvirt and Incus.",
)
.aliases(&["docker", "podman", "kubernetes", "cni"]);

const INPUT_AKA: &[&str] = &["rule", "rules", "inbound", "ingress", "trusted"];
const FORWARD_AKA: &[&str] = &["forwarding", "nat", "route", "masquerade"];

pub(crate) static INPUT: TablesKey = TablesKey::new(
    "input",
    &RepeatedSection(&INPUT_SECTION),
    DefaultSpec::Depends("none"),
    "Traffic to the nodes that is allowed from some sources only.",
)
.aliases(INPUT_AKA);

pub(crate) static NODE_INPUT: TablesKey = TablesKey::new(
    "input",
    &RepeatedSection(&NODE_INPUT_SECTION),
    DefaultSpec::Inherited("firewall"),
    "Traffic to this node that is allowed from some sources only.",
)
.aliases(INPUT_AKA);

pub(crate) static FORWARD: TablesKey = TablesKey::new(
    "forward",
    &RepeatedSection(&FORWARD_SECTION),
    DefaultSpec::Depends("none"),
    "Traffic that the nodes route.",
)
.aliases(FORWARD_AKA);

pub(crate) static NODE_FORWARD: TablesKey = TablesKey::new(
    "forward",
    &RepeatedSection(&NODE_FORWARD_SECTION),
    DefaultSpec::Inherited("firewall"),
    "Traffic that this node routes.",
)
.aliases(FORWARD_AKA);

static INPUT_SECTION: Section = Section {
    name: "firewall.input",
    doc: "Allows traffic to every node.",
    overrides: None,
    own: INPUT_KEYS,
};

static NODE_INPUT_SECTION: Section = Section {
    name: "node.firewall.input",
    doc: "Allows traffic to this node. These sections replace all of `[[firewall.input]]`.",
    overrides: None,
    own: INPUT_KEYS,
};

static FORWARD_SECTION: Section = Section {
    name: "firewall.forward",
    doc: "Allows traffic through every node, with its replies, and turns forwarding on in the kernel.",
    overrides: None,
    own: FORWARD_KEYS,
};

static NODE_FORWARD_SECTION: Section = Section {
    name: "node.firewall.forward",
    doc: "Allows traffic through this node. These sections replace all of `[[firewall.forward]]`.",
    overrides: None,
    own: FORWARD_KEYS,
};

const INPUT_KEYS: &[&KeySpec] = &[&FROM.spec, &PORTS.spec];
const FORWARD_KEYS: &[&KeySpec] = &[&FROM.spec, &TO.spec, &PORTS.spec, &MASQUERADE.spec];

pub(crate) static FROM: Key<Vec<Located<TrafficEnd>>, Optional> = Key::optional(
    "from",
    &ListOf(&TRAFFIC_END),
    "anywhere",
    "The sources: networks, addresses, interfaces (`wg0`, `tap*`), node names, `nodes` for all of them, \
     or `subnet`.",
)
.aliases(&["source", "sources", "src", "saddr", "interface", "in"]);

pub(crate) static TO: Key<Vec<Located<TrafficEnd>>, Optional> = Key::optional(
    "to",
    &ListOf(&TRAFFIC_END),
    "anywhere",
    "The destinations, in the same format as `from`.",
)
.aliases(&["destination", "dest", "dst", "daddr", "out"]);

pub(crate) static PORTS: Key<Vec<Located<OpenPort>>, Optional> = Key::optional(
    "ports",
    &ListOf(&PORT),
    "all traffic",
    "The destination ports and protocols, in the same format as `firewall.open`.",
)
.aliases(&["open", "allow", "protocol", "protocols", "dport"]);

pub(crate) static MASQUERADE: Key<bool, Required> = Key::default(
    "masquerade",
    &BooleanForm,
    "false",
    "Whether the traffic leaves with the node's address as its source (NAT).",
)
.aliases(&["nat", "snat"]);
