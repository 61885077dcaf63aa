//! The container format of a `.deb`: an `ar` archive (deb(5)) of compressed members.

use super::DebError;
use liblzma::bufread::XzDecoder;
use liblzma::stream::{IGNORE_CHECK, MtStreamBuilder, Stream};
use std::io::{self, BufReader, Read};

const MAGIC: &[u8] = b"!<arch>\n";
const HEADER: usize = 60;

/// Caps the memory that a crafted member can make the decoder allocate. No real dictionary is
/// larger.
const MEMORY_LIMIT: u64 = 256 << 20;

/// A compressed tar archive inside a `.deb`.
#[derive(Clone, Copy, Debug)]
pub(super) struct DebMember<'a> {
    /// Full member name, such as `data.tar.xz`.
    pub(super) name: &'a str,
    bytes: &'a [u8],
    codec: MemberCodec,
}

#[derive(Clone, Copy, Debug)]
enum MemberCodec {
    None,
    Gzip,
    Xz,
    Zstd,
    Bzip2,
    Lzma,
}

/// The control and data members, in the order required by deb(5).
#[derive(Debug)]
pub(super) struct DebArchive<'a> {
    pub(super) control: DebMember<'a>,
    pub(super) data: DebMember<'a>,
}

impl<'a> DebArchive<'a> {
    /// Splits a `.deb`. Members whose name begins with `_` are skipped, as are any after the
    /// data member: deb(5) reserves both for future use.
    pub(super) fn split(deb: &'a [u8]) -> Result<Self, DebError> {
        let mut rest = deb
            .strip_prefix(MAGIC)
            .ok_or(DebError::NotAnArchive { len: deb.len() })?;
        let (name, version) = next_member(&mut rest, deb.len())?;
        if name != "debian-binary" {
            return Err(DebError::Member {
                found: name.to_owned(),
                expected: "debian-binary",
            });
        }
        if !version.starts_with(b"2.") {
            let text = String::from_utf8_lossy(&version[..version.len().min(16)]);
            return Err(DebError::Format(text.trim_end().to_owned()));
        }
        let mut tar = |prefix: &'static str| loop {
            let (name, bytes) = next_member(&mut rest, deb.len())?;
            if name.starts_with('_') {
                continue;
            }
            let suffix = name.strip_prefix(prefix).ok_or_else(|| DebError::Member {
                found: name.to_owned(),
                expected: prefix,
            })?;
            let codec = match suffix {
                "" => MemberCodec::None,
                ".gz" => MemberCodec::Gzip,
                ".xz" => MemberCodec::Xz,
                ".zst" => MemberCodec::Zstd,
                ".bz2" => MemberCodec::Bzip2,
                ".lzma" => MemberCodec::Lzma,
                _ => return Err(DebError::Compression(name.to_owned())),
            };
            return Ok(DebMember { name, bytes, codec });
        };
        Ok(Self {
            control: tar("control.tar")?,
            data: tar("data.tar")?,
        })
    }
}

/// Splits the next member off `rest`. `total` is the archive size, used to report error offsets.
fn next_member<'a>(rest: &mut &'a [u8], total: usize) -> Result<(&'a str, &'a [u8]), DebError> {
    let at = total - rest.len();
    let bad = || DebError::Header { offset: at };
    let header = rest
        .get(..HEADER)
        .ok_or(DebError::Truncated { offset: at })?;
    let field = |range: std::ops::Range<usize>| std::str::from_utf8(&header[range]).ok();
    if &header[58..] != b"`\n" {
        return Err(bad());
    }
    let name = field(0..16).ok_or_else(bad)?.trim_end();
    let name = name.strip_suffix('/').unwrap_or(name);
    let size: usize = field(48..58)
        .and_then(|text| text.trim_end().parse().ok())
        .ok_or_else(bad)?;
    let body = rest
        .get(HEADER..)
        .and_then(|after| after.get(..size))
        .ok_or(DebError::Truncated { offset: at })?;
    // Members begin at even offsets; the last one's padding may be missing.
    let next = (HEADER + size + size % 2).min(rest.len());
    *rest = &rest[next..];
    Ok((name, body))
}

impl<'a> DebMember<'a> {
    /// Returns a reader for the decompressed contents.
    pub(super) fn reader(&self) -> io::Result<Box<dyn Read + 'a>> {
        let bytes = self.bytes;
        let raw: Box<dyn Read + 'a> = match self.codec {
            MemberCodec::None => return Ok(Box::new(bytes)),
            MemberCodec::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(bytes)),
            MemberCodec::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(bytes)?),
            MemberCodec::Bzip2 => Box::new(bzip2::bufread::MultiBzDecoder::new(bytes)),
            MemberCodec::Lzma => Box::new(XzDecoder::new_stream(
                bytes,
                Stream::new_lzma_decoder(MEMORY_LIMIT)?,
            )),
            MemberCodec::Xz => {
                let threads = std::thread::available_parallelism().map_or(1, |n| n.get().min(8));
                Box::new(XzDecoder::new_stream(bytes, xz_stream(bytes, threads)?))
            }
        };
        // Headers are read 512 bytes at a time; file contents bypass the buffer.
        Ok(Box::new(BufReader::new(raw)))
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
    // The package's SHA-256 is already verified, which makes the weaker internal checksums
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
