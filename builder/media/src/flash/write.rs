//! The order in which a card is written, so that at no moment a half-written one looks whole.
//!
//! 1. The MiB without which nothing boots from the card becomes zero: the first one, or where the
//!    node's data stay, the first one of the boot partition.
//! 2. What is stale goes: the old table's copy at the end, an old `/var`; for an encrypted node, everything.
//! 3. All but that MiB is written, and marks beyond the image up to the far end.
//! 4. Everything is read back from the medium and compared; the marks are taken away.
//! 5. That MiB is written and read back.
//!
//! Every step is on the medium before the next begins.

use super::capacity;
use super::content::{DiskContent, PIECE};
use super::preparation::Preparation;
use super::target::WriteTarget;
use imgbuild_base::event::Unit;
use imgbuild_base::{ByteSize, Events, is_full};
use std::io;

/// So much is under way at most: progress then says what the medium has, not what memory has.
const UNSETTLED: u64 = 32 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum CardWriteError {
    #[error("it is too small: it has {has}, but the image needs {needed}")]
    TooSmall { has: ByteSize, needed: ByteSize },
    #[error("the image cannot be read")]
    Content(#[source] io::Error),
    #[error("writing at offset {at} failed")]
    Write {
        /// Where, in bytes.
        at: u64,
        source: io::Error,
    },
    #[error("the data up to offset {at} did not reach the medium")]
    Settle {
        /// Where, in bytes.
        at: u64,
        source: io::Error,
    },
    #[error("verifying at offset {at} failed")]
    Read {
        /// Where, in bytes.
        at: u64,
        source: io::Error,
    },
    #[error("at offset {at}, it returned different data than was written")]
    Differs {
        /// Where, in bytes.
        at: u64,
    },
    /// It has less capacity than it claims: two offsets are the same place.
    #[error(
        "at offset {at}, it returned the data written at offset {written_at}: its real capacity is \
         at most {has}, less than it reports"
    )]
    Wraps {
        at: u64,
        written_at: u64,
        /// The largest capacity that it can have.
        has: ByteSize,
    },
    /// It has less capacity than it claims: what is written there is lost.
    #[error("at offset {at}, it did not store the data: its real capacity is less than it reports")]
    Loses {
        /// Where, in bytes.
        at: u64,
    },
}

impl CardWriteError {
    /// Whether there was no space left under a file.
    pub(super) fn is_full(&self) -> bool {
        match self {
            Self::Write { source, .. } | Self::Settle { source, .. } => is_full(source),
            _ => false,
        }
    }
}

/// Writes a disk and proves that it is there. Returns how many bytes were written.
pub(crate) fn write(
    target: &mut dyn WriteTarget,
    content: &dyn DiskContent,
    preparation: &Preparation,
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
    run.clear()?;
    run.erase(events)?;
    let written = run.body(events)?;
    let marks = run.mark()?;
    run.settle(needed.get())?;
    run.compare(events)?;
    run.unmark(&marks)?;
    run.last()?;
    Ok(written)
}

struct FlashRun<'a> {
    target: &'a mut dyn WriteTarget,
    content: &'a dyn DiskContent,
    preparation: &'a Preparation,
    /// What was read back last.
    buffer: Vec<u8>,
}

/// Shows all pieces but the one at `last`. What ends the walk early is the content's own error, or the
/// medium's.
fn pieces(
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
    fn settle(&mut self, at: u64) -> Result<(), CardWriteError> {
        let settled = self.target.settle();
        settled.map_err(|source| CardWriteError::Settle { at, source })
    }

    fn zero(&mut self, range: std::ops::Range<u64>) -> Result<(), CardWriteError> {
        let at = range.start;
        let zeroed = self.target.zero(range);
        zeroed.map_err(|source| CardWriteError::Write { at, source })
    }

    fn put(&mut self, at: u64, bytes: &[u8]) -> Result<(), CardWriteError> {
        let put = self.target.write_at(at, bytes);
        put.map_err(|source| CardWriteError::Write { at, source })
    }

    /// Steps 1 and 2.
    fn clear(&mut self) -> Result<(), CardWriteError> {
        let last = &self.preparation.last;
        let (start, end) = (last.at, (last.at + PIECE).min(self.target.size()));
        // At no moment there is neither the old content nor this.
        if !last.meanwhile.is_empty() {
            self.put(start, &last.meanwhile)?;
        }
        self.zero(start + last.meanwhile.len() as u64..end)?;
        self.settle(end)?;
        for range in &self.preparation.stale {
            self.zero(range.clone())?;
        }
        Ok(())
    }

    fn erase(&mut self, events: &Events) -> Result<(), CardWriteError> {
        let range = self.preparation.erased.clone();
        if range.is_empty() {
            return Ok(());
        }
        let task = events.start("erasing", Some(range.end - range.start), Unit::Bytes);
        let mut at = range.start;
        while at < range.end {
            let end = (at + UNSETTLED).min(range.end);
            self.target
                .erase(at..end)
                .map_err(|source| CardWriteError::Write { at, source })?;
            self.settle(end)?;
            task.advance(end - at);
            at = end;
        }
        task.done();
        Ok(())
    }

    fn body(&mut self, events: &Events) -> Result<u64, CardWriteError> {
        let task = events.start("writing", Some(self.content.total()), Unit::Bytes);
        let (mut written, mut unsettled) = (PIECE, 0);
        let Self {
            content,
            target,
            preparation,
            ..
        } = self;
        let mut each = |at: u64, bytes: &[u8]| {
            target
                .write_at(at, bytes)
                .map_err(|source| CardWriteError::Write { at, source })?;
            let length = bytes.len() as u64;
            written += length;
            unsettled += length;
            if unsettled >= UNSETTLED {
                unsettled = 0;
                target
                    .settle()
                    .map_err(|source| CardWriteError::Settle { at, source })?;
            }
            task.advance(length);
            Ok(())
        };
        pieces(*content, preparation.last.at, &mut each)?;
        task.done();
        Ok(written)
    }

    fn mark(&mut self) -> Result<Vec<u64>, CardWriteError> {
        let marks = self.preparation.marks.clone();
        for &at in &marks {
            self.put(at, &capacity::mark(at))?;
        }
        Ok(marks)
    }

    fn unmark(&mut self, marks: &[u64]) -> Result<(), CardWriteError> {
        for &at in marks {
            self.zero(at..at + capacity::MARK)?;
        }
        self.settle(marks.last().copied().unwrap_or(0))
    }

    /// Step 4.
    fn compare(&mut self, events: &Events) -> Result<(), CardWriteError> {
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
        same(*target, buffer, last.at, &meanwhile)?;
        pieces(*content, last.at, |at, bytes| {
            task.advance(bytes.len() as u64);
            same(*target, buffer, at, bytes)
        })?;
        for &at in &preparation.marks {
            same(*target, buffer, at, &capacity::mark(at)).map_err(|error| match error {
                CardWriteError::Differs { .. } => CardWriteError::Loses { at },
                other => other,
            })?;
        }
        task.done();
        Ok(())
    }

    /// Step 5.
    fn last(&mut self) -> Result<(), CardWriteError> {
        let last = &self.preparation.last;
        self.put(last.at, &last.bytes)?;
        self.settle(last.at + PIECE)?;
        same(self.target, &mut self.buffer, last.at, &last.bytes)
    }
}

/// Reads back what must be `expected`.
fn same(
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
    // Where they differ takes far longer to find than whether they do.
    let place = || buffer.iter().zip(expected).position(|(a, b)| a != b);
    let Some(first) = (buffer != expected).then(place).flatten() else {
        return Ok(());
    };
    let at = start + first as u64;
    match capacity::offset(&buffer[capacity::block(start, at, buffer.len())]) {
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
        let preparation = Preparation::new(&disk, CARD as u64).unwrap();
        let done = write(&mut card, &disk, &preparation, &Events::none());
        (card, done)
    }

    fn boots(card: &Memory) -> bool {
        card.bytes[510..512] == [0x55, 0xAA]
    }

    #[test]
    fn the_card_becomes_the_disk_and_its_start_is_last() {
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
        // An old table's copy at the end, and an old /var behind the boot partition.
        assert!(card.bytes[CARD - (1 << 20)..].iter().all(|&byte| byte == 0));
        assert!(card.bytes[6 << 20..7 << 20].iter().all(|&byte| byte == 0));
        // Marks are taken away, and nothing else is touched.
        let marked = (7 << 20..CARD - (1 << 20)).filter(|&at| card.bytes[at] == 0);
        assert!(marked.count() < 40 * 4096);
        assert!(!card.bytes.windows(9).any(|bytes| bytes == b"imgbuild:"));
    }

    #[test]
    fn whatever_fails_leaves_nothing_that_boots() {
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
    fn wherever_it_is_interrupted_it_does_not_boot() {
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
    fn a_card_that_is_too_small_is_not_touched() {
        let mut card = Memory::used(5 << 20, Fault::None);
        let disk = disk();
        let preparation = Preparation::new(&disk, 5 << 20).unwrap();
        let error = write(&mut card, &disk, &preparation, &Events::none()).unwrap_err();
        assert!(matches!(error, CardWriteError::TooSmall { .. }), "{error}");
        assert_eq!(card.order, [0_u64; 0]);
    }
}
