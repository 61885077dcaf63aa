//! The form of advice, and the context that it depends on.

use crate::node::NodeReplies;
use imgbuild_base::Epoch;
use imgbuild_engine::project::upkeep::MaintenanceHints;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Something is broken, or will break within days.
    Now,
    /// The cluster still works, but needs attention.
    Soon,
}

/// A problem and its remedy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Advice {
    pub urgency: Urgency,
    pub finding: String,
    pub remedy: String,
}

/// Context for assessing a cluster.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedCluster<'a> {
    /// The state of each node that can be queried, or the reason why it does not respond.
    pub nodes: &'a NodeReplies,
    /// The recipe's name as given on the command line.
    pub recipe: &'a str,
    pub upkeep: &'a MaintenanceHints,
    /// When the certificate expires with which the members were queried.
    pub administrator_until: Option<Epoch>,
    pub now: Epoch,
    /// The recipe's subnet, if this machine has no address in it.
    pub foreign_subnet: Option<&'a str>,
    /// Whether nodes are silent because they do not have the recipe's addresses yet.
    pub is_moving: bool,
}

impl ExpectedCluster<'_> {
    /// Fills the recipe into an instruction from [`MaintenanceHints`].
    pub(super) fn fill_recipe_name(&self, instruction: &str) -> String {
        instruction.replace("NAME", self.recipe)
    }
}
