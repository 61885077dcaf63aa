//! FAT32 volumes (Microsoft's FAT specification 1.03), the file system firmware reads.
//!
//! [`layout`] places a tree: boot sector and its backup, two file allocation tables, all
//! directories, then each file in one piece, in path order. Chosen ones lie at the very end,
//! behind the free clusters, so that volumes which differ only in those share all that comes
//! before. The result is a list of [`Extent`]s: bodies are referred to, never copied.
//! [`read`] takes a volume apart again.
//!
//! - [`name`]: long names and their deterministic 8.3 aliases;
//! - `geometry`: how many clusters of which size;
//! - `write`, `read`: the two directions;
//! - `areas`, `content`: where a volume that is read has its areas, and each file its content.
//!
//! FAT has no owners and modes: those of the tree are not stored.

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
pub use read::{Listed, ListedKind, list, read};
pub use volume::{FatVolume, Label, LabelError, SMALLEST, VolumeOptions};

use geometry::Geometry;
use imgbuild_base::{ByteSize, Tree};

/// Lays out a volume with the files of `tree`.
///
/// # Errors
/// [`FatError`] when the tree cannot be represented or does not fit.
pub fn layout(tree: &Tree, options: &VolumeOptions) -> Result<FatVolume, FatError> {
    let geometry = Geometry::new(options.size)?;
    write::VolumePlan::new(tree, &options.last)?.emit(&geometry, options)
}

/// The smallest volume, in whole MiB, that holds the files of `tree` and has `reserve` left.
///
/// # Errors
/// [`FatError`] when the tree cannot be represented on any volume.
pub fn min_size(tree: &Tree, reserve: ByteSize) -> Result<ByteSize, FatError> {
    const MIB: u64 = 1 << 20;
    let plan = write::VolumePlan::new(tree, &[])?;
    let mut size = SMALLEST;
    loop {
        let geometry = Geometry::new(size)?;
        let cluster = geometry.cluster_bytes();
        let needed = plan.clusters(cluster) + reserve.get().div_ceil(cluster);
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
