//! Keeps the list of etcd's users on an older disk from becoming the cluster's.
//!
//! Each member applies the list in its system, unless a mark in its data records that list as applied
//! (`overlays/etcd/users`). New data has no mark. So before a node gets new data, it is given the cluster's
//! list, which replaces its own until its next deploy. If the data has that list already, it also gets the mark.

mod choice;
pub(crate) mod existing;

use crate::cluster_access::ClusterAccess;
use crate::node::{NodeError, NodeUsers, RemoteNode, UserList, query_each};
use crate::progress::patience::{PollResult, wait_for};
use crate::survey::leadership::SETTLE_TIMEOUT;
use choice::{Provenance, find_newest};
use imgbuild_base::{AnyError, Digest, Failure};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;

/// The users of a cluster, for a node that is about to join it.
pub(crate) struct JoiningUsers {
    newcomer: NodeUsers,
    /// `None` if the cluster has no list, or no member reports it.
    current: Option<UserList>,
}

impl JoiningUsers {
    /// Fails if the node would impose its own list on the cluster.
    pub(crate) fn check_disk(
        recipe: &Recipe,
        agent: &RemoteNode<'_>,
        node: MemberNode<'_>,
    ) -> Result<(), AnyError> {
        let users = agent.read_users(&node.etcd.data_dir)?;
        if !users.is_too_old || recipe.applied_rights().is_none() && users.own.is_none() {
            return Ok(());
        }
        let name = agent.name;
        let error = Failure::Cluster.error(format!(
            "{name} runs a system of imgbuild 0.6.0 or older, which cannot take over the cluster's etcd users"
        ));
        Err(error.hint(format!(
            "the cluster has not changed. Write its disk again with `imgbuild flash NAME {name}`, then run \
             this command again"
        )))
    }

    /// Asks the cluster's other members, which are the recipe's for which `is_member` holds.
    pub(crate) fn find(
        recipe: &Recipe,
        cluster: &ClusterAccess,
        newcomer: MemberNode<'_>,
        is_member: impl Fn(&MemberNode<'_>) -> bool,
    ) -> Result<Self, NodeError> {
        let read = |node: &MemberNode<'_>| {
            let agent = cluster.find_node(node.name.as_str())?;
            agent.read_users(&node.etcd.data_dir)
        };
        let newcomer = read(&newcomer)?;
        let mut members = Vec::from_iter(recipe.members().filter(is_member));
        if recipe.applied_rights().is_none() && newcomer.own.is_none() {
            members.clear();
        }
        // A member that does not respond must not stand in the way. Without any, the newcomer applies nothing.
        let members = Vec::from_iter(query_each(&members, read).into_iter().flatten());
        let members = Vec::from_iter(members.iter().map(|users| (users, Provenance::Cluster)));
        Ok(Self {
            current: find_newest(&members),
            newcomer,
        })
    }

    pub(crate) fn hand_over(&self, agent: &RemoteNode<'_>) -> Result<(), NodeError> {
        let current = self.current.as_ref();
        give(
            agent,
            &self.newcomer,
            current,
            current.map(|list| list.digest),
        )
    }
}

/// The one list that all members apply to restored data.
pub(crate) struct RestoredUsers<'a> {
    members: Vec<(RemoteNode<'a>, NodeUsers)>,
    list: Option<UserList>,
    /// Set if the data is known to have the list, so that users who were made by hand can stay.
    applied: Option<Digest>,
}

/// The origin of restored data.
#[derive(Clone, Copy, Debug)]
pub(crate) enum DataOrigin<'a> {
    File,
    /// A snapshot on this member's disk.
    SnapshotOf(&'a str),
    /// This member's current data.
    Survivor(&'a str),
}

impl<'a> RestoredUsers<'a> {
    /// Chooses the newest list that a member has confirmed, or else the checkout's. Changes nothing.
    pub(crate) fn choose(
        request: &'a BuildRequest,
        cluster: &'a ClusterAccess,
        origin: DataOrigin<'_>,
    ) -> Result<Self, AnyError> {
        let read = |node: MemberNode<'a>| -> Result<_, NodeError> {
            let agent = cluster.find_node(node.node.name.as_str())?;
            Ok((agent, agent.read_users(&node.etcd.data_dir)?))
        };
        let members = request.project.recipe.members().map(read);
        let members = members.collect::<Result<Vec<_>, _>>()?;
        let list = choose_list(request, cluster, &members, origin)?;
        let digest = list.as_ref().map(|list| list.digest);
        for (agent, users) in &members {
            let own = users.own.as_ref();
            if users.is_too_old && own.is_some_and(|own| Some(own.digest) != digest) {
                request.events.warn(format!(
                    "{} runs an older system, and will apply its own, different list of etcd users; to correct \
                     them afterwards, run `imgbuild deploy NAME`",
                    agent.name
                ));
            }
        }
        let applied = members.iter().find_map(|(agent, users)| match origin {
            DataOrigin::Survivor(name) if name == agent.name => Some(users.applied?.digest),
            _ => None,
        });
        Ok(Self {
            applied: applied.filter(|applied| Some(*applied) == digest),
            members,
            list,
        })
    }

    /// Must precede the start of etcd with the restored data.
    pub(crate) fn hand_over(&self) -> Result<(), NodeError> {
        let mut members = self.members.iter();
        members.try_for_each(|(agent, users)| give(agent, users, self.list.as_ref(), self.applied))
    }

    /// Waits until all members have applied the list. Before that, the snapshot's removed users have access, and a
    /// change by hand would be undone. The data is restored in any case, so a timeout is only a warning.
    pub(crate) fn await_applied(&self, request: &BuildRequest) {
        let is_applicable = |list: &&UserList| list.text.is_some() && !list.is_empty();
        let Some(list) = self.list.as_ref().filter(is_applicable) else {
            return;
        };
        for (node, (agent, before)) in request.project.recipe.members().zip(&self.members) {
            if before.is_too_old || before.own.is_none() {
                continue;
            }
            let look = || match agent.read_users(&node.etcd.data_dir) {
                Ok(users) if users.applied.is_some_and(|mark| mark.digest == list.digest) => {
                    PollResult::Done(())
                }
                _ => PollResult::NotYet(()),
            };
            let name = agent.name;
            let what = format!("waiting for etcd's users on {name}");
            if wait_for(&what, SETTLE_TIMEOUT, &request.events, look).is_err() {
                request.events.warn(format!(
                    "{name} has not applied etcd's users yet: see `imgbuild logs NAME {name} etcd-users`"
                ));
            }
        }
    }
}

fn choose_list(
    request: &BuildRequest,
    cluster: &ClusterAccess,
    members: &[(RemoteNode<'_>, NodeUsers)],
    origin: DataOrigin<'_>,
) -> Result<Option<UserList>, AnyError> {
    let members = members.iter().map(|(agent, users)| match origin {
        DataOrigin::SnapshotOf(name) | DataOrigin::Survivor(name) if name == agent.name => {
            (users, Provenance::Cluster)
        }
        _ if users.is_deployed => (users, Provenance::Cluster),
        _ => (users, Provenance::Unknown),
    });
    let has_users = request.project.recipe.applied_rights().is_some();
    match choice::choose_for_restore(&Vec::from_iter(members), has_users) {
        choice::Choice::NoList => Ok(None),
        choice::Choice::Confirmed(list) => Ok(Some(list)),
        choice::Choice::Checkout => show_checkout(request, cluster),
    }
}

/// Returns the checkout's list, after naming its users.
fn show_checkout(
    request: &BuildRequest,
    cluster: &ClusterAccess,
) -> Result<Option<UserList>, AnyError> {
    let composer = request.composer(&cluster.secret)?;
    let composer = composer.with_secret_files(request.secret_files()?);
    let Some(text) = composer.list_etcd_users()? else {
        return Ok(None);
    };
    let users = text.lines().filter_map(|line| line.strip_prefix("user "));
    request.events.note(format!(
        "no member has a confirmed list of etcd users, so the restored data gets the checkout's: {}",
        Vec::from_iter(users).join(", ")
    ));
    Ok(Some(UserList::new(text)))
}

fn give(
    agent: &RemoteNode<'_>,
    users: &NodeUsers,
    list: Option<&UserList>,
    applied: Option<Digest>,
) -> Result<(), NodeError> {
    let has_no_lists = list.is_none() && users.own.is_none() && users.stored.is_none();
    if users.is_too_old || has_no_lists {
        return Ok(());
    }
    agent.store_users(users, list, applied)
}
