//! The recipe that goes into a release: only the keys that decide the shared layers, the boot files and
//! the image without a node layer.
//!
//! Keys are private unless [`PUBLIC_KEYS`] lists them, so a new key cannot leak by accident. Some private
//! keys also switch on packages or modules; placeholders keep that effect.

use crate::keys::RECIPE;
use crate::language::{Section, Shape};
use crate::resolved::Recipe;
use crate::write::mask::without_credentials;
use crate::write::print::{KeyLocations, dotted, print};
use std::collections::BTreeSet;
use std::net::Ipv6Addr;
use toml::{Table, Value, toml};

/// The first line of a published recipe.
const MARKER: &str = "# Shared parts only: this recipe cannot build nodes.\n";

const EXPLANATION: &str = "\
# `imgbuild release` wrote it for `imgbuild verify --rebuild`. Everything that only nodes need was removed;
# addresses and other required values are placeholders.
";

/// Copied unchanged, also from the sections of a `[[node]]`.
const PUBLIC_KEYS: &[&str] = &[
    "cluster.name",
    "cluster.etcd",
    "image.board",
    "image.arch",
    "image.firmware",
    "image.secure_boot",
    "image.encrypt",
    "image.suite",
    "image.components",
    "image.packages",
    "image.essential",
    "image.docs",
    "image.kernel",
    "image.kernel_modules",
    "image.debconf",
    "image.timezone",
    "image.config_txt",
    "image.size",
    "image.boot_reserve",
    "image.zstd_level",
    "etcd.source",
    "etcd.version",
    "etcd.bin_dir",
    "etcd.run",
    "updates.key",
    "kernel.args",
    "package.name",
    "package.source",
    "package.repository",
    "package.script",
    "package.suite",
    "repository.name",
    "repository.url",
    "repository.suite",
    "repository.components",
    "repository.signed_by",
    "node.name",
    "node.member",
    "node.packages",
];

/// Whether `text` is a recipe that [`public_recipe`] wrote.
pub fn is_public_recipe(text: &str) -> bool {
    text.starts_with(MARKER)
}

/// Reduces a recipe to its public keys. `text` is [`LoadedRecipe::text`](crate::LoadedRecipe::text) of
/// `recipe`. Comments are dropped.
pub fn public_recipe(text: &str, recipe: &Recipe) -> Result<String, toml::de::Error> {
    let mut document = public_keys(&text.parse()?, &RECIPE, "");
    add_modules(&mut document, recipe);
    add_placeholders(&mut document, recipe);
    let body = without_credentials(&print(&document, &KeyLocations::new()));
    Ok(format!("{MARKER}{EXPLANATION}\n{body}"))
}

fn is_public(path: &str) -> bool {
    let cluster_key = path.strip_prefix("node.").unwrap_or(path);
    PUBLIC_KEYS.contains(&path) || PUBLIC_KEYS.contains(&cluster_key)
}

fn public_keys(table: &Table, section: &'static Section, path: &str) -> Table {
    let mut kept = Table::new();
    for key in section.keys() {
        let name = key.spec.name;
        let former = key.spec.formerly.and_then(|former| table.get(former));
        let Some(value) = table.get(name).or(former) else {
            continue;
        };
        let path = dotted(path, name);
        let reduce = |value: &Value, inner| {
            let table = public_keys(value.as_table()?, inner, &path);
            (!table.is_empty()).then_some(Value::Table(table))
        };
        let value = match (key.shape(), value) {
            (Shape::Table(inner), _) => reduce(value, inner),
            (Shape::Tables(inner), Value::Array(all)) => {
                let all: Vec<Value> = all.iter().filter_map(|one| reduce(one, inner)).collect();
                (!all.is_empty()).then_some(Value::Array(all))
            }
            _ => is_public(&path).then(|| value.clone()),
        };
        kept.extend(value.map(|value| (name.to_owned(), value)));
    }
    kept
}

/// The shared layer has the modules of all nodes, including those that bonds and bridges imply.
fn add_modules(document: &mut Table, recipe: &Recipe) {
    let modules: BTreeSet<&str> = recipe
        .nodes
        .iter()
        .flat_map(|node| &node.system.kernel.modules)
        .map(|module| module.as_str())
        .collect();
    if !modules.is_empty() {
        let modules = Vec::from_iter(modules);
        merge(document, toml! { kernel.modules = modules });
    }
}

fn add_placeholders(document: &mut Table, recipe: &Recipe) {
    // The prefix for documentation (RFC 3849) has space for any number of nodes.
    let first = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0x10).to_bits();
    let nodes = document.get_mut("node").and_then(Value::as_array_mut);
    let nodes = nodes.into_iter().flatten().filter_map(Value::as_table_mut);
    for (node, bits) in nodes.zip(first..) {
        let address = Ipv6Addr::from_bits(bits).to_string();
        node.insert("address".to_owned(), address.into());
    }

    let no_password = format!("$6$placeholder${}", ".".repeat(86));
    let has_own_files = recipe
        .nodes
        .iter()
        .any(|node| !node.system.files.is_empty() || !node.system.units.is_empty());
    let placeholders = [
        (true, toml! { network.subnet = "2001:db8::/64" }),
        (recipe.any_ssh(), toml! { access.deploy = true }),
        (recipe.has_firewall(), toml! { firewall.enabled = true }),
        (
            recipe.updates.is_some(),
            toml! { updates.url = "https://placeholder.invalid" },
        ),
        (
            recipe.any_login(),
            toml! {
                [access]
                console = "login"
                root_password_hash = no_password
            },
        ),
        (
            recipe.has_wifi(),
            toml! {
                [network.wifi]
                country = "US"
                ssid = "placeholder"
                passphrase_env = "PLACEHOLDER"
            },
        ),
        (
            recipe.has_upload(),
            toml! {
                [snapshots]
                every = "daily"
                url = "https://placeholder.invalid/bucket"
                credentials = "placeholder"
            },
        ),
        // With `kernel_modules = "auto"`, any file or unit selects all modules.
        (
            has_own_files,
            toml! {
                [[file]]
                path = "/etc/placeholder"
                content = ""
            },
        ),
    ];
    for (is_needed, placeholder) in placeholders {
        if is_needed {
            merge(document, placeholder);
        }
    }
}

fn merge(into: &mut Table, from: Table) {
    for (name, value) in from {
        match (into.get_mut(&name), value) {
            (Some(Value::Table(into)), Value::Table(from)) => merge(into, from),
            (_, value) => {
                into.insert(name, value);
            }
        }
    }
}
