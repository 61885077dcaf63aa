//! Master boot records. This is the only partition table that the boot ROMs of the Raspberry Pi 3
//! and earlier support. Also provides the protective MBR that precedes a GPT (UEFI 2.10, 5.2.3).

use crate::disk::{Extent, SECTOR};
use crate::overlap::find_overlap;
use imgbuild_base::ByteSize;

/// The partition type for FAT32 with LBA addressing.
pub const FAT32: u8 = 0x0C;
/// The Linux partition type.
pub const LINUX: u8 = 0x83;
/// The partition type of a GPT's protective MBR.
pub const PROTECTIVE: u8 = 0xEE;

/// The size in bytes of the BIOS boot code in the first sector. The disk signature and partition
/// entries follow it.
pub const BOOT_CODE: usize = 440;

/// The offset of the four partition entries. The disk signature starts six bytes earlier.
const TABLE: usize = 446;
const SIGNATURE: usize = BOOT_CODE;
/// The offset of the two-byte boot signature that identifies an MBR.
const BOOT_SIGNATURE: usize = 510;
/// The CHS address used for sectors beyond cylinder 1023.
const CHS_OVERFLOW: [u8; 3] = [0xFE, 0xFF, 0xFF];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MbrPartition {
    /// Whether the partition is marked active.
    pub active: bool,
    /// The partition type, such as [`FAT32`].
    pub kind: u8,
    pub first: u32,
    /// The length in sectors.
    pub sectors: u32,
}

/// A partition table with up to four primary partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MbrTable {
    /// The disk signature, which forms the PARTUUID together with a partition number.
    pub signature: u32,
    /// The partitions, ordered by number.
    pub partitions: Vec<MbrPartition>,
}

/// An error from reading or writing a partition table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MbrError {
    #[error("an MBR holds at most 4 partitions, not {0}")]
    TooMany(usize),
    /// A partition has no type, is empty, starts at sector 0 or extends past the end of the disk.
    #[error(
        "partition {number} (type {kind:#04x}) has {sectors} sectors starting at {first}: expected a \
         type, and a range within 1 to {last}"
    )]
    Range {
        /// The 1-based partition number.
        number: usize,
        kind: u8,
        first: u32,
        sectors: u32,
        /// The disk's last sector.
        last: u64,
    },
    #[error("partitions {0} and {1} overlap")]
    Overlap(usize, usize),
    #[error("no MBR: expected the bytes 55 aa at offset 510")]
    NoSignature,
    #[error("this is the protective MBR of a GPT disk: read the GPT instead")]
    Protective,
}

impl MbrTable {
    /// Lays out the table for a disk of `size` bytes.
    ///
    /// # Errors
    /// Returns [`MbrError`] if a partition does not fit.
    pub fn extents(&self, size: ByteSize) -> Result<Vec<Extent>, MbrError> {
        self.check(size)?;
        let mut sector = [0; 512];
        sector[SIGNATURE..SIGNATURE + 4].copy_from_slice(&self.signature.to_le_bytes());
        // Even an empty table needs the boot signature.
        sector[BOOT_SIGNATURE..].copy_from_slice(&[0x55, 0xAA]);
        for (number, part) in self.partitions.iter().enumerate() {
            let last = u64::from(part.first) + u64::from(part.sectors) - 1;
            put_entry(
                &mut sector,
                number,
                part,
                to_chs(part.first.into()),
                to_chs(last),
            );
        }
        Ok(vec![Extent::new(0, sector.to_vec())])
    }

    fn check(&self, size: ByteSize) -> Result<(), MbrError> {
        if self.partitions.len() > 4 {
            return Err(MbrError::TooMany(self.partitions.len()));
        }
        let total = size.get() / SECTOR;
        let ranges: Vec<(u64, u64)> = self
            .partitions
            .iter()
            .enumerate()
            .map(|(at, part)| {
                let end = u64::from(part.first) + u64::from(part.sectors);
                if part.kind == 0 || part.first == 0 || part.sectors == 0 || end > total {
                    return Err(MbrError::Range {
                        number: at + 1,
                        kind: part.kind,
                        first: part.first,
                        sectors: part.sectors,
                        last: total.saturating_sub(1),
                    });
                }
                Ok((u64::from(part.first), end - 1))
            })
            .collect::<Result<_, _>>()?;
        match find_overlap(&ranges) {
            Some((one, two)) => Err(MbrError::Overlap(one, two)),
            None => Ok(()),
        }
    }

    /// Reads the table from a complete disk image, skipping unused entries.
    ///
    /// # Errors
    /// Returns [`MbrError`] if there is no table or it does not fit this disk.
    pub fn read(image: &[u8]) -> Result<Self, MbrError> {
        let sector = image.get(..512).ok_or(MbrError::NoSignature)?;
        Self::decode(sector, ByteSize::bytes(image.len() as u64))
    }

    /// Parses the table from the first sector of a disk of `size` bytes, skipping unused entries.
    pub fn decode(sector: &[u8], size: ByteSize) -> Result<Self, MbrError> {
        let sector = sector.get(..512).ok_or(MbrError::NoSignature)?;
        if sector[BOOT_SIGNATURE..] != [0x55, 0xAA] {
            return Err(MbrError::NoSignature);
        }
        let long = |at: usize| {
            u32::from_le_bytes([sector[at], sector[at + 1], sector[at + 2], sector[at + 3]])
        };
        let partitions: Vec<MbrPartition> = (0..4)
            .map(|number| TABLE + 16 * number)
            .filter(|&at| sector[at + 4] != 0)
            .map(|at| MbrPartition {
                active: sector[at] == 0x80,
                kind: sector[at + 4],
                first: long(at + 8),
                sectors: long(at + 12),
            })
            .collect();
        if partitions.iter().any(|part| part.kind == PROTECTIVE) {
            return Err(MbrError::Protective);
        }
        let table = Self {
            signature: long(SIGNATURE),
            partitions,
        };
        table.check(size)?;
        Ok(table)
    }
}

/// Builds the protective MBR for a GPT disk whose last sector is `last`. Its single partition
/// covers the whole disk, or as much as fits in 32 bits.
pub(crate) fn encode_protective_mbr(last: u64) -> [u8; 512] {
    let mut sector = [0; 512];
    let part = MbrPartition {
        active: false,
        kind: PROTECTIVE,
        first: 1,
        sectors: u32::try_from(last).unwrap_or(u32::MAX),
    };
    // UEFI uses a different marker than usual for addresses that CHS cannot represent.
    let end = match to_chs(last) {
        CHS_OVERFLOW => [0xFF; 3],
        end => end,
    };
    sector[BOOT_SIGNATURE..].copy_from_slice(&[0x55, 0xAA]);
    put_entry(&mut sector, 0, &part, [0, 2, 0], end);
    sector
}

fn put_entry(
    sector: &mut [u8; 512],
    number: usize,
    part: &MbrPartition,
    first: [u8; 3],
    last: [u8; 3],
) {
    let entry = &mut sector[TABLE + 16 * number..][..16];
    entry[0] = if part.active { 0x80 } else { 0 };
    entry[1..4].copy_from_slice(&first);
    entry[4] = part.kind;
    entry[5..8].copy_from_slice(&last);
    entry[8..12].copy_from_slice(&part.first.to_le_bytes());
    entry[12..16].copy_from_slice(&part.sectors.to_le_bytes());
}

/// Converts a sector number to head, sector and cylinder, using the conventional 255 heads and 63
/// sectors per track. Addresses beyond cylinder 1023 become `fe ff ff`.
fn to_chs(sector: u64) -> [u8; 3] {
    let (track, within) = (sector / 63, sector % 63 + 1);
    let (cylinder, head) = (track / 255, track % 255);
    if cylinder > 1023 {
        return CHS_OVERFLOW;
    }
    let low = |value: u64| value.to_le_bytes()[0];
    [low(head), low(within | (cylinder >> 8) << 6), low(cylinder)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::DiskImage;
    use proptest::prelude::*;
    use std::io::Read as _;
    use std::process::Command;

    const SIZE: ByteSize = ByteSize::mib(64);

    fn table() -> MbrTable {
        let part = |active, kind, first, sectors| MbrPartition {
            active,
            kind,
            first,
            sectors,
        };
        MbrTable {
            signature: 0x1234_ABCD,
            partitions: vec![
                part(true, FAT32, 8192, 65536),
                part(false, LINUX, 73728, 131_072 - 73728),
            ],
        }
    }

    fn image(table: &MbrTable) -> Vec<u8> {
        let disk = DiskImage::new(SIZE, table.extents(SIZE).unwrap()).unwrap();
        let mut bytes = Vec::new();
        disk.reader().read_to_end(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn external_tools_accept_the_table() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("disk.img");
        fs_err::write(&path, image(&table())).unwrap();
        let run = |command: &mut Command| {
            let output = command.arg(&path).output().unwrap();
            assert!(output.status.success(), "{command:?}: {output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        let text = run(Command::new("sfdisk").arg("-V"));
        assert!(text.contains("No errors detected"), "{text}");
        let json = run(Command::new("sfdisk").arg("-J"));
        let expected = [
            "\"label\": \"dos\"",
            "\"id\": \"0x1234abcd\"",
            "\"start\": 8192",
            "\"size\": 65536",
            "\"type\": \"c\"",
            "\"bootable\": true",
            "\"size\": 57344",
            "\"type\": \"83\"",
        ];
        for part in expected {
            assert!(json.contains(part), "{part} is missing in {json}");
        }
        let text = run(Command::new("file").arg("-b"));
        assert!(text.contains("partition 1 : ID=0xc, active"), "{text}");
    }

    #[test]
    fn table_round_trips() {
        assert_eq!(MbrTable::read(&image(&table())), Ok(table()));
    }

    #[test]
    fn converts_sectors_to_chs() {
        assert_eq!(to_chs(0), [0, 1, 0]);
        assert_eq!(to_chs(8192), [130, 3, 0]);
        assert_eq!(to_chs(255 * 63 * 1023), [0, 1 | 0xC0, 0xFF]);
        assert_eq!(to_chs(255 * 63 * 1024), [0xFE, 0xFF, 0xFF]);
    }

    #[test]
    fn rejects_invalid_partitions() {
        let with = |change: fn(&mut MbrTable)| {
            let mut table = table();
            change(&mut table);
            table.extents(SIZE).unwrap_err()
        };
        assert_eq!(
            with(|table| table.partitions[0].sectors += 1),
            MbrError::Overlap(1, 2)
        );
        assert_eq!(
            with(|table| table.partitions[1].sectors += 1),
            MbrError::Range {
                number: 2,
                kind: LINUX,
                first: 73728,
                sectors: 57345,
                last: 131_071
            }
        );
        assert_eq!(
            with(|table| table.partitions.resize(5, table.partitions[0])),
            MbrError::TooMany(5)
        );
    }

    #[test]
    fn empty_table_round_trips() {
        let table = MbrTable {
            signature: 7,
            partitions: Vec::new(),
        };
        let extents = table.extents(ByteSize::mib(1)).unwrap();
        let found = MbrTable::decode(&extents[0].bytes, ByteSize::mib(1));
        assert_eq!(found, Ok(table));
    }

    #[test]
    fn rejects_missing_and_protective_mbr() {
        assert_eq!(MbrTable::read(&[]), Err(MbrError::NoSignature));
        assert_eq!(MbrTable::read(&[0; 512]), Err(MbrError::NoSignature));
        assert_eq!(
            MbrTable::read(&encode_protective_mbr(99)),
            Err(MbrError::Protective)
        );
    }

    proptest! {
        #[test]
        fn arbitrary_input_does_not_panic(mut bytes in proptest::collection::vec(any::<u8>(), 512..600)) {
            bytes[510..512].copy_from_slice(&[0x55, 0xAA]);
            let _ = MbrTable::read(&bytes);
        }
    }
}
