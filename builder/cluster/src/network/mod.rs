//! A node's network configuration: systemd-networkd files for its interfaces, name servers, time
//! servers, Wi-Fi and the firewall. Templates are in `overlays/node`.

mod address;
mod bundles;
mod cards;
pub(crate) mod firewall;
mod links;
pub(crate) mod mentions;
pub(crate) mod precedence;
mod wifi;

pub use wifi::{Passphrase, PassphraseError, Passphrases};

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use crate::template::{Template, overlay};
use imgbuild_base::TreePath;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Addressing, Network, Node};
use minijinja::context;
use std::net::IpAddr;

const TIMESYNCD: Template = overlay!("node/timesyncd.conf");
/// chrony's directory of time sources, used when it replaces systemd-timesyncd.
const CHRONY_SOURCES: &str = "etc/chrony/sources.d";
const RESOLV: &str = include_str!("../../../../overlays/node/resolv");
const RESOLV_SERVICE: &str = include_str!("../../../../overlays/node/resolv.service");
const RESOLV_PATH: &str = include_str!("../../../../overlays/node/resolv.path");

/// Adds the network configuration to a node's layer.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    passphrases: &Passphrases,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let network = &node.network;
    let files = links::render_files(recipe, node)?.into_iter();
    for (name, text) in files.chain(bundles::render_files(network)?) {
        layer.add_text(&format!("etc/systemd/network/{name}"), text)?;
    }
    add_resolver(layer, network)?;
    if !network.ntp.is_empty() {
        let servers: Vec<String> = network.ntp.iter().map(ToString::to_string).collect();
        let text = TIMESYNCD.render(context! { servers => servers.join(" ") })?;
        layer.add_text("etc/systemd/timesyncd.conf.d/imgbuild.conf", text)?;
        if below.kind(&TreePath::new(CHRONY_SOURCES)?).is_some() {
            let lines = servers.iter().map(|name| format!("server {name} iburst\n"));
            let path = format!("{CHRONY_SOURCES}/imgbuild.sources");
            layer.add_text(&path, lines.collect())?;
        }
    }
    if let Some(own) = &network.wifi {
        wifi::add(layer, node, own, passphrases)?;
    }
    cards::add(layer, network)?;
    bundles::add_card_addresses(layer, network)?;
    address::add(layer, node)
}

/// Adds `/etc/resolv.conf`, using the recipe's name servers if it sets any and DHCP otherwise.
fn add_resolver(layer: &mut LayerTree, network: &Network) -> Result<(), ComposeNodeError> {
    if network.addressing == Addressing::Dhcp && network.dns.is_empty() {
        layer.add_file("usr/lib/imgbuild/resolv", 0o755, Owner::ROOT, RESOLV)?;
        let units = "etc/systemd/system";
        layer.add_text(
            &format!("{units}/imgbuild-resolv.service"),
            RESOLV_SERVICE.to_owned(),
        )?;
        layer.add_text(
            &format!("{units}/imgbuild-resolv.path"),
            RESOLV_PATH.to_owned(),
        )?;
        layer.enable_unit("imgbuild-resolv.service", "/etc/systemd/system")?;
        layer.enable_unit("imgbuild-resolv.path", "/etc/systemd/system")?;
        return layer.add_link("etc/resolv.conf", "/run/imgbuild/resolv.conf");
    }
    let link = links::main_link_name(network);
    let mut text: String = network
        .dns
        .iter()
        .map(|server| match server {
            // A link-local address is ambiguous, so resolv.conf(5) needs the interface.
            IpAddr::V6(six) if six.is_unicast_link_local() => format!("nameserver {six}%{link}\n"),
            server => format!("nameserver {server}\n"),
        })
        .collect();
    if let Some(domains) = links::search_domains(network) {
        text.push_str(&format!("search {domains}\n"));
    }
    if text.is_empty() {
        return Ok(());
    }
    layer.add_text("etc/resolv.conf", text)
}
