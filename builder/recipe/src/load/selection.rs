//! Reads the key `nodes`, which limits a section to some of the nodes.

use crate::checker::{Key, Located, Optional, Reported, Table, error_at};
use crate::error::closest_match;
use crate::keys;
use imgbuild_base::NodeName;

/// The nodes that a section applies to.
#[derive(Clone, Debug)]
pub(super) enum NodeSelection {
    All,
    Only(Vec<NodeName>),
}

/// Returns the names of the recipe's nodes, or `None` if one is invalid.
pub(super) fn node_names(root: &Table<'_>) -> Option<Vec<NodeName>> {
    let tables = root.sections(&keys::NODE).ok()?;
    let name = |table: &Table<'_>| Some(table.get(&keys::node::NAME).ok()?.value);
    tables.iter().map(name).collect()
}

impl NodeSelection {
    /// Reads `key`, and checks its names against the `known` nodes, if given.
    pub(super) fn read(
        table: &Table<'_>,
        key: &'static Key<Vec<Located<NodeName>>, Optional>,
        known: Option<&[NodeName]>,
    ) -> Result<Self, Reported> {
        let Some(names) = table.get_optional(key)? else {
            return Ok(Self::All);
        };
        let path = table.key_path(key);
        if names.value.is_empty() {
            return Err(table.checker().report(
                error_at(names.span, format!("`{path}` is empty"))
                    .label("expected at least one node")
                    .help("remove it to select all nodes"),
            ));
        }
        let check = |name: Located<NodeName>| {
            let Some(known) = known.filter(|known| !known.contains(&name.value)) else {
                return Ok(name.value);
            };
            let known: Vec<&str> = known.iter().map(NodeName::as_str).collect();
            let help = match closest_match(name.value.as_str(), known.iter().copied()) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => format!("the nodes are {}", known.join(", ")),
            };
            let message = format!("`{path}`: there is no node {}", name.value);
            let error = error_at(name.span, message).label("unknown node");
            Err(table.checker().report(error.help(help)))
        };
        let names: Vec<_> = names.value.into_iter().map(check).collect();
        names.into_iter().collect::<Result<_, _>>().map(Self::Only)
    }

    pub(super) fn contains(&self, node: &NodeName) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.contains(node),
        }
    }

    pub(super) fn overlaps(&self, other: &Self) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(|name| other.contains(name)),
        }
    }
}

/// Returns the items that apply to `node`.
pub(super) fn select_for_node<T: Clone>(items: &[(T, NodeSelection)], node: &NodeName) -> Vec<T> {
    items
        .iter()
        .filter(|(_, nodes)| nodes.contains(node))
        .map(|(item, _)| item.clone())
        .collect()
}
