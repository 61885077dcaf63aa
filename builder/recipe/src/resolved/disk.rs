//! The data disks of a node.

use super::directory::absolute;
use crate::values::DiskId;
use imgbuild_base::{HostName, TreePath};
use serde::Serialize;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DataDisk {
    pub name: HostName,
    /// Below /var or /srv, and never in need of quoting.
    #[serde(serialize_with = "absolute")]
    pub path: TreePath,
    /// The disk to format. If `None`, it is the only blank one.
    pub selector: Option<DiskId>,
}
