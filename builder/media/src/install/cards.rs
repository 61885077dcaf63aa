//! Compares the network cards in a recipe with those of a machine.

use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::{InterfaceName, MacAddress};

#[derive(Debug)]
pub(super) struct NetworkCard {
    /// Its name in the rescue system.
    pub(super) name: String,
    pub(super) mac: String,
}

impl NetworkCard {
    fn has_mac(&self, mac: MacAddress) -> bool {
        self.mac.eq_ignore_ascii_case(&mac.to_string())
    }
}

/// The wired cards of the machine that a node will be installed on.
pub(super) struct NetworkCards<'a> {
    pub(super) node: &'a Node,
    pub(super) all: &'a [NetworkCard],
    /// The one that most likely leads to the node's network.
    pub(super) connected: &'a NetworkCard,
}

impl<'a> NetworkCards<'a> {
    /// Returns the cards that must work for the node to get its address.
    pub(super) fn find_required(&self) -> Result<Vec<&'a NetworkCard>, AnyError> {
        let network = &self.node.network;
        let named = network.named_cards();
        let find = |name: &InterfaceName| match named.get(name) {
            None => Ok(self.connected),
            Some(&mac) => self.all.iter().find(|it| it.has_mac(mac)).ok_or_else(|| {
                let hint = format!(
                    "check that this is the right machine; {}",
                    self.rename_hint(name)
                );
                Failure::Device.error(self.describe_absence(mac)).hint(hint)
            }),
        };
        let cards = network.cards_of(&network.interface);
        cards.into_iter().map(find).collect()
    }

    /// Checks the cards that the recipe selects by the kernel's names, which follow the order in
    /// which it finds those that have a driver. Returns warnings.
    pub(super) fn check_kernel_names(
        &self,
        has_driver: impl Fn(&NetworkCard) -> bool,
    ) -> Result<Vec<String>, AnyError> {
        let network = &self.node.network;
        let named = network.named_cards();
        let absent = (named.values()).filter(|mac| !self.all.iter().any(|it| it.has_mac(**mac)));
        let mut warnings: Vec<String> = absent.map(|mac| self.describe_absence(*mac)).collect();
        let is_named = |card: &NetworkCard| named.values().any(|mac| card.has_mac(*mac));
        let others = self.all.iter().filter(|it| has_driver(it) && !is_named(it));
        let count = others.count();
        let is_reserved = |name: &str| named.keys().any(|own| own.as_str() == name);
        let existing: Vec<String> = (0..count + named.len())
            .map(|number| format!("eth{number}"))
            .filter(|name| !is_reserved(name))
            .take(count)
            .collect();

        let own = network.cards_of(&network.interface);
        let (present, missing): (Vec<&InterfaceName>, Vec<_>) = (own.iter().copied())
            .filter(|name| name.is_kernel_ethernet() && !named.contains_key(name))
            .partition(|name| existing.iter().any(|it| it == name.as_str()));
        for name in &missing {
            let text = format!(
                "the node would have no {name}: the machine has {}",
                self.format_list()
            );
            if missing.len() == own.len() {
                return Err(Failure::Device.error(text).hint(self.rename_hint(name)));
            }
            warnings.push(text);
        }
        // A bond of all cards works in any order.
        if let Some(name) = present.first().filter(|_| present.len() < count) {
            let text = format!(
                "the machine has several network cards, and their order can change at each boot: {}",
                self.format_list()
            );
            if **name == network.interface {
                return Err(Failure::Device.error(text).hint(self.rename_hint(name)));
            }
            warnings.push(format!("{text}; {}", self.rename_hint(name)));
        }
        Ok(warnings)
    }

    fn format_list(&self) -> String {
        let all = self
            .all
            .iter()
            .map(|it| format!("{} ({})", it.name, it.mac));
        all.collect::<Vec<_>>().join(", ")
    }

    fn describe_absence(&self, mac: MacAddress) -> String {
        format!(
            "no network card has the address {mac}: the machine has {}",
            self.format_list()
        )
    }

    /// Returns the setting that gives `name` to the connected card.
    fn rename_hint(&self, name: &InterfaceName) -> String {
        let (NetworkCard { name: card, mac }, node) = (self.connected, &self.node.name);
        if *name == self.node.network.interface {
            format!("to use {card}, set `network.mac = \"{mac}\"` in the [[node]] table of {node}")
        } else {
            format!(
                "to use {card}, give {node} a [[node.network.card]] with `name = \"{name}\"` and `mac = \"{mac}\"`"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOND: &str =
        "interface = 'bond0'\n[[node.network.bond]]\nname = 'bond0'\ninterfaces = ['eth0', 'eth1']";
    const NAMES: &str = "[[node.network.card]]\nname = 'eth0'\nmac = '02:00:00:00:00:03'\n\
                         [[node.network.card]]\nname = 'eth1'\nmac = '02:00:00:00:00:04'";

    fn check(network: &str, count: u8) -> String {
        let text = format!(
            "[cluster]\nname = 'c'\n[image]\nboard = 'vm'\n[network]\nsubnet = '10.0.0.0/24'\n\
             [[node]]\nname = 'a'\naddress = '10.0.0.10'\n[node.network]\n{network}"
        );
        let recipe = imgbuild_recipe::load(&text, "c.toml").unwrap();
        let card = |number| NetworkCard {
            name: format!("eno{number}"),
            mac: format!("02:00:00:00:00:0{number}"),
        };
        let all: Vec<NetworkCard> = (1..=count).map(card).collect();
        let cards = NetworkCards {
            node: &recipe.nodes[0],
            all: &all,
            connected: &all[0],
        };
        match cards
            .find_required()
            .and_then(|_| cards.check_kernel_names(|_| true))
        {
            Ok(warnings) if warnings.is_empty() => "fine".to_owned(),
            Ok(warnings) => format!("warning: {}", warnings.join("; ")),
            Err(error) => format!("error: {error}"),
        }
    }

    #[test]
    fn accepts_only_names_that_are_the_same_at_every_boot() {
        let named_bond = format!("{BOND}\n{NAMES}");
        let other_is_named = "[[node.network.card]]\nname = 'lan'\nmac = '02:00:00:00:00:02'";
        for (network, count, expected) in [
            ("", 1, "fine"),
            ("", 2, "error: the machine has several"),
            ("mac = '02:00:00:00:00:02'", 2, "fine"),
            ("mac = '02:00:00:00:00:02'", 1, "error: no network card has"),
            (
                "[[node.network.bridge]]\nname = 'br0'",
                2,
                "error: the machine has several",
            ),
            (
                "interface = 'eth1'",
                1,
                "error: the node would have no eth1",
            ),
            (other_is_named, 2, "fine"),
            (other_is_named, 1, "warning: no network card has"),
            (BOND, 1, "warning: the node would have no eth1"),
            (BOND, 2, "fine"),
            (BOND, 4, "warning: the machine has several"),
            (&named_bond, 4, "fine"),
            (&named_bond, 3, "error: no network card has"),
        ] {
            let result = check(network, count);
            assert!(
                result.starts_with(expected),
                "{count} cards, {network}: {result}"
            );
        }
    }
}
