//! Recreates a cluster from a snapshot.
//!
//! Every member first restores the snapshot next to its current data, which leaves the cluster
//! unchanged. Only when all have succeeded do they stop and restart with the restored data. The new
//! cluster has a new ID, so a node that missed the restore cannot join it, and higher revisions, so
//! that watchers notice (<https://etcd.io/docs/v3.6/op-guide/recovery/>).

mod database;
mod disk_copy;
mod local_etcd;
mod member_data;
mod member_snapshots;
mod members;
mod stale_keys;
mod survivor;

pub(crate) use disk_copy::{MemberDatabase, SavedDatabase};
pub use member_snapshots::{
    MemberSnapshots, SnapshotChoice, SnapshotTime, StoredSnapshot, list_snapshots,
};
pub use stale_keys::DroppedKeys;

use crate::addresses::LocalCluster;
use crate::backup;
use crate::cluster_access::ClusterAccess;
use crate::defrag::clear_restored_alarms;
use crate::diagnosis::{Checks, ComparedSize, diagnose};
use crate::etcd_users::{DataOrigin, RestoredUsers};
use crate::interrupted_restore::{InterruptedRestore, RestoreRecord};
use crate::leadership::retry_until_settled;
use crate::node::{DataTag, NodeError, RestoreSpec};
use crate::running_etcd;
use crate::snapshot::{self, OpenSnapshot};
use crate::stage::StageCallback;
use crate::survey::Survey;
use crate::unfinished::OperationGuard;
use database::Database;
use imgbuild_base::{AnyError, Events, Failure, TreePath, event::Unit, with_causes};
use imgbuild_cluster::{config::peer_urls, directories, log_dir};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;
use imgbuild_recipe::values::KeyGlob;
pub use members::RestoreTarget;
use members::{LockedMember, lock_members};
use std::io::Seek as _;
use std::path::{Path, PathBuf};

/// Revision bump: more than any cluster writes between a snapshot and its loss.
const MORE_REVISIONS: u64 = 1_000_000_000;

/// The source of the restored data.
pub enum RestoreSource<'a> {
    Snapshot(OpenSnapshot),
    /// A snapshot on a member's disk.
    Member(&'a SnapshotChoice),
    /// The only surviving member.
    Survivor,
}

impl RestoreTarget {
    /// Returns the cluster that commands act on at this moment.
    pub fn find(request: &BuildRequest) -> Self {
        LocalCluster::find(&request.out).map_or(Self::Real, |_| Self::Practice)
    }

    /// Unlike [`Self::find`], this holds even if `imgbuild run` has started since `cluster` was found.
    fn of(request: &BuildRequest, cluster: &ClusterAccess) -> Self {
        let local = LocalCluster::find(&request.out);
        let local = local.filter(|addresses| *addresses == cluster.addresses);
        local.map_or(Self::Real, |_| Self::Practice)
    }

    /// Both save their data in the same directory.
    const fn file_prefix(self) -> &'static str {
        match self {
            Self::Real => "",
            Self::Practice => "practice-",
        }
    }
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
        report,
    } = callbacks;
    let events = &request.events;
    let cluster = ClusterAccess::find(request)?.with_listed_members(request);
    let target = RestoreTarget::of(request, &cluster);
    let interrupted = InterruptedRestore::of(backup::output_dir(request)?);
    let before = Survey::take(&cluster.client, &cluster.addresses.members);
    running_etcd::check_no_member_left_out(&request.project.recipe, &before)?;
    running_etcd::check_peer_urls(&request.project.recipe, &before)?;
    let is_from_survivor = matches!(source, RestoreSource::Survivor);
    let origin = match source {
        RestoreSource::Member(choice) => DataOrigin::SnapshotOf(&choice.node),
        _ => DataOrigin::File,
    };
    let (mut snapshot, survivor) = match source {
        RestoreSource::Snapshot(snapshot) => (snapshot, None),
        RestoreSource::Member(choice) => {
            let file = member_snapshots::fetch(request, &cluster, choice, target.file_prefix())?;
            (open(&file)?, None)
        }
        RestoreSource::Survivor => {
            let saved = survivor::save(request, &cluster, &before, target, report)?;
            (open(&saved.file)?, saved.survivor)
        }
    };
    let size = verify_snapshot(&mut snapshot)?;
    let revision = Database::open(&snapshot.content).and_then(|database| database.read_revision());
    confirm(&RestorePlan {
        target,
        file: &snapshot.path,
        time: SnapshotTime::of_file(&snapshot.path),
        revision: revision.ok(),
        size,
    })?;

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
    local_etcd::remove_leftovers(&request.out)?;
    let dropped = match without {
        None => DroppedKeys::default(),
        Some(globs) => stale_keys::remove(request, &before, globs, &mut snapshot.content)
            .map_err(edit_error)?,
    };
    let mark = DataTag::now();
    for member in &members {
        stage_snapshot(request, member, &mut snapshot, mark)?;
    }

    // As late as possible, so that it has the last writes. The survivor's data is saved already.
    let undo = (!is_from_survivor)
        .then(|| save_present_data(request, &cluster, target, mark))
        .flatten();
    let record = RestoreRecord {
        file: snapshot.path.clone(),
        survivor,
        undo: interrupted.recent_undo().or(undo),
    };
    users.hand_over()?;
    interrupted.begin(&record)?;
    unfinished.set_current_state("not all members have switched to the restored data");
    if let Some(survivor) = &record.survivor {
        // While it runs, an interrupted restore can start over from it.
        members.sort_by_key(|member| member.agent.name != survivor.name);
    }
    switch_to_restored(&members, mark, events)
        .map_err(|error| switch_error(&error, &snapshot.path))?;

    unfinished
        .set_current_state("all members have started from the snapshot and are forming a cluster");
    wait_for_cluster(request, &cluster, &before, &snapshot.path)?;
    // The snapshot may contain alarms of members that no longer exist.
    clear_restored_alarms(&cluster.client, &cluster.addresses.members)?;
    interrupted.end()?;
    let undo = record.undo;
    Ok(RestoreOutcome { dropped, undo })
}

/// A failure is only a warning, because a broken cluster is the usual reason for a restore.
fn save_present_data(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    target: RestoreTarget,
    mark: DataTag,
) -> Option<PathBuf> {
    let diagnosis = diagnose(&cluster.client, &cluster.addresses.members, Checks::Data);
    let name = format!("{}before-restore", target.file_prefix());
    match backup::save(request, &cluster.client, &diagnosis, &name, &|_| {}) {
        Ok((file, member)) => {
            let note = format!("saved the present data of {member} as {}", file.display());
            request.events.note(note);
            Some(file)
        }
        Err(error) => {
            request.events.warn(format!(
                "cannot save the present data: {}. Each member keeps its own in before-{mark}, in etcd's \
                 data directory",
                with_causes(&*error)
            ));
            None
        }
    }
}

/// Returns the snapshot's size.
fn verify_snapshot(snapshot: &mut OpenSnapshot) -> Result<u64, AnyError> {
    let checked = snapshot::check(&mut snapshot.content)?;
    checked.map(|(size, _)| size).ok_or_else(|| {
        Failure::Verify.error(format!(
            "{} is not a snapshot or is damaged: its SHA-256 does not match the one at the end of the file",
            snapshot.path.display()
        ))
    })
}

fn edit_error(error: AnyError) -> AnyError {
    error
        .while_doing("running etcd on this machine to apply `snapshots.restore_without`")
        .hint("the cluster has not changed. To restore all keys, including stale ones, pass --keep-all")
}

/// Restores the snapshot next to a member's current data.
fn stage_snapshot(
    request: &BuildRequest,
    member: &LockedMember<'_>,
    snapshot: &mut OpenSnapshot,
    mark: DataTag,
) -> Result<(), AnyError> {
    let LockedMember { node, agent, dirs } = member;
    let content = &mut snapshot.content;
    let size = content.metadata()?.len();
    content.rewind()?;
    let what = format!("restoring on {}", node.name);
    let task = request.events.start(what, Some(size), Unit::Bytes);
    let command = restore_command(&request.project.recipe, *node, mark);
    agent
        .restore(RestoreSpec { mark, size, dirs }, &command, content, &task)
        .map_err(|error| {
            AnyError::from(error).hint(
                "the cluster has not changed. Each member stores the new data next to the old until all \
                 nodes are ready, which needs twice the snapshot's size plus 64 MiB of free space",
            )
        })?;
    task.done();
    Ok(())
}

/// Restarts all members with the restored data. The first one stops last, and starts first.
fn switch_to_restored(
    members: &[LockedMember<'_>],
    mark: DataTag,
    events: &Events,
) -> Result<(), NodeError> {
    for LockedMember { node, agent, .. } in members.iter().rev() {
        let task = events.start(format!("stopping etcd on {}", node.name), None, Unit::Items);
        agent.stop_etcd()?;
        task.done();
    }
    for LockedMember { node, agent, dirs } in members {
        let what = format!("starting etcd on {} with the restored data", node.name);
        let task = events.start(what, None, Unit::Items);
        agent.start_restored_etcd(mark, dirs)?;
        task.done();
    }
    Ok(())
}

fn switch_error(error: &NodeError, file: &Path) -> AnyError {
    let cause = with_causes(error);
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

/// Builds the command that restores the snapshot in a node's data directory. No argument contains a
/// space.
fn restore_command(recipe: &Recipe, node: MemberNode<'_>, mark: DataTag) -> String {
    let data = node.etcd.data_dir.absolute();
    let restored = format!("{data}/restored-{mark}");
    let members: Vec<String> = recipe
        .members()
        .flat_map(|node| peer_urls(node).map(move |url| format!("{}={url}", node.name)))
        .collect();
    let own: Vec<String> = peer_urls(node).collect();
    let mut words = vec![
        format!("{}/etcdutl", node.etcd.bin_dir.absolute()),
        "snapshot".to_owned(),
        "restore".to_owned(),
        format!("{data}/snapshot"),
        format!("--data-dir={restored}"),
        format!("--name={}", node.name),
        format!("--initial-cluster={}", members.join(",")),
        format!("--initial-cluster-token={}-{mark}", recipe.cluster.token),
        format!("--initial-advertise-peer-urls={}", own.join(",")),
        format!("--bump-revision={MORE_REVISIONS}"),
        "--mark-compacted".to_owned(),
    ];
    // The WAL may be in any of the member's directories.
    let dirs = directories(node.etcd).map(TreePath::absolute);
    let log = log_dir(node.etcd).and_then(|log| {
        dirs.filter_map(|dir| {
            let inside = log.strip_prefix(&dir)?.strip_prefix('/')?;
            Some(format!("--wal-dir={dir}/restored-{mark}/{inside}"))
        })
        .next()
    });
    words.extend(log);
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_the_wal_to_its_configured_directory() {
        let command = |etcd: &str| {
            let text = format!(
                "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[etcd]\n{etcd}\n[network]\n\
                 subnet = \"10.0.0.0/24\"\n[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n"
            );
            let recipe = imgbuild_recipe::load(&text, "home.toml").unwrap();
            restore_command(&recipe, recipe.members().next().unwrap(), DataTag(7))
        };
        let plain = command("");
        assert!(
            plain.contains(" --data-dir=/var/lib/etcd/restored-7 "),
            "{plain}"
        );
        assert!(!plain.contains("--wal-dir"), "{plain}");
        let inside = command("wal_dir = \"/var/lib/etcd/wal\"");
        assert!(
            inside.ends_with(" --wal-dir=/var/lib/etcd/restored-7/wal"),
            "{inside}"
        );
        let beside = command("wal_dir = \"/var/lib/log\"");
        assert!(
            beside.ends_with(" --wal-dir=/var/lib/log/restored-7/wal"),
            "{beside}"
        );
    }
}
