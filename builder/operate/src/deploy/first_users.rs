//! Shows the effects of the deploy that gives etcd the recipe's users for the first time.

use super::NodePlan;
use crate::api::EtcdClient;
use crate::etcd_users::existing::list_losses;
use crate::survey::Survey;
use imgbuild_base::{AnyError, Untrusted};
use imgbuild_cluster::ETCD_USERS;
use imgbuild_engine::project::request::BuildRequest;

/// The gateway refuses such a certificate whatever its roles, and nothing in etcd's health shows that.
const GATEWAY_WARNING: &str = "this deploy turns on etcd's authentication. Its JSON gateway (/v3/..., which Patroni, \
    APISIX and curl use) then refuses every certificate with a common name. Such a client needs a [[pki.client]] with \
    `common_name = \"\"`, and an [[etcd.user]] with `password = { secret = \"NAME\" }`";

/// Warns about clients that lose access. Returns whether the deploy may remove something that was made by hand.
pub(super) fn warn(
    request: &BuildRequest,
    client: &EtcdClient,
    survey: &Survey,
    planned: &[NodePlan<'_>],
) -> Result<bool, AnyError> {
    let events = &request.events;
    let Some(rights) = request.project.recipe.applied_rights() else {
        return Ok(false);
    };
    if !brings_first_users(planned)? {
        return Ok(false);
    }
    let mut serving = survey.members.iter().filter(|member| member.is_serving());
    let found = serving
        .find_map(|member| member.endpoint.as_ref())
        .and_then(|at| {
            Some((
                client.is_auth_enabled(at).ok()?,
                client.read_auth_state(at).ok()?,
            ))
        });
    if found.as_ref().is_none_or(|(is_enabled, _)| !is_enabled) {
        events.warn(GATEWAY_WARNING);
    }
    let Some((_, state)) = found else {
        events.warn("etcd's users cannot be read now. This deploy removes all that the recipe does not list");
        return Ok(true);
    };
    let losses = list_losses(&state, rights);
    if !losses.is_empty() {
        let lines: String = losses
            .iter()
            .map(|name| format!("\n  {}", Untrusted(name)))
            .collect();
        events.warn(format!(
            "this deploy removes from etcd what the recipe does not list:{lines}"
        ));
    }
    Ok(!losses.is_empty())
}

fn brings_first_users(planned: &[NodePlan<'_>]) -> Result<bool, AnyError> {
    for plan in planned
        .iter()
        .filter(|plan| plan.changes.files.contains(ETCD_USERS))
    {
        if let Some(running) = plan.state.generations.get(&plan.state.running)
            && !plan.node.node_layer_entries(running)?.contains(ETCD_USERS)
        {
            return Ok(true);
        }
    }
    Ok(false)
}
