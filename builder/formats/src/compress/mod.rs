//! Compresses multiple disk images in one pass.
//!
//! Each disk is split into fixed-size blocks that are compressed independently, as `.zst` frames
//! ([`Codec::Zstd`]) or `.xz` blocks ([`Codec::Xz`]). The output therefore does not depend on the
//! thread count. Any decompressor can read it, and some can do so in parallel. Holes and blocks
//! shared between disks are compressed only once, so all of a cluster's images cost little more
//! than one.
//!
//! All disks are processed in lockstep, a few blocks at a time, so memory use depends on the thread
//! count rather than on the disk sizes.

mod block;
mod decode;
mod sparse;
mod xz;

pub use decode::exceeds_memory_limit;
pub use sparse::{Chunk, decode_sparse};

use crate::Library;
use crate::disk::{DiskImage, DiskWindow};
use block::{BlockSizes, CompressedBlock};
use rayon::prelude::*;
use std::collections::BTreeSet;
use std::io::{self, Write};

/// A compression format for disk images.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    /// Zstandard (RFC 8878).
    Zstd,
    /// The .xz file format 1.2.1, with LZMA2.
    Xz,
}

/// Most of a disk is already compressed, so higher levels take much longer for little gain.
const ZSTD_LEVEL: i32 = 9;

impl Codec {
    /// Returns the uncompressed block size in bytes.
    const fn block_size(self) -> u64 {
        match self {
            Self::Zstd => 8 << 20,
            Self::Xz => 12 << 20,
        }
    }

    /// Returns the file header.
    const fn header(self) -> &'static [u8] {
        match self {
            Self::Zstd => &[],
            Self::Xz => &xz::HEADER,
        }
    }

    fn compress_block(self, raw: &[u8]) -> io::Result<CompressedBlock> {
        match self {
            Self::Zstd => {
                let mut compressor = zstd::bulk::Compressor::new(ZSTD_LEVEL)?;
                compressor.include_checksum(true)?;
                let bytes = compressor.compress(raw)?;
                let sizes = BlockSizes {
                    packed: bytes.len() as u64,
                    raw: raw.len() as u64,
                };
                Ok(CompressedBlock { bytes, sizes })
            }
            Self::Xz => xz::encode_block(raw),
        }
    }

    /// Returns the file trailer for the given blocks.
    fn trailer(self, blocks: &[BlockSizes]) -> io::Result<Vec<u8>> {
        match self {
            Self::Zstd => Ok(Vec::new()),
            Self::Xz => xz::encode_trailer(blocks),
        }
    }

    /// Describes everything other than the input that affects the output: the level, block size and
    /// library version. This must be part of a compressed image's cache key.
    pub fn version(self) -> String {
        match self {
            Self::Zstd => format!("level 9, 8 MiB, {}", Library::Zstd.version()),
            Self::Xz => format!(
                "preset 4 or stored, 12 MiB, {}, {}",
                Library::Liblzma.version(),
                Library::Zstd.version()
            ),
        }
    }
}

struct QueuedBlock<'a> {
    window: DiskWindow<'a>,
    /// Indices of the disks that have this block at this offset.
    disks: BTreeSet<usize>,
}

/// Compresses each disk to the writer with the same index. `advance` is called with the number of
/// input bytes completed.
///
/// # Errors
/// Fails if a writer fails or the compressor runs out of memory.
pub fn write<W: Write + Send>(
    codec: Codec,
    disks: &[&DiskImage],
    writers: &mut [W],
    advance: impl Fn(u64),
) -> io::Result<()> {
    let block = codec.block_size();
    let most = disks.iter().map(|disk| disk.size().get()).max();
    let blocks = most.unwrap_or(0).div_ceil(block);
    let batch = 2 * rayon::current_num_threads();
    let mut outputs: Vec<BlockWriter<'_, W>> = Vec::with_capacity(writers.len());
    for writer in writers {
        writer.write_all(codec.header())?;
        let blocks = Vec::new();
        outputs.push(BlockWriter { writer, blocks });
    }
    let mut waiting: Vec<QueuedBlock<'_>> = Vec::new();
    let mut distinct = 0;
    for number in 0..blocks {
        let range = number * block..(number + 1) * block;
        let mut here: Vec<QueuedBlock<'_>> = Vec::new();
        for (place, disk) in disks.iter().enumerate() {
            let window = disk.window(range.clone());
            if window.length() == 0 {
                continue;
            }
            match here.iter_mut().find(|other| other.window == window) {
                Some(same) => {
                    same.disks.insert(place);
                }
                None => here.push(QueuedBlock {
                    window,
                    disks: [place].into(),
                }),
            }
        }
        for one in here {
            // A run of equal blocks, such as a long hole, is compressed once and so counts once.
            distinct += usize::from(waiting.last().is_none_or(|last| last.window != one.window));
            waiting.push(one);
            if distinct == batch {
                flush_queue(codec, &mut waiting, &mut outputs, &advance)?;
                distinct = 0;
            }
        }
    }
    flush_queue(codec, &mut waiting, &mut outputs, &advance)?;
    outputs
        .into_iter()
        .try_for_each(|output| output.writer.write_all(&codec.trailer(&output.blocks)?))
}

/// An output file and the sizes of the blocks written to it so far.
struct BlockWriter<'a, W> {
    writer: &'a mut W,
    blocks: Vec<BlockSizes>,
}

/// Compresses and writes the queued blocks.
fn flush_queue<W: Write + Send>(
    codec: Codec,
    waiting: &mut Vec<QueuedBlock<'_>>,
    outputs: &mut [BlockWriter<'_, W>],
    advance: &impl Fn(u64),
) -> io::Result<()> {
    let mut distinct: Vec<&DiskWindow<'_>> = Vec::new();
    let places: Vec<usize> = waiting
        .iter()
        .map(|one| {
            distinct
                .iter()
                .position(|other| **other == one.window)
                .unwrap_or_else(|| {
                    distinct.push(&one.window);
                    distinct.len() - 1
                })
        })
        .collect();
    let packed: Vec<CompressedBlock> = distinct
        .par_iter()
        .map(|window| {
            let mut raw = Vec::new();
            window.read_into(&mut raw);
            codec.compress_block(&raw)
        })
        .collect::<io::Result<_>>()?;
    outputs
        .par_iter_mut()
        .enumerate()
        .try_for_each(|(disk, output)| {
            for (one, &place) in waiting.iter().zip(&places) {
                if one.disks.contains(&disk) {
                    output.writer.write_all(&packed[place].bytes)?;
                    output.blocks.push(packed[place].sizes);
                }
            }
            io::Result::Ok(())
        })?;
    let done = waiting
        .iter()
        .map(|one| one.window.length() * one.disks.len() as u64);
    advance(done.sum());
    waiting.clear();
    Ok(())
}

#[cfg(test)]
mod tests;
