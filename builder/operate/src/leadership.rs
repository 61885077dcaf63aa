//! Taking a member out of service without stopping the others.

use crate::addresses::MemberAddress;
use crate::api::{Endpoint, EtcdClient, MemberId};
use crate::survey::{MemberRole, Survey};
use imgbuild_base::{AnyError, Failure};
use std::time::{Duration, Instant};

/// How long members may take to agree on a leader, or one to catch up with the others: some
/// elections at the slowest pace.
pub(crate) const SETTLE: Duration = Duration::from_secs(120);
/// How often they are looked at meanwhile.
const LOOK: Duration = Duration::from_millis(500);

/// Makes another member lead, so that writes go on while this one is busy. Nothing happens where it
/// does not lead.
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
    let mut members = survey.members.iter();
    let follower = members.find(|member| member.role() == Some(MemberRole::Follower));
    let to = follower.and_then(|member| member.id()).ok_or_else(still)?;
    match client.move_leader(at, to) {
        // With etcd's authentication, this may be denied: the others elect a
        // leader when this one stops.
        Err(error) if error.is_denial() => return Ok(()),
        asked => asked?,
    }
    let has_changed = || {
        let leads = Survey::take(client, addresses).leader;
        leads.is_some_and(|leads| leads != id)
    };
    settles(has_changed).then_some(()).ok_or_else(still)
}

/// Asks again until members have settled; the last refusal counts.
pub(crate) fn retry_until_settled<T, E>(ask: impl Fn() -> Result<T, E>) -> Result<T, E> {
    patiently_for(SETTLE, ask)
}

/// Asks again for so long; the last refusal counts.
pub(crate) fn patiently_for<T, E>(
    patience: Duration,
    ask: impl Fn() -> Result<T, E>,
) -> Result<T, E> {
    let deadline = Instant::now() + patience;
    loop {
        match ask() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(LOOK),
            answer => return answer,
        }
    }
}

/// Whether something becomes true as soon as members have settled.
pub(crate) fn settles(is_so: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + SETTLE;
    loop {
        if is_so() {
            return true;
        }
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(LOOK);
    }
}
