//! Link settings shared by a node's main interface and its additional interfaces.

use crate::checker::{IntegerRange, Key, ListOf, Located, Optional, Required};
use crate::keys::forms::{INTERFACE_ADDRESS, MAC as MAC_FORM};
use crate::values::{InterfaceAddress, MacAddress, Mtu, VlanId};

pub(crate) static VLAN: Key<VlanId, Optional> = Key::optional(
    "vlan",
    &IntegerRange(1, 4094),
    "none",
    "The VLAN ID (IEEE 802.1Q). The addresses are then on the VLAN, and the interface itself has \
     none.",
)
.aliases(&["vlan_id", "vid"]);

pub(crate) static MTU: Key<Mtu, Optional> = Key::optional(
    "mtu",
    &IntegerRange(576, 9216),
    "from DHCP or the network card",
    "The MTU in bytes, which must be the same on all machines of a network. IPv6 needs at least 1280.",
)
.aliases(&["mtu_bytes", "packet_size", "jumbo_frames"]);

pub(crate) static ADDRESSES: Key<Vec<Located<InterfaceAddress>>, Required> = Key::default(
    "addresses",
    &ListOf(&INTERFACE_ADDRESS),
    "[]",
    "Additional addresses of the interface that has the node's `address`, outside the cluster's subnet: \
     an IPv6 address alongside an IPv4 one, for example. etcd does not use them.",
)
.aliases(&["additional_addresses", "secondary", "ips", "ipv6_address"]);

pub(crate) static MAC: Key<MacAddress, Optional> = Key::optional(
    "mac",
    &MAC_FORM,
    "matched by name",
    "The network card's MAC address. That card then gets the name in `interface`, in whatever order the \
     kernel finds the cards.",
)
.aliases(&["mac_address", "hwaddr", "hardware_address"]);
