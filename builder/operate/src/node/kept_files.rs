//! Reports the files of the image that a node did not update, because it has changed them.

use crate::node::NodeState;

pub(crate) const REMEDY: &str = "on the node, `/usr/lib/imgbuild/sync-state reset PATH` restores \
    the image's version at the next boot, and `keep PATH` accepts the node's";

/// Describes the files that a node did not update, if there are any.
pub(crate) fn describe(name: &str, state: &NodeState) -> Option<String> {
    const LISTED: usize = 10;
    let mut paths: Vec<String> = state.kept.iter().take(LISTED).cloned().collect();
    if state.kept.len() > LISTED {
        let more = state.kept.len() - LISTED;
        paths.push(format!("and {more} more in its journal"));
    }
    (!paths.is_empty()).then(|| {
        let paths = paths.join(", ");
        format!("files that were changed on {name} are not updated from the image: {paths}")
    })
}
