//! Google Compute Engine images, which are gzip-compressed tar archives containing the disk as
//! `disk.raw`.
//!
//! Compute Engine requires exactly that one member, in the old GNU tar format, with a disk size
//! that is a whole number of GiB. Runs of zeros are omitted, as with `tar --sparse`. The header
//! lists up to four data regions, and each extension block lists up to 21 more.
//!
//! A GPT disk should have a size that needs no rounding, because its backup table must be at the
//! end.
//!
//! Sources: Google's "Manually import virtual disks" and "Image management best practices"; GNU tar's manual,
//! "Basic Tar Format" (`struct sparse`, `struct oldgnu_header`).

use crate::disk::{DiskImage, pad_with_zeros};
use flate2::{Compression, GzBuilder};
use imgbuild_base::{ByteSize, Epoch};
use std::io::{self, Write};
use std::num::NonZeroU32;
use std::ops::Range;
use tar::{EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

const GIB: u64 = 1 << 30;
/// The tar block size in bytes.
const BLOCK: usize = 512;
/// The granularity at which zeros are omitted.
const PIECE: NonZeroU32 = NonZeroU32::new(64 << 10).expect("64 KiB are not zero");
/// The member name that Compute Engine requires.
const NAME: &str = "disk.raw";

/// Rounds a disk size up to a whole number of GiB, with a minimum of one.
pub fn rounded(size: ByteSize) -> ByteSize {
    let gib = size.get().div_ceil(GIB).max(1);
    ByteSize::bytes(gib.saturating_mul(GIB))
}

/// Writes `image` as an archive, using `made` as the modification time.
pub fn write(image: &DiskImage, made: Epoch, out: &mut impl Write) -> io::Result<()> {
    // Layers and kernels are already compressed, so a higher level gains little.
    let mut gzip = GzBuilder::new().write(out, Compression::fast());
    let size = rounded(image.size()).get();
    let piece = u64::from(PIECE.get());
    let parts: Vec<Range<u64>> = image
        .mapped_blocks(PIECE)
        .into_iter()
        .map(|part| part.start * piece..(part.end * piece).min(size))
        .collect();
    gzip.write_all(&encode_sparse_headers(&parts, size, made)?)?;
    let mut buffer = Vec::new();
    for part in &parts {
        let mut at = part.start;
        while at < part.end {
            let end = part.end.min(at + piece);
            image.window(at..end).read_into(&mut buffer);
            // Pad with zeros, since the disk may be smaller than the rounded size.
            pad_with_zeros(&mut buffer, end - at);
            gzip.write_all(&buffer)?;
            at = end;
        }
    }
    // Two zero blocks terminate the archive.
    gzip.write_all(&[0; 2 * BLOCK])?;
    gzip.finish()?;
    Ok(())
}

/// Builds the header and extension blocks for a sparse file of `size` bytes with data in `parts`.
fn encode_sparse_headers(parts: &[Range<u64>], size: u64, made: Epoch) -> io::Result<Vec<u8>> {
    // A final empty part marks the end of the file.
    let mut parts = parts.to_vec();
    parts.push(size..size);
    let mut header = Header::new_gnu();
    header.set_path(NAME)?;
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(made.seconds());
    header.set_entry_type(EntryType::GNUSparse);
    header.set_size(parts.iter().map(|part| part.end - part.start).sum());
    let gnu = header.as_gnu_mut().ok_or(io::ErrorKind::Unsupported)?;
    gnu.realsize = encode_number(size);
    let mut left = fill_sparse_map(&mut gnu.sparse, &parts);
    gnu.isextended = [u8::from(!left.is_empty())];
    header.set_cksum();
    let mut bytes = header.as_bytes().to_vec();
    while !left.is_empty() {
        let mut block = GnuExtSparseHeader::new();
        left = fill_sparse_map(&mut block.sparse, left);
        block.isextended = [u8::from(!left.is_empty())];
        bytes.extend(block.as_bytes());
    }
    Ok(bytes)
}

/// Stores as many parts as fit in `places` and returns the rest.
fn fill_sparse_map<'a>(
    places: &mut [GnuSparseHeader],
    parts: &'a [Range<u64>],
) -> &'a [Range<u64>] {
    for (place, part) in places.iter_mut().zip(parts) {
        place.offset = encode_number(part.start);
        place.numbytes = encode_number(part.end - part.start);
    }
    parts.get(places.len()..).unwrap_or_default()
}

/// Encodes a tar numeric field. Values below 8 GiB use octal, and larger ones use binary with the
/// high bit set.
fn encode_number(value: u64) -> [u8; 12] {
    let mut field = [0; 12];
    if value < 1 << 33 {
        for (at, digit) in format!("{value:011o}").bytes().enumerate() {
            field[at] = digit;
        }
    } else {
        field[0] = 0x80;
        field[4..].copy_from_slice(&value.to_be_bytes());
    }
    field
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Extent;
    use std::process::Command;

    #[test]
    fn tar_unpacks_the_disk() {
        // Use more parts than fit in the header and one extension block.
        let extents = (0..30).map(|at| Extent::new(at * 300_000, format!("part {at}")));
        let end = Extent::new((9 << 30) - 3, "end");
        let size = ByteSize::bytes(9 << 30);
        for (extents, size) in [
            (extents.clone().collect::<Vec<_>>(), ByteSize::mib(10)),
            (extents.chain([end]).collect(), size),
        ] {
            let image = DiskImage::new(size, extents).unwrap();
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("image.tar.gz");
            let mut file = fs_err::File::create(&path).unwrap();
            write(&image, Epoch::from_u32(1_700_000_000), &mut file).unwrap();
            let mut tar = Command::new("tar");
            tar.arg("-C").arg(dir.path()).arg("-xzf").arg(&path);
            assert!(tar.status().unwrap().success());
            let unpacked = fs_err::File::open(dir.path().join(NAME)).unwrap();
            assert_eq!(unpacked.metadata().unwrap().len(), rounded(size).get());
            for extent in image.extents() {
                use std::os::unix::fs::FileExt;
                let mut found = vec![0; extent.bytes.len()];
                unpacked
                    .file()
                    .read_exact_at(&mut found, extent.offset)
                    .unwrap();
                assert_eq!(found, extent.bytes);
            }
        }
    }

    #[test]
    fn sizes_round_up_to_whole_gib() {
        assert_eq!(rounded(ByteSize::bytes(0)), ByteSize::bytes(GIB));
        assert_eq!(rounded(ByteSize::bytes(GIB)), ByteSize::bytes(GIB));
        assert_eq!(rounded(ByteSize::bytes(GIB + 1)), ByteSize::bytes(2 * GIB));
    }
}
