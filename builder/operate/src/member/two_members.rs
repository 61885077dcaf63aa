//! Replaces one of two members, which leaves no quorum to change the membership.
//!
//! With two voters, a write is acknowledged only once both have it in their logs. So the survivor has them all,
//! although it may not know that the last ones were committed. The new disk starts under the lost member's ID with
//! an empty log, and can only elect the survivor, which then commits its log. The lost member's votes do not matter,
//! because no one else is left to have received them. With more voters, this could elect a member that lacks writes.

use crate::cluster_access::ClusterAccess;
use crate::defrag::clear_restored_alarms;
use crate::drift::moved_nodes::has_peer_urls;
use crate::drift::running_etcd;
use crate::member::capacity::LeaderDatabase;
use crate::member::membership::{JoiningNode, RESTORE_HINT, no_quorum_error};
use crate::node::{FIRST_BOOT_TIMEOUT, NodeError, RemoteNode, StartFailure};
use crate::progress::patience::{PollResult, wait_for};
use crate::progress::unfinished::OperationGuard;
use crate::restore::interrupted_restore::InterruptedRestore;
use crate::restore::{MemberDatabase, SavedDatabase};
use crate::survey::Survey;
use crate::survey::leadership::{SETTLE_TIMEOUT, retry_until_settled};
use imgbuild_base::{AnyError, Failure, Untrusted, counted};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, Node};
use std::time::Duration;

/// Bytes a second that a new member receives over a slow network, onto the slowest SD card.
const SLOWEST_COPY_RATE: u64 = 512 << 10;

/// Returns the other member, if the cluster seems to have two and no quorum. Its data will confirm that.
pub(crate) fn find_survivor<'a>(
    recipe: &'a Recipe,
    survey: &Survey,
    lost: &Node,
) -> Option<MemberNode<'a>> {
    if survey.failure_tolerance().is_some() || survey.is_ambiguous {
        return None;
    }
    // After a restart, etcd lists no members until it has a quorum.
    let is_listed = |node: &MemberNode<'_>| {
        let member = survey.find_by_name(node.name.as_str());
        member.is_none_or(|member| !survey.lacks(member))
    };
    let (own, others): (Vec<_>, Vec<_>) = recipe
        .members()
        .filter(is_listed)
        .partition(|node| node.name == lost.name);
    match (&own[..], &others[..]) {
        ([_], [survivor]) if survey.voters().count() <= 2 => Some(*survivor),
        _ => None,
    }
}

pub(crate) struct PairRepair<'a> {
    pub(crate) request: &'a BuildRequest,
    pub(crate) cluster: &'a ClusterAccess,
    pub(crate) survivor: MemberNode<'a>,
    pub(crate) newcomer: JoiningNode<'a>,
    /// Whether the user has confirmed that the newcomer's own data may be set aside.
    pub(crate) may_discard: bool,
}

impl PairRepair<'_> {
    pub(crate) fn run(&self) -> Result<(), AnyError> {
        let unfinished = OperationGuard::begin();
        self.check_no_restore()?;
        if !self.await_lone_survivor()? {
            return self.finish();
        }
        let saved = self.save_survivor()?;
        LeaderDatabase::of_survivor(self.cluster, self.survivor.name.as_str(), saved.size)
            .check_fit(self.name(), &self.newcomer.reached.health()?)?;
        let own = match self.check_own_data(&saved) {
            // An interrupted run may have started the node, which has caught up meanwhile.
            Err(_) if self.is_whole() => return self.finish(),
            own => own?,
        };

        unfinished.set_current_state(format!("{} has not joined yet", self.name()));
        self.newcomer.prepare(&self.request.events)?;
        // A leader would expect the log that this ID has acknowledged, and the new disk would crash on that.
        self.await_lone_survivor()?;
        self.newcomer.start_without_data()?;
        self.await_both(saved.size)?;
        self.finish()?;
        own.map_or(Ok(()), |own| self.check_nothing_lost(&own))
    }

    const fn name(&self) -> &str {
        self.newcomer.reached.name
    }

    fn survey(&self) -> Survey {
        Survey::take(&self.cluster.client, &self.cluster.addresses.members)
    }

    fn is_whole(&self) -> bool {
        self.survey().failure_tolerance().is_some()
    }

    /// The survivor may have neither its former data nor the restored one.
    fn check_no_restore(&self) -> Result<(), AnyError> {
        let Some(file) = InterruptedRestore::of(&self.request.out).recent_snapshot() else {
            return Ok(());
        };
        let error = Failure::Cluster.error("a restore was interrupted");
        Err(error.hint(format!(
            "to finish it, run `imgbuild restore NAME {}`",
            file.display()
        )))
    }

    /// Waits until there is no leader, which proves that the lost member takes no part. Returns false if
    /// the cluster recovers instead.
    fn await_lone_survivor(&self) -> Result<bool, AnyError> {
        let (name, survivor) = (self.name(), &self.survivor.name);
        let what = format!("waiting until {survivor} has lost contact with {name}");
        let look = || match self.survey() {
            survey if survey.leader.is_none() => PollResult::Done(true),
            survey if survey.failure_tolerance().is_some() => PollResult::Done(false),
            _ => PollResult::NotYet(()),
        };
        wait_for(&what, SETTLE_TIMEOUT, &self.request.events, look).map_err(|()| {
            let text = format!("{name} and {survivor} still have a leader, so both are running");
            Failure::Cluster.error(text).hint(format!(
                "if the former disk of {name} runs in a different machine, switch that off. Otherwise a member \
                 is still catching up, or does not accept clients: see `imgbuild logs NAME {name} etcd`"
            ))
        })
    }

    fn save_survivor(&self) -> Result<SavedDatabase, AnyError> {
        let (node, events) = (self.survivor, &self.request.events);
        let agent = self.cluster.find_node(node.node.name.as_str())?;
        agent.wait_for_agent(FIRST_BOOT_TIMEOUT, events)?;
        agent.lock()?;
        running_etcd::check_setup(&agent, node, None)?;
        match find_failure(&agent)? {
            None => {}
            Some(StartFailure::DamagedLog) => {
                let error = format!("etcd does not start on {}: its log is damaged", node.name);
                let hint = "to rebuild the cluster from its database, run `imgbuild restore NAME --from-survivor`";
                return Err(Failure::Cluster.error(error).hint(hint));
            }
            Some(_) => return Err(self.no_survivor_error("etcd does not start there")?),
        }
        let reason = match MemberDatabase::save(self.request, node, agent)? {
            MemberDatabase::Saved(saved) => {
                if let Err(error) = self.check_members(&saved) {
                    fs_err::remove_file(&saved.file)?;
                    return Err(error);
                }
                let file = saved.file.display();
                events.note(format!("saved the data of {} as {file}", node.name));
                return Ok(saved);
            }
            MemberDatabase::Blank => "it has no data",
            MemberDatabase::Unreadable(reason) => reason,
        };
        Err(self.no_survivor_error(reason)?)
    }

    fn no_survivor_error(&self, reason: &str) -> Result<AnyError, AnyError> {
        let (name, other) = (self.name(), &self.survivor.name);
        let error = Failure::Cluster.error(format!(
            "{name} cannot get the cluster's data from {other}: {reason}"
        ));
        // Only usable data justifies the advice, which would otherwise lead back here.
        let JoiningNode { node, reached, .. } = self.newcomer;
        if find_failure(reached)?.is_none()
            && let MemberDatabase::Saved(own) = MemberDatabase::save(self.request, node, *reached)?
        {
            fs_err::remove_file(own.file)?;
            return Ok(error.hint(format!(
                "{name} has data, so replace the other member: run `imgbuild member NAME replace {other}`"
            )));
        }
        Ok(error
            .hint("restore a snapshot: `imgbuild restore NAME --list` shows those on the members"))
    }

    /// A learner counts, because the end of the survivor's log may have promoted it.
    fn check_members(&self, saved: &SavedDatabase) -> Result<(), AnyError> {
        let members = self.survey().members.into_iter();
        let mut listed = Vec::from_iter(members.filter_map(|member| member.listed));
        if listed.is_empty() {
            listed = saved.list_members()?;
            // etcd 3.5 may record neither promotions nor new addresses in its database. That is safe to
            // ignore: the new member compares the addresses when it starts, and a learner is never elected.
            let version = running_etcd::find_locked_version(self.survivor.node, &self.request.lock);
            if listed.len() == 2 && version.is_some_and(|version| version.minor == 5) {
                return Ok(());
            }
        }
        if listed.len() != 2 || listed.iter().any(|member| member.is_learner) {
            let learners = listed.iter().filter(|member| member.is_learner).count();
            let error = Failure::Cluster.error(format!(
                "the cluster has no quorum, and etcd lists {} and {}, so {} may lack writes",
                counted(listed.len() - learners, "voting member"),
                counted(learners, "learner"),
                self.survivor.name
            ));
            return Err(error.hint(RESTORE_HINT));
        }
        for node in [self.survivor, self.newcomer.node] {
            if !listed.iter().any(|member| has_peer_urls(member, node)) {
                let urls = listed.iter().map(|member| member.peer_urls.join(","));
                let error = Failure::Recipe.error(format!(
                    "etcd lists its members at {}, which does not include the address of {}",
                    Untrusted(&Vec::from_iter(urls).join(" and ")),
                    node.name
                ));
                return Err(error.hint(
                    "undo that change in the recipe. To keep it, switch off the former machine, and run \
                     `imgbuild restore NAME --from-survivor`",
                ));
            }
        }
        Ok(())
    }

    /// Fails if the node has usable data, unless the user insists. Returns a copy of any data that is readable.
    fn check_own_data(&self, survivor: &SavedDatabase) -> Result<Option<SavedDatabase>, AnyError> {
        let (JoiningNode { node, reached, .. }, name) = (self.newcomer, self.name());
        let survey = self.survey();
        if survey.responding().any(|(member, _)| member.name == name) {
            return Err(no_quorum_error(&survey));
        }
        let is_useless = self.may_discard || find_failure(reached)?.is_some();
        let may_discard = is_useless && !survivor.is_empty();
        if may_discard {
            // An etcd that keeps crashing delays the copy, and may spoil it.
            reached.stop_etcd()?;
        }
        let MemberDatabase::Saved(own) = MemberDatabase::save(self.request, node, *reached)? else {
            return Ok(None);
        };
        if may_discard && !own.is_empty() {
            let note = format!("saved the data of {name} as {}", own.file.display());
            self.request.events.note(note);
            return Ok(Some(own));
        }
        fs_err::remove_file(&own.file)?;
        if own.is_empty() {
            return Ok(None);
        }
        let other = &self.survivor.name;
        let error = Failure::Cluster.error(format!(
            "{name} still has data, up to revision {}; that of {other} ends at {}",
            own.revision, survivor.revision
        ));
        Err(error.hint(if survivor.is_empty() {
            format!("replace the other member: run `imgbuild member NAME replace {other}`")
        } else {
            format!(
                "check the network between the two, and see `imgbuild logs NAME {name} etcd`. If etcd cannot \
                 start with that data, pass --yes to set it aside"
            )
        }))
    }

    /// Fails if the data that was set aside had more writes, as when the survivor's disk is an older copy.
    fn check_nothing_lost(&self, own: &SavedDatabase) -> Result<(), AnyError> {
        let survey = self.survey();
        let revisions = survey.responding().map(|(_, status)| status.revision);
        let Some(revision) = revisions.max().filter(|revision| *revision < own.revision) else {
            return Ok(());
        };
        let error = Failure::Cluster.error(format!(
            "the cluster runs at revision {revision}, but the former data of {} reached {}",
            self.name(),
            own.revision
        ));
        Err(error.hint(format!(
            "to return to that data, run `imgbuild restore NAME {}`",
            own.file.display()
        )))
    }

    fn await_both(&self, size: u64) -> Result<(), AnyError> {
        let (name, survivor) = (self.name(), &self.survivor.name);
        let patience = FIRST_BOOT_TIMEOUT + Duration::from_secs(size / SLOWEST_COPY_RATE);
        let what = format!("waiting until {name} has the data of {survivor}");
        let look = || match self.survey().failure_tolerance() {
            Some(_) => PollResult::Done(()),
            None => PollResult::NotYet(()),
        };
        wait_for(&what, patience, &self.request.events, look).map_err(|()| {
            let text = format!("{name} has started, but has not formed a quorum with {survivor}");
            Failure::Cluster.error(text).hint(
                "find the cause with `imgbuild logs NAME all etcd`. If it cannot be repaired, run `imgbuild \
                 restore NAME --from-survivor`",
            )
        })
    }

    fn finish(&self) -> Result<(), AnyError> {
        let (client, addresses) = (&self.cluster.client, &self.cluster.addresses.members);
        let survey = self.survey();
        // The member has kept its ID, and so an alarm about its former data.
        let newcomer = survey.find_by_name(self.name());
        if newcomer.is_some_and(|member| survey.is_corrupt(member)) {
            clear_restored_alarms(client, addresses)?;
        }
        for endpoint in survey.voters().filter_map(|voter| voter.endpoint.as_ref()) {
            retry_until_settled(|| client.check_writing(endpoint))?;
        }
        Ok(self.newcomer.remove_join_layer()?)
    }
}

fn find_failure(agent: &RemoteNode<'_>) -> Result<Option<StartFailure>, NodeError> {
    Ok(agent.health()?.etcd_start.failure)
}
