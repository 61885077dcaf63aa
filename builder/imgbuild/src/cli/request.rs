//! Creates build requests from command-line arguments.

use super::args::{BuildArgs, FromReleaseArgs, GlobalArgs};
use super::cache;
use super::signing::list_required_keys;
use crate::failure::Result;
use crate::terminal::Terminal;
use imgbuild_engine::fleet::Fleet;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::resources::ResourceOptions;

/// Finds a recipe and prints its warnings.
pub(super) fn load_project(terminal: &Terminal, name: &str) -> Result<Project> {
    let project = Project::find(name)?;
    for warning in project.recipe.warning_messages() {
        terminal.events().warn(warning);
    }
    Ok(project)
}

/// Creates the build request for a recipe and prints its warnings.
pub(super) fn build_request(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    args: &BuildArgs,
) -> Result<BuildRequest> {
    BuildRequest::new(
        load_project(terminal, name)?,
        &cache::resource_options(terminal, global)?,
        &args.options(),
        terminal.events(),
    )
}

/// Like [`build_request`], for a command that builds nothing, and so works with edits that are not locked.
pub(super) fn running_nodes_request(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    args: &BuildArgs,
) -> Result<BuildRequest> {
    BuildRequest::for_running_nodes(
        load_project(terminal, name)?,
        &cache::resource_options(terminal, global)?,
        &args.options(),
        terminal.events(),
    )
}

/// Imports the request's shared parts, if the arguments name a release.
pub(super) fn import_release(request: &BuildRequest, args: &FromReleaseArgs) -> Result<()> {
    let Some(place) = &args.from else {
        return Ok(());
    };
    let keys = list_required_keys(&request.project.recipe, &args.key)?;
    imgbuild_publish::import::import(request, place, &keys)
}

/// Returns a request for each cluster's shared parts. These exclude node-specific parts and need no
/// secret.
pub(super) fn shared_requests<'a>(
    terminal: &'a Terminal,
    resources: &'a ResourceOptions,
    fleet: &'a Fleet,
) -> impl Iterator<Item = Result<BuildRequest>> + 'a {
    fleet.projects().iter().map(move |project| {
        let formats = project.recipe.image.formats.iter().copied().collect();
        let mut request =
            BuildRequest::without_secrets(project.clone(), resources, terminal.events())?;
        request.formats = formats;
        Ok(request)
    })
}
