//! Locating and reading file contents on a volume.

use crate::source::Source;
use imgbuild_base::ByteSize;
use std::io;
use std::ops::Range;

/// The byte ranges of a volume that hold a file's contents, in file order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stretches(pub(super) Vec<Range<u64>>);

impl Stretches {
    /// Returns the file size.
    pub fn size(&self) -> ByteSize {
        ByteSize::bytes(self.0.iter().map(|part| part.end - part.start).sum())
    }

    /// Returns a reader for the file. `volume` must be the volume that it was listed from.
    pub fn reader<S: Source>(&self, volume: S) -> impl io::Read {
        FileReader {
            volume,
            left: self.0.clone().into(),
        }
    }

    /// Returns a random-access source for the file. `volume` must be the volume that it was listed
    /// from.
    pub fn source<'a, S: Source + 'a>(&'a self, volume: S) -> impl Source + 'a {
        let ends = self.0.iter().scan(0, |end, part| {
            *end += part.end - part.start;
            Some(*end)
        });
        FileSource {
            ends: ends.collect(),
            parts: &self.0,
            volume,
        }
    }

    /// Truncates to `size` bytes. Returns `false` if the ranges are shorter than that.
    pub(super) fn truncate(&mut self, size: u64) -> bool {
        let mut left = size;
        for part in &mut self.0 {
            part.end = part.end.min(part.start + left);
            left -= part.end - part.start;
        }
        self.0.retain(|part| !part.is_empty());
        left == 0
    }
}

struct FileSource<'a, S> {
    volume: S,
    parts: &'a [Range<u64>],
    /// The file offset at which each part ends.
    ends: Vec<u64>,
}

impl<S: Source> Source for FileSource<'_, S> {
    fn size(&self) -> ByteSize {
        ByteSize::bytes(self.ends.last().copied().unwrap_or(0))
    }

    fn read_at(&self, mut at: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        while !buffer.is_empty() {
            let number = self.ends.partition_point(|&end| end <= at);
            let (Some(part), Some(end)) = (self.parts.get(number), self.ends.get(number)) else {
                return Err(io::ErrorKind::UnexpectedEof.into());
            };
            let left = end - at;
            let here = usize::try_from(left).unwrap_or(usize::MAX);
            let (now, later) = buffer.split_at_mut(here.min(buffer.len()));
            self.volume.read_at(part.end - left, now)?;
            at += now.len() as u64;
            buffer = later;
        }
        Ok(())
    }
}

struct FileReader<S> {
    volume: S,
    left: std::collections::VecDeque<Range<u64>>,
}

impl<S: Source> io::Read for FileReader<S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(part) = self.left.front_mut() else {
            return Ok(0);
        };
        let here = usize::try_from(part.end - part.start).unwrap_or(usize::MAX);
        let count = here.min(buffer.len());
        self.volume.read_at(part.start, &mut buffer[..count])?;
        part.start += count as u64;
        if part.is_empty() {
            self.left.pop_front();
        }
        Ok(count)
    }
}
