//! Random-access byte sources, which let readers inspect a disk without loading all of it.

use crate::disk::DiskImage;
use imgbuild_base::{ByteSize, Digest, SparseHasher};
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

/// A random-access byte source, such as an in-memory disk, an image file or an SD card.
pub trait Source {
    /// Returns the total size.
    fn size(&self) -> ByteSize;

    /// Fills `buffer` with the bytes at offset `at`.
    ///
    /// # Errors
    /// Returns I/O errors from the medium, or [`io::ErrorKind::UnexpectedEof`] for a read past the
    /// end.
    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Returns the end of the hole at offset `at`, which reads as zeros. That is `at` if there is data, or
    /// if holes are not known.
    fn skip_hole(&self, at: u64) -> u64 {
        at
    }

    /// Reads `length` bytes at offset `at`.
    fn bytes(&self, at: u64, length: usize) -> io::Result<Vec<u8>> {
        check_bounds(self.size(), at, length)?;
        let mut bytes = vec![0; length];
        self.read_at(at, &mut bytes)?;
        Ok(bytes)
    }
}

/// Returns the SHA-256 of a source without reading its holes. `advance` is called with the number of bytes
/// completed.
pub fn hash_source(source: &impl Source, advance: impl Fn(u64)) -> io::Result<Digest> {
    const STEP: u64 = 1 << 20;
    let size = source.size().get();
    let mut hasher = SparseHasher::new();
    let mut at = 0;
    while at < size {
        let length = STEP.min(size - at);
        if source.skip_hole(at) >= at + length {
            hasher.zeros(length);
        } else {
            hasher.update(&source.bytes(at, usize::try_from(length).map_err(io::Error::other)?)?);
        }
        advance(length);
        at += length;
    }
    Ok(hasher.finish())
}

/// Checks that `length` bytes at `at` are in bounds. Call this before allocating a buffer.
pub(crate) fn check_bounds(size: ByteSize, at: u64, length: usize) -> io::Result<()> {
    match at.checked_add(length as u64) {
        Some(end) if end <= size.get() => Ok(()),
        _ => Err(io::Error::new(
            io::ErrorKind::UnexpectedEof,
            format!("expected {length} bytes at offset {at}, but it ends at {size}"),
        )),
    }
}

impl Source for [u8] {
    fn size(&self) -> ByteSize {
        ByteSize::bytes(self.len() as u64)
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        check_bounds(self.size(), at, buffer.len())?;
        let at = usize::try_from(at).map_err(io::Error::other)?;
        buffer.copy_from_slice(&self[at..at + buffer.len()]);
        Ok(())
    }
}

impl Source for DiskImage {
    fn skip_hole(&self, at: u64) -> u64 {
        let extents = self.extents();
        let next = extents.partition_point(|it| it.offset + it.bytes.len() as u64 <= at);
        extents
            .get(next)
            .map_or(self.size().get(), |it| it.offset)
            .max(at)
    }

    fn size(&self) -> ByteSize {
        Self::size(self)
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        let mut reader = self.reader();
        reader.seek(SeekFrom::Start(at))?;
        reader.read_exact(buffer)
    }
}

impl<S: Source + ?Sized> Source for &S {
    fn skip_hole(&self, at: u64) -> u64 {
        (**self).skip_hole(at)
    }

    fn size(&self) -> ByteSize {
        (**self).size()
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        (**self).read_at(at, buffer)
    }
}

/// An open file or device. The file system reports its holes.
#[derive(Debug)]
pub struct FileSource {
    file: std::fs::File,
    size: ByteSize,
}

impl FileSource {
    pub fn new(mut file: std::fs::File) -> io::Result<Self> {
        // Unlike metadata, seeking to the end also gives the size of a device.
        let size = ByteSize::bytes(file.seek(SeekFrom::End(0))?);
        Ok(Self { file, size })
    }

    /// Returns the SHA-256 of a file that has just been written.
    pub fn hash(file: &fs_err::File) -> io::Result<Digest> {
        hash_source(&Self::new(file.try_clone()?.into())?, |_| {})
    }
}

impl Source for FileSource {
    fn skip_hole(&self, at: u64) -> u64 {
        match rustix::fs::seek(&self.file, rustix::fs::SeekFrom::Data(at)) {
            Ok(data) => data,
            // No data follows.
            Err(rustix::io::Errno::NXIO) => self.size.get().max(at),
            // Devices and some file systems do not report holes.
            Err(_) => at,
        }
    }

    fn size(&self) -> ByteSize {
        self.size
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(buffer, at)
    }
}

/// A subrange of a source, such as a partition of a disk.
#[derive(Clone, Copy, Debug)]
pub struct SourceRange<S> {
    whole: S,
    start: u64,
    size: ByteSize,
}

impl<S: Source> SourceRange<S> {
    /// Creates a view of `range` within `whole`.
    ///
    /// # Errors
    /// Returns [`io::ErrorKind::UnexpectedEof`] if the range extends past the end of the source.
    pub fn new(whole: S, range: Range<u64>) -> io::Result<Self> {
        let size = ByteSize::bytes(range.end.saturating_sub(range.start));
        if range.end > whole.size().get() {
            let text = format!(
                "the range from {} to {} exceeds the size of {}",
                range.start,
                range.end,
                whole.size()
            );
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
        }
        let start = range.start;
        Ok(Self { whole, start, size })
    }
}

impl<S: Source> Source for SourceRange<S> {
    fn size(&self) -> ByteSize {
        self.size
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        check_bounds(self.size, at, buffer.len())?;
        self.whole.read_at(self.start + at, buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Extent;

    #[test]
    fn source_range_rejects_out_of_bounds_reads() {
        let bytes: &[u8] = b"0123456789";
        let part = SourceRange::new(bytes, 2..6).unwrap();
        assert_eq!(part.size(), ByteSize::bytes(4));
        assert_eq!(part.bytes(1, 3).unwrap(), b"345");
        for (at, length) in [(1, 4), (5, 0), (u64::MAX, 2)] {
            let error = part.bytes(at, length).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof, "{at} {length}");
        }
        assert!(SourceRange::new(bytes, 2..11).is_err());
    }

    #[test]
    fn disk_image_implements_source() {
        let disk = DiskImage::new(ByteSize::bytes(8), [Extent::new(3, "ab")]).unwrap();
        assert_eq!(Source::size(&disk), ByteSize::bytes(8));
        assert_eq!(disk.bytes(2, 4).unwrap(), b"\0ab\0");
        assert!(disk.bytes(7, 2).is_err());
    }
}
