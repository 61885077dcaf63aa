//! Certificates that have expired, will expire soon, or are refused.

use super::cure::{Cure, CureOrder};
use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::api::{
    WRONG_CLUSTER_HINT, is_refused_certificate, is_untrusted_certificate, start_date,
};
use crate::survey::{Survey, SurveyedMember};
use imgbuild_base::{DAY, Epoch, date};
use std::collections::BTreeMap;

/// Days before a certificate expires at which it gets a warning.
const WARNING_DAYS: u64 = 30;
/// Days before a certificate expires at which that becomes urgent.
const URGENT_DAYS: u64 = 7;

/// Reports the certificates of members, nodes and the administrator that have expired or are about to.
pub(super) fn check_expiry(survey: &Survey, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let renew = expected.fill_recipe_name(&expected.upkeep.renew_nodes_hint());
    let advice = |urgency, finding| Advice {
        urgency,
        finding,
        remedy: renew.clone(),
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
        let days = until.seconds().saturating_sub(expected.now.seconds()) / DAY;
        if until <= expected.now {
            expired.entry(date(until)).or_default().push(name);
        } else if days < WARNING_DAYS {
            let urgency = if days < URGENT_DAYS {
                Urgency::Now(cure_by_renewal(CureOrder::System, expected))
            } else {
                Urgency::Soon
            };
            soon.push(advice(
                urgency,
                format!("the certificate of {name} expires in {days} days"),
            ));
        }
    }
    let mut all: Vec<Advice> = expired
        .iter()
        .map(|(date, names)| format!("the certificates expired on {date} ({})", names.join(", ")))
        .map(|finding| {
            advice(
                Urgency::Now(cure_by_renewal(CureOrder::Certificates, expected)),
                finding,
            )
        })
        .collect();
    let is_only_cause = |it: &SurveyedMember| it.answer.is_err() && it.expired_on().is_none();
    if let Some(until) = past_admin_expiry(expected)
        && all.is_empty()
        && survey.members.iter().any(is_only_cause)
    {
        all.push(Advice {
            urgency: Urgency::Now(cure_by_renewal(CureOrder::Certificates, expected)),
            finding: format!("the administrator's certificate expired on {}", date(until)),
            remedy: format!(
                "if the certificates were renewed elsewhere, use that lock or its admin/ directory; \
                 otherwise {renew}"
            ),
        });
    }
    all.extend(soon);
    all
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

fn past_admin_expiry(expected: ExpectedCluster<'_>) -> Option<Epoch> {
    expected
        .administrator_until
        .filter(|until| *until <= expected.now)
}

/// Whether an expired certificate, the member's or ours, keeps the member from being queried.
pub(super) fn is_locked_out(member: &SurveyedMember, expected: ExpectedCluster<'_>) -> bool {
    member.expired_on().is_some() || member.answer.is_err() && past_admin_expiry(expected).is_some()
}

/// Returns the remedy if `reason` is that a member's certificate was refused, or ours.
pub(super) fn explain_refusal(reason: &str, expected: ExpectedCluster<'_>) -> Option<String> {
    if start_date(reason).is_some() {
        return Some(
            "check this machine's clock, and that of the one that wrote the lock".to_owned(),
        );
    }
    (is_untrusted_certificate(reason) || is_refused_certificate(reason)).then(|| {
        let hint = format!("{WRONG_CLUSTER_HINT} (`imgbuild secret fingerprint NAME`)");
        hint.replace("NAME", expected.recipe)
    })
}

/// Detects a member that is unreachable because its clock predates the other members' certificates.
/// This happens if it was off during a renewal and has no time server.
pub(super) fn check_clock(
    member: &SurveyedMember,
    expected: ExpectedCluster<'_>,
) -> Option<Advice> {
    let time = expected.nodes.get(&member.name)?.as_ref().ok()?.time?;
    let days = expected.now.seconds().checked_sub(time.seconds())? / DAY;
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
