//! The origin of a copied built-in recipe, which lets a newer imgbuild update the copy.
//!
//! `NAME.origin`, next to the recipe, has the digest of each file as imgbuild last provided it. A
//! file that still has that digest is untouched. Recipes without parts or templates have no record:
//! all of such a recipe is its owner's settings.

mod record;
mod update;

pub use record::Origin;
pub use update::{CopyUpdate, FileAction, list_warnings};
