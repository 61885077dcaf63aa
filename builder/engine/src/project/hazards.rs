//! Known leaks and wrong results. They stop `check`, `release`, an ordinary deploy and a build of all
//! disks, but nothing that looks at a cluster or repairs it.

use super::Project;
use super::private::{find_exposed_secrets, find_tracked_inputs};
use super::request::BuildRequest;
use imgbuild_base::{AnyError, Failure};
use imgbuild_cluster::RecipeFiles;
use imgbuild_recipe::resolved::Warning;
use std::path::Path;

/// Fails for the first hazard.
pub fn refuse(request: &BuildRequest) -> Result<(), AnyError> {
    list(request).into_iter().next().map_or(Ok(()), Err)
}

/// Like [`refuse`], for a new release. Its request has not read the nodes' files, which may be missing.
pub fn refuse_for_release(request: &BuildRequest) -> Result<(), AnyError> {
    let project = &request.project;
    let sources = project.read_all_sources().files;
    let mut found = find(project, request.secret().path(), &sources).into_iter();
    found
        .next()
        .or_else(|| find_debconf_password(project))
        .map_or(Ok(()), Err)
}

/// The answers affect the base layer, so a release cannot omit them.
fn find_debconf_password(project: &Project) -> Option<AnyError> {
    let mut answers = project
        .recipe
        .bases()
        .into_iter()
        .flat_map(|base| &base.debconf);
    let (question, _) = answers
        .find(|(question, answer)| question.asks_for_secret() && !answer.as_str().is_empty())?;
    // Underlining the line would print the password.
    let error = Failure::Recipe.error(format!(
        "the release would publish the password in `image.debconf.\"{question}\"`"
    ));
    Some(error.hint(
        "remove that line, and give the package its password in a [[file]] with a [[secret]]. If it was \
         ever released, change it",
    ))
}

fn list(request: &BuildRequest) -> Vec<AnyError> {
    find(&request.project, request.secret().path(), request.sources())
}

/// `secret` is the file of the cluster's secret.
pub(crate) fn find(project: &Project, secret: &Path, sources: &RecipeFiles) -> Vec<AnyError> {
    let mut found = Vec::from_iter(project.hazards.clone().map(AnyError::from));
    found.extend(find_tracked_inputs(project, secret));
    found.extend(find_exposed_secrets(project, sources));
    found.extend(super::etcd_variables::find_ignored(project, sources));
    found.extend(super::firewall_files::find_unloadable(project, sources));
    found
}

/// Fails for the first hazard, unless the request is for a new disk of a cluster that exists.
pub fn check_build(request: &BuildRequest) -> Result<(), AnyError> {
    if may_found_cluster(request) {
        refuse(request).inspect_err(|_| {
            let way_out = "to make a disk for a cluster that exists, name its node: --node NODE, or `flash NAME NODE`";
            request.events.note(way_out.to_owned());
        })?;
        return find_mixed_postgres(&request.project).map_or(Ok(()), Err);
    }
    if !list(request).is_empty() {
        request.events.warn_once(
            "the recipe has errors that stop a deploy, but not a new disk: see `imgbuild check NAME`".to_owned(),
        );
    }
    Ok(())
}

/// No error for a deploy or a single disk, because a running cluster may be on its way to a new architecture.
pub(crate) fn find_mixed_postgres(project: &Project) -> Option<AnyError> {
    let mut warnings = project.recipe.warnings.iter();
    let mixed = warnings.find(|warning| matches!(warning, Warning::MixedPostgres { .. }))?;
    let error = Failure::Recipe.error(mixed.to_string());
    Some(error.hint(
        "give them the same `arch`. To make a disk for a cluster that exists, build it with --node",
    ))
}

/// Only naming the nodes marks a cluster as existing. An earlier build may just have been a trial.
pub(crate) fn may_found_cluster(request: &BuildRequest) -> bool {
    let has_secret = request.secret().exists().unwrap_or(true);
    !has_secret || !request.names_nodes
}
