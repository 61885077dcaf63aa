//! The nodes that a rollout has finished, and those that it has put off.

use crate::node::NodeProblem;
use imgbuild_base::{AnyError, Events};
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ChangedNode {
    pub(crate) node: String,
    pub(crate) generation: u32,
    pub(crate) took: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct RolloutProgress {
    pub(crate) done: Vec<ChangedNode>,
    pub(super) postponed: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RolloutOutcome {
    Finished,
    /// A node has rolled back, and comes last when the remaining ones are planned again.
    Postponed,
}

impl RolloutProgress {
    /// Returns the error of a node, unless one of the `rest` fails the same checks and has not been
    /// tried yet. A repair of a fault on all nodes may work only in one order: a replica is not
    /// healthy until its primary is.
    pub(super) fn postpone_or_fail<'a>(
        &mut self,
        node: &str,
        unrepaired: &[NodeProblem],
        mut rest: impl Iterator<Item = (&'a str, &'a [NodeProblem])>,
        error: AnyError,
        events: &Events,
    ) -> Result<RolloutOutcome, AnyError> {
        let is_untried = |name: &str| !self.postponed.iter().any(|it| it == name);
        let is_candidate = |(name, problems): (&str, &[NodeProblem])| {
            is_untried(name) && unrepaired.iter().all(|check| check.is_among(problems))
        };
        if unrepaired.is_empty() || !is_untried(node) || !rest.any(is_candidate) {
            return Err(error);
        }
        events.warn(format!(
            "{error}\nOther nodes fail this check too, and may have to be repaired first: trying {node} \
             again after them"
        ));
        self.postponed.push(node.to_owned());
        Ok(RolloutOutcome::Postponed)
    }
}
