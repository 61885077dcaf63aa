//! The age of the packages that nodes run.

use super::finding::{Advice, ExpectedCluster, Urgency};
use imgbuild_base::Epoch;
use imgbuild_engine::lock::Lock;
use imgbuild_engine::project::upkeep::describe_old_lock;

/// Returns the earliest time at which any node's packages were locked, if any node reports it.
pub fn find_oldest(expected: ExpectedCluster<'_>) -> Option<Epoch> {
    let states = expected.nodes.values().flatten();
    states.filter_map(|state| state.packages_locked).min()
}

/// Reports packages that were last updated more than three months ago. The recipe's lock stands in
/// if no node reports its own. The remedy uses `NAME` as a placeholder for the recipe.
pub fn check_age(expected: ExpectedCluster<'_>, lock: Option<&Lock>) -> Option<Advice> {
    let locked = lock.map(Lock::packages_updated);
    let (whose, time) = match (find_oldest(expected), lock) {
        // Nodes report when their lock last changed, even if that only added a package.
        (Some(running), Some(lock)) if running <= lock.epoch => {
            ("the running", running.min(lock.packages_updated()))
        }
        (Some(running), _) => ("the running", running),
        (None, _) => ("the recipe's", locked?),
    };
    let when = describe_old_lock(time, expected.now)?;
    let install = if expected.upkeep.can_deploy {
        "run `imgbuild deploy NAME`"
    } else {
        "build again, and reflash the nodes with --keep-state"
    };
    let remedy = if locked.is_some_and(|it| describe_old_lock(it, expected.now).is_none()) {
        format!("the lock has newer ones: {install}")
    } else {
        let update = expected
            .upkeep
            .change_lock_hint("`imgbuild lock NAME --all`");
        format!("for Debian's security fixes, {update}; then {install}")
    };
    Some(Advice {
        urgency: Urgency::Soon,
        finding: format!("{whose} packages were locked {when}"),
        remedy,
    })
}
