//! Warns about interface names in the recipe's files, units and firewall rules that the node lacks.

use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::resolved::{Network, Node};
use imgbuild_recipe::values::TrafficEnd;
use std::collections::BTreeSet;

/// The kernel's name for a machine's only card.
const FIRST_CARD: &str = "eth0";

pub(crate) fn warn_about_absent_interfaces(node: &Node, layer: &Tree) -> Vec<String> {
    let network = &node.network;
    let mut texts = read_own_files(node, layer);
    let mut known = list_interfaces(network);
    known.extend(texts.iter().flat_map(|(_, text)| find_created_names(text)));
    let known: BTreeSet<String> = known.into_iter().map(str::to_owned).collect();
    let rules = (node.firewall.iter()).flat_map(|it| it.input.iter().chain(&it.forward));
    for end in rules.flat_map(|rule| rule.from.iter().chain(&rule.to)) {
        if let TrafficEnd::Name(name) = end {
            texts.push(("a firewall rule".to_owned(), name.as_str()));
        }
    }

    let mut found = BTreeSet::new();
    for (place, text) in texts {
        for name in split_words(text).filter(|word| !known.contains(*word)) {
            if is_predictable(name) {
                found.insert(format!(
                    "{place} refers to {name}, but nodes name their cards eth0, eth1, ...: use such a name, or \
                     give a card this one with `interface` and `mac` in [node.network]"
                ));
            } else if name == FIRST_CARD && network.mac.is_some() {
                found.insert(format!(
                    "{place} refers to {name}, but the card in `network.mac` is named {}",
                    network.interface
                ));
            }
        }
    }
    found.into_iter().collect()
}

/// Returns the paths and texts of the recipe's units, settings and scripts.
fn read_own_files<'a>(node: &Node, layer: &'a Tree) -> Vec<(String, &'a str)> {
    let units = (node.system.units.iter()).filter_map(|unit| Some(unit.file()?.0));
    let files = node.system.files.iter().map(|file| file.path.clone());
    let own: BTreeSet<TreePath> = units.chain(files).collect();
    let is_own =
        |path: &TreePath| own.contains(path) || path.ancestors().any(|it| own.contains(&it));
    let entries = layer.iter().filter(|(path, _)| is_own(path));
    entries
        .filter_map(|(path, entry)| {
            let Kind::File(body) = &entry.kind else {
                return None;
            };
            let is_run = path.is_within("etc") || body.bytes().starts_with(b"#!");
            let text = std::str::from_utf8(body.bytes()).ok().filter(|_| is_run)?;
            Some((format!("/{path}"), text))
        })
        .collect()
}

fn list_interfaces(network: &Network) -> Vec<&str> {
    let bundles = (network.bundles.iter()).flat_map(|it| it.interfaces.iter().chain([&it.name]));
    (network.extra.iter().map(|extra| &extra.interface))
        .chain([&network.interface])
        .chain(network.cards.keys())
        .chain(bundles)
        .flat_map(|name| split_words(name.as_str()))
        .collect()
}

/// Returns the names that a .link or .netdev file, or a udev rule, gives to interfaces.
fn find_created_names(text: &str) -> Vec<&str> {
    let (mut names, mut section) = (Vec::new(), "");
    for line in text.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        }
        let value = match line.split_once('=') {
            Some(("Name" | "AlternativeName", value))
                if matches!(section, "[Link]" | "[NetDev]") =>
            {
                Some(value)
            }
            _ => line.split_once("NAME=\"").map(|(_, value)| value),
        };
        names.extend(value.into_iter().flat_map(split_words));
    }
    names
}

fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().map(str::trim_start);
    lines
        .filter(|line| !line.starts_with(['#', ';']))
        .flat_map(|line| line.split(|letter: char| !letter.is_ascii_alphanumeric()))
}

/// Whether a word is a name such as `eno1`, `ens18`, `enp0s31f6` or `enx0242ac110002`
/// (systemd.net-naming-scheme(7)).
fn is_predictable(word: &str) -> bool {
    let is_place = |rest: &str| {
        rest.starts_with(|letter: char| letter.is_ascii_digit())
            && rest.ends_with(|letter: char| letter.is_ascii_digit())
            && rest
                .chars()
                .all(|it| it.is_ascii_digit() || "dfnpsuv".contains(it))
    };
    match word.split_at_checked(3) {
        Some(("enx", mac)) => mac.len() == 12 && mac.chars().all(|it| it.is_ascii_hexdigit()),
        Some(("eno" | "ens" | "enp" | "wlo" | "wlp", rest)) => is_place(rest),
        _ => false,
    }
}
