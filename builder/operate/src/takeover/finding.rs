//! The two results of a check before a takeover.

use crate::advice::{Advice, CureOrder, Urgency};

pub(super) fn obstacle(finding: String, remedy: impl Into<String>) -> Advice {
    let step = "erase no machine yet: the members cannot be moved with this recipe";
    Advice {
        urgency: Urgency::Now(CureOrder::Access.act(step)),
        finding,
        remedy: remedy.into(),
    }
}

/// A check that could not be made, or a risk that only the owner can judge.
pub(super) fn doubt(finding: impl Into<String>, remedy: impl Into<String>) -> Advice {
    Advice {
        urgency: Urgency::Soon,
        finding: finding.into(),
        remedy: remedy.into(),
    }
}
