//! Completes the error about edits that are not locked, with the commands that build without them.

use imgbuild_base::{AnyError, quoted};
use imgbuild_engine::preview::history::{WorkTree, find_matching};
use imgbuild_engine::project::{Project, ProjectError};

/// Other errors pass unchanged. So does this one if git has no commit that matches the lock.
pub(super) fn add_way_around(error: AnyError) -> AnyError {
    let Some(ProjectError::Unlocked(edits)) = error.downcast_ref() else {
        return error;
    };
    match describe_way_around(&edits.recipe) {
        Some(way) => error.hint(format!(
            "to pin these changes, run `imgbuild lock NAME`. {way}"
        )),
        None => error,
    }
}

/// The commands stay in this checkout, because a second one would lack the secret and the other private files.
fn describe_way_around(recipe: &str) -> Option<String> {
    let project = Project::find(recipe).ok()?;
    let (commit, _) = find_matching(&project, "HEAD", &project)?;
    let tree = WorkTree::of(&project)?;
    let git = match &tree.other_repository {
        Some(dir) => format!("git -C {}", quoted(dir)),
        None => "git".to_owned(),
    };
    let mut commands = vec!["imgbuild ARGUMENTS".to_owned()];
    let mut surround = |before: &str, after: &str| {
        commands.insert(0, format!("{git} {before}"));
        commands.push(format!("{git} {after}"));
    };
    if commit != tree.head {
        surround(&format!("checkout --detach {commit}"), "checkout -");
    }
    if tree.has_changes {
        surround("stash", "stash pop");
    }
    let lines: String = commands
        .iter()
        .map(|line| format!("\n    `{line}`"))
        .collect();
    Some(format!(
        "To leave them out, build from {commit}, the last commit that matches the lock:{lines}"
    ))
}
