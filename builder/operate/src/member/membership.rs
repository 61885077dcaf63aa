//! Membership changes in a running cluster.
//!
//! A member that has lost its data must not return under its old ID, because it would have
//! forgotten its votes. It is removed, and its node joins as a new member, initially as a learner.
//! Only the replacement of one of two members makes an exception.

use crate::api::addresses::MemberAddress;
use crate::api::{ApiError, Endpoint, EtcdClient, Member, MemberId};
use crate::defrag::clear_resolved_alarms;
use crate::diagnosis::ClusterFault;
use crate::etcd_users::JoiningUsers;
use crate::node::{DataTag, ETCD_UNIT, LogQuery, LogSource, NodeError, RemoteNode, node_layer_dir};
use crate::survey::leadership::{SETTLE_TIMEOUT, move_leader, retry_until_settled};
use crate::survey::{MemberRole, Survey};
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Events, Failure, Kind, NodeName, Tree, TreePath, Untrusted};
use imgbuild_cluster::config::peer_urls;
use imgbuild_cluster::{Quorum, directories, first_start, is_token_key};
use imgbuild_engine::images::member_layer::MemberLayer;
use imgbuild_recipe::resolved::{self, MemberNode};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

/// Maximum time for a responsive learner to catch up: enough for 2 GiB over a slow network onto the
/// slowest SD card.
const CATCH_UP_TIMEOUT: Duration = Duration::from_mins(60);
/// Interval between attempts to promote it.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const SHOWN_LOG_LINES: u32 = 20;

/// The way out for a cluster that has lost its quorum for good.
pub(crate) const RESTORE_HINT: &str = "switch on the members that are down. If they are lost, start their nodes with \
    new disks, and run `imgbuild restore NAME --from-survivor`: see docs/backup.md";

/// Changes the members of a cluster.
#[derive(Clone, Copy)]
pub(crate) struct Membership<'a> {
    pub(crate) client: &'a EtcdClient,
    pub(crate) addresses: &'a [MemberAddress],
}

/// A node that is about to become a member.
#[derive(Clone, Copy)]
pub(crate) struct JoiningNode<'a> {
    pub(crate) node: MemberNode<'a>,
    pub(crate) reached: &'a RemoteNode<'a>,
    pub(crate) users: &'a JoiningUsers,
    /// Its files, configured to join an existing cluster.
    pub(crate) system: &'a MemberLayer,
    /// The node layer that it runs now, which is configured to bootstrap a new cluster.
    pub(crate) founding: &'a Tree,
}

impl JoiningNode<'_> {
    /// Stops etcd, and configures it to join.
    pub(crate) fn prepare(&self, events: &Events) -> Result<(), NodeError> {
        let running = self.reached.generations()?.running;
        // Stop etcd first, as systemd keeps restarting it. Once it has started as the new member,
        // the cluster relies on its data, which must no longer be moved aside.
        self.reached.stop_etcd()?;
        self.users.hand_over(self.reached)?;
        apply_join_config(self, running, events)
    }

    /// Moves its existing data aside, and starts etcd.
    pub(crate) fn start_without_data(&self) -> Result<(), NodeError> {
        let dirs: Vec<&TreePath> = directories(self.node.etcd).collect();
        self.reached.start_empty_etcd(DataTag::now(), &dirs)
    }

    /// Removes the temporary layer that carried the join configuration.
    pub(crate) fn remove_join_layer(&self) -> Result<(), NodeError> {
        let numbers = Vec::from_iter(self.reached.health()?.generations.into_keys());
        self.reached.prune_generations(&numbers)
    }

    /// Returns the files that the running system gets from the recipe's in order to join.
    fn list_join_files(&self) -> Vec<String> {
        let changed = self.system.own.iter().filter(|(path, entry)| {
            let before = self.founding.get(path).map(|before| &before.kind);
            // The node may run an older image, which lacks what the new unit runs or reads.
            let is_needed =
                first_start::UNIT_NEEDS.contains(&path.as_str()) || is_token_key(path.as_str());
            matches!(entry.kind, Kind::File(_)) && (is_needed || before != Some(&entry.kind))
        });
        changed.map(|(path, _)| path.to_string()).collect()
    }

    /// Fails if the recipe's settings for etcd name a file, such as a certificate, that only a deploy
    /// would bring to the node.
    pub(crate) fn check_files(&self) -> Result<(), AnyError> {
        let (layer, sent) = (&self.system.own, self.list_join_files());
        let settings: String = sent
            .iter()
            .filter(|path| !first_start::UNIT_NEEDS.contains(&path.as_str()))
            .filter_map(|path| std::str::from_utf8(layer.file(path)?).ok())
            .collect();
        let present = self
            .reached
            .running_layer_entries(&self.reached.health()?)?;
        let files = layer
            .iter()
            .filter(|(_, entry)| matches!(entry.kind, Kind::File(_)));
        let mut paths = files.map(|(path, _)| path).chain(&self.system.other_files);
        let missing = paths.find(|path| {
            settings.contains(&path.absolute())
                && !sent.contains(&path.to_string())
                && !present.paths.contains_key(path.as_str())
        });
        let Some(path) = missing else {
            return Ok(());
        };
        let error = Failure::Recipe.error(format!(
            "etcd needs /{path} with this recipe, but {} does not have it",
            self.node.name
        ));
        Err(error.hint(
            "undo that change in the recipe, deploy it first, or write the node's disk again",
        ))
    }
}

impl Membership<'_> {
    /// Returns those of `nodes` that are currently members.
    pub(crate) fn current_members<'n>(
        &self,
        nodes: impl IntoIterator<Item = &'n resolved::Node>,
    ) -> Result<BTreeSet<NodeName>, AnyError> {
        let listed = self.client.members(&self.leader_endpoint()?)?;
        Ok(nodes
            .into_iter()
            .filter(|node| find_member(&listed, node).is_some())
            .map(|node| node.name.clone())
            .collect())
    }

    /// Like [`Self::current_members`], without learners.
    pub(crate) fn current_voters(
        &self,
        nodes: &[resolved::Node],
    ) -> Result<BTreeSet<NodeName>, AnyError> {
        let listed = self.client.members(&self.leader_endpoint()?)?;
        let votes =
            |node: &&resolved::Node| find_member(&listed, node).is_some_and(|it| !it.is_learner);
        Ok(nodes
            .iter()
            .filter(votes)
            .map(|it| it.name.clone())
            .collect())
    }

    /// Removes a node's member from the cluster. Refuses to remove a healthy one unless `may_serve`
    /// is set.
    pub(crate) fn remove(&self, node: &resolved::Node, may_serve: bool) -> Result<(), AnyError> {
        let listed = self.client.members(&self.leader_endpoint()?)?;
        let name = &node.name;
        let member = find_member(&listed, node).ok_or_else(|| not_a_member_error(name))?;
        if !member.is_learner {
            let survey = Survey::take(self.client, self.addresses);
            let (own, others): (Vec<_>, Vec<_>) = survey
                .voters()
                .partition(|voter| voter.id() == Some(member.id));
            if !may_serve && own.iter().any(|own| own.is_serving()) {
                let text = format!("{name} is healthy: its data would be discarded");
                return Err(Failure::Cluster.error(text).hint(
                    "if an interrupted run has replaced it, nothing is left to do. To replace it anyway, pass --yes",
                ));
            }
            let serving = others.iter().filter(|other| other.is_serving()).count();
            if serving < Quorum::of(others.len()).majority() {
                let error = Failure::Cluster.error(format!(
                    "without {name}, only {serving} of the remaining {} members would be healthy",
                    others.len()
                ));
                return Err(error.hint("restart the members that are down first"));
            }
            if let Some(at) = own.iter().find_map(|own| own.endpoint.as_ref()) {
                move_leader(
                    self.client,
                    self.addresses,
                    node.name.as_str(),
                    member.id,
                    at,
                )?;
            }
        }
        let at = self.leader_endpoint()?;
        // etcd reports the cluster as unhealthy for a few seconds after every membership change.
        retry_until_settled(|| self.client.remove_member(&at, member.id))?;
        clear_resolved_alarms(self.client, self.addresses)?;
        Ok(())
    }

    /// Adds a node and waits until it is a voting member. Its existing data is moved aside.
    pub(crate) fn add(&self, newcomer: JoiningNode<'_>, events: &Events) -> Result<(), AnyError> {
        let node = newcomer.node;
        let at = self.leader_endpoint()?;
        let urls: Vec<String> = peer_urls(node).collect();
        match find_member(&self.client.members(&at)?, &node) {
            Some(member) if !member.is_learner => {
                let text = format!("{} is already a member of the cluster", node.name);
                let hint = format!(
                    "if it has lost its data, run `imgbuild member NAME replace {}`",
                    node.name
                );
                return Err(Failure::Cluster.error(text).hint(hint));
            }
            // An interrupted run added this learner, and it is catching up.
            Some(learner) if self.responds_as(node.name.as_str(), learner.id) => {
                return self.promote_when_ready(&at, newcomer.reached, learner.id, events);
            }
            // An interrupted run added this learner, but the state of its data is unknown.
            Some(learner) => retry_until_settled(|| self.client.remove_member(&at, learner.id))?,
            None => {}
        }
        newcomer.prepare(events)?;
        retry_until_settled(|| self.client.add_learner(&at, &urls))?;
        newcomer.start_without_data()?;
        let listed = self.client.members(&at)?;
        let learner = find_member(&listed, &node).ok_or_else(|| not_a_member_error(&node.name))?;
        self.promote_when_ready(&at, newcomer.reached, learner.id, events)?;
        Ok(newcomer.remove_join_layer()?)
    }

    /// Promotes a learner as soon as it has caught up.
    fn promote_when_ready(
        &self,
        at: &Endpoint,
        node: &RemoteNode<'_>,
        learner: MemberId,
        events: &Events,
    ) -> Result<(), AnyError> {
        let task = events.start(format!("waiting for {}", node.name), None, Unit::Items);
        let begun = Instant::now();
        let mut seen = begun;
        loop {
            let refused = match self.client.promote_learner(at, learner) {
                Ok(()) => break,
                Err(refused) => refused,
            };
            if self.responds_as(node.name, learner) {
                seen = Instant::now();
            }
            if seen.elapsed() > SETTLE_TIMEOUT || begun.elapsed() > CATCH_UP_TIMEOUT {
                return Err(promotion_error(node, &refused));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        if let Some(own) = self.find_endpoint(node.name) {
            retry_until_settled(|| self.client.check_writing(own))?;
        }
        task.done();
        Ok(())
    }

    fn find_endpoint(&self, node: &str) -> Option<&Endpoint> {
        let mut addresses = self.addresses.iter();
        let address = addresses.find(|address| address.node.as_deref() == Some(node))?;
        Some(&address.endpoint)
    }

    fn responds_as(&self, node: &str, member: MemberId) -> bool {
        let status = self.find_endpoint(node).map(|at| self.client.status(at));
        matches!(status, Some(Ok((status, _))) if status.id() == member)
    }

    /// Returns the leader's endpoint, provided that the cluster has a quorum.
    fn leader_endpoint(&self) -> Result<Endpoint, AnyError> {
        let survey = Survey::take(self.client, self.addresses);
        if survey.is_ambiguous {
            let fault = ClusterFault::TwoClusters(&survey.strangers);
            let error = Failure::Cluster.error(fault.to_string());
            return Err(error.hint("run `imgbuild status NAME` for the steps"));
        }
        let leader = survey
            .members
            .iter()
            .find(|it| it.role() == Some(MemberRole::Leader));
        leader
            .and_then(|member| member.endpoint.clone())
            .filter(|_| survey.failure_tolerance().is_some())
            .ok_or_else(|| no_quorum_error(&survey))
    }
}

/// etcd only reports that the learner lags, so the cause is in the node's log.
fn promotion_error(node: &RemoteNode<'_>, refusal: &ApiError) -> AnyError {
    let name = node.name;
    let mut message = format!(
        "{name} did not become a voting member: {}",
        Untrusted(refusal.reason())
    );
    let query = LogQuery {
        unit: Some(ETCD_UNIT),
        source: LogSource::Current,
        lines: Some(SHOWN_LOG_LINES),
    };
    let shown = node.logs(&query, &mut |entry| {
        message += &format!("\n  {entry}");
        ControlFlow::Continue(())
    });
    if let Err(error) = shown {
        message += &format!("\n  its log cannot be read: {}", Untrusted(error.reason()));
    }
    Failure::Cluster.error(message).hint(format!(
        "fix the cause, and run this command again. `imgbuild logs NAME {name} etcd` shows more"
    ))
}

pub(crate) fn no_quorum_error(survey: &Survey) -> AnyError {
    // The quorum may be intact, with a member that was not asked.
    let unknown = survey.voters().find(|it| it.endpoint.is_none());
    if let Some(member) = unknown.filter(|_| survey.leader.is_some()) {
        let name = Untrusted(&member.name);
        let error = Failure::Recipe.error(format!(
            "etcd lists {name} as a member, but the recipe does not"
        ));
        return error.hint(
            "put its [[node]] back into the recipe, and keep it until the member is removed",
        );
    }
    let text = "the cluster has no quorum, which is needed to change its members";
    let voters = Vec::from_iter(survey.voters());
    let hint = match voters[..] {
        [first, second] if first.answer.is_ok() && second.answer.is_ok() => {
            "both members run, and have their data: repair the network between them".to_owned()
        }
        [first, second] => {
            let name = Untrusted(if first.answer.is_ok() {
                &second.name
            } else {
                &first.name
            });
            format!(
                "switch on {name}. If its disk is lost, start it with a new one, and run `imgbuild member NAME \
                 replace {name}`. To go on without it, delete its [[node]], and run `imgbuild restore NAME \
                 --from-survivor`"
            )
        }
        _ => RESTORE_HINT.to_owned(),
    };
    Failure::Cluster.error(text).hint(hint)
}

fn not_a_member_error(node: &NodeName) -> AnyError {
    Failure::Cluster.error(format!("{node} is not a member of the cluster"))
}

/// Applies the join configuration to the running system. The next boot restores the original one,
/// which etcd ignores once it has data.
fn apply_join_config(
    newcomer: &JoiningNode<'_>,
    running: u32,
    events: &Events,
) -> Result<(), NodeError> {
    let (system, reached) = (newcomer.system, newcomer.reached);
    let layer = &system.file;
    let path = format!(
        "{}/{}",
        node_layer_dir(system.encrypt),
        &layer.body.digest().to_string()[..20]
    );
    let bytes = layer.body.bytes();
    let what = format!("sending to {}", reached.name);
    let task = events.start(what, Some(bytes.len() as u64), Unit::Bytes);
    reached.upload(&path, bytes, &task)?;
    reached.apply_files(running, &path, &newcomer.list_join_files())?;
    task.done();
    Ok(())
}

/// Finds a node's member by name or peer URL. A member has no name before its first start.
fn find_member<'m>(listed: &'m [Member], node: &resolved::Node) -> Option<&'m Member> {
    let urls: Vec<String> = node.member().into_iter().flat_map(peer_urls).collect();
    listed.iter().find(|member| {
        member.name == node.name.as_str() || member.peer_urls.iter().any(|url| urls.contains(url))
    })
}
