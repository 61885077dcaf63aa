//! The lists of etcd's users on a node, as `agent.d/users` reports and stores them.

use super::{EntryContent, NodeError, NodeState, RemoteNode};
use imgbuild_base::{Digest, TreePath};
use imgbuild_cluster::ETCD_USERS;
use imgbuild_formats::boot_partition::NODE_LAYER_PREFIX;
use zeroize::Zeroizing;

/// Users and roles, in the format of `overlays/etcd/users`.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct UserList {
    pub(crate) digest: Digest,
    /// It may have passwords. Older agents do not send it.
    pub(crate) text: Option<Zeroizing<String>>,
}

/// A list, with the node's Unix time at which it became the cluster's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DatedList {
    pub(crate) time: u64,
    pub(crate) digest: Digest,
}

#[derive(Clone, Default)]
pub(crate) struct NodeUsers {
    /// The list in the running system.
    pub(crate) own: Option<UserList>,
    /// The cluster's list, which replaces `own`, and its time. An empty one has the node apply nothing.
    pub(crate) stored: Option<(u64, UserList)>,
    /// The list that was last applied to the node's data.
    pub(crate) applied: Option<DatedList>,
    /// Whether the node applies its own list, whatever it is given.
    pub(crate) is_too_old: bool,
    pub(crate) has_data: bool,
    /// Whether its own list came with a deploy that has succeeded, and not with its disk.
    pub(crate) is_deployed: bool,
}

impl UserList {
    pub(crate) fn new(text: String) -> Self {
        Self {
            digest: Digest::of(text.as_bytes()),
            text: Some(text.into()),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.text.as_ref().is_some_and(|text| text.is_empty())
    }
}

impl NodeUsers {
    fn parse(reply: &str) -> Self {
        let (mut users, mut stored_at) = (Self::default(), None);
        let (mut own, mut stored) = (String::new(), String::new());
        for line in reply.split_inclusive('\n') {
            match line.split_once([' ', '\n']).unwrap_or_default() {
                ("own", text) => own += text,
                ("stored", text) => stored += text,
                ("stored-at", time) => stored_at = time.trim().parse().ok(),
                // A damaged mark counts as none, as it does for the node.
                ("applied", mark) => users.applied = parse_mark(mark),
                ("has-data", _) => users.has_data = true,
                ("older-script", _) => users.is_too_old = true,
                _ => {}
            }
        }
        users.own = (!own.is_empty()).then(|| UserList::new(own));
        users.stored = stored_at.map(|time| (time, UserList::new(stored)));
        users
    }
}

fn parse_mark(text: &str) -> Option<DatedList> {
    let (time, digest) = text.trim().split_once(' ')?;
    Some(DatedList {
        time: time.parse().ok()?,
        digest: digest.parse().ok()?,
    })
}

/// An automatic update keeps the node layer, but not the deploy's ID.
fn runs_deployed_layer(state: &NodeState) -> bool {
    let Some(running) = state.generations.get(&state.running) else {
        return false;
    };
    let (_, node_layers) = running.split_shared();
    let factory = format!("/{NODE_LAYER_PREFIX}");
    let has_later_layer = node_layers
        .first()
        .is_some_and(|(.., path)| !path.contains(&factory));
    running.state.is_confirmed()
        && (running.deploy.is_some() || running.release.is_some() && has_later_layer)
}

impl RemoteNode<'_> {
    pub(crate) fn read_users(&self, data_dir: &TreePath) -> Result<NodeUsers, NodeError> {
        let state = self.generations()?;
        let users = if state.stores_users() {
            NodeUsers::parse(&Zeroizing::new(self.request(&format!("users {data_dir}"))?))
        } else {
            self.infer_users(&state)?
        };
        Ok(NodeUsers {
            is_deployed: runs_deployed_layer(&state),
            ..users
        })
    }

    /// Assumes that an older node has applied its list, long ago.
    fn infer_users(&self, state: &NodeState) -> Result<NodeUsers, NodeError> {
        let entries = self.running_layer_entries(state)?;
        let digest = match entries.paths.get(ETCD_USERS).map(|entry| &entry.content) {
            Some(EntryContent::File(digest)) => digest.parse().ok(),
            _ => None,
        };
        Ok(NodeUsers {
            own: digest.map(|digest| UserList { digest, text: None }),
            applied: digest.map(|digest| DatedList { time: 0, digest }),
            is_too_old: true,
            ..NodeUsers::default()
        })
    }

    /// Replaces the node's own list with `list`, or with an empty one if its text is unknown. `applied` is the
    /// list that its next data has already.
    pub(crate) fn store_users(
        &self,
        users: &NodeUsers,
        list: Option<&UserList>,
        applied: Option<Digest>,
    ) -> Result<(), NodeError> {
        let text = list.and_then(|list| list.text.as_ref());
        let mut text = text.map_or(&[][..], |text| text.as_bytes());
        let own = users.own.as_ref();
        let name = own.map_or_else(|| "none".to_owned(), |own| own.digest.to_string());
        let applied = applied.map(|digest| format!(" {digest}"));
        let applied = applied.unwrap_or_default();
        let words = format!("store-users {name} {}{applied}", Digest::of(text));
        self.send_input(&words, &mut text, None).map(drop)
    }

    /// Returns the node to its own list.
    pub(crate) fn forget_users(&self) -> Result<(), NodeError> {
        self.request("forget-users").map(drop)
    }
}
