//! JSON output about data disks.

use imgbuild_operate::node::NodeDisk;
use schemars::JsonSchema;
use serde::Serialize;

/// The status of a `[[disk]]`.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub(crate) struct DataDisk {
    /// Its name in the recipe.
    pub(crate) name: String,
    /// Its mount point.
    pub(crate) path: String,
    /// `mounted`, `missing`, `replaced` until the next boot, `failed` or `unmounted`.
    pub(crate) state: &'static str,
    /// Whether the node encrypts it.
    pub(crate) encrypted: bool,
    /// Its device; null unless it is mounted.
    pub(crate) device: Option<String>,
    /// Size in bytes; null unless it is mounted.
    pub(crate) size: Option<u64>,
    /// Free space in bytes; null unless it is mounted.
    pub(crate) free: Option<u64>,
}

impl From<&NodeDisk> for DataDisk {
    fn from(disk: &NodeDisk) -> Self {
        let usage = disk.usage.as_ref();
        Self {
            name: disk.name.clone(),
            path: disk.path.clone(),
            state: disk.state.as_str(),
            encrypted: disk.is_encrypted,
            device: usage.map(|usage| usage.device.clone()),
            size: usage.map(|usage| usage.size),
            free: usage.map(|usage| usage.free),
        }
    }
}

/// A blank disk that replaces a missing one.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ReplacedDisk {
    /// The node's name.
    pub(crate) node: String,
    /// The name of the `[[disk]]`.
    pub(crate) disk: String,
    /// The device that was formatted.
    pub(crate) device: String,
}
