//! Rewrites the system on a node's existing disk while keeping its partition table and state
//! partition.

use super::content::{DiskContent, DiskHead, PIECE, read_piece};
use super::preparation::{LastPiece, WritePreparation};
use super::shrink::{ShrunkDisk, shrink};
use crate::inspect::{LIMITS, NodeIdentity};
use crate::luks;
use crate::medium::Medium;
use crate::opened::ENCRYPTED_NODE;
use imgbuild_base::{AnyError, ByteSize, Failure, TreePath, with_causes};
use imgbuild_cluster::identity::NODE_IDENTITY;
use imgbuild_formats::fat::{self, ListedKind};
use imgbuild_formats::partitions::{Partitions, PartitionsError};
use imgbuild_formats::source::{Source, SourceRange};
use imgbuild_formats::squashfs;
use std::io;
use std::ops::Range;
use std::path::Path;

/// Marker at the start of a boot partition that is being written, followed by the node and cluster
/// names.
const UNFINISHED: &str = "imgbuild: this is becoming the disk of ";
/// Size of the boot code in the first sector, before the partition table or protective MBR.
const CODE: usize = 440;
/// Combined size of the protective MBR and the GPT that follows it (UEFI 2.10, 5.3).
const GPT: usize = 34 * 512;
/// Size of the unit that a medium writes atomically, in bytes.
const BLOCK: usize = 4096;

/// The partitions of a disk that a node has booted from.
pub(super) struct UsedDisk {
    pub(super) table: Partitions,
    boot: Range<u64>,
    pub(super) state: Range<u64>,
}

impl UsedDisk {
    /// Checks that `card` holds the data of `node`.
    pub(super) fn read(
        card: &(impl Source + ?Sized),
        node: &NodeIdentity,
    ) -> Result<Self, AnyError> {
        let table = Partitions::read(card).map_err(not_a_node_error)?;
        let mut partitions = table.ranges().into_iter();
        let boot = partitions.next().ok_or_else(no_state_error)?;
        // The state partition's number varies, because only some disks have a partition for GRUB.
        let later = partitions.filter(|partition| partition.start >= boot.end);
        let state = later.min_by_key(|it| it.start).ok_or_else(no_state_error)?;
        let wanted = node.to_string();
        let found = match luks::read_uuid(card, state.start) {
            // The LUKS UUID identifies the node even if the boot partition is lost.
            Some(uuid) if uuid == luks::state_uuid(&node.cluster, &node.node) => wanted.clone(),
            _ => identify_owner(card, &boot, Some(&wanted))?,
        };
        if found != wanted {
            let text = format!("it is the disk of {found}, not of {wanted}");
            let hint = "use the correct disk, or pass the other node's name";
            return Err(Failure::Device.error(text).hint(hint));
        }
        Ok(Self { table, boot, state })
    }
}

/// The part of an image that precedes an existing state partition.
pub(super) struct SystemImage<'a> {
    image: &'a dyn DiskContent,
    /// Replaces the image's boot file system if that is larger than the medium's boot partition.
    shrunk: Option<ShrunkDisk>,
    /// The first piece of the image, patched with the medium's partition table.
    head: Vec<u8>,
    boot: Range<u64>,
    state: u64,
    node: String,
}

impl<'a> SystemImage<'a> {
    /// Checks that `card` holds the data of `node` and that the new image fits before the state
    /// partition.
    pub(super) fn find(
        card: &(impl Source + ?Sized),
        image: &'a dyn DiskContent,
        node: &NodeIdentity,
    ) -> Result<Self, AnyError> {
        let mut head = DiskHead::of(image).map_err(comparison_error)?;
        let new = Partitions::primary(&head)
            .map_err(not_a_node_error)?
            .ranges();
        let boot = new.first().ok_or_else(no_state_error)?;
        let old = UsedDisk::read(card, node)?;
        let place = &old.boot;
        if boot.start != place.start || boot.start % PIECE != 0 {
            return Err(cannot_keep_error(format!(
                "its boot partition starts at {}, but the image's starts at {}",
                ByteSize::bytes(place.start),
                ByteSize::bytes(boot.start)
            )));
        }
        let shrunk = (boot.end > place.end).then(|| shrink(image, boot, place));
        let end = match old.table {
            Partitions::Mbr(_) => 512,
            Partitions::Gpt(_) => GPT,
        };
        head.bytes[CODE..end].copy_from_slice(
            &card
                .bytes(CODE as u64, end - CODE)
                .map_err(comparison_error)?,
        );
        Ok(Self {
            image,
            shrunk: shrunk.transpose()?,
            head: head.bytes,
            boot: place.clone(),
            state: old.state.start,
            node: node.to_string(),
        })
    }

    /// Returns a message for the user if the node gets less free space than the image has.
    pub(super) fn shrink_note(&self) -> Option<String> {
        let size = ByteSize::bytes(self.boot.end - self.boot.start);
        self.shrunk.as_ref().map(|ShrunkDisk { free, .. }| {
            format!("the boot partition keeps its size of {size}, which leaves {free} for updates")
        })
    }

    fn content(&self) -> &dyn DiskContent {
        match &self.shrunk {
            Some(shrunk) => &shrunk.disk,
            None => self.image,
        }
    }

    /// Plans the write. Until the last step, the boot partition holds a marker naming the node
    /// instead of a file system, so an interrupted flash can be retried.
    pub(super) fn preparation(&self) -> io::Result<WritePreparation> {
        let mut meanwhile = format!("{UNFINISHED}{}\n", self.node).into_bytes();
        meanwhile.resize(BLOCK, 0);
        Ok(WritePreparation {
            last: LastPiece {
                at: self.boot.start,
                bytes: read_piece(self.content(), self.boot.start)?,
                meanwhile,
            },
            stale: Vec::new(),
            erased: 0..0,
            marks: Vec::new(),
        })
    }
}

impl DiskContent for SystemImage<'_> {
    fn size(&self) -> ByteSize {
        ByteSize::bytes(self.state)
    }

    fn total(&self) -> u64 {
        self.content().total()
    }

    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()> {
        each(0, &self.head)?;
        self.content().walk(&mut |at, bytes| {
            // After the boot partition, an image contains only the backup partition table.
            let length = self.state.saturating_sub(at).min(bytes.len() as u64);
            let length = usize::try_from(length).map_err(io::Error::other)?;
            if at < PIECE || length == 0 {
                Ok(())
            } else {
                each(at, &bytes[..length])
            }
        })
    }
}

/// Returns the error for a disk that can only be flashed by erasing its data.
fn cannot_keep_error(why: String) -> AnyError {
    let hint = "without --keep-state, all data on it is overwritten";
    Failure::Device.error(why).hint(hint)
}

fn no_state_error() -> AnyError {
    cannot_keep_error("it has no state partition to keep".to_owned())
}

fn not_a_node_error(error: PartitionsError) -> AnyError {
    cannot_keep_error(format!(
        "it is not the disk of a node: {}",
        with_causes(&error)
    ))
}

fn unknown_owner_error() -> AnyError {
    cannot_keep_error("cannot determine which node it belongs to".to_owned())
}

fn comparison_error(error: io::Error) -> AnyError {
    let error = AnyError::from(error).as_failure(Failure::Device);
    error.while_doing("it cannot be compared with the image")
}

/// Returns the node whose disk is on a device or in a raw image, as [`NodeIdentity`] displays it.
pub fn identify_card(path: &Path) -> Option<String> {
    let card = Medium::open(path, ByteSize::default()).ok()?;
    let boot = Partitions::read(&card).ok()?.ranges().into_iter().next()?;
    identify_owner(&card, &boot, None).ok()
}

/// Identifies the node that a boot partition belongs to. Every generation has a layer that names
/// the node. While a deploy renames it, they differ, and a deployed one with the `wanted` name counts.
fn identify_owner(
    card: &(impl Source + ?Sized),
    boot: &Range<u64>,
    wanted: Option<&str>,
) -> Result<String, AnyError> {
    let boot = SourceRange::new(card, boot.clone()).map_err(comparison_error)?;
    let start = boot.bytes(0, 512).map_err(comparison_error)?;
    if let Some(rest) = start.strip_prefix(UNFINISHED.as_bytes()) {
        let line = rest.split(|&byte| byte == b'\n').next().unwrap_or_default();
        return Ok(String::from_utf8_lossy(line).into_owned());
    }
    let files = fat::list(&boot).map_err(|_| unknown_owner_error())?;
    let encrypted = files.iter().find_map(|(path, entry)| match &entry.kind {
        ListedKind::File(content) if path.as_str() == ENCRYPTED_NODE => {
            serde_json::from_reader::<_, NodeIdentity>(content.reader(&boot)).ok()
        }
        _ => None,
    });
    if let Some(node) = encrypted {
        return Ok(node.to_string());
    }
    let layers = files.iter().filter_map(|(path, entry)| match &entry.kind {
        ListedKind::File(content) if path.as_str().ends_with(".squashfs") => Some((path, content)),
        _ => None,
    });
    let mut found: Vec<(bool, String)> = layers
        .filter_map(|(path, layer)| {
            let is_plate = |path: &TreePath, _| path.as_str() == NODE_IDENTITY;
            let tree = squashfs::read_where(&layer.source(&boot), &LIMITS, is_plate).ok()?;
            let node: NodeIdentity = serde_json::from_slice(tree.file(NODE_IDENTITY)?).ok()?;
            Some((path.is_within("store"), node.to_string()))
        })
        .collect();
    let is_wanted = |(is_deployed, node): &(bool, String)| *is_deployed && Some(&**node) == wanted;
    if found.iter().any(is_wanted) {
        found.retain(is_wanted);
    }
    found.dedup_by(|one, other| one.1 == other.1);
    match <[_; 1]>::try_from(found) {
        Ok([(_, one)]) => Ok(one),
        Err(_) => Err(unknown_owner_error()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::target::testing::{Fault, Memory};
    use super::super::write::write;
    use super::*;
    use imgbuild_base::Events;
    use imgbuild_formats::disk::{DiskImage, Extent};
    use imgbuild_formats::mbr;
    use std::io::Read as _;

    const MIB: usize = 1 << 20;
    /// Offset of the state partition.
    const STATE: usize = 8 * MIB;

    fn table(partitions: &[(u32, u32)]) -> mbr::MbrTable {
        let partitions = partitions
            .iter()
            .map(|&(first, sectors)| mbr::MbrPartition {
                active: false,
                kind: mbr::FAT32,
                first,
                sectors,
            });
        mbr::MbrTable {
            signature: 1,
            partitions: partitions.collect(),
        }
    }

    /// Returns an image with a 2 MiB boot partition at offset 4 MiB.
    fn image() -> DiskImage {
        let size = ByteSize::mib(6);
        let mut extents = table(&[(8192, 4096)]).extents(size).unwrap();
        extents.push(Extent::new(4 << 20, vec![0xF1; MIB + MIB / 2]));
        DiskImage::new(size, extents).unwrap()
    }

    fn put_table(disk: &mut [u8], partitions: &[(u32, u32)]) {
        let size = ByteSize::bytes(disk.len() as u64);
        let extents = table(partitions).extents(size).unwrap();
        let image = DiskImage::new(size, extents).unwrap();
        image.reader().read_exact(&mut disk[..512]).unwrap();
    }

    fn node(name: &str) -> NodeIdentity {
        NodeIdentity {
            cluster: "home".to_owned(),
            node: name.to_owned(),
        }
    }

    /// Returns a disk left by an interrupted flash, with a 3 MiB boot partition and a state
    /// partition.
    fn card(fault: Fault) -> Memory {
        let mut card = Memory::used(16 * MIB, fault);
        put_table(&mut card.bytes, &[(8192, 6144), (16_384, 8192)]);
        let mark = format!("{UNFINISHED}{}\n", node("a"));
        card.bytes[4 * MIB..][..mark.len()].copy_from_slice(mark.as_bytes());
        card
    }

    #[test]
    fn interrupted_flash_can_be_retried() {
        let image = image();
        for writes in 0.. {
            let mut card = card(Fault::Vanishes(writes));
            let before = card.bytes.clone();
            let kept = SystemImage::find(&before[..], &image, &node("a")).unwrap();
            let preparation = kept.preparation().unwrap();
            let done = write(&mut card, &kept, &preparation, &Events::none());
            assert!(
                card.bytes[STATE..] == before[STATE..],
                "the state was touched"
            );
            assert!(card.bytes[446..512] == before[446..512], "so was the table");
            if done.is_ok() {
                assert!(
                    card.bytes[4 * MIB..][..MIB + MIB / 2]
                        .iter()
                        .all(|byte| *byte == 0xF1)
                );
                assert!(writes > 3, "{writes}");
                return;
            }
            let again = SystemImage::find(&card.bytes[..], &image, &node("a"));
            assert!(again.is_ok(), "after {writes} writes: {:?}", again.err());
        }
    }

    #[test]
    fn rejects_wrong_node_and_incompatible_layout() {
        let (card, image) = (card(Fault::None), image());
        let refused = |card: &[u8], name| match SystemImage::find(card, &image, &node(name)) {
            Ok(_) => String::new(),
            Err(error) => error.to_string(),
        };
        assert!(refused(&card.bytes, "b").contains("not of b"));
        let mut shifted = card.bytes.clone();
        shifted.copy_within(4 * MIB..5 * MIB, MIB);
        put_table(&mut shifted, &[(2048, 8192), (16_384, 8192)]);
        assert!(
            refused(&shifted, "a").contains("starts at 1 MiB, but the image's starts at 4 MiB")
        );
    }
}
