//! The data that restores and replacements have moved to `before-MARK` on a member.
//!
//! It is deleted once its database is saved and verified on this machine. Without such a copy, only the
//! user can give it up.

use super::member_data::{DiskData, MemberData};
use super::members::{LockedMember, RestoreTarget};
use super::space;
use crate::cluster_access::ClusterAccess;
use crate::drift::running_etcd;
use crate::node::{DataTag, DataUsage, NodeError, RemoteNode, Space, StoredData};
use crate::restore::backup;
use imgbuild_base::{AnyError, ByteSize, Untrusted, with_causes};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::resolved::MemberNode;
use std::fmt;
use std::path::PathBuf;

/// Succeeds if the user gives up this data.
pub type DiscardCallback<'a> = &'a dyn Fn(&[UnsavedData]) -> Result<(), AnyError>;

/// A member's data that cannot be saved.
#[derive(Clone, Debug)]
pub struct UnsavedData {
    node: String,
    dir: String,
    size: Space,
    reason: String,
}

impl fmt::Display for UnsavedData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (size, reason) = (ByteSize::bytes(self.size.total()), Untrusted(&self.reason));
        write!(f, "/{} on {} ({size}): {reason}", self.dir, self.node)
    }
}

/// The result of an attempt to save a member's data from its disk.
pub(super) enum DiskCopy {
    Saved(PathBuf),
    /// It has neither a database nor a log.
    Needless,
    Failed(UnsavedData),
}

impl DiskCopy {
    /// Saves the `data` in `dir` as `NAME.db`. Fails if the cause does not lie with the data.
    pub(super) fn save(
        request: &BuildRequest,
        agent: &RemoteNode<'_>,
        dir: &str,
        data: StoredData,
        name: &str,
    ) -> Result<Self, AnyError> {
        let (node, file) = (
            agent.name,
            backup::unused_path(backup::output_dir(request)?, name),
        );
        let reason = match MemberData::save_from_directory(request, agent, dir, file) {
            Ok(DiskData::Saved(MemberData { file, .. })) => {
                let note = format!("saved the data in /{dir} on {node} as {}", file.display());
                request.events.note(note);
                return Ok(Self::Saved(file));
            }
            Ok(DiskData::Blank) if !data.has_log => return Ok(Self::Needless),
            Ok(DiskData::Blank) => "it has a log, but no database".to_owned(),
            Ok(DiskData::Unknown(reason)) => reason.to_owned(),
            Err(error) => match error.downcast_ref() {
                Some(NodeError::Refused { message, .. }) => message.clone(),
                _ => return Err(error),
            },
        };
        Ok(Self::Failed(UnsavedData {
            node: node.to_owned(),
            dir: dir.to_owned(),
            size: data.size,
            reason,
        }))
    }
}

/// A member's former data, after the attempt to save it.
#[derive(Default)]
pub(super) struct FormerData {
    saved: Vec<(DataTag, Space)>,
    unsaved: Vec<(DataTag, UnsavedData)>,
    files: Vec<PathBuf>,
}

impl FormerData {
    /// Changes nothing on the member.
    pub(super) fn save(
        request: &BuildRequest,
        member: &LockedMember<'_>,
        usage: &DataUsage,
        prefix: &str,
    ) -> Result<Self, AnyError> {
        let mut former = Self::default();
        for (&mark, &data) in &usage.former {
            let name = format!("{prefix}former-{}-{mark}", member.agent.name);
            let dir = member.paths().former_dir(mark);
            match DiskCopy::save(request, &member.agent, &dir, data, &name)? {
                DiskCopy::Saved(file) => {
                    former.saved.push((mark, data.size));
                    former.files.push(file);
                }
                DiskCopy::Needless => former.saved.push((mark, data.size)),
                DiskCopy::Failed(unsaved) => former.unsaved.push((mark, unsaved)),
            }
        }
        Ok(former)
    }

    pub(super) fn saved_size(&self) -> Space {
        self.saved.iter().map(|(_, size)| *size).sum()
    }

    pub(super) fn total_size(&self) -> Space {
        self.saved_size() + self.unsaved().map(|data| data.size).sum()
    }

    pub(super) fn unsaved(&self) -> impl Iterator<Item = &UnsavedData> {
        self.unsaved.iter().map(|(_, data)| data)
    }

    pub(super) fn delete_saved(&self, member: &LockedMember<'_>) -> Result<(), NodeError> {
        let mut marks = self.saved.iter().map(|(mark, _)| *mark);
        marks.try_for_each(|mark| member.agent.delete_former_data(mark, &member.paths()))
    }

    /// The user must have agreed to this.
    pub(super) fn delete_unsaved(&self, member: &LockedMember<'_>) -> Result<(), NodeError> {
        let mut marks = self.unsaved.iter().map(|(mark, _)| *mark);
        marks.try_for_each(|mark| member.agent.delete_former_data(mark, &member.paths()))
    }
}

/// Moves the former data that can be saved to this machine, and warns about the rest.
pub(super) fn move_here(
    request: &BuildRequest,
    member: &LockedMember<'_>,
    usage: &DataUsage,
    prefix: &str,
) -> Result<(), AnyError> {
    let former = FormerData::save(request, member, usage, prefix)?;
    former.delete_saved(member)?;
    for data in former.unsaved() {
        request.events.warn(format!(
            "kept {data}. To delete it without a copy, run `imgbuild restore NAME --clean-up --discard-unsaved`"
        ));
    }
    Ok(())
}

pub(super) fn warn_of_leftovers(request: &BuildRequest, node: &str, error: &AnyError) {
    request.events.warn(format!(
        "{node} may still have its former data: {}. To try again, run `imgbuild restore NAME --clean-up`",
        with_causes(&**error)
    ));
}

/// Moves a locked member's former data to this machine, if it takes space that etcd or a snapshot may need.
pub(crate) fn relieve_member(request: &BuildRequest, node: MemberNode<'_>, agent: RemoteNode<'_>) {
    let (member, prefix) = (
        LockedMember::new(node, agent),
        RestoreTarget::find(request).file_prefix(),
    );
    let moved = match agent.measure_data(&member.paths()) {
        Ok(usage) if space::is_crowded(&usage, 0) => move_here(request, &member, &usage, prefix),
        Ok(_) | Err(NodeError::Outdated(_)) => Ok(()),
        Err(error) => Err(error.into()),
    };
    if let Err(error) = moved {
        warn_of_leftovers(request, agent.name, &error);
    }
}

#[derive(Debug, Default)]
pub struct CleanUpOutcome {
    pub saved: Vec<PathBuf>,
    /// The number of databases that were deleted without a copy.
    pub discarded: usize,
}

/// Removes all former data, and the remains of interrupted restores, from the members. One that fails
/// does not hold up the others.
pub fn clean_up(
    request: &BuildRequest,
    discard: DiscardCallback<'_>,
) -> Result<CleanUpOutcome, AnyError> {
    let cluster = ClusterAccess::find(request)?;
    let prefix = RestoreTarget::of(request, &cluster).file_prefix();
    let mut outcome = CleanUpOutcome::default();
    let clean_member = |node: MemberNode<'_>| -> Result<(), AnyError> {
        let member = LockedMember::new(node, cluster.find_node(node.node.name.as_str())?);
        // This finds the user name.
        member.agent.boot_state()?;
        member.agent.lock()?;
        running_etcd::check_setup(&member.agent, node, None)?;
        let usage = member.agent.measure_data(&member.paths())?;
        member.agent.abandon_restore(&member.dirs)?;
        let former = FormerData::save(request, &member, &usage, prefix)?;
        former.delete_saved(&member)?;
        let unsaved = Vec::from_iter(former.unsaved().cloned());
        if !unsaved.is_empty() {
            discard(&unsaved)?;
            former.delete_unsaved(&member)?;
        }
        outcome.discarded += unsaved.len();
        outcome.saved.extend(former.files);
        Ok(())
    };
    let results = Vec::from_iter(request.project.recipe.members().map(clean_member));
    results.into_iter().collect::<Result<(), _>>()?;
    Ok(outcome)
}
