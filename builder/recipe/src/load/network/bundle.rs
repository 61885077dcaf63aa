//! Reads bonds and bridges, and their member interfaces.

use crate::checker::{KeyDeclaration, Located, Reported, Table, TablesKey, error_at};
use crate::keys::network as keys;
use crate::keys::network::bundle;
use crate::resolved::{Addressing, BondMode, BundleKind, InterfaceBundle, Network};
use crate::values::{InterfaceName, link_name};

/// The bond and bridge sections of the cluster or a node. A field is `None` if there are no
/// sections of that kind.
pub(super) struct BundleSections {
    bonds: Option<Vec<InterfaceBundle>>,
    bridges: Option<Vec<InterfaceBundle>>,
}

impl BundleSections {
    pub(super) fn read(
        table: &Table<'_>,
        bonds: &'static TablesKey,
        bridges: &'static TablesKey,
    ) -> Result<Self, Reported> {
        let mut seen = EarlierBundles::default();
        let mut read = |key: &'static TablesKey, is_bond| {
            let tables = table.sections(key)?;
            let all: Vec<_> = tables
                .iter()
                .map(|table| read_bundle(table, is_bond, &mut seen))
                .collect();
            let all: Vec<InterfaceBundle> = all.into_iter().collect::<Result<_, _>>()?;
            Ok::<_, Reported>(table.span_of(key).map(|_| all))
        };
        let (bonds, bridges) = (read(bonds, true), read(bridges, false));
        Ok(Self {
            bonds: bonds?,
            bridges: bridges?,
        })
    }

    /// Returns the bonds and bridges, falling back to `cluster` for a kind that is not set here.
    pub(super) fn with_inherited(self, cluster: &[InterfaceBundle]) -> Vec<InterfaceBundle> {
        let of = |is_bond| {
            let shared = cluster
                .iter()
                .filter(move |bundle| bundle.kind.is_bond() == is_bond);
            move || shared.cloned().collect()
        };
        let mut all = self.bonds.unwrap_or_else(of(true));
        all.extend(self.bridges.unwrap_or_else(of(false)));
        all
    }
}

/// Names and interfaces used by earlier sections.
#[derive(Default)]
struct EarlierBundles {
    names: Vec<Located<InterfaceName>>,
    interfaces: Vec<Located<InterfaceName>>,
}

fn read_bundle(
    table: &Table<'_>,
    is_bond: bool,
    seen: &mut EarlierBundles,
) -> Result<InterfaceBundle, Reported> {
    let name = table.get(&bundle::NAME);
    let name = name.and_then(|name| check_name(table, name, seen));
    let (interfaces, mode) = if is_bond {
        (table.get(&bundle::INTERFACES), table.get(&bundle::MODE))
    } else {
        (
            table.get(&bundle::PORTS),
            Ok(Located::by_default(BondMode::ActiveBackup, table.span())),
        )
    };
    let interfaces = interfaces?;
    if is_bond && interfaces.value.is_empty() {
        let message = format!("`{}` is empty", table.key_path(&bundle::INTERFACES));
        return Err(table.checker().report(
            error_at(interfaces.span, message)
                .label("expected at least one network card")
                .help("for example [\"eth0\", \"eth1\"]"),
        ));
    }
    let mut own = Vec::new();
    for found in interfaces.value {
        let first = seen.interfaces.iter();
        let mut first = first.filter(|first| first.value == found.value);
        if let Some(first) = first.next() {
            let path = table.key_path(&bundle::INTERFACES);
            return Err(table.report_duplicate(
                format!("`{path}`: {} is used twice", found.value),
                found.span,
                first.span.clone(),
                "an interface belongs to one bond or bridge; a bridge can contain a bond by its name",
            ));
        }
        seen.interfaces.push(found.clone());
        own.push(found.value);
    }
    Ok(InterfaceBundle {
        name: name?,
        kind: if is_bond {
            BundleKind::Bond { mode: mode?.value }
        } else {
            BundleKind::Bridge
        },
        interfaces: own,
    })
}

fn check_name(
    table: &Table<'_>,
    name: Located<InterfaceName>,
    seen: &mut EarlierBundles,
) -> Result<InterfaceName, Reported> {
    let path = table.key_path(&bundle::NAME);
    let is_card = |kind: &&str| name.value.as_str().starts_with(*kind);
    if ["eth", "wlan", "lo"].iter().any(is_card) {
        let message = format!("`{path}`: {} is the name of a network card", name.value);
        return Err(table.checker().report(
            error_at(name.span, message)
                .label("taken")
                .help("for example \"bond0\" or \"br0\""),
        ));
    }
    if let Some(first) = seen.names.iter().find(|first| first.value == name.value) {
        return Err(table.report_duplicate(
            format!("`{path}`: {} is defined twice", name.value),
            name.span,
            first.span.clone(),
            "use a different name for each bond and bridge",
        ));
    }
    seen.names.push(name.clone());
    Ok(name.value)
}

/// Checks that members of a bond or bridge have no address, and that the only nesting is a bond in
/// a bridge.
pub(super) fn check(table: &Table<'_>, network: &Network) -> Result<(), Reported> {
    let refuse =
        |written: &'static dyn KeyDeclaration, message: String, label: &str, help: String| {
            let place = table.span_of(written).unwrap_or_else(|| table.span());
            let wrong = error_at(place, message).label(label).help(help);
            Err(table.checker().report(wrong))
        };
    let extras = network.extra.iter().map(|extra| &extra.interface);
    let addressed: Vec<&InterfaceName> =
        std::iter::once(&network.interface).chain(extras).collect();
    let extras = network.extra.iter().map(|one| (&one.interface, one.vlan));
    let vlans: Vec<String> = extras
        .chain([(&network.interface, network.vlan)])
        .filter(|(_, vlan)| vlan.is_some())
        .map(|(interface, vlan)| link_name(interface, vlan))
        .collect();
    for bundle in &network.bundles {
        let name = &bundle.name;
        let section: &'static dyn KeyDeclaration = match bundle.kind {
            BundleKind::Bond { .. } => &keys::BOND,
            BundleKind::Bridge => &keys::BRIDGE,
        };
        if network.interface == *name && network.mac.is_some() {
            return refuse(
                &keys::link::MAC,
                format!(
                    "`{}`: {name} is not a network card",
                    table.key_path(&keys::link::MAC)
                ),
                "only network cards are matched by MAC address",
                "remove it, and select each of its cards with a [[node.network.card]]".to_owned(),
            );
        }
        let mut extras = network.extra.iter();
        if extras.any(|extra| extra.interface == *name && extra.mac.is_some()) {
            return refuse(
                &keys::EXTRA,
                format!("{name} is not a network card, so it cannot have `mac`"),
                "only network cards are matched by MAC address",
                "remove `mac`, and select each of its cards with a [[node.network.card]]"
                    .to_owned(),
            );
        }
        if vlans.contains(&name.to_string()) {
            return refuse(
                section,
                format!("{name} is also the name of a VLAN"),
                "taken",
                "choose a different name".to_owned(),
            );
        }
        let is_leased = network.addressing == Addressing::Dhcp;
        if network.interface == *name && is_leased && bundle.interfaces.is_empty() {
            return refuse(
                section,
                format!("{name} has no network card, so no DHCP server can reach it"),
                "not connected",
                "add `interfaces = [\"eth0\"]`".to_owned(),
            );
        }
        for port in &bundle.interfaces {
            if vlans.contains(&port.to_string()) {
                return refuse(
                    section,
                    format!("the VLAN {port} is part of {name}, so it cannot have addresses"),
                    "used for both",
                    format!("put the VLAN on {name} instead, and its network card into {name}"),
                );
            }
            let inner = network.bundles.iter().find(|other| other.name == *port);
            if inner.is_some_and(|inner| bundle.kind.is_bond() || !inner.kind.is_bond()) {
                return refuse(
                    section,
                    format!("{name} cannot contain {port}: only bridges contain bonds"),
                    "expected network cards",
                    "list network cards, such as \"eth0\"".to_owned(),
                );
            }
            if addressed.contains(&port) {
                let written: &'static dyn KeyDeclaration = if network.interface == *port {
                    &keys::INTERFACE
                } else {
                    &keys::EXTRA
                };
                let is_written = table.span_of(written).is_some();
                return refuse(
                    if is_written { written } else { section },
                    format!("{port} is part of {name}, so it cannot have addresses"),
                    "used for both",
                    format!("assign the addresses to {name}: `interface = \"{name}\"`"),
                );
            }
        }
    }
    Ok(())
}
