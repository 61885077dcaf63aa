//! Formats for sending a node only the blocks of a file that it lacks.
//!
//! The sender passes the new file's [`BlockIndex`] to the node. The node's agent (`agent.d/delta`)
//! looks these blocks up in its own files, and answers with a [`Delta`]. The sender fills in the
//! missing bytes, so it never needs the old files. `docs/boot-partition.md` specifies both formats.

mod index;
mod steps;

pub(crate) use index::{BlockHash, IndexedBlock};
pub use index::{BlockIndex, MIN_INDEXED_SIZE};
pub use steps::Delta;
