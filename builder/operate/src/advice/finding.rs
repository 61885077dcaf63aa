//! The form of advice, and the context that it depends on.

use super::cure::Cure;
use crate::node::NodeReplies;
use imgbuild_base::Epoch;
use imgbuild_engine::project::upkeep::MaintenanceHints;
use imgbuild_pki::Validity;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// Something is broken, or will break within days.
    Now(Cure),
    /// The cluster still works, but needs attention.
    Soon,
}

/// A problem and its remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    pub urgency: Urgency,
    pub finding: String,
    /// May have alternatives and conditions, unlike the cure.
    pub remedy: String,
}

impl Advice {
    pub const fn cure(&self) -> Option<&Cure> {
        match &self.urgency {
            Urgency::Now(cure) => Some(cure),
            Urgency::Soon => None,
        }
    }

    pub const fn is_urgent(&self) -> bool {
        self.cure().is_some()
    }
}

/// Returns the step to take next, or `None` if the cluster is healthy.
pub fn choose_cure(advice: &[Advice]) -> Option<&Cure> {
    let cures = advice.iter().filter_map(Advice::cure);
    cures.min_by_key(|cure| cure.order)
}

/// Context for assessing a cluster.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedCluster<'a> {
    /// The state of each node that can be queried, or the reason why it does not respond.
    pub nodes: &'a NodeReplies,
    /// The recipe's name as given on the command line.
    pub recipe: &'a str,
    pub upkeep: &'a MaintenanceHints,
    /// The validity of the certificate with which the members were queried.
    pub administrator: Option<Validity>,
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
