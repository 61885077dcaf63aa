//! Defaults that a recipe's lock pins.
//!
//! A new default must not change running nodes unasked. So the migration of a lock puts the former
//! value into its table `[defaults]`, where it stays until the owner deletes the line.

pub use super::former_keys::EDITION_KEY;
use super::former_keys::find_value;
pub(crate) use super::former_keys::{CONSOLE_KEY, SRV_KEY};
use super::inputs::LockInputs;
use super::reading::read_with;
use crate::resolved::{Node, Suite};
use crate::values::EtcdRequirement;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use toml::Value;
use toml::de::DeTable;

const ETCD_VERSION: &str = "etcd.version";

/// The table `[defaults]` of a lock, by dotted key.
pub type PinnedDefaults = BTreeMap<String, DefaultValue>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum DefaultValue {
    Flag(bool),
    Number(u32),
    Text(String),
}

impl DefaultValue {
    fn to_toml(&self) -> String {
        match self {
            Self::Flag(flag) => flag.to_string(),
            Self::Number(number) => number.to_string(),
            Self::Text(text) => Value::from(text.as_str()).to_string(),
        }
    }
}

/// The part of a lock that loading its recipe needs. The engine defines the full format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
struct LockPart {
    inputs: LockInputs,
    #[serde(default)]
    defaults: PinnedDefaults,
}

/// The values that a lock gives to the keys that its recipe omits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockedDefaults {
    /// In TOML, by dotted key.
    omitted: BTreeMap<String, String>,
    lock: LockPart,
    /// Whether the packages are about to be resolved again.
    forgets_packages: bool,
}

impl LockedDefaults {
    /// An invalid lock is ignored here, and reported by the code that needs it.
    pub(crate) fn of(recipe: &DeTable<'_>, lock: &str) -> Self {
        let lock: LockPart = read_with(lock, || recipe.clone()).unwrap_or_default();
        // A routine update must not move nodes to the next Debian release.
        let suite = lock.inputs.get(Suite::KEY);
        let suite = suite.map(|suite| (Suite::KEY.to_owned(), Value::from(suite).to_string()));
        // Nor to a different series of etcd.
        let etcd = lock
            .inputs
            .get(ETCD_VERSION)
            .and_then(|version| version.parse().ok());
        let series = etcd.map(|version| EtcdRequirement::series_of(version).to_string());
        let series =
            series.map(|series| (ETCD_VERSION.to_owned(), Value::from(series).to_string()));
        let pinned = lock.defaults.iter();
        let all = pinned
            .map(|(key, value)| (key.clone(), value.to_toml()))
            .chain(suite)
            .chain(series);
        let omitted = all
            .filter(|(key, _)| find_value(recipe, key).is_none())
            .collect();
        Self {
            omitted,
            lock,
            forgets_packages: false,
        }
    }

    /// Forgets which packages are locked, because they are about to be resolved again.
    pub(crate) fn forget_packages(&mut self) {
        self.forgets_packages = true;
    }

    pub(crate) const fn inputs(&self) -> &LockInputs {
        &self.lock.inputs
    }

    /// Whether all of the node's packages are locked without Debian's Essential ones.
    pub(crate) fn omits_essential(&self, node: &Node) -> bool {
        let locked = self
            .lock
            .inputs
            .packages_without_essential(node.name.as_str());
        let mut named = node.system.base.named_packages();
        let locked = locked.filter(|_| !self.forgets_packages);
        locked.is_some_and(|locked| named.all(|name| locked.contains(&name.as_str())))
    }

    /// Returns the pinned default of `pki.leaf_days`, even if the recipe sets that key.
    pub(crate) fn leaf_days(&self) -> Option<u32> {
        match self.lock.defaults.get("pki.leaf_days")? {
            DefaultValue::Number(days) => Some(*days),
            DefaultValue::Flag(_) | DefaultValue::Text(_) => None,
        }
    }

    /// Whether /srv persists unless the recipe decides otherwise.
    pub(crate) fn persists_srv(&self) -> bool {
        self.get(SRV_KEY) != Some("\"image\"")
    }

    pub(crate) fn has_serial_console(&self) -> bool {
        self.get(CONSOLE_KEY) == Some("\"serial\"")
    }

    /// Returns the default for `key`, if the lock pins one.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.omitted.get(key).map(String::as_str)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.omitted.iter();
        all.map(|(key, value)| (key.as_str(), value.as_str()))
    }
}
