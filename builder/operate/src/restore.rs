//! Recreates a cluster from a snapshot.
//!
//! Every member first restores the snapshot next to its current data, which leaves the cluster
//! unchanged. Only when all have succeeded do they stop and restart with the restored data. The new
//! cluster has a new ID, so a node that missed the restore cannot join it, and higher revisions, so
//! that watchers notice (<https://etcd.io/docs/v3.6/op-guide/recovery/>).

use crate::backup;
use crate::cluster_access::ClusterAccess;
use crate::defrag::disarm_restored;
use crate::interrupted_restore::InterruptedRestore;
use crate::leadership::settles;
use crate::node::{FIRST_BOOT_TIMEOUT, NodeError, RemoteNode, RestoreSpec};
use crate::snapshot::{self, OpenSnapshot};
use crate::stage::Report;
use crate::survey::Survey;
use crate::unfinished::Unfinished;
use imgbuild_base::{AnyError, Failure, TreePath, event::Unit, with_causes};
use imgbuild_cluster::{config::peer_urls, directories, log_dir};
use imgbuild_engine::project::epoch;
use imgbuild_engine::project::request::Request;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;
use std::io::Seek as _;
use std::path::{Path, PathBuf};

/// Revision bump: more than any cluster writes between a snapshot and its loss.
const MORE_REVISIONS: u64 = 1_000_000_000;

/// The source of the restored data.
pub enum RestoreSource<'a> {
    Snapshot(OpenSnapshot),
    /// The only surviving member. Its data is saved to a file, which this function opens.
    Survivor(&'a dyn Fn(&Path) -> Result<OpenSnapshot, AnyError>),
}

/// File name for the surviving member's snapshot.
const SURVIVOR: &str = "survivor";

/// Restores all members of the request's recipe from a snapshot, as a new cluster.
pub fn run(
    request: &Request,
    source: RestoreSource<'_>,
    report: Report<'_>,
) -> Result<(), AnyError> {
    let cluster = ClusterAccess::find(request)?;
    let interrupted = InterruptedRestore::of(&request.out);
    let mut snapshot = match source {
        RestoreSource::Snapshot(snapshot) => snapshot,
        RestoreSource::Survivor(open) => open(&survivor(request, &cluster, &interrupted, report)?)?,
    };
    restore(request, &cluster, &mut snapshot, &interrupted)?;
    interrupted.end();
    Ok(())
}

/// Saves the surviving member's data and returns the path. The file is kept, because it may be the
/// only copy if the restore fails.
fn survivor(
    request: &Request,
    cluster: &ClusterAccess,
    interrupted: &InterruptedRestore,
    report: Report<'_>,
) -> Result<PathBuf, AnyError> {
    let events = &request.events;
    let survey = Survey::take(&cluster.client, &cluster.addresses.members);
    let is_silent = survey.members.iter().all(|member| member.answer.is_err());
    if let Some(file) = interrupted.snapshot().filter(|_| is_silent) {
        events.warn(format!(
            "no member answers since this was interrupted: going on with the data in {}",
            file.display()
        ));
        return Ok(file);
    }
    let (file, member) = backup::save(request, &cluster.client, &survey, SURVIVOR, report)?;
    events.note(format!("using the data of {member}, the surviving member"));
    Ok(file)
}

/// Replaces the data on all members, and moves the old data aside. Nothing changes until every
/// member has restored the snapshot.
fn restore(
    request: &Request,
    cluster: &ClusterAccess,
    snapshot: &mut OpenSnapshot,
    interrupted: &InterruptedRestore,
) -> Result<(), AnyError> {
    let (recipe, events) = (&request.project.recipe, &request.events);
    let ClusterAccess {
        keys,
        client,
        addresses,
        ..
    } = cluster;
    let now = epoch::now(events)?;
    let unfinished = Unfinished::begin();
    unfinished.now("the cluster is as it was");
    let OpenSnapshot {
        path: file,
        content,
    } = snapshot;
    let checked = snapshot::check(content)?;
    let (size, _) = checked.ok_or_else(|| {
        Failure::Verify.error(format!(
            "{} is not a snapshot or is damaged: its SHA-256 does not match the one at the end of the file",
            file.display()
        ))
    })?;
    let mark = now.seconds_u32();
    let mut nodes = Vec::new();
    for node in recipe.members() {
        let reached = RemoteNode::find(node.node.name.as_str(), addresses, keys)?;
        reached.wait(FIRST_BOOT_TIMEOUT, events)?;
        reached.hold()?;
        let dirs: Vec<&TreePath> = directories(node.etcd).collect();
        nodes.push((node, reached, dirs));
    }
    for (node, reached, dirs) in &nodes {
        content.rewind()?;
        let what = format!("restoring on {}", node.name);
        let task = events.start(what, Some(size), Unit::Bytes);
        let command = command(recipe, *node, mark);
        let restored = RestoreSpec { mark, size, dirs };
        reached
            .restore(restored, &command, content, &task)
            .map_err(|error| {
                AnyError::from(error).hint(
                    "the cluster has not changed. Each member stores the new data next to the old until all \
                     nodes are ready, which takes twice the space",
                )
            })?;
        task.done();
    }
    let stopped = |error: NodeError| {
        let error = Failure::Cluster.error(format!(
            "all members were stopped, but not all of them have started with the restored data: {}",
            with_causes(&error)
        ));
        error.hint(format!(
            "once all nodes are reachable, run: `imgbuild restore NAME {}`",
            file.display()
        ))
    };
    interrupted.begin(file)?;
    unfinished
        .now("the members have stopped, and not all of them have begun with the snapshot's data");
    for (node, reached, _) in &nodes {
        let task = events.start(format!("stopping etcd on {}", node.name), None, Unit::Items);
        reached.stop_etcd().map_err(stopped)?;
        task.done();
    }
    for (node, reached, dirs) in &nodes {
        let what = format!("starting etcd on {} with the restored data", node.name);
        let task = events.start(what, None, Unit::Items);
        reached.start_restored_etcd(mark, dirs).map_err(stopped)?;
        task.done();
    }
    unfinished.now(
        "all members have begun with the snapshot's data, and need some time to find together",
    );
    let task = events.start("waiting for the cluster", None, Unit::Items);
    let all = recipe.members().count();
    let serves = || {
        let survey = Survey::take(client, &addresses.members);
        survey.spare().is_some() && survey.voters().filter(|voter| voter.serves()).count() == all
    };
    if !settles(serves) {
        let text = "the members have started with the restored data, but have no quorum yet";
        let hint = "`imgbuild status` shows what is missing";
        return Err(Failure::Cluster.error(text).hint(hint));
    }
    // The snapshot may contain alarms of members that no longer exist.
    disarm_restored(client, &addresses.members)?;
    task.done();
    Ok(())
}

/// Builds the command that restores the snapshot in a node's data directory. No argument contains a
/// space.
fn command(recipe: &Recipe, node: MemberNode<'_>, mark: u32) -> String {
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
            command(&recipe, recipe.members().next().unwrap(), 7)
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
