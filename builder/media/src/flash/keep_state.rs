//! Rewrites the system on a node's existing disk, and keeps its partition table and state
//! partition.

use super::content::{DiskContent, DiskHead, PIECE, piece};
use super::preparation::{LastPiece, Preparation};
use crate::inspect::{LIMITS, NodeIdentity};
use crate::luks;
use crate::opened::ENCRYPTED_NODE;
use imgbuild_base::{AnyError, ByteSize, Failure, TreePath, with_causes};
use imgbuild_cluster::identity::NODE_IDENTITY;
use imgbuild_formats::fat::{self, ListedKind};
use imgbuild_formats::partitions::{Partitions, PartitionsError};
use imgbuild_formats::source::{Source, SourceRange};
use imgbuild_formats::squashfs;
use std::io;
use std::ops::Range;

/// What stands at the start of a boot partition that is being written, in front of cluster and node.
const UNFINISHED: &str = "imgbuild: this is becoming the disk of ";
/// Bytes of the first sector that are code, in front of the partition table or what stands for it.
const CODE: usize = 440;
/// Bytes of the protective MBR and the GPT behind it (UEFI 2.10, 5.3).
const GPT: usize = 34 * 512;
/// Bytes that a medium writes as one.
const BLOCK: usize = 4096;
/// A node's own layer has some kilobytes.
const LARGEST_LAYER: ByteSize = ByteSize::mib(16);

/// An image as far as it lies in front of a state partition that is there.
pub(super) struct SystemImage<'a> {
    image: &'a dyn DiskContent,
    /// The first piece, with the medium's own partition table.
    head: Vec<u8>,
    boot: Range<u64>,
    state: u64,
    node: String,
}

impl<'a> SystemImage<'a> {
    /// Finds out whether `card` has the data of `node`, and space for its new image in front of
    /// them.
    pub(super) fn find(
        card: &(impl Source + ?Sized),
        image: &'a dyn DiskContent,
        node: &NodeIdentity,
    ) -> Result<Self, AnyError> {
        let mut head = DiskHead::of(image).map_err(incomparable)?;
        let new = Partitions::primary(&head).map_err(not_a_node)?.ranges();
        let table = Partitions::read(card).map_err(not_a_node)?;
        let old = table.ranges();
        // The boot partition is the first; the node adds its own behind all others of the image.
        let (Some(boot), Some(place), Some(state)) = (new.first(), old.first(), old.get(new.len()))
        else {
            return Err(overwritten("it has no state partition to keep".to_owned()));
        };
        let state = state.start;
        let starts = |ranges: &[Range<u64>]| -> Vec<u64> {
            let ranges = ranges.iter().take(new.len());
            ranges.map(|range| range.start).collect()
        };
        let size = |range: &Range<u64>| ByteSize::bytes(range.end - range.start);
        if starts(&old) != starts(&new) || boot.end > state || boot.start % PIECE != 0 {
            let error = Failure::Device.error(format!(
                "its boot partition has {}, but the image needs {}, which would overlap the state partition",
                size(place),
                size(boot)
            ));
            return Err(error.hint(
                "build with a smaller image.boot_reserve, or write it without --keep-state and let the node \
                 rejoin with `imgbuild member NAME replace NODE`",
            ));
        }
        let wanted = name(node);
        let found = match luks::uuid(card, state) {
            // That is still there when the boot partition is lost.
            Some(uuid) if uuid == luks::uuid_of(&node.cluster, &node.node) => wanted.clone(),
            _ => owner(card, place)?,
        };
        if found != wanted {
            let text = format!("it is the disk of {found}, not of {wanted}");
            let hint = "use the right disk, or pass the other node's name";
            return Err(Failure::Device.error(text).hint(hint));
        }
        let end = match table {
            Partitions::Mbr(_) => 512,
            Partitions::Gpt(_) => GPT,
        };
        head.bytes[CODE..end]
            .copy_from_slice(&card.bytes(CODE as u64, end - CODE).map_err(incomparable)?);
        Ok(Self {
            image,
            head: head.bytes,
            boot: boot.clone(),
            state,
            node: wanted,
        })
    }

    /// Until all else is written the boot partition has no file system, but says whose it is: whoever is
    /// interrupted can do it again.
    pub(super) fn preparation(&self) -> io::Result<Preparation> {
        let mut meanwhile = format!("{UNFINISHED}{}\n", self.node).into_bytes();
        meanwhile.resize(BLOCK, 0);
        Ok(Preparation {
            last: LastPiece {
                at: self.boot.start,
                bytes: piece(self.image, self.boot.start)?,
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
        self.image.total()
    }

    fn walk(&self, each: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>) -> io::Result<()> {
        each(0, &self.head)?;
        self.image.walk(&mut |at, bytes| {
            // Behind the boot partition an image has nothing but a copy of its table.
            let length = self.state.saturating_sub(at).min(bytes.len() as u64);
            let length = usize::try_from(length).map_err(io::Error::other)?;
            match at < PIECE || length == 0 {
                true => Ok(()),
                false => each(at, &bytes[..length]),
            }
        })
    }
}

/// Only without the node's data can the image be written.
fn overwritten(why: String) -> AnyError {
    let hint = "without --keep-state, all data on it is overwritten";
    Failure::Device.error(why).hint(hint)
}

fn not_a_node(error: PartitionsError) -> AnyError {
    overwritten(format!(
        "it is not the disk of a node: {}",
        with_causes(&error)
    ))
}

fn nobodys() -> AnyError {
    overwritten("nothing on it shows which node it belongs to".to_owned())
}

fn incomparable(error: io::Error) -> AnyError {
    let error = AnyError::from(error).as_failure(Failure::Device);
    error.while_doing("it cannot be compared with the image")
}

fn name(node: &NodeIdentity) -> String {
    format!("{} of the cluster {}", node.node, node.cluster)
}

/// The node whose disk has this boot partition: each generation of it has a layer that says so.
fn owner(card: &(impl Source + ?Sized), boot: &Range<u64>) -> Result<String, AnyError> {
    let boot = SourceRange::new(card, boot.clone()).map_err(incomparable)?;
    let start = boot.bytes(0, 512).map_err(incomparable)?;
    if let Some(rest) = start.strip_prefix(UNFINISHED.as_bytes()) {
        let line = rest.split(|&byte| byte == b'\n').next().unwrap_or_default();
        return Ok(String::from_utf8_lossy(line).into_owned());
    }
    let files = fat::list(&boot).map_err(|_| nobodys())?;
    let encrypted = files.iter().find_map(|(path, entry)| match &entry.kind {
        ListedKind::File(content) if path.as_str() == ENCRYPTED_NODE => {
            serde_json::from_reader(content.reader(&boot)).ok()
        }
        _ => None,
    });
    if let Some(node) = encrypted {
        return Ok(name(&node));
    }
    let layers = files.iter().filter_map(|(path, entry)| match &entry.kind {
        ListedKind::File(content) if path.as_str().ends_with(".squashfs") => Some(content),
        _ => None,
    });
    let small = layers.filter(|layer| layer.size() <= LARGEST_LAYER);
    let found = small.filter_map(|layer| {
        let is_plate = |path: &TreePath| path.as_str() == NODE_IDENTITY;
        let tree = squashfs::read_where(&layer.source(&boot), &LIMITS, is_plate).ok()?;
        let node: NodeIdentity = serde_json::from_slice(tree.file(NODE_IDENTITY)?).ok()?;
        Some(name(&node))
    });
    let mut found: Vec<String> = found.collect();
    found.dedup();
    match <[String; 1]>::try_from(found) {
        Ok([one]) => Ok(one),
        Err(_) => Err(nobodys()),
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
    /// Where the state partition begins.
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

    /// A boot partition of 2 MiB from 4 MiB on.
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

    /// A disk with 3 MiB for the boot partition and a state partition, on which an earlier run has been
    /// interrupted.
    fn card(fault: Fault) -> Memory {
        let mut card = Memory::used(16 * MIB, fault);
        put_table(&mut card.bytes, &[(8192, 6144), (16_384, 8192)]);
        let mark = format!("{UNFINISHED}{}\n", name(&node("a")));
        card.bytes[4 * MIB..][..mark.len()].copy_from_slice(mark.as_bytes());
        card
    }

    #[test]
    fn whoever_is_interrupted_can_do_it_again() {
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
    fn other_nodes_and_other_layouts_are_refused() {
        let (card, image) = (card(Fault::None), image());
        let refused = |card: &[u8], name| match SystemImage::find(card, &image, &node(name)) {
            Ok(_) => String::new(),
            Err(error) => error.to_string(),
        };
        assert!(refused(&card.bytes, "b").contains("not of b"));
        let mut narrow = card.bytes.clone();
        put_table(&mut narrow, &[(8192, 2048), (10_240, 8192)]);
        assert!(refused(&narrow, "a").contains("would overlap"));
    }
}
