//! Loads a recipe as it is in a git revision.

use crate::output::private_temp_dir;
use crate::project::Project;
use imgbuild_base::{AnyError, Failure, Untrusted};
use std::ffi::OsStr;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

const OTHER_WAY: &str = "or compare two recipes: `imgbuild diff OLD NEW`";

/// A revision's files, in a temporary directory.
#[derive(Debug)]
pub struct Revision {
    pub project: Project,
    _files: TempDir,
}

impl Revision {
    /// Checks out `revision` of the repository that contains `project`. Neither that checkout nor its
    /// index changes.
    pub fn check_out(project: &Project, revision: &str) -> Result<Self, AnyError> {
        let recipe = std::path::absolute(project.path()?)?;
        let (dir, name) = (recipe.parent().unwrap_or(&recipe), recipe.file_name());
        let scratch = private_temp_dir("imgbuild-diff-")?;
        let (index, files) = (scratch.path().join("index"), scratch.path().join("files"));
        fs_err::create_dir(&files)?;
        let git = |args: &[&str]| run_git(dir, &index, args.iter().map(OsStr::new));
        let outside = format!("commit the recipe and its lock, {OTHER_WAY}");
        let prefix = git(&["rev-parse", "--show-prefix"]).map_err(|error| error.hint(&outside))?;
        let tree = git(&[
            "rev-parse",
            "--verify",
            "--end-of-options",
            &format!("{revision}^{{tree}}"),
        ]);
        let tree = tree.map_err(|error| {
            let error = error.while_doing(format!("looking for the revision {revision}"));
            error.hint(format!(
                "pass an existing one with --rev, fetch it, {OTHER_WAY}"
            ))
        })?;
        let top = git(&["rev-parse", "--show-toplevel"])?;
        git(&["read-tree", "--no-sparse-checkout", &tree])?;
        let mut into = OsStr::new("--prefix=").to_owned();
        into.push(files.join(""));
        let arguments = ["checkout-index", "--all"].map(OsStr::new);
        run_git(
            Path::new(&top),
            &index,
            arguments.into_iter().chain([&*into]),
        )?;
        let copy = files.join(prefix).join(name.unwrap_or_default());
        if !copy.exists() {
            let error = format!("{} is not in {revision}", project.file_name());
            return Err(Failure::Recipe.error(error).hint(outside));
        }
        let project = Project::find(&copy.to_string_lossy()).map_err(AnyError::from);
        Ok(Self {
            project: project.map_err(|error| error.while_doing(format!("reading {revision}")))?,
            _files: scratch,
        })
    }
}

/// Returns git's output, without the final line break.
fn run_git<'a>(
    dir: &Path,
    index: &Path,
    args: impl Iterator<Item = &'a OsStr>,
) -> Result<String, AnyError> {
    let mut git = Command::new("git");
    git.current_dir(dir).env("GIT_INDEX_FILE", index).args(args);
    let output = git.stdin(Stdio::null()).output().map_err(|error| {
        let error = Failure::Other.error(error).while_doing("starting git");
        error.hint(format!("install git, {OTHER_WAY}"))
    })?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::Recipe.error(format!("git: {}", Untrusted(message.trim()))));
    }
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text.trim_end_matches('\n').to_owned())
}
