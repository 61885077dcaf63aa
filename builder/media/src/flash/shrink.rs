//! Fits an image's boot files into a smaller boot partition.

use super::content::DiskContent;
use super::preparation::unreadable_image_error;
use imgbuild_base::{AnyError, ByteSize, Epoch, Failure};
use imgbuild_formats::disk::DiskImage;
use imgbuild_formats::fat;
use std::io;
use std::ops::Range;

/// A disk with nothing on it but the shrunk boot file system.
pub(super) struct ShrunkDisk {
    pub(super) disk: DiskImage,
    pub(super) free: ByteSize,
}

/// Lays out the files of the image's partition `from` in the partition `to`, with less free space.
pub(super) fn shrink(
    image: &dyn DiskContent,
    from: &Range<u64>,
    to: &Range<u64>,
) -> Result<ShrunkDisk, AnyError> {
    let volume = read_partition(image, from).map_err(unreadable_image_error)?;
    let info = fat::info(&volume[..]).map_err(shrink_error)?;
    let files = fat::read(&volume.into()).map_err(shrink_error)?;
    let size = ByteSize::bytes(to.end - to.start);
    let needed = fat::min_size(&files, ByteSize::default()).map_err(shrink_error)?;
    if needed > size {
        let error = format!("its boot partition is {size}, but the new system needs {needed}");
        return Err(Failure::Device.error(error).hint(
            "move the node to a larger disk with --state-from, or write it without --keep-state and \
             let the node rejoin with `imgbuild member NAME replace NODE`",
        ));
    }
    let times = files.iter().map(|(_, entry)| entry.meta.mtime);
    let options = fat::VolumeOptions {
        volume_id: info.volume_id,
        label: info.label.parse().map_err(shrink_error)?,
        size,
        epoch: times.max().unwrap_or(Epoch::ZERO),
        hidden_sectors: info.hidden_sectors,
        last: Vec::new(),
    };
    let volume = fat::layout(&files, &options).map_err(shrink_error)?;
    let extents = volume.extents.into_iter();
    let extents = extents.map(|extent| extent.shifted(to.start));
    Ok(ShrunkDisk {
        disk: DiskImage::new(ByteSize::bytes(to.end), extents).map_err(shrink_error)?,
        free: volume.free,
    })
}

/// Reads a partition that starts at a multiple of [`PIECE`](super::content::PIECE).
fn read_partition(image: &dyn DiskContent, partition: &Range<u64>) -> io::Result<Vec<u8>> {
    let offset = |at: u64| usize::try_from(at - partition.start).map_err(io::Error::other);
    let mut volume = vec![0; offset(partition.end)?];
    image.walk(&mut |at, piece| {
        if partition.contains(&at) {
            let rest = &mut volume[offset(at)?..];
            let length = piece.len().min(rest.len());
            rest[..length].copy_from_slice(&piece[..length]);
        }
        Ok(())
    })?;
    Ok(volume)
}

fn shrink_error(error: impl std::error::Error + Send + Sync + 'static) -> AnyError {
    let error = Failure::Other.error(error);
    error.while_doing("the image's boot partition cannot be made smaller")
}
