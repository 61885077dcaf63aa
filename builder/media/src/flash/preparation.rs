//! Plans the changes that a flash makes to a medium in addition to writing the content.

use super::capacity;
use super::content::{DiskContent, DiskHead, PIECE};
use imgbuild_base::{AnyError, Failure, with_causes};
use imgbuild_formats::install_plan::{OldData, stale_offsets};
use imgbuild_formats::partitions::Partitions;
use std::io;
use std::ops::Range;

const MIB: u64 = PIECE;

/// Changes to make to a medium in addition to writing the image.
#[derive(Clone, Debug)]
pub(crate) struct WritePreparation {
    /// The piece that makes the medium bootable, which is written last.
    pub(crate) last: LastPiece,
    /// Ranges to clear of data left by earlier use.
    pub(crate) stale: Vec<Range<u64>>,
    /// The range to wipe of old data. Empty unless the node is encrypted.
    pub(crate) erased: Range<u64>,
    /// Offsets of the marks used to verify the medium's capacity.
    pub(crate) marks: Vec<u64>,
}

/// A piece that is written only after all others have reached the medium.
#[derive(Clone, Debug)]
pub(crate) struct LastPiece {
    /// Offset in bytes, a multiple of [`PIECE`].
    pub(crate) at: u64,
    pub(crate) bytes: Vec<u8>,
    /// Placeholder used until the piece is written. Consists of whole blocks and is followed by
    /// zeros.
    pub(crate) meanwhile: Vec<u8>,
}

pub(super) fn unreadable_image_error(error: io::Error) -> AnyError {
    let error = AnyError::from(error).as_failure(Failure::Verify);
    error.while_doing("the image cannot be read")
}

impl WritePreparation {
    /// Plans the flash for a medium of `size` bytes.
    pub(crate) fn new(content: &dyn DiskContent, size: u64) -> Result<Self, AnyError> {
        let head = DiskHead::of(content).map_err(unreadable_image_error)?;
        let partitions = Partitions::primary(&head).map_err(|error| {
            let why = with_causes(&error);
            Failure::Verify.error(format!("the image has no partition table: {why}"))
        })?;
        let partitions = partitions.ranges();
        let boot = partitions.first().ok_or_else(|| {
            Failure::Verify.error("the image has no partition: expected the boot partition first")
        })?;
        let [state, backup] = stale_offsets(boot.end);
        let ends = [state, backup, size.saturating_sub(MIB)];
        let stale = ends.into_iter().filter(|&at| at >= MIB && at < size);
        let marks =
            capacity::mark_offsets(content.size().get().max(state + MIB), size, content.total());
        Ok(Self {
            last: LastPiece {
                at: 0,
                bytes: head.bytes,
                meanwhile: Vec::new(),
            },
            stale: stale.map(|at| at..(at + MIB).min(size)).collect(),
            erased: 0..0,
            marks,
        })
    }

    /// Also erases everything from the end of the last piece up to `end`, if `old_data` is
    /// [`OldData::Erase`].
    pub(crate) fn with_erase(mut self, old_data: OldData, end: u64) -> Self {
        if old_data == OldData::Erase {
            self.erased = (self.last.at + PIECE).min(end)..end;
        }
        self
    }
}
