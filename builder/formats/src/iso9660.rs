//! The metadata of an ISO 9660 volume (ECMA-119, and El Torito 1.0 for booting).
//!
//! The caller places the files, so that they can lie inside a partition of the same image. The first
//! 16 blocks stay free for a partition table.
//!
//! | block | content |
//! |---|---|
//! | 16 to 18 | the primary volume descriptor, the boot record and the terminator |
//! | 19, 20 | the path table, in both byte orders |
//! | 21 | the only directory |
//! | 22 | the boot catalogue |

use crate::disk::Extent;
use imgbuild_base::ByteSize;
use std::collections::BTreeMap;
use std::ops::Range;

/// The block size in bytes.
pub const BLOCK: u64 = 2048;
const BLOCK_LEN: usize = 2048;
const PRIMARY: u32 = 16;
const PATH_TABLES: [u32; 2] = [19, 20];
const ROOT: u32 = 21;
const CATALOGUE: u32 = 22;
/// The byte offset of the BIOS boot image. Everything after it belongs to the caller.
pub const BIOS_IMAGE: u64 = 32 * BLOCK;

/// Platform IDs in the boot catalogue (El Torito 2.1, UEFI 13.3.2.1).
const PLATFORM_BIOS: u8 = 0;
const PLATFORM_UEFI: u8 = 0xEF;
/// File flags (ECMA-119 9.1.6).
const FILE: u8 = 0;
const DIRECTORY: u8 = 2;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum IsoError {
    #[error("offset {0} is not a multiple of 2048")]
    Unaligned(u64),
    #[error("{0} is too large for ISO 9660")]
    TooLarge(&'static str),
    #[error("the BIOS boot image is shorter than one block")]
    ShortBootImage,
}

#[derive(Clone, Debug)]
pub struct IsoVolume<'a> {
    /// Characters other than letters and digits become `_`, and only 32 are kept.
    pub label: &'a str,
    pub size: ByteSize,
    /// Byte ranges by name, in the form `NAME.EXT` or `NAME.`.
    pub files: BTreeMap<&'static str, Range<u64>>,
    /// The byte offset of the FAT volume that UEFI boots from. Without one, the volume does not boot.
    pub uefi_volume: Option<u64>,
    /// A program that expects a boot information table at byte 8, such as GRUB's cdboot.img.
    pub bios_image: Option<&'a [u8]>,
}

impl IsoVolume<'_> {
    /// Returns the metadata and the BIOS boot image.
    pub fn extents(&self) -> Result<Vec<Extent>, IsoError> {
        let (second_descriptor, catalogue) = match self.uefi_volume {
            Some(volume) => (boot_record(), self.encode_boot_catalogue(volume)?),
            None => (descriptor_header(255), Vec::new()),
        };
        let blocks = [
            self.encode_primary_descriptor()?,
            second_descriptor,
            descriptor_header(255),
            path_table(ROOT.to_le_bytes(), 1_u16.to_le_bytes()),
            path_table(ROOT.to_be_bytes(), 1_u16.to_be_bytes()),
            self.encode_root_directory()?,
            catalogue,
        ];
        let metadata = blocks.map(|block| pad_to(block, BLOCK_LEN, 0)).concat();
        let mut extents = vec![Extent::new(u64::from(PRIMARY) * BLOCK, metadata)];
        if let Some(image) = self.bios_image {
            extents.push(Extent::new(BIOS_IMAGE, with_boot_table(image)?));
        }
        Ok(extents)
    }

    /// ECMA-119 8.4.
    fn encode_primary_descriptor(&self) -> Result<Vec<u8>, IsoError> {
        let label = self.label.bytes().map(|byte| {
            if byte.is_ascii_alphanumeric() {
                byte.to_ascii_uppercase()
            } else {
                b'_'
            }
        });
        let mut bytes = descriptor_header(1);
        bytes.push(0);
        bytes.extend([b' '; 32]); // the system
        bytes.extend(pad_to(label.collect(), 32, b' '));
        bytes.extend([0; 8]);
        bytes.extend(both_u32(block_number(self.size.get())?));
        bytes.extend([0; 32]);
        // The number of volumes, this volume's number, and the block size.
        bytes.extend([1, 1, 2048].map(both_u16).concat());
        bytes.extend(both_u32(10)); // the length of a path table
        bytes.extend(
            [
                PATH_TABLES[0].to_le_bytes(),
                [0; 4],
                PATH_TABLES[1].to_be_bytes(),
                [0; 4],
            ]
            .concat(),
        );
        bytes.extend(root_record(0)?);
        bytes.extend([b' '; 3 * 128]); // the volume set, the publisher and the preparer
        bytes.extend(pad_to(b"IMGBUILD".to_vec(), 128 + 3 * 37, b' '));
        bytes.extend(b"0000000000000000\0".repeat(4)); // four unspecified dates
        bytes.push(1); // the version of the directory records
        Ok(bytes)
    }

    fn encode_root_directory(&self) -> Result<Vec<u8>, IsoError> {
        let mut bytes = [root_record(0)?, root_record(1)?].concat();
        for (name, range) in &self.files {
            bytes.extend(encode_directory_record(
                format!("{name};1").as_bytes(),
                range,
                FILE,
            )?);
        }
        if bytes.len() > BLOCK_LEN {
            return Err(IsoError::TooLarge("the directory"));
        }
        Ok(bytes)
    }

    fn encode_boot_catalogue(&self, uefi_volume: u64) -> Result<Vec<u8>, IsoError> {
        // A FAT32 volume exceeds the field for its length. To UEFI, 1 means the rest of the medium.
        let uefi = boot_entry(block_number(uefi_volume)?, 1);
        if self.bios_image.is_none() {
            return Ok([validation_entry(PLATFORM_UEFI), uefi].concat());
        }
        let bios = boot_entry(block_number(BIOS_IMAGE)?, 4);
        let last_section = pad_to(vec![0x91, PLATFORM_UEFI, 1], 32, 0);
        Ok([validation_entry(PLATFORM_BIOS), bios, last_section, uefi].concat())
    }
}

fn pad_to(mut bytes: Vec<u8>, length: usize, filler: u8) -> Vec<u8> {
    bytes.resize(length, filler);
    bytes
}

fn both_u16(value: u16) -> Vec<u8> {
    [value.to_le_bytes(), value.to_be_bytes()].concat()
}

fn both_u32(value: u32) -> Vec<u8> {
    [value.to_le_bytes(), value.to_be_bytes()].concat()
}

fn block_number(offset: u64) -> Result<u32, IsoError> {
    if !offset.is_multiple_of(BLOCK) {
        return Err(IsoError::Unaligned(offset));
    }
    u32::try_from(offset / BLOCK).map_err(|_| IsoError::TooLarge("the volume"))
}

fn descriptor_header(kind: u8) -> Vec<u8> {
    [&[kind][..], b"CD001", &[1]].concat()
}

fn boot_record() -> Vec<u8> {
    let mut bytes = descriptor_header(0);
    bytes.extend(pad_to(b"EL TORITO SPECIFICATION".to_vec(), 64, 0));
    bytes.extend(CATALOGUE.to_le_bytes());
    bytes
}

/// ECMA-119 9.4.
fn path_table(root: [u8; 4], parent: [u8; 2]) -> Vec<u8> {
    [&[1, 0][..], &root, &parent, &[0, 0]].concat()
}

/// The names 0 and 1 stand for `.` and `..`.
fn root_record(name: u8) -> Result<Vec<u8>, IsoError> {
    let start = u64::from(ROOT) * BLOCK;
    encode_directory_record(&[name], &(start..start + BLOCK), DIRECTORY)
}

/// ECMA-119 9.1.
fn encode_directory_record(
    name: &[u8],
    range: &Range<u64>,
    flags: u8,
) -> Result<Vec<u8>, IsoError> {
    let byte = |length: usize| u8::try_from(length).map_err(|_| IsoError::TooLarge("a name"));
    let size = u32::try_from(range.end - range.start).map_err(|_| IsoError::TooLarge("a file"))?;
    let length = (33 + name.len()).next_multiple_of(2);
    let mut bytes = vec![byte(length)?, 0];
    bytes.extend(both_u32(block_number(range.start)?));
    bytes.extend(both_u32(size));
    bytes.extend([70, 1, 1, 0, 0, 0, 0]); // 1 January 1970
    bytes.extend([flags, 0, 0]);
    bytes.extend(both_u16(1));
    bytes.push(byte(name.len())?);
    bytes.extend(name);
    Ok(pad_to(bytes, length, 0))
}

/// El Torito 2.1. Its 16-bit words add up to zero.
fn validation_entry(platform: u8) -> Vec<u8> {
    const KEY: u16 = 0xAA55;
    let checksum = u16::from_le_bytes([1, platform])
        .wrapping_add(KEY)
        .wrapping_neg();
    let mut bytes = pad_to(vec![1, platform], 28, 0);
    bytes.extend([checksum, KEY].map(u16::to_le_bytes).concat());
    bytes
}

/// El Torito 2.2: bootable, without emulation. `sectors` have 512 bytes.
fn boot_entry(block: u32, sectors: u16) -> Vec<u8> {
    let mut bytes = pad_to(vec![0x88], 6, 0);
    bytes.extend(sectors.to_le_bytes());
    bytes.extend(block.to_le_bytes());
    pad_to(bytes, 32, 0)
}

/// Adds the table by which the first block finds the rest (`-boot-info-table` in xorrisofs(1)).
fn with_boot_table(image: &[u8]) -> Result<Vec<u8>, IsoError> {
    if image.len() < BLOCK_LEN {
        return Err(IsoError::ShortBootImage);
    }
    let mut image = pad_to(image.to_vec(), image.len().next_multiple_of(BLOCK_LEN), 0);
    let length = u32::try_from(image.len()).map_err(|_| IsoError::TooLarge("the boot image"))?;
    let (words, _) = image[64..].as_chunks();
    let checksum = words
        .iter()
        .copied()
        .map(u32::from_le_bytes)
        .fold(0, u32::wrapping_add);
    let table = [PRIMARY, block_number(BIOS_IMAGE)?, length, checksum].map(u32::to_le_bytes);
    image[8..24].copy_from_slice(table.as_flattened());
    Ok(image)
}
