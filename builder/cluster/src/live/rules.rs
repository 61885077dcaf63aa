//! The format of the rules. Later versions read it from running nodes.

use super::unit_state::UnitState;
use crate::credentials::CredentialRecord;
use imgbuild_base::Tree;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The file with a node layer's [`LiveRules`], as JSON.
pub const LIVE_RULES: &str = "usr/lib/imgbuild/live.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveRules {
    pub paths: BTreeMap<String, PathRule>,
    /// The units that [`PathRule::Unit`] names.
    pub units: BTreeMap<String, UnitStates>,
    /// `None` in the layers of 0.5.0 and before.
    #[serde(default)]
    pub access: Option<CredentialRecord>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PathRule {
    /// A certificate or key that imgbuild issues.
    Certificate,
    /// Only these units keep the file's content in memory.
    Readers {
        restart: Vec<String>,
        reload: Vec<String>,
    },
    /// It defines, extends, enables or masks this unit.
    Unit(String),
    /// A `[[file]]` with neither `restart` nor `reload`.
    Undeclared,
    /// It is copied to the state partition at boot.
    Persistent,
}

/// A unit's state with and without the recipe's `[[unit]]` sections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitStates {
    pub with: UnitState,
    pub without: UnitState,
}

impl LiveRules {
    /// Returns `None` for a format that this version does not support.
    pub fn parse(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok()
    }

    /// Reads the rules of a node layer.
    pub fn of_layer(layer: &Tree) -> Option<Self> {
        Self::parse(layer.file(LIVE_RULES)?)
    }
}
