//! The numbers of users and groups in a lock.
//!
//! Files in /var outlive the system that wrote them, so an account must keep its number, and the
//! number of a removed account must not go to a different one.

use imgbuild_base::{AccountIds, IdTable, NodeName};
use imgbuild_recipe::Recipe;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// The numbers that are allocated at installation. All others are fixed (Debian Policy 9.2.2).
const DYNAMIC: Range<u32> = 100..60_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockedIds {
    /// The accounts of base layers. Empty in older locks.
    #[serde(default, skip_serializing_if = "PinnedIds::is_empty")]
    pub packages: PinnedIds,
    /// The accounts of node layers. Releases do not publish them.
    #[serde(default, skip_serializing_if = "PinnedIds::is_empty")]
    pub recipe: PinnedIds,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinnedIds {
    #[serde(default, skip_serializing_if = "IdTable::is_empty")]
    users: IdTable,
    #[serde(default, skip_serializing_if = "IdTable::is_empty")]
    groups: IdTable,
    /// The exceptions of nodes that got different numbers before these were pinned.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    node: BTreeMap<String, AccountIds>,
}

impl LockedIds {
    pub(super) fn is_empty(&self) -> bool {
        self.packages.is_empty() && self.recipe.is_empty()
    }

    /// Gives the recipe's accounts their pinned numbers.
    pub(crate) fn apply(&self, recipe: &mut Recipe) {
        for node in &mut recipe.nodes {
            let packages = self.packages.for_node(&node.name);
            node.system
                .pin_ids(packages.overlaid(&self.recipe.for_node(&node.name)));
        }
    }

    /// Pins the numbers of the recipe's `[[user]]` sections.
    pub(crate) fn pin_users(&mut self, recipe: &Recipe) {
        let mut recipe = recipe.clone();
        self.apply(&mut recipe);
        let found = recipe.nodes.iter().map(|node| {
            let accounts = node.system.accounts.iter();
            let users: IdTable = accounts
                .map(|one| (one.name.to_string(), one.uid))
                .collect();
            let groups = users.clone();
            (node.name.clone(), AccountIds { users, groups })
        });
        self.recipe.pin_accounts(&recipe, &found.collect());
    }
}

impl PinnedIds {
    pub(crate) fn is_empty(&self) -> bool {
        self.users.is_empty() && self.groups.is_empty() && self.node.is_empty()
    }

    pub(crate) fn for_node(&self, node: &NodeName) -> AccountIds {
        let common = AccountIds {
            users: self.users.clone(),
            groups: self.groups.clone(),
        };
        match self.node.get(node.as_str()) {
            Some(own) => common.overlaid(own),
            None => common,
        }
    }

    /// Pins the accounts that were `found` on some of the recipe's nodes. The other nodes get the
    /// same numbers, unless they already use the name or the number.
    pub(crate) fn pin_accounts(&mut self, recipe: &Recipe, found: &BTreeMap<NodeName, AccountIds>) {
        let nodes = recipe.nodes.iter().map(|node| &node.name);
        self.pin_accounts_for(nodes, found);
    }

    fn pin_accounts_for<'n>(
        &mut self,
        nodes: impl Iterator<Item = &'n NodeName>,
        found: &BTreeMap<NodeName, AccountIds>,
    ) {
        let all: Vec<(&NodeName, AccountIds)> = nodes
            .map(|node| {
                let found = found.get(node).cloned().unwrap_or_default();
                let found = found.filter(|_, id| DYNAMIC.contains(&id));
                (node, self.for_node(node).overlaid(&found))
            })
            .collect();
        let common = all.iter().fold(AccountIds::default(), |common, (_, own)| {
            own.overlaid(&common)
        });
        self.node = all
            .iter()
            .map(|(node, own)| (node.to_string(), own.difference(&common)))
            .filter(|(_, own)| !own.is_empty())
            .collect();
        (self.users, self.groups) = (common.users, common.groups);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_keep_their_own_numbers_and_share_the_rest() {
        let nodes: [NodeName; 2] = ["a", "b"].map(|name| name.parse().unwrap());
        let users = |text: &str| AccountIds {
            users: IdTable::parse(text.replace(' ', "\n").replace('=', ":x:").as_bytes()),
            groups: IdTable::default(),
        };
        let mut pinned = PinnedIds::default();
        let mut record = |node: usize, text| {
            pinned.pin_accounts_for(nodes.iter(), &[(nodes[node].clone(), users(text))].into());
            pinned.clone()
        };
        record(0, "root=0 sshd=996");
        record(1, "dbus=996 sshd=995");
        let all = record(1, "postgres=101");
        assert_eq!(all.for_node(&nodes[0]), users("sshd=996 postgres=101"));
        assert_eq!(
            all.for_node(&nodes[1]),
            users("dbus=996 sshd=995 postgres=101")
        );
        assert!(record(0, "dbus=996 sshd=995").node.is_empty());
    }
}
