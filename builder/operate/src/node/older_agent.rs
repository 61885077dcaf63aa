//! Maps an agent's protocol version to the actions that it supports. A fact that an agent does not report is `None`
//! or empty in its [`NodeState`].
//!
//! A node from before [`OLDEST_SERVED`] answers `status`, and accepts one change: a whole deploy with a reboot. Every agent has
//! the actions that this needs. For the other requests on the way, this module stands in.

use super::{LayerEntries, NodeError, NodeProblem, NodeState, ProblemKind, RemoteNode, state};

/// The oldest version whose nodes take every command. Older ones need a deploy first.
const OLDEST_SERVED: u32 = 9;

impl NodeState {
    pub const fn is_outdated(&self) -> bool {
        self.protocol < OLDEST_SERVED
    }

    /// Whether the agent can tell that its own etcd is down.
    pub(crate) const fn judges_etcd(&self) -> bool {
        self.protocol >= 1
    }

    /// Whether the agent can carry files in RAM over a reboot.
    pub(crate) const fn can_carry(&self) -> bool {
        self.protocol >= 10
    }

    /// Whether the agent keeps a list of etcd's users that replaces the system's.
    pub(super) const fn stores_users(&self) -> bool {
        self.protocol >= 11
    }
}

impl RemoteNode<'_> {
    /// Fails with the advice to deploy first if `state` is that of an older agent.
    pub(crate) fn require_current(&self, state: &NodeState) -> Result<(), NodeError> {
        if state.is_outdated() {
            return Err(NodeError::Outdated(self.name.to_owned()));
        }
        Ok(())
    }

    /// Answers a request that the agent does not know, if a deploy or `status` can do without it.
    pub(super) fn stand_in(&self, request: &str) -> Result<String, NodeError> {
        match request {
            "generations" => self.request("health"),
            "problems" => self.collect_problems(),
            "before-restart"
            | "before-restart skip"
            | "carry"
            | "data-in-ram"
            | "finish"
            | "forbid-fallback"
            | "hold" => Ok(String::new()),
            _ => Err(NodeError::Outdated(self.name.to_owned())),
        }
    }

    /// These agents report their failed units, and at most the first other problem.
    fn collect_problems(&self) -> Result<String, NodeError> {
        let failed = self.boot_state()?.failed;
        let ignored: String = failed.iter().map(|unit| format!("{unit}\n")).collect();
        let first = match self.send_input("well", &mut ignored.as_bytes(), None) {
            Err(NodeError::Outdated(_)) => None,
            answer => match answer?.trim() {
                "well" => None,
                why => Some(match why.strip_prefix("check failed: ") {
                    Some(check) => NodeProblem::new(ProblemKind::Check, check),
                    None => NodeProblem::new(ProblemKind::Unchecked, why),
                }),
            },
        };
        let units = failed.into_iter();
        let units = units.map(|unit| NodeProblem::new(ProblemKind::FailedUnit, unit));
        Ok(NodeProblem::format_list(&Vec::from_iter(
            units.chain(first),
        )))
    }

    /// Lists a node layer without owners and modes. That is enough for a deploy's checks.
    pub(super) fn sum_layer(&self, layer: &str) -> Result<LayerEntries, NodeError> {
        let sums = state::parse_checksums(&self.request(&format!("sums {layer}"))?);
        Ok(LayerEntries::from_checksums(sums))
    }

    /// Removes the remains of interrupted uploads, which would look like a lack of space for ever. Every
    /// agent does that before an upload, and this one stores nothing, because it has no valid digest.
    pub(crate) fn remove_leftovers(&self) -> Result<(), NodeError> {
        match self.request("put store/nothing -") {
            Err(NodeError::Refused { .. }) => Ok(()),
            answer => answer.map(drop),
        }
    }
}
