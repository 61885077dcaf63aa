//! Lays out an image's boot file system again, for a partition of a different size or with the
//! owner's boot options.

use super::boot_options::BootOptions;
use super::content::DiskContent;
use super::preparation::unreadable_image_error;
use imgbuild_base::{AnyError, ByteSize, Epoch, Failure, Meta, Tree, TreePath};
use imgbuild_formats::boot_partition::BOOT_OPTIONS;
use imgbuild_formats::disk::{DiskImage, Extent};
use imgbuild_formats::fat;
use imgbuild_formats::source::SourceRange;
use std::ops::Range;

/// An image, split into the files of its boot partition and everything else.
pub(super) struct UnpackedImage {
    pub(super) files: Tree,
    info: fat::Info,
    boot: Range<u64>,
    /// The partition tables and the BIOS boot loader.
    rest: Vec<Extent>,
    size: ByteSize,
}

/// An image with a new boot file system.
pub(super) struct RebuiltImage {
    pub(super) disk: DiskImage,
    pub(super) free: ByteSize,
}

impl UnpackedImage {
    /// Reads an image whose `boot` partition is aligned to [`PIECE`](super::content::PIECE).
    pub(super) fn read(image: &dyn DiskContent, boot: &Range<u64>) -> Result<Self, AnyError> {
        let (mut inside, mut rest) = (Vec::new(), Vec::new());
        let walked = image.walk(&mut |at, piece| {
            let extents = if boot.contains(&at) {
                &mut inside
            } else {
                &mut rest
            };
            // An image file also has the empty space for /var.
            if at < boot.end || !imgbuild_formats::disk::is_zero(piece) {
                extents.push(Extent::new(at, piece.to_vec()));
            }
            Ok(())
        });
        walked.map_err(unreadable_image_error)?;
        let disk = DiskImage::new(image.size(), inside).map_err(rebuild_error)?;
        let volume = SourceRange::new(&disk, boot.clone()).map_err(rebuild_error)?;
        Ok(Self {
            files: fat::read_source(&volume).map_err(rebuild_error)?,
            info: fat::info(&volume).map_err(rebuild_error)?,
            boot: boot.clone(),
            rest,
            size: image.size(),
        })
    }

    /// Lays out the files in a boot partition that ends at `end`. Unless that is where the image's
    /// partition ends, the result ends there too, and its partition table must be replaced.
    pub(super) fn rebuild(
        mut self,
        end: u64,
        options: Option<&BootOptions>,
    ) -> Result<RebuiltImage, AnyError> {
        let times = self.files.iter().map(|(_, entry)| entry.meta.mtime);
        let epoch = times.max().unwrap_or(Epoch::ZERO);
        if let Some(options) = options {
            let path = TreePath::new(BOOT_OPTIONS).map_err(rebuild_error)?;
            let content = options.as_bytes().to_vec();
            self.files.put_file(path, Meta::root(0o644, epoch), content);
        }
        let size = ByteSize::bytes(end - self.boot.start);
        let needed = fat::min_size(&self.files, ByteSize::default()).map_err(rebuild_error)?;
        if needed > size {
            let error = format!("its boot partition is {size}, but the new system needs {needed}");
            return Err(Failure::Device.error(error).hint(
                "see \"Enlarge the boot partition\" in docs/cards.md, or write it without --keep-state and \
                 let the node rejoin with `imgbuild member NAME replace NODE`",
            ));
        }
        let (max_size, disk_size) = if end == self.boot.end {
            // Tables are rounded up, so even ordinary ones allow for a few more clusters.
            let max_size = self.info.max_size.get() >> 20 << 20;
            (ByteSize::bytes(max_size), self.size)
        } else {
            self.rest.retain(|extent| extent.offset < self.boot.start);
            (size, ByteSize::bytes(end))
        };
        let options = fat::VolumeOptions {
            volume_id: self.info.volume_id,
            label: self.info.label.parse().map_err(rebuild_error)?,
            size,
            epoch,
            hidden_sectors: self.info.hidden_sectors,
            last: Vec::new(),
        };
        let volume =
            fat::layout_growable(&self.files, &options, max_size).map_err(rebuild_error)?;
        let extents = volume.extents.into_iter();
        let extents = extents.map(|extent| extent.shifted(self.boot.start));
        Ok(RebuiltImage {
            disk: DiskImage::new(disk_size, extents.chain(self.rest)).map_err(rebuild_error)?,
            free: volume.free,
        })
    }
}

fn rebuild_error(error: impl std::error::Error + Send + Sync + 'static) -> AnyError {
    let error = Failure::Other.error(error);
    error.while_doing("the image's boot partition cannot be adapted to the disk")
}
