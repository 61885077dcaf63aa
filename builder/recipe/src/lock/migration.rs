//! Brings a lock of version 1 to today's form.
//!
//! Version 1 left out each input that had the first release's default, and kept defaults among the
//! inputs. The result has every input, and in `[defaults]` each former default that a running node
//! would notice. The sizes of new disks follow today's defaults.
//!
//! A value of the wrong type stays as it is, so that reading the result reports it.

use super::former_keys::{CONSOLE_KEY, EDITION_KEY, SRV_KEY, find_value};
use crate::resolved::is_boot_package;
use toml::de::{DeTable, DeValue};
use toml::{Table, Value};

/// The version of the locks that this imgbuild writes. Raise it whenever an older imgbuild could not
/// read them, or a default changes, and add the step here.
pub const LOCK_VERSION: u32 = 2;

const ESSENTIAL: &str = "image.essential";
const KERNEL: &str = "image.kernel";
const MODULES: &str = "image.kernel_modules";
const FIRMWARE: &str = "image.firmware";
/// The days for which certificates were valid, unless the lock had these keys.
const VALIDITY: [(&str, i64); 3] = [
    ("pki.leaf_days", 365),
    ("pki.ca_days", 3650),
    ("pki.authority.days", 3650),
];

pub(super) fn migrate(mut lock: Table, recipe: &DeTable<'_>) -> Table {
    lock.insert("version".to_owned(), LOCK_VERSION.into());
    let Some(inputs) = find_table(&mut lock, "inputs") else {
        return lock;
    };
    let board = get_text(inputs, "image.board")
        .unwrap_or_default()
        .to_owned();
    complete_inputs(inputs, &board);
    let defaults = find_defaults(inputs, recipe);
    inputs.retain(|key, _| !is_default(key));
    lock.insert("defaults".to_owned(), defaults.into());

    migrate_packages(&mut lock, &board);
    for (machine, entry) in find_table(&mut lock, "machine").into_iter().flatten() {
        if let (Some((board, _)), Some(entry)) = (machine.split_once('/'), entry.as_table_mut()) {
            migrate_packages(entry, board);
        }
    }
    lock
}

fn find_table<'t>(table: &'t mut Table, key: &str) -> Option<&'t mut Table> {
    table.get_mut(key)?.as_table_mut()
}

fn list_tables<'t>(
    table: &'t mut Table,
    key: &str,
) -> impl Iterator<Item = &'t mut Table> + use<'t> {
    let list = table.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_table_mut)
}

fn get_text<'t>(table: &'t Table, key: &str) -> Option<&'t str> {
    table.get(key)?.as_str()
}

fn is_default(key: &str) -> bool {
    let keys = [
        "defaults",
        "image.boot_reserve",
        "image.size",
        CONSOLE_KEY,
        EDITION_KEY,
        SRV_KEY,
    ];
    keys.contains(&key) || key.starts_with("pki.")
}

fn first_kernel(board: &str) -> &'static str {
    if board == "vm" { "cloud" } else { "generic" }
}

/// Adds the omitted inputs of a base layer.
fn complete_base(inputs: &mut Table, board: &str) {
    inputs.entry(ESSENTIAL).or_insert("no".into());
    inputs.entry(KERNEL).or_insert(first_kernel(board).into());
}

fn complete_inputs(inputs: &mut Table, board: &str) {
    complete_base(inputs, board);
    inputs.entry(MODULES).or_insert("needed".into());
    inputs.entry(FIRMWARE).or_insert("uefi".into());
    for (key, value) in inputs {
        // This meant that the node lacked the key.
        if key.ends_with(KERNEL) && value.as_str() == Some("no") {
            *value = first_kernel(board).into();
        }
    }
}

fn find_defaults(inputs: &Table, recipe: &DeTable<'_>) -> Table {
    // The first locks did not tell a recipe's values from defaults.
    let is_early = !inputs.contains_key("defaults") && !inputs.contains_key("pki.leaf_days");
    let mut defaults = Table::new();
    if is_early {
        let keys = [ESSENTIAL, KERNEL, MODULES, FIRMWARE].into_iter();
        defaults.extend(keys.filter_map(|key| Some((key.to_owned(), infer(key, inputs, recipe)?))));
    }
    let omitted = VALIDITY
        .into_iter()
        .filter(|(key, _)| !inputs.contains_key(*key));
    defaults.extend(omitted.map(|(key, days)| (key.to_owned(), days.into())));
    if !inputs.contains_key(EDITION_KEY) {
        defaults.insert(EDITION_KEY.to_owned(), 1.into());
    }
    // Locks left these two out if no node had any use for them.
    if inputs.contains_key("image.hardware") && !inputs.contains_key(CONSOLE_KEY) {
        defaults.insert(CONSOLE_KEY.to_owned(), "serial".into());
    }
    let adds_software = inputs.iter().any(|(key, value)| match value.as_str() {
        Some("yes") => key.ends_with(ESSENTIAL),
        Some("") | None => false,
        Some(_) => key.ends_with(".packages"),
    });
    if (is_early || adds_software) && !inputs.contains_key(SRV_KEY) {
        defaults.insert(SRV_KEY.to_owned(), "image".into());
    }
    defaults
}

/// Returns the locked value of the nodes that do not set `key`, unless the whole recipe does.
fn infer(key: &str, inputs: &Table, recipe: &DeTable<'_>) -> Option<Value> {
    if find_value(recipe, key).is_some() {
        return None;
    }
    let shared = get_text(inputs, key)?;
    let nodes = recipe
        .get("node")
        .and_then(|nodes| nodes.get_ref().as_array());
    let nodes = nodes
        .into_iter()
        .flatten()
        .filter_map(|node| node.get_ref().as_table());
    let (stating, silent): (Vec<_>, Vec<_>) =
        nodes.partition(|node| find_value(node, key).is_some());
    let states_shared =
        |node: &&DeTable<'_>| find_value(node, key).and_then(DeValue::as_str) == Some(shared);
    // The lock has the firmware only once, if any node boots from a BIOS.
    if key == FIRMWARE && stating.iter().any(states_shared) {
        return Some("uefi".into());
    }
    let of_node = silent.first().and_then(|node| {
        let name = node.get("name")?.get_ref().as_str()?;
        get_text(inputs, &format!("node.{name}.{key}"))
    });
    let value = of_node.unwrap_or(shared);
    Some(if key == ESSENTIAL {
        (value == "yes").into()
    } else {
        value.into()
    })
}

/// Migrates the table `debian` of one machine.
fn migrate_packages(machine: &mut Table, board: &str) {
    let Some(debian) = find_table(machine, "debian") else {
        return;
    };
    for set in list_tables(debian, "set") {
        if let Value::Table(inputs) = set.entry("inputs").or_insert(Table::new().into()) {
            complete_base(inputs, board);
        }
    }
    if let Some(Value::Array(problems)) = debian.get_mut("problem") {
        problems.retain(|problem| !is_solved(problem));
    }
    for left_out in list_tables(debian, "problem").filter_map(|it| find_table(it, "left-out")) {
        left_out.retain(|key, _| key != "services" && key != "directories");
    }
    if let Some(Value::String(time)) = debian.remove("kernel-snapshot") {
        let packages = list_tables(debian, "package");
        let held =
            packages.filter(|package| get_text(package, "name").is_some_and(is_boot_package));
        let paths: Vec<Value> = held
            .filter_map(|package| package.get("path").cloned())
            .collect();
        let snapshots = debian
            .entry("earlier-snapshots")
            .or_insert(Table::new().into());
        if let Value::Table(snapshots) = snapshots {
            snapshots.entry(time).or_insert(paths.into());
        }
    }
}

/// Whether a script's problem was a command that the interpreter has learnt since.
fn is_solved(problem: &Value) -> bool {
    let commands = [
        "show -bs create_main_cluster` cannot",
        "/usr/sbin/locale-gen, line",
    ];
    let reason = problem.get("reason").and_then(Value::as_str);
    reason.is_some_and(|reason| commands.iter().any(|text| reason.contains(text)))
}
