//! Changes the etcd version of a running cluster.

pub(crate) mod downgrade;

use crate::api::addresses::check_members;
use crate::cluster_access::ClusterAccess;
use crate::deploy::{
    self, DeployCallbacks, DeployOptions, VersionChangeError, check_versions, require_deployed,
};
use crate::diagnosis::{Checks, diagnose};
use crate::restore::backup;
use crate::rollout::{ClientOrder, RolloutOptions};
use crate::stage::{OperationStage, StageCallback};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Events};
use imgbuild_engine::lock::EtcdLock;
use imgbuild_engine::locking::create::{LockOptions, NewLock};
use imgbuild_engine::locking::update_policy::UpdatePolicy;
use imgbuild_engine::output::put_text;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::RequestSource;
use imgbuild_recipe::values::{EtcdRequirement, EtcdVersion};
use std::cell::Cell;
use std::path::PathBuf;

#[derive(Clone, Debug)]
pub struct UpgradeOptions {
    pub version: EtcdRequirement,
    /// Whether the version may be one minor version older than the running one.
    pub may_downgrade: bool,
    pub rollout: RolloutOptions,
    /// A keyring for verifying Debian's archive, instead of the built-in one.
    pub keyring: Option<PathBuf>,
    /// Whether to only show the lock's changes, without changing any node.
    pub dry_run: bool,
}

/// Changes the etcd version in the recipe, in the lock and on the nodes, after saving a snapshot.
/// Debian's packages stay as they are.
pub fn run(
    source: &RequestSource<'_>,
    options: UpgradeOptions,
    report: StageCallback<'_>,
) -> Result<(), AnyError> {
    let wanted = options.version;
    let request = source.request()?;
    check_members(&request.project.recipe)?;
    let project = request.project.with_etcd(wanted)?;
    let access = ClusterAccess::find(&request)?.with_listed_members(&request);
    let (client, addresses) = (&access.client, &access.addresses.members);
    let survey = Survey::take(client, addresses);
    let nodes: Vec<_> = project.recipe.nodes.iter().collect();
    let is_downgrade = match check_versions(&nodes, &request.lock, &survey) {
        Err(VersionChangeError::Back { .. }) if options.may_downgrade => true,
        checked => {
            checked?;
            false
        }
    };
    if !options.dry_run {
        require_deployed(&request, &access)?;
        let name = format!("before-etcd-{wanted}");
        let diagnosis = diagnose(client, addresses, Checks::Data);
        backup::save(&request, client, &diagnosis, &name, report)?;
    }
    let lock_options = LockOptions {
        promotion: None,
        update: UpdatePolicy::Freeze,
        updates_etcd: matches!(wanted, EtcdRequirement::Series { .. }),
        renew: false,
        skip: Vec::new(),
        keyring: options.keyring,
        diff_only: options.dry_run,
    };
    let new = NewLock::create(&project, source.resources, &lock_options, source.events)?;
    if options.dry_run {
        report(OperationStage::Locked(&new.report));
        return Ok(());
    }
    let pinned = new.lock.pinned_etcds().map(EtcdLock::version).max();
    let version = pinned.unwrap_or(wanted.lowest());
    let (path, text) = (
        project.path()?.to_owned(),
        edit_recipe(&request.project, version)?,
    );
    let upgraded = source.request_for(project.with_lock(&new.lock)?)?;
    if is_downgrade {
        downgrade::prepare(client, addresses, version, source.events)?;
    }
    // Write them only now, so that after an earlier failure the recipe and the lock still match the
    // nodes.
    let is_written = Cell::new(false);
    let record = || {
        new.write()?;
        put_text(&path, &text)?;
        is_written.set(true);
        report(OperationStage::Locked(&new.report));
        warn_about_others(&request.project, source.events);
        Ok(())
    };
    let deploy_options = DeployOptions {
        rollout: RolloutOptions {
            clients: ClientOrder::Last,
            ..options.rollout
        },
        ..DeployOptions::default()
    };
    let callbacks = DeployCallbacks::with_recorder(&record, report);
    let done = deploy::run(&upgraded, deploy_options, callbacks);
    if done.is_err() && is_written.get() {
        source.events.warn(format!(
            "{} and its lock now have etcd {version}, but not all nodes run it yet. To resume, run the \
             same command again. To roll back, run `imgbuild deploy {name} --rollback`, and revert both \
             files",
            path.display(),
            name = source.recipe,
        ));
    }
    done
}

/// Returns the recipe's text for a new version. It stays exact if it was, and otherwise names the series.
fn edit_recipe(before: &Project, version: EtcdVersion) -> Result<String, AnyError> {
    let (recipe, sources) = (&before.recipe, before.recipe.etcd_sources());
    let written = if sources
        .into_iter()
        .any(|source| recipe.follows_series_of(source))
    {
        EtcdRequirement::series_of(version)
    } else {
        EtcdRequirement::Exact(version)
    };
    Ok(imgbuild_recipe::with_etcd_version(
        before.file_text(),
        written,
    )?)
}

/// Warns if the version came from a base recipe, which is left unchanged for other clusters.
fn warn_about_others(before: &Project, events: &Events) {
    let (own, place) = (before.file_name(), before.places().get("etcd.version"));
    if let Some(place) = place.filter(|place| place.file != own) {
        events.warn(format!(
            "{own} now sets etcd's version itself; {place} keeps the old one for the other recipes \
             that extend it"
        ));
    }
}
