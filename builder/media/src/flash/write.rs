//! Writes a card in an order that ensures a partially written card never looks complete.
//!
//! 1. Zero the MiB required for booting: the first of the card or, when keeping the node's data,
//!    the first of the boot partition.
//! 2. Stale data is cleared: the old backup partition table at the end and any old `/var`, or the
//!    whole medium for an encrypted node.
//! 3. Write everything except that MiB, plus capacity marks from the end of the image to the end of
//!    the medium.
//! 4. Read everything back from the medium and compare it, then erase the marks.
//! 5. Write and verify that MiB.
//!
//! Each step reaches the medium before the next one begins.

use super::capacity;
use super::content::{DiskContent, PIECE};
use super::preparation::WritePreparation;
use super::target::WriteTarget;
use imgbuild_base::event::Unit;
use imgbuild_base::{ByteSize, Events, is_full};
use imgbuild_formats::disk::is_zero;
use std::io;

/// Maximum number of unsynced bytes, so that progress reflects the medium rather than the page
/// cache.
const MAX_UNSYNCED_BYTES: u64 = 32 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum CardWriteError {
    #[error("it is too small: its size is {has}, but the image needs {needed}")]
    TooSmall { has: ByteSize, needed: ByteSize },
    #[error("the image cannot be read")]
    Content(#[source] io::Error),
    #[error("writing at offset {at} failed")]
    Write {
        /// Offset in bytes.
        at: u64,
        source: io::Error,
    },
    #[error("the data up to offset {at} did not reach the medium")]
    Settle {
        /// Offset in bytes.
        at: u64,
        source: io::Error,
    },
    #[error("verifying at offset {at} failed")]
    Read {
        /// Offset in bytes.
        at: u64,
        source: io::Error,
    },
    #[error("at offset {at}, it returned different data than was written")]
    Differs {
        /// Offset in bytes.
        at: u64,
    },
    /// The medium is smaller than it claims: two offsets map to the same location.
    #[error(
        "at offset {at}, it returned the data written at offset {written_at}: its real capacity is \
         at most {has}, less than it reports"
    )]
    Wraps {
        at: u64,
        written_at: u64,
        /// Upper bound on the real capacity.
        has: ByteSize,
    },
    /// The medium is smaller than it claims: data written at this offset is lost.
    #[error("at offset {at}, it did not store the data: its real capacity is less than it reports")]
    Loses {
        /// Offset in bytes.
        at: u64,
    },
}

impl CardWriteError {
    /// Whether the file system containing the target file ran out of space.
    pub(super) fn is_full(&self) -> bool {
        match self {
            Self::Write { source, .. } | Self::Settle { source, .. } => is_full(source),
            _ => false,
        }
    }
}

/// Writes and verifies a disk. Returns the number of bytes written.
pub(crate) fn write(
    target: &mut dyn WriteTarget,
    content: &dyn DiskContent,
    preparation: &WritePreparation,
    events: &Events,
) -> Result<u64, CardWriteError> {
    let needed = content.size();
    if target.size() < needed.get() {
        let has = ByteSize::bytes(target.size());
        return Err(CardWriteError::TooSmall { has, needed });
    }
    let mut run = FlashRun {
        target,
        content,
        preparation,
        buffer: Vec::new(),
    };
    run.clear_old_disk()?;
    run.erase_old_data(events)?;
    let written = run.write_body(events)?;
    let marks = run.write_marks()?;
    run.flush(needed.get())?;
    run.verify_written(events)?;
    run.clear_marks(&marks)?;
    run.write_last_piece()?;
    Ok(written)
}

struct FlashRun<'a> {
    target: &'a mut dyn WriteTarget,
    content: &'a dyn DiskContent,
    preparation: &'a WritePreparation,
    /// Data from the most recent verification read.
    buffer: Vec<u8>,
}

/// Visits every piece except the one at `last`. Stops at the first error from the content or the
/// medium.
fn for_each_piece(
    content: &dyn DiskContent,
    last: u64,
    mut each: impl FnMut(u64, &[u8]) -> Result<(), CardWriteError>,
) -> Result<(), CardWriteError> {
    let mut stopped = None;
    let walked = content.walk(&mut |at, bytes| {
        if at / PIECE * PIECE == last {
            return Ok(());
        }
        each(at, bytes).map_err(|error| {
            stopped = Some(error);
            io::ErrorKind::Other.into()
        })
    });
    match stopped {
        Some(error) => Err(error),
        None => walked.map_err(CardWriteError::Content),
    }
}

impl FlashRun<'_> {
    fn flush(&mut self, at: u64) -> Result<(), CardWriteError> {
        let settled = self.target.settle();
        settled.map_err(|source| CardWriteError::Settle { at, source })
    }

    fn zero_range(&mut self, range: std::ops::Range<u64>) -> Result<(), CardWriteError> {
        let at = range.start;
        let zeroed = self.target.zero(range);
        zeroed.map_err(|source| CardWriteError::Write { at, source })
    }

    fn write_bytes(&mut self, at: u64, bytes: &[u8]) -> Result<(), CardWriteError> {
        let put = self.target.write_at(at, bytes);
        put.map_err(|source| CardWriteError::Write { at, source })
    }

    /// Steps 1 and 2.
    fn clear_old_disk(&mut self) -> Result<(), CardWriteError> {
        let last = &self.preparation.last;
        let (start, end) = (last.at, (last.at + PIECE).min(self.target.size()));
        // Write the placeholder first, so that either it or the old content is always present.
        if !last.meanwhile.is_empty() {
            self.write_bytes(start, &last.meanwhile)?;
        }
        self.zero_range(start + last.meanwhile.len() as u64..end)?;
        self.flush(end)?;
        for range in &self.preparation.stale {
            self.zero_range(range.clone())?;
        }
        Ok(())
    }

    fn erase_old_data(&mut self, events: &Events) -> Result<(), CardWriteError> {
        let range = self.preparation.erased.clone();
        if range.is_empty() {
            return Ok(());
        }
        let task = events.start("erasing", Some(range.end - range.start), Unit::Bytes);
        let mut at = range.start;
        while at < range.end {
            let end = (at + MAX_UNSYNCED_BYTES).min(range.end);
            self.target
                .erase(at..end)
                .map_err(|source| CardWriteError::Write { at, source })?;
            self.flush(end)?;
            task.advance(end - at);
            at = end;
        }
        task.done();
        Ok(())
    }

    fn write_body(&mut self, events: &Events) -> Result<u64, CardWriteError> {
        let task = events.start("writing", Some(self.content.total()), Unit::Bytes);
        let (mut written, mut unsettled) = (PIECE, 0);
        let Self {
            content,
            target,
            preparation,
            ..
        } = self;
        let mut each = |at: u64, bytes: &[u8]| {
            let length = bytes.len() as u64;
            let result = if content.is_sparse() && is_zero(bytes) {
                target.erase(at..at + length)
            } else {
                target.write_at(at, bytes)
            };
            result.map_err(|source| CardWriteError::Write { at, source })?;
            written += length;
            unsettled += length;
            if unsettled >= MAX_UNSYNCED_BYTES {
                unsettled = 0;
                target
                    .settle()
                    .map_err(|source| CardWriteError::Settle { at, source })?;
            }
            task.advance(length);
            Ok(())
        };
        for_each_piece(*content, preparation.last.at, &mut each)?;
        task.done();
        Ok(written)
    }

    fn write_marks(&mut self) -> Result<Vec<u64>, CardWriteError> {
        let marks = self.preparation.marks.clone();
        for &at in &marks {
            self.write_bytes(at, &capacity::mark_bytes(at))?;
        }
        Ok(marks)
    }

    fn clear_marks(&mut self, marks: &[u64]) -> Result<(), CardWriteError> {
        for &at in marks {
            self.zero_range(at..at + capacity::MARK)?;
        }
        self.flush(marks.last().copied().unwrap_or(0))
    }

    /// Step 4.
    fn verify_written(&mut self, events: &Events) -> Result<(), CardWriteError> {
        let total = self.content.total();
        let task = events.start("verifying", Some(total), Unit::Bytes);
        let Self {
            content,
            preparation,
            target,
            buffer,
        } = self;
        let size = usize::try_from(PIECE).unwrap_or(0);
        let last = &preparation.last;
        let mut meanwhile = last.meanwhile.clone();
        meanwhile.resize(size, 0);
        read_back_and_compare(*target, buffer, last.at, &meanwhile)?;
        for_each_piece(*content, last.at, |at, bytes| {
            task.advance(bytes.len() as u64);
            read_back_and_compare(*target, buffer, at, bytes)
        })?;
        for &at in &preparation.marks {
            read_back_and_compare(*target, buffer, at, &capacity::mark_bytes(at)).map_err(
                |error| match error {
                    CardWriteError::Differs { .. } => CardWriteError::Loses { at },
                    other => other,
                },
            )?;
        }
        task.done();
        Ok(())
    }

    /// Step 5.
    fn write_last_piece(&mut self) -> Result<(), CardWriteError> {
        let last = &self.preparation.last;
        // The placeholder must outlast a write that stops halfway.
        let (first, rest) = last.bytes.split_at(last.meanwhile.len());
        self.write_bytes(last.at + first.len() as u64, rest)?;
        if !first.is_empty() {
            self.flush(last.at + PIECE)?;
            self.write_bytes(last.at, first)?;
        }
        self.flush(last.at + PIECE)?;
        read_back_and_compare(self.target, &mut self.buffer, last.at, &last.bytes)
    }
}

/// Reads back the data at `start` and compares it with `expected`.
fn read_back_and_compare(
    target: &mut dyn WriteTarget,
    buffer: &mut Vec<u8>,
    start: u64,
    expected: &[u8],
) -> Result<(), CardWriteError> {
    if buffer.len() < expected.len() {
        *buffer = vec![0; expected.len()];
    }
    let buffer = &mut buffer[..expected.len()];
    target
        .read_back(start, buffer)
        .map_err(|source| CardWriteError::Read { at: start, source })?;
    // Checking for equality is much faster than locating the first difference.
    let place = || buffer.iter().zip(expected).position(|(a, b)| a != b);
    let Some(first) = (buffer != expected).then(place).flatten() else {
        return Ok(());
    };
    let at = start + first as u64;
    match capacity::parse_mark(&buffer[capacity::block_range(start, at, buffer.len())]) {
        Some(written) if written != at / capacity::MARK * capacity::MARK => {
            Err(CardWriteError::Wraps {
                at,
                written_at: written,
                has: ByteSize::bytes(written.abs_diff(at / capacity::MARK * capacity::MARK)),
            })
        }
        _ => Err(CardWriteError::Differs { at }),
    }
}

#[cfg(test)]
mod tests {
    use super::super::target::testing::{Fault, Memory};
    use super::*;
    use imgbuild_formats::disk::{DiskImage, Extent};
    use imgbuild_formats::mbr;
    use std::assert_matches;
    use std::io::Read as _;

    const SIZE: ByteSize = ByteSize::mib(6);
    const CARD: usize = 40 << 20;

    fn disk() -> DiskImage {
        let part = mbr::MbrPartition {
            active: true,
            kind: mbr::FAT32,
            first: 8192,
            sectors: 4096,
        };
        let table = mbr::MbrTable {
            signature: 1,
            partitions: vec![part],
        };
        let mut extents = table.extents(SIZE).unwrap();
        extents.push(Extent::new(4 << 20, vec![0xF1; (1 << 20) + 700]));
        DiskImage::new(SIZE, extents).unwrap()
    }

    fn flash(fault: Fault) -> (Memory, Result<u64, CardWriteError>) {
        let mut card = Memory::used(CARD, fault);
        let disk = disk();
        let preparation = WritePreparation::new(&disk, CARD as u64).unwrap();
        let done = write(&mut card, &disk, &preparation, &Events::none());
        (card, done)
    }

    fn boots(card: &Memory) -> bool {
        card.bytes[510..512] == [0x55, 0xAA]
    }

    #[test]
    fn writes_the_image_with_the_first_mib_last() {
        let (card, done) = flash(Fault::None);
        assert_eq!(done.unwrap(), (1 << 20) + (1 << 20) + 4096);
        let mut whole = Vec::new();
        disk().reader().read_to_end(&mut whole).unwrap();
        assert_eq!(card.bytes[..1 << 20], whole[..1 << 20]);
        let content = (4 << 20)..(5 << 20) + 4096;
        assert_eq!(card.bytes[content.clone()], whole[content]);
        assert_eq!(card.order.first(), Some(&0));
        assert_eq!(card.order.last(), Some(&0));
        assert_eq!(card.order.iter().filter(|&&at| at == 0).count(), 2);
        // The old backup table at the end and the old /var after the boot partition are cleared.
        assert!(card.bytes[CARD - (1 << 20)..].iter().all(|&byte| byte == 0));
        assert!(card.bytes[6 << 20..7 << 20].iter().all(|&byte| byte == 0));
        // Marks are erased, and nothing else is touched.
        let marked = (7 << 20..CARD - (1 << 20)).filter(|&at| card.bytes[at] == 0);
        assert!(marked.count() < 40 * 4096);
        assert!(!card.bytes.windows(9).any(|bytes| bytes == b"imgbuild:"));
    }

    #[test]
    fn failed_flash_leaves_the_card_unbootable() {
        let at = (4 << 20) + 100_000;
        let faults = [
            Fault::Wraps(9 << 20),
            Fault::Wraps((16 << 20) + 8192),
            Fault::Drops(20 << 20),
            Fault::Flips(at),
            Fault::Refuses(at),
            Fault::Vanishes(7),
        ];
        for fault in faults {
            let (card, done) = flash(fault);
            let error = done.unwrap_err();
            assert!(!boots(&card), "{fault:?}: {error}");
            match (fault, &error) {
                (Fault::Wraps(real), CardWriteError::Wraps { has, .. }) => {
                    assert_eq!(has.get() % real, 0, "{fault:?}: {error}");
                }
                (Fault::Drops(real), CardWriteError::Loses { at }) => {
                    assert!(*at >= real, "{error}");
                }
                (Fault::Flips(_), CardWriteError::Differs { at: found }) => assert_eq!(*found, at),
                (Fault::Refuses(_), CardWriteError::Write { at: found, .. }) => {
                    assert!((*found..*found + PIECE).contains(&at), "{error}");
                }
                (Fault::Vanishes(_), CardWriteError::Write { source, .. }) => {
                    assert_eq!(source.raw_os_error(), Some(6));
                }
                _ => panic!("{fault:?}: {error}"),
            }
        }
    }

    #[test]
    fn interrupted_flash_leaves_the_card_unbootable() {
        for writes in 0.. {
            let (card, done) = flash(Fault::Vanishes(writes));
            if done.is_ok() {
                assert!(boots(&card) && writes > 20, "{writes}");
                return;
            }
            assert!(!boots(&card) || writes == 0, "{writes}");
        }
    }

    #[test]
    fn undersized_card_is_left_untouched() {
        let mut card = Memory::used(5 << 20, Fault::None);
        let disk = disk();
        let preparation = WritePreparation::new(&disk, 5 << 20).unwrap();
        let error = write(&mut card, &disk, &preparation, &Events::none()).unwrap_err();
        assert_matches!(error, CardWriteError::TooSmall { .. });
        assert_eq!(card.order, [0_u64; 0]);
    }
}
