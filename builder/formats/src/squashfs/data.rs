//! Splits file bodies into blocks, compresses them in parallel and writes them in order.
//!
//! The calling thread submits blocks to the rayon pool for compression and writes the results in
//! order. At most [`in_flight`] blocks are pending at a time, which bounds memory use.

use super::SquashWriteError;
use super::codec::{Block, BlockCodec, BlockKind, FRAME_OVERHEAD};
use super::inode::Tail;
use super::layout::DATA_RAW;
use super::placement::{self, shift_off_page_boundary};
use crate::delta::{BlockHash, BlockIndex, IndexedBlock};
use crate::disk::is_zero;
use imgbuild_base::{Body, Digest};
use rayon::{ScopeFifo, Yield};
use std::borrow::Cow;
use std::collections::{HashMap, VecDeque};
use std::io::Write;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, sync_channel};
use std::time::Duration;

/// The location of a file body in the image.
#[derive(Debug, Default)]
pub(super) struct BodyLocation {
    /// The offset of the first stored block.
    start: Option<u64>,
    pub(super) size: u64,
    pub(super) sparse: u64,
    pub(super) tail: Option<Tail>,
    /// The stored size of each block, or 0 for an all-zero block.
    pub(super) blocks: Vec<u32>,
}

impl BodyLocation {
    pub(super) fn start(&self) -> u64 {
        self.start.unwrap_or(0)
    }
}

/// The offset and stored size of a fragment block.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Fragment {
    pub(super) start: u64,
    pub(super) size: u32,
}

#[derive(Debug, Default)]
pub(super) struct DataBlocks {
    files: Vec<BodyLocation>,
    by_digest: HashMap<Digest, usize>,
    pub(super) fragments: Vec<Fragment>,
    /// The number of bodies that duplicate an earlier one.
    pub(super) duplicates: u32,
    /// The total size of all bodies in bytes, including duplicates.
    pub(super) content: u64,
    /// The number of bytes in uncompressed blocks, which have no checksum.
    pub(super) unprotected: u64,
    /// The offset just past the last block.
    pub(super) end: u64,
}

impl DataBlocks {
    pub(super) fn location_of(&self, body: &Body) -> Option<&BodyLocation> {
        self.files.get(*self.by_digest.get(&body.digest())?)
    }
}

/// Writes the bodies, starting at image offset `start`.
pub(super) fn write_bodies<'t>(
    bodies: impl Iterator<Item = &'t Body>,
    block_size: u32,
    codec: &BlockCodec,
    start: u64,
    index: Option<&mut BlockIndex>,
    out: &mut impl Write,
) -> Result<DataBlocks, SquashWriteError> {
    rayon::in_place_scope_fifo(|scope| {
        let mut line = BlockPipeline {
            scope,
            codec,
            out,
            index,
            waiting: VecDeque::new(),
            room: in_flight(),
            block_size: usize::try_from(block_size).unwrap_or(usize::MAX),
            tails: [OpenFragment::default(), OpenFragment::default()],
            data: DataBlocks {
                end: start,
                ..DataBlocks::default()
            },
        };
        for body in bodies {
            line.add_body(body)?;
        }
        line.finish()
    })
}

/// Returns the maximum number of pending blocks.
fn in_flight() -> usize {
    (4 * rayon::current_num_threads()).clamp(8, 64)
}

/// The file or fragment that a block belongs to.
#[derive(Clone, Copy)]
enum BlockOwner {
    File { file: usize, block: usize },
    Fragment(usize),
}

/// A fragment block being filled.
#[derive(Default)]
struct OpenFragment {
    number: Option<usize>,
    bytes: Vec<u8>,
}

/// A compressed block, with its hash if the image gets an index.
type BlockResult<'t> = Result<(Block<'t>, Option<BlockHash>), SquashWriteError>;

struct BlockPipeline<'a, 'scope, W> {
    scope: &'a ScopeFifo<'scope>,
    codec: &'scope BlockCodec,
    out: &'a mut W,
    index: Option<&'a mut BlockIndex>,
    waiting: VecDeque<(BlockOwner, Receiver<BlockResult<'scope>>)>,
    room: usize,
    block_size: usize,
    /// One open fragment per [`BlockKind`], so that compressed and uncompressed files are not
    /// mixed.
    tails: [OpenFragment; 2],
    data: DataBlocks,
}

impl<'scope, W: Write> BlockPipeline<'_, 'scope, W> {
    fn add_body(&mut self, body: &'scope Body) -> Result<(), SquashWriteError> {
        let bytes: &'scope [u8] = body.bytes();
        self.data.content += bytes.len() as u64;
        let file = self.data.files.len();
        if *self.data.by_digest.entry(body.digest()).or_insert(file) != file {
            self.data.duplicates += 1;
            return Ok(());
        }
        let blocks = bytes.chunks_exact(self.block_size);
        let tail = blocks.remainder();
        self.data.files.push(BodyLocation {
            size: bytes.len() as u64,
            blocks: vec![0; blocks.len()],
            ..BodyLocation::default()
        });
        let nature = BlockKind::classify(bytes);
        for (block, bytes) in blocks.enumerate() {
            if is_zero(bytes) {
                self.data.files[file].sparse += bytes.len() as u64;
            } else {
                self.submit(
                    BlockOwner::File { file, block },
                    Cow::Borrowed(bytes),
                    nature,
                )?;
            }
        }
        if !tail.is_empty() {
            self.add_tail(file, tail, nature)?;
        }
        Ok(())
    }

    /// Adds a file's tail to a fragment block, first submitting the block if it is full. Call this
    /// only between files, because a file's blocks must be contiguous.
    fn add_tail(
        &mut self,
        file: usize,
        tail: &[u8],
        nature: BlockKind,
    ) -> Result<(), SquashWriteError> {
        // Leave space for frame overhead so that even an incompressible fragment block gets a
        // checksum. Only a tail that nearly fills a block on its own may lack one.
        let capacity = self.block_size - FRAME_OVERHEAD;
        if self.tails[fragment_slot(nature)].bytes.len() + tail.len() > capacity {
            self.close_fragment(nature)?;
        }
        let fragments = &mut self.data.fragments;
        let tails = &mut self.tails[fragment_slot(nature)];
        let number = *tails.number.get_or_insert_with(|| {
            fragments.push(Fragment::default());
            fragments.len() - 1
        });
        let narrow = |number: usize| {
            u32::try_from(number).map_err(|_| SquashWriteError::TooMany {
                what: "fragments",
                limit: u32::MAX.into(),
            })
        };
        self.data.files[file].tail = Some(Tail {
            fragment: narrow(number)?,
            offset: narrow(tails.bytes.len())?,
        });
        tails.bytes.reserve(self.block_size - tails.bytes.len());
        tails.bytes.extend_from_slice(tail);
        Ok(())
    }

    fn close_fragment(&mut self, nature: BlockKind) -> Result<(), SquashWriteError> {
        let tails = std::mem::take(&mut self.tails[fragment_slot(nature)]);
        match tails.number {
            Some(number) => self.submit(
                BlockOwner::Fragment(number),
                Cow::Owned(tails.bytes),
                nature,
            ),
            None => Ok(()),
        }
    }

    fn submit(
        &mut self,
        owner: BlockOwner,
        bytes: Cow<'scope, [u8]>,
        nature: BlockKind,
    ) -> Result<(), SquashWriteError> {
        while self.waiting.len() >= self.room {
            self.write_oldest()?;
        }
        let (done, result) = sync_channel(1);
        let codec = self.codec;
        // Readers reject a frame that is larger than its expected contents, which is one whole
        // block for both fragment and file blocks. Leave space for the padding that may be added
        // when the frame is written.
        let room = self.block_size - placement::MAX_PADDING;
        let is_indexed = self.index.is_some();
        self.scope.spawn_fifo(move |_| {
            let packed = codec.compress_block(bytes, nature, room).map(|block| {
                let hash = is_indexed.then(|| BlockHash::of(block.bytes()));
                (block, hash)
            });
            // The receiver is dropped if writing has failed.
            let _ = done.send(packed);
        });
        self.waiting.push_back((owner, result));
        Ok(())
    }

    /// Waits for the oldest pending block and writes it.
    fn write_oldest(&mut self) -> Result<(), SquashWriteError> {
        let Some((owner, result)) = self.waiting.pop_front() else {
            return Ok(());
        };
        let (mut block, hash) = wait_for_block(&result)?;
        let unpadded_length = block.bytes().len();
        if let Block::Zstd(frame) = &mut block {
            shift_off_page_boundary(frame, self.data.end);
        }
        let bytes = block.bytes();
        self.out.write_all(bytes)?;
        if let Some(BlockIndex(blocks)) = &mut self.index {
            let hash = hash.filter(|_| bytes.len() == unpadded_length);
            blocks.push(IndexedBlock {
                hash: hash.unwrap_or_else(|| BlockHash::of(bytes)),
                offset: self.data.end,
                length: bytes.len() as u64,
            });
        }
        // The length is at most one block (1 MiB).
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        let size = if block.is_raw() {
            self.data.unprotected += u64::from(length);
            length | DATA_RAW
        } else {
            length
        };
        let start = self.data.end;
        self.data.end += u64::from(length);
        match owner {
            BlockOwner::File { file, block } => {
                let stored = &mut self.data.files[file];
                stored.start.get_or_insert(start);
                stored.blocks[block] = size;
            }
            BlockOwner::Fragment(number) => self.data.fragments[number] = Fragment { start, size },
        }
        Ok(())
    }

    fn finish(mut self) -> Result<DataBlocks, SquashWriteError> {
        self.close_fragment(BlockKind::Plain)?;
        self.close_fragment(BlockKind::Packed)?;
        while !self.waiting.is_empty() {
            self.write_oldest()?;
        }
        Ok(self.data)
    }
}

const fn fragment_slot(nature: BlockKind) -> usize {
    match nature {
        BlockKind::Plain => 0,
        BlockKind::Packed => 1,
    }
}

/// Waits for a block. On a pool thread, this runs queued jobs in the meantime, since a
/// single-threaded pool would otherwise deadlock.
fn wait_for_block<'t>(result: &Receiver<BlockResult<'t>>) -> BlockResult<'t> {
    let lost = || {
        Err(SquashWriteError::Compress(
            "its thread ended early".to_owned(),
        ))
    };
    loop {
        match result.try_recv() {
            Ok(packed) => return packed,
            Err(TryRecvError::Disconnected) => return lost(),
            Err(TryRecvError::Empty) => {}
        }
        match rayon::yield_now() {
            Some(Yield::Executed) => {}
            Some(Yield::Idle) => match result.recv_timeout(Duration::from_millis(1)) {
                Ok(packed) => return packed,
                Err(RecvTimeoutError::Disconnected) => return lost(),
                Err(RecvTimeoutError::Timeout) => {}
            },
            None => return result.recv().unwrap_or_else(|_| lost()),
        }
    }
}
