//! Keeps private files out of a release's directory, which gets published as a whole.

use super::Project;
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_recipe::RecipeOrigin;
use std::path::{Path, PathBuf};

/// Every release has these files, and an output directory has neither.
const MARKERS: [&str; 2] = ["manifest.json", "RELEASE.md"];

/// Fails if `path`, which would get keys, is in a release.
pub fn refuse(project: &Project, path: &Path) -> Result<(), AnyError> {
    let Some(release) = find_release(project, path) else {
        return Ok(());
    };
    let (path, release) = (path.display(), release.display());
    let error = Failure::Storage.error(format!(
        "{path} would get the cluster's keys, but it is in the release {release}"
    ));
    Err(error.hint("run this command next to the recipe, or pass a different directory with --out"))
}

/// For commands that save data, which nothing may hold up.
pub fn warn(project: &Project, path: &Path, events: &Events) {
    if let Some(release) = find_release(project, path) {
        events.warn_once(format!(
            "{} is private, but it is in the release {}: move it before you publish that directory",
            path.display(),
            release.display()
        ));
    }
}

/// A directory that also has the recipe is the owner's own, into which the files of a release were copied.
fn find_release(project: &Project, path: &Path) -> Option<PathBuf> {
    let recipe = match &project.source.origin {
        RecipeOrigin::File(recipe) => resolve_links(recipe),
        RecipeOrigin::Builtin { .. } => None,
    };
    let has_recipe = |dir: &Path| {
        recipe
            .as_ref()
            .is_some_and(|recipe| recipe.starts_with(dir))
    };
    let is_release = |dir: &Path| MARKERS.iter().all(|name| dir.join(name).is_file());
    let path = resolve_links(path)?;
    let mut dirs = path.ancestors();
    dirs.find(|dir| is_release(dir) && !has_recipe(dir))
        .map(Path::to_owned)
}

/// Returns the real path of the nearest ancestor that exists.
fn resolve_links(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    path.ancestors()
        .find_map(|ancestor| fs_err::canonicalize(ancestor).ok())
}
