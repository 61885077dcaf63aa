//! Bonds and bridges: a systemd.netdev(5) file for each, and a systemd.network(5) file for each
//! member interface.

use crate::ComposeNodeError;
use crate::template::{Template, overlay};
use imgbuild_recipe::resolved::{BundleKind, InterfaceBundle, Network};
use imgbuild_recipe::values::{InterfaceName, Mtu};
use minijinja::context;

const BUNDLE: Template = overlay!("node/bundle.netdev");
const PORT: Template = overlay!("node/port.network");

/// Returns the names and contents of the files. Interfaces with an address get theirs from `links`.
pub(super) fn files(network: &Network) -> Result<Vec<(String, String)>, ComposeNodeError> {
    let mut files = Vec::new();
    for bundle in &network.bundles {
        let (kind, mode) = match bundle.kind {
            BundleKind::Bond { mode } => ("bond", Some(mode.as_str())),
            BundleKind::Bridge => ("bridge", None),
        };
        let name = bundle.name.as_str();
        let text = BUNDLE.render(context! { name, kind, mode })?;
        files.push((format!("10-{name}.netdev"), text));
        for interface in &bundle.interfaces {
            files.push(port(network, interface, Some(bundle))?);
        }
        let is_inner = network
            .bundles
            .iter()
            .any(|other| other.interfaces.contains(&bundle.name));
        if !is_inner && !has_address(network, &bundle.name) {
            files.push(port(network, &bundle.name, None)?);
        }
    }
    Ok(files)
}

fn has_address(network: &Network, name: &InterfaceName) -> bool {
    let mut extra = network.extra.iter();
    network.interface == *name || extra.any(|extra| extra.interface == *name)
}

/// Renders the file for an interface without an address, optionally as a member of `bundle`.
fn port(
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
    let own = std::iter::once(own)
        .chain(extras)
        .filter(|(interface, _)| *interface == name)
        .filter_map(|(_, mtu)| mtu)
        .max()
        .map(Mtu::get);
    let mut outer = network
        .bundles
        .iter()
        .filter(|other| other.interfaces.contains(name));
    own.or_else(|| member_mtu(network, &outer.next()?.name))
}
