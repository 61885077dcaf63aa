//! Establishes whether the members form one cluster, have the same data, and accept writes.
//!
//! `status`, `snapshot`, `restore`, rollouts and `run --until healthy` all start from [`diagnose`].

mod data;
mod unchecked;

pub use data::{ComparedSize, DataVerdict};
pub use unchecked::{CheckSubject, Unchecked};

use crate::api::addresses::MemberAddress;
use crate::api::{AlarmKind, ApiError, EtcdClient};
use crate::node::{NodeReplies, query_each};
use crate::survey::{Survey, SurveyedMember};
use crate::updates::{self, UpdateStatus};
use imgbuild_base::Events;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// A request fails during an election, which does not make the cluster unhealthy.
const ATTEMPTS: usize = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// A database with fewer bytes in use cannot have too many keys.
const MIN_COUNTED_SIZE: u64 = 4 << 20;

/// The checks in addition to the [`Survey`], which finds the nodes that are not in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checks {
    /// Compares the data if it is small. Changes nothing.
    Data,
    /// Writes through each member.
    Writes,
    All,
}

#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    pub survey: Survey,
    pub data: DataVerdict,
    /// The members through which no write commits although there is a quorum, with the reason.
    pub failed_writes: BTreeMap<String, String>,
    /// Whether a database is at its quota although it was compacted and defragmented.
    pub is_full_of_live_data: bool,
    /// `None` if the database is too small for it to matter, or the request failed.
    pub key_count: Option<u64>,
    /// Empty until [`Self::read_updates`].
    pub updates: UpdateStatus,
    /// Apart from the comparison of the data: see [`Self::list_unchecked`].
    unchecked: Vec<Unchecked>,
}

/// A reason why a cluster is not healthy although its members respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterFault<'a> {
    /// This node answers as a member of a different cluster, or was removed.
    Stranger(&'a str),
    /// These nodes are in a second cluster, which may be the right one.
    TwoClusters(&'a [String]),
    /// A majority contradicts this member's data.
    OddData(&'a str),
    /// These members contradict each other, and there is no majority.
    UndecidedData(&'a [String]),
    FailedWrite {
        member: &'a str,
        reason: &'a str,
    },
}

/// Examines the members at `addresses`.
pub fn diagnose(client: &EtcdClient, addresses: &[MemberAddress], checks: Checks) -> Diagnosis {
    let mut diagnosis = Diagnosis::from(Survey::take(client, addresses));
    if checks != Checks::Data {
        diagnosis.check_writes(client);
        diagnosis.count_keys(client);
    }
    if checks != Checks::Writes {
        diagnosis.compare_data(client, ComparedSize::Small);
    }
    diagnosis
}

impl From<Survey> for Diagnosis {
    fn from(survey: Survey) -> Self {
        Self {
            survey,
            ..Self::default()
        }
    }
}

impl Diagnosis {
    pub fn compare_data(&mut self, client: &EtcdClient, size: ComparedSize) {
        self.data = data::compare(client, &self.survey, is_available(&self.survey), size);
    }

    /// Reads what the nodes have reported about their automatic updates.
    pub fn read_updates(&mut self, client: &EtcdClient) {
        let mut serving = self
            .survey
            .members
            .iter()
            .filter(|member| member.is_serving());
        let endpoint = serving.find_map(|member| member.endpoint.as_ref());
        let Some(at) = endpoint.filter(|_| is_available(&self.survey)) else {
            return;
        };
        match retry(|| updates::read_status(client, at)) {
            Ok(updates) => self.updates = updates,
            Err(error) => {
                let remedy = "run `imgbuild updates NAME`";
                let failure = Unchecked::new(CheckSubject::Updates, error.reason(), remedy);
                self.unchecked.push(failure);
            }
        }
    }

    /// Finds out from the nodes' reports whether live data fills a database. Only defragmenting shows
    /// that, because the space in use also counts pages that are mostly empty.
    pub fn consider_nodes(&mut self, nodes: &NodeReplies) {
        let alarms = &self.survey.alarms;
        self.is_full_of_live_data = self.survey.responding().any(|(member, status)| {
            let reported = nodes
                .get(&member.name)
                .and_then(|it| it.as_ref().ok()?.space.quota);
            let quota = reported.map_or(status.quota, |it| it.bytes);
            let content = (status.id().0, status.revision);
            alarms
                .iter()
                .any(|it| (it.member, it.kind) == (status.id(), AlarmKind::NoSpace))
                && status.size
                    >= quota - quota * imgbuild_cluster::budget::read_figure("FREE_PERCENT") / 100
                && nodes
                    .values()
                    .flatten()
                    .any(|it| it.space.defragmented.contains(&content))
        });
    }

    /// Returns the checks that were asked for, and could not be made.
    pub fn list_unchecked(&self) -> impl Iterator<Item = &Unchecked> {
        let data = match &self.data {
            DataVerdict::Unchecked(unchecked) => Some(unchecked),
            _ => None,
        };
        data.into_iter().chain(&self.unchecked)
    }

    /// Tells the user of a command that relies on the comparison if none was made.
    pub(crate) fn warn_if_not_compared(&self, events: &Events) {
        if let DataVerdict::Unchecked(unchecked) = &self.data {
            events.warn_once(format!("{unchecked}; {}", unchecked.remedy));
        }
    }

    pub fn list_faults(&self) -> Vec<ClusterFault<'_>> {
        let strangers = &self.survey.strangers;
        let mut faults = if self.survey.is_ambiguous {
            vec![ClusterFault::TwoClusters(strangers)]
        } else {
            Vec::from_iter(strangers.iter().map(|name| ClusterFault::Stranger(name)))
        };
        match &self.data {
            DataVerdict::Odd(odd) => faults.extend(odd.iter().map(|it| ClusterFault::OddData(it))),
            DataVerdict::Undecided(names) => faults.push(ClusterFault::UndecidedData(names)),
            DataVerdict::NotCompared | DataVerdict::Same | DataVerdict::Unchecked(_) => {}
        }
        let writes = self.failed_writes.iter();
        faults.extend(writes.map(|(member, reason)| ClusterFault::FailedWrite { member, reason }));
        faults
    }

    /// Whether the comparison or etcd's own alarm has singled out this member's data.
    pub(crate) fn is_contradicted(&self, member: &SurveyedMember) -> bool {
        matches!(&self.data, DataVerdict::Odd(odd) if odd.contains(&member.name))
            || self.survey.is_corrupt(member)
    }

    fn check_writes(&mut self, client: &EtcdClient) {
        if !is_available(&self.survey) {
            return;
        }
        // A learner accepts no writes.
        let voters = self.survey.voters().filter(|it| it.answer.is_ok());
        let voters: Vec<_> = voters
            .filter_map(|it| Some((&it.name, it.endpoint.as_ref()?)))
            .collect();
        let results = query_each(&voters, |(_, at)| retry(|| client.check_writing(at)));
        for ((name, _), result) in voters.into_iter().zip(results) {
            match result {
                Ok(check) if check.is_denied() => {
                    self.unchecked
                        .push(Unchecked::denied(CheckSubject::Writes).for_node(name));
                }
                Ok(_) => {}
                Err(error) => {
                    self.failed_writes.insert(name.clone(), error.reason());
                }
            }
        }
    }

    fn count_keys(&mut self, client: &EtcdClient) {
        let mut large = self
            .survey
            .responding()
            .filter(|(member, status)| status.in_use > MIN_COUNTED_SIZE && member.is_serving());
        let Some((name, at)) = large.find_map(|(it, _)| Some((&it.name, it.endpoint.as_ref()?)))
        else {
            return;
        };
        if !is_available(&self.survey) {
            return;
        }
        match retry(|| client.count_keys(at)) {
            Ok(count) => self.key_count = Some(count),
            Err(error) if error.is_denial() => {
                self.unchecked
                    .push(Unchecked::denied(CheckSubject::KeyCount).for_node(name));
            }
            Err(error) => {
                let remedy = format!("check its log: `imgbuild logs NAME {name} etcd`");
                let failure = Unchecked::new(CheckSubject::KeyCount, error.reason(), remedy);
                self.unchecked.push(failure.for_node(name).into_fault());
            }
        }
    }
}

impl ClusterFault<'_> {
    /// Whether the rest of the cluster would be sound without the nodes for which `is_left_out` holds.
    pub(crate) fn is_limited_to(&self, is_left_out: impl Fn(&str) -> bool) -> bool {
        match *self {
            Self::Stranger(name) | Self::OddData(name) | Self::FailedWrite { member: name, .. } => {
                is_left_out(name)
            }
            Self::TwoClusters(names) => names.iter().all(|name| is_left_out(name)),
            Self::UndecidedData(names) => names.iter().filter(|it| !is_left_out(it)).count() < 2,
        }
    }
}

impl fmt::Display for ClusterFault<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Stranger(name) => write!(
                f,
                "{name} serves a different cluster than the other nodes, with different data"
            ),
            Self::TwoClusters(names) => write!(
                f,
                "the nodes form separate clusters ({} and the others); cannot tell which is right",
                names.join(", ")
            ),
            Self::OddData(name) => write!(
                f,
                "the data of {name} differs from that of the other members"
            ),
            Self::UndecidedData(names) => write!(
                f,
                "the members' data differs ({}); cannot tell which is right",
                names.join(", ")
            ),
            Self::FailedWrite { member, reason } => {
                write!(f, "writes through {member} fail: {reason}")
            }
        }
    }
}

/// Whether requests that need a quorum can succeed. etcd refuses them during a CORRUPT alarm.
fn is_available(survey: &Survey) -> bool {
    let is_corrupt = survey.alarms.iter().any(|it| it.kind == AlarmKind::Corrupt);
    survey.failure_tolerance().is_some() && !is_corrupt
}

fn retry<T>(request: impl Fn() -> Result<T, ApiError>) -> Result<T, ApiError> {
    for _ in 1..ATTEMPTS {
        match request() {
            Err(error) if !error.is_denial() => std::thread::sleep(RETRY_PAUSE),
            answer => return answer,
        }
    }
    request()
}
