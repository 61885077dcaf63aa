//! The operations that flashing requires of a medium.

use std::io;
use std::ops::Range;

/// A device or file to write a disk image to. Unwritten ranges keep their content.
pub(crate) trait WriteTarget {
    /// Returns the size in bytes.
    fn size(&self) -> u64;

    /// Writes `bytes` at `at`. The data may still be cached on return.
    fn write_at(&mut self, at: u64, bytes: &[u8]) -> io::Result<()>;

    /// Zeroes a range using the fastest available method.
    fn zero(&mut self, range: Range<u64>) -> io::Result<()>;

    /// Zeroes a range, and discards its blocks if the medium supports it.
    fn erase(&mut self, range: Range<u64>) -> io::Result<()> {
        self.zero(range)
    }

    /// Blocks until all written data has reached the medium.
    fn settle(&mut self) -> io::Result<()>;

    /// Fills `to` from offset `at`, bypassing caches.
    fn read_back(&mut self, at: u64, to: &mut [u8]) -> io::Result<()>;
}

#[cfg(test)]
pub(crate) mod testing {
    use super::*;
    use imgbuild_formats::source::Source as _;

    /// A simulated fault of the medium.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) enum Fault {
        None,
        /// Addresses wrap around at this capacity.
        Wraps(u64),
        /// Writes beyond this capacity are silently dropped.
        Drops(u64),
        /// The byte at this offset is corrupted on write.
        Flips(u64),
        /// Writes to this offset fail.
        Refuses(u64),
        /// The medium disappears after this many writes.
        Vanishes(usize),
    }

    /// An in-memory medium.
    #[derive(Clone, Debug)]
    pub(crate) struct Memory {
        pub(crate) bytes: Vec<u8>,
        pub(crate) fault: Fault,
        writes: usize,
        /// Start offset of each write, in order.
        pub(crate) order: Vec<u64>,
    }

    impl Memory {
        /// Creates a medium filled with non-zero bytes, as if previously used.
        pub(crate) fn used(size: usize, fault: Fault) -> Self {
            Self {
                bytes: vec![0xEE; size],
                fault,
                writes: 0,
                order: Vec::new(),
            }
        }

        fn place(&self, at: u64) -> Option<usize> {
            let at = match self.fault {
                Fault::Wraps(real) => at % real,
                Fault::Drops(real) if at >= real => return None,
                _ => at,
            };
            usize::try_from(at).ok()
        }
    }

    impl WriteTarget for Memory {
        fn size(&self) -> u64 {
            self.bytes.len() as u64
        }

        fn write_at(&mut self, at: u64, bytes: &[u8]) -> io::Result<()> {
            self.writes += 1;
            self.order.push(at);
            let end = at + bytes.len() as u64;
            match self.fault {
                Fault::Vanishes(after) if self.writes > after => {
                    return Err(io::Error::from_raw_os_error(6));
                }
                Fault::Refuses(bad) if (at..end).contains(&bad) => {
                    return Err(io::Error::from_raw_os_error(5));
                }
                _ => {}
            }
            if matches!(
                self.fault,
                Fault::None | Fault::Vanishes(_) | Fault::Refuses(_)
            ) {
                let at = usize::try_from(at).unwrap();
                self.bytes[at..at + bytes.len()].copy_from_slice(bytes);
                return Ok(());
            }
            for (at, &byte) in (at..).zip(bytes) {
                let flips = self.fault == Fault::Flips(at);
                if let Some(place) = self.place(at) {
                    self.bytes[place] = if flips { byte ^ 1 } else { byte };
                }
            }
            Ok(())
        }

        fn zero(&mut self, range: Range<u64>) -> io::Result<()> {
            let length = usize::try_from(range.end - range.start).unwrap();
            self.write_at(range.start, &vec![0; length])
        }

        fn settle(&mut self) -> io::Result<()> {
            Ok(())
        }

        fn read_back(&mut self, at: u64, to: &mut [u8]) -> io::Result<()> {
            if matches!(
                self.fault,
                Fault::None | Fault::Vanishes(_) | Fault::Refuses(_)
            ) {
                return self.bytes[..].read_at(at, to);
            }
            for (at, byte) in (at..).zip(to) {
                *byte = self.place(at).map_or(0, |place| self.bytes[place]);
            }
            Ok(())
        }
    }
}
