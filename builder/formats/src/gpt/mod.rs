//! GUID partition tables (UEFI specification 2.10, chapter 5), for virtual machines.
//!
//! A [`GptTable`] describes a disk's partitions. [`GptTable::extents`] lays it out as a protective
//! MBR, the primary header and entries, and their backup at the end of the disk. [`GptTable::read`]
//! parses both copies and checks that they match.

mod guid;

pub use guid::{Guid, GuidError};

use crate::disk::{Extent, SECTOR};
use crate::mbr;
use crate::overlap::find_overlap;
use crate::source::Source;
use imgbuild_base::ByteSize;

/// The number of entries in a table, which is the same in all tools.
const ENTRIES: u32 = 128;
const ENTRY: u32 = 128;
/// The number of sectors that the entries occupy.
const ENTRY_SECTORS: u64 = 32;
/// The first usable sector, after the MBR, the header and the entries.
pub const FIRST_USABLE: u64 = 2 + ENTRY_SECTORS;
const HEADER: usize = 92;
const SIGNATURE: &[u8; 8] = b"EFI PART";
const REVISION: [u8; 4] = [0, 0, 1, 0];
/// The maximum length of a partition name, in UTF-16 code units.
const NAME_UNITS: usize = 36;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GptPartition {
    /// The partition type, such as [`Guid::EFI_SYSTEM`].
    pub kind: Guid,
    pub guid: Guid,
    /// PARTLABEL, at most 36 UTF-16 units.
    pub name: String,
    pub first: u64,
    pub last: u64,
    /// Attribute bits (UEFI 2.10, table 5.8), or 0 for none.
    pub attributes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GptTable {
    pub disk: Guid,
    /// The partitions, ordered by number.
    pub partitions: Vec<GptPartition>,
}

/// An error from reading or writing a partition table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GptError {
    /// The disk size is not a multiple of the sector size, or is too small for two tables.
    #[error("a disk of {0} bytes cannot hold a GPT: expected a multiple of 512 of at least 34816")]
    DiskSize(u64),
    #[error("a GPT holds at most 128 partitions, not {0}")]
    TooMany(usize),
    /// A partition that ends before it starts or lies outside the usable sectors.
    #[error(
        "partition {number} spans sectors {first} to {last}: expected a range within {usable_first} to {usable_last}"
    )]
    Range {
        /// The 1-based partition number.
        number: usize,
        first: u64,
        last: u64,
        usable_first: u64,
        usable_last: u64,
    },
    #[error("partitions {0} and {1} overlap")]
    Overlap(usize, usize),
    #[error("the partition name {0:?} is longer than 36 UTF-16 units")]
    Name(String),
    #[error("partition {0} has no type: expected a GUID other than zero")]
    NoType(usize),
    /// The GPT is missing or corrupt.
    #[error("the {copy} GPT is damaged: {what}")]
    Damaged {
        /// `primary` or `backup`.
        copy: &'static str,
        what: &'static str,
    },
    #[error("the primary and the backup GPT differ: run `sgdisk -e` or write the image again")]
    Differ,
}

impl GptTable {
    /// Returns the last usable sector on a disk of `size` bytes.
    pub fn last_usable(size: ByteSize) -> Result<u64, GptError> {
        let sectors = size.get() / SECTOR;
        if !size.get().is_multiple_of(SECTOR) || sectors < 2 * FIRST_USABLE {
            return Err(GptError::DiskSize(size.get()));
        }
        Ok(sectors - 2 - ENTRY_SECTORS)
    }

    /// Lays out the table for a disk of `size` bytes.
    ///
    /// # Errors
    /// Returns [`GptError`] if the disk size is invalid or a partition does not fit.
    pub fn extents(&self, size: ByteSize) -> Result<Vec<Extent>, GptError> {
        self.bootable(size, &[0; mbr::BOOT_CODE])
    }

    /// Lays out the table with BIOS boot code in the first sector.
    pub fn bootable(
        &self,
        size: ByteSize,
        code: &[u8; mbr::BOOT_CODE],
    ) -> Result<Vec<Extent>, GptError> {
        let last_usable = Self::last_usable(size)?;
        self.check(last_usable)?;
        let last = size.get() / SECTOR - 1;
        let entries = self.encode_entries();
        let crc = crc32fast::hash(&entries);
        let mut start = mbr::encode_protective_mbr(last).to_vec();
        start[..mbr::BOOT_CODE].copy_from_slice(code);
        start.extend(self.encode_header(1, last, 2, last_usable, crc));
        start.extend(&entries);
        let mut backup = entries;
        backup.extend(self.encode_header(last, 1, last - ENTRY_SECTORS, last_usable, crc));
        Ok(vec![
            Extent::new(0, start),
            Extent::new((last - ENTRY_SECTORS) * SECTOR, backup),
        ])
    }

    fn check(&self, usable_last: u64) -> Result<(), GptError> {
        if self.partitions.len() > ENTRIES as usize {
            return Err(GptError::TooMany(self.partitions.len()));
        }
        for (at, part) in self.partitions.iter().enumerate() {
            let number = at + 1;
            if part.kind == Guid::ZERO {
                return Err(GptError::NoType(number));
            }
            if part.name.encode_utf16().count() > NAME_UNITS || part.name.contains('\0') {
                return Err(GptError::Name(part.name.clone()));
            }
            if part.first < FIRST_USABLE || part.last > usable_last || part.first > part.last {
                return Err(GptError::Range {
                    number,
                    first: part.first,
                    last: part.last,
                    usable_first: FIRST_USABLE,
                    usable_last,
                });
            }
        }
        let ranges: Vec<_> = self.partitions.iter().map(|p| (p.first, p.last)).collect();
        match find_overlap(&ranges) {
            Some((one, two)) => Err(GptError::Overlap(one, two)),
            None => Ok(()),
        }
    }

    fn encode_entries(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity((ENTRIES * ENTRY) as usize);
        for part in &self.partitions {
            bytes.extend(part.kind.to_disk());
            bytes.extend(part.guid.to_disk());
            bytes.extend(part.first.to_le_bytes());
            bytes.extend(part.last.to_le_bytes());
            bytes.extend(part.attributes.to_le_bytes());
            let mut units = part.name.encode_utf16();
            for _ in 0..NAME_UNITS {
                bytes.extend(units.next().unwrap_or(0).to_le_bytes());
            }
        }
        bytes.resize((ENTRIES * ENTRY) as usize, 0);
        bytes
    }

    /// Builds the header sector for LBA `own`. `other` is the LBA of the alternate header.
    fn encode_header(
        &self,
        own: u64,
        other: u64,
        entries: u64,
        last_usable: u64,
        crc: u32,
    ) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(512);
        bytes.extend(SIGNATURE);
        bytes.extend(REVISION);
        bytes.extend(92_u32.to_le_bytes());
        bytes.extend([0; 8]); // the checksum, set below, and a reserved field
        for sector in [own, other, FIRST_USABLE, last_usable] {
            bytes.extend(sector.to_le_bytes());
        }
        bytes.extend(self.disk.to_disk());
        bytes.extend(entries.to_le_bytes());
        bytes.extend(ENTRIES.to_le_bytes());
        bytes.extend(ENTRY.to_le_bytes());
        bytes.extend(crc.to_le_bytes());
        let own_crc = crc32fast::hash(&bytes);
        bytes[16..20].copy_from_slice(&own_crc.to_le_bytes());
        bytes.resize(512, 0);
        bytes
    }

    /// Reads the table from a complete disk image.
    ///
    /// # Errors
    /// Returns [`GptError`] if either copy is missing or corrupt, or if they differ.
    pub fn read(image: &[u8]) -> Result<Self, GptError> {
        let size = ByteSize::bytes(image.len() as u64);
        Self::last_usable(size)?;
        Self::open_sized(image, size)
    }

    /// Reads the table from a disk that may be larger than the image written to it. The primary
    /// header gives the location of the backup at the end of the image.
    pub fn open(disk: &(impl Source + ?Sized)) -> Result<Self, GptError> {
        Self::last_usable(ByteSize::bytes(disk.size().get() / SECTOR * SECTOR))?;
        let header = read_sectors(disk, "primary", 1, SECTOR)?;
        let damaged = |what| GptError::Damaged {
            copy: "primary",
            what,
        };
        // This value is untrusted until the header checksum is verified below.
        let size = u64_at(&header, 32)
            .checked_add(1)
            .and_then(|last| last.checked_mul(SECTOR));
        let size = size
            .filter(|&size| size <= disk.size().get())
            .ok_or_else(|| damaged("its backup lies outside the disk"));
        match size {
            Ok(size) => Self::open_sized(disk, ByteSize::bytes(size)),
            // Prefer reporting an error in the header itself.
            Err(outside) => read_copy(disk, "primary", 1).and(Err(outside)),
        }
    }

    /// Reads only the primary copy at the start of the disk.
    ///
    /// # Errors
    /// Returns [`GptError`] if it is missing or corrupt, or does not fit this disk.
    pub fn primary(disk: &(impl Source + ?Sized)) -> Result<Self, GptError> {
        let table = read_copy(disk, "primary", 1)?;
        table.check(Self::last_usable(disk.size())?)?;
        Ok(table)
    }

    fn open_sized(disk: &(impl Source + ?Sized), size: ByteSize) -> Result<Self, GptError> {
        let table = read_copy(disk, "primary", 1)?;
        let last_usable = Self::last_usable(size)?;
        let backup = read_copy(disk, "backup", size.get() / SECTOR - 1)?;
        if table != backup {
            return Err(GptError::Differ);
        }
        table.check(last_usable)?;
        Ok(table)
    }
}

/// Reads `length` bytes starting at sector `from`. `copy` names the table copy in errors.
fn read_sectors(
    disk: &(impl Source + ?Sized),
    copy: &'static str,
    from: u64,
    length: u64,
) -> Result<Vec<u8>, GptError> {
    let damaged = |what| GptError::Damaged { copy, what };
    let start = from
        .checked_mul(SECTOR)
        .ok_or_else(|| damaged("it lies beyond the end of any disk"))?;
    let length = usize::try_from(length).map_err(|_| damaged("it is too long"))?;
    disk.bytes(start, length)
        .map_err(|error| match error.kind() {
            std::io::ErrorKind::UnexpectedEof => damaged("the disk ends before it"),
            _ => damaged("the medium cannot be read there"),
        })
}

fn read_copy(
    disk: &(impl Source + ?Sized),
    copy: &'static str,
    at: u64,
) -> Result<GptTable, GptError> {
    let damaged = |what| GptError::Damaged { copy, what };
    let header = read_sectors(disk, copy, at, SECTOR)?;
    let header = &header[..];
    if &header[..8] != SIGNATURE {
        return Err(damaged("its header lacks the \"EFI PART\" signature"));
    }
    if u32_at(header, 12) != 92 {
        return Err(damaged("its header is not 92 bytes long"));
    }
    let mut bare = header[..HEADER].to_vec();
    bare[16..20].fill(0);
    if crc32fast::hash(&bare) != u32_at(header, 16) {
        return Err(damaged("its header's checksum is wrong"));
    }
    if u64_at(header, 24) != at {
        return Err(damaged("its header belongs to another sector"));
    }
    if (u32_at(header, 80), u32_at(header, 84)) != (ENTRIES, ENTRY) {
        return Err(damaged("it does not have 128 entries of 128 bytes"));
    }
    let entries = read_sectors(disk, copy, u64_at(header, 72), ENTRY_SECTORS * SECTOR)?;
    if crc32fast::hash(&entries) != u32_at(header, 88) {
        return Err(damaged("its entries' checksum is wrong"));
    }
    let (entries, _) = entries.as_chunks::<{ ENTRY as usize }>();
    let partitions = entries
        .iter()
        .map(|entry| entry.as_slice())
        .filter(|entry| guid_at(entry, 0) != Guid::ZERO)
        .map(|entry| {
            let (units, _) = entry[56..].as_chunks();
            let name: Vec<u16> = units
                .iter()
                .map(|&unit| u16::from_le_bytes(unit))
                .take_while(|&unit| unit != 0)
                .collect();
            GptPartition {
                kind: guid_at(entry, 0),
                guid: guid_at(entry, 16),
                name: String::from_utf16_lossy(&name),
                first: u64_at(entry, 32),
                last: u64_at(entry, 40),
                attributes: u64_at(entry, 48),
            }
        })
        .collect();
    Ok(GptTable {
        disk: guid_at(header, 56),
        partitions,
    })
}

fn array_at<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let mut array = [0; N];
    array.copy_from_slice(&bytes[at..at + N]);
    array
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(array_at(bytes, at))
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(array_at(bytes, at))
}

fn guid_at(bytes: &[u8], at: usize) -> Guid {
    Guid::from_disk(array_at(bytes, at))
}

#[cfg(test)]
mod tests;
