//! Queries all members of a cluster in parallel.

use crate::addresses::MemberAddress;
use crate::api::{
    Alarm, AlarmKind, ApiError, ConnectionInfo, Endpoint, EndpointStatus, EtcdClient, Member,
    MemberId, expiry_date,
};
use imgbuild_cluster::Quorum;

/// The observed state of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The queried members in order, followed by any that only the member list names.
    pub members: Vec<SurveyedMember>,
    /// The leader of the latest term that any responding member reports.
    pub leader: Option<MemberId>,
    pub alarms: Vec<Alarm>,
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    Leader,
    Follower,
    /// Follows the leader without voting.
    Learner,
    /// Responds, but reports no leader.
    Lost,
}

impl MemberRole {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Learner => "learner",
            Self::Lost => "without a leader",
        }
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
    /// Queries the members at `addresses` in parallel.
    pub fn take(client: &EtcdClient, addresses: &[MemberAddress]) -> Self {
        let answers: Vec<_> = std::thread::scope(|scope| {
            let ask = |address| scope.spawn(move || query_member(client, address));
            let asked: Vec<_> = addresses.iter().map(ask).collect();
            asked
                .into_iter()
                .map(|one| one.join())
                .map(|answer| answer.unwrap_or_else(|_| Err("the query failed".to_owned())))
                .collect()
        });
        let leader = latest_leader(answers.iter().flatten());
        let (list, alarms) = match preferred_endpoint(addresses, &answers, leader) {
            None => Default::default(),
            Some(at) => (
                // Without the list, there are no voters, and so no quorum.
                client.members(at).unwrap_or_default(),
                // Listing alarms needs a leader.
                leader
                    .and_then(|_| client.alarms(at).ok())
                    .unwrap_or_else(|| reported_alarms(answers.iter().flatten())),
            ),
        };
        Self {
            members: merge_answers(addresses, answers, list),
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

/// Picks the member to query for the member list: the leader, or else any that responds.
fn preferred_endpoint<'a>(
    addresses: &'a [MemberAddress],
    answers: &[Result<MemberStatus, String>],
    leader: Option<MemberId>,
) -> Option<&'a Endpoint> {
    let best = addresses
        .iter()
        .zip(answers)
        .filter_map(|(address, answer)| {
            let id = answer.as_ref().ok()?.status.id();
            Some((Some(id) == leader, &address.endpoint))
        })
        .max_by_key(|(leads, _)| *leads);
    best.map(|(_, endpoint)| endpoint)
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
            .filter(|name| !name.is_empty());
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
