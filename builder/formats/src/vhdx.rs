//! Dynamic VHDX (version 2) virtual hard disks, for Hyper-V generation 2 machines.
//!
//! The file layout. Each part is MiB-aligned, except for the headers within the first MiB:
//!
//! | where | what |
//! |---|---|
//! | 0 | what the file is, two equal headers, two equal tables of regions |
//! | 1 MiB | the log of changes, empty |
//! | 2 MiB | metadata: the disk's size, its sectors, its id |
//! | 3 MiB | the allocation table: where each MiB of the disk lies |
//! | then | the blocks that are not all zero, in the disk's order |
//!
//! The first MiB is written last, so an interrupted write does not look like a valid image. Memory
//! use is one block at a time, plus 8 bytes per MiB of disk.
//!
//! Source: Microsoft's MS-VHDX, section 2.

use crate::disk::{DiskImage, is_zero};
use crate::gpt::Guid;
use imgbuild_base::ByteSize;
use std::io::{self, Seek, SeekFrom, Write};
use std::num::NonZeroU32;

const MIB: u64 = 1 << 20;
/// The block size in bytes. It is the smallest allowed, so that holes take no space.
const BLOCK: NonZeroU32 = NonZeroU32::new(1 << 20).expect("more than nothing");
/// The maximum disk size that the format supports (64 TiB).
const LARGEST: u64 = 64 << 40;
/// The logical sector size in bytes.
const SECTOR: u32 = 512;
/// The physical sector size in bytes.
const PHYSICAL_SECTOR: u32 = 4096;
/// The number of blocks between sector bitmap entries, which are empty for disks without a parent
/// (2.5).
const CHUNK: u64 = (1 << 23) * SECTOR as u64 / MIB;

/// The offsets and lengths of the file's regions.
const LOG: (u64, u32) = (MIB, 1 << 20);
const METADATA: (u64, u32) = (2 * MIB, 1 << 20);
const TABLE: u64 = 3 * MIB;

/// Allocation table states for a block that is all zero or is present in the file (2.5.1.1).
const ZERO: u64 = 2;
const PRESENT: u64 = 6;

#[derive(Debug, thiserror::Error)]
pub enum VhdxWriteError {
    #[error("a disk of {0} bytes is too large for VHDX: expected at most 64 TiB")]
    TooLarge(u64),
    #[error("writing the VHDX image: {0}")]
    Io(#[from] io::Error),
}

/// Rounds a disk size up to a whole number of sectors, with a minimum of one.
pub fn rounded(size: ByteSize) -> ByteSize {
    let sector = u64::from(SECTOR);
    ByteSize::bytes(size.get().max(1).next_multiple_of(sector))
}

/// Writes `image` to `out`, which must be empty, and leaves the position at the end. `id`
/// identifies the disk.
///
/// # Errors
/// Returns [`VhdxWriteError`] if the disk is too large or writing fails.
pub fn write<W: Write + Seek>(
    image: &DiskImage,
    id: Guid,
    out: &mut W,
) -> Result<(), VhdxWriteError> {
    let too_large = || VhdxWriteError::TooLarge(image.size().get());
    if image.size().get() > LARGEST {
        return Err(too_large());
    }
    let size = rounded(image.size()).get();
    let blocks = size.div_ceil(MIB);
    let entries = blocks + blocks.saturating_sub(1) / CHUNK;
    let length = (entries * 8).next_multiple_of(MIB).max(MIB);
    let table_length = u32::try_from(length).map_err(|_| too_large())?;
    let mut table = vec![ZERO; usize::try_from(entries).map_err(|_| too_large())?];
    for bitmap in table
        .iter_mut()
        .skip(to_usize(CHUNK))
        .step_by(to_usize(CHUNK) + 1)
    {
        *bitmap = 0;
    }

    let mut at = TABLE + length;
    out.seek(SeekFrom::Start(at))?;
    for index in image.mapped_blocks(BLOCK).into_iter().flatten() {
        let block = image.cell(index, to_usize(MIB));
        if index < blocks && !is_zero(&block) {
            out.write_all(&block)?;
            table[to_usize(index + index / CHUNK)] = at | PRESENT;
            at += MIB;
        }
    }

    out.seek(SeekFrom::Start(METADATA.0))?;
    let mut parts = encode_metadata(size, id);
    parts.resize(to_usize(TABLE - METADATA.0), 0);
    parts.extend(table.into_iter().flat_map(u64::to_le_bytes));
    parts.resize(to_usize(TABLE - METADATA.0 + length), 0);
    out.write_all(&parts)?;
    out.seek(SeekFrom::Start(0))?;
    out.write_all(&encode_header_section(id, table_length))?;
    out.seek(SeekFrom::Start(at))?;
    Ok(())
}

/// Converts an in-memory count or index to `usize`.
fn to_usize(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Builds the file's first MiB (2.2) for an allocation table of `table_length` bytes.
fn encode_header_section(id: Guid, table_length: u32) -> Vec<u8> {
    const AREA: usize = 64 << 10;
    let mut bytes = b"vhdxfile".to_vec();
    let creator = "imgbuild".encode_utf16().flat_map(u16::to_le_bytes);
    bytes.extend(creator);
    // The header with the higher sequence number is the current one.
    for (area, number) in [(1, 0_u64), (2, 1)] {
        bytes.resize(area * AREA, 0);
        bytes.extend(encode_header(id, number));
    }
    for area in [3, 4] {
        bytes.resize(area * AREA, 0);
        bytes.extend(encode_region_table(table_length));
    }
    bytes.resize(to_usize(MIB), 0);
    bytes
}

fn encode_header(id: Guid, number: u64) -> Vec<u8> {
    let mut bytes = b"head\0\0\0\0".to_vec();
    bytes.extend(number.to_le_bytes());
    // The file write GUID and the data write GUID, which change when the file or the virtual disk
    // is modified.
    bytes.extend(id.to_disk());
    bytes.extend(id.to_disk());
    bytes.extend([0; 16]); // nothing in the log
    bytes.extend([0, 0, 1, 0]); // versions of log and format
    bytes.extend(LOG.1.to_le_bytes());
    bytes.extend(LOG.0.to_le_bytes());
    bytes.resize(4096, 0);
    with_checksum(bytes)
}

fn encode_region_table(table_length: u32) -> Vec<u8> {
    const ALLOCATION: Guid = Guid::from_u128(0x2DC2_7766_F623_4200_9D64_115E_9BFD_4A08);
    const ABOUT: Guid = Guid::from_u128(0x8B7C_A206_4790_4B9A_B8FE_575F_050F_886E);
    let mut bytes = b"regi\0\0\0\0".to_vec();
    bytes.extend([2, 0, 0, 0, 0, 0, 0, 0]); // this many follow
    for (region, (at, length)) in [(ALLOCATION, (TABLE, table_length)), (ABOUT, METADATA)] {
        bytes.extend(region.to_disk());
        bytes.extend(at.to_le_bytes());
        bytes.extend(length.to_le_bytes());
        bytes.extend([1, 0, 0, 0]); // a reader must know it
    }
    bytes.resize(64 << 10, 0);
    with_checksum(bytes)
}

/// Builds the metadata table, followed by its items at offset 64 KiB (2.6).
fn encode_metadata(size: u64, id: Guid) -> Vec<u8> {
    const PARAMETERS: Guid = Guid::from_u128(0xCAA1_6737_FA36_4D43_B3B6_33F0_AA44_E76B);
    const SIZE: Guid = Guid::from_u128(0x2FA5_4224_CD1B_4876_B211_5DBE_D83B_F4B8);
    const ID: Guid = Guid::from_u128(0xBECA_12AB_B2E6_4523_93EF_C309_E000_C746);
    const LOGICAL: Guid = Guid::from_u128(0x8141_BF1D_A96F_4709_BA47_F233_A8FA_AB5F);
    const PHYSICAL: Guid = Guid::from_u128(0xCDA3_48C7_445D_4471_9CC9_E988_5251_C556);
    /// Item flags: readers must understand the item, and it describes the virtual disk rather than
    /// the file.
    const REQUIRED: u32 = 4;
    const DISK: u32 = 2;
    const ITEMS: u32 = 64 << 10;
    let items = [
        // The block size, with no feature flags set.
        (
            PARAMETERS,
            REQUIRED,
            u64::from(BLOCK.get()).to_le_bytes().to_vec(),
        ),
        (SIZE, REQUIRED | DISK, size.to_le_bytes().to_vec()),
        (ID, REQUIRED | DISK, id.to_disk().to_vec()),
        (LOGICAL, REQUIRED | DISK, SECTOR.to_le_bytes().to_vec()),
        (
            PHYSICAL,
            REQUIRED | DISK,
            PHYSICAL_SECTOR.to_le_bytes().to_vec(),
        ),
    ];
    let mut bytes = b"metadata\0\0".to_vec();
    bytes.extend([5, 0]); // this many follow
    bytes.resize(32, 0);
    let mut content = Vec::new();
    for (item, flags, value) in items {
        // The items total only a few dozen bytes.
        let narrow = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        bytes.extend(item.to_disk());
        bytes.extend((ITEMS + narrow(content.len())).to_le_bytes());
        bytes.extend(narrow(value.len()).to_le_bytes());
        bytes.extend(flags.to_le_bytes());
        bytes.extend([0; 4]);
        content.extend(value);
    }
    bytes.resize(to_usize(ITEMS.into()), 0);
    bytes.extend(content);
    bytes
}

/// Fills in a structure's checksum field.
fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let sum = crc32c(&bytes);
    bytes[4..8].copy_from_slice(&sum.to_le_bytes());
    bytes
}

/// Computes CRC-32C (Castagnoli) as in RFC 3720, appendix B.4. The inputs are too small to justify
/// a lookup table.
fn crc32c(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0, |sum, byte| {
        (0..8).fold(sum ^ u32::from(*byte), |sum, _| {
            let polynomial = if sum & 1 == 1 { 0x82F6_3B78 } else { 0 };
            sum >> 1 ^ polynomial
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crc32c_matches_rfc_3720_vectors() {
        assert_eq!(crc32c(&[0; 32]), 0x8A91_36AA);
        assert_eq!(crc32c(&[0xFF; 32]), 0x62A8_AB43);
        let rising: Vec<u8> = (0..32).collect();
        assert_eq!(crc32c(&rising), 0x46DD_794E);
    }

    #[test]
    fn layout_matches_the_specification() {
        let id = Guid::from_u128(0x0123_4567_89AB_CDEF_0123_4567_89AB_CDEF);
        let head = encode_header_section(id, 1 << 20);
        assert_eq!(head.len() as u64, MIB);
        assert_eq!(head[..12], *b"vhdxfilei\0m\0");
        for (area, number) in [(0x1_0000, 0), (0x2_0000, 1)] {
            assert_eq!(head[area..area + 4], *b"head");
            assert_eq!(head[area + 8], number);
            assert_eq!(head[area + 48..area + 64], [0; 16], "the log is empty");
            assert_eq!(head[area + 66], 1, "the version");
            assert_eq!(head[area + 74], 0x10, "1 MiB, where the log lies");
        }
        assert_eq!(head[0x3_0000..0x4_0000], head[0x4_0000..0x5_0000]);
        assert_eq!(head[0x3_0000..0x3_0004], *b"regi");
        assert_eq!(rounded(ByteSize::bytes(513)), ByteSize::bytes(1024));
    }
}
