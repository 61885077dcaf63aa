//! Combines a node's image with the state partition of its old disk, to move it to a new one.
//!
//! The result is an ordinary image. The node grows both file systems when it boots.

use super::content::{DiskContent, DiskHead, PIECE};
use super::preparation::unreadable_image_error;
use imgbuild_base::{AnyError, ByteSize, Digest, Failure};
use imgbuild_formats::disk::{DiskImage, Extent, SECTOR};
use imgbuild_formats::gpt::{self, GptPartition, Guid};
use imgbuild_formats::partitions::Partitions;
use imgbuild_formats::source::Source;
use imgbuild_formats::{fat, mbr};
use std::error::Error;
use std::io;
use std::ops::Range;

/// The boot partition gets an eighth of a large disk, as in `overlays/initramfs/boot-growth`.
const BOOT_DIVISOR: u64 = 8;

pub(super) struct MovedDisk<'a, S> {
    image: &'a dyn DiskContent,
    /// The end of the image's own boot partition.
    image_end: u64,
    /// The first piece, with the new partition table.
    head: Vec<u8>,
    /// The backup GPT, if any.
    tail: Option<Extent>,
    old: &'a S,
    old_state: Range<u64>,
    /// The offset of the state partition on the new disk.
    state: u64,
    size: ByteSize,
}

impl<'a, S: Source> MovedDisk<'a, S> {
    /// Lays out a disk of at most `capacity` bytes.
    pub(super) fn new(
        image: &'a dyn DiskContent,
        old: &'a S,
        old_state: Range<u64>,
        capacity: u64,
    ) -> Result<Self, AnyError> {
        let mut head = DiskHead::of(image).map_err(unreadable_image_error)?;
        let table = Partitions::primary(&head).map_err(layout_error)?;
        let boot = table.ranges().into_iter().next();
        let boot = boot.ok_or_else(|| layout_error("the image has no partition"))?;
        let volume = DiskHead::read_partition(image, &boot).map_err(unreadable_image_error)?;
        let limit = fat::info(&volume).map_err(layout_error)?.max_size.get();

        let length = old_state.end - old_state.start;
        let backup = match table {
            Partitions::Mbr(_) => 0,
            Partitions::Gpt(_) => (gpt::FIRST_USABLE - 1) * SECTOR,
        };
        let state = state_offset(&boot, limit, length + backup, capacity)?;
        let size = (state + length + backup).next_multiple_of(PIECE);
        let size = ByteSize::bytes(size.min(capacity / SECTOR * SECTOR));
        let table = with_state(table, state..state + length, size).map_err(layout_error)?;
        let mut extents = table.extents().iter();
        if let Some(primary) = extents.next() {
            let range = mbr::BOOT_CODE..primary.bytes.len();
            head.bytes[range.clone()].copy_from_slice(&primary.bytes[range]);
        }
        Ok(Self {
            image,
            image_end: boot.end,
            head: head.bytes,
            tail: extents.next().cloned(),
            old,
            old_state,
            state,
            size,
        })
    }
}

/// Returns where the boot partition ends, if it can grow to `limit` bytes and `rest` bytes follow.
fn state_offset(boot: &Range<u64>, limit: u64, rest: u64, capacity: u64) -> Result<u64, AnyError> {
    let needed = boot.end + rest;
    if needed > capacity {
        let error = Failure::Device.error(format!(
            "it has {} MiB, but the new system and the old /var need {} MiB",
            capacity >> 20,
            needed.div_ceil(1 << 20)
        ));
        return Err(error.hint(
            "use a larger disk or file, or shrink /var first: see \"Enlarge the boot partition\" in docs/cards.md",
        ));
    }
    let wanted = boot.start + limit.min(capacity / BOOT_DIVISOR);
    Ok((wanted.min(capacity - rest) / PIECE * PIECE).max(boot.end))
}

/// Adds the state partition to a table, and extends the first partition up to it.
fn with_state(
    table: Partitions,
    state: Range<u64>,
    size: ByteSize,
) -> Result<DiskImage, Box<dyn Error + Send + Sync>> {
    let (first, end) = (state.start / SECTOR, state.end / SECTOR);
    let extents = match table {
        Partitions::Mbr(mut table) => {
            let boot = &mut table.partitions[0];
            boot.sectors = u32::try_from(first)? - boot.first;
            table.partitions.push(mbr::MbrPartition {
                active: false,
                kind: mbr::LINUX,
                first: first.try_into()?,
                sectors: (end - first).try_into()?,
            });
            table.extents(size)?
        }
        Partitions::Gpt(mut table) => {
            table.partitions[0].last = first - 1;
            table.partitions.push(GptPartition {
                kind: Guid::LINUX_DATA,
                guid: Guid::derived("state", Digest::of(table.disk.to_string().as_bytes())),
                name: "state".to_owned(),
                first,
                last: end - 1,
                attributes: 0,
            });
            table.extents(size)?
        }
    };
    Ok(DiskImage::new(size, extents)?)
}

fn layout_error(error: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    let error = Failure::Other.error(error);
    error.while_doing("laying out its partitions")
}

impl<S: Source> DiskContent for MovedDisk<'_, S> {
    fn size(&self) -> ByteSize {
        self.size
    }

    fn total(&self) -> u64 {
        self.image.total().min(self.image_end) + (self.old_state.end - self.old_state.start)
    }

    fn is_sparse(&self) -> bool {
        true
    }

    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()> {
        each(0, &self.head)?;
        self.image.walk(&mut |at, bytes| {
            if (PIECE..self.image_end).contains(&at) {
                each(at, bytes)?;
            }
            Ok(())
        })?;
        let mut at = self.old_state.start;
        while at < self.old_state.end {
            let length = PIECE.min(self.old_state.end - at);
            let length = usize::try_from(length).map_err(io::Error::other)?;
            let bytes = self.old.bytes(at, length).map_err(|error| {
                io::Error::other(format!("reading the old disk at offset {at}: {error}"))
            })?;
            each(self.state + (at - self.old_state.start), &bytes)?;
            at += PIECE;
        }
        let Some(tail) = &self.tail else {
            return Ok(());
        };
        // Single sectors never cross the end of a piece.
        let mut sectors = (tail.offset..).step_by(512).zip(tail.bytes.chunks(512));
        sectors.try_for_each(|(at, sector)| each(at, sector))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Tree};
    use std::os::unix::fs::FileExt as _;
    use std::process::Command;

    /// Returns an image as for a Raspberry Pi, with a boot partition from 4 to 44 MiB.
    fn card_image() -> DiskImage {
        let options = fat::VolumeOptions {
            volume_id: 1,
            label: "BOOT".parse().unwrap(),
            size: ByteSize::mib(40),
            epoch: Epoch::ZERO,
            hidden_sectors: 8192,
            last: Vec::new(),
        };
        let table = mbr::MbrTable {
            signature: 1,
            partitions: vec![mbr::MbrPartition {
                active: true,
                kind: mbr::FAT32,
                first: 8192,
                sectors: 81_920,
            }],
        };
        let volume = fat::layout(&Tree::new(), &options).unwrap().extents;
        let mut extents = table.extents(ByteSize::mib(44)).unwrap();
        extents.extend(volume.into_iter().map(|extent| extent.shifted(4 << 20)));
        DiskImage::new(ByteSize::mib(44), extents).unwrap()
    }

    #[test]
    fn adds_the_state_to_an_mbr() {
        let old = DiskImage::new(ByteSize::mib(3), [Extent::new(2 << 20, "data")]).unwrap();
        let (image, card) = (card_image(), tempfile::NamedTempFile::new().unwrap());
        let moved = MovedDisk::new(&image, &old, 1 << 20..3 << 20, 4 << 30).unwrap();
        let file = card.as_file();
        moved
            .walk(&mut |at, bytes| file.write_all_at(bytes, at))
            .unwrap();

        let mut sfdisk = Command::new("sfdisk");
        sfdisk
            .args(["-ql", "-o", "start,sectors,id"])
            .arg(card.path());
        let table = String::from_utf8(sfdisk.output().unwrap().stdout).unwrap();
        let fields: Vec<&str> = table.split_whitespace().skip(3).collect();
        assert_eq!(fields, ["8192", "81920", "c", "90112", "4096", "83"]);
        let mut data = [0; 4];
        file.read_exact_at(&mut data, 45 << 20).unwrap();
        assert_eq!(&data, b"data");
    }

    #[test]
    fn boot_partition_grows_as_far_as_its_tables_and_the_old_data_allow() {
        let offset = |rest: u64, capacity: u64| {
            let offset = state_offset(&(1 << 20..151 << 20), 1 << 30, rest << 20, capacity << 20);
            offset.ok().map(|offset| offset >> 20)
        };
        assert_eq!(offset(200, 350), None);
        assert_eq!(offset(200, 351), Some(151));
        assert_eq!(offset(200, 4096), Some(513));
        assert_eq!(offset(3800, 4096), Some(296));
        assert_eq!(offset(200, 65_536), Some(1025));
    }
}
