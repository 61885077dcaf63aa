//! Sources to flash from: an in-memory disk or an image file.

use crate::medium::{self, Medium};
use imgbuild_base::{AnyError, ByteSize, with_causes};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::fat;
use imgbuild_formats::partitions::Partitions;
use imgbuild_formats::source::{Source, SourceRange};
use std::io::{self, BufReader, Read};
use std::num::NonZeroU32;
use std::ops::Range;
use std::path::{Path, PathBuf};

/// Size and alignment of a single write, in bytes.
pub const PIECE: u64 = 1 << 20;
/// Write granularity in bytes. Flash storage has no smaller blocks.
const BLOCK: NonZeroU32 = NonZeroU32::new(4096).expect("4096 is not zero");

/// Disk content that can be traversed repeatedly.
pub trait DiskContent {
    fn size(&self) -> ByteSize;

    /// Returns the number of bytes that [`DiskContent::walk`] visits.
    fn total(&self) -> u64;

    /// Whether pieces of zeros should become holes, if the target supports them.
    fn is_sparse(&self) -> bool {
        false
    }

    /// Visits all data to be written, in ascending order. No piece crosses a multiple of [`PIECE`].
    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()>;
}

impl DiskContent for DiskImage {
    fn size(&self) -> ByteSize {
        Self::size(self)
    }

    fn total(&self) -> u64 {
        let block = u64::from(BLOCK.get());
        self.mapped_blocks(BLOCK)
            .into_iter()
            .map(|range| (range.end - range.start) * block)
            .sum()
    }

    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()> {
        let block = u64::from(BLOCK.get());
        let mut bytes = Vec::new();
        for range in self.mapped_blocks(BLOCK) {
            let (mut at, end) = (range.start * block, range.end * block);
            while at < end {
                let next = end.min((at / PIECE + 1) * PIECE);
                self.window(at..next).read_into(&mut bytes);
                each(at, &bytes)?;
                at = next;
            }
        }
        Ok(())
    }
}

/// A raw or compressed image file.
#[derive(Debug)]
pub struct ImageFile {
    path: PathBuf,
    size: ByteSize,
    /// `None` if it cannot be unpacked to a temporary file. Every walk then decompresses it again.
    unpacked: Option<Medium>,
    /// The whole pieces of the boot partition's free space, which need not be written.
    unused: Vec<Range<u64>>,
}

impl ImageFile {
    /// Opens an image and reads it once, to detect corruption before any card is touched. Rejects
    /// an image that decompresses to more than `most`, the largest size that can be written.
    pub fn open(path: &Path, most: ByteSize) -> Result<Self, AnyError> {
        let (_, codec) = medium::open_image(path)?;
        let unpacked = Medium::open(path, most).ok();
        let mut file = Self {
            path: path.to_owned(),
            size: unpacked.as_ref().map_or_default(Medium::size),
            unused: unpacked.as_ref().and_then(find_unused).unwrap_or_default(),
            unpacked,
        };
        let mut end = 0;
        let walked = file.walk(&mut |at, bytes| {
            end = at + bytes.len() as u64;
            if codec.is_some() && end > most.get() {
                Err(io::ErrorKind::FileTooLarge.into())
            } else {
                Ok(())
            }
        });
        if codec.is_some() && end > most.get() {
            return Err(medium::too_large_error(path, "a disk", most));
        }
        walked.map_err(|source| medium::read_error(path, source))?;
        file.size = file.size.max(ByteSize::bytes(end));
        Ok(file)
    }

    pub(super) const fn unpacked(&self) -> Option<&Medium> {
        self.unpacked.as_ref()
    }

    fn walk_unpacked(
        &self,
        disk: &Medium,
        each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let size = self.size.get();
        for at in (0..size.div_ceil(PIECE)).map(|number| number * PIECE) {
            if !self.unused.iter().any(|range| range.contains(&at)) {
                let length = usize::try_from(PIECE.min(size - at)).map_err(io::Error::other)?;
                each(at, &disk.bytes(at, length)?)?;
            }
        }
        Ok(())
    }
}

/// Returns the free pieces of the boot partition, or `None` if the image is not one of imgbuild's.
fn find_unused(disk: &Medium) -> Option<Vec<Range<u64>>> {
    let boot = Partitions::primary(disk)
        .ok()?
        .ranges()
        .into_iter()
        .next()?;
    let volume = SourceRange::new(disk, boot.clone()).ok()?;
    fat::info(&volume).ok().filter(|it| it.label == "BOOT")?;
    let free = fat::list_free_ranges(&volume).ok()?.into_iter();
    let pieces = free.map(|free| {
        (boot.start + free.start).next_multiple_of(PIECE)..(boot.start + free.end) / PIECE * PIECE
    });
    Some(pieces.filter(|range| !range.is_empty()).collect())
}

impl DiskContent for ImageFile {
    fn size(&self) -> ByteSize {
        self.size
    }

    fn total(&self) -> u64 {
        let unused = self.unused.iter().map(|range| range.end - range.start);
        self.size.get() - unused.sum::<u64>()
    }

    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()> {
        if let Some(disk) = &self.unpacked {
            return self.walk_unpacked(disk, each);
        }
        let (file, codec) = medium::open_image(&self.path)
            .map_err(|error| io::Error::other(with_causes(&*error)))?;
        let mut disk: Box<dyn Read> = match codec {
            None => Box::new(file),
            Some(codec) => codec.decoder(BufReader::new(file))?,
        };
        let mut at = 0;
        let mut bytes = Vec::new();
        loop {
            bytes.clear();
            disk.by_ref().take(PIECE).read_to_end(&mut bytes)?;
            if bytes.is_empty() {
                return Ok(());
            }
            each(at, &bytes)?;
            at += bytes.len() as u64;
        }
    }
}

/// The first piece of a disk, which contains the partition table.
#[derive(Clone, Debug)]
pub struct DiskHead {
    /// The data, with holes filled with zeros.
    pub bytes: Vec<u8>,
    size: ByteSize,
}

impl DiskHead {
    /// Reads the first piece of a disk, filling holes with zeros.
    pub fn of(content: &dyn DiskContent) -> io::Result<Self> {
        Ok(Self {
            bytes: read_piece(content, 0)?,
            size: content.size(),
        })
    }

    /// Reads the first piece of a partition that starts at a multiple of [`PIECE`].
    pub(super) fn read_partition(
        content: &dyn DiskContent,
        range: &Range<u64>,
    ) -> io::Result<Self> {
        Ok(Self {
            bytes: read_piece(content, range.start)?,
            size: ByteSize::bytes(range.end - range.start),
        })
    }
}

/// Reads the piece at `start`, a multiple of [`PIECE`], filling holes with zeros.
pub(crate) fn read_piece(content: &dyn DiskContent, start: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(PIECE).map_err(io::Error::other)?];
    let mut done = false;
    let walked = content.walk(&mut |at, piece| {
        if at >= start + PIECE {
            done = true;
            // Stop the walk to avoid decompressing the rest.
            return Err(io::ErrorKind::Interrupted.into());
        }
        if let Some(at) = at.checked_sub(start) {
            let at = usize::try_from(at).map_err(io::Error::other)?;
            bytes[at..at + piece.len()].copy_from_slice(piece);
        }
        Ok(())
    });
    if !done {
        walked?;
    }
    Ok(bytes)
}

impl Source for DiskHead {
    fn size(&self) -> ByteSize {
        self.size
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.bytes[..].read_at(at, buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_formats::compress::{self, Codec};
    use imgbuild_formats::disk::Extent;

    fn flat(content: &dyn DiskContent) -> Vec<u8> {
        let mut bytes = vec![0; usize::try_from(content.size().get()).unwrap()];
        content
            .walk(&mut |at, piece| {
                assert!(at % PIECE + piece.len() as u64 <= PIECE, "{at}");
                let at = usize::try_from(at).unwrap();
                bytes[at..at + piece.len()].copy_from_slice(piece);
                Ok(())
            })
            .unwrap();
        bytes
    }

    #[test]
    fn in_memory_disk_and_image_files_yield_the_same_content() {
        let extents = [
            Extent::new(510, vec![0x55, 0xAA]),
            Extent::new((1 << 20) - 5, vec![7; 100]),
            Extent::new(3 << 20, vec![9; (1 << 20) + 512]),
        ];
        let disk = DiskImage::new(ByteSize::bytes((5 << 20) + 512), extents).unwrap();
        let whole = flat(&disk);
        assert!(DiskContent::total(&disk) < 2 << 20);
        let head = DiskHead::of(&disk).unwrap();
        assert_eq!(head.bytes[..], whole[..1 << 20]);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.img");
        fs_err::write(&path, &whole).unwrap();
        let file = ImageFile::open(&path, disk.size()).unwrap();
        assert_eq!(flat(&file), whole);
        for codec in [Codec::Zstd, Codec::Xz] {
            let mut packed = [Vec::new()];
            compress::write(codec, &[&disk], &mut packed, |_| {}).unwrap();
            fs_err::write(&path, &packed[0]).unwrap();
            let file = ImageFile::open(&path, disk.size()).unwrap();
            assert_eq!(flat(&file), whole);
            assert_eq!(DiskHead::of(&file).unwrap().bytes, head.bytes);
            fs_err::write(&path, &packed[0][..packed[0].len() - 9]).unwrap();
            assert!(ImageFile::open(&path, disk.size()).is_err());
        }
    }
}
