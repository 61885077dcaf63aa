//! Queries all members of a cluster in parallel.

pub(crate) mod leadership;

use crate::api::addresses::MemberAddress;
use crate::api::{
    Alarm, AlarmKind, ApiError, ConnectionInfo, Endpoint, EndpointStatus, EtcdClient, Member,
    MemberId, expiry_date,
};
use crate::node::query_each;
use imgbuild_base::NodeName;
use imgbuild_cluster::Quorum;
use std::collections::BTreeMap;

/// The reason in the answer of a stranger.
pub const STRANGER: &str = "not in this cluster";

/// The observed state of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The queried members in order, followed by any that only the member list names.
    pub members: Vec<SurveyedMember>,
    /// The leader of the latest term that any responding member reports.
    pub leader: Option<MemberId>,
    pub alarms: Vec<Alarm>,
    /// The nodes that respond, but not as members of this cluster. Their answers count as errors.
    pub strangers: Vec<String>,
    /// Whether the strangers' cluster could just as well be the right one.
    pub is_ambiguous: bool,
}

/// The observed state of one member.
#[derive(Clone, Debug)]
pub struct SurveyedMember {
    /// The member's name, or its endpoint if it has none.
    pub name: String,
    /// The queried endpoint, or `None` for a member that only the member list names.
    pub endpoint: Option<Endpoint>,
    /// The entry in the member list, or `None` if it is not listed or no member responded.
    pub listed: Option<Member>,
    /// The response, or the reason why there was none.
    pub answer: Result<MemberStatus, String>,
}

/// A member's response to a survey.
#[derive(Clone, Debug)]
pub struct MemberStatus {
    pub status: EndpointStatus,
    pub connection: ConnectionInfo,
    /// Seconds by which the member's clock is ahead of ours.
    pub clock_ahead: Option<i64>,
}

/// A member's raft role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum MemberRole {
    Leader,
    Follower,
    /// Follows the leader without voting.
    Learner,
    /// Responds, but reports no leader.
    #[strum(serialize = "without a leader")]
    Lost,
}

impl MemberRole {
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

impl MemberStatus {
    pub fn role(&self) -> MemberRole {
        match self.status.leader() {
            None => MemberRole::Lost,
            Some(leader) if leader == self.status.id() => MemberRole::Leader,
            Some(_) if self.status.is_learner => MemberRole::Learner,
            Some(_) => MemberRole::Follower,
        }
    }
}

impl SurveyedMember {
    /// Whether the member currently counts towards the quorum.
    pub fn is_serving(&self) -> bool {
        self.role()
            .is_some_and(|role| matches!(role, MemberRole::Leader | MemberRole::Follower))
    }

    /// Whether it responds, and was set up by hand.
    pub fn is_foreign(&self) -> bool {
        (self.answer.as_ref()).is_ok_and(|answer| answer.connection.is_foreign)
    }

    /// Returns the member's role, if it responded.
    pub fn role(&self) -> Option<MemberRole> {
        self.answer.as_ref().ok().map(MemberStatus::role)
    }

    /// Returns the date on which its certificate expired, if that is why it cannot be queried.
    pub(crate) fn expired_on(&self) -> Option<&str> {
        expiry_date(self.answer.as_ref().err()?)
    }

    /// Returns the member's ID, if known.
    pub fn id(&self) -> Option<MemberId> {
        self.answer
            .as_ref()
            .ok()
            .map(|answer| answer.status.id())
            .or_else(|| self.listed.as_ref().map(|listed| listed.id))
    }
}

impl Survey {
    /// Queries the members at `addresses` in parallel. If they form several clusters, it describes
    /// the original one.
    pub fn take(client: &EtcdClient, addresses: &[MemberAddress]) -> Self {
        let mut answers = query_each(addresses, |address| query_member(client, address));
        let clusters = group_by_cluster(client, addresses, &answers);
        let original = clusters
            .iter()
            .find(|one| clusters.iter().all(|other| one.precedes(other)));
        let chosen = original.or_else(|| clusters.iter().max_by_key(|one| one.revision));
        let mut is_stranger = Vec::new();
        for answer in &mut answers {
            let status = answer.as_ref().ok().map(|answer| &answer.status);
            let is_foreign = chosen
                .zip(status)
                .is_some_and(|(it, own)| !it.includes(own));
            if is_foreign {
                *answer = Err(STRANGER.to_owned());
            }
            is_stranger.push(is_foreign);
        }
        let leader = latest_leader(answers.iter().flatten());
        // Listing alarms needs a leader.
        let alarms = leader
            .and_then(|_| client.alarms(chosen?.endpoint).ok())
            .unwrap_or_else(|| reported_alarms(answers.iter().flatten()));
        let list = chosen.map_or_default(|one| one.list.clone());
        let members = merge_answers(addresses, answers, list);
        let strangers = members.iter().zip(is_stranger).filter(|(_, is)| *is);
        Self {
            strangers: strangers.map(|(member, _)| member.name.clone()).collect(),
            is_ambiguous: original.is_none() && chosen.is_some(),
            members,
            leader,
            alarms,
        }
    }

    /// Finds a member by ID.
    pub fn find_by_id(&self, id: MemberId) -> Option<&SurveyedMember> {
        self.members.iter().find(|member| member.id() == Some(id))
    }

    pub(crate) fn find_by_name(&self, node: &str) -> Option<&SurveyedMember> {
        self.members.iter().find(|member| member.name == node)
    }

    /// Returns the name of the member with this ID, or the ID itself if there is none.
    pub fn name_of(&self, id: MemberId) -> String {
        match self.find_by_id(id) {
            Some(member) => member.name.clone(),
            None if id == MemberId::UNKNOWN => "unknown".to_owned(),
            None => id.to_string(),
        }
    }

    /// Whether etcd has found that this member's data differs from that of the others.
    pub(crate) fn is_corrupt(&self, member: &SurveyedMember) -> bool {
        let mut alarms = self.alarms.iter();
        alarms.any(|alarm| alarm.kind == AlarmKind::Corrupt && Some(alarm.member) == member.id())
    }

    /// Returns the members that have responded, each with its status.
    pub(crate) fn responding(&self) -> impl Iterator<Item = (&SurveyedMember, &EndpointStatus)> {
        let members = self.members.iter();
        members.filter_map(|member| Some((member, &member.answer.as_ref().ok()?.status)))
    }

    /// Returns the names of the responding members that were set up by hand.
    pub fn list_foreign(&self) -> Vec<&str> {
        let foreign = self.members.iter().filter(|member| member.is_foreign());
        foreign.map(|member| member.name.as_str()).collect()
    }

    /// Whether the cluster has listed its members, and this is not one of them.
    pub(crate) fn lacks(&self, member: &SurveyedMember) -> bool {
        member.listed.is_none() && self.voters().next().is_some()
    }

    /// Returns the voting members.
    pub fn voters(&self) -> impl Iterator<Item = &SurveyedMember> {
        let has_vote = |member: &&SurveyedMember| {
            let listed = member.listed.as_ref();
            listed.is_some_and(|listed| !listed.is_learner)
        };
        self.members.iter().filter(has_vote)
    }

    /// Returns how many more members can fail without losing the quorum, or `None` if it is already
    /// lost.
    pub fn failure_tolerance(&self) -> Option<usize> {
        let quorum = Quorum::of(self.voters().count()).majority();
        let serving = self.voters().filter(|member| member.is_serving()).count();
        self.leader.and_then(|_| serving.checked_sub(quorum))
    }
}

fn query_member(client: &EtcdClient, address: &MemberAddress) -> Result<MemberStatus, String> {
    match client.status(&address.endpoint) {
        Ok((status, connection)) => Ok(MemberStatus {
            status,
            connection,
            clock_ahead: client.clock_ahead(address.http.as_ref().unwrap_or(&address.endpoint)),
        }),
        Err(error) => Err(ApiError::reason(&error)),
    }
}

/// Returns the alarms in the members' statuses. A member that lags may report one that was cleared.
fn reported_alarms<'a>(answers: impl Iterator<Item = &'a MemberStatus>) -> Vec<Alarm> {
    let mut alarms: Vec<Alarm> = answers.flat_map(|answer| answer.status.alarms()).collect();
    alarms.sort_by_key(|alarm| (alarm.member, alarm.kind));
    alarms.dedup();
    alarms
}

/// The leader of the latest term that any member reports.
fn latest_leader<'a>(answers: impl Iterator<Item = &'a MemberStatus>) -> Option<MemberId> {
    answers
        .filter_map(|answer| Some((answer.status.term, answer.status.leader()?)))
        .max()
        .map(|(_, leader)| leader)
}

/// The responding members that have the same cluster ID.
struct ObservedCluster<'a> {
    id: u64,
    /// Of the leader, or else of any member.
    endpoint: &'a Endpoint,
    /// Empty if the query has failed. Then there are no voters, and so no quorum.
    list: Vec<Member>,
    responding: Vec<MemberId>,
    revision: u64,
}

impl ObservedCluster<'_> {
    /// The revision of a cluster that has never had a key.
    const EMPTY: u64 = 1;

    fn includes(&self, status: &EndpointStatus) -> bool {
        let is_listed = self.list.is_empty() || self.list.iter().any(|it| it.id == status.id());
        status.cluster() == self.id && is_listed
    }

    /// Whether it expects a member with the name of one that responds in `other`.
    fn lists_member_of(&self, other: &Self) -> bool {
        let mut theirs = other.list.iter();
        theirs.any(|member| {
            other.responding.contains(&member.id)
                && self.list.iter().any(|own| own.name == member.name)
        })
    }

    /// Whether `other` is this cluster, or a mistaken copy of it: an empty one, or one that new nodes
    /// have founded. These list the old nodes, while the old cluster does not list them.
    fn precedes(&self, other: &Self) -> bool {
        let [has_data, other_has_data] = [self, other].map(|it| it.revision > Self::EMPTY);
        if has_data != other_has_data && self.lists_member_of(other) == other.lists_member_of(self)
        {
            return has_data;
        }
        let is_grown = !self.list.is_empty() && !self.lists_member_of(other);
        let is_older = is_grown && other.lists_member_of(self);
        self.id == other.id || is_older && (has_data || !other_has_data)
    }
}

fn group_by_cluster<'a>(
    client: &EtcdClient,
    addresses: &'a [MemberAddress],
    answers: &[Result<MemberStatus, String>],
) -> Vec<ObservedCluster<'a>> {
    let mut groups: BTreeMap<u64, Vec<(&Endpoint, &MemberStatus)>> = BTreeMap::new();
    for (address, answer) in addresses.iter().zip(answers) {
        if let Ok(answer) = answer {
            let group = groups.entry(answer.status.cluster()).or_default();
            group.push((&address.endpoint, answer));
        }
    }
    let observe = |(id, group): (u64, Vec<(&'a Endpoint, &MemberStatus)>)| {
        let leader = latest_leader(group.iter().map(|(_, answer)| *answer));
        let (endpoint, _) = *group
            .iter()
            .max_by_key(|(_, it)| (Some(it.status.id()) == leader, it.status.index))?;
        Some(ObservedCluster {
            id,
            endpoint,
            list: client.members(endpoint).unwrap_or_default(),
            responding: group.iter().map(|(_, it)| it.status.id()).collect(),
            revision: group.iter().map(|(_, it)| it.status.revision).max()?,
        })
    };
    groups.into_iter().filter_map(observe).collect()
}

fn merge_answers(
    addresses: &[MemberAddress],
    answers: Vec<Result<MemberStatus, String>>,
    mut list: Vec<Member>,
) -> Vec<SurveyedMember> {
    let mut members: Vec<SurveyedMember> = Vec::new();
    for (address, answer) in addresses.iter().zip(answers) {
        let is_it = |member: &Member| match &answer {
            Ok(answer) => member.id == answer.status.id(),
            Err(_) => {
                let endpoint = address.endpoint.to_string();
                address.node.as_ref() == Some(&member.name)
                    || member.client_urls.contains(&endpoint)
            }
        };
        let listed = list.iter().position(is_it).map(|at| list.remove(at));
        let name = listed
            .as_ref()
            .map(|listed| listed.name.clone())
            .filter(|name| !name.is_empty())
            // A member that was set up by hand may have a name that its node cannot.
            .filter(|name| address.node.is_none() || name.parse::<NodeName>().is_ok());
        members.push(SurveyedMember {
            name: name
                .or_else(|| address.node.clone())
                .unwrap_or_else(|| address.endpoint.to_string()),
            endpoint: Some(address.endpoint.clone()),
            listed,
            answer,
        });
    }
    members.extend(list.into_iter().map(|listed| SurveyedMember {
        name: match listed.name.as_str() {
            "" => listed.id.to_string(),
            name => name.to_owned(),
        },
        endpoint: None,
        answer: Err("not queried: its address is unknown".to_owned()),
        listed: Some(listed),
    }));
    members
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns which of two clusters is the original. Each has its listed names, of which the capital
    /// ones respond, and a revision.
    fn find_original(clusters: [(&str, u64); 2]) -> Option<usize> {
        let endpoint = Endpoint::loopback(1);
        let [first, second] = [0, 1].map(|index: usize| {
            let (names, revision) = clusters[index];
            let id = |name: char| MemberId(u64::from(name));
            let list = names.chars().map(|name| Member {
                id: id(name),
                name: name.to_lowercase().to_string(),
                ..Member::default()
            });
            ObservedCluster {
                id: index as u64,
                endpoint: &endpoint,
                list: list.collect(),
                responding: names
                    .chars()
                    .filter(|it| it.is_uppercase())
                    .map(id)
                    .collect(),
                revision,
            }
        });
        assert!(first.precedes(&first));
        let verdicts = [first.precedes(&second), second.precedes(&first)];
        assert_ne!(verdicts, [true, true]);
        verdicts.iter().position(|it| *it)
    }

    #[test]
    fn cluster_of_new_nodes_is_never_the_original() {
        assert_eq!(find_original([("A", 1), ("aBC", 1)]), Some(0));
        assert_eq!(find_original([("aBC", 90), ("A", 5)]), Some(1));
        assert_eq!(find_original([("AB", 5), ("abC", 90)]), Some(0));
        // The only data is in the cluster that looks newer.
        assert_eq!(find_original([("A", 1), ("aBC", 90)]), None);
    }

    #[test]
    fn clusters_that_list_each_other_differ_only_by_being_empty() {
        assert_eq!(find_original([("Abc", 5), ("aBC", 1)]), Some(0));
        assert_eq!(find_original([("Abc", 5), ("aBC", 2)]), None);
    }
}
