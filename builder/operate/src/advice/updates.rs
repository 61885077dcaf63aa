//! Nodes that do not install the published release, and so get no security updates.

use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::updates::UpdateStatus;
use imgbuild_base::{Epoch, Untrusted, date};
use imgbuild_recipe::Recipe;
use std::collections::BTreeMap;

/// Returns a warning for each reason. A node keeps its report until its next window.
pub(crate) fn check_refusals(
    updates: &UpdateStatus,
    recipe: &Recipe,
    expected: ExpectedCluster<'_>,
) -> Vec<Advice> {
    let mut refusals: BTreeMap<&str, (Vec<&str>, Epoch)> = BTreeMap::new();
    // The cluster also has the reports of nodes that were removed.
    for name in recipe.nodes.iter().map(|node| node.name.as_str()) {
        if let Some(report) = updates.nodes.get(name)
            && let Some(reason) = report.refusal()
        {
            let (names, latest) = refusals.entry(reason).or_insert((Vec::new(), report.at));
            names.push(name);
            *latest = report.at.max(*latest);
        }
    }
    let advise = |(reason, (names, latest)): (&str, (Vec<&str>, Epoch))| Advice {
        urgency: Urgency::Soon,
        finding: format!(
            "{} did not install the published release on {}: {}",
            names.join(", "),
            date(latest),
            Untrusted(reason)
        ),
        remedy: expected.fill_recipe_name(&format!(
            "{}. Nodes try again in their next window; `imgbuild updates NAME` shows the result",
            find_remedy(reason)
        )),
    };
    refusals.into_iter().map(advise).collect()
}

fn find_remedy(reason: &str) -> &'static str {
    if reason.contains("waits for the signature") {
        "the holder of that key must run `imgbuild release --countersign`, and publish the signature"
    } else if reason.starts_with("cannot download nodes/") && reason.contains("404") {
        "a server without directories, such as GitHub Releases, needs `imgbuild release --flat`"
    } else {
        "see docs/updates.md"
    }
}
