//! The planner's input.

use super::local::LocalContent;
use crate::lock::Lock;
use imgbuild_base::Epoch;
use imgbuild_cluster::RecipeFiles;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ImageFormat, Node};
use imgbuild_store::RootOwner;
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug)]
pub struct PlanInput<'a> {
    pub recipe: &'a Recipe,
    pub lock: &'a Lock,
    /// The timestamp used as the current time.
    pub epoch: Epoch,
    /// Timestamp of all files in shared results, if the environment sets one.
    pub shared: Option<Epoch>,
    pub nodes: &'a [&'a Node],
    /// Output formats to write for each node.
    pub formats: &'a BTreeSet<ImageFormat>,
    /// Local files referenced by the recipe.
    pub sources: &'a RecipeFiles,
    pub local: &'a LocalContent,
    /// Owner of the store root that keeps the results.
    pub owner: &'a RootOwner,
}
