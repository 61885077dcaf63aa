//! Causes of an outage that `imgbuild status` finds with the records in the output directory.

use crate::messages::operate::{Status, ToDo};
use imgbuild_operate::advice::{ExpectedCluster, NO_QUORUM, Urgency};
use imgbuild_operate::interrupted_restore::InterruptedRestore;
use imgbuild_operate::moved_nodes::{MemberLookup, find_unmoved};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::path::Path;

pub(super) fn explain_restore(out: &Path, recipe: &str, status: &mut Status) {
    if let Some(file) = InterruptedRestore::of(out).recent_snapshot()
        && status.members.iter().all(|member| member.answer.is_none())
    {
        let advice = ToDo {
            urgent: true,
            finding: "a restore was interrupted after it had stopped the members".to_owned(),
            remedy: format!("resume it: `imgbuild restore {recipe} {}`", file.display()),
        };
        status.to_do.insert(0, advice);
    }
}

/// Reports nodes that do not have the recipe's names or addresses yet.
pub(super) fn explain_move(
    recipe: &Recipe,
    out: &Path,
    members: MemberLookup<'_>,
    expected: ExpectedCluster<'_>,
    status: &mut Status,
) {
    let answers_ssh = |node: &Node| Some(expected.nodes.get(node.name.as_str())?.is_ok());
    let Some(advice) = find_unmoved(recipe, out, members, answers_ssh) else {
        return;
    };
    let urgent = advice.urgency == Urgency::Now;
    if urgent {
        // Restarting the members would not help.
        for outage in status.to_do.iter_mut().filter(|it| it.finding == NO_QUORUM) {
            outage.remedy = "finish the move; the members' data is still on their disks".to_owned();
        }
    }
    let advice = ToDo {
        urgent,
        finding: advice.finding,
        remedy: advice.remedy.replace("NAME", expected.recipe),
    };
    status.to_do.insert(0, advice);
}
