//! Records a restore in progress, so that it can be resumed after an interruption.

use crate::api::addresses::LocalCluster;
use imgbuild_base::input;
use imgbuild_engine::output::PendingFile;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Maximum age of a restore that may be resumed. After longer, the members may have accepted new
/// writes.
const MAX_RESUME_AGE: Duration = Duration::from_hours(24);

/// Follows the snapshot's path in the marker, and precedes `NAME REVISION`.
const SURVIVOR_LINE: &str = "\nsurvivor ";

/// Follows that, and precedes a path.
const UNDO_LINE: &str = "\nundo ";

/// The member that a snapshot was taken from.
#[derive(Clone, Debug)]
pub(crate) struct Survivor {
    pub(crate) name: String,
    pub(crate) revision: u64,
}

/// The origin of the data that is being restored.
#[derive(Clone, Debug)]
pub(crate) struct RestoreRecord {
    pub(crate) file: PathBuf,
    pub(crate) survivor: Option<Survivor>,
    /// The snapshot of the data that is being replaced.
    pub(crate) undo: Option<PathBuf>,
}

/// A marker file with the snapshot's path. It exists from before the members stop until they are
/// healthy again.
#[derive(Debug)]
pub struct InterruptedRestore(PathBuf);

impl InterruptedRestore {
    /// Returns the marker for the cluster that commands with this output directory act on. That in
    /// `imgbuild run` has its own, so that the real one never resumes with its data.
    pub fn of(out: &Path) -> Self {
        let name = LocalCluster::find(out).map_or(".restoring", |_| ".practice-restoring");
        Self(out.join(name))
    }

    /// Returns the snapshot of a recently interrupted restore.
    pub fn recent_snapshot(&self) -> Option<PathBuf> {
        let age = fs_err::metadata(&self.0).ok()?.modified().ok()?.elapsed();
        let file = self.read().ok()??.file;
        (age.ok()? < MAX_RESUME_AGE && file.exists()).then_some(file)
    }

    /// Returns the snapshot that undoes a recently interrupted restore. The members may have lost that
    /// data since.
    pub(crate) fn recent_undo(&self) -> Option<PathBuf> {
        self.recent_snapshot()?;
        self.read().ok()??.undo.filter(|file| file.exists())
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the record of an interrupted restore, however old it is.
    pub(crate) fn read(&self) -> io::Result<Option<RestoreRecord>> {
        let text = match input::read_to_string(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            text => text?,
        };
        let (text, undo) = match text.rsplit_once(UNDO_LINE) {
            Some((text, undo)) => (text, Some(undo.into())),
            None => (text.as_str(), None),
        };
        let (file, survivor) = text.rsplit_once(SURVIVOR_LINE).unwrap_or((text, ""));
        let survivor = survivor.split_once(' ').and_then(|(name, revision)| {
            Some(Survivor {
                name: name.to_owned(),
                revision: revision.parse().ok()?,
            })
        });
        let file = file.into();
        Ok(Some(RestoreRecord {
            file,
            survivor,
            undo,
        }))
    }

    pub(crate) fn begin(&self, record: &RestoreRecord) -> io::Result<()> {
        let file = fs_err::canonicalize(&record.file)?;
        // Always a new file, because its modification time is the restore's age.
        let marker = PendingFile::begin(&self.0)?;
        write!(marker.file(), "{}", file.display())?;
        if let Some(Survivor { name, revision }) = &record.survivor {
            write!(marker.file(), "{SURVIVOR_LINE}{name} {revision}")?;
        }
        if let Some(undo) = &record.undo {
            let undo = fs_err::canonicalize(undo)?;
            write!(marker.file(), "{UNDO_LINE}{}", undo.display())?;
        }
        marker.persist()
    }

    pub(crate) fn end(&self) -> io::Result<()> {
        fs_err::remove_file(&self.0)
    }
}
