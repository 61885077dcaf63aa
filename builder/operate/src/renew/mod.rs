//! Renews the certificates, keys or CA of a running cluster.

pub mod new_secret;

use crate::cluster_access::ClusterAccess;
use crate::deploy::{DeployCallbacks, DeployOutcome, change_nodes};
use crate::deploy::{DeployGoal, DeployOptions, require_deployed};
use crate::rollout::RolloutOptions;
use crate::stage::{OperationStage, StageCallback};
use imgbuild_base::{AnyError, ErrorClass, Failure};
use imgbuild_cluster::{BootKeyGeneration, KeyGenerations, RotationStage};
use imgbuild_engine::lock::Lock;
use imgbuild_engine::project::request::{BuildRequest, RequestSource};
use imgbuild_engine::project::{Project, boot_keys, epoch};

/// Options for replacing more than the certificates.
#[derive(Clone, Debug, Default)]
pub struct RenewOptions {
    /// Whether members and clients get new keys.
    pub new_keys: bool,
    pub ca: Option<ReplaceCa>,
    pub rollout: RolloutOptions,
}

/// The stage up to which a CA rotation proceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplaceCa {
    /// Members trust both CAs, and client files from the new one become available.
    Begin,
    /// Members present certificates from the new CA. All clients must trust both by now.
    Switch,
    /// The old CA is no longer trusted. All clients must have new certificates by now.
    Finish,
}

/// A CA can be replaced only on all of the recipe's nodes.
pub(crate) const LOST_NODE_STEPS: &str = "If a node is lost, first run `imgbuild member NAME remove NODE` \
    for a member, delete it from the recipe, and run `imgbuild lock NAME`";

/// Renews the certificates of a running cluster.
pub fn run(
    source: &RequestSource<'_>,
    options: RenewOptions,
    report: StageCallback<'_>,
) -> Result<(), AnyError> {
    let replaces_ca = options.ca.is_some();
    deploy_stages(source, options, report).map_err(|error| match error.class() {
        ErrorClass {
            failure: Failure::Cluster,
            hint: Some(hint),
        } if replaces_ca => error.hint(format!("{hint}. {LOST_NODE_STEPS}")),
        _ => error,
    })
}

/// The lock records the progress of a CA rotation. Each step is written to it before being
/// deployed, so an interrupted run resumes with the step that was in progress.
fn deploy_stages(
    source: &RequestSource<'_>,
    options: RenewOptions,
    report: StageCallback<'_>,
) -> Result<(), AnyError> {
    let project = source.load_project()?;
    let lock = project.matching_lock()?;
    let last_step = lock.certificates_start();
    let mut lock = lock.renewed(epoch::now(source.events)?);
    let mut keys = lock.keys();
    let begun = keys.rotation_stage();
    let own_ca = source
        .build
        .authority
        .find_generation(&project.recipe, keys);
    let is_later_step = matches!(options.ca, Some(ReplaceCa::Switch | ReplaceCa::Finish));
    if is_later_step && begun == RotationStage::Settled && keys.authority > 1 {
        let error = Failure::Usage.error("the last replacement of the CA has already finished");
        return Err(error.hint("to begin another, run `imgbuild renew NAME --ca`"));
    }
    // Members present their certificates to anyone who connects, so a leaked key would remain
    // usable with its reissued certificate.
    let begins_new_ca = options.ca.is_some() && begun == RotationStage::Settled;
    if begins_new_ca && own_ca.is_some() {
        source.events.warn(new_secret::OWN_CA_WARNING);
    }
    if options.new_keys || begins_new_ca {
        keys = keys.with_new_leaves();
    }
    let goal = options.ca.map_or(begun, |ca| target_stage(ca, begun));
    let mut deploy = DeployOptions {
        goal: DeployGoal::Certificates,
        rollout: options.rollout,
        ..DeployOptions::default()
    };
    let replaces_secret = options.ca.is_some() && lock.retiring_authority().is_some();
    if replaces_secret {
        // The deploy key and the state key are not among the certificates.
        deploy.goal = DeployGoal::Built;
        // This ends the old key's connections, and lets nodes delete the generation that accepts it.
        deploy.always_reboot = begun == RotationStage::Introduced;
        // One step at a time, so that the last committed lock can always continue.
        let is_early = matches!(begun, RotationStage::Introduced | RotationStage::Offered);
        if is_early && options.ca == Some(ReplaceCa::Finish) {
            let error = Failure::Usage.error("the nodes have not switched to the new secret yet");
            return Err(
                error.hint("first run `imgbuild renew NAME --ca`, and then with `--switch`")
            );
        }
    }
    if options.new_keys || options.ca.is_some() {
        let request = source.request_for(project.with_lock(&lock)?)?;
        keys = resume_keys(&request, keys, options.ca.map(|_| goal))?.retire_own_authority(own_ca);
    }
    let mut last = None;
    if options.ca.is_none() || options.new_keys || keys.rotation_stage() != RotationStage::Settled {
        lock = lock.with_keys(keys);
        last = Some(deploy_lock(source, &project, &deploy, &lock, report)?);
    }
    while keys.rotation_stage() != goal && last.as_ref().is_none_or(|(_, done)| done.is_complete())
    {
        keys = keys.next_authority().retire_own_authority(own_ca);
        if let Some((request, _)) = &last {
            new_secret::prepare_disks(request, keys.rotation_stage())?;
        }
        if keys.rotation_stage() == RotationStage::Settled {
            keys.ssh = keys.ssh.current_only();
        }
        lock = lock.with_keys(keys);
        if keys.rotation_stage() == RotationStage::Settled {
            lock = lock.without_revoked_copies(last_step);
        }
        if matches!(
            keys.rotation_stage(),
            RotationStage::Offered | RotationStage::Settled
        ) {
            // These steps change only the lock.
            project.lock_writer()?.write(&lock.to_text()?)?;
            continue;
        }
        if let Some((request, done)) = last.take() {
            done.finish(&request, report)?;
        }
        last = Some(deploy_lock(source, &project, &deploy, &lock, report)?);
    }
    let Some((mut request, mut done)) = last else {
        return Ok(());
    };
    if done.is_complete() {
        request = source.request()?;
        done.renew_admin(&request)?;
    }
    let is_complete = done.is_complete();
    done.finish(&request, report)?;
    if is_complete {
        report(OperationStage::CaReplaced(keys.rotation_stage()));
    }
    if replaces_secret {
        new_secret::report_next_steps(&project.recipe, &lock, source.events);
    }
    Ok(())
}

/// Returns the keys to deploy first: `planned`, or the stage that the nodes have already reached on the
/// way to `goal`. Fails if the request's lock is behind them in any other way, because its next keys would
/// not be new.
fn resume_keys(
    request: &BuildRequest,
    planned: KeyGenerations,
    goal: Option<RotationStage>,
) -> Result<KeyGenerations, AnyError> {
    let survey = ClusterAccess::find_unchecked(request)?.survey_keys(request)?;
    let locked = request.lock.keys();
    let latest = survey.find_latest(locked);
    let mut keys = planned;
    if latest != locked {
        while goal.is_some_and(|goal| keys.rotation_stage() != goal)
            && keys.find_lag(latest).is_some()
        {
            keys = keys.next_authority();
        }
        let is_resumed =
            keys != planned && keys.find_lag(latest).or(latest.find_lag(keys)).is_none();
        if !is_resumed {
            survey.check(locked)?;
        }
    }
    survey.check_host_keys()?;
    Ok(keys)
}

/// Replaces the Secure Boot signing key in two deploys; see `deploy::boot_chain`. The lock records
/// the rotation, so that an interrupted run can be resumed.
pub fn replace_boot_key(
    source: &RequestSource<'_>,
    rollout: RolloutOptions,
    report: StageCallback<'_>,
) -> Result<(), AnyError> {
    let project = source.load_project()?;
    if project.recipe.image.secure_boot.is_debian() {
        return Err(boot_keys::not_configured_error());
    }
    let lock = project.matching_lock()?;
    // Otherwise the next key may be one that the nodes already have.
    let request = source.request_for(project.clone())?;
    let access = ClusterAccess::find(&request)?;
    let before = lock.keys().boot.unwrap_or_default();
    if !before.unfinished {
        require_deployed(&request, &access)?;
    }
    let replaced = before.replaced + u32::from(!before.unfinished);
    let locked = |unfinished| {
        let boot = Some(BootKeyGeneration {
            replaced,
            unfinished,
        });
        lock.clone().with_keys(KeyGenerations {
            boot,
            ..lock.keys()
        })
    };
    let options = DeployOptions {
        rollout,
        ..DeployOptions::default()
    };
    for _ in 0..2 {
        let (request, done) = deploy_lock(source, &project, &options, &locked(true), report)?;
        done.finish(&request, report)?;
    }
    project.lock_writer()?.write(&locked(false).to_text()?)?;
    source.events.note(
        "nodes now boot only images signed with the new key: commit the lock, build again, and give the \
         new key to your release pipeline (`imgbuild secret boot-key`)",
    );
    Ok(())
}

/// Returns the stage to reach in this run. Members never switch to the new CA before clients have
/// had a chance to get its files.
fn target_stage(ca: ReplaceCa, begun: RotationStage) -> RotationStage {
    match (begun, ca) {
        (RotationStage::Settled | RotationStage::Introduced, _) => RotationStage::Offered,
        (RotationStage::Withdrawn, _) => RotationStage::Settled,
        (RotationStage::Offered | RotationStage::Switched, ReplaceCa::Finish) => {
            RotationStage::Settled
        }
        (RotationStage::Offered, ReplaceCa::Switch) => RotationStage::Switched,
        (RotationStage::Offered | RotationStage::Switched, _) => begun,
    }
}

/// Deploys a lock to all nodes. The lock is written just before the first node changes, so after an
/// earlier failure it still matches the nodes.
fn deploy_lock(
    source: &RequestSource<'_>,
    project: &Project,
    options: &DeployOptions,
    lock: &Lock,
    report: StageCallback<'_>,
) -> Result<(BuildRequest, DeployOutcome), AnyError> {
    let (file, text) = (project.lock_writer()?, lock.to_text()?);
    let request = source.request_for(project.with_lock(lock)?)?;
    let record = || file.write(&text);
    let done = change_nodes(
        &request,
        options,
        DeployCallbacks::with_recorder(&record, report),
    )?;
    Ok((request, done))
}

/// Returns the user's next step in replacing the CA, if any.
pub const fn describe_next_ca_step(stage: RotationStage) -> Option<&'static str> {
    match stage {
        RotationStage::Offered => Some(
            "all members trust both the old and the new CA, and still present certificates from the old \
             one. Distribute the new files to all clients: they work both before and after the switch. \
             Then switch the members to the new CA: `imgbuild renew NAME --ca --switch`",
        ),
        RotationStage::Switched => Some(
            "members now present certificates from the new CA, and still accept client certificates \
             from the old one. Once all clients have new certificates, run `imgbuild renew NAME --ca \
             --finish`",
        ),
        RotationStage::Settled | RotationStage::Introduced | RotationStage::Withdrawn => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotation_pauses_before_switching_to_the_new_ca() {
        for ca in [ReplaceCa::Begin, ReplaceCa::Switch, ReplaceCa::Finish] {
            assert_eq!(
                target_stage(ca, RotationStage::Settled),
                RotationStage::Offered,
                "{ca:?}"
            );
            assert_eq!(
                target_stage(ca, RotationStage::Introduced),
                RotationStage::Offered,
                "{ca:?}"
            );
            assert_eq!(
                target_stage(ca, RotationStage::Withdrawn),
                RotationStage::Settled,
                "{ca:?}"
            );
        }
        for (ca, begun, end) in [
            (
                ReplaceCa::Begin,
                RotationStage::Offered,
                RotationStage::Offered,
            ),
            (
                ReplaceCa::Switch,
                RotationStage::Offered,
                RotationStage::Switched,
            ),
            (
                ReplaceCa::Finish,
                RotationStage::Offered,
                RotationStage::Settled,
            ),
            (
                ReplaceCa::Switch,
                RotationStage::Switched,
                RotationStage::Switched,
            ),
            (
                ReplaceCa::Finish,
                RotationStage::Switched,
                RotationStage::Settled,
            ),
        ] {
            assert_eq!(target_stage(ca, begun), end, "{ca:?} {begun:?}");
        }
    }
}
