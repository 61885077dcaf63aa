//! Finds the lines of config.txt that the firmware would skip, because they are meant for the device
//! trees of Raspberry Pi OS.

use super::fdt::{Property, list_properties};
use imgbuild_base::{Kind, Tree, Untrusted};
use imgbuild_recipe::values::ConfigLine;
use std::collections::BTreeSet;

#[derive(Debug, thiserror::Error)]
#[error("`image.config_txt` has \"{line}\", which would have no effect: {reason}")]
pub struct IdleConfigLine {
    line: ConfigLine,
    reason: String,
}

/// The names that a device tree or an overlay offers.
#[derive(Default)]
struct TreeNames<'a> {
    /// Its labels, and its top-level nodes after a slash.
    targets: BTreeSet<String>,
    parameters: BTreeSet<&'a str>,
}

impl<'a> TreeNames<'a> {
    fn of(properties: &[Property<'a>]) -> Self {
        let mut names = Self::default();
        for property in properties {
            match property.node[..] {
                ["__symbols__"] => drop(names.targets.insert(property.name.to_owned())),
                ["__overrides__"] => drop(names.parameters.insert(property.name)),
                _ => {}
            }
            let top = match property.node[..] {
                [_, "__overlay__", top, ..] | [top, ..] => top,
                [] => continue,
            };
            names.targets.insert(name_top_node(top));
        }
        names
    }
}

/// Returns the first component of a path, without its unit address.
fn name_top_node(path: &str) -> String {
    let name = path.trim_start_matches('/').split(['/', '@']).next();
    format!("/{}", name.unwrap_or_default())
}

/// Returns the labels and the top-level nodes that an overlay refers to.
fn list_needs(overlay: &[u8], properties: &[Property<'_>]) -> BTreeSet<String> {
    let is_active = |fragment: &str| {
        (properties.iter()).any(|property| property.node.starts_with(&[fragment, "__overlay__"]))
    };
    let need = |property: &Property<'_>| match (&property.node[..], property.name) {
        (["__fixups__"], label) => Some(label.to_owned()),
        ([fragment], "target-path") if is_active(fragment) => {
            let path = String::from_utf8_lossy(&overlay[property.value.clone()]);
            let path = path.trim_end_matches('\0');
            // Anything else is the root, or an alias.
            (path.len() > 1 && path.starts_with('/')).then(|| name_top_node(path))
        }
        _ => None,
    };
    properties.iter().filter_map(need).collect()
}

/// Checks that each overlay fits one of the device trees in `boot`, and that each parameter exists.
pub fn check_config_lines(boot: &Tree, lines: &[ConfigLine]) -> Result<(), IdleConfigLine> {
    let files = || {
        boot.iter().filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.name(), &body.bytes()[..])),
            _ => None,
        })
    };
    let trees = files().filter(|(name, _)| name.ends_with(".dtb"));
    let trees: Vec<_> = trees
        .filter_map(|(_, tree)| Some(TreeNames::of(&list_properties(tree)?)))
        .collect();
    // The parameters are those of the last overlay, and the targets those of all earlier ones.
    let mut loaded = TreeNames::default();
    for line in lines {
        let error = |reason| IdleConfigLine {
            line: line.clone(),
            reason,
        };
        let mut parameters = line.value();
        if line.key() == "dtoverlay" {
            let name = format!("{}.dtbo", line.overlay().unwrap_or_default());
            parameters = parameters
                .split_once([',', ':'])
                .map_or("", |(_, rest)| rest);
            loaded.parameters.clear();
            let Some((_, overlay)) = files().find(|(own, _)| *own == name) else {
                continue;
            };
            let properties = list_properties(overlay)
                .ok_or_else(|| error(format!("{name} is not a compiled device tree")))?;
            let own = TreeNames::of(&properties);
            loaded.targets.extend(
                own.targets
                    .into_iter()
                    .filter(|target| !target.starts_with("/__")),
            );
            loaded.parameters = own.parameters;
            let needs = &list_needs(overlay, &properties) - &loaded.targets;
            let missing = trees
                .iter()
                .map(|tree| &needs - &tree.targets)
                .min_by_key(BTreeSet::len);
            if let Some(missing) = missing.filter(|missing| !missing.is_empty()) {
                let missing = Untrusted(Vec::from_iter(missing).join(", "));
                return Err(error(format!(
                    "no device tree of Debian's kernel has {missing}"
                )));
            }
        } else if line.key() != "dtparam" {
            continue;
        }
        let exists = |name: &&str| {
            trees
                .iter()
                .chain([&loaded])
                .any(|overlay| overlay.parameters.contains(name))
        };
        let mut names = parameters
            .split(',')
            .filter_map(|word| word.split('=').next().filter(|name| !name.is_empty()));
        if let Some(name) = names.find(|name| !exists(name)) {
            return Err(error(format!(
                "neither Debian's device trees nor the last overlay has a parameter {name}"
            )));
        }
    }
    Ok(())
}
