//! Checks whether a cluster can spare one member for a while.

use crate::api::AlarmKind;
use crate::survey::{Survey, SurveyedMember};

/// Returns the reason why no member may be stopped now, if any.
pub(super) fn trouble(survey: &Survey) -> Option<String> {
    // Ignore NOSPACE: a full database accepts no writes anyway, and the deploy may be raising its
    // quota.
    let is_corrupt = |kind| kind == AlarmKind::Corrupt;
    if survey.alarms.iter().any(|alarm| is_corrupt(alarm.kind)) {
        return Some("the data of a member differs from that of the others".to_owned());
    }
    if let Some(silent) = survey.members.iter().find(|member| member.answer.is_err()) {
        return Some(format!("{} does not respond", silent.name));
    }
    let is_learner = |member: &&SurveyedMember| {
        let listed = member.listed.as_ref();
        listed.is_some_and(|listed| listed.is_learner)
    };
    if let Some(learner) = survey.members.iter().find(is_learner) {
        return Some(format!("{} is a learner", learner.name));
    }
    let has_quorum = survey.spare().is_some();
    (!has_quorum).then(|| "there is no quorum".to_owned())
}

/// Finds a node's member in the survey.
pub(super) fn seen<'s>(survey: &'s Survey, node: &str) -> Option<&'s SurveyedMember> {
    survey.members.iter().find(|member| member.name == node)
}
