//! Leadership transfer, and waiting for a cluster to settle.

use crate::api::addresses::MemberAddress;
use crate::api::{Endpoint, EtcdClient, MemberId};
use crate::survey::{MemberRole, Survey, SurveyedMember};
use imgbuild_base::{AnyError, Failure};
use std::time::{Duration, Instant};

/// Timeout for electing a leader or for a member to catch up: several elections at the slowest
/// setting.
pub(crate) const SETTLE_TIMEOUT: Duration = Duration::from_mins(2);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Transfers leadership away from this member, so that writes continue while it is busy. Does
/// nothing if it is not the leader.
pub(crate) fn move_leader(
    client: &EtcdClient,
    addresses: &[MemberAddress],
    name: &str,
    id: MemberId,
    at: &Endpoint,
) -> Result<(), AnyError> {
    let survey = Survey::take(client, addresses);
    if survey.leader != Some(id) {
        return Ok(());
    }
    let still = || {
        let text = format!("{name} is the leader and did not transfer its leadership");
        Failure::Cluster.error(text)
    };
    let followers = survey
        .members
        .iter()
        .filter(|member| member.role() == Some(MemberRole::Follower));
    let to = choose_successor(followers, addresses)
        .and_then(|member| member.id())
        .ok_or_else(still)?;
    match client.move_leader(at, to) {
        // etcd's authentication may deny this. The others then elect a leader once this one stops.
        Err(error) if error.is_denial() => return Ok(()),
        asked => asked?,
    }
    let has_changed = || {
        let leads = Survey::take(client, addresses).leader;
        leads.is_some_and(|leads| leads != id)
    };
    wait_until(has_changed).then_some(()).ok_or_else(still)
}

/// Prefers a follower that is not a Raspberry Pi: all requests pass through the leader, and SD
/// cards stall.
fn choose_successor<'a>(
    followers: impl Iterator<Item = &'a SurveyedMember>,
    addresses: &[MemberAddress],
) -> Option<&'a SurveyedMember> {
    followers.min_by_key(|member| {
        let mut pis = addresses.iter().filter(|address| address.is_raspberry_pi);
        pis.any(|pi| member.endpoint.as_ref() == Some(&pi.endpoint))
    })
}

/// Retries for up to [`SETTLE_TIMEOUT`], and returns the last error on timeout.
pub(crate) fn retry_until_settled<T, E>(ask: impl Fn() -> Result<T, E>) -> Result<T, E> {
    retry_for(SETTLE_TIMEOUT, ask)
}

/// Retries for up to `patience`, and returns the last error on timeout.
pub(crate) fn retry_for<T, E>(patience: Duration, ask: impl Fn() -> Result<T, E>) -> Result<T, E> {
    let deadline = Instant::now() + patience;
    loop {
        match ask() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(POLL_INTERVAL),
            answer => return answer,
        }
    }
}

/// Whether the condition becomes true within [`SETTLE_TIMEOUT`].
pub(crate) fn wait_until(is_so: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    loop {
        if is_so() {
            return true;
        }
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raspberry_pi_leads_only_without_an_alternative() {
        let addresses = [(1, true), (2, false)].map(|(port, is_raspberry_pi)| MemberAddress {
            node: None,
            endpoint: Endpoint::loopback(port),
            http: None,
            ssh: None,
            is_raspberry_pi,
        });
        let followers = [(1, "pi"), (2, "pc")].map(|(port, name)| SurveyedMember {
            name: name.to_owned(),
            endpoint: Some(Endpoint::loopback(port)),
            listed: None,
            answer: Err(String::new()),
        });
        let choose = |count| {
            &choose_successor(followers.iter().take(count), &addresses)
                .unwrap()
                .name
        };
        assert_eq!([choose(2), choose(1)], ["pc", "pi"]);
    }
}
