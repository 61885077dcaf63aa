//! Keys of `[[network.extra]]` and `[[node.network.extra]]`.

use super::link::{MAC, MTU, VLAN};
use crate::checker::{BooleanForm, Key, ListOf, Located, Optional, Required};
use crate::keys::forms::{INTERFACE as INTERFACE_FORM, INTERFACE_ADDRESS, IP};
use crate::keys::texts::IpText;
use crate::language::Section;
use crate::values::{InterfaceAddress, InterfaceName};

pub(crate) static EXTRA: Section = Section {
    name: "network.extra",
    doc: "An additional interface on all nodes; the boot does not wait for it. It uses DHCP; set \
          static addresses for each node in `[[node.network.extra]]`.",
    overrides: None,
    own: &[&INTERFACE.spec, &VLAN.spec, &MTU.spec, &DEFAULT_ROUTE.spec],
};

pub(crate) static NODE_EXTRA: Section = Section {
    name: "node.network.extra",
    doc: "An additional interface of this node; the system does not wait for it at boot. These \
          sections replace all of `[[network.extra]]`.",
    overrides: None,
    own: &[
        &INTERFACE.spec,
        &MAC.spec,
        &VLAN.spec,
        &MTU.spec,
        &ADDRESSES.spec,
        &GATEWAY.spec,
        &DEFAULT_ROUTE.spec,
    ],
};

pub(crate) static INTERFACE: Key<InterfaceName, Required> =
    Key::required("interface", &INTERFACE_FORM, "The network interface.")
        .aliases(&["iface", "device", "name"]);

pub(crate) static ADDRESSES: Key<Vec<Located<InterfaceAddress>>, Required> = Key::default(
    "addresses",
    &ListOf(&INTERFACE_ADDRESS),
    "[]",
    "Its addresses, outside the cluster's subnet. If there are none, it uses DHCP.",
)
.aliases(&["address", "ip"]);

pub(crate) static GATEWAY: Key<IpText, Optional> = Key::optional(
    "gateway",
    &IP,
    "none",
    "A gateway in the network of one of the `addresses`, for a default route with lower priority \
     than the cluster's.",
)
.aliases(&["router"]);

pub(crate) static DEFAULT_ROUTE: Key<bool, Required> = Key::default(
    "default_route",
    &BooleanForm,
    "false",
    "Whether to use the gateway from the DHCP server, with lower priority than the cluster's.",
);
