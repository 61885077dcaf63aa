//! The snapshots that members keep on their own disks.

use crate::cluster_access::ClusterAccess;
use crate::node::{FIRST_BOOT_TIMEOUT, RemoteNode, query_each};
use crate::restore::backup;
use imgbuild_base::{AnyError, Failure, TreePath, event::Unit, with_causes};
use imgbuild_engine::output::PendingFile;
use imgbuild_engine::project::request::BuildRequest;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{OffsetDateTime, PrimitiveDateTime};

/// With `every = "never"`, snapshots from before may still be here.
const DEFAULT_DIR: &str = "var/lib/etcd-snapshots";

const NAME_FORMAT: &[BorrowedFormatItem<'_>] =
    format_description!("[year]-[month]-[day]T[hour][minute][second]Z");
const NAME_LEN: usize = "2000-01-01T000000Z".len();

/// The time of a snapshot by its member's clock, in UTC. It is also the snapshot's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotTime(PrimitiveDateTime);

impl SnapshotTime {
    /// Parses `TIME` or `TIME.db`.
    fn parse(name: &str) -> Option<Self> {
        let name = name.trim_suffix(".db");
        PrimitiveDateTime::parse(name, NAME_FORMAT).ok().map(Self)
    }

    /// Finds the time in the name of a file that was copied from a member or a bucket.
    pub(super) fn of_file(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        (0..name.len()).find_map(|start| Self::parse(name.get(start..start + NAME_LEN)?))
    }

    pub fn name(self) -> String {
        self.0.format(NAME_FORMAT).unwrap_or_default()
    }
}

impl fmt::Display for SnapshotTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (hour, minute, second) = self.0.as_hms();
        write!(f, "{} {hour:02}:{minute:02}:{second:02} UTC", self.0.date())
    }
}

/// `NODE/TIME`, or `NODE` for that member's newest snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChoice {
    pub(super) node: String,
    time: Option<SnapshotTime>,
}

impl FromStr for SnapshotChoice {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected NODE, or NODE/TIME as `--list` shows it";
        let (node, time) = match text.split_once('/') {
            Some((node, time)) => (node, Some(SnapshotTime::parse(time).ok_or(EXPECTED)?)),
            None => (text, None),
        };
        let node = node.to_owned();
        Ok(Self { node, time })
    }
}

#[derive(Clone, Copy, Debug)]
pub struct StoredSnapshot {
    pub time: SnapshotTime,
    /// In bytes.
    pub size: u64,
}

/// A member's snapshots, the oldest first, or the reason why they are unknown.
#[derive(Debug)]
pub struct MemberSnapshots {
    pub node: String,
    pub snapshots: Result<Vec<StoredSnapshot>, AnyError>,
}

/// Asks each member's node for its snapshots.
pub fn list_snapshots(request: &BuildRequest) -> Result<Vec<MemberSnapshots>, AnyError> {
    let (cluster, dir) = (ClusterAccess::find_unchecked(request)?, find_dir(request)?);
    let members = request.project.recipe.members();
    let agents = members.map(|member| cluster.find_node(member.node.name.as_str()));
    let agents = agents.collect::<Result<Vec<_>, _>>()?;
    Ok(query_each(&agents, |agent| MemberSnapshots {
        node: agent.name.to_owned(),
        snapshots: list_on(agent, &dir),
    }))
}

fn find_dir(request: &BuildRequest) -> Result<TreePath, AnyError> {
    match &request.project.recipe.snapshots {
        Some(snapshots) => Ok(snapshots.dir.clone()),
        None => TreePath::new(DEFAULT_DIR).map_err(|error| Failure::Other.error(error)),
    }
}

fn list_on(agent: &RemoteNode<'_>, dir: &TreePath) -> Result<Vec<StoredSnapshot>, AnyError> {
    let files = agent.list_snapshots(dir)?;
    let mut snapshots: Vec<_> = files
        .into_iter()
        .filter_map(|(name, size)| {
            let time = SnapshotTime::parse(&name)?;
            Some(StoredSnapshot { time, size })
        })
        .collect();
    snapshots.sort_by_key(|snapshot| snapshot.time);
    Ok(snapshots)
}

/// Copies a snapshot to the output directory, as it is. The copy is kept, because the member may delete
/// its own to make space for the restore.
pub(super) fn fetch(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    choice: &SnapshotChoice,
    prefix: &str,
) -> Result<PathBuf, AnyError> {
    const LIST: &str = "run `imgbuild restore NAME --list` to see the members' snapshots";
    let (node, events) = (choice.node.as_str(), &request.events);
    let mut members = request.project.recipe.members();
    if !members.any(|member| member.name.as_str() == node) {
        let error = Failure::Usage.error(format!("{node} is not a member in the recipe"));
        return Err(error.hint(LIST));
    }
    let (agent, dir) = (cluster.find_node(node)?, find_dir(request)?);
    agent.wait_for_agent(FIRST_BOOT_TIMEOUT, events)?;
    let out = backup::output_dir(request)?;
    let Some(snapshot) = choose(&list_on(&agent, &dir)?, choice.time) else {
        let time = choice.time.map(|time| format!(" of {time}"));
        let text = format!(
            "{node} has no snapshot{} in /{dir}",
            time.unwrap_or_default()
        );
        return Err(Failure::Cluster.error(text).hint(format!(
            "{LIST}. If an earlier restore has fetched it, restore its copy in {}",
            out.display()
        )));
    };
    let name = snapshot.time.name();
    let file = backup::unused_path(out, &format!("{prefix}{node}-{name}"));
    download(request, &agent, snapshot, &file)?;
    Ok(file)
}

fn download(
    request: &BuildRequest,
    agent: &RemoteNode<'_>,
    snapshot: StoredSnapshot,
    file: &Path,
) -> Result<(), AnyError> {
    let (dir, name) = (find_dir(request)?, snapshot.time.name());
    let what = format!("fetching {}/{name}", agent.name);
    let task = request.events.start(what, Some(snapshot.size), Unit::Bytes);
    let pending = PendingFile::begin(file)?;
    agent.download_snapshot(&dir, &format!("{name}.db"), &mut pending.file(), &task)?;
    pending.persist_new()?;
    task.done();
    Ok(())
}

/// Copies of the snapshots that a member may delete to make space for a restore. One of them may be
/// the snapshot that the user should have chosen.
#[derive(Default)]
pub(super) struct SnapshotCopies(Vec<(SnapshotTime, PathBuf)>);

impl SnapshotCopies {
    /// A failure is only a warning: the member deletes snapshots for etcd's sake, too.
    pub(super) fn fetch(request: &BuildRequest, agent: &RemoteNode<'_>, prefix: &str) -> Self {
        let mut copies = Vec::new();
        let mut fetch_all = || -> Result<(), AnyError> {
            for snapshot in list_on(agent, &find_dir(request)?)?.into_iter().rev() {
                let name = format!("{prefix}{}-{}.db", agent.name, snapshot.time.name());
                let file = backup::output_dir(request)?.join(name);
                if !file.exists() {
                    download(request, agent, snapshot, &file)?;
                    copies.push((snapshot.time, file));
                }
            }
            Ok(())
        };
        if let Err(error) = fetch_all() {
            request.events.warn(format!(
                "cannot copy the snapshots of {}, which it may delete to make space: {}",
                agent.name,
                with_causes(&*error)
            ));
        }
        Self(copies)
    }

    /// Deletes the copies of those that the member still has, and names the others.
    pub(super) fn keep_lost(
        &self,
        request: &BuildRequest,
        agent: &RemoteNode<'_>,
    ) -> Result<(), AnyError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let left = list_on(agent, &find_dir(request)?)?;
        for (time, file) in &self.0 {
            if left.iter().any(|snapshot| snapshot.time == *time) {
                fs_err::remove_file(file)?;
            } else {
                request.events.note(format!(
                    "{} needed the space of its snapshot of {time}, which is now {}",
                    agent.name,
                    file.display()
                ));
            }
        }
        Ok(())
    }
}

fn choose(snapshots: &[StoredSnapshot], time: Option<SnapshotTime>) -> Option<StoredSnapshot> {
    let mut snapshots = snapshots.iter().copied();
    // A time far in the future comes from a wrong clock, and would hide all later snapshots.
    let limit = OffsetDateTime::now_utc() + time::Duration::DAY;
    match time {
        Some(time) => snapshots.find(|snapshot| snapshot.time == time),
        None => {
            snapshots.max_by_key(|snapshot| (snapshot.time.0.assume_utc() < limit, snapshot.time))
        }
    }
}
