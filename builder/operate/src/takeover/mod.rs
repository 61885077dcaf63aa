//! Moves a cluster that was set up by hand to our images, one member at a time.
//!
//! [`describe_cluster`] reads it for a new recipe, and `member replace` then does the work. A member counts as
//! foreign if imgbuild has not issued its certificate, so that ordinary clusters meet none of these checks.

mod description;
mod finding;
mod obstacles;
mod peers;

pub use description::{ClusterDescription, describe_cluster};
pub use obstacles::TakeoverCheck;

use crate::advice::{Advice, Urgency};
use crate::node::{EntryContent, RemoteNode};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Digest, Events, Failure, Tree, Untrusted};
use imgbuild_cluster::config::startup_files;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, Node};

/// Returns the progress of a takeover for `status`. `obstacles` are those of [`TakeoverCheck::run`].
pub(crate) fn describe_progress(
    recipe: &Recipe,
    survey: &Survey,
    obstacles: &[Advice],
) -> Option<Advice> {
    let (foreign, total) = (survey.list_foreign(), survey.voters().count());
    let Some(next) = foreign.first() else {
        let have_all_answered =
            total > 0 && survey.members.iter().all(|member| member.answer.is_ok());
        return (recipe.cluster.is_taking_over && have_all_answered).then(|| Advice {
            urgency: Urgency::Soon,
            finding: "all members are moved".to_owned(),
            remedy: "remove `takeover = true` from the recipe, and run `imgbuild deploy NAME`"
                .to_owned(),
        });
    };
    let remedy = if obstacles.iter().any(Advice::is_urgent) {
        "erase no machine until the findings above are resolved".to_owned()
    } else if total < 3 {
        "the cluster cannot spare a member. First add a [[node]] for another machine, flash it, and \
         add it with `imgbuild member NAME add NODE`: see docs/existing-systems.md"
            .to_owned()
    } else if survey.failure_tolerance().is_none_or(|spare| spare == 0) {
        "erase no other machine until all members are healthy".to_owned()
    } else {
        format!("shut down {next}, flash it, and run `imgbuild member NAME replace {next}`")
    };
    Some(Advice {
        urgency: Urgency::Soon,
        finding: format!(
            "not yet moved: {} ({} of {total})",
            foreign.join(", "),
            foreign.len()
        ),
        remedy,
    })
}

/// Fails for the first obstacle, and warns of the checks that could not be made.
pub(crate) fn refuse_obstacles(found: &[Advice], events: &Events) -> Result<(), AnyError> {
    if let Some(Advice {
        finding, remedy, ..
    }) = found.iter().find(|advice| advice.is_urgent())
    {
        let error = Failure::Cluster.error(Untrusted(finding).to_string());
        return Err(error.hint(format!(
            "the cluster has not changed: {}",
            Untrusted(remedy)
        )));
    }
    for Advice {
        finding, remedy, ..
    } in found
    {
        events.warn(Untrusted(format!("{finding}; {remedy}")).to_string());
    }
    Ok(())
}

/// Fails if one of `nodes` still runs its former system, which has no agent.
pub(crate) fn require_moved(survey: &Survey, nodes: &[&Node]) -> Result<(), AnyError> {
    let foreign = survey.list_foreign();
    let mut names = nodes.iter().map(|node| node.name.as_str());
    let Some(name) = names.find(|name| foreign.contains(name)) else {
        return Ok(());
    };
    let error = Failure::Cluster.error(format!(
        "{name} is not yet moved: it still runs the system that was set up by hand"
    ));
    Err(error
        .hint("run `imgbuild status NAME` for the next step, and see docs/existing-systems.md"))
}

/// The repair of two members needs the agent of the one that is left.
pub(crate) fn require_quorum(survey: &Survey) -> Result<(), AnyError> {
    if survey.failure_tolerance().is_some() {
        return Ok(());
    }
    let error =
        Failure::Cluster.error("the cluster has no quorum, and some members are not yet moved");
    Err(error.hint(
        "start the former systems again. If they are erased, run `imgbuild snapshot NAME FILE`, and move the \
         data with that: see docs/existing-systems.md",
    ))
}

/// Fails if a node would stop accepting the members that are not yet moved.
pub(crate) fn require_setting(recipe: &Recipe, survey: &Survey) -> Result<(), AnyError> {
    match obstacles::check_setting(recipe, survey) {
        Some(obstacle) => refuse_obstacles(&[obstacle], &Events::none()),
        None => Ok(()),
    }
}

/// Fails unless the node's disk has the etcd settings in `founding`. The ones with which it joins last only
/// until its next boot, and a deploy needs a member that works.
pub(crate) fn check_disk(
    agent: &RemoteNode<'_>,
    node: MemberNode<'_>,
    founding: &Tree,
) -> Result<(), AnyError> {
    let entries = agent.running_layer_entries(&agent.health()?)?;
    let is_current = |path: String| {
        let wanted = founding
            .file(&path)
            .map(|bytes| Digest::of(bytes).to_string());
        let found = entries.paths.get(&path).map(|entry| entry.content.clone());
        found == wanted.map(EntryContent::File)
    };
    if startup_files(node.etcd).all(is_current) {
        return Ok(());
    }
    let name = agent.name;
    let error = Failure::Cluster.error(format!(
        "the disk of {name} was written with different settings for etcd than the recipe has now"
    ));
    Err(error.hint(format!(
        "the cluster has not changed. Write it again with `imgbuild flash NAME {name}`, then run this command again"
    )))
}

/// Fails for `defrag` while there are foreign members.
pub(crate) fn refuse_maintenance(survey: &Survey) -> Result<(), AnyError> {
    let foreign = survey.list_foreign();
    if foreign.is_empty() {
        return Ok(());
    }
    let names = Untrusted(foreign.join(", "));
    let error = Failure::Cluster.error(format!("some members are not yet moved: {names}"));
    Err(error.hint(
        "move them first, or maintain them as before, for example with `imgbuild etcdctl NAME defrag --cluster`",
    ))
}
