//! The steps that replace the members' data within the space of their disks.
//!
//! A member's present data is deleted only after it is saved, and after the snapshot has unpacked
//! somewhere: on a member, or else on this machine.

use super::former_data::{self, DiscardCallback, DiskCopy, FormerData};
use super::local_etcd;
use super::member_data::MemberData;
use super::member_snapshots::SnapshotCopies;
use super::members::LockedMember;
use super::present_data::PresentData;
use super::space::{self, Placement};
use super::unpack::unpack_on;
use crate::cluster_access::ClusterAccess;
use crate::node::{DataTag, DataUsage, NodeError};
use crate::progress::patience::with_progress;
use crate::snapshot::OpenSnapshot;
use imgbuild_base::{AnyError, Failure, event::Unit, with_causes};
use imgbuild_engine::project::request::BuildRequest;
use std::io::Seek as _;

pub(super) struct Replacement<'a> {
    request: &'a BuildRequest,
    /// Of the files that it saves.
    prefix: &'a str,
    mark: DataTag,
    /// The first one stops last, and starts first.
    members: Vec<MemberPlan<'a>>,
}

struct MemberPlan<'a> {
    member: &'a LockedMember<'a>,
    /// `None` if its agent is too old to measure or delete data.
    usage: Option<DataUsage>,
    placement: Placement,
    /// See [`space::is_crowded`]. Otherwise nothing is copied or deleted until the cluster works again.
    is_crowded: bool,
    former: FormerData,
    needs_unsaved_space: bool,
    snapshots: SnapshotCopies,
}

impl<'a> MemberPlan<'a> {
    fn new(
        request: &BuildRequest,
        member: &'a LockedMember<'a>,
        size: u64,
        prefix: &str,
    ) -> Result<Self, AnyError> {
        let mut plan = Self {
            member,
            usage: None,
            placement: Placement::Beside,
            is_crowded: false,
            former: FormerData::default(),
            needs_unsaved_space: false,
            snapshots: SnapshotCopies::default(),
        };
        let usage = match member.agent.measure_data(&member.paths()) {
            Err(NodeError::Outdated(_)) => return Ok(plan),
            usage => usage?,
        };
        plan.is_crowded = space::is_crowded(&usage, size);
        if plan.is_crowded {
            plan.former = FormerData::save(request, member, &usage, prefix)?;
        }
        let placement = space::place(&usage, size, plan.former.saved_size());
        plan.needs_unsaved_space = placement.is_err();
        plan.placement = placement
            .or_else(|_| space::place(&usage, size, plan.former.total_size()))
            .map_err(|missing| no_space_error(member.agent.name, missing))?;
        plan.usage = Some(usage);
        Ok(plan)
    }

    const fn name(&self) -> &'a str {
        self.member.agent.name
    }
}

fn no_space_error(node: &str, missing: u64) -> AnyError {
    let text =
        format!("not enough space on {node} to unpack the snapshot, even without its present data");
    Failure::Cluster.error(text).hint(format!(
        "the cluster has not changed. Enlarge the disk by at least {} MiB and reboot, or delete as much of \
         your services' files",
        missing.div_ceil(1 << 20)
    ))
}

impl<'a> Replacement<'a> {
    /// Plans for a snapshot of `size` bytes. Changes nothing on the members.
    pub(super) fn plan(
        request: &'a BuildRequest,
        members: &'a [LockedMember<'a>],
        size: u64,
        prefix: &'a str,
    ) -> Result<Self, AnyError> {
        let plan = |member| MemberPlan::new(request, member, size, prefix);
        Ok(Self {
            request,
            prefix,
            members: members.iter().map(plan).collect::<Result<_, _>>()?,
            mark: DataTag::now(),
        })
    }

    fn placed(&self, placement: Placement) -> impl DoubleEndedIterator<Item = &MemberPlan<'a>> {
        self.members
            .iter()
            .filter(move |plan| plan.placement == placement)
    }

    pub(super) fn warn_if_short_of_space(&self) {
        let names = Vec::from_iter(self.placed(Placement::Instead).map(MemberPlan::name));
        if !names.is_empty() {
            self.request.events.warn(format!(
                "the present and the restored data do not fit together on {}: the present data will be \
                 saved on this machine and then deleted, and etcd stays down while the snapshot is unpacked",
                names.join(", ")
            ));
        }
    }

    /// Deletes former data, and copies the snapshots that may have to go.
    pub(super) fn make_space(&mut self, discard: DiscardCallback<'_>) -> Result<(), AnyError> {
        let needy = self.members.iter().filter(|plan| plan.needs_unsaved_space);
        let unsaved = Vec::from_iter(needy.flat_map(|plan| plan.former.unsaved().cloned()));
        if !unsaved.is_empty() {
            discard(&unsaved)?;
        }
        for plan in self.members.iter_mut().filter(|plan| plan.is_crowded) {
            plan.former.delete_saved(plan.member)?;
            if plan.needs_unsaved_space {
                plan.former.delete_unsaved(plan.member)?;
            }
            plan.snapshots = SnapshotCopies::fetch(self.request, &plan.member.agent, self.prefix);
        }
        Ok(())
    }

    /// Unpacks the snapshot on the members that have the space, or else on this machine.
    pub(super) fn unpack_beside(&self, snapshot: &mut OpenSnapshot) -> Result<(), AnyError> {
        for plan in self.placed(Placement::Beside) {
            self.unpack(plan, snapshot)
                .map_err(|error| unpack_error(plan, error))?;
        }
        if self.placed(Placement::Beside).next().is_some() {
            return Ok(());
        }
        snapshot.content.rewind()?;
        let what = "unpacking the snapshot on this machine";
        let unpack = || local_etcd::try_unpacking(self.request, &mut snapshot.content);
        with_progress(what, &self.request.events, unpack).map_err(|error| {
            error.while_doing(what).hint(
                "the cluster has not changed. No member has the space to try the snapshot next to its \
                 data, so this machine must: fix the cause, or enlarge one member's disk and reboot it",
            )
        })
    }

    fn unpack(&self, plan: &MemberPlan<'_>, snapshot: &mut OpenSnapshot) -> Result<(), AnyError> {
        let (member, size) = (plan.member, snapshot.content.metadata()?.len());
        unpack_on(self.request, member, snapshot, self.mark)?;
        let usage = plan.usage.as_ref();
        if let Some(quota) = usage.and_then(|usage| space::find_quota_to_keep(usage, size)) {
            member.agent.keep_quota(self.mark, quota, &member.paths())?;
        }
        Ok(())
    }

    /// Saves the data that must go before the cluster restarts, and that `present` does not include.
    pub(super) fn save_rest(
        &self,
        cluster: &ClusterAccess,
        present: &mut PresentData,
        discard: DiscardCallback<'_>,
    ) -> Result<(), AnyError> {
        let mut unsaved = Vec::new();
        for plan in self.placed(Placement::Instead) {
            if !present.dispensable.contains(plan.name())
                && let DiskCopy::Failed(data) = self.save_member(cluster, plan)?
            {
                unsaved.push(data);
            }
        }
        if !unsaved.is_empty() {
            discard(&unsaved)?;
        }
        let names = self
            .placed(Placement::Instead)
            .map(|plan| plan.name().to_owned());
        present.dispensable.extend(names);
        Ok(())
    }

    fn save_member(
        &self,
        cluster: &ClusterAccess,
        plan: &MemberPlan<'_>,
    ) -> Result<DiskCopy, AnyError> {
        let (
            Self {
                request, prefix, ..
            },
            node,
        ) = (self, plan.name());
        let mut addresses = cluster.addresses.members.iter();
        if let Some(address) = addresses.find(|address| address.node.as_deref() == Some(node))
            && let Some(data) =
                MemberData::save_from_etcd(request, &cluster.client, address, prefix)?
        {
            let note = format!(
                "saved the present data of {node} as {}",
                data.file.display()
            );
            request.events.note(note);
            return Ok(DiskCopy::Saved(data.file));
        }
        let LockedMember {
            node: member,
            agent,
            ..
        } = plan.member;
        let data = plan.usage.as_ref().map_or_default(|usage| usage.present);
        let name = format!("{prefix}data-of-{node}");
        DiskCopy::save(request, agent, member.etcd.data_dir.as_str(), data, &name)
    }

    /// Deletes the unpacked data of a restore that does not go on.
    pub(super) fn abandon(&self) {
        for plan in self.placed(Placement::Beside) {
            // The error that ends the restore matters more, and the next one deletes it too.
            let _ = plan.member.agent.abandon_restore(&plan.member.dirs);
        }
    }

    /// Restarts all members with the restored data.
    pub(super) fn switch(
        &self,
        snapshot: &mut OpenSnapshot,
        present: &PresentData,
    ) -> Result<(), AnyError> {
        let start = |what: String| self.request.events.start(what, None, Unit::Items);
        for plan in self.members.iter().rev() {
            let task = start(format!("stopping etcd on {}", plan.name()));
            plan.member.agent.stop_etcd()?;
            task.done();
        }
        // One at a time, so that a failure leaves the others with their data.
        for plan in self.placed(Placement::Instead).rev() {
            self.delete_present(plan.member)?;
            self.unpack(plan, snapshot)?;
        }
        for plan in &self.members {
            let LockedMember { agent, dirs, .. } = plan.member;
            let task = start(format!(
                "starting etcd on {} with the restored data",
                agent.name
            ));
            // Otherwise the member would delete snapshots in its place.
            let is_in_the_way = plan.is_crowded && plan.placement == Placement::Beside;
            if is_in_the_way && present.dispensable.contains(agent.name) {
                self.delete_present(plan.member)?;
            }
            agent.start_restored_etcd(self.mark, dirs)?;
            task.done();
        }
        Ok(())
    }

    fn delete_present(&self, member: &LockedMember<'_>) -> Result<(), NodeError> {
        member.agent.move_data_aside(self.mark, &member.dirs)?;
        member.agent.delete_former_data(self.mark, &member.paths())
    }

    /// Removes the former data from a cluster that works again. A failure is only a warning.
    pub(super) fn clean_up(&self, present: &PresentData) {
        let clean_member = |plan: &MemberPlan<'_>| -> Result<(), AnyError> {
            let (agent, paths) = (&plan.member.agent, plan.member.paths());
            if present.dispensable.contains(agent.name) {
                agent.delete_former_data(self.mark, &paths)?;
            }
            let usage = agent.measure_data(&paths)?;
            former_data::move_here(self.request, plan.member, &usage, self.prefix)?;
            plan.snapshots.keep_lost(self.request, agent)
        };
        for plan in self.members.iter().filter(|plan| plan.usage.is_some()) {
            if let Err(error) = clean_member(plan) {
                former_data::warn_of_leftovers(self.request, plan.name(), &error);
            }
        }
    }
}

fn unpack_error(plan: &MemberPlan<'_>, error: AnyError) -> AnyError {
    let cause = with_causes(&*error);
    let is_short = cause.contains("space") || cause.contains("cannot write the snapshot");
    if is_short && plan.usage.is_none() {
        return error.hint(format!(
            "the cluster has not changed. The system of {0} is too old to make space for a restore: run \
             `imgbuild deploy NAME`, or `imgbuild deploy NAME {0}` if other nodes are lost, and then restore again",
            plan.name()
        ));
    }
    error.hint("the cluster has not changed. Fix the cause, and run the same command again")
}
