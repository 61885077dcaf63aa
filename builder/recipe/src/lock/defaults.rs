//! Defaults that a recipe's lock pins.

use crate::lock::former_defaults::{
    DEFAULTS_KEY, FORMER, FormerDefault, SETTINGS, SRV_KEY, SRV_PERSISTS,
};
use crate::lock::inputs::LockInputs;
use crate::resolved::{Board, Edition, Hardware, Node, Suite};
use serde::Deserialize;
use std::collections::BTreeMap;
use toml::Value;
use toml::de::{DeTable, DeValue};

/// The defaults that a lock was created with, as TOML values by dotted key. They replace the
/// current defaults; see [`crate::lock::former_defaults`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockedDefaults {
    /// Only for keys that the recipe omits.
    omitted: BTreeMap<&'static str, String>,
    /// Those of [`SETTINGS`] in lock notation, even for keys that the recipe sets.
    settings: BTreeMap<&'static str, String>,
    inputs: LockInputs,
}

/// The part of the lock file needed here. The engine defines the full format.
#[derive(Deserialize)]
struct LockFile {
    inputs: LockInputs,
}

/// Parses the inputs from a lock file. An invalid lock is ignored here and reported by the code
/// that needs it.
pub(crate) fn parse_inputs(lock: &str) -> Option<LockInputs> {
    let file: LockFile = toml::from_str(lock).ok()?;
    Some(file.inputs)
}

impl LockedDefaults {
    /// Returns the locked defaults for the keys that `recipe` omits.
    pub(crate) fn of(recipe: &DeTable<'_>, lock: &LockInputs) -> Self {
        let board = lock.board();
        let suite = lock
            .get(Suite::KEY)
            .filter(|_| find_value(recipe, Suite::KEY).is_none())
            .map(|suite| (Suite::KEY, Value::from(suite).to_string()));
        let settings: BTreeMap<_, _> = SETTINGS
            .iter()
            .filter_map(|setting| {
                let implied = if lock.implies_current_default(setting.key) {
                    setting.current
                } else {
                    setting.former
                };
                let value = lock.get(setting.key).or(board.map(implied))?;
                Some((setting.key, value.to_owned()))
            })
            .collect();
        let mut omitted: BTreeMap<_, _> = settings
            .iter()
            .filter(|(key, _)| **key != DEFAULTS_KEY && find_value(recipe, key).is_none())
            .map(|(key, value)| (*key, to_toml(value)))
            .chain(suite)
            .collect();
        if let Some(board) = board.filter(|_| !lock.has_recent_defaults()) {
            omitted.extend(infer_former_defaults(board, recipe, lock));
        }
        Self {
            omitted,
            settings,
            inputs: lock.clone(),
        }
    }

    /// Whether all of the node's packages were locked without Debian's Essential ones, as versions
    /// up to 0.4.0 allowed.
    pub(crate) fn omits_essential(&self, node: &Node) -> bool {
        let locked = self.inputs.packages_without_essential(node.name.as_str());
        let mut named = node.system.base.named_packages();
        locked.is_some_and(|locked| named.all(|name| locked.contains(&name.as_str())))
    }

    /// Returns the default of each of [`SETTINGS`]: the lock's, or else the current one.
    pub(crate) fn settings(&self, board: Board) -> BTreeMap<&'static str, String> {
        let mut all: BTreeMap<_, _> = SETTINGS
            .iter()
            .map(|setting| (setting.key, (setting.current)(board).to_owned()))
            .collect();
        all.extend(self.settings.clone());
        all
    }

    /// Whether /srv persists unless the recipe decides otherwise.
    pub(crate) fn persists_srv(&self) -> bool {
        let locked = self.settings.get(SRV_KEY);
        locked.is_none_or(|lifetime| lifetime == SRV_PERSISTS)
    }

    /// Returns the default for `key`, if the lock pins one.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.omitted.get(key).map(String::as_str)
    }

    /// Returns the edition of `recipe`. It is needed before validation, to merge the recipe's files.
    pub(crate) fn edition(&self, recipe: &DeTable<'_>) -> Edition {
        match (find_value(recipe, Edition::KEY), self.get(Edition::KEY)) {
            (Some(DeValue::Integer(number)), _) if number.as_str().parse() == Ok(1) => {
                Edition::First
            }
            (None, Some("1")) => Edition::FirstByLock,
            _ => Edition::Second,
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.omitted
            .iter()
            .map(|(key, value)| (*key, value.as_str()))
    }
}

/// Takes the values in an older lock for its defaults, since it does not tell them apart.
fn infer_former_defaults(
    board: Board,
    recipe: &DeTable<'_>,
    lock: &LockInputs,
) -> Vec<(&'static str, String)> {
    // A lock's cloud kernel must not keep a recipe that has become physical from loading.
    let is_physical = find_value(recipe, "image.hardware").and_then(DeValue::as_str)
        == Some(Hardware::Physical.as_str());
    FORMER
        .iter()
        .filter(|former| find_value(recipe, former.key).is_none())
        .filter(|former| !(is_physical && former.key == "image.kernel"))
        .map(|former| (former.key, locked_default(former, board, recipe, lock)))
        .collect()
}

/// Converts a setting's value from lock notation.
fn to_toml(value: &str) -> String {
    match value.parse::<u32>() {
        Ok(number) => number.to_string(),
        Err(_) => Value::from(value).to_string(),
    }
}

/// Returns the locked value for nodes that do not set the key.
fn locked_default(
    former: &FormerDefault,
    board: Board,
    recipe: &DeTable<'_>,
    lock: &LockInputs,
) -> String {
    let before = (former.value)(board);
    let shared = lock.get(former.key);
    let nodes = match recipe.get("node").map(|nodes| nodes.get_ref()) {
        Some(DeValue::Array(nodes)) => &nodes[..],
        _ => &[],
    };
    let nodes = nodes.iter().filter_map(|node| node.get_ref().as_table());
    let (stated, silent): (Vec<_>, Vec<_>) = nodes
        .map(|node| (node, find_value(node, former.key)))
        .partition(|(_, value)| value.is_some());
    let is_of_another =
        |(_, value): &(_, Option<&DeValue<'_>>)| value.and_then(DeValue::as_str) == shared;
    let own = silent.first().and_then(|(node, _)| {
        let name = node.get("name")?.get_ref().as_str()?;
        lock.get(&format!("node.{name}.{}", former.key))
    });
    let locked = if former.of_any_node && stated.iter().any(is_of_another) {
        None
    } else {
        own.or(shared)
    };
    match (locked.unwrap_or(before), before) {
        ("yes", _) => "true".to_owned(),
        ("no", "yes" | "no") => "false".to_owned(),
        (number, _) if before.parse::<u8>().is_ok() => number.to_owned(),
        // Locks record `no` for a node that lacks a setting that others have.
        ("no", text) | (text, _) => Value::from(text).to_string(),
    }
}

/// Looks up a value by dotted key.
fn find_value<'t>(table: &'t DeTable<'_>, key: &str) -> Option<&'t DeValue<'t>> {
    let (section, name) = key.split_once('.')?;
    let section = table.get(section)?.get_ref().as_table()?;
    Some(section.get(name)?.get_ref())
}
