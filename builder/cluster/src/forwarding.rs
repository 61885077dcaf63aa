//! Lets members reach each other while their data still lists their former addresses.
//!
//! etcd changes a peer URL only with a quorum, and dials nothing but the listed URLs
//! (<https://etcd.io/docs/v3.6/op-guide/runtime-configuration/>). Each member therefore forwards the
//! others' former addresses to the current ones (`overlays/node/forward-peers`), and has its own
//! in its certificate. Raft then recovers as after any outage, and no data is edited or copied.

use crate::ComposeNodeError;
use crate::config::{FormerAddresses, PEER_PORT};
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::San;
use minijinja::context;
use std::net::SocketAddr;

const SCRIPT_TEXT: &str = include_str!("../../../overlays/node/forward-peers");
const UNIT_TEXT: Template = overlay!("node/forward-peers.service");

pub(crate) const UNIT: &str = "imgbuild-forward-peers.service";
const SCRIPT: &str = "usr/local/lib/imgbuild/forward-peers";
const UNIT_FILE: &str = "etc/systemd/system/imgbuild-forward-peers.service";
const UNIT_LINK: &str =
    "etc/systemd/system/systemd-networkd.service.wants/imgbuild-forward-peers.service";

/// The files that only [`UNIT`] reads.
pub(crate) const FILES: [&str; 3] = [SCRIPT, UNIT_FILE, UNIT_LINK];

/// Returns the recipe with the former addresses as additional SANs.
pub(crate) fn add_former_sans(recipe: &Recipe, former: &FormerAddresses) -> Recipe {
    let mut recipe = recipe.clone();
    for node in &mut recipe.nodes {
        let own = former.iter().filter(|(_, name)| **name == node.name);
        let sans: Vec<San> = own.map(|(address, _)| San::Ip(*address)).collect();
        node.extra_sans.extend(sans);
    }
    recipe
}

/// Adds the service, if any other member has a former address.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    own: &Node,
    former: &FormerAddresses,
) -> Result<(), ComposeNodeError> {
    let pairs = former.iter().filter_map(|(address, name)| {
        let mut others = recipe.members().filter(|it| it.name != own.name);
        let current = others.find(|it| it.name == *name)?.address;
        let from = SocketAddr::new(*address, PEER_PORT);
        // systemd-socket-proxyd splits its target at the last colon, and rejects brackets.
        Some(format!("{from}={current}:{PEER_PORT}"))
    });
    let pairs = pairs.collect::<Vec<_>>().join(" ");
    if pairs.is_empty() {
        return Ok(());
    }
    let script = format!("/{SCRIPT}");
    layer.add_file(SCRIPT, 0o755, Owner::ROOT, SCRIPT_TEXT)?;
    layer.add_text(UNIT_FILE, UNIT_TEXT.render(context! { script, pairs })?)?;
    layer.add_link(UNIT_LINK, &format!("/{UNIT_FILE}"))
}
