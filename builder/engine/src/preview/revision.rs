//! Loads a recipe as it is in a git revision.

use crate::output::{TemporaryDir, private_temp_dir};
use crate::project::Project;
use imgbuild_base::{AnyError, Failure, Untrusted};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const OTHER_WAY: &str = "or compare two recipes: `imgbuild diff OLD NEW`";

/// The number of edits that a search for a matching commit looks behind. Each costs a checkout.
const MAX_EDITS: usize = 20;

/// A revision's files, in a temporary directory.
#[derive(Debug)]
pub struct Revision {
    pub project: Project,
    pub name: String,
    _files: TemporaryDir,
}

impl Revision {
    /// Checks out `revision` of the repository that contains `project`. Neither that checkout nor its
    /// index changes.
    pub fn check_out(project: &Project, revision: &str) -> Result<Self, AnyError> {
        let recipe = std::path::absolute(project.path()?)?;
        let (dir, name) = (recipe.parent().unwrap_or(&recipe), recipe.file_name());
        let scratch = private_temp_dir("imgbuild-diff-")?.remove_even_after_kill()?;
        let (index, files) = (scratch.path().join("index"), scratch.path().join("files"));
        fs_err::create_dir(&files)?;
        let git = |args: &[&str]| run_git(dir, Some(&index), args.iter().map(OsStr::new));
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
            Some(&index),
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
            name: revision.to_owned(),
            _files: scratch,
        })
    }

    /// Returns the last commit up to `start` in which the recipe of `project` has the lock of `locked`, and
    /// matches it. A commit with a different lock ends the search: its keys may have been replaced since.
    pub fn find_matching(project: &Project, start: &str, locked: &Project) -> Option<Self> {
        let lock = locked.existing_lock().ok()?;
        for commit in list_states(project, start)? {
            let Ok(revision) = Self::check_out(project, &commit) else {
                continue;
            };
            if revision.project.existing_lock().ok()? != lock {
                return None;
            }
            if revision.project.matching_lock().is_ok() {
                return Some(revision);
            }
        }
        None
    }
}

/// Returns the commit of `start`, and the one before each edit of the recipe's files, newest first.
fn list_states(project: &Project, start: &str) -> Option<Vec<String>> {
    let log = |options: &[&str], files: &[PathBuf]| {
        let words = ["log", "--first-parent", "--no-show-signature"]
            .iter()
            .chain(options);
        let words = words.copied().chain(["--end-of-options", start, "--"]);
        let files = files.iter().map(|file| file.as_os_str());
        run_git(
            &find_dir(project)?,
            None,
            words.map(OsStr::new).chain(files),
        )
        .ok()
    };
    let files = project.list_recipe_files().into_iter();
    let files: Vec<PathBuf> = files.flat_map(std::path::absolute).collect();
    let limit = format!("--max-count={MAX_EDITS}");
    let first = log(&["--format=%h", "--max-count=1"], &[])?;
    let parents = log(&["--format=%p", &limit], &files)?;
    let lines = first.lines().chain(parents.lines());
    let commits = lines.filter_map(|line| line.split_whitespace().next());
    Some(commits.map(str::to_owned).collect())
}

fn find_dir(project: &Project) -> Option<PathBuf> {
    let recipe = std::path::absolute(project.path().ok()?).ok()?;
    Some(recipe.parent()?.to_owned())
}

/// The state of the checkout that contains a recipe.
#[derive(Debug)]
pub struct WorkTree {
    /// Abbreviated like the name of a [matching](Revision::find_matching) revision.
    pub head: String,
    /// Whether tracked files differ from it.
    pub has_changes: bool,
    /// Its directory, unless the working directory is in it.
    pub other_repository: Option<PathBuf>,
}

impl WorkTree {
    pub fn of(project: &Project) -> Option<Self> {
        let dir = find_dir(project)?;
        let git =
            |dir: &Path, words: &str| run_git(dir, None, words.split(' ').map(OsStr::new)).ok();
        let top = git(&dir, "rev-parse --show-toplevel")?;
        let is_here = git(Path::new("."), "rev-parse --show-toplevel").as_ref() == Some(&top);
        let changes = git(
            &dir,
            "--no-optional-locks status --porcelain --untracked-files=no",
        )?;
        Some(Self {
            head: git(&dir, "rev-parse --short HEAD")?,
            has_changes: !changes.is_empty(),
            other_repository: (!is_here).then(|| top.into()),
        })
    }
}

/// Returns git's output, without the final line break. `index` replaces that of the checkout.
fn run_git<'a>(
    dir: &Path,
    index: Option<&Path>,
    args: impl Iterator<Item = &'a OsStr>,
) -> Result<String, AnyError> {
    let mut git = Command::new("git");
    git.current_dir(dir).args(args);
    git.envs(index.map(|index| ("GIT_INDEX_FILE", index)));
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
