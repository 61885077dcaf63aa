//! Builds GRUB for BIOS boot from the files of its `i386-pc` platform. This produces the bytes that
//! `grub-mkimage` and `grub-bios-setup` would write on a running system.
//!
//! ```text
//! sector 0     boot.img, its first 440 bytes: reads one sector and jumps to it
//! sector S     diskboot.img: reads the sectors of its list and jumps to the first
//! sector S+1…  lzma_decompress.img, which unpacks the payload behind it
//!              payload: kernel.img as it lies in memory, then modules, commands and prefix
//! ```
//!
//! [`assemble`] builds a [`GrubLoader`], and [`inspect`] parses its [`Core`]. The [`payload`]
//! module handles the contents.
//!
//! Sources: the "Images" and "BIOS installation" chapters of the GRUB manual, and the offsets that
//! GRUB defines in `grub/offsets.h`, `grub/i386/pc/boot.h` and `grub/kernel.h`.

mod error;
mod inputs;
mod payload;

pub use error::GrubError;
pub use inputs::{GrubFiles, LoaderFeatures};
pub use payload::{PayloadRecord, RecordKind};

use crate::disk::SECTOR;
use crate::mbr::BOOT_CODE;
use bytes::Bytes;
use error::LARGEST;
use inputs::require_file;
use liblzma::read::{XzDecoder, XzEncoder};
use liblzma::stream::{Filters, LzmaOptions, Stream};
use std::io::Read;

/// Offset in boot.img of the 8-byte number of the sector to load.
const KERNEL_SECTOR: usize = 0x5c;
/// Offset in boot.img of a jump that is replaced by two `nop`s on hard disks, because some firmware
/// reports the wrong boot drive.
const DRIVE_CHECK: usize = 0x66;
const NOP: u8 = 0x90;
/// Offset in diskboot.img of the first block list entry. The list grows downwards from the end of
/// the sector. Each entry holds a start sector (8 bytes), a sector count (2) and a load segment
/// (2).
const FIRST_ENTRY: usize = 500;
const ENTRY_LENGTH: usize = FIRST_ENTRY + 8;
const ENTRY_SEGMENT: usize = FIRST_ENTRY + 10;
/// The load segment, which corresponds to address 0x8200.
const SEGMENT: [u8; 2] = 0x820_u16.to_le_bytes();
/// Offsets in lzma_decompress.img of the payload size fields.
const COMPRESSED_SIZE: usize = 0x08;
const UNCOMPRESSED_SIZE: usize = 0x0c;
/// The maximum decompressed payload size when reading. All of GRUB's modules together are 3 MB.
const LARGEST_PAYLOAD: u32 = 16 << 20;

/// A boot loader that is ready to be written to a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrubLoader {
    /// The boot code for the disk's first sector.
    pub code: [u8; BOOT_CODE],
    /// The core image, to be written starting at [`LoaderFeatures::sector`].
    pub core: Bytes,
}

impl GrubLoader {
    /// Concatenates the boot code and the core image.
    pub fn to_bytes(&self) -> Vec<u8> {
        [self.code.as_slice(), &self.core].concat()
    }

    /// Parses the output of [`GrubLoader::to_bytes`]. The core is a zero-copy slice of `bytes`.
    ///
    /// # Errors
    /// Returns [`GrubError::Damaged`] unless the input is longer than the boot code plus one
    /// sector.
    pub fn from_bytes(bytes: &Bytes) -> Result<Self, GrubError> {
        let code = bytes
            .first_chunk()
            .filter(|_| bytes.len() > BOOT_CODE + 512)
            .ok_or(GrubError::Damaged("it is truncated"))?;
        Ok(Self {
            code: *code,
            core: bytes.slice(BOOT_CODE..),
        })
    }
}

/// Assembles a boot loader.
///
/// # Errors
/// Returns [`GrubError`] if a file is missing or malformed, or if the result is too large.
pub fn assemble(
    files: &GrubFiles<'_>,
    features: &LoaderFeatures<'_>,
) -> Result<GrubLoader, GrubError> {
    let payload = payload::build_payload(files, features)?;
    let mut compressed = Vec::new();
    let encoder = Stream::new_raw_encoder(&lzma_filters()?)?;
    XzEncoder::new_stream(payload.as_slice(), encoder).read_to_end(&mut compressed)?;

    let decompressor = require_file(files, "lzma_decompress.img")?;
    let mut body = decompressor.to_vec();
    put_size(&mut body, COMPRESSED_SIZE, compressed.len())?;
    put_size(&mut body, UNCOMPRESSED_SIZE, payload.len())?;
    body.extend(compressed);
    if body.len() > LARGEST {
        return Err(GrubError::TooLarge { size: body.len() });
    }

    let mut core = first_sector(files, features.sector, body.len())?.to_vec();
    core.extend(body);
    Ok(GrubLoader {
        code: boot_code(files, features.sector)?,
        core: core.into(),
    })
}

fn boot_code(files: &GrubFiles<'_>, sector: u64) -> Result<[u8; BOOT_CODE], GrubError> {
    const FILE: &str = "boot.img";
    let image = require_file(files, FILE)?;
    let mut code = *image.first_chunk().ok_or(GrubError::Unexpected {
        file: FILE,
        what: "it is shorter than the boot code of a sector",
    })?;
    if code[KERNEL_SECTOR..KERNEL_SECTOR + 8] != 1_u64.to_le_bytes() {
        return Err(GrubError::Unexpected {
            file: FILE,
            what: "the sector to read is not at byte 0x5c",
        });
    }
    code[KERNEL_SECTOR..KERNEL_SECTOR + 8].copy_from_slice(&sector.to_le_bytes());
    code[DRIVE_CHECK..DRIVE_CHECK + 2].fill(NOP);
    Ok(code)
}

/// Returns diskboot.img, patched to load the `length` bytes that follow it.
fn first_sector(files: &GrubFiles<'_>, sector: u64, length: usize) -> Result<[u8; 512], GrubError> {
    const FILE: &str = "diskboot.img";
    let unexpected = |what| GrubError::Unexpected { file: FILE, what };
    let image = require_file(files, FILE)?.try_into();
    let mut image: [u8; 512] = image.map_err(|_| unexpected("it is not a sector of 512 bytes"))?;
    if image[ENTRY_SEGMENT..] != SEGMENT {
        return Err(unexpected("its list does not end with segment 0x820"));
    }
    let sectors = (length as u64).div_ceil(SECTOR);
    let sectors = u16::try_from(sectors).map_err(|_| GrubError::TooLarge { size: length })?;
    image[FIRST_ENTRY..ENTRY_LENGTH].copy_from_slice(&(sector + 1).to_le_bytes());
    image[ENTRY_LENGTH..ENTRY_SEGMENT].copy_from_slice(&sectors.to_le_bytes());
    Ok(image)
}

fn put_size(image: &mut [u8], at: usize, size: usize) -> Result<(), GrubError> {
    let field = u32::try_from(size).map_err(|_| GrubError::TooLarge { size })?;
    let place = image.get_mut(at..at + 4).ok_or(GrubError::Unexpected {
        file: "lzma_decompress.img",
        what: "it ends before the payload's sizes",
    })?;
    place.copy_from_slice(&field.to_le_bytes());
    Ok(())
}

/// Returns the LZMA properties that the decompressor hard-codes. Any dictionary size works, because
/// the decompressor keeps all of its output in memory.
fn lzma_filters() -> Result<Filters, GrubError> {
    // Higher presets take several times as long to save a few kilobytes.
    let mut options = LzmaOptions::new_preset(1)?;
    options
        .dict_size(1 << 16)
        .literal_context_bits(3)
        .literal_position_bits(0)
        .position_bits(2);
    let mut filters = Filters::new();
    filters.lzma1(&options);
    Ok(filters)
}

/// A parsed core image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Core {
    /// The first sector after diskboot.img.
    pub sector: u64,
    /// The number of sectors to load, starting at `sector`.
    pub sectors: u16,
    /// The kernel's in-memory image.
    pub kernel: Bytes,
    /// The records that follow the kernel.
    pub records: Vec<PayloadRecord>,
}

/// Parses the core image of a [`GrubLoader`].
///
/// # Errors
/// Returns [`GrubError`] if the core is truncated or corrupt.
pub fn inspect(core: &[u8]) -> Result<Core, GrubError> {
    let cut_off = GrubError::Damaged("it is shorter than its headers");
    let Some((first, body)) = core.split_first_chunk::<512>() else {
        return Err(cut_off);
    };
    let number = |at: usize| {
        let field = body.get(at..)?.first_chunk::<4>()?;
        Some(u32::from_le_bytes(*field))
    };
    let (Some(compressed), Some(size)) = (number(COMPRESSED_SIZE), number(UNCOMPRESSED_SIZE))
    else {
        return Err(cut_off);
    };
    if size > LARGEST_PAYLOAD {
        return Err(GrubError::Damaged("its payload would exceed 16 MiB"));
    }
    let start = usize::try_from(compressed)
        .ok()
        .and_then(|compressed| body.len().checked_sub(compressed));
    let compressed = start
        .and_then(|start| body.get(start..))
        .ok_or(GrubError::Damaged("its payload is truncated"))?;
    // Read an exact size, because grub-mkimage's streams have no end marker.
    let mut payload = vec![0; usize::try_from(size).unwrap_or(usize::MAX)];
    let decoder = Stream::new_raw_decoder(&lzma_filters()?)?;
    XzDecoder::new_stream(compressed, decoder).read_exact(&mut payload)?;
    let (kernel, records) = payload::split_payload(payload.into())?;
    let mut sector = [0; 8];
    sector.copy_from_slice(&first[FIRST_ENTRY..ENTRY_LENGTH]);
    Ok(Core {
        sector: u64::from_le_bytes(sector),
        sectors: u16::from_le_bytes([first[ENTRY_LENGTH], first[ENTRY_LENGTH + 1]]),
        kernel,
        records,
    })
}

#[cfg(test)]
mod tests;
