use crate::{ByteSize, Classified, ErrorClass, Failure};
use std::io::{self, Read};

/// An input exceeded its size limit, due to a decompression bomb, an endless response or a limit
/// that is too low.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what} is too large: expected at most {limit}")]
pub struct TooLarge {
    /// Description of the input, such as "the file list of x.deb".
    pub what: String,
    pub limit: ByteSize,
}

impl Classified for TooLarge {
    fn class(&self) -> ErrorClass {
        Failure::Verify.into()
    }
}

/// A size-limited reader for unverified input. Exceeding the limit yields [`TooLarge`] inside an
/// [`io::Error`], whereas [`Read::take`] would silently truncate.
///
/// ```
/// use imgbuild_base::{Bounded, ByteSize};
/// use std::io::Read;
///
/// let mut text = String::new();
/// let mut reader = Bounded::new(&b"endless"[..], ByteSize::bytes(3), "the answer");
/// let error = reader.read_to_string(&mut text).unwrap_err();
/// assert_eq!(error.to_string(), "the answer is too large: expected at most 3 B");
/// ```
#[derive(Debug)]
pub struct Bounded<R> {
    inner: R,
    left: u64,
    error: TooLarge,
}

impl<R: Read> Bounded<R> {
    /// Reads at most `limit` from `inner`. `what` describes the input in errors.
    pub fn new(inner: R, limit: ByteSize, what: impl Into<String>) -> Self {
        let what = what.into();
        Self {
            inner,
            left: limit.get(),
            error: TooLarge { what, limit },
        }
    }
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        if self.left == 0 {
            return match self.inner.read(&mut [0])? {
                0 => Ok(0),
                _ => Err(io::Error::new(
                    io::ErrorKind::FileTooLarge,
                    self.error.clone(),
                )),
            };
        }
        let room = usize::try_from(self.left).map_or(buffer.len(), |left| left.min(buffer.len()));
        let count = self.inner.read(&mut buffer[..room])?;
        self.left -= count as u64;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(limit: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut reader = Bounded::new(&b"12345"[..], ByteSize::bytes(limit), "it");
        reader.read_to_end(&mut bytes).map(|_| bytes)
    }

    #[test]
    fn limit_is_inclusive() {
        assert_eq!(read(5).unwrap(), b"12345");
        assert_eq!(read(9).unwrap(), b"12345");
        for limit in [0, 1, 4] {
            let error = read(limit).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
            let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
            let expected = TooLarge {
                what: "it".to_owned(),
                limit: ByteSize::bytes(limit),
            };
            assert_eq!(cause, Some(&expected));
        }
    }
}
