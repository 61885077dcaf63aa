//! Deflate (RFC 1951) for formats that compress each cluster or grain independently.

use flate2::{Compress, Compression, FlushCompress, Status};

/// zlib's default level, which balances speed and size.
const LEVEL: Compression = Compression::new(6);

/// Whether a sample of the bytes has more than seven bits of entropy each. Only repetitions could then save an
/// eighth, and compressed data has none.
pub(crate) fn looks_compressed(bytes: &[u8]) -> bool {
    // A prime, so that the sample has every column of a table.
    const STEP: usize = 13;
    let mut counts = [0_u64; 256];
    for byte in bytes.iter().step_by(STEP) {
        counts[usize::from(*byte)] += 1;
    }
    let equal_pairs: u64 = counts.iter().map(|count| count * count).sum();
    equal_pairs << 7 < counts.iter().sum::<u64>().pow(2)
}

/// A reusable compressor. The output depends only on the input, not on earlier calls or the CPU,
/// because zlib-rs always selects matches by the same rule.
pub(crate) struct Deflater {
    stream: Compress,
}

impl Deflater {
    /// Creates a raw deflate compressor with a 4 KiB window, for qcow2.
    pub(crate) fn raw_4k() -> Self {
        Self {
            stream: Compress::new_with_window_bits(LEVEL, false, 12),
        }
    }

    /// Creates a compressor with zlib framing (RFC 1950) and a 32 KiB window, for VMDK.
    pub(crate) fn zlib() -> Self {
        Self {
            stream: Compress::new_with_window_bits(LEVEL, true, 15),
        }
    }

    /// Compresses `input`. The result may be slightly larger than the input.
    pub(crate) fn deflate(&mut self, input: &[u8]) -> Vec<u8> {
        let mut room = input.len() + 64;
        loop {
            if let Some(output) = self.deflate_within(input, room) {
                return output;
            }
            room *= 2;
        }
    }

    /// Compresses `input`, or returns `None` if the result exceeds `room` bytes.
    pub(crate) fn deflate_within(&mut self, input: &[u8], room: usize) -> Option<Vec<u8>> {
        self.stream.reset();
        // Allocate an extra byte, because the output is known to be complete only if the buffer is
        // not full.
        let mut output = vec![0; room + 1];
        // In-memory compression can fail only by running out of output space.
        let end = self
            .stream
            .compress(input, &mut output, FlushCompress::Finish);
        let length = usize::try_from(self.stream.total_out()).ok()?;
        output.truncate(length);
        (matches!(end, Ok(Status::StreamEnd)) && length <= room).then_some(output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::{Decompress, FlushDecompress};

    /// Returns data that repeats at a distance of 20,000 bytes, which is beyond a 4 KiB window.
    fn sample() -> Vec<u8> {
        let mut state = 1_u32;
        let mut bytes: Vec<u8> = (0..20_000)
            .map(|_| {
                state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                state.to_be_bytes()[0] & 15
            })
            .collect();
        bytes.extend_from_within(..10_000);
        bytes
    }

    #[test]
    fn only_compressed_data_looks_compressed() {
        let lines: Vec<_> = (0..40_000_u64).map(|it| it.pow(3).to_string()).collect();
        let text = lines.join("\n").into_bytes();
        let mut compressed = zstd::bulk::compress(&text, 9).unwrap();
        compressed.truncate(1 << 16);
        assert!(looks_compressed(&compressed));
        compressed[..1 << 13].fill(0);
        for bytes in [&compressed[..], &text, &[]] {
            assert!(!looks_compressed(bytes));
        }
    }

    #[test]
    fn raw_output_inflates_with_a_4k_window() {
        let small = Deflater::raw_4k()
            .deflate_within(&sample(), 30_000)
            .unwrap();
        let mut inflate = Decompress::new_with_window_bits(false, 12);
        let mut back = Vec::new();
        // Inflate in small steps, so that back-references use the window rather than the output
        // buffer.
        for piece in small.chunks(100) {
            let mut some = Vec::with_capacity(30_000);
            let end = inflate.decompress_vec(piece, &mut some, FlushDecompress::None);
            end.unwrap();
            back.extend(some);
        }
        assert!(back == sample());
    }

    #[test]
    fn output_is_independent_of_earlier_calls() {
        let mut used = Deflater::raw_4k();
        let first = used.deflate_within(&sample(), 30_000).unwrap();
        assert!(used.deflate_within(&sample(), first.len() - 1).is_none());
        assert_eq!(
            used.deflate_within(&[7; 65536], 30_000)
                .map(|small| small.len() < 200),
            Some(true)
        );
        assert!(used.deflate_within(&sample(), first.len()).unwrap() == first);
        let mut zlib = Deflater::zlib();
        assert_eq!(zlib.deflate(&[]).len(), 8);
        assert_eq!(zlib.deflate(&[7; 65536])[..2], [0x78, 0x9C]);
        assert_eq!(
            used.deflate_within(&[], 8).map(|empty| empty.len()),
            Some(2)
        );
    }
}
