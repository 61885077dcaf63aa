//! A compact encoding of whole disks as fuzz inputs.
//!
//! The smallest disk that imgbuild reads is 33 MiB, nearly all zeros. An input starts with the
//! sector count (32 bits, little-endian), followed by records of a sector number in the same format
//! and that sector's 512 bytes. A truncated last record is padded with zeros, and sectors without a
//! record are zero.

use imgbuild_base::ByteSize;
use imgbuild_formats::source::Source;
use std::collections::BTreeMap;
use std::io;

/// Sector size in bytes.
pub const SECTOR: usize = 512;
const NUMBER: usize = 4;

/// A disk that stores only its nonzero sectors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SparseDisk {
    sectors: u32,
    written: BTreeMap<u32, [u8; SECTOR]>,
}

impl SparseDisk {
    /// Decodes an input, dropping sectors past the end of the disk.
    pub fn decode(input: &[u8]) -> Self {
        let (sectors, records) = number(input);
        let mut written = BTreeMap::new();
        for record in records.chunks(NUMBER + SECTOR) {
            let (at, bytes) = number(record);
            let mut sector = [0; SECTOR];
            sector[..bytes.len()].copy_from_slice(bytes);
            if at < sectors {
                written.insert(at, sector);
            }
        }
        Self { sectors, written }
    }

    /// Encodes a disk as a fuzz input.
    ///
    /// # Errors
    /// Fails if the disk cannot be read or has more than 2³² sectors.
    pub fn encode(disk: &(impl Source + ?Sized)) -> io::Result<Vec<u8>> {
        let sectors = disk.size().get() / SECTOR as u64;
        let sectors = u32::try_from(sectors).map_err(io::Error::other)?;
        let mut input = sectors.to_le_bytes().to_vec();
        for at in 0..sectors {
            let bytes = disk.bytes(u64::from(at) * SECTOR as u64, SECTOR)?;
            if bytes.iter().any(|byte| *byte != 0) {
                input.extend(at.to_le_bytes());
                input.extend(bytes);
            }
        }
        Ok(input)
    }

    /// Returns the number of sectors.
    pub const fn sectors(&self) -> u32 {
        self.sectors
    }

    /// Returns a sector if it is stored.
    pub fn sector_mut(&mut self, at: u32) -> Option<&mut [u8; SECTOR]> {
        self.written.get_mut(&at)
    }
}

/// Splits a little-endian `u32` off the start of `bytes`.
fn number(bytes: &[u8]) -> (u32, &[u8]) {
    match bytes.split_first_chunk::<NUMBER>() {
        Some((number, rest)) => (u32::from_le_bytes(*number), rest),
        None => (0, &[]),
    }
}

impl Source for SparseDisk {
    fn size(&self) -> ByteSize {
        ByteSize::bytes(u64::from(self.sectors) * SECTOR as u64)
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        let end = at.checked_add(buffer.len() as u64);
        if end.is_none_or(|end| end > self.size().get()) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        buffer.fill(0);
        let sector = SECTOR as u64;
        let first = u32::try_from(at / sector).unwrap_or(u32::MAX);
        for (number, bytes) in self.written.range(first..) {
            let start = u64::from(*number) * sector;
            let Some(room) = (at + buffer.len() as u64).checked_sub(start) else {
                break;
            };
            // Offsets into the sector and into the buffer. One of the two is always 0.
            let skipped = usize::try_from(at.saturating_sub(start)).unwrap_or(SECTOR);
            let place = usize::try_from(start.saturating_sub(at)).unwrap_or(usize::MAX);
            let room = usize::try_from(room).unwrap_or(usize::MAX).min(SECTOR);
            if let Some(bytes) = bytes.get(skipped..room)
                && let Some(target) = buffer.get_mut(place..place + bytes.len())
            {
                target.copy_from_slice(bytes);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_round_trips() {
        let mut disk = vec![0; 8 * SECTOR];
        disk[3 * SECTOR - 2..3 * SECTOR + 2].copy_from_slice(b"abcd");
        disk[7 * SECTOR + 511] = 1;
        let sparse = SparseDisk::decode(&SparseDisk::encode(&disk[..]).unwrap());
        assert_eq!(sparse.written.len(), 3);
        for (at, len) in [(0, 8 * SECTOR), (1535, 2), (1534, 4), (4095, 1), (3000, 1)] {
            let found = sparse.bytes(at as u64, len).unwrap();
            assert_eq!(found, disk[at..at + len], "{len} bytes at {at}");
        }
        assert!(sparse.bytes(4096, 1).is_err());
    }
}
