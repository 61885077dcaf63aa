//! Reads a qcow2 image at random, with the cluster size and the features that we write.

use super::layout::{
    CLUSTER, CLUSTER_BITS, CLUSTER_BYTES, COMPRESSED, L2_ENTRIES, MAGIC, SECTOR, VERSION, ZERO,
};
use crate::FileName;
use crate::source::{Source, check_bounds};
use flate2::read::DeflateDecoder;
use imgbuild_base::ByteSize;
use std::io::{self, Read as _};
use std::sync::{Mutex, PoisonError};

/// The bits of a table entry that hold the offset of a cluster.
const OFFSET_MASK: u64 = 0x00FF_FFFF_FFFF_FE00;
/// The number of bits that hold the offset of a compressed cluster.
const COMPRESSED_OFFSET_BITS: u32 = 62 - (CLUSTER_BITS - 8);
/// The only incompatible feature that does not concern a reader: the refcounts may be outdated.
const DIRTY: u64 = 1;
/// The specification's limit for the name of a backing file, in bytes.
const MAX_NAME_LEN: usize = 1023;

/// Whether a file that starts with these bytes is a qcow2 image.
pub fn is_qcow2(head: &[u8]) -> bool {
    head.starts_with(&MAGIC)
}

/// The disk in a qcow2 file.
#[derive(Debug)]
pub struct Qcow2Reader<S> {
    file: S,
    size: ByteSize,
    l1_offset: u64,
    l1_entries: u64,
    backing: Option<Box<Self>>,
    /// The cluster that was read last, with its index. File systems are read in much smaller pieces.
    last: Mutex<Option<(u64, Vec<u8>)>>,
}

impl<S: Source> Qcow2Reader<S> {
    /// Reads the header. `open_backing` opens a file in the image's directory.
    pub fn new(file: S, open_backing: impl FnOnce(&FileName) -> io::Result<S>) -> io::Result<Self> {
        let (mut image, name) = Self::read_header(file)?;
        if let Some(name) = name {
            let (backing, None) = Self::read_header(open_backing(&name)?)? else {
                return Err(invalid("its backing file has a backing file too"));
            };
            image.backing = Some(Box::new(backing));
        }
        Ok(image)
    }

    fn read_header(file: S) -> io::Result<(Self, Option<FileName>)> {
        let field = |at, length| read_number(&file, at, length);
        let is_supported = is_qcow2(&file.bytes(0, MAGIC.len())?)
            && field(4, 4)? == u64::from(VERSION)
            && field(20, 4)? == u64::from(CLUSTER_BITS)
            && field(32, 4)? == 0 // encryption
            && field(72, 8)? & !DIRTY == 0;
        if !is_supported {
            return Err(invalid(
                "it uses features of qcow2 that imgbuild does not write",
            ));
        }
        let name = match (field(8, 8)?, usize::try_from(field(16, 4)?)) {
            (0, _) => None,
            (at, Ok(length @ ..=MAX_NAME_LEN)) => {
                let name = String::from_utf8_lossy(&file.bytes(at, length)?).parse();
                Some(name.map_err(|_| invalid("its backing file is not in its own directory"))?)
            }
            _ => return Err(invalid("the name of its backing file is too long")),
        };
        let image = Self {
            size: ByteSize::bytes(field(24, 8)?),
            l1_entries: field(36, 4)?,
            l1_offset: field(40, 8)? & OFFSET_MASK,
            backing: None,
            last: Mutex::default(),
            file,
        };
        Ok((image, name))
    }

    /// Returns a cluster's L2 entry, or 0 if the file does not have that cluster.
    fn find_entry(&self, index: u64) -> io::Result<u64> {
        if index / L2_ENTRIES >= self.l1_entries {
            return Ok(0);
        }
        let l1_entry = read_number(&self.file, self.l1_offset + index / L2_ENTRIES * 8, 8)?;
        match l1_entry & OFFSET_MASK {
            0 => Ok(0),
            table => read_number(&self.file, table + index % L2_ENTRIES * 8, 8),
        }
    }

    fn read_cluster(&self, index: u64) -> io::Result<Vec<u8>> {
        let entry = self.find_entry(index)?;
        if entry & COMPRESSED != 0 {
            return self.inflate_cluster(entry);
        }
        match (entry & ZERO, entry & OFFSET_MASK, &self.backing) {
            (0, 0, Some(backing)) => backing.read_cluster(index),
            (0, offset @ 1.., _) => self.file.bytes(offset, CLUSTER),
            _ => Ok(vec![0; CLUSTER]),
        }
    }

    fn inflate_cluster(&self, entry: u64) -> io::Result<Vec<u8>> {
        let offset = entry & ((1 << COMPRESSED_OFFSET_BITS) - 1);
        let sectors = ((entry & (COMPRESSED - 1)) >> COMPRESSED_OFFSET_BITS) + 1;
        let end = ((offset / SECTOR + sectors) * SECTOR).min(self.file.size().get());
        let length = usize::try_from(end.saturating_sub(offset)).map_err(io::Error::other)?;
        let mut cluster = vec![0; CLUSTER];
        DeflateDecoder::new(&self.file.bytes(offset, length)?[..]).read_exact(&mut cluster)?;
        Ok(cluster)
    }
}

impl<S: Source> Source for Qcow2Reader<S> {
    fn size(&self) -> ByteSize {
        self.size
    }

    fn read_at(&self, mut at: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        check_bounds(self.size, at, buffer.len())?;
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        while !buffer.is_empty() {
            let index = at / CLUSTER_BYTES;
            let cluster = match last.take() {
                Some((known, cluster)) if known == index => cluster,
                _ => self.read_cluster(index)?,
            };
            let start = usize::try_from(at % CLUSTER_BYTES).map_err(io::Error::other)?;
            let (piece, rest) = buffer.split_at_mut(buffer.len().min(CLUSTER - start));
            piece.copy_from_slice(&cluster[start..start + piece.len()]);
            at += piece.len() as u64;
            buffer = rest;
            *last = Some((index, cluster));
        }
        Ok(())
    }
}

/// Reads a big-endian number of `length` bytes.
fn read_number(file: &impl Source, at: u64, length: usize) -> io::Result<u64> {
    let bytes = file.bytes(at, length)?.into_iter();
    Ok(bytes.fold(0, |number, byte| number << 8 | u64::from(byte)))
}

fn invalid(why: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{DiskImage, Extent};
    use crate::qcow2::{write, write_thin};
    use proptest::prelude::*;
    use std::io::Cursor;

    const SIZE: usize = 5 * CLUSTER + 512;

    /// A disk with a cluster that is stored as it is, and others that are compressed.
    fn disk(at: u64, byte: u8) -> DiskImage {
        let noise = (0_u32..2048).map(|number| imgbuild_base::Digest::of(&number.to_le_bytes()));
        let noise: Vec<u8> = noise.flat_map(|digest| *digest.as_bytes()).collect();
        let extents = [
            Extent::new(at, vec![byte; 70_000]),
            Extent::new(4 * CLUSTER_BYTES, noise),
        ];
        DiskImage::new(ByteSize::bytes(SIZE as u64), extents).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn reads_what_was_written(at in 0..190_000_u64, byte: u8, flip in 0..112_usize) {
            let (base, image) = (disk(100, 7), disk(at, byte));
            let (mut shared, mut thin) = (Cursor::new(Vec::new()), Cursor::new(Vec::new()));
            write(&base, &mut shared).unwrap();
            write_thin(&base, &"base".parse().unwrap(), &image, &mut thin).unwrap();
            let (shared, mut thin) = (shared.into_inner(), thin.into_inner());
            let read = |file: &[u8]| Qcow2Reader::new(file, |_| Ok(&shared[..]))?.bytes(1, SIZE - 1);
            prop_assert!(read(&shared).unwrap() == base.bytes(1, SIZE - 1).unwrap());
            prop_assert!(read(&thin).unwrap() == image.bytes(1, SIZE - 1).unwrap());
            // A damaged header may give an error, but no panic.
            thin[flip] ^= byte;
            let _ = read(&thin);
        }
    }
}
