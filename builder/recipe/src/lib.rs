//! Parses and validates recipes, and resolves them for the builder.
//!
//! A recipe is a TOML file. [`RECIPE`] declares its keys with their types, meanings and defaults
//! (see [`language`]). Everything else is derived from that declaration:
//! - [`load()`] parses a text and returns either a fully resolved and validated [`Recipe`] (see
//!   [`resolved`], built from the types in [`values`]), or [`RecipeErrors`] with *every* error,
//!   each with a span and a hint (render it with miette);
//! - [`schema()`] generates the JSON Schema and [`reference()`] the documentation.
//!
//! [`content`] detects content in a node's files that the programs reading them would reject.
//! [`etcd_options`] lists the native etcd options that `[etcd.options]` may set.
//!
//! [`find()`] and [`list()`] look up recipes by name among files, `recipes/` and the [`builtin`]s.
//! [`draft`] writes new recipes, and [`complete()`] prints a recipe with all defaults filled in.
//! [`LockInputs`] is the part of a recipe that its lock depends on, and [`LockedDefaults`] holds
//! the values that the lock pins for omitted keys.
//!
//! ```
//! let recipe = imgbuild_recipe::load(
//!     r#"
//!     [cluster]
//!     name = "home"
//!     [image]
//!     board = "raspberry-pi"
//!     [network]
//!     subnet = "192.168.1.0/24"
//!     [[node]]
//!     name = "controller-0"
//!     address = "192.168.1.20"
//!     "#,
//!     "home.toml",
//! )?;
//! assert_eq!(recipe.nodes[0].https_url(2379), "https://192.168.1.20:2379");
//! assert_eq!(recipe.nodes[0].member().unwrap().tuning.heartbeat_ms, 500);
//! # Ok::<(), imgbuild_recipe::RecipeErrors>(())
//! ```

mod artifact_mistake;
mod checker;
pub mod content;
mod error;
pub mod etcd_options;
mod extend;
pub mod find;
mod keys;
pub mod language;
mod load;
mod lock;
mod mask;
mod node_mistake;
mod print;
mod reference;
pub mod resolved;
mod schema;
mod source_files;
mod unlocked_line;
pub mod values;
mod write;

pub use artifact_mistake::ArtifactProblem;
pub use error::{RecipeError, RecipeErrors, RelatedLocation, closest_match};
pub use find::relations::{find_base_files, list_references};
pub use find::source::{RecipeOrigin, RecipeSource};
pub use find::{
    FindRecipeError, ambiguity_warning, builtin, duplicate_cluster_warnings, find, foreign, list,
};
pub use keys::RECIPE;
pub use load::{
    LoadedRecipe, UNRENDERED_SECRET_HELP, can_persist, find_expressions, find_secret_tag, load,
    load_with_lock, managed_path,
};
pub use lock::defaults::{DefaultValue, EDITION_KEY, LockedDefaults, PinnedDefaults};
pub use lock::inputs::{InputDifference, LockInputs};
pub use lock::reading::{LOCK_VERSION, ReadLockError, read_lock};
pub use mask::masked_text;
pub use node_mistake::NodeFileError;
pub use print::KeyLocations;
pub use reference::{etcd_options_reference, reference};
pub use resolved::Recipe;
pub use schema::schema;
pub use source_files::SourceLocation;
pub use unlocked_line::UnlockedLine;
pub use write::complete::complete;
pub use write::edit::{EditError, keep_debian_etcd, with_etcd_version};
pub use write::public::{is_public_recipe, public_recipe};
pub use write::{adapt, draft};
