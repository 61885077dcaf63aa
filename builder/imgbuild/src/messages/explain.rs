//! JSON output of `show`, `why` and `graph`.

use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// Steps by name.
pub(crate) type Steps = BTreeMap<String, StepRecord>;

/// A step's key and the values that determine it. Also recorded in `build.json`.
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
    /// Step counts, by kind of step.
    pub(crate) steps: BTreeMap<&'static str, StepsToRun>,
    /// Size of the Debian packages that a build would download, in bytes.
    pub(crate) download: u64,
    /// Services and other units that the recipe's packages enable.
    pub(crate) services: Vec<String>,
    /// The reason that the recipe must be locked, or locked again, before it can be built; `steps`
    /// is then empty. Null if it can be built.
    pub(crate) unlocked: Option<String>,
}

/// One of the recipe's files or units, as it is on a node or in the admin bundle.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ShownFile {
    /// Its path on the node or in the admin bundle.
    pub(crate) path: String,
    /// The node; null for a file in the admin bundle.
    pub(crate) node: Option<String>,
    /// The permissions, in octal digits.
    pub(crate) mode: String,
    /// The text, with placeholders instead of secrets. For a link, `-> ` and its target; for a
    /// directory in a tree, one line for each entry below it.
    pub(crate) text: String,
}

/// The sections of a recipe. See the recipe reference for their contents.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "only its schema is used: the sections of imgbuild_recipe::Recipe"
)]
struct ShownRecipe {
    /// The cluster's identity.
    cluster: serde_json::Map<String, serde_json::Value>,
    /// The contents of the images, common to all nodes.
    image: serde_json::Map<String, serde_json::Value>,
    /// The CA, and the certificates that are not specific to a node.
    pki: serde_json::Map<String, serde_json::Value>,
    /// etcd's users and roles; null if every client certificate has full access.
    rights: Option<serde_json::Map<String, serde_json::Value>>,
    /// Automatic snapshots on each node; null if there are none.
    snapshots: Option<serde_json::Map<String, serde_json::Value>>,
    /// `snapshots.restore_without`; absent if it is not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    restore_without: Option<Vec<String>>,
    /// Automatic updates; null if there are none.
    updates: Option<serde_json::Map<String, serde_json::Value>>,
    /// The definitions of secrets, without their values; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    secrets: Option<Vec<serde_json::Map<String, serde_json::Value>>>,
    /// Additional apt repositories; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    repositories: Option<Vec<serde_json::Map<String, serde_json::Value>>>,
    /// The cluster's variables for templates; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    vars: Option<serde_json::Map<String, serde_json::Value>>,
    /// Additional files in the admin bundle; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    admin_files: Option<Vec<serde_json::Map<String, serde_json::Value>>>,
    /// The subnet of the nodes' addresses; empty if each node has its own.
    subnet: String,
    /// The nodes, each with all its settings.
    nodes: Vec<serde_json::Map<String, serde_json::Value>>,
    /// Warnings; each has a `kind`.
    warnings: Vec<serde_json::Map<String, serde_json::Value>>,
}

/// A location in a recipe, or in a file that it extends.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "only its schema is used: the keys of imgbuild_recipe::Place"
)]
struct ShownPlace {
    /// The file.
    file: String,
    /// The line number, starting at 1.
    line: usize,
}

/// Step counts for one kind of step.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub(crate) struct StepsToRun {
    /// Number of steps in the plan.
    pub(crate) all: usize,
    /// Number of steps still to run.
    pub(crate) to_do: usize,
}

/// The inputs that determine a step.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Why {
    /// The step.
    pub(crate) step: String,
    /// The location of its result.
    pub(crate) state: StepState,
    /// The step as it would be built now.
    pub(crate) now: StepRecord,
}

/// The reasons why a package is installed.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct WhyPackage {
    /// The package.
    pub(crate) package: String,
    /// Its version.
    pub(crate) version: String,
    /// The board and the architecture.
    pub(crate) machine: String,
    /// The packages that depend on it or recommend it.
    pub(crate) needed_by: Vec<String>,
    /// The shortest chain of dependencies that ends with it.
    pub(crate) chain: Vec<String>,
    /// Whether the recipe names the first package of the chain. Otherwise, imgbuild adds it.
    pub(crate) from_recipe: bool,
}

/// The location of a step's result.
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

/// A recipe in which no errors were found.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Check {
    /// The recipe's name.
    pub(crate) recipe: String,
    /// The number of nodes.
    pub(crate) nodes: usize,
    /// Encrypted secrets that were not checked, because no key was given.
    pub(crate) unopened: Vec<std::path::PathBuf>,
    /// Private files that a build of the nodes needs, and this checkout lacks. A release needs none of them.
    pub(crate) absent: Vec<std::path::PathBuf>,
}
