//! Keys of `[[node.network.card]]`.

use crate::checker::{Key, Required};
use crate::keys::forms::{INTERFACE, MAC as MAC_FORM};
use crate::language::Section;
use crate::values::{InterfaceName, MacAddress};

pub(crate) static CARD: Section = Section {
    name: "node.network.card",
    doc: "Gives a network card the same name at every boot, for use in a bond, a bridge or the firewall.",
    overrides: None,
    own: &[&NAME.spec, &MAC.spec],
};

pub(crate) static NAME: Key<InterfaceName, Required> =
    Key::required("name", &INTERFACE, "The name that it gets.").aliases(&["interface"]);

pub(crate) static MAC: Key<MacAddress, Required> =
    Key::required("mac", &MAC_FORM, "Its MAC address.").aliases(&["mac_address", "hwaddr"]);
