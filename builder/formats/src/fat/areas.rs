//! The layout of a volume, as described by its boot sector.

use super::error::FatReadError;
use crate::source::Source;
use imgbuild_base::ByteSize;

/// Volume metadata from the boot sector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Info {
    pub volume_id: u32,
    /// The boot sector's label, without trailing spaces.
    pub label: String,
    pub size: ByteSize,
    /// The largest size that the allocation tables allow.
    pub max_size: ByteSize,
    pub cluster: ByteSize,
    pub clusters: u32,
    /// The number of sectors that precede the volume on its disk.
    pub hidden_sectors: u32,
}

/// Reads the boot sector.
///
/// # Errors
/// Returns [`FatReadError`] if `volume` is not a complete FAT32 volume.
pub fn info(volume: &(impl Source + ?Sized)) -> Result<Info, FatReadError> {
    AreaOffsets::new(volume).map(|areas| areas.info)
}

/// The byte offsets of a volume's areas.
pub(super) struct AreaOffsets {
    pub(super) info: Info,
    pub(super) fat: u64,
    pub(super) data: u64,
    pub(super) cluster: u64,
    pub(super) root: u32,
}

impl AreaOffsets {
    pub(super) fn new(volume: &(impl Source + ?Sized)) -> Result<Self, FatReadError> {
        use FatReadError::NotFat32;
        if volume.size().get() < 512 {
            return Err(NotFat32("shorter than one sector"));
        }
        let boot = &read_bytes(volume, 0, 512)?[..];
        if boot[510..] != [0x55, 0xAA] {
            return Err(NotFat32("no 55 aa at offset 510"));
        }
        let sector = u64::from(u16_at(boot, 11));
        let per_cluster = u64::from(boot[13]);
        if !matches!(sector, 512 | 1024 | 2048 | 4096) || !per_cluster.is_power_of_two() {
            return Err(NotFat32("invalid sector or cluster size"));
        }
        if u16_at(boot, 17) != 0 || u16_at(boot, 19) != 0 || u16_at(boot, 22) != 0 {
            return Err(NotFat32("FAT12 or FAT16 fields are set"));
        }
        let (reserved, tables) = (u64::from(u16_at(boot, 14)), u64::from(boot[16]));
        let (total, table) = (u64::from(u32_at(boot, 32)), u64::from(u32_at(boot, 36)));
        let areas = reserved + tables * table;
        if reserved == 0 || tables == 0 || table == 0 || total <= areas {
            return Err(NotFat32("its regions do not fit in the volume"));
        }
        let (expected, found) = (total * sector, volume.size().get());
        if expected > found {
            return Err(FatReadError::Truncated { expected, found });
        }
        // The cluster count is limited by both the data area and the FAT, whose entries 0 and 1 are
        // reserved.
        let max_clusters = (table * sector / 4).saturating_sub(2);
        let clusters = ((total - areas) / per_cluster).min(max_clusters);
        Ok(Self {
            info: Info {
                volume_id: u32_at(boot, 67),
                label: String::from_utf8_lossy(&boot[71..82]).trim_end().to_owned(),
                size: ByteSize::bytes(expected),
                max_size: ByteSize::bytes((areas + max_clusters * per_cluster) * sector),
                cluster: ByteSize::bytes(per_cluster * sector),
                clusters: u32::try_from(clusters)
                    .ok()
                    .filter(|&count| count < 0x0FFF_FFF5)
                    .ok_or(NotFat32("more clusters than FAT32 supports"))?,
                hidden_sectors: u32_at(boot, 28),
            },
            fat: reserved * sector,
            data: areas * sector,
            cluster: per_cluster * sector,
            root: u32_at(boot, 44),
        })
    }
}

pub(super) fn read_bytes(
    volume: &(impl Source + ?Sized),
    at: u64,
    length: usize,
) -> Result<Vec<u8>, FatReadError> {
    volume
        .bytes(at, length)
        .map_err(|error| FatReadError::Medium {
            at,
            reason: error.to_string(),
        })
}

pub(super) fn u16_at(bytes: &[u8], at: usize) -> u16 {
    u16::from_le_bytes([bytes[at], bytes[at + 1]])
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}
