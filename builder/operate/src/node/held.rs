//! Per-node locks that keep other runs of imgbuild away during a change. Each is an open ssh
//! connection, so it is released even if the process is killed.

use std::collections::BTreeMap;
use std::process::{Child, ChildStdin};
use std::sync::{Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// The node locks that this process holds, by node name.
#[derive(Debug)]
pub(super) struct HeldLocks {
    name: String,
    nodes: Mutex<BTreeMap<String, LockConnection>>,
}

/// An ssh connection that holds a node's lock until its stdin is closed.
#[derive(Debug)]
pub(super) struct LockConnection {
    input: Option<ChildStdin>,
    ssh: Child,
}

impl LockConnection {
    pub(super) fn new(mut ssh: Child) -> Self {
        Self {
            input: ssh.stdin.take(),
            ssh,
        }
    }
}

impl Drop for LockConnection {
    fn drop(&mut self) {
        self.input = None;
        // The node may be rebooting and never close the connection.
        let _ = self.ssh.kill();
        let _ = self.ssh.wait();
    }
}

impl Default for HeldLocks {
    fn default() -> Self {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |since| since.as_nanos());
        Self {
            name: format!("{}-{now}", std::process::id()),
            nodes: Mutex::default(),
        }
    }
}

impl HeldLocks {
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn add(&self, node: &str, holding: LockConnection) {
        self.with_nodes(|nodes| nodes.insert(node.to_owned(), holding));
    }

    /// Releases a node's lock.
    pub(super) fn release(&self, node: &str) {
        self.with_nodes(|nodes| nodes.remove(node));
    }

    /// Whether the connection that holds a node is still open, as far as this machine can tell.
    pub(super) fn is_connected(&self, node: &str) -> bool {
        self.with_nodes(|nodes| {
            let holding = nodes.get_mut(node);
            holding.is_some_and(|holding| matches!(holding.ssh.try_wait(), Ok(None)))
        })
    }

    pub(super) fn contains(&self, node: &str) -> bool {
        self.with_nodes(|nodes| nodes.contains_key(node))
    }

    fn with_nodes<T>(&self, act: impl FnOnce(&mut BTreeMap<String, LockConnection>) -> T) -> T {
        act(&mut self.nodes.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
