//! Downloads that become objects in the store only at the end of a longer task, such as the modules
//! of a bundle. They stay in a workspace if the task is killed or a download fails.

use imgbuild_base::{AnyError, Digest, Failure};
use imgbuild_store::{StepKey, StepKind, Store, StoreError, Workspace};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

const WORKSPACE: StepKind = StepKind::known("downloads");

/// The file at a URL may change, so an older copy is not reused.
const MAX_AGE: Duration = Duration::from_hours(24);

/// A locked directory for the downloads of one task.
#[derive(Debug)]
pub(crate) struct KeptDownloads {
    /// Absolute, since `go` refuses a relative module cache.
    path: PathBuf,
    _workspace: Workspace,
}

impl KeptDownloads {
    /// Opens the directory of the task `identity`. `what` describes it to a process that waits.
    pub(crate) fn open(store: &Store, identity: &str, what: &str) -> Result<Self, StoreError> {
        let key = StepKey::new(WORKSPACE, Digest::of(identity.as_bytes()));
        let workspace = store.workspace(&key, what)?;
        let path = workspace.path();
        Ok(Self {
            path: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            _workspace: workspace,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Removes the downloads, unless the task ended because one of them failed.
    pub(crate) fn finish<T>(&self, result: &Result<T, AnyError>) {
        if !result.as_ref().is_err_and(is_failed_download) {
            discard_dir(&self.path);
        }
    }
}

/// After any other error, the downloaded files themselves may be at fault.
pub(crate) fn is_failed_download(error: &AnyError) -> bool {
    error.class().failure == Failure::Fetch
}

pub(crate) fn discard_dir(dir: &Path) {
    // `imgbuild store gc` removes what remains.
    let _ = fs_err::remove_dir_all(dir);
}

/// Returns the file of `url` in `dir`. Calls `fetch` with a path to write it to, unless a recent
/// run has finished it.
pub(crate) fn fetch_once<E>(
    dir: &Path,
    url: &str,
    fetch: impl FnOnce(&Path) -> Result<(), E>,
) -> io::Result<Result<PathBuf, E>> {
    let path = dir.join(Digest::of(url.as_bytes()).to_string());
    let written = fs_err::metadata(&path).and_then(|about| about.modified());
    if written.is_ok_and(|time| time.elapsed().is_ok_and(|age| age < MAX_AGE)) {
        return Ok(Ok(path));
    }
    let partial = path.with_extension("part");
    if let Err(error) = fetch(&partial) {
        return Ok(Err(error));
    }
    // No digest could reveal a file that a power cut has truncated.
    fs_err::File::open(&partial)?.sync_all()?;
    fs_err::rename(&partial, &path)?;
    Ok(Ok(path))
}
