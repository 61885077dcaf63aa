//! Establishes whether the members form one cluster, have the same data, and accept writes.
//!
//! `status`, `snapshot`, `restore`, rollouts and `run --until healthy` all start from [`diagnose`].

mod data;

pub use data::DataVerdict;

use crate::addresses::MemberAddress;
use crate::api::{AlarmKind, EtcdClient};
use crate::node::query_each;
use crate::survey::{Survey, SurveyedMember};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// A write fails during an election, which does not make the cluster unhealthy.
const WRITE_ATTEMPTS: usize = 3;
const WRITE_PAUSE: Duration = Duration::from_secs(1);

/// The checks in addition to the [`Survey`], which finds the nodes that are not in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checks {
    /// Compares the data, which reads each member's whole database. Changes nothing.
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
    /// Whether a database is at its quota without any history or unused space.
    pub is_full_of_live_data: bool,
    /// `None` if the database is too small for it to matter, or the request failed.
    pub key_count: Option<u64>,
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
    diagnosis.is_full_of_live_data = is_full_of_live_data(client, &diagnosis.survey);
    if checks != Checks::Data {
        diagnosis.failed_writes = find_failed_writes(client, &diagnosis.survey);
        diagnosis.key_count = count_keys(client, &diagnosis.survey);
    }
    if checks != Checks::Writes {
        diagnosis.data = data::compare(client, &diagnosis.survey, is_available(&diagnosis.survey));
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
            DataVerdict::NotCompared | DataVerdict::Same | DataVerdict::Failed(_) => {}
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

fn is_full_of_live_data(client: &EtcdClient, survey: &Survey) -> bool {
    let is_alarmed =
        |id| (survey.alarms.iter()).any(|it| (it.member, it.kind) == (id, AlarmKind::NoSpace));
    survey.responding().any(|(member, status)| {
        let read_previous = |at| client.read_at(at, status.revision.saturating_sub(1)).err();
        is_alarmed(status.id())
            && status.in_use > status.size / 10 * 9
            && (member.endpoint.as_ref().and_then(read_previous))
                .is_some_and(|it| it.is_compacted())
    })
}

fn count_keys(client: &EtcdClient, survey: &Survey) -> Option<u64> {
    const MIN_SIZE: u64 = 4 << 20;
    let (member, _) = survey.responding().find(|(_, it)| it.in_use > MIN_SIZE)?;
    let at = member.endpoint.as_ref().filter(|_| is_available(survey))?;
    client.count_keys(at).ok()
}

fn find_failed_writes(client: &EtcdClient, survey: &Survey) -> BTreeMap<String, String> {
    if !is_available(survey) {
        return BTreeMap::new();
    }
    // A learner accepts no writes.
    let voters: Vec<_> = survey.voters().filter(|it| it.answer.is_ok()).collect();
    let failures = query_each(&voters, |member| {
        let at = member.endpoint.as_ref()?;
        let mut error = client.check_writing(at).err()?;
        for _ in 1..WRITE_ATTEMPTS {
            std::thread::sleep(WRITE_PAUSE);
            error = client.check_writing(at).err()?;
        }
        Some((member.name.clone(), error.reason()))
    });
    failures.into_iter().flatten().collect()
}
