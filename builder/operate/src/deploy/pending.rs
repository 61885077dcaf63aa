//! Keeps `upgrade` and `renew --boot-key`, which install whole systems, from applying an edit that is
//! waiting for a deploy.

use super::pass::create_planner;
use super::{DeployOptions, NodePlan};
use crate::cluster_access::ClusterAccess;
use crate::node::query_each;
use crate::stage::RebootReason;
use crate::survey::Survey;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::config::JoinMode;
use imgbuild_engine::build;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::steps::layer::LayerName;

/// The number of changes that the error names.
const MAX_SHOWN: usize = 5;

/// Fails unless the nodes run the request's systems, apart from certificates and etcd's version.
pub(crate) fn require_deployed(
    request: &BuildRequest,
    access: &ClusterAccess,
) -> Result<(), AnyError> {
    let survey = Survey::take(&access.client, &access.addresses.members);
    let systems = build::node_systems(request, &access.secret, &JoinMode::Founds)?;
    let options = DeployOptions {
        dry_run: true,
        ..DeployOptions::default()
    };
    let planner = create_planner(request, access, &survey, &options);
    let edits = query_each(&systems, |system| {
        planner
            .compare(system)
            .map(|plan| list_edits(&plan, system))
    });
    for (system, edits) in systems.iter().zip(edits) {
        let mut edits = edits?;
        if edits.len() > MAX_SHOWN {
            let rest = edits.split_off(MAX_SHOWN);
            edits.push(format!("and {} more", rest.len()));
        }
        if !edits.is_empty() {
            let error = Failure::Recipe.error(format!(
                "{} has not had the latest changes of the recipe or the lock: {}",
                system.node,
                edits.join(", ")
            ));
            return Err(error.hint(
                "deploy first: run `imgbuild deploy NAME`, or undo these changes. Then run this command again",
            ));
        }
    }
    Ok(())
}

fn list_edits(plan: &NodePlan<'_>, system: &NodeSystem) -> Vec<String> {
    let causes = plan.changes.reboot_causes.iter();
    let shared = causes.filter(|cause| cause.reason == RebootReason::Image);
    let (etcd, others): (Vec<_>, Vec<_>) = shared
        .filter_map(|cause| cause.change.clone())
        .partition(|label| label == LayerName::ETCD.label());
    // etcd's settings depend on its version.
    let is_edit = |path: &&String| etcd.is_empty() || !system.settings.contains(*path);
    let files = plan.changes.edits.iter().filter(is_edit);
    others
        .into_iter()
        .chain(files.map(|path| format!("/{path}")))
        .collect()
}
