//! FAT32 volumes (Microsoft's FAT specification 1.03), the file system that firmware can read.
//!
//! [`layout`] lays out a tree as the boot sector and its backup, two file allocation tables, all
//! directories, and then each file contiguously in path order. Selected entries go at the very end,
//! after the free clusters, so that volumes that differ only in those entries share a prefix. The
//! result is a list of [`Extent`]s that reference the file bodies without copying them. [`read`]
//! parses a volume back into a tree.
//!
//! - [`name`]: long names and their deterministic 8.3 aliases.
//! - `geometry`: the cluster size and count.
//! - `write`, `read`: serialization and parsing.
//! - `areas`, `content`: the locations of areas and file contents in an existing volume.
//!
//! FAT does not support owners or modes, so they are not stored.

mod areas;
mod content;
mod error;
mod geometry;
mod name;
mod read;
mod time;
mod volume;
mod write;

pub use areas::{Info, info};
pub use content::Stretches;
pub use error::{FatError, FatReadError};
pub use read::{Listed, ListedKind, list, list_free_ranges, read, read_source};
pub use volume::{FatVolume, Label, LabelError, SMALLEST, VolumeOptions};

use geometry::Geometry;
use imgbuild_base::{ByteSize, Tree};

/// Lays out a volume containing the files in `tree`.
///
/// # Errors
/// Returns [`FatError`] if the tree cannot be represented or does not fit.
pub fn layout(tree: &Tree, options: &VolumeOptions) -> Result<FatVolume, FatError> {
    layout_growable(tree, options, options.size)
}

/// Like [`layout`], but the volume can later grow to `max_size` without moving any data. The longer
/// tables reduce the free space. Their unused ends are holes, and must be zeroed before they are used.
pub fn layout_growable(
    tree: &Tree,
    options: &VolumeOptions,
    max_size: ByteSize,
) -> Result<FatVolume, FatError> {
    let geometry = Geometry::growable(options.size, max_size)?;
    write::VolumePlan::new(tree, &options.last)?.emit(&geometry, options)
}

/// Returns the smallest volume size, in whole MiB, that fits `tree` with `reserve` to spare.
///
/// # Errors
/// Returns [`FatError`] if the tree cannot be represented at any size.
pub fn min_size(tree: &Tree, reserve: ByteSize) -> Result<ByteSize, FatError> {
    const MIB: u64 = 1 << 20;
    let plan = write::VolumePlan::new(tree, &[])?;
    let mut size = SMALLEST;
    loop {
        let geometry = Geometry::new(size)?;
        let cluster = geometry.cluster_bytes();
        let needed = plan.count_clusters(cluster) + reserve.get().div_ceil(cluster);
        let missing = needed.saturating_sub(u64::from(geometry.clusters));
        if missing == 0 {
            return Ok(size);
        }
        let grown = size.get() + (missing * cluster).max(1);
        size = ByteSize::bytes(grown.next_multiple_of(MIB));
    }
}

#[cfg(test)]
mod tests;
