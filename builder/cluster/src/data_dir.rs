//! etcd's data directories, all on the state partition.

use crate::ComposeNodeError;
use crate::layer::plain_path;
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::{Etcd, Snapshots};

/// Returns the directories that etcd writes to, omitting nested ones.
pub fn directories(etcd: &Etcd) -> impl Iterator<Item = &TreePath> {
    let data = &etcd.data_dir;
    let wal = etcd.wal_dir.as_ref();
    std::iter::once(data).chain(wal.filter(|dir| !dir.is_within(data.as_str())))
}

/// Returns the runtime path of etcd's write-ahead log, or `None` for the default location.
///
/// etcd creates the log under a temporary name and then renames it, so it needs write access to the
/// parent directory. Outside the data directory etcd owns only the configured directory itself, so
/// the log goes in a subdirectory.
pub fn log_dir(etcd: &Etcd) -> Option<String> {
    let dir = etcd.wal_dir.as_ref()?;
    Some(if dir.is_within(etcd.data_dir.as_str()) {
        dir.absolute()
    } else {
        format!("{}/wal", dir.absolute())
    })
}

/// Like [`log_dir`], but also for the default location.
pub fn resolve_log_dir(etcd: &Etcd) -> String {
    log_dir(etcd).unwrap_or_else(|| format!("{}/member/wal", etcd.data_dir.absolute()))
}

/// Returns the runtime path of an etcd data directory, which must be on the state partition.
///
/// # Errors
/// Returns [`ComposeNodeError::DataDirectory`] if it is elsewhere, or [`ComposeNodeError::Path`] if
/// it would need quoting.
pub(crate) fn persistent_path(dir: &TreePath) -> Result<String, ComposeNodeError> {
    if !dir.is_within("var") || dir.as_str() == "var" {
        return Err(ComposeNodeError::DataDirectory(dir.clone()));
    }
    plain_path(dir, "an etcd data directory")
}

/// Returns the directory of the snapshots, which needs no quoting.
pub(crate) fn snapshot_dir(snapshots: &Snapshots) -> Result<String, ComposeNodeError> {
    plain_path(&snapshots.dir, "the snapshot directory")
}
