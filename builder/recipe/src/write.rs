//! Recipes as text: new ones, changed ones, and all defaults written out.

pub(crate) mod complete;
pub mod draft;
pub(crate) mod edit;
pub(crate) mod mask;
pub(crate) mod print;
pub(crate) mod public;
