//! Bonds and bridges: a systemd.netdev(5) file for each, and a systemd.network(5) file for each
//! member interface.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use imgbuild_recipe::resolved::{
    Addressing, BundleKind, ExtraAddressing, InterfaceBundle, Network,
};
use imgbuild_recipe::values::{InterfaceName, Mtu};
use minijinja::context;

const BUNDLE: Template = overlay!("node/bundle.netdev");
const PORT: Template = overlay!("node/port.network");
const LINK: Template = overlay!("node/bundle.link");
const CARD_ADDRESS: &str = include_str!("../../../../overlays/node/card-address");
const CARD_ADDRESS_UNIT: Template = overlay!("node/card-address.service");

/// Returns the names and contents of the files. Interfaces with an address get theirs from `links`.
pub(super) fn render_files(network: &Network) -> Result<Vec<(String, String)>, ComposeNodeError> {
    let mut files = Vec::new();
    for bundle in &network.bundles {
        let (kind, mode) = match bundle.kind {
            BundleKind::Bond { mode } => ("bond", Some(mode.as_str())),
            BundleKind::Bridge => ("bridge", None),
        };
        let name = bundle.name.as_str();
        let card_address = needs_card_address(network, bundle);
        if card_address {
            files.push((format!("10-{name}.link"), LINK.render(context! { name })?));
        }
        let text = BUNDLE.render(context! { name, kind, mode, card_address })?;
        files.push((format!("10-{name}.netdev"), text));
        for interface in &bundle.interfaces {
            files.push(render_port(network, interface, Some(bundle))?);
        }
        let is_inner = network
            .bundles
            .iter()
            .any(|other| other.interfaces.contains(&bundle.name));
        if !is_inner && !has_address(network, &bundle.name) {
            files.push(render_port(network, &bundle.name, None)?);
        }
    }
    Ok(files)
}

/// Adds the service that fixes the MAC address of each bundle that needs its card's.
pub(super) fn add_card_addresses(
    layer: &mut LayerTree,
    network: &Network,
) -> Result<(), ComposeNodeError> {
    const UNIT: &str = "imgbuild-card-address.service";
    let devices: Vec<String> = network
        .bundles
        .iter()
        .filter(|bundle| needs_card_address(network, bundle))
        .map(|bundle| {
            let names = std::iter::once(&bundle.name).chain(network.cards_of(&bundle.name));
            names
                .map(InterfaceName::as_str)
                .collect::<Vec<_>>()
                .join(" ")
        })
        .collect();
    if devices.is_empty() {
        return Ok(());
    }
    let program = "usr/lib/imgbuild/card-address";
    layer.add_file(program, 0o755, Owner::ROOT, CARD_ADDRESS)?;
    let path = format!("etc/systemd/system/{UNIT}");
    layer.add_text(&path, CARD_ADDRESS_UNIT.render(context! { devices })?)?;
    let link = format!("etc/systemd/system/systemd-networkd.service.wants/{UNIT}");
    layer.add_link(&link, &format!("/{path}"))
}

/// Whether DHCP is used on a bundle, on one of its VLANs, or on the bridge that contains it.
fn needs_card_address(network: &Network, bundle: &InterfaceBundle) -> bool {
    let own = network.interface == bundle.name && network.addressing == Addressing::Dhcp;
    let extra = network.extra.iter().any(|extra| {
        extra.interface == bundle.name && matches!(extra.addressing, ExtraAddressing::Dhcp { .. })
    });
    let outer = network
        .bundles
        .iter()
        .any(|outer| outer.interfaces.contains(&bundle.name) && needs_card_address(network, outer));
    !bundle.interfaces.is_empty() && (own || extra || outer)
}

fn has_address(network: &Network, name: &InterfaceName) -> bool {
    let mut extra = network.extra.iter();
    network.interface == *name || extra.any(|extra| extra.interface == *name)
}

/// Renders the file for an interface without an address, optionally as a member of `bundle`.
fn render_port(
    network: &Network,
    interface: &InterfaceName,
    bundle: Option<&InterfaceBundle>,
) -> Result<(String, String), ComposeNodeError> {
    let master = bundle.map(|bundle| {
        let kind = match bundle.kind {
            BundleKind::Bond { .. } => "Bond",
            BundleKind::Bridge => "Bridge",
        };
        context! { kind, name => bundle.name.as_str() }
    });
    let about = match bundle {
        Some(bundle) => format!("A part of {}.", bundle.name),
        None => "For others; the node has no address there.".to_owned(),
    };
    let text = PORT.render(context! {
        about,
        interface => interface.as_str(),
        mtu => bundle.and_then(|bundle| member_mtu(network, &bundle.name)),
        master,
    })?;
    Ok((format!("10-{interface}.network"), text))
}

/// Returns the MTU that a bundle's members need: that of its own links, or else that of the bundle
/// containing it.
fn member_mtu(network: &Network, name: &InterfaceName) -> Option<u16> {
    let own = (&network.interface, network.mtu);
    let extras = network
        .extra
        .iter()
        .map(|extra| (&extra.interface, extra.mtu));
    let mtus: Vec<Option<Mtu>> = std::iter::once(own)
        .chain(extras)
        .filter(|(interface, _)| *interface == name)
        .map(|(_, mtu)| mtu)
        .collect();
    // A small MTU on one VLAN must not limit the links that use the default.
    let largest = mtus.iter().flatten().max().copied();
    let own = largest
        .filter(|mtu| *mtu > Mtu::ETHERNET || !mtus.contains(&None))
        .map(Mtu::get);
    let mut outer = network
        .bundles
        .iter()
        .filter(|other| other.interfaces.contains(name));
    own.or_else(|| member_mtu(network, &outer.next()?.name))
}
