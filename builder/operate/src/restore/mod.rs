//! Recreates a cluster from a snapshot.
//!
//! Every member with enough space first unpacks the snapshot next to its current data, which leaves
//! the cluster unchanged. Only then do they stop and restart with the restored data. The new
//! cluster has a new ID, so a node that missed the restore cannot join it, and higher revisions, so
//! that watchers notice (<https://etcd.io/docs/v3.6/op-guide/recovery/>).

pub(crate) mod backup;
mod database;
mod disk_copy;
mod former_data;
pub mod interrupted_restore;
mod local_etcd;
mod member_data;
mod member_snapshots;
mod members;
mod present_data;
mod replacement;
mod space;
mod stale_keys;
mod survivor;
mod unpack;

pub(crate) use disk_copy::{MemberDatabase, SavedDatabase};
pub(crate) use former_data::relieve_member;
pub use former_data::{CleanUpOutcome, DiscardCallback, UnsavedData, clean_up};
pub use member_snapshots::{
    MemberSnapshots, SnapshotChoice, SnapshotTime, StoredSnapshot, list_snapshots,
};
pub use stale_keys::DroppedKeys;

use crate::cluster_access::ClusterAccess;
use crate::defrag::clear_restored_alarms;
use crate::diagnosis::{Checks, ComparedSize, diagnose};
use crate::drift::running_etcd;
use crate::etcd_users::{DataOrigin, RestoredUsers};
use crate::progress::unfinished::OperationGuard;
use crate::snapshot::OpenSnapshot;
use crate::stage::StageCallback;
use crate::survey::Survey;
use crate::survey::leadership::retry_until_settled;
use database::Database;
use imgbuild_base::{AnyError, Failure, event::Unit, with_causes};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::values::KeyGlob;
use interrupted_restore::{InterruptedRestore, RestoreRecord};
pub use members::RestoreTarget;
use members::{LockedMember, lock_members};
use present_data::PresentData;
use replacement::Replacement;
use std::path::{Path, PathBuf};
use unpack::MORE_REVISIONS;

/// The source of the restored data.
pub enum RestoreSource<'a> {
    Snapshot(OpenSnapshot),
    /// A snapshot on a member's disk.
    Member(&'a SnapshotChoice),
    /// The only surviving member.
    Survivor,
}

/// A restore that the user has yet to confirm.
#[derive(Clone, Copy, Debug)]
pub struct RestorePlan<'a> {
    pub target: RestoreTarget,
    pub file: &'a Path,
    /// `None` unless the file is named after its time.
    pub time: Option<SnapshotTime>,
    /// `None` if the database's format is unknown.
    pub revision: Option<u64>,
    /// In bytes, after decryption.
    pub size: u64,
}

/// The parts of a restore that involve the user.
#[derive(Clone, Copy)]
pub struct RestoreCallbacks<'a> {
    /// Opens a file that the restore has saved or fetched.
    pub open: &'a dyn Fn(&Path) -> Result<OpenSnapshot, AnyError>,
    /// Nothing changes unless this succeeds.
    pub confirm: &'a dyn Fn(&RestorePlan<'_>) -> Result<(), AnyError>,
    pub discard: DiscardCallback<'a>,
    pub report: StageCallback<'a>,
}

#[derive(Debug)]
pub struct RestoreOutcome {
    pub dropped: DroppedKeys,
    /// The snapshot of the replaced data, if it could be saved.
    pub undo: Option<PathBuf>,
}

/// Restores all members of the request's recipe from a snapshot, as a new cluster. With `without`,
/// leaves out these keys and short leases.
pub fn run(
    request: &BuildRequest,
    source: RestoreSource<'_>,
    without: Option<&[KeyGlob]>,
    callbacks: RestoreCallbacks<'_>,
) -> Result<RestoreOutcome, AnyError> {
    let RestoreCallbacks {
        open,
        confirm,
        discard,
        report,
    } = callbacks;
    let cluster = ClusterAccess::find(request)?.with_listed_members(request);
    let target = RestoreTarget::of(request, &cluster);
    let interrupted = InterruptedRestore::of(backup::output_dir(request)?);
    let before = Survey::take(&cluster.client, &cluster.addresses.members);
    running_etcd::check_no_member_left_out(&request.project.recipe, &before)?;
    running_etcd::check_peer_urls(&request.project.recipe, &before)?;
    let origin = match source {
        RestoreSource::Member(choice) => DataOrigin::SnapshotOf(&choice.node),
        _ => DataOrigin::File,
    };
    let prefix = target.file_prefix();
    let (mut snapshot, survivor, included) = match source {
        RestoreSource::Snapshot(snapshot) => (snapshot, None, None),
        RestoreSource::Member(choice) => {
            let file = member_snapshots::fetch(request, &cluster, choice, prefix)?;
            (open(&file)?, None, None)
        }
        RestoreSource::Survivor => {
            let (saved, included) = survivor::save(request, &cluster, &before, target, report)?;
            (open(&saved.file)?, saved.survivor, Some(included))
        }
    };
    let size = unpack::verify_snapshot(&mut snapshot)?;
    let revision = Database::open(&snapshot.content).and_then(|database| database.read_revision());

    let unfinished = OperationGuard::begin();
    unfinished.set_current_state("the cluster has not changed");
    let mut members = lock_members(request, &cluster)?;
    for LockedMember { node, agent, .. } in &members {
        // Leaving out keys runs the recipe's etcd on the snapshot, which may convert it to its own format.
        let version =
            without.and_then(|_| running_etcd::find_locked_version(node.node, &request.lock));
        running_etcd::check_setup(agent, *node, version)?;
    }
    let origin = survivor
        .as_ref()
        .map_or(origin, |survivor| DataOrigin::Survivor(&survivor.name));
    let users = RestoredUsers::choose(request, &cluster, origin)?;
    if let Some(survivor) = &survivor {
        // While it runs, an interrupted restore can start over from it.
        members.sort_by_key(|member| member.agent.name != survivor.name);
    }
    let mut replacement = Replacement::plan(request, &members, size, prefix)?;
    replacement.warn_if_short_of_space();
    confirm(&RestorePlan {
        target,
        file: &snapshot.path,
        time: SnapshotTime::of_file(&snapshot.path),
        revision: revision.ok(),
        size,
    })?;

    local_etcd::remove_leftovers(&request.out)?;
    let dropped = match without {
        None => DroppedKeys::default(),
        Some(globs) => stale_keys::remove(request, &before, globs, &mut snapshot.content)
            .map_err(edit_error)?,
    };
    replacement.make_space(discard)?;
    let prepare = || -> Result<_, AnyError> {
        replacement.unpack_beside(&mut snapshot)?;
        // As late as possible, so that it has the last writes.
        let mut present = match included {
            Some(included) => PresentData::of_survivor(&cluster, included, survivor.as_ref()),
            None => PresentData::save(request, &cluster, prefix),
        };
        replacement.save_rest(&cluster, &mut present, discard)?;
        Ok(present)
    };
    let present = prepare().inspect_err(|_| replacement.abandon())?;
    let record = RestoreRecord {
        file: snapshot.path.clone(),
        survivor,
        undo: interrupted.recent_undo().or_else(|| present.file.clone()),
    };
    users.hand_over()?;
    interrupted.begin(&record)?;
    unfinished.set_current_state("not all members have switched to the restored data");
    replacement
        .switch(&mut snapshot, &present)
        .map_err(|error| switch_error(&error, &snapshot.path))?;

    unfinished
        .set_current_state("all members have started from the snapshot and are forming a cluster");
    wait_for_cluster(request, &cluster, &before, &snapshot.path)?;
    // The snapshot may contain alarms of members that no longer exist.
    clear_restored_alarms(&cluster.client, &cluster.addresses.members)?;
    interrupted.end()?;
    unfinished.set_current_state(
        "the cluster is restored, but its members may still have their former data",
    );
    replacement.clean_up(&present);
    users.await_applied(request);
    let undo = record.undo;
    Ok(RestoreOutcome { dropped, undo })
}

fn edit_error(error: AnyError) -> AnyError {
    error
        .while_doing("running etcd on this machine to apply `snapshots.restore_without`")
        .hint("the cluster has not changed. To restore all keys, including stale ones, pass --keep-all")
}

fn switch_error(error: &AnyError, file: &Path) -> AnyError {
    let cause = with_causes(&**error);
    let text = format!("not all members have switched to the restored data: {cause}");
    Failure::Cluster.error(text).hint(format!(
        "fix the cause, then run `imgbuild restore NAME {}`",
        file.display()
    ))
}

/// Waits until all members are healthy, and checks that they have the restored data: older agents
/// report success even if they could not move it into place.
fn wait_for_cluster(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    before: &Survey,
    file: &Path,
) -> Result<(), AnyError> {
    let task = request
        .events
        .start("waiting for the cluster", None, Unit::Items);
    let all = request.project.recipe.members().count();
    // Only the outer error is retried.
    retry_until_settled(|| {
        let mut diagnosis = diagnose(&cluster.client, &cluster.addresses.members, Checks::Writes);
        let is_complete = diagnosis
            .survey
            .voters()
            .filter(|it| it.is_serving())
            .count()
            == all;
        if is_complete && diagnosis.list_faults().is_empty() {
            diagnosis.compare_data(&cluster.client, ComparedSize::Small);
        }
        let survey = &diagnosis.survey;
        if let Some(name) = find_unrestored_member(before, survey) {
            let text = format!("{name} has started without the restored data");
            return Ok(Err(Failure::Cluster.error(text).hint(format!(
                "check its disk, then run `imgbuild restore NAME {}`",
                file.display()
            ))));
        }
        let why = match diagnosis.list_faults().first() {
            Some(fault) => fault.to_string(),
            None if is_complete => {
                diagnosis.warn_if_not_compared(&request.events);
                return Ok(Ok(()));
            }
            None => "not all are healthy yet".to_owned(),
        };
        let text = format!("the members have started with the restored data, but {why}");
        Err(Failure::Cluster
            .error(text)
            .hint("run `imgbuild status NAME` for details"))
    })??;
    task.done();
    Ok(())
}

/// Finds a member that is still in a former cluster, or has started without any data.
fn find_unrestored_member<'a>(before: &Survey, now: &'a Survey) -> Option<&'a str> {
    let is_former = |id| before.responding().any(|(_, old)| old.cluster() == id);
    now.responding()
        .find(|(_, status)| status.revision < MORE_REVISIONS || is_former(status.cluster()))
        .map(|(member, _)| member.name.as_str())
        .or_else(|| now.strangers.first().map(String::as_str))
}
