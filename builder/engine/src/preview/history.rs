//! Finds the last commit that matches a lock.

use super::git::Git;
use super::revision::RecipeState;
use crate::project::Project;
use std::path::{Path, PathBuf};

/// The number of edits that a search for a matching commit looks behind. Each costs a copy of the recipe's files.
const MAX_EDITS: usize = 20;

/// Returns the last commit up to `start` in which the recipe of `project` has the lock of `locked`, and
/// matches it. A commit with a different lock ends the search: its keys may have been replaced since.
pub fn find_matching(
    project: &Project,
    start: &str,
    locked: &Project,
) -> Option<(String, RecipeState)> {
    let lock = locked.existing_lock().ok()?;
    for commit in list_states(project, start)? {
        let Ok(Some(state)) = RecipeState::in_revision(project, &commit) else {
            continue;
        };
        if state.project.existing_lock().ok()? != lock {
            return None;
        }
        if state.project.matching_lock().is_ok() {
            return Some((commit, state));
        }
    }
    None
}

/// Returns the commit of `start`, and the one before each edit of the recipe's files, newest first.
fn list_states(project: &Project, start: &str) -> Option<Vec<String>> {
    let dir = find_dir(project)?;
    let log = |options: &str, files: &[PathBuf]| {
        let command = format!("log --first-parent --no-show-signature {options} --end-of-options");
        let git = Git::new(&dir, &command).args([start, "--"]);
        git.args(files).text().ok()
    };
    let files = project.list_recipe_files().into_iter();
    let files: Vec<PathBuf> = files.flat_map(std::path::absolute).collect();
    let first = log("--format=%h --max-count=1", &[])?;
    let parents = log(&format!("--format=%p --max-count={MAX_EDITS}"), &files)?;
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
    /// Abbreviated like a [matching](find_matching) commit.
    pub head: String,
    /// Whether tracked files differ from it.
    pub has_changes: bool,
    /// Its directory, unless the working directory is in it.
    pub other_repository: Option<PathBuf>,
}

impl WorkTree {
    pub fn of(project: &Project) -> Option<Self> {
        let dir = find_dir(project)?;
        let git = |dir: &Path, words: &str| Git::new(dir, words).text().ok();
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
