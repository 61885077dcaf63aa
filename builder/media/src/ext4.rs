//! The superblock of a plain state partition (Linux, `Documentation/filesystems/ext4/super.rst`).

use imgbuild_formats::source::Source;

const SUPERBLOCK: u64 = 1024;
/// `s_magic`, followed by `s_state` for a file system without errors. resize2fs sets the error bit
/// while it works.
const MAGIC_AND_CLEAN: u32 = 0x0001_EF53;
/// In `s_feature_incompat`: the journal has not been replayed, and may hold a newer superblock.
const NEEDS_RECOVERY: u32 = 0x4;
/// In `s_feature_incompat`: the block count has 64 bits.
const WIDE_COUNTS: u32 = 0x80;

/// Returns the size in bytes of the ext4 at offset `start`, if it was unmounted cleanly.
pub(crate) fn read_clean_size(disk: &(impl Source + ?Sized), start: u64) -> Option<u64> {
    let block = disk.bytes(start + SUPERBLOCK, 1024).ok()?;
    let field = |at: usize| u32::from_le_bytes(std::array::from_fn(|index| block[at + index]));
    let features = field(0x60);
    if field(0x38) != MAGIC_AND_CLEAN || features & NEEDS_RECOVERY != 0 {
        return None;
    }
    let high = match features & WIDE_COUNTS {
        0 => 0,
        _ => field(0x150),
    };
    let blocks = u64::from(high) << 32 | u64::from(field(0x4));
    let size = blocks.checked_mul(1024_u64.checked_shl(field(0x18))?)?;
    (size > 0).then_some(size)
}
