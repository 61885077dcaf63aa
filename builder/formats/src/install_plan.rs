//! The description of an image for `overlays/install/disk`, which writes it on a different machine.
//!
//! | option | meaning |
//! |---|---|
//! | `node=CLUSTER/NODE` | identifies an unfinished installation |
//! | `size=BYTES` | the smallest usable disk |
//! | `wipe=yes` | zero the whole disk first |
//! | `data=SELECTOR` | never write this disk, because it is for a `[[disk]]`; repeated |
//! | `stale=OFFSET` | zero this MiB first; repeated |
//! | `range=OFFSET:LENGTH:SHA256` | the next bytes of the input go here; repeated |
//! | `mbr=OCTAL:SHA256` | the first sector, which is written last |
//!
//! The first sector is not part of the input, so that a lost connection cannot truncate it. The
//! options contain no secret.

use crate::disk::{DiskImage, DiskWindow, SECTOR};
use crate::partitions::{Partitions, PartitionsError};
use imgbuild_base::Digest;
use std::num::NonZeroU32;
use std::ops::Range;

const MIB: u64 = 1 << 20;
/// As in `imgbuild flash`, a block is written completely or not at all.
const BLOCK: NonZeroU32 = NonZeroU32::new(4096).expect("4096 is not zero");
/// A range must arrive within the script's timeout, also on a slow connection.
const MIN_RANGE_LIMIT: u64 = 4 * MIB;
/// Larger images get longer ranges, because a remote command may have only 128 KiB.
const MAX_FULL_RANGES: u64 = 512;

/// Policy for the blocks of a medium that the image does not use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldData {
    /// Leave them as they are. This is faster, and sufficient for an unencrypted node.
    Leave,
    /// Zero them. An encrypted node never overwrites most blocks, so they would otherwise expose
    /// data and keys from earlier use.
    Erase,
}

/// Returns the offsets of the MiBs in which a node would find an old /var: ext4's primary
/// superblock after the boot partition, and the backup in block group 1.
pub const fn stale_offsets(boot_end: u64) -> [u64; 2] {
    let state = boot_end.next_multiple_of(MIB);
    [state, state + 128 * MIB]
}

#[derive(Debug)]
pub struct InstallPlan<'a> {
    image: &'a DiskImage,
    /// In the order of writing.
    ranges: Vec<Range<u64>>,
    options: Vec<String>,
}

impl<'a> InstallPlan<'a> {
    /// Plans the installation of `node`, given as `CLUSTER/NODE`.
    pub fn new(
        image: &'a DiskImage,
        node: &str,
        old_data: OldData,
    ) -> Result<Self, PartitionsError> {
        let mut options = vec![
            format!("node={node}"),
            format!("size={}", image.size().get()),
        ];
        if old_data == OldData::Erase {
            options.push("wipe=yes".to_owned());
        }
        if let Some(boot) = Partitions::primary(image)?.ranges().first() {
            options.extend(stale_offsets(boot.end).map(|at| format!("stale={at}")));
        }
        let ranges = split_into_ranges(image);
        options.extend(ranges.iter().map(|range| {
            let window = image.window(range.clone());
            format!(
                "range={}:{}:{}",
                range.start,
                window.length(),
                window.digest()
            )
        }));
        let mut mbr = Vec::new();
        image.window(0..SECTOR).read_into(&mut mbr);
        let octal: String = mbr.iter().map(|byte| format!("\\0{byte:o}")).collect();
        options.push(format!("mbr={octal}:{}", Digest::of(&mbr)));
        Ok(Self {
            image,
            ranges,
            options,
        })
    }

    /// Protects the disks with these serial numbers, WWIDs or names.
    #[must_use]
    pub fn spare_disks<'s>(mut self, selectors: impl Iterator<Item = &'s str>) -> Self {
        self.options.extend(selectors.map(|selector| {
            // As `join_words` in the script does it.
            let words = selector.split([' ', '|']).filter(|word| !word.is_empty());
            format!("data={}", words.collect::<Vec<_>>().join("_"))
        }));
        self
    }

    pub fn options(&self) -> &[String] {
        &self.options
    }

    fn windows(&self) -> impl Iterator<Item = DiskWindow<'_>> {
        self.ranges
            .iter()
            .map(|range| self.image.window(range.clone()))
    }

    /// Returns the length of the script's input in bytes.
    pub fn input_size(&self) -> u64 {
        self.windows().map(|window| window.length()).sum()
    }

    /// Returns the script's input, one range at a time.
    pub fn input(&self) -> impl Iterator<Item = Vec<u8>> {
        self.windows().map(|window| {
            let mut bytes = Vec::new();
            window.read_into(&mut bytes);
            bytes
        })
    }
}

/// Splits the image's content into ranges. The first MiB, with the partition table, comes last.
fn split_into_ranges(image: &DiskImage) -> Vec<Range<u64>> {
    let block = u64::from(BLOCK.get());
    let limit = (image.content().get() / MAX_FULL_RANGES).next_multiple_of(MIB);
    let limit = limit.max(MIN_RANGE_LIMIT);
    let mut ranges = Vec::new();
    for blocks in image.mapped_blocks(BLOCK) {
        let mut start = (blocks.start * block).max(MIB);
        let end = (blocks.end * block).min(image.size().get());
        while start < end {
            ranges.push(start..end.min(start + limit));
            start += limit;
        }
    }
    ranges.push(SECTOR..MIB);
    ranges
}
