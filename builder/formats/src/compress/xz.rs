//! Assembles an `.xz` file from blocks (the .xz file format 1.2.1):
//!
//! ```text
//! stream header │ block │ block │ … │ index: sizes of every block │ stream footer
//! ```
//!
//! liblzma compresses each block into a separate single-block file, from which the block is then
//! extracted. The multi-threaded encoder is used with one thread because it writes sizes into the
//! block headers, which parallel decompression requires.
//!
//! Most of a disk consists of layers, which are already compressed. Such blocks are stored
//! uncompressed, since recompressing them would waste time both here and in every flasher that
//! unpacks the image.

use super::block::{BlockSizes, CompressedBlock};
use liblzma::stream::{Check, MtStreamBuilder};
use liblzma::write::XzEncoder;
use std::io::{self, Write as _};

/// The stream header: magic bytes, flags and the flags' CRC-32 (2.1.1). The flags select CRC-32
/// block checks, which every decompressor supports.
pub(super) const HEADER: [u8; 12] = [
    0xFD, b'7', b'z', b'X', b'Z', 0, 0, 1, 0x69, 0x22, 0xDE, 0x36,
];
/// The stream flags, which the footer repeats (2.1.2).
const FLAGS: [u8; 2] = [0, 1];
const MAGIC: [u8; 2] = *b"YZ";
const FOOTER: usize = 12;

/// This preset uses a 4 MiB dictionary and 48 MiB of memory for each block in progress.
const PRESET: u32 = 4;

/// Encodes `raw` as one block. `raw` must not be empty.
pub(super) fn encode_block(raw: &[u8]) -> io::Result<CompressedBlock> {
    if is_incompressible(raw)? {
        return Ok(encode_uncompressed_block(raw));
    }
    let stream = MtStreamBuilder::new()
        .threads(1)
        .block_size(raw.len() as u64)
        .preset(PRESET)
        .check(Check::Crc32)
        .encoder()?;
    let mut encoder = XzEncoder::new_stream(Vec::new(), stream);
    encoder.write_all(raw)?;
    let file = encoder.finish()?;
    extract_block(&file)
        .filter(|packed| packed.sizes.raw == raw.len() as u64)
        .ok_or_else(|| io::Error::other("liblzma produced an unexpected number of blocks"))
}

/// Whether `raw` is effectively incompressible, meaning that it shrinks by less than 5%.
fn is_incompressible(raw: &[u8]) -> io::Result<bool> {
    let packed = zstd::bulk::compress(raw, 1)?;
    Ok(packed.len() > raw.len() / 20 * 19)
}

/// Encodes `raw` as a block (3) of uncompressed LZMA2 chunks. Each chunk is prefixed with its type
/// and its length minus one, and the first chunk resets the dictionary.
fn encode_uncompressed_block(raw: &[u8]) -> CompressedBlock {
    const CHUNK: usize = 1 << 16;
    let mut data = Vec::with_capacity(raw.len() + 3 * raw.len().div_ceil(CHUNK) + 64);
    for (number, chunk) in raw.chunks(CHUNK).enumerate() {
        data.push(if number == 0 { 1 } else { 2 });
        let most = u16::try_from(chunk.len() - 1).unwrap_or(u16::MAX);
        data.extend(most.to_be_bytes());
        data.extend(chunk);
    }
    data.push(0);

    // The header starts with its own length, followed by flags for one filter and both size fields
    // (3.1).
    let mut bytes = vec![0, 0xC0];
    put_varint(&mut bytes, data.len() as u64);
    put_varint(&mut bytes, raw.len() as u64);
    // LZMA2 with a 64 KiB dictionary (5.3.1).
    bytes.extend([0x21, 1, 8]);
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes[0] = u8::try_from(bytes.len() / 4).unwrap_or(u8::MAX);
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());

    let packed = (bytes.len() + data.len() + 4) as u64;
    bytes.append(&mut data);
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes.extend(crc32fast::hash(raw).to_le_bytes());
    let raw = raw.len() as u64;
    CompressedBlock {
        bytes,
        sizes: BlockSizes { packed, raw },
    }
}

/// Extracts the block from a single-block `.xz` file.
fn extract_block(file: &[u8]) -> Option<CompressedBlock> {
    let (rest, footer) = file.split_last_chunk::<FOOTER>()?;
    let index = u32::from_le_bytes([footer[4], footer[5], footer[6], footer[7]]);
    let index = (usize::try_from(index).ok()? + 1) * 4;
    let (rest, index) = rest.split_at_checked(rest.len().checked_sub(index)?)?;
    let bytes = rest.strip_prefix(&HEADER)?.to_vec();
    let mut records = index.strip_prefix(&[0, 1])?;
    let sizes = BlockSizes {
        packed: take_varint(&mut records)?,
        raw: take_varint(&mut records)?,
    };
    let padded = sizes.packed.next_multiple_of(4) == bytes.len() as u64;
    padded.then_some(CompressedBlock { bytes, sizes })
}

/// Returns the index and stream footer for `blocks` (4, 2.1.2).
pub(super) fn encode_trailer(blocks: &[BlockSizes]) -> io::Result<Vec<u8>> {
    let mut out = vec![0];
    put_varint(&mut out, blocks.len() as u64);
    for block in blocks {
        put_varint(&mut out, block.packed);
        put_varint(&mut out, block.raw);
    }
    out.resize(out.len().next_multiple_of(4), 0);
    out.extend(crc32fast::hash(&out).to_le_bytes());
    let index = u32::try_from(out.len() / 4 - 1).map_err(io::Error::other)?;
    let mut footer = index.to_le_bytes().to_vec();
    footer.extend(FLAGS);
    out.extend(crc32fast::hash(&footer).to_le_bytes());
    out.extend(footer);
    out.extend(MAGIC);
    Ok(out)
}

/// Appends a variable-length integer, seven bits per byte with the least significant first (1.2).
fn put_varint(out: &mut Vec<u8>, mut number: u64) {
    loop {
        let low = (number & 0x7F) as u8;
        number >>= 7;
        if number == 0 {
            out.push(low);
            return;
        }
        out.push(low | 0x80);
    }
}

/// Consumes a variable-length integer from the front of `from`.
fn take_varint(from: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..63).step_by(7) {
        let (&first, rest) = from.split_first()?;
        *from = rest;
        number |= u64::from(first & 0x7F) << shift;
        if first & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn varints_round_trip(value in 0_u64..1 << 63, more in any::<[u8; 3]>()) {
            let mut bytes = Vec::new();
            put_varint(&mut bytes, value);
            bytes.extend(more);
            let mut rest = &bytes[..];
            prop_assert_eq!(take_varint(&mut rest), Some(value));
            prop_assert_eq!(rest, more);
        }

        #[test]
        fn random_bytes_yield_no_block(bytes in proptest::collection::vec(any::<u8>(), 0..80)) {
            prop_assert!(extract_block(&bytes).is_none());
        }
    }

    /// Decodes with liblzma. The lengths include cases where the last chunk is full or a single
    /// byte.
    #[test]
    fn liblzma_decodes_stored_blocks() {
        use std::io::Read as _;
        for length in [1, 2, 3, 4, 65_535, 65_536, 65_537, 200_000] {
            let raw: Vec<u8> = (0..length).map(|n: u32| n.to_le_bytes()[0]).collect();
            let block = encode_uncompressed_block(&raw);
            let file = [
                &HEADER[..],
                &block.bytes,
                &encode_trailer(&[block.sizes]).unwrap(),
            ]
            .concat();
            let mut read = Vec::new();
            let mut decoder = liblzma::read::XzDecoder::new(&file[..]);
            decoder.read_to_end(&mut read).unwrap();
            assert_eq!(read, raw, "{length}");
            assert_eq!(extract_block(&file).unwrap().sizes, block.sizes);
        }
    }

    #[test]
    fn header_checksum_is_correct() {
        assert_eq!(HEADER[8..], crc32fast::hash(&HEADER[6..8]).to_le_bytes());
    }

    #[test]
    fn rejects_unterminated_varint() {
        assert_eq!(take_varint(&mut &[0x80; 9][..]), None);
        assert_eq!(take_varint(&mut &[0x80; 2][..]), None);
    }
}
