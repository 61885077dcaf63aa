//! Compares the members' data by their hashes.
//!
//! etcd's `HashKV` has three traps (`server/storage/mvcc/hash.go`):
//!
//! - Hashes are comparable only for the same revision and the same last compaction.
//! - For the revision of a compaction, it returns the hash of that time, or refuses. An idle cluster is
//!   always at such a revision, so it is asked for its latest instead.
//! - While a compaction runs and no key exists, the hash depends on how far it has got.
//!
//! A member applies no writes while it hashes, and the leader renews no leases. So large databases are
//! compared only on request. `overlays/etcd/snapshot.d/compare` has the same rules.

use super::unchecked::{CheckSubject, Unchecked};
use crate::api::{ApiError, Endpoint, EtcdClient, KeyHash};
use crate::node::query_each;
use crate::survey::Survey;
use imgbuild_base::ByteSize;
use imgbuild_cluster::budget::read_figure;
use std::time::Duration;

/// Each may take a whole timeout.
const MAX_ERRORS: usize = 3;
const PAUSE: Duration = Duration::from_millis(300);

/// The databases that may be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparedSize {
    Small,
    /// The owner accepts that clients may have to wait, and may lose their leases.
    Any,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum DataVerdict {
    /// It was not asked for, or fewer than two members respond.
    #[default]
    NotCompared,
    Same,
    /// A majority contradicts these members.
    Odd(Vec<String>),
    /// These members do not all agree, and there is no majority.
    Undecided(Vec<String>),
    Unchecked(Unchecked),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fingerprint {
    Hash(KeyHash),
    /// The member has applied the whole log, but has only reached this revision.
    Behind(u64),
}

struct ComparedMember<'a> {
    name: &'a str,
    endpoint: &'a Endpoint,
    /// The bytes in use, which are all that a member reads.
    size: u64,
}

struct Comparison<'a> {
    client: &'a EtcdClient,
    members: Vec<ComparedMember<'a>>,
    has_quorum: bool,
    /// The highest revision that any member has reported so far.
    revision: u64,
}

pub(super) fn compare(
    client: &EtcdClient,
    survey: &Survey,
    has_quorum: bool,
    size: ComparedSize,
) -> DataVerdict {
    let mut comparison = Comparison::new(client, survey, has_quorum);
    if comparison.members.len() < 2 {
        return DataVerdict::NotCompared;
    }
    if size == ComparedSize::Small && !comparison.is_small() {
        let largest = ByteSize::bytes(comparison.find_largest_size());
        return DataVerdict::Unchecked(Unchecked::new(
            CheckSubject::Data,
            format!("reading a database of {largest} could stall its clients"),
            "to compare it anyway, run `imgbuild status NAME --compare-data`",
        ));
    }
    let names: Vec<&str> = comparison.members.iter().map(|it| it.name).collect();
    let (mut errors, mut sightings, mut last) = (0, 0, None);
    for _ in 0..read_figure("COMPARE_ATTEMPTS") {
        match comparison.take_fingerprints() {
            Ok(Some(prints)) => {
                let verdict = judge_fingerprints(&names, &prints);
                let revision = comparison.revision;
                // Hashes that change without a write come from a running compaction.
                let is_repeated = last.is_some_and(|(old_verdict, old_revision, old_prints)| {
                    old_verdict == verdict && (old_revision != revision || old_prints == prints)
                });
                sightings = if is_repeated { sightings + 1 } else { 1 };
                if verdict == DataVerdict::Same || sightings == read_figure("CONFIRMATIONS") {
                    return verdict;
                }
                last = Some((verdict, revision, prints));
            }
            Err(error) if error.is_denial() => {
                return DataVerdict::Unchecked(Unchecked::denied(CheckSubject::Data));
            }
            Err(error) if !error.is_compacted() => {
                errors += 1;
                if errors == MAX_ERRORS {
                    let remedy = "check that member's log: `imgbuild logs NAME NODE etcd`";
                    let failure = Unchecked::new(CheckSubject::Data, error.to_string(), remedy);
                    return DataVerdict::Unchecked(failure.into_fault());
                }
            }
            Ok(None) | Err(_) => {}
        }
        std::thread::sleep(PAUSE);
    }
    DataVerdict::Unchecked(Unchecked::new(
        CheckSubject::Data,
        "they had no revision and compaction in common",
        "run `imgbuild status NAME` again",
    ))
}

impl<'a> Comparison<'a> {
    fn new(client: &'a EtcdClient, survey: &'a Survey, has_quorum: bool) -> Self {
        // A learner refuses to hash, and a member that is cut off from the quorum cannot catch up.
        let chosen: Vec<_> = survey
            .responding()
            .filter(|(member, status)| !status.is_learner && (member.is_serving() || !has_quorum))
            .collect();
        let members = chosen.iter().filter_map(|(member, status)| {
            Some(ComparedMember {
                name: &member.name,
                endpoint: member.endpoint.as_ref()?,
                size: status.in_use,
            })
        });
        Self {
            client,
            members: members.collect(),
            has_quorum,
            revision: chosen.iter().map(|(_, it)| it.revision).max().unwrap_or(0),
        }
    }

    fn find_largest_size(&self) -> u64 {
        self.members.iter().map(|it| it.size).max().unwrap_or(0)
    }

    fn is_small(&self) -> bool {
        self.find_largest_size() <= read_figure("MAX_COMPARED_SIZE")
    }

    /// Whether `revision` is known to be later than the last compaction.
    fn is_after_compaction(&self, revision: u64) -> bool {
        let read_previous =
            |it: &ComparedMember<'_>| self.client.read_at(it.endpoint, revision.saturating_sub(1));
        self.has_quorum
            && self
                .members
                .first()
                .is_some_and(|it| read_previous(it).is_ok())
    }

    /// Returns `None` if a write or a compaction has come in between.
    fn take_fingerprints(&mut self) -> Result<Option<Vec<Fingerprint>>, ApiError> {
        let revisions = query_each(&self.members, |member| self.read_revision(member.endpoint));
        let revisions = revisions.into_iter().collect::<Result<Vec<u64>, _>>()?;
        let known = self.revision;
        self.revision = revisions.iter().copied().fold(known, u64::max);
        // Without a quorum, members may lag behind each other.
        let is_behind = |revision: u64| self.has_quorum && revision < known;
        let current = revisions.iter().copied().filter(|it| !is_behind(*it));
        let is_idle = current.clone().all(|revision| revision == known);
        // Between the turns of large members, a write would come and spoil the hashes of the latest revision.
        let is_fixed = !is_idle || !self.is_small() && self.is_after_compaction(known);
        let common = current.min().filter(|_| is_fixed);

        let take = |&(member, revision): &(&ComparedMember<'_>, u64)| {
            if is_behind(revision) {
                return Ok(Fingerprint::Behind(revision));
            }
            let hash = self.client.hash_keys(member.endpoint, common, member.size);
            hash.map(Fingerprint::Hash)
        };
        let members: Vec<_> = self.members.iter().zip(revisions.iter().copied()).collect();
        let prints: Result<Vec<_>, _> = if self.is_small() {
            query_each(&members, take).into_iter().collect()
        } else {
            members.iter().map(take).collect()
        };
        Ok(Some(prints?).filter(|prints| are_comparable(prints)))
    }

    fn read_revision(&self, at: &Endpoint) -> Result<u64, ApiError> {
        if self.has_quorum {
            self.client.catch_up(at)
        } else {
            Ok(self.client.status(at)?.0.revision)
        }
    }
}

fn are_comparable(prints: &[Fingerprint]) -> bool {
    let mut ranges = prints.iter().filter_map(|print| match print {
        Fingerprint::Hash(hash) => Some(hash.range),
        Fingerprint::Behind(_) => None,
    });
    let first = ranges.next();
    ranges.all(|range| Some(range) == first)
}

fn judge_fingerprints(names: &[&str], prints: &[Fingerprint]) -> DataVerdict {
    let count = |print: &Fingerprint| prints.iter().filter(|other| *other == print).count();
    let list_except = |right: Option<&Fingerprint>| {
        let members = names.iter().zip(prints);
        let others = members.filter(|(_, print)| Some(*print) != right);
        others.map(|(name, _)| (*name).to_owned()).collect()
    };
    match prints.iter().find(|print| 2 * count(print) > prints.len()) {
        Some(print) if count(print) == prints.len() => DataVerdict::Same,
        Some(print @ Fingerprint::Hash(_)) => DataVerdict::Odd(list_except(Some(print))),
        // Members with blank disks agree with each other, too.
        Some(Fingerprint::Behind(_)) | None => DataVerdict::Undecided(list_except(None)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn only_a_majority_with_all_revisions_decides() {
        let range = (-1, 9);
        let [good, bad, worse] = [1, 2, 3].map(|hash| Fingerprint::Hash(KeyHash { hash, range }));
        let behind = Fingerprint::Behind(1);
        let judge = |prints: &[Fingerprint]| judge_fingerprints(&["a", "b", "c"], prints);
        assert_eq!(judge(&[good, good, good]), DataVerdict::Same);
        for odd in [bad, behind] {
            let expected = DataVerdict::Odd(vec!["b".to_owned()]);
            assert_eq!(judge(&[good, odd, good]), expected);
        }
        for prints in [
            &[good, bad][..],
            &[good, bad, worse],
            &[behind, good, behind],
        ] {
            assert_matches!(judge(prints), DataVerdict::Undecided(_));
        }
    }
}
