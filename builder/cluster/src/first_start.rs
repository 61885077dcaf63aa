//! Recovery from a power cut during etcd's first start. The guard, `overlays/etcd/unborn`, runs
//! before every start.
//!
//! etcd creates its write-ahead log some time before it writes the first entry, which lists the
//! cluster's members. A power cut in between leaves a member without a cluster, and etcd then waits
//! forever (observed with 3.4.23). The log format is defined in etcd's `server/storage/wal`
//! package.

use crate::layer::{LayerTree, Owner};
use crate::{ComposeNodeError, data_dir};
use imgbuild_base::{Embedded, embedded};
use imgbuild_recipe::resolved::Etcd;

const UNBORN: Embedded = embedded!("overlays/etcd/unborn");

/// Root-relative path of the guard.
pub const GUARD: &str = "usr/local/lib/imgbuild/etcd-unborn";

/// Adds the guard to a node's layer.
pub(crate) fn add(layer: &mut LayerTree) -> Result<(), ComposeNodeError> {
    layer.add_file(GUARD, 0o755, Owner::ROOT, UNBORN.text())
}

/// Returns the guard's command line for `ExecStartPre=`.
pub(crate) fn guard_command(etcd: &Etcd) -> Result<String, ComposeNodeError> {
    let mut words = vec![
        format!("/{GUARD}"),
        data_dir::persistent_path(&etcd.data_dir)?,
    ];
    if let (Some(dir), Some(log)) = (&etcd.wal_dir, data_dir::log_dir(etcd)) {
        data_dir::persistent_path(dir)?;
        words.push(log);
    }
    Ok(words.join(" "))
}
