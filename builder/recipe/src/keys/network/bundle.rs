//! Keys of `[[network.bond]]`, `[[network.bridge]]` and their per-node equivalents.

use crate::checker::{Key, ListOf, Located, OneOf, Required};
use crate::keys::forms::{BUNDLE, INTERFACE};
use crate::language::{KeySpec, Section};
use crate::resolved::BondMode;
use crate::values::InterfaceName;

pub(crate) static BOND: Section = Section {
    name: "network.bond",
    doc: "A bond of several network cards, on all nodes. To use it, set `interface` to its name.",
    overrides: None,
    own: BOND_KEYS,
};

pub(crate) static NODE_BOND: Section = Section {
    name: "node.network.bond",
    doc: "A bond on this node. These sections replace all of `[[network.bond]]`.",
    overrides: None,
    own: BOND_KEYS,
};

pub(crate) static BRIDGE: Section = Section {
    name: "network.bridge",
    doc: "A bridge, which connects the node's network cards to each other and to containers or virtual \
          machines. To give the node an address on it, set `interface` to its name.",
    overrides: None,
    own: BRIDGE_KEYS,
};

pub(crate) static NODE_BRIDGE: Section = Section {
    name: "node.network.bridge",
    doc: "A bridge on this node. These sections replace all of `[[network.bridge]]`.",
    overrides: None,
    own: BRIDGE_KEYS,
};

const BOND_KEYS: &[&KeySpec] = &[&NAME.spec, &INTERFACES.spec, &MODE.spec];
const BRIDGE_KEYS: &[&KeySpec] = &[&NAME.spec, &PORTS.spec];

pub(crate) static NAME: Key<InterfaceName, Required> =
    Key::required("name", &BUNDLE, "Its name.").aliases(&["interface", "device"]);

pub(crate) static INTERFACES: Key<Vec<Located<InterfaceName>>, Required> = Key::required(
    "interfaces",
    &ListOf(&INTERFACE),
    "The network cards to bond. They cannot have their own addresses.",
)
.aliases(&["slaves", "members", "ports", "links"]);

pub(crate) static PORTS: Key<Vec<Located<InterfaceName>>, Required> = Key::default(
    "interfaces",
    &ListOf(&INTERFACE),
    "[]",
    "The network cards and bonds to bridge. They cannot have their own addresses.",
)
.aliases(&["ports", "members", "slaves", "links"]);

pub(crate) static MODE: Key<BondMode, Required> = Key::default(
    "mode",
    &OneOf::NEW,
    "\"active-backup\"",
    "The bonding mode.",
)
.aliases(&["bond_mode", "policy"]);
