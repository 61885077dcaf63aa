use super::error::FatError;
use imgbuild_base::ByteSize;

/// The sector size in bytes.
pub(super) const SECTOR: u64 = 512;
/// The alignment of the data area in sectors (64 KiB). This aligns clusters with flash pages and
/// with the blocks of the file system that stores the image.
const ALIGN: u64 = 128;
/// The minimum number of reserved sectors, as used by all formatters.
const RESERVED: u64 = 32;
/// The minimum cluster count. FAT32 starts at 65525 clusters, but some firmware miscounts by a few,
/// so leave a margin.
const MIN_CLUSTERS: u64 = 65525 + 64;

/// The sizes of a volume's areas, in sectors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Geometry {
    pub(super) total: u32,
    pub(super) reserved: u16,
    /// Sectors per allocation table.
    pub(super) fat: u32,
    pub(super) per_cluster: u8,
    pub(super) clusters: u32,
}

impl Geometry {
    /// Uses the conventional cluster size for the volume, or the largest smaller size that yields
    /// enough clusters for FAT32.
    pub(super) fn new(size: ByteSize) -> Result<Self, FatError> {
        Self::growable(size, size)
    }

    /// Like [`Self::new`], with tables that are long enough for a volume of `max_size`.
    pub(super) fn growable(size: ByteSize, max_size: ByteSize) -> Result<Self, FatError> {
        let bytes = size.get();
        let max_sectors = max_size.max(size).get() / SECTOR;
        let customary: u8 = match bytes >> 30 {
            0..8 => 8,
            8..16 => 16,
            16..32 => 32,
            _ => 64,
        };
        std::iter::successors(Some(customary), |&spc| (spc > 1).then_some(spc / 2))
            .filter(|_| bytes.is_multiple_of(SECTOR))
            .find_map(|spc| Self::with_cluster_size(bytes / SECTOR, max_sectors, spc))
            .ok_or(FatError::Size(bytes))
    }

    fn with_cluster_size(total: u64, max_sectors: u64, per_cluster: u8) -> Option<Self> {
        let spc = u64::from(per_cluster);
        // Each cluster needs its own sectors plus 4 bytes in each table. Two table entries are
        // reserved.
        let area = max_sectors.checked_sub(RESERVED)?;
        let fat = (4 * (area + 2 * spc)).div_ceil(SECTOR * spc + 8);
        let data = (RESERVED + 2 * fat).next_multiple_of(ALIGN);
        let clusters = total.checked_sub(data)? / spc;
        (MIN_CLUSTERS..0x0FFF_FFF0)
            .contains(&clusters)
            .then_some(())?;
        Some(Self {
            total: u32::try_from(total).ok()?,
            reserved: u16::try_from(data - 2 * fat).ok()?,
            fat: u32::try_from(fat).ok()?,
            per_cluster,
            clusters: u32::try_from(clusters).ok()?,
        })
    }

    pub(super) const fn cluster_bytes(&self) -> u64 {
        self.per_cluster as u64 * SECTOR
    }

    /// Returns the byte offsets of the two allocation tables.
    pub(super) const fn table_offsets(&self) -> [u64; 2] {
        let first = self.reserved as u64 * SECTOR;
        [first, first + self.fat as u64 * SECTOR]
    }

    /// Returns the byte offset of a cluster. Cluster numbers start at 2.
    pub(super) const fn cluster_offset(&self, cluster: u32) -> u64 {
        let data = self.reserved as u64 + 2 * self.fat as u64;
        data * SECTOR + (cluster as u64 - 2) * self.cluster_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_size_yields_valid_fat32_geometry() {
        let mib = (33..600).chain([1024, 4096, 8191, 8192, 16384, 32768, 65536, 1 << 20]);
        for mib in mib {
            let geometry = Geometry::new(ByteSize::mib(mib)).unwrap();
            assert!(
                u64::from(geometry.clusters) >= MIN_CLUSTERS,
                "{mib} MiB: {geometry:?}"
            );
            let room = u64::from(geometry.fat) * SECTOR / 4;
            assert!(
                room >= u64::from(geometry.clusters) + 2,
                "{mib} MiB: {geometry:?}"
            );
            assert_eq!(geometry.cluster_offset(2) % (64 << 10), 0);
            let end = geometry.cluster_offset(geometry.clusters + 2);
            assert!(end <= u64::from(geometry.total) * SECTOR);
        }
    }

    #[test]
    fn cluster_size_grows_with_volume_size() {
        let per_cluster = |mib| Geometry::new(ByteSize::mib(mib)).unwrap().per_cluster;
        assert_eq!(
            [33, 64, 100, 256, 512, 4096].map(per_cluster),
            [1, 1, 2, 4, 8, 8]
        );
        assert_eq!([8192, 16384, 32768].map(per_cluster), [16, 32, 64]);
    }

    #[test]
    fn rejects_invalid_sizes() {
        for bytes in [0, 32 << 20, (64 << 20) + 1, 2 << 40] {
            assert_eq!(
                Geometry::new(ByteSize::bytes(bytes)),
                Err(FatError::Size(bytes))
            );
        }
    }
}
