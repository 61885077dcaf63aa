//! Warns before a deploy shuts out the clients of etcd's JSON gateway.

use super::NodePlan;
use imgbuild_base::{AnyError, Events};
use imgbuild_cluster::ETCD_USERS;
use imgbuild_recipe::Recipe;

/// Warns if the deploy gives etcd its first users. The gateway then refuses every certificate with
/// a common name, whatever its roles, and nothing in etcd's health shows that.
pub(super) fn warn_about_first_users(
    recipe: &Recipe,
    planned: &[NodePlan<'_>],
    events: &Events,
) -> Result<(), AnyError> {
    let mut changed = planned
        .iter()
        .filter(|plan| plan.changes.files.contains(ETCD_USERS));
    let (Some(_), Some(plan)) = (&recipe.rights, changed.next()) else {
        return Ok(());
    };
    let Some(running) = plan.state.generations.get(&plan.state.running) else {
        return Ok(());
    };
    if !plan.node.node_layer_entries(running)?.contains(ETCD_USERS) {
        events.warn(
            "this deploy turns on etcd's authentication. Its JSON gateway (/v3/..., which Patroni, APISIX and \
             curl use) then refuses every certificate with a common name. Such a client needs a \
             [[pki.client]] with `common_name = \"\"`, and an [[etcd.user]] with `password = { secret = \
             \"NAME\" }`",
        );
    }
    Ok(())
}
