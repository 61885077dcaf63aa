//! Shows and pauses the nodes' automatic updates.
//!
//! The nodes coordinate through keys in the cluster, which `overlays/updates/update` describes.

use crate::api::addresses::MemberAddress;
use crate::api::{ApiError, Endpoint, EtcdClient};
use crate::maintenance_lock::{self, try_each_member};
use imgbuild_base::Epoch;
use std::collections::BTreeMap;

const PREFIX: &str = "imgbuild/updates/";
const HOLD: &str = "imgbuild/updates/hold";
const BAD: &str = "imgbuild/updates/bad/";

/// The state of a cluster's automatic updates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpdateStatus {
    /// The reason why updates are paused, if they are.
    pub held: Option<String>,
    /// The holder of the maintenance lock, if any.
    pub turn: Option<String>,
    /// Releases that were rolled back, with the node that rolled each back.
    pub bad: BTreeMap<String, String>,
    /// The last action of each node.
    pub nodes: BTreeMap<String, UpdateReport>,
}

/// A node's last status message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateReport {
    /// According to the node's clock.
    pub at: Epoch,
    pub what: String,
}

impl UpdateReport {
    /// Returns why the node has installed nothing, unless the owner has asked for that.
    pub(crate) fn refusal(&self) -> Option<&str> {
        let reason = self.what.strip_prefix("no update: ")?;
        (!reason.starts_with("updates are paused")).then_some(reason)
    }

    /// Whether the node runs the first update script, which cannot read current
    /// releases and does not suggest a fix.
    pub fn needs_deploy(&self) -> bool {
        self.what
            .starts_with("no update: the release has none for ")
    }
}

/// Reads the state of automatic updates from the cluster.
pub fn status(client: &EtcdClient, addresses: &[MemberAddress]) -> Result<UpdateStatus, ApiError> {
    try_each_member(addresses, |at| read_status(client, at))
}

pub(crate) fn read_status(client: &EtcdClient, at: &Endpoint) -> Result<UpdateStatus, ApiError> {
    client.get_prefix(at, PREFIX).map(parse_status)
}

fn parse_status(values: BTreeMap<String, String>) -> UpdateStatus {
    let mut updates = UpdateStatus::default();
    for (key, value) in values {
        match key.split_once('/') {
            Some(("bad", release)) => {
                updates.bad.insert(release.to_owned(), value);
            }
            Some(("node", node)) => {
                let (at, what) = value.split_once(' ').unwrap_or(("", &value));
                let at = at.parse::<u64>().ok().map(Epoch::try_from);
                let told = UpdateReport {
                    at: at.and_then(Result::ok).unwrap_or(Epoch::ZERO),
                    what: what.to_owned(),
                };
                updates.nodes.insert(node.to_owned(), told);
            }
            None if key == "hold" => updates.held = Some(value),
            None if maintenance_lock::KEY.strip_prefix(PREFIX) == Some(&key) => {
                updates.turn = Some(value)
            }
            _ => {}
        }
    }
    updates
}

/// Pauses updates until [`resume`] is called. A node that is already rebooting continues.
pub fn pause(client: &EtcdClient, addresses: &[MemberAddress], why: &str) -> Result<(), ApiError> {
    try_each_member(addresses, |at| client.put(at, HOLD, why))
}

/// Keeps all nodes from installing a release that `node` no longer runs.
pub(crate) fn block_release(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    release: &str,
    node: &str,
) -> Result<(), ApiError> {
    try_each_member(addresses, |at| {
        client.put(at, &format!("{BAD}{release}"), node)
    })
}

/// Resumes updates, and allows releases that were rolled back to be tried again.
pub fn resume(client: &EtcdClient, addresses: &[MemberAddress]) -> Result<(), ApiError> {
    try_each_member(addresses, |at| client.delete_prefix(at, HOLD))?;
    try_each_member(addresses, |at| client.delete_prefix(at, BAD))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_update_keys() {
        let message = [
            ("hold", "holidays"),
            ("turn", "e1"),
            ("bad/0123", "e2"),
            ("node/e1", "1700000000 restarts with release 4567"),
            ("node/e2", "strange"),
            ("newer/x", "y"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
        let updates = parse_status(message.into());
        assert_eq!(updates.held.as_deref(), Some("holidays"));
        assert_eq!(updates.turn.as_deref(), Some("e1"));
        assert_eq!(updates.bad["0123"], "e2");
        assert_eq!(updates.nodes["e1"].at.seconds(), 1_700_000_000);
        assert_eq!(updates.nodes["e1"].what, "restarts with release 4567");
        assert_eq!(updates.nodes.len(), 2);
    }
}
