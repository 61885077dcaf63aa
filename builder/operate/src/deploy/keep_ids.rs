//! `deploy --keep-ids`: pins the keys that the nodes already have, and the numbers of their users and groups.

use super::accounts::add_groups;
use super::{ConsentFn, DeployCallbacks, DeployOptions, run};
use crate::cluster_access::ClusterAccess;
use crate::node::{FIRST_BOOT_TIMEOUT, RemoteNode};
use crate::stage::StageCallback;
use imgbuild_base::{AccountIds, AnyError, NodeName};
use imgbuild_cluster::RotationStage;
use imgbuild_engine::lock::Lock;
use imgbuild_engine::locking::pin_ids::adopt_ids;
use imgbuild_engine::project::epoch;
use imgbuild_engine::project::request::{BuildRequest, RequestSource};
use imgbuild_engine::project::secret::history::{check_secret, is_unrelated, record_secret};
use std::collections::BTreeMap;

/// Updates the lock, unless this is a dry run, and deploys it.
pub fn run_keeping_ids(
    source: &RequestSource<'_>,
    options: DeployOptions,
    consent: ConsentFn<'_>,
    report: StageCallback<'_>,
) -> Result<(), AnyError> {
    let mut request = source.request()?;
    let (file, old) = (request.project.lock_writer()?.clone(), request.lock.clone());
    let with_lock = |request: BuildRequest, lock: Lock| {
        if lock == request.lock {
            return Ok(request);
        }
        source.request_for(request.project.with_lock(&lock)?)
    };
    let secret = request.secret().read_any(None, &request.events)?;
    check_secret(&secret, request.secret().path(), &old)?;
    if secret.former().is_some() && !is_unrelated(&secret, &old) {
        request = with_lock(request, record_secret(&secret, old.clone()))?;
    }
    let lock = adopt_keys(&request)?;
    let request = with_lock(request, lock)?;
    let lock = adopt_ids(&request, &running_ids(&request, &options)?)?;
    let (text, is_changed) = (lock.to_text()?, lock != old);
    let keys = if lock.keys() == old.keys() {
        ""
    } else {
        "keys, "
    };
    let record = || {
        if is_changed {
            file.write(&text)?;
            source.events.note(format!(
                "pinned the nodes' {keys}users and groups in {}; commit it with the recipe",
                file.path().display()
            ));
        }
        Ok(())
    };
    let callbacks = DeployCallbacks {
        record: &record,
        consent,
        report,
    };
    run(&with_lock(request, lock)?, options, callbacks)
}

/// Returns the request's lock with the latest keys that any node has.
fn adopt_keys(request: &BuildRequest) -> Result<Lock, AnyError> {
    let survey = ClusterAccess::find_unchecked(request)?.survey_keys(request)?;
    let locked = request.lock.keys();
    let mut keys = survey.find_latest(locked);
    if keys.authority > locked.authority && keys.ssh.current > locked.ssh.current {
        // The host keys of earlier CAs were revoked, unless a node still has one.
        let oldest = survey.find_oldest_host_key().unwrap_or_default();
        keys.ssh.oldest = keys.ssh.oldest.max(oldest);
    }
    // Only `renew` removes the old keys of encrypted disks, and nodes do not report whether it has.
    let mut nodes = request.project.recipe.nodes.iter();
    let may_have_old_disk_keys = request
        .lock
        .clone()
        .with_keys(keys)
        .retiring_authority()
        .is_some()
        && nodes.any(|node| node.image.encrypt.is_on());
    let has_finished =
        keys.rotation_stage() == RotationStage::Withdrawn && survey.have_all_reached(keys);
    if keys != locked && has_finished && !may_have_old_disk_keys {
        keys = keys.next_authority();
        keys.ssh = keys.ssh.current_only();
    }
    let lock = request.lock.clone().with_keys(keys);
    // The nodes' certificates were issued with those keys, after this lock's.
    Ok(if keys == locked {
        lock
    } else {
        lock.renewed(epoch::now(&request.events)?)
    })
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
