//! Writes recipe text: new drafts, edits, and recipes with all defaults filled in.

pub mod adapt;
pub(crate) mod complete;
pub mod draft;
pub(crate) mod edit;
pub(crate) mod public;
