//! Recognises and reads the compression of a whole file.
//!
//! A file may consist of several streams, and may end in zeros: bsdtar pads what it writes to a
//! pipe, and so does a tape.

use crate::compress::Codec;
use bzip2::bufread::BzDecoder;
use flate2::bufread::GzDecoder;
use std::io::{self, Read};

/// Returns the name of the compressor if it is well known, but [`open_decoder`] does not support it.
pub(super) fn detect_unsupported_compressor(file: &[u8]) -> Option<&'static str> {
    match file {
        [0x04, 0x22, 0x4D, 0x18, ..] | [0x02, 0x21, 0x4C, 0x18, ..] => Some("lz4"),
        [b'L', b'Z', b'I', b'P', 0 | 1, ..] => Some("lzip"),
        [0x89, b'L', b'Z', b'O', 0, ..] => Some("lzop"),
        // This format has no magic bytes, but all presets write these.
        [0x5D, 0, 0, ..] => Some("lzma"),
        [0x1F, 0x9D, ..] => Some("compress"),
        [b'7', b'z', 0xBC, 0xAF, 0x27, 0x1C, ..] => Some("7-Zip"),
        [b'R', b'a', b'r', b'!', 0x1A, 0x07, ..] => Some("RAR"),
        _ => None,
    }
}

/// Returns `None` unless `file` is compressed with gzip, xz, zstd or bzip2.
pub(super) fn open_decoder(file: &[u8]) -> io::Result<Option<Box<dyn Read + '_>>> {
    let Some(codec) = Codec::of(file) else {
        return Ok(
            ConcatenatedStreams::open(file).map(|streams| Box::new(streams) as Box<dyn Read + '_>)
        );
    };
    let length = match codec {
        // A stream ends in "YZ".
        Codec::Xz => file
            .iter()
            .rposition(|&byte| byte != 0)
            .map_or(0, |last| last + 1),
        Codec::Zstd => zstd_length(file),
    };
    codec.decoder(&file[..length]).map(Some)
}

fn is_padding(rest: &[u8]) -> bool {
    rest.iter().all(|&byte| byte == 0)
}

/// Returns the length without padding. Damage is left for the decoder to report.
fn zstd_length(file: &[u8]) -> usize {
    let mut rest = file;
    while !is_padding(rest) {
        let frame = zstd::zstd_safe::find_frame_compressed_size(rest).ok();
        match frame.and_then(|length| rest.get(length..)) {
            Some(next) => rest = next,
            None => return file.len(),
        }
    }
    file.len() - rest.len()
}

/// Reads the current stream, and then those that follow it.
enum ConcatenatedStreams<'a> {
    Gzip(Box<GzDecoder<&'a [u8]>>),
    Bzip2(BzDecoder<&'a [u8]>),
}

impl<'a> ConcatenatedStreams<'a> {
    fn open(rest: &'a [u8]) -> Option<Self> {
        match rest {
            [0x1F, 0x8B, ..] => Some(Self::Gzip(Box::new(GzDecoder::new(rest)))),
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => Some(Self::Bzip2(BzDecoder::new(rest))),
            _ => None,
        }
    }
}

impl Read for ConcatenatedStreams<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let (count, rest) = match self {
                Self::Gzip(stream) => (stream.read(buffer)?, *stream.get_ref()),
                Self::Bzip2(stream) => (stream.read(buffer)?, *stream.get_ref()),
            };
            if count > 0 || buffer.is_empty() || is_padding(rest) {
                return Ok(count);
            }
            *self = Self::open(rest)
                .ok_or_else(|| io::Error::other("unknown data follows the compressed data"))?;
        }
    }
}
