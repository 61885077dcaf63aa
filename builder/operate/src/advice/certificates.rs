//! Certificates that are not valid now, will expire soon, or are refused.

use super::cure::{Cure, CureOrder};
use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::api::{
    WRONG_CLUSTER_HINT, is_refused_as_expired, is_refused_certificate, is_untrusted_certificate,
    start_date,
};
use crate::node::loaded_ca::leaf_period;
use crate::node::{LoadedCa, NodeState};
use crate::survey::{Survey, SurveyedMember};
use imgbuild_base::{DAY, Epoch, date};
use std::collections::BTreeMap;

/// Days before a certificate expires at which it gets a warning.
const WARNING_DAYS: u64 = 30;
/// Days before a certificate expires at which that becomes urgent.
const URGENT_DAYS: u64 = 7;

/// Reports the certificates of members, nodes and the administrator that are not valid or about to expire.
pub(super) fn check_expiry(survey: &Survey, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let renew = expected.fill_recipe_name(&expected.upkeep.renew_nodes_hint());
    let urgent = |finding, remedy| Advice {
        urgency: Urgency::Now(cure_by_renewal(CureOrder::Certificates, expected)),
        finding,
        remedy,
    };
    let mut expired: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut ends = find_expiry_dates(survey, expected);
    for member in &survey.members {
        if let Some(date) = member.expired_on() {
            ends.remove(member.name.as_str());
            expired
                .entry(date.to_owned())
                .or_default()
                .push(&member.name);
        }
    }
    let mut soon = Vec::new();
    for (name, until) in ends {
        let days = count_days(expected.now, until);
        if until <= expected.now {
            expired.entry(date(until)).or_default().push(name);
        } else if days < WARNING_DAYS {
            soon.push(Advice {
                urgency: judge_urgency(days, cure_by_renewal(CureOrder::System, expected)),
                finding: format!("the certificate of {name} expires in {days} days"),
                remedy: renew.clone(),
            });
        }
    }
    let mut all: Vec<Advice> = expired
        .iter()
        .map(|(date, names)| format!("the certificates expired on {date} ({})", names.join(", ")))
        .map(|finding| urgent(finding, renew.clone()))
        .collect();
    for (date, names) in find_future_dates(survey, expected) {
        all.push(check_own_clock(&names, expected).unwrap_or_else(|| {
            urgent(
                format!(
                    "the certificates are not valid before {date} ({})",
                    names.join(", ")
                ),
                format!("if this machine's clock is right, {renew}"),
            )
        }));
    }
    if let Some(fault) = describe_admin_fault(expected)
        && all.is_empty()
        && survey.members.iter().any(|member| member.answer.is_err())
    {
        all.push(urgent(
            format!("the administrator's certificate {fault}"),
            format!(
                "if the certificates were renewed elsewhere, use that lock or its admin/ directory; \
                 otherwise {renew}"
            ),
        ));
    }
    if all.is_empty() {
        all.extend(check_loaded_cas(survey, expected));
    }
    all.extend(soon);
    all
}

fn count_days(from: Epoch, until: Epoch) -> u64 {
    until.seconds().saturating_sub(from.seconds()) / DAY
}

fn judge_urgency(days_left: u64, cure: Cure) -> Urgency {
    if days_left < URGENT_DAYS {
        Urgency::Now(cure)
    } else {
        Urgency::Soon
    }
}

fn find_state<'a>(name: &str, expected: ExpectedCluster<'a>) -> Option<&'a NodeState> {
    expected.nodes.get(name)?.as_ref().ok()
}

/// Returns the members and nodes whose certificates are from the future, by their first valid day.
fn find_future_dates<'a>(
    survey: &'a Survey,
    expected: ExpectedCluster<'a>,
) -> BTreeMap<String, Vec<&'a str>> {
    let members = survey.members.iter().filter_map(|member| {
        let start = start_date(member.answer.as_ref().err()?)?;
        Some((member.name.as_str(), start.to_owned()))
    });
    let nodes = expected.nodes.keys().filter_map(|name| {
        let start = leaf_period(find_state(name, expected)?)?.from;
        (expected.now < start).then(|| (name.as_str(), date(start)))
    });
    let mut groups: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (name, start) in BTreeMap::from_iter(nodes.chain(members)) {
        groups.entry(start).or_default().push(name);
    }
    groups
}

/// Blames this machine's clock if a node's certificates are valid by that of a time server.
fn check_own_clock(names: &[&str], expected: ExpectedCluster<'_>) -> Option<Advice> {
    names.iter().find_map(|name| {
        let state = find_state(name, expected)?;
        let is_valid = leaf_period(state)?.contains(state.time?);
        advise_on_clocks(name, state, expected).filter(|_| is_valid && state.is_clock_synchronized)
    })
}

/// For clocks that no command of imgbuild sets.
fn advise_on_clocks(
    name: &str,
    state: &NodeState,
    expected: ExpectedCluster<'_>,
) -> Option<Advice> {
    let (time, now) = (date(state.time?), date(expected.now));
    let source = if state.is_clock_synchronized {
        ", from a time server"
    } else {
        ""
    };
    let step = format!("correct the clock of this machine or of {name}");
    Some(Advice {
        finding: format!("the clock of {name} shows {time}{source}, and this machine's {now}"),
        remedy: step.clone(),
        urgency: Urgency::Now(CureOrder::Access.act(step)),
    })
}

/// Reports members whose etcd has a CA certificate in memory that fails before their own certificates do.
fn check_loaded_cas(survey: &Survey, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let mut groups: BTreeMap<(u64, String), Vec<&str>> = BTreeMap::new();
    for member in &survey.members {
        if let Some(fault) = describe_loaded_ca(member, expected) {
            groups.entry(fault).or_default().push(&member.name);
        }
    }
    let yes = if survey.failure_tolerance() == Some(0) {
        " --yes"
    } else {
        ""
    };
    let (step, remedy) = match (&expected.upkeep.builtin, expected.upkeep.can_deploy) {
        (_, false) => (
            "restart the members, one at a time".to_owned(),
            ", and check their clocks",
        ),
        (builtin, true) => {
            // The lock of a built-in recipe cannot be renewed.
            let verb = if builtin.is_some() { "deploy" } else { "renew" };
            (
                format!("run `imgbuild {verb} NAME{yes}`"),
                ", which restarts etcd",
            )
        }
    };
    let advise = |((days, fault), names): ((u64, String), Vec<&str>)| Advice {
        urgency: judge_urgency(days, CureOrder::Certificates.act(&step)),
        finding: format!("etcd on {} {fault}", names.join(", ")),
        remedy: expected.fill_recipe_name(&step) + remedy,
    };
    groups.into_iter().map(advise).collect()
}

/// Returns the days until the member's CA certificate fails, and a description.
fn describe_loaded_ca(
    member: &SurveyedMember,
    expected: ExpectedCluster<'_>,
) -> Option<(u64, String)> {
    let (now, state) = (expected.now, find_state(&member.name, expected));
    if is_refusing(member) {
        let text = "refuses all clients: the CA certificate that it started with is not valid now";
        return check_clock(member, expected)
            .is_none()
            .then(|| (0, text.to_owned()));
    }
    let is_serving = member.answer.is_ok();
    let period = match state?.loaded_ca? {
        LoadedCa::Known(period) if period.contains(now) => period,
        LoadedCa::Known(_) if !is_serving => {
            return Some((
                0,
                "may still use a former CA certificate that is not valid now".to_owned(),
            ));
        }
        // If it serves with a certificate that is not valid, it has loaded a later one.
        LoadedCa::Known(_) | LoadedCa::Unknown => {
            let text = "may still use a former CA certificate, and stops when that expires";
            return Some((u64::MAX, text.to_owned()));
        }
    };
    let answer = member.answer.as_ref().ok();
    let served = answer.and_then(|answer| answer.connection.certificate_until);
    (period.until < served.max(state?.certificates_until)?).then(|| {
        let text = format!(
            "may still use a former CA certificate, which expires on {}",
            date(period.until)
        );
        (count_days(now, period.until), text)
    })
}

/// Whether the member has refused our certificate as not valid by its clock.
fn is_refusing(member: &SurveyedMember) -> bool {
    (member.answer.as_ref()).is_err_and(|reason| is_refused_as_expired(reason))
}

/// Returns the first step towards new certificates.
fn cure_by_renewal(order: CureOrder, expected: ExpectedCluster<'_>) -> Cure {
    match &expected.upkeep.builtin {
        Some(name) => order.run(format!("init --from {name}")),
        None if expected.upkeep.can_deploy => order.run("renew NAME"),
        None => order.act("follow \"Renewing certificates\" in docs/certificates.md"),
    }
}

/// Returns the earliest known expiry for each member and node.
fn find_expiry_dates<'a>(
    survey: &'a Survey,
    expected: ExpectedCluster<'a>,
) -> BTreeMap<&'a str, Epoch> {
    let members = survey.members.iter().filter_map(|member| {
        let connection = &member.answer.as_ref().ok()?.connection;
        Some((member.name.as_str(), connection.certificate_until?))
    });
    let nodes = expected.nodes.iter().filter_map(|(name, state)| {
        Some((name.as_str(), state.as_ref().ok()?.certificates_until?))
    });
    let mut ends = BTreeMap::new();
    for (name, until) in members.chain(nodes) {
        let end = ends.entry(name).or_insert(until);
        *end = until.min(*end);
    }
    ends
}

fn describe_admin_fault(expected: ExpectedCluster<'_>) -> Option<String> {
    let validity = expected.administrator?;
    if expected.now < validity.not_before() {
        return Some(format!(
            "is not valid before {}",
            date(validity.not_before())
        ));
    }
    (validity.not_after() <= expected.now)
        .then(|| format!("expired on {}", date(validity.not_after())))
}

/// Whether a certificate that is not valid now keeps the member from being queried: its own, its CA's or ours.
pub(super) fn is_locked_out(member: &SurveyedMember, expected: ExpectedCluster<'_>) -> bool {
    let Err(reason) = &member.answer else {
        return false;
    };
    let state = find_state(&member.name, expected);
    let is_invalid =
        |loaded| matches!(loaded, LoadedCa::Known(period) if !period.contains(expected.now));
    member.expired_on().is_some()
        || start_date(reason).is_some()
        || is_refusing(member)
        || describe_admin_fault(expected).is_some()
        || state
            .and_then(leaf_period)
            .is_some_and(|period| expected.now < period.from)
        || state
            .and_then(|state| state.loaded_ca)
            .is_some_and(is_invalid)
}

/// Returns the remedy if `reason` is that a member's certificate was refused, or ours.
pub(super) fn explain_refusal(reason: &str, expected: ExpectedCluster<'_>) -> Option<String> {
    (is_untrusted_certificate(reason) || is_refused_certificate(reason)).then(|| {
        let hint = format!("{WRONG_CLUSTER_HINT} (`imgbuild secret fingerprint NAME`)");
        hint.replace("NAME", expected.recipe)
    })
}

/// Detects a member that is unreachable because its clock predates the other members' certificates.
/// This happens if it was off during a renewal and has no time server. Also detects one whose clock is past
/// their end.
pub(super) fn check_clock(
    member: &SurveyedMember,
    expected: ExpectedCluster<'_>,
) -> Option<Advice> {
    let state = find_state(&member.name, expected)?;
    let (time, now) = (state.time?, expected.now);
    let days = count_days(time, now);
    let is_past_end =
        leaf_period(state).is_some_and(|period| now < period.until && period.until < time);
    if member.answer.is_err() && (is_past_end || days > 0 && state.is_clock_synchronized) {
        return advise_on_clocks(&member.name, state, expected);
    }
    (member.answer.is_err() && days > 0).then(|| Advice {
        urgency: Urgency::Now(cure_by_renewal(CureOrder::Certificates, expected)),
        finding: format!(
            "the clock of {} is {days} days behind, so it considers the other members' certificates not yet valid",
            member.name
        ),
        remedy: format!(
            "{}: it sets the clock and installs the certificates that the node has missed",
            expected.fill_recipe_name(&expected.upkeep.change_lock_hint("`imgbuild renew NAME`"))
        ),
    })
}
