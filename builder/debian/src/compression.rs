//! The compressors of indexes and packages.

use liblzma::bufread::XzDecoder;
use liblzma::stream::{IGNORE_CHECK, MtStreamBuilder, Stream};
use std::io::{self, Read};

/// Caps the memory that a crafted file can make the decoder allocate. No real dictionary is
/// larger.
const MEMORY_LIMIT: u64 = 256 << 20;

/// Compression format of an index or of a package's member, which its file name gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    Xz,
    Gzip,
    Zstd,
    Bzip2,
    Lzma,
    Plain,
}

impl Compression {
    /// All formats, in order of preference.
    pub(crate) const ALL: [Self; 6] = [
        Self::Xz,
        Self::Gzip,
        Self::Zstd,
        Self::Bzip2,
        Self::Lzma,
        Self::Plain,
    ];

    pub(crate) const fn extension(self) -> &'static str {
        match self {
            Self::Xz => ".xz",
            Self::Gzip => ".gz",
            Self::Zstd => ".zst",
            Self::Bzip2 => ".bz2",
            Self::Lzma => ".lzma",
            Self::Plain => "",
        }
    }

    pub(crate) fn from_extension(extension: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|one| one.extension() == extension)
    }

    /// Returns a reader for the content of `bytes`, whose SHA-256 the caller has verified.
    pub(crate) fn open_decoder(self, bytes: &[u8]) -> io::Result<Box<dyn Read + '_>> {
        Ok(match self {
            Self::Plain => Box::new(bytes),
            Self::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(bytes)),
            Self::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(bytes)?),
            Self::Bzip2 => Box::new(bzip2::bufread::MultiBzDecoder::new(bytes)),
            Self::Lzma => Box::new(XzDecoder::new_stream(
                bytes,
                Stream::new_lzma_decoder(MEMORY_LIMIT)?,
            )),
            Self::Xz => {
                let threads = std::thread::available_parallelism().map_or(1, |n| n.get().min(8));
                Box::new(XzDecoder::new_stream(bytes, xz_stream(bytes, threads)?))
            }
        })
    }
}

/// Creates a decoder that uses all CPUs if the stream has several blocks, as kernel packages do.
/// The output is the same either way.
fn xz_stream(bytes: &[u8], threads: usize) -> io::Result<Stream> {
    // Threading costs a copy and a checksum of all data, and other steps already keep a second CPU
    // busy.
    if threads > 2 && xz_blocks(bytes).is_some_and(|blocks| blocks > 1) {
        let threads = u32::try_from(threads).unwrap_or(1);
        return Ok(MtStreamBuilder::new()
            .threads(threads)
            .memlimit_threading(MEMORY_LIMIT)
            .memlimit_stop(MEMORY_LIMIT)
            .decoder()?);
    }
    // The file's SHA-256 is already verified, which makes the weaker internal checksums
    // redundant.
    Ok(Stream::new_stream_decoder(MEMORY_LIMIT, IGNORE_CHECK)?)
}

/// Returns the declared block count of an .xz file. The footer (xz format 1.2, section 2.1.2)
/// locates the index, which starts with the count. Returns `None` if there is no valid footer,
/// leaving the decoder to report the error.
fn xz_blocks(bytes: &[u8]) -> Option<u64> {
    let footer = bytes.get(bytes.len().checked_sub(12)?..)?;
    if &footer[10..] != b"YZ" {
        return None;
    }
    let stored = u32::from_le_bytes(footer[4..8].try_into().ok()?);
    let size = usize::try_from((u64::from(stored) + 1) * 4).ok()?;
    let index = bytes.get(bytes.len().checked_sub(12)?.checked_sub(size)?..)?;
    let (&0, number) = index.split_first()? else {
        return None;
    };
    let mut value = 0_u64;
    for (place, &byte) in number.iter().take(9).enumerate() {
        value |= u64::from(byte & 0x7f) << (7 * place);
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use liblzma::bufread::XzEncoder;

    #[test]
    fn output_does_not_depend_on_thread_count() {
        let plain: Vec<u8> = (0..50_000_u32).flat_map(u32::to_le_bytes).collect();
        let encoder = MtStreamBuilder::new()
            .threads(1)
            .preset(0)
            .block_size(1 << 16)
            .encoder();
        let mut packed = Vec::new();
        XzEncoder::new_stream(&plain[..], encoder.unwrap())
            .read_to_end(&mut packed)
            .unwrap();
        assert_eq!(xz_blocks(&packed), Some(4));
        for threads in [1, 4] {
            let mut decoder =
                XzDecoder::new_stream(&packed[..], xz_stream(&packed, threads).unwrap());
            let mut read = Vec::new();
            decoder.read_to_end(&mut read).unwrap();
            assert!(read == plain, "{threads} threads");
        }
    }
}
