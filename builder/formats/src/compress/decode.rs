//! Streaming decompression of disk images.

use super::Codec;
use std::io::{self, BufRead, Read};

/// The decoder's memory limit, regardless of what a file requests. It is enough for the highest xz
/// presets.
const MEMORY_LIMIT: u64 = 256 << 20;
/// The base-2 logarithm of the maximum zstd window size.
pub(super) const MAX_WINDOW_LOG: u32 = 27;

impl Codec {
    /// Detects the codec from a file's magic bytes. Returns `None` if the file is not compressed.
    pub fn of(head: &[u8]) -> Option<Self> {
        match head {
            [0x28, 0xB5, 0x2F, 0xFD, ..] => Some(Self::Zstd),
            // A skippable frame (RFC 8878, 3.1.2), with which pzstd starts.
            [0x50..=0x5F, 0x2A, 0x4D, 0x18, ..] => Some(Self::Zstd),
            [0xFD, b'7', b'z', b'X', b'Z', 0, ..] => Some(Self::Xz),
            _ => None,
        }
    }

    /// Returns a reader that decompresses all frames or streams in `packed` and verifies their
    /// checksums.
    ///
    /// # Errors
    /// Fails if memory runs out. Corrupt data causes an error later, during reading.
    pub fn decoder<'a>(self, packed: impl BufRead + 'a) -> io::Result<Box<dyn Read + 'a>> {
        Ok(match self {
            Self::Zstd => {
                let mut decoder = zstd::stream::read::Decoder::with_buffer(packed)?;
                decoder.window_log_max(MAX_WINDOW_LOG)?;
                Box::new(decoder)
            }
            Self::Xz => {
                let flags = liblzma::stream::CONCATENATED;
                let stream = liblzma::stream::Stream::new_stream_decoder(MEMORY_LIMIT, flags)?;
                Box::new(liblzma::bufread::XzDecoder::new_stream(packed, stream))
            }
        })
    }
}

/// Whether `error` means that the file needs more memory than the decoder allows.
pub fn exceeds_memory_limit(error: &io::Error) -> bool {
    let inner = error.get_ref();
    let xz = inner.and_then(|inner| inner.downcast_ref::<liblzma::stream::Error>());
    // zstd exposes this only as a message (ZSTD_error_frameParameter_windowTooLarge).
    xz == Some(&liblzma::stream::Error::MemLimit)
        || error.to_string().contains("requires too much memory")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compress::{decode_sparse, write};
    use crate::disk::{DiskImage, Extent};
    use imgbuild_base::ByteSize;
    use proptest::prelude::*;

    #[test]
    fn compressed_disks_round_trip() {
        let extents = [
            Extent::new(5, "start"),
            Extent::new(20 << 20, vec![9; 70_000]),
        ];
        let disk = DiskImage::new(ByteSize::mib(21), extents).unwrap();
        for codec in [Codec::Zstd, Codec::Xz] {
            let mut packed = [Vec::new()];
            write(codec, &[&disk], &mut packed, |_| {}).unwrap();
            assert_eq!(Codec::of(&packed[0]), Some(codec));
            let mut back = Vec::new();
            let mut decoder = codec.decoder(&packed[0][..]).unwrap();
            decoder.read_to_end(&mut back).unwrap();
            assert_eq!(imgbuild_base::Digest::of(&back), disk.digest());
            // A truncated file must be an error, not a shorter disk.
            let short = &packed[0][..packed[0].len() - 3];
            let mut decoder = codec.decoder(short).unwrap();
            assert!(decoder.read_to_end(&mut back).is_err());
        }
        assert_eq!(Codec::of(b"\xFD7zXY"), None);
    }

    /// Uses tiny files that declare a 1 GiB dictionary or window.
    #[test]
    fn decoder_enforces_the_memory_limit() {
        let options = liblzma::stream::LzmaOptions::new_preset(0).unwrap();
        let mut filters = liblzma::stream::Filters::new();
        filters.lzma2(&options);
        let check = liblzma::stream::Check::Crc32;
        let stream = liblzma::stream::Stream::new_stream_encoder(&filters, check).unwrap();
        let mut packed = liblzma::write::XzEncoder::new_stream(Vec::new(), stream);
        io::Write::write_all(&mut packed, b"small").unwrap();
        let mut xz = packed.finish().unwrap();
        // The block header consists of its length, flags, filter 0x21 with one property byte for
        // the dictionary size, padding and a CRC32 (section 3.1 of the format).
        assert_eq!(xz[12..16], [2, 0, 0x21, 1]);
        xz[16] = 36;
        let sum = crc32fast::hash(&xz[12..20]);
        xz[20..24].copy_from_slice(&sum.to_le_bytes());
        // A 1 KiB frame with a window size of 2^30 (RFC 8878 3.1.1).
        let zstd = [
            0x28,
            0xB5,
            0x2F,
            0xFD,
            0x00,
            20 << 3,
            0x01,
            0x20,
            0x00,
            0x00,
        ];
        for (codec, bytes) in [(Codec::Xz, &xz[..]), (Codec::Zstd, &zstd)] {
            let mut decoder = codec.decoder(bytes).unwrap();
            let error = decoder.read_to_end(&mut Vec::new()).unwrap_err();
            assert!(exceeds_memory_limit(&error), "{codec:?}: {error}");
            let error = decode_sparse(codec, bytes, |error| error, |_| Ok(())).unwrap_err();
            assert!(exceeds_memory_limit(&error), "{codec:?}: {error}");
        }
    }

    proptest! {
        #[test]
        fn random_input_fails_or_terminates(noise in proptest::collection::vec(any::<u8>(), 0..200)) {
            for (codec, magic) in [
                (Codec::Zstd, &b"\x28\xB5\x2F\xFD"[..]),
                (Codec::Xz, b"\xFD7zXZ\0"),
            ] {
                let bytes = [magic, &noise].concat();
                if let Ok(decoder) = codec.decoder(&bytes[..]) {
                    let _ = io::copy(&mut decoder.take(1 << 20), &mut io::sink());
                }
            }
        }
    }
}
