//! Block compression, using a pool of reusable zstd contexts shared between threads.

use super::{Level, SquashWriteError};
use std::borrow::Cow;
use std::sync::{Mutex, PoisonError};
use zstd::bulk::Compressor;
use zstd::zstd_safe;

/// A hint about how compressible a block is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BlockKind {
    Plain,
    /// The block comes from already compressed files. A trial at the fastest level decides whether
    /// the configured level is worthwhile.
    Packed,
}

impl BlockKind {
    /// Classifies a file by its magic bytes.
    pub(super) fn classify(body: &[u8]) -> Self {
        const MAGICS: [&[u8]; 7] = [
            b"\xfd7zXZ\0",
            b"\x28\xb5\x2f\xfd",
            b"\x1f\x8b\x08",
            b"BZh",
            b"PK\x03\x04",
            b"\x89PNG\r\n",
            b"\xff\xd8\xff",
        ];
        if MAGICS.iter().any(|magic| body.starts_with(magic)) {
            Self::Packed
        } else {
            Self::Plain
        }
    }
}

/// A block encoded for writing.
#[derive(Debug)]
pub(super) enum Block<'a> {
    /// Stored uncompressed because its frame would exceed the format's size limit. It has no
    /// checksum.
    Raw(Cow<'a, [u8]>),
    /// A zstd frame, which ends with a content checksum.
    Zstd(Vec<u8>),
}

impl Block<'_> {
    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Raw(bytes) => bytes,
            Self::Zstd(bytes) => bytes,
        }
    }

    pub(super) const fn is_raw(&self) -> bool {
        matches!(self, Self::Raw(_))
    }
}

/// An upper bound on the frame overhead for incompressible data (RFC 8878 3.1.1). It covers a
/// 10-byte header for contents under 4 GiB, 3 bytes for each of up to 8 blocks of 128 KiB, a 4-byte
/// checksum and the padding from [`super::placement`], rounded up.
pub(super) const FRAME_OVERHEAD: usize = 64;

/// The zstd contexts that a thread uses to compress one block.
struct BlockTools {
    full: Compressor<'static>,
    glance: Compressor<'static>,
}

impl BlockTools {
    fn new(level: Level, checksum: bool) -> Result<Self, SquashWriteError> {
        let compressor = |level| {
            let mut compressor = Compressor::new(level)?;
            compressor.include_checksum(checksum)?;
            Ok(compressor)
        };
        Ok(Self {
            full: compressor(level.get()).map_err(compression_error)?,
            glance: compressor(1).map_err(compression_error)?,
        })
    }

    fn compress_frame(
        &mut self,
        input: &[u8],
        nature: BlockKind,
        room: usize,
    ) -> Result<Option<Vec<u8>>, SquashWriteError> {
        if nature == BlockKind::Packed {
            let glance = compress_within(&mut self.glance, input, room)?;
            // Use the configured level only if the trial saves at least a sixteenth.
            if glance
                .as_ref()
                .is_none_or(|frame| frame.len() > input.len() / 16 * 15)
            {
                return Ok(glance);
            }
        }
        compress_within(&mut self.full, input, room)
    }
}

/// Compresses blocks at a fixed level.
pub(super) struct BlockCodec {
    level: Level,
    checksum: bool,
    idle: Mutex<Vec<BlockTools>>,
}

impl BlockCodec {
    pub(super) const fn new(level: Level) -> Self {
        Self {
            level,
            checksum: true,
            idle: Mutex::new(Vec::new()),
        }
    }

    /// Creates a codec that omits checksums. This is for tables with so many frames that some would
    /// inevitably end where Linux cannot read them ([`super::placement`]).
    pub(super) const fn without_checksums(level: Level) -> Self {
        Self {
            level,
            checksum: false,
            idle: Mutex::new(Vec::new()),
        }
    }

    /// Compresses a block into a frame of at most `room` bytes, since readers reject longer ones.
    /// The output does not depend on earlier calls.
    ///
    /// A frame is used even if it is larger than its contents, because it provides a checksum.
    pub(super) fn compress_block<'a>(
        &self,
        input: Cow<'a, [u8]>,
        nature: BlockKind,
        room: usize,
    ) -> Result<Block<'a>, SquashWriteError> {
        let kept = self.lock_idle().pop();
        let mut tools = match kept {
            Some(tools) => tools,
            None => BlockTools::new(self.level, self.checksum)?,
        };
        let frame = tools.compress_frame(&input, nature, room)?;
        self.lock_idle().push(tools);
        Ok(frame.map_or(Block::Raw(input), Block::Zstd))
    }

    fn lock_idle(&self) -> std::sync::MutexGuard<'_, Vec<BlockTools>> {
        // Poisoning is harmless, because the idle list cannot be left inconsistent.
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Compresses `input`, or returns `None` if the frame exceeds `room` bytes.
fn compress_within(
    compressor: &mut Compressor<'static>,
    input: &[u8],
    room: usize,
) -> Result<Option<Vec<u8>>, SquashWriteError> {
    let mut frame = Vec::with_capacity(room);
    // The `Vec` may have more capacity than requested, which must not affect the result.
    match compressor.context_mut().compress2(&mut frame, input) {
        Ok(length) if length <= room => Ok(Some(frame)),
        Ok(_) => Ok(None),
        Err(code) if is_too_small(code) => Ok(None),
        Err(code) => Err(SquashWriteError::Compress(
            zstd_safe::get_error_name(code).to_owned(),
        )),
    }
}

/// Whether `code` is `ZSTD_error_dstSize_tooSmall` (70). zstd returns errors as negated error
/// numbers.
fn is_too_small(code: usize) -> bool {
    code.wrapping_neg() == 70
}

fn compression_error(error: std::io::Error) -> SquashWriteError {
    SquashWriteError::Compress(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noise(length: usize) -> Vec<u8> {
        let mut state = 1_u32;
        (0..length)
            .map(|_| {
                state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                state.to_be_bytes()[0]
            })
            .collect()
    }

    fn pack(codec: &BlockCodec, bytes: &[u8], nature: BlockKind, room: usize) -> (bool, Vec<u8>) {
        let block = codec
            .compress_block(Cow::Borrowed(bytes), nature, room)
            .unwrap();
        (block.is_raw(), block.bytes().to_vec())
    }

    #[test]
    fn reused_context_matches_a_fresh_one() {
        for level in [1, 3, 9, 15, 19] {
            let text: Vec<u8> = noise(20_000).iter().map(|byte| byte & 7).collect();
            let used = BlockCodec::new(Level::new(level).unwrap());
            for round in 0..20 {
                // Too little space makes zstd abandon a frame midway.
                pack(&used, &noise(5_000 + round), BlockKind::Plain, 5_000);
                pack(&used, &text[round..], BlockKind::Packed, 20_000);
            }
            let new = BlockCodec::new(Level::new(level).unwrap());
            for nature in [BlockKind::Plain, BlockKind::Packed] {
                assert_eq!(
                    pack(&used, &text, nature, 20_000),
                    pack(&new, &text, nature, 20_000)
                );
            }
        }
    }

    #[test]
    fn blocks_have_checksums_unless_the_frame_does_not_fit() {
        let codec = BlockCodec::new(Level::new(9).unwrap());
        for nature in [BlockKind::Plain, BlockKind::Packed] {
            for (bytes, room, raw) in [
                (noise(4096), 4096, true),
                (noise(4096), 4096 + FRAME_OVERHEAD, false),
                (noise(1 << 20), (1 << 20) + FRAME_OVERHEAD, false),
                (vec![7; 4096], 4096, false),
                (b"a".to_vec(), 4096, false),
            ] {
                let (is_raw, packed) = pack(&codec, &bytes, nature, room);
                assert_eq!(is_raw, raw, "{nature:?} {}", bytes.len());
                if raw {
                    assert_eq!(packed, bytes);
                    continue;
                }
                // RFC 8878 3.1.1.1.1.5: bit 2 of the descriptor is the checksum flag.
                assert_eq!(packed[4] & 4, 4);
                assert_eq!(zstd::bulk::decompress(&packed, bytes.len()).unwrap(), bytes);
            }
        }
    }

    #[test]
    fn detects_compressed_files_by_magic() {
        assert_eq!(BlockKind::classify(b"\xfd7zXZ\0abc"), BlockKind::Packed);
        assert_eq!(BlockKind::classify(b"\x7fELF"), BlockKind::Plain);
        assert_eq!(BlockKind::classify(b""), BlockKind::Plain);
    }
}
