//! Opens the disk that a node is moving away from. It is never written to.

use super::boot_options::BootOptions;
use super::boot_volume::UnpackedImage;
use super::content::{DiskContent, DiskHead};
use super::host::{DiskRefusal, PathKind, SysRoot};
use super::preparation::unreadable_image_error;
use super::used_disk::{UsedDisk, find_boot_partition};
use crate::inspect::NodeIdentity;
use crate::medium::{LARGEST, Medium};
use crate::{ext4, luks};
use imgbuild_base::{AnyError, Failure};
use imgbuild_formats::disk::DiskImage;
use imgbuild_recipe::resolved::Encryption;
use rustix::process::{FlockType, fcntl_getlk};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// A disk that is not in use, and holds a given node's data.
#[derive(Debug)]
pub struct OldDisk {
    pub(super) medium: Medium,
    /// The part of the state partition that its file system uses. `None` if /var is on a different
    /// disk.
    pub(super) state: Option<Range<u64>>,
    options: Option<BootOptions>,
    /// The number of partitions after the state partition, which are not copied.
    pub extra_partitions: usize,
}

impl OldDisk {
    /// Checks that the state partition at `path` can be copied to `target`, and that `node` can
    /// open it there.
    pub fn open(
        host: &SysRoot,
        path: &Path,
        target: &Path,
        image: &dyn DiskContent,
        node: &NodeIdentity,
        encrypt: Encryption,
    ) -> Result<Self, AnyError> {
        let open = || {
            let medium = Medium::open(path, LARGEST)?;
            check_distinct(path, target)?;
            check_unused(host, path)?;
            let disk = UsedDisk::read(&medium, image, node).map_err(|error| {
                error.hint("pass the disk that this node has been running from")
            })?;
            let mut extra_partitions = 0;
            if let Some(state) = &disk.state {
                check_encryption(&medium, state.start, encrypt)?;
                let partitions = disk.table.ranges().into_iter();
                extra_partitions = partitions.filter(|it| it.start >= state.end).count();
            }
            Ok(Self {
                extra_partitions,
                state: disk.state.map(|state| trim_to_file_system(&medium, state)),
                options: disk.options,
                medium,
            })
        };
        open().map_err(|error: AnyError| {
            let error = error.as_failure(Failure::Device);
            error.while_doing(format!("cannot copy /var from {}", path.display()))
        })
    }

    /// Whether /var is on this disk.
    pub const fn has_state(&self) -> bool {
        self.state.is_some()
    }

    /// Returns `image` with this disk's boot options, or `None` if it has none.
    pub(super) fn add_options(
        &self,
        image: &dyn DiskContent,
    ) -> Result<Option<DiskImage>, AnyError> {
        let Some(options) = &self.options else {
            return Ok(None);
        };
        let boot = find_boot_partition(&DiskHead::of(image).map_err(unreadable_image_error)?)?;
        let rebuilt = UnpackedImage::read(image, &boot)?.rebuild(boot.end, Some(options))?;
        Ok(Some(rebuilt.disk))
    }
}

/// Leaves out the end of a partition whose file system was shrunk to fit the new disk.
fn trim_to_file_system(disk: &Medium, state: Range<u64>) -> Range<u64> {
    let size = ext4::read_clean_size(disk, state.start);
    let end = size.and_then(|size| state.start.checked_add(size));
    state.start..end.map_or(state.end, |end| end.min(state.end))
}

fn check_distinct(path: &Path, target: &Path) -> Result<(), AnyError> {
    let (old, new) = (fs_err::metadata(path)?, fs_err::metadata(target)?);
    let is_same_device = old.rdev() != 0 && old.rdev() == new.rdev();
    if is_same_device || (old.dev(), old.ino()) == (new.dev(), new.ino()) {
        let error = Failure::Device.error("it is also the disk to write to");
        return Err(error.hint("to keep /var on the same disk, pass --keep-state instead"));
    }
    Ok(())
}

/// A copy of a file system that is being changed would be corrupt.
fn check_unused(host: &SysRoot, path: &Path) -> Result<(), AnyError> {
    let mut uses = match host.classify_path(path)? {
        PathKind::Partition(disk) => {
            let error = format!("it is a partition of {}", disk.display());
            return Err(Failure::Device.error(error).hint("use the whole disk"));
        }
        PathKind::Disk(disk) => disk.uses,
        PathKind::Backing(device) => vec![format!("it is part of /dev/{device}")],
        PathKind::File(_) | PathKind::Neither => Vec::new(),
    };
    // QEMU locks its disks. Some file systems do not support locks.
    let file = fs_err::File::open(path)?;
    if let Ok(Some(_)) = fcntl_getlk(file.file(), &FlockType::WriteLock.into()) {
        uses.push("another program has locked it".to_owned());
    }
    if uses.is_empty() {
        return Ok(());
    }
    let error = Failure::Device.error(DiskRefusal::InUse(uses));
    Err(error.hint("shut the node down, and unmount its disk"))
}

fn check_encryption(disk: &Medium, state: u64, encrypt: Encryption) -> Result<(), AnyError> {
    let problem = match luks::read_uuid(disk, state) {
        Some(_) if !encrypt.is_on() => "it is encrypted, but the recipe's node is not",
        None if encrypt.is_on() => "it is not encrypted, but the recipe's node is",
        _ => return Ok(()),
    };
    let hint = "set `image.encrypt` as it was when the old disk was written";
    Err(Failure::Device.error(problem).hint(hint))
}
