//! Decompresses a disk image without decompressing its empty space.
//!
//! [`super::write`] turns a long hole into many equal zstd frames. Frames are independent, so once one has been
//! decompressed to zeros, its copies only have to be recognised.

use super::Codec;
use super::decode::MAX_WINDOW_LOG;
use crate::disk::is_zero;
use std::io::{self, BufRead as _, BufReader, Read};
use zstd::stream::read::Decoder;
use zstd::zstd_safe::{DCtx, find_frame_compressed_size};

/// In bytes. A smaller run of zeros is passed on as data.
const CHUNK_SIZE: usize = 1 << 20;

/// The next part of a disk.
#[derive(Clone, Copy, Debug)]
pub enum Chunk<'a> {
    Data(&'a [u8]),
    /// This many zeros.
    Hole(u64),
}

/// A zstd frame that decompresses to `length` zeros.
struct EmptyFrame {
    bytes: Vec<u8>,
    length: u64,
}

/// Passes the chunks of the disk in `packed` to `take`, in order.
///
/// # Errors
/// Returns the first error of `take`, or `read_error`'s result if `packed` is unreadable, corrupt or truncated.
pub fn decode_sparse<E>(
    codec: Codec,
    packed: impl Read,
    read_error: impl Fn(io::Error) -> E,
    mut take: impl FnMut(Chunk<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let mut packed = BufReader::with_capacity(CHUNK_SIZE, packed);
    if codec == Codec::Xz {
        let decoder = codec.decoder(packed).map_err(&read_error)?;
        return split_into_chunks(decoder, &read_error, &mut take).map(drop);
    }
    let mut context = DCtx::create();
    let mut empty: Option<EmptyFrame> = None;
    loop {
        let ahead = packed.fill_buf().map_err(&read_error)?;
        if ahead.is_empty() {
            return Ok(());
        }
        if let Some(frame) = empty.as_ref().filter(|it| ahead.starts_with(&it.bytes)) {
            packed.consume(frame.bytes.len());
            take(Chunk::Hole(frame.length))?;
            continue;
        }
        // This fails for a frame that ends beyond the buffer, which is then not remembered.
        let size = find_frame_compressed_size(ahead).ok();
        let bytes = size.map(|size| ahead[..size].to_vec());
        let mut decoder = Decoder::with_context(&mut packed, &mut context).single_frame();
        decoder
            .window_log_max(MAX_WINDOW_LOG)
            .map_err(&read_error)?;
        let zeros = split_into_chunks(decoder, &read_error, &mut take)?;
        if let (Some(bytes), Some(length)) = (bytes, zeros) {
            empty = Some(EmptyFrame { bytes, length });
        }
    }
}

/// Returns the length of `disk` if it had only zeros.
fn split_into_chunks<E>(
    mut disk: impl Read,
    read_error: impl Fn(io::Error) -> E,
    mut take: impl FnMut(Chunk<'_>) -> Result<(), E>,
) -> Result<Option<u64>, E> {
    let mut chunk = Vec::with_capacity(CHUNK_SIZE);
    let mut zeros = Some(0);
    loop {
        chunk.clear();
        let read = disk
            .by_ref()
            .take(CHUNK_SIZE as u64)
            .read_to_end(&mut chunk);
        let length = read.map_err(&read_error)? as u64;
        if length == 0 {
            return Ok(zeros);
        } else if is_zero(&chunk) {
            zeros = zeros.map(|zeros| zeros + length);
            take(Chunk::Hole(length))?;
        } else {
            zeros = None;
            take(Chunk::Data(&chunk))?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the disk, and the length of its longest hole.
    fn decode(packed: &[u8]) -> io::Result<(Vec<u8>, u64)> {
        let (mut disk, mut longest) = (Vec::new(), 0);
        decode_sparse(Codec::Zstd, packed, std::convert::identity, |chunk| {
            match chunk {
                Chunk::Data(data) => disk.extend(data),
                Chunk::Hole(length) => {
                    disk.extend(vec![0; usize::try_from(length).unwrap()]);
                    longest = longest.max(length);
                }
            }
            Ok(())
        })?;
        Ok((disk, longest))
    }

    fn frame(raw: &[u8]) -> Vec<u8> {
        Codec::Zstd.compress_block(raw).unwrap().bytes
    }

    #[test]
    fn skips_only_the_copies_of_an_empty_frame() {
        let hole = vec![0; 3 << 20];
        let mostly_empty = [&hole[1..], b"x"].concat();
        let skippable = b"\x50\x2A\x4D\x18\x02\0\0\0ab".to_vec();
        let parts = [
            &hole[..],
            &hole,
            &mostly_empty,
            &mostly_empty,
            &hole,
            &[0; 9],
        ];
        let packed = [skippable, parts.map(frame).concat()].concat();

        let (disk, longest) = decode(&packed).unwrap();
        assert!(disk == zstd::decode_all(&packed[..]).unwrap());
        assert!(disk == parts.concat());
        assert_eq!(longest, 3 << 20);
    }

    #[test]
    fn rejects_a_damaged_or_truncated_copy() {
        let packed = frame(&vec![0; 3 << 20]).repeat(2);
        assert!(decode(&packed[..packed.len() - 1]).is_err());
        assert!(decode(&[&packed[..], b"garbage"].concat()).is_err());
        let mut damaged = packed;
        *damaged.last_mut().unwrap() ^= 1;
        assert!(decode(&damaged).is_err());
    }
}
