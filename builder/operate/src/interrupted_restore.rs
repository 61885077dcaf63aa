//! Records a restore in progress, so that it can be resumed after an interruption.

use imgbuild_engine::output::PendingFile;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Maximum age of a restore that may be resumed. After longer, the members may have accepted new
/// writes.
const MAX_RESUME_AGE: Duration = Duration::from_secs(24 * 60 * 60);

/// A marker file with the snapshot's path. It exists from before the members stop until they are
/// healthy again.
#[derive(Debug)]
pub struct InterruptedRestore(PathBuf);

impl InterruptedRestore {
    /// Returns the marker for the cluster with this output directory.
    pub fn of(out: &Path) -> Self {
        Self(out.join(".restoring"))
    }

    /// Returns the snapshot of a recently interrupted restore.
    pub fn snapshot(&self) -> Option<PathBuf> {
        let age = fs_err::metadata(&self.0).ok()?.modified().ok()?.elapsed();
        let file = PathBuf::from(fs_err::read_to_string(&self.0).ok()?);
        (age.ok()? < MAX_RESUME_AGE && file.exists()).then_some(file)
    }

    pub(crate) fn begin(&self, file: &Path) -> io::Result<()> {
        let file = fs_err::canonicalize(file)?;
        if self.0.parent().is_some_and(Path::is_dir) {
            // Always a new file, because its modification time is the restore's age.
            let marker = PendingFile::begin(&self.0)?;
            write!(marker.file(), "{}", file.display())?;
            marker.keep()
        } else {
            Ok(())
        }
    }

    pub(crate) fn end(&self) {
        // The file does not exist if there is no output directory.
        let _ = fs_err::remove_file(&self.0);
    }
}
