//! Keys of `[[network.route]]` and `[[node.network.route]]`.

use crate::checker::{IntegerRange, Key, Optional, Required};
use crate::keys::forms::{INTERFACE as INTERFACE_FORM, IP, NET};
use crate::keys::texts::{IpText, Subnet};
use crate::language::{KeySpec, Section};
use crate::values::InterfaceName;

pub(crate) static ROUTE: Section = Section {
    name: "network.route",
    doc: "A route to another network, on all nodes.",
    overrides: None,
    own: KEYS,
};

pub(crate) static NODE_ROUTE: Section = Section {
    name: "node.network.route",
    doc: "A route from this node to another network. These sections replace all of `[[network.route]]`.",
    overrides: None,
    own: KEYS,
};

const KEYS: &[&KeySpec] = &[
    &DESTINATION.spec,
    &GATEWAY.spec,
    &INTERFACE.spec,
    &METRIC.spec,
];

pub(crate) static DESTINATION: Key<Subnet, Required> = Key::required(
    "destination",
    &NET,
    "The destination network. For the default route of the node's `address`, set `gateway` in [network].",
)
.aliases(&["to", "dest", "dst", "network", "subnet"]);

pub(crate) static GATEWAY: Key<IpText, Required> = Key::required(
    "gateway",
    &IP,
    "The router: an address in one of the node's networks, or a link-local IPv6 address.",
)
.aliases(&["via", "router", "next_hop", "gw"]);

pub(crate) static INTERFACE: Key<InterfaceName, Optional> = Key::optional(
    "interface",
    &INTERFACE_FORM,
    "the one in the gateway's network; for a link-local gateway, the only one with IPv6",
    "The interface that leads to the gateway, such as `eth1`, or `eth0.5` for a VLAN. With this key, \
     the gateway may be outside the interface's networks.",
)
.aliases(&["dev", "device", "iface"]);

pub(crate) static METRIC: Key<u32, Optional> = Key::optional(
    "metric",
    &IntegerRange(1, 4_294_967_295),
    "the system's: 0 for IPv4, 1024 for IPv6",
    "The route's metric. If several routes lead to a network, the lowest metric wins.",
)
.aliases(&["priority", "weight", "preference"]);
