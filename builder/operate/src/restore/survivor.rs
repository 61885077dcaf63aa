//! Finds and saves the data for `restore --from-survivor`.
//!
//! Nodes with new disks may have founded a cluster with the same cluster ID and member IDs, and
//! with a higher revision. So only the data itself counts: the survivor's must include that of every
//! other member.

use super::database::EMPTY_REVISION;
use super::member_data::{DiskData, MemberData};
use super::members::{RestoreTarget, lock_members};
use crate::cluster_access::ClusterAccess;
use crate::drift::running_etcd;
use crate::restore::backup;
use crate::restore::interrupted_restore::{InterruptedRestore, RestoreRecord, Survivor};
use crate::stage::{OperationStage, StageCallback};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::output::sync_directory_of;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The members' data.
#[derive(Default)]
struct Findings {
    saved: Vec<MemberData>,
    /// A line for each member that may have data, with the reason why it is not saved.
    unknown: Vec<String>,
}

/// Saves the surviving member's data. The file is kept, because it may be the only copy if the
/// restore fails. Also returns the members whose data it includes.
pub(super) fn save(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    survey: &Survey,
    target: RestoreTarget,
    report: StageCallback<'_>,
) -> Result<(RestoreRecord, BTreeSet<String>), AnyError> {
    let (events, prefix) = (&request.events, target.file_prefix());
    let interrupted = InterruptedRestore::of(&request.out);
    let known = match interrupted.read()? {
        None => None,
        Some(record)
            if survey.responding().count() == 0 && interrupted.recent_snapshot().is_some() =>
        {
            events.warn(format!(
                "no member responds; resuming the interrupted restore from {}",
                record.file.display()
            ));
            return Ok((record, BTreeSet::new()));
        }
        // It may have accepted writes since, so its data is saved again.
        Some(RestoreRecord {
            survivor: Some(survivor),
            ..
        }) if is_intact(survey, &survivor) => Some(survivor.name),
        // The survivor's data may have been moved aside already.
        Some(record) => {
            let text = "an earlier restore was interrupted, so the members may not have the cluster's data";
            return Err(Failure::Cluster.error(text).hint(format!(
                "to finish that restore, run `imgbuild restore NAME {}`. To use the members' current data \
                 instead, delete {} and run this command again",
                record.file.display(),
                interrupted.path().display()
            )));
        }
    };
    let findings = Findings::collect(request, cluster, known.as_deref(), prefix)?;
    let included = findings
        .saved
        .iter()
        .map(|data| data.snapshot.member.clone());
    let included = included.collect();
    let data = findings.choose()?;
    let file = backup::unused_path(&request.out, &format!("{prefix}survivor"));
    fs_err::rename(&data.file, &file)?;
    sync_directory_of(&file)?;
    report(OperationStage::Saved(&file, &data.snapshot));
    let name = data.snapshot.member;
    events.note(format!("using the data of {name}, the surviving member"));
    if !data.has_leader {
        events.warn(describe_loss(&request.project.recipe, &name, &included));
    }
    let revision = data.history.revision;
    let record = RestoreRecord {
        file,
        survivor: Some(Survivor { name, revision }),
        undo: None,
    };
    Ok((record, included))
}

/// Only a quorum can commit the end of the survivor's log. Of two members, each has every acknowledged
/// write in its log.
fn describe_loss(recipe: &Recipe, survivor: &str, with_data: &BTreeSet<String>) -> String {
    let loss = format!("the last acknowledged writes may be missing from the data of {survivor}");
    let others = recipe.members().map(|member| member.node.name.as_str());
    match others.filter(|name| *name != survivor).collect::<Vec<_>>()[..] {
        [lost] if !with_data.contains(lost) => format!(
            "{loss}. With two members, `imgbuild member NAME replace {lost}` loses nothing, and needs no restore"
        ),
        _ => loss,
    }
}

/// Whether the survivor runs with its own data, or with the restored copy of it.
fn is_intact(survey: &Survey, survivor: &Survivor) -> bool {
    survey.responding().any(|(member, status)| {
        member.name == survivor.name && status.revision >= survivor.revision
    })
}

impl Findings {
    /// Saves the data of all members, or of the `only` one.
    fn collect(
        request: &BuildRequest,
        cluster: &ClusterAccess,
        only: Option<&str>,
        prefix: &str,
    ) -> Result<Self, AnyError> {
        let ask_etcd =
            |address| MemberData::save_from_etcd(request, &cluster.client, address, prefix);
        let (mut findings, mut silent) = (Self::default(), Vec::new());
        // Before waiting for any node, because a leader may overwrite the survivor at any moment.
        for address in &cluster.addresses.members {
            if only.is_none() || address.node.as_deref() == only {
                match ask_etcd(address)? {
                    Some(data) => findings.saved.push(data),
                    None => silent.push(address),
                }
            }
        }
        for member in lock_members(request, cluster)? {
            let name = member.agent.name;
            let mut addresses = silent.iter().copied();
            let Some(address) = addresses.find(|address| address.node.as_deref() == Some(name))
            else {
                continue;
            };
            // In the wrong directory, there would be no data.
            running_etcd::check_setup(&member.agent, member.node, None)?;
            match MemberData::save_from_disk(request, &member, prefix)? {
                DiskData::Blank => {}
                DiskData::Saved(data) => findings.saved.push(data),
                // Its node may have started only now.
                DiskData::Unknown(reason) => match ask_etcd(address)? {
                    Some(data) => findings.saved.push(data),
                    None => findings
                        .unknown
                        .push(format!("{name}: etcd does not respond, and {reason}")),
                },
            }
        }
        Ok(findings)
    }

    /// Returns the data that includes all the rest, and deletes the copies that add nothing.
    fn choose(mut self) -> Result<MemberData, AnyError> {
        let has_quorum = self.saved.iter().any(|data| data.has_leader);
        self.saved
            .sort_by_key(|data| Reverse((data.history.revision, data.has_leader)));
        let mut distinct: Vec<MemberData> = Vec::new();
        for data in self.saved {
            if distinct
                .iter()
                .any(|kept| kept.history.includes(&data.history))
            {
                fs_err::remove_file(&data.file)?;
            } else {
                distinct.push(data);
            }
        }
        // A working majority needs no survivor, unless it is a new cluster.
        let may_be_new = |data: &MemberData| has_quorum || data.history.revision == EMPTY_REVISION;
        match &distinct[..] {
            [data] if self.unknown.is_empty() || !may_be_new(data) => Ok(distinct.remove(0)),
            [] => {
                let lines: String = self
                    .unknown
                    .iter()
                    .map(|line| format!("\n  {line}"))
                    .collect();
                let error = Failure::Cluster.error(format!("found no member with data{lines}"));
                Err(error.hint(
                    "restore a snapshot instead: `imgbuild restore NAME --list` shows those on the members",
                ))
            }
            _ => {
                let lines = distinct.iter().map(MemberData::describe);
                let mut lines = lines.collect::<Result<Vec<_>, _>>()?;
                lines.extend(self.unknown);
                let error = Failure::Cluster.error(format!(
                    "cannot tell which member has the cluster's history: nodes with new disks may have founded \
                     a new cluster\n  {}",
                    lines.join("\n  ")
                ));
                Err(error.hint(
                    "the cluster has not changed. If one of these files has the right data, run `imgbuild restore \
                     NAME FILE`. Otherwise see `imgbuild restore NAME --list`",
                ))
            }
        }
    }
}
