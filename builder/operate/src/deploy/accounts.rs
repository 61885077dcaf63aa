//! Compares the numbers of a node's users and groups with those of a new system.

use crate::node::NodeState;
use imgbuild_base::{AccountIds, AnyError, Failure};
use imgbuild_engine::images::layer_contents;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::resources::Resources;

/// Refuses a system in which an account has a different number.
pub(super) fn check(system: &NodeSystem, state: &NodeState) -> Result<(), AnyError> {
    let users = state.users.iter().filter_map(|(name, old)| {
        let new = system.users.get(name).filter(|new| *new != old)?;
        Some(format!(
            "the user {name} has UID {old}, but would get {new}"
        ))
    });
    let groups = state.groups.iter().filter_map(|(name, old)| {
        let new = system.groups.get(name).filter(|new| new != old)?;
        Some(format!(
            "the group {name} has GID {old}, but would get {new}"
        ))
    });
    let changes: Vec<String> = users.chain(groups).collect();
    if changes.is_empty() {
        return Ok(());
    }
    let error = Failure::Other.error(format!(
        "files in /var on {} would change ownership:\n  {}",
        system.node,
        changes.join("\n  ")
    ));
    Err(error.hint(
        "run `imgbuild deploy NAME --keep-ids` to pin the nodes' UIDs and GIDs in the lock. An ID that \
         the recipe sets, such as a `uid`, must be changed there",
    ))
}

/// Adds the groups that an older agent does not report, if the store has the node's base layer.
pub(super) fn add_groups(state: &mut NodeState, resources: &Resources) {
    if !state.groups.is_empty() {
        return;
    }
    let tree = (state.generations.get(&state.running))
        .and_then(|running| running.shared_layers().first().copied())
        .and_then(|digest| layer_contents::read_from_store(resources, digest))
        .and_then(|layer| layer_contents::read_files(&layer, |path| path.as_str() == "etc/group"));
    if let Some(tree) = tree {
        let groups = AccountIds::of(&tree).groups;
        state.groups = groups
            .iter()
            .map(|(name, id)| (name.to_owned(), id))
            .collect();
    }
}
