//! The recipe: as written by people, and as resolved for the builder.
//!
//! A recipe is a TOML file. [`RECIPE`] declares which keys it may have, what they look like, mean
//! and default to (see [`language`]); everything else follows from there:
//! - [`load()`] reads a text and returns a [`Recipe`] in which everything is settled and
//!   checked ([`resolved`], made of the types in [`values`]), or [`RecipeErrors`] with *every*
//!   mistake, each underlined and with a hint (render it with miette);
//! - [`schema()`] is its JSON Schema, [`reference()`] its documentation.
//!
//! [`content`] tells what the programs that read a node's files would reject in them.
//! [`etcd_options`] are the options of etcd itself that `[etcd.options]` may set.
//!
//! [`find()`] and [`list()`] look for recipes by name: files, `recipes/`, [`builtin`]s.
//! [`draft`] writes new ones, [`complete()`] what holds in one with every default.
//! [`LockInputs`] is the part of a recipe that its lock depends on, [`LockedDefaults`] what the lock
//! decides where the recipe is silent.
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
//! assert_eq!(recipe.nodes[0].https(2379), "https://192.168.1.20:2379");
//! assert_eq!(recipe.nodes[0].member().unwrap().tuning.heartbeat_ms, 500);
//! # Ok::<(), imgbuild_recipe::RecipeErrors>(())
//! ```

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
mod node_mistake;
pub mod resolved;
pub mod values;
mod write;

pub use error::{Mistake, RecipeErrors, RelatedLocation};
pub use extend::source_files::SourceLocation;
pub use find::relations::bases;
pub use find::source::{RecipeOrigin, RecipeSource};
pub use find::{FindRecipeError, builtin, doubt, find, foreign, list, same_cluster};
pub use keys::RECIPE;
pub use language::schema::{reference, schema};
pub use load::{LoadedRecipe, load};
pub use lock::defaults::LockedDefaults;
pub use lock::inputs::{InputDifference, LockInputs};
pub use node_mistake::NodeMistake;
pub use resolved::Recipe;
pub use write::complete::complete;
pub use write::draft;
pub use write::edit::{EditError, with_etcd_version};
pub use write::mask::{masked_text, without_credentials};
pub use write::print::KeyLocations;
pub use write::public::{is_public_recipe, public_recipe};
