//! Reads `[[node.network.card]]`.

use crate::checker::{Reported, Table, error_at};
use crate::keys::network::card as keys;
use crate::resolved::Network;
use crate::values::link_name;

/// Adds the cards to `network`. Each name and each MAC address may belong to only one card.
pub(super) fn read_into(network: &mut Network, tables: &[Table<'_>]) -> Result<(), Reported> {
    let read: Vec<_> = tables.iter().map(|it| read_card(network, it)).collect();
    read.into_iter().collect()
}

fn read_card(network: &mut Network, table: &Table<'_>) -> Result<(), Reported> {
    let (name, mac) = (table.get(&keys::NAME), table.get(&keys::MAC));
    let (name, mac) = (name?, mac?);
    let refuse = |span, message: String, help: &str| {
        let wrong = error_at(span, message).label("taken").help(help);
        Err(table.checker().report(wrong))
    };
    let named = network.named_cards();
    if let Some((other, _)) = named.iter().find(|(_, other)| **other == mac.value) {
        let path = table.key_path(&keys::MAC);
        let message = format!("`{path}`: the card {} is already named {other}", mac.value);
        return refuse(mac.span, message, "give each card one name");
    }
    let extras = network.extra.iter().map(|it| (&it.interface, it.vlan));
    let mut links = extras.chain([(&network.interface, network.vlan)]);
    let is_taken = name.value.as_str() == "lo"
        || named.contains_key(&name.value)
        || network.bundles.iter().any(|it| it.name == name.value)
        || network.wifi.iter().any(|it| it.interface == name.value)
        || links.any(|(on, vlan)| vlan.is_some() && link_name(on, vlan) == name.value.as_str());
    if is_taken {
        let path = table.key_path(&keys::NAME);
        let message = format!(
            "`{path}`: {} is the name of a different interface",
            name.value
        );
        return refuse(
            name.span,
            message,
            "choose a different name, such as \"lan0\"",
        );
    }
    network.cards.insert(name.value, mac.value);
    Ok(())
}
