//! The reasons why a deploy refuses a node, and the flags that overcome them.

use super::NodeChanges;
use super::facts::NodeFacts;
use crate::node::BootSelector;
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::output::node_history::MOVING_PAGE;
use imgbuild_recipe::resolved::Node;

/// In the order in which a deploy reports them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObstacleKind {
    /// No deploy can make this change.
    Impossible,
    NewAddress,
    NewSecretValue,
    RevokedAccess,
    OlderLock,
    NewPiKernel,
}

impl ObstacleKind {
    pub const fn flag(self) -> Option<&'static str> {
        match self {
            Self::Impossible | Self::NewSecretValue => None,
            Self::NewAddress => Some("--move"),
            Self::RevokedAccess => Some("--allow-revoked"),
            Self::OlderLock => Some("--allow-older-lock"),
            Self::NewPiKernel => Some("--allow-kernel-change"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub kind: ObstacleKind,
    pub finding: String,
    /// It has `NAME` for the recipe.
    pub remedy: String,
    failure: Failure,
}

impl Obstacle {
    pub(super) fn new(kind: ObstacleKind, error: &AnyError) -> Self {
        let class = error.class();
        Self {
            kind,
            finding: error.to_string(),
            remedy: class.hint.unwrap_or_default(),
            failure: class.failure,
        }
    }

    pub(super) fn impossible(error: &AnyError) -> Self {
        Self::new(ObstacleKind::Impossible, error)
    }

    pub(super) fn to_error(&self) -> AnyError {
        self.failure.error(self.finding.clone()).hint(&self.remedy)
    }

    pub(super) fn find_new_address(old: NodeFacts<'_>, node: &Node) -> Option<Self> {
        let address = old.address.filter(|address| *address != node.address)?;
        Some(Self {
            kind: ObstacleKind::NewAddress,
            finding: format!("{} moves from {address} to {}", node.name, node.address),
            remedy: format!("run `imgbuild deploy NAME --move`, and see {MOVING_PAGE}"),
            failure: Failure::Cluster,
        })
    }

    pub(super) fn find_new_pi_kernel(
        old: NodeFacts<'_>,
        node: &Node,
        changes: &NodeChanges,
    ) -> Option<Self> {
        (changes.other_kernel && old.state.loader == BootSelector::Firmware).then(|| Self {
            kind: ObstacleKind::NewPiKernel,
            finding: format!(
                "{} would boot a new kernel, and a Raspberry Pi cannot roll back from a kernel that hangs early in boot",
                node.name
            ),
            remedy: "pass --allow-kernel-change to accept that. One node is changed at a time; if the first does not \
                     come back, you can repair its card in a minute: see \"Another kernel\" in docs/cards.md"
                .to_owned(),
            failure: Failure::Cluster,
        })
    }
}
