//! Rewrites the system on a node's existing disk while keeping its state partition and its boot
//! options.

use super::boot_volume::{RebuiltImage, UnpackedImage};
use super::content::{DiskContent, DiskHead, PIECE, read_piece};
use super::preparation::{LastPiece, WritePreparation};
use super::used_disk::{
    Placeholder, UsedDisk, cannot_keep_error, comparison_error, find_boot_partition,
};
use crate::inspect::NodeIdentity;
use imgbuild_base::{AnyError, ByteSize};
use imgbuild_formats::boot_partition::BOOT_OPTIONS;
use imgbuild_formats::fat;
use imgbuild_formats::partitions::Partitions;
use imgbuild_formats::source::Source;
use std::io;
use std::ops::Range;

/// Size of the boot code in the first sector, before the partition table or protective MBR.
const CODE: usize = 440;
/// Combined size of the protective MBR and the GPT that follows it (UEFI 2.10, 5.3).
const GPT: usize = 34 * 512;

/// The part of an image that precedes an existing state partition.
pub(super) struct SystemImage<'a> {
    image: &'a dyn DiskContent,
    /// Replaces `image` if its boot file system does not suit the medium.
    rebuilt: Option<RebuiltImage>,
    /// The first piece of the image, patched with the medium's partition table.
    head: Vec<u8>,
    boot: Range<u64>,
    /// Whether `boot` is smaller than the image's boot partition.
    is_shrunk: bool,
    /// The offset from which the medium stays as it is.
    end: u64,
    placeholder: Placeholder,
}

impl<'a> SystemImage<'a> {
    /// Checks that `card` is the disk of `node` and that the new image fits before the state
    /// partition.
    pub(super) fn find(
        card: &(impl Source + ?Sized),
        image: &'a dyn DiskContent,
        node: &NodeIdentity,
    ) -> Result<Self, AnyError> {
        let mut head = DiskHead::of(image).map_err(comparison_error)?;
        let new = find_boot_partition(&head)?;
        let old = UsedDisk::read(card, image, node)?;
        if new.start != old.boot.start || new.start % PIECE != 0 {
            return Err(cannot_keep_error(format!(
                "its boot partition starts at {}, but the image's starts at {}",
                ByteSize::bytes(old.boot.start),
                ByteSize::bytes(new.start)
            )));
        }
        let can_grow = old.state.is_none() && (old.boot.end..=card.size().get()).contains(&new.end);
        // A node with a GPT grows its partition when it boots, and an MBR is replaced atomically.
        let (boot, table_end) = match old.table {
            Partitions::Mbr(_) if can_grow => (new.clone(), CODE),
            Partitions::Mbr(_) => (old.boot, 512),
            Partitions::Gpt(_) => (old.boot, GPT),
        };
        let table = card.bytes(CODE as u64, table_end - CODE);
        head.bytes[CODE..table_end].copy_from_slice(&table.map_err(comparison_error)?);
        let rebuilt = if old.options.is_some() || !can_fill(image, &new, boot.end)? {
            Some(UnpackedImage::read(image, &new)?.rebuild(boot.end, old.options.as_ref())?)
        } else {
            None
        };
        Ok(Self {
            image,
            rebuilt,
            head: head.bytes,
            is_shrunk: boot.end < new.end,
            end: old.state.map_or(boot.end, |state| state.start),
            boot,
            placeholder: Placeholder {
                owner: node.to_string(),
                options: old.options,
            },
        })
    }

    /// Describes how the result differs from the image.
    pub(super) fn list_notes(&self) -> Vec<String> {
        let size = ByteSize::bytes(self.boot.end - self.boot.start);
        let shrunk = self.rebuilt.as_ref().filter(|_| self.is_shrunk);
        let shrunk = shrunk.map(|RebuiltImage { free, .. }| {
            format!("the boot partition keeps its size of {size}, which leaves {free} for updates")
        });
        let options =
            (self.placeholder.options.as_ref()).map(|_| format!("keeping {BOOT_OPTIONS}"));
        shrunk.into_iter().chain(options).collect()
    }

    fn content(&self) -> &dyn DiskContent {
        match &self.rebuilt {
            Some(rebuilt) => &rebuilt.disk,
            None => self.image,
        }
    }

    /// Plans the write. Until the last step, the boot partition holds a [`Placeholder`] instead of a
    /// file system, so an interrupted flash can be retried.
    pub(super) fn preparation(&self) -> io::Result<WritePreparation> {
        Ok(WritePreparation {
            last: LastPiece {
                at: self.boot.start,
                bytes: read_piece(self.content(), self.boot.start)?,
                meanwhile: self.placeholder.encode(),
            },
            stale: Vec::new(),
            erased: 0..0,
            marks: Vec::new(),
        })
    }
}

/// Whether the file system in the image's partition `boot` ends at `end`, or can grow up to there.
fn can_fill(image: &dyn DiskContent, boot: &Range<u64>, end: u64) -> Result<bool, AnyError> {
    if end <= boot.end {
        return Ok(end == boot.end);
    }
    let volume = DiskHead::read_partition(image, boot).map_err(comparison_error)?;
    Ok(fat::info(&volume).is_ok_and(|info| end - boot.start <= info.max_size.get()))
}

impl DiskContent for SystemImage<'_> {
    fn size(&self) -> ByteSize {
        ByteSize::bytes(self.end)
    }

    fn total(&self) -> u64 {
        self.content().total()
    }

    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()> {
        each(0, &self.head)?;
        self.content().walk(&mut |at, bytes| {
            // After the boot partition, an image contains only the backup partition table.
            let length = self.end.saturating_sub(at).min(bytes.len() as u64);
            let length = usize::try_from(length).map_err(io::Error::other)?;
            if at < PIECE || length == 0 {
                Ok(())
            } else {
                each(at, &bytes[..length])
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::boot_options::BootOptions;
    use super::super::target::testing::{Fault, Memory};
    use super::super::write::write;
    use super::*;
    use imgbuild_base::{Epoch, Events, Meta, Tree, TreePath};
    use imgbuild_formats::disk::{DiskImage, SECTOR};
    use imgbuild_formats::mbr;
    use imgbuild_formats::source::SourceRange;
    use std::io::Read as _;

    const MIB: usize = 1 << 20;
    /// The first sector of the boot partition.
    const BOOT: u32 = 4 * 2048;
    const OPTIONS: &[u8] = b"imgbuild.wait=120\r\nimgbuild.state=other-disk\r\n";

    /// Returns a table for partitions with a first sector and a size in MiB.
    fn table(partitions: &[(u32, u32)]) -> mbr::MbrTable {
        let partitions = partitions.iter().map(|&(first, mib)| mbr::MbrPartition {
            active: false,
            kind: mbr::FAT32,
            first,
            sectors: mib * 2048,
        });
        mbr::MbrTable {
            signature: 1,
            partitions: partitions.collect(),
        }
    }

    /// Returns an image with a boot partition of 40 MiB.
    fn image() -> DiskImage {
        let mut files = Tree::new();
        let kernel = TreePath::new("vmlinuz").unwrap();
        files.put_file(kernel, Meta::root(0o644, Epoch::ZERO), vec![0xF1; 2 * MIB]);
        let options = fat::VolumeOptions {
            volume_id: 1,
            label: "BOOT".parse().unwrap(),
            size: ByteSize::mib(40),
            epoch: Epoch::ZERO,
            hidden_sectors: BOOT,
            last: Vec::new(),
        };
        let volume = fat::layout(&files, &options).unwrap().extents.into_iter();
        let mut extents = table(&[(BOOT, 40)]).extents(ByteSize::mib(44)).unwrap();
        extents.extend(volume.map(|extent| extent.shifted(u64::from(BOOT) * SECTOR)));
        DiskImage::new(ByteSize::mib(44), extents).unwrap()
    }

    fn node(name: &str) -> NodeIdentity {
        NodeIdentity {
            cluster: "home".to_owned(),
            node: name.to_owned(),
        }
    }

    /// Returns a disk left by an interrupted flash.
    fn card(partitions: &[(u32, u32)], options: &[u8], fault: Fault) -> Memory {
        let mut card = Memory::used(56 * MIB, fault);
        let size = ByteSize::mib(56);
        let table = DiskImage::new(size, table(partitions).extents(size).unwrap()).unwrap();
        table.reader().read_exact(&mut card.bytes[..512]).unwrap();
        let placeholder = Placeholder {
            owner: node("a").to_string(),
            options: BootOptions::new(options).unwrap(),
        };
        let block = placeholder.encode();
        card.bytes[partitions[0].0 as usize * 512..][..block.len()].copy_from_slice(&block);
        card
    }

    /// Flashes a card, interrupted after each possible number of writes. Returns the size in MiB of
    /// the boot partition, which its file system must fill.
    fn flash_with_interruptions(partitions: &[(u32, u32)], options: &[u8]) -> u64 {
        let image = image();
        let state = partitions.get(1).map_or(44 * MIB, |it| it.0 as usize * 512);
        for writes in 0.. {
            let mut card = card(partitions, options, Fault::Vanishes(writes));
            let before = card.bytes.clone();
            let kept = SystemImage::find(&before[..], &image, &node("a")).unwrap();
            let done = write(
                &mut card,
                &kept,
                &kept.preparation().unwrap(),
                &Events::none(),
            );
            assert!(card.bytes[state..] == before[state..], "/var was touched");
            let table = Partitions::read(&card.bytes[..]).unwrap().ranges();
            assert_eq!(table.len(), partitions.len());
            if done.is_ok() {
                assert!(writes > 3, "{writes}");
                let volume = SourceRange::new(&card.bytes[..], table[0].clone()).unwrap();
                let files = fat::read_source(&volume).unwrap();
                assert_eq!(files.file("vmlinuz").unwrap().len(), 2 * MIB);
                assert_eq!(files.file(BOOT_OPTIONS).map_or(&[][..], |it| it), options);
                assert_eq!(fat::info(&volume).unwrap().size, volume.size());
                return volume.size().get() >> 20;
            }
            let again = UsedDisk::read(&card.bytes[..], &image, &node("a"));
            let again = again.unwrap_or_else(|error| panic!("after {writes} writes: {error}"));
            assert_eq!(again.options, BootOptions::new(options).unwrap());
        }
        unreachable!("the writes are finite")
    }

    #[test]
    fn interrupted_flash_keeps_the_partitions_and_the_options() {
        for (mib, options) in [(36, &b""[..]), (40, b""), (40, OPTIONS), (48, b"")] {
            let partitions = [(BOOT, mib), (BOOT + mib * 2048, 4)];
            assert_eq!(
                flash_with_interruptions(&partitions, options),
                u64::from(mib)
            );
        }
    }

    #[test]
    fn boot_partition_grows_if_var_is_on_a_different_disk() {
        assert_eq!(flash_with_interruptions(&[(BOOT, 36)], OPTIONS), 40);
    }

    #[test]
    fn rejects_wrong_node_and_incompatible_layout() {
        let refusal = |partitions: &[(u32, u32)], options: &[u8], name| {
            let (card, image) = (card(partitions, options, Fault::None), image());
            let found = SystemImage::find(&card.bytes[..], &image, &node(name));
            found.err().unwrap().to_string()
        };
        let state = (48 * 2048, 4);
        assert!(refusal(&[(BOOT, 40), state], b"", "b").contains("not of b"));
        assert!(refusal(&[(BOOT, 40)], OPTIONS, "b").contains("not of b"));
        let shifted = refusal(&[(2048, 40), state], b"", "a");
        assert!(shifted.contains("starts at 1 MiB, but the image's starts at 4 MiB"));
        let undone = [OPTIONS, b"imgbuild.state=same-disk"].concat();
        assert!(refusal(&[(BOOT, 40)], &undone, "a").contains("no state partition"));
    }
}
