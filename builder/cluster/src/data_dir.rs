//! The directories of etcd's data, all on the state partition.

use crate::ComposeNodeError;
use crate::layer::plain;
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::Etcd;

/// The directories that etcd writes to, none in another.
pub fn directories(etcd: &Etcd) -> impl Iterator<Item = &TreePath> {
    let data = &etcd.data_dir;
    let wal = etcd.wal_dir.as_ref();
    std::iter::once(data).chain(wal.filter(|dir| !dir.is_within(data.as_str())))
}

/// Where etcd's write-ahead log is on the running system, unless that is its usual place.
///
/// etcd makes the log next to its final place under another name, and then gives it the right one: it
/// must be allowed to write what is above. Of a directory elsewhere, which alone is etcd's, the log
/// therefore takes one below.
#[must_use]
pub fn log_dir(etcd: &Etcd) -> Option<String> {
    let dir = etcd.wal_dir.as_ref()?;
    Some(match dir.is_within(etcd.data_dir.as_str()) {
        true => dir.absolute(),
        false => format!("{}/wal", dir.absolute()),
    })
}

/// A directory of etcd's data as the running system sees it, which is on the state partition.
///
/// # Errors
/// [`ComposeNodeError::DataDirectory`] when it is not, [`ComposeNodeError::Path`] when it would need
/// quoting.
pub(crate) fn kept(dir: &TreePath) -> Result<String, ComposeNodeError> {
    if !dir.is_within("var") || dir.as_str() == "var" {
        return Err(ComposeNodeError::DataDirectory(dir.clone()));
    }
    plain(dir, "a directory of etcd's data")
}
