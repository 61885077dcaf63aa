//! JSON output of `show`, `why` and `graph`.

use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// Steps by name.
pub(crate) type Steps = BTreeMap<String, StepRecord>;

/// A step: its key, and what decided it. Also in `build.json`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct StepRecord {
    /// The step's key: its kind, and a SHA-256 over its parameters and inputs.
    pub(crate) key: String,
    /// Parameters, and the keys of the inputs, by name.
    pub(crate) decided_by: BTreeMap<String, String>,
}

/// A recipe, and what building it would do.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Show {
    /// The recipe with every default, section by section.
    #[schemars(with = "ShownRecipe")]
    pub(crate) recipe: imgbuild_recipe::Recipe,
    /// Where each value is set, by key (`image.board`, `node[0]`); empty if the recipe does not
    /// extend another.
    #[schemars(with = "BTreeMap<String, ShownPlace>")]
    pub(crate) places: imgbuild_recipe::KeyLocations,
    /// By kind of step.
    pub(crate) steps: BTreeMap<&'static str, StepsToRun>,
    /// Size of the Debian packages that a build would download, in bytes.
    pub(crate) download: u64,
    /// Services and other units that the recipe's packages enable.
    pub(crate) services: Vec<String>,
    /// Why the recipe must be locked, or locked again, before it can be built; `steps` is then
    /// empty. Null if it can be built.
    pub(crate) unlocked: Option<String>,
}

/// The sections of a recipe; what is in them is in the recipe reference.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "only its schema is used: the sections of imgbuild_recipe::Recipe"
)]
struct ShownRecipe {
    /// The cluster's identity.
    cluster: serde_json::Map<String, serde_json::Value>,
    /// What the images are made of, the same for all nodes.
    image: serde_json::Map<String, serde_json::Value>,
    /// The CA, and the certificates that belong to no single node.
    pki: serde_json::Map<String, serde_json::Value>,
    /// etcd's users and roles; null when every client certificate may do everything.
    rights: Option<serde_json::Map<String, serde_json::Value>>,
    /// Automatic snapshots on each node; null if there are none.
    snapshots: Option<serde_json::Map<String, serde_json::Value>>,
    /// Automatic updates; null if there are none.
    updates: Option<serde_json::Map<String, serde_json::Value>>,
    /// The subnet of the nodes' addresses.
    subnet: String,
    /// The nodes, each with all its settings.
    nodes: Vec<serde_json::Map<String, serde_json::Value>>,
    /// Warnings; each has a `kind`.
    warnings: Vec<serde_json::Map<String, serde_json::Value>>,
}

/// A place in a recipe, or in a file that it extends.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "only its schema is used: the keys of imgbuild_recipe::Place"
)]
struct ShownPlace {
    /// The file.
    file: String,
    /// The line, counted from 1.
    line: usize,
}

/// Steps of a kind.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub(crate) struct StepsToRun {
    /// Number of steps in the plan.
    pub(crate) all: usize,
    /// Number of steps still to run.
    pub(crate) to_do: usize,
}

/// What decides a step.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Why {
    /// The step.
    pub(crate) step: String,
    /// Where its result is.
    pub(crate) state: StepState,
    /// The step in a build now.
    pub(crate) now: StepRecord,
    /// The step in the last build into the output directory; null if that build did not have it.
    pub(crate) before: Option<StepRecord>,
}

/// Where a step's result is.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum StepState {
    /// In the store.
    Stored,
    /// Not built yet.
    ToBeMade,
    /// Built in memory when needed; never stored.
    Memory,
    /// Written to the output directory.
    Output,
}
