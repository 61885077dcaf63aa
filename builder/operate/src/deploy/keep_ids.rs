//! `deploy --keep-ids`: pins the numbers that the nodes' users and groups already have.

use super::accounts::add_groups;
use super::{ConsentFn, DeployOptions, run};
use crate::cluster_access::ClusterAccess;
use crate::node::{FIRST_BOOT_TIMEOUT, RemoteNode};
use crate::stage::StageCallback;
use imgbuild_base::{AccountIds, AnyError, NodeName};
use imgbuild_engine::locking::pin_ids::adopt_ids;
use imgbuild_engine::output::put_text;
use imgbuild_engine::project::request::{BuildRequest, RequestSource};
use std::collections::BTreeMap;

/// Updates the lock, unless this is a dry run, and deploys it.
pub fn run_keeping_ids(
    source: &RequestSource<'_>,
    options: DeployOptions,
    consent: ConsentFn<'_>,
    report: StageCallback<'_>,
) -> Result<(), AnyError> {
    let request = source.request()?;
    let path = request.project.lock_path()?;
    let lock = adopt_ids(&request, &running_ids(&request, &options)?)?;
    if !options.dry_run && lock != request.lock {
        put_text(&path, &lock.to_text()?)?;
        request.events.note(format!(
            "pinned the nodes' users and groups in {}; commit it with the recipe",
            path.display()
        ));
    }
    let request = source.request_for(request.project.with_lock(&lock)?)?;
    run::run(&request, options, consent, report)
}

fn running_ids(
    request: &BuildRequest,
    options: &DeployOptions,
) -> Result<BTreeMap<NodeName, AccountIds>, AnyError> {
    let access = ClusterAccess::find(request)?;
    let mut all = BTreeMap::new();
    for wanted in options.rollout.choose_nodes(request)? {
        let node = RemoteNode::find(wanted.name.as_str(), &access.addresses, &access.keys)?;
        node.wait_for_agent(FIRST_BOOT_TIMEOUT, &request.events)?;
        let mut state = node.state()?;
        add_groups(&mut state, &request.resources);
        if state.groups.is_empty() {
            request.events.warn(format!(
                "{} runs an older system that reports only users, so its GIDs are inferred: after the \
                 deploy, check the groups of its files in /var",
                node.name
            ));
        }
        let ids = AccountIds {
            users: state.users.into_iter().collect(),
            groups: state.groups.into_iter().collect(),
        };
        all.insert(wanted.name.clone(), ids);
    }
    Ok(all)
}
