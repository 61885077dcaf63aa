//! Gives the network cards that the recipe selects by MAC address their names.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::template::{Template, overlay};
use imgbuild_recipe::resolved::Network;
use minijinja::{Value, context};

const RULES: Template = overlay!("node/card-names.rules");
const UNIT: Template = overlay!("node/card-names.service");
const SCRIPT: &str = include_str!("../../../../overlays/node/card-names");

pub(super) fn add(layer: &mut LayerTree, network: &Network) -> Result<(), ComposeNodeError> {
    let cards: Vec<Value> = (network.named_cards().iter())
        .map(|(name, mac)| context! { name => name.as_str(), mac => mac.to_string() })
        .collect();
    if cards.is_empty() {
        return Ok(());
    }
    let values = context! { cards };
    // After 80-net-setup-link.rules, which applies .link files.
    let rules = "etc/udev/rules.d/81-imgbuild-card-names.rules";
    layer.add_text(rules, RULES.render(values.clone())?)?;
    layer.add_file("usr/lib/imgbuild/card-names", 0o755, Owner::ROOT, SCRIPT)?;
    let unit = "etc/systemd/system/imgbuild-card-names@.service";
    layer.add_text(unit, UNIT.render(values)?)?;
    let link = "etc/systemd/system/systemd-networkd.service.wants/imgbuild-card-names@boot.service";
    layer.add_link(link, &format!("/{unit}"))
}
