//! Identifies the node that has used a disk, and finds what a new system must keep of it.

use super::boot_options::{BootOptions, is_var_elsewhere};
use super::boot_volume::UnpackedImage;
use super::content::{DiskContent, DiskHead};
use crate::inspect::{LIMITS, NodeIdentity};
use crate::luks;
use crate::medium::Medium;
use crate::opened::ENCRYPTED_NODE;
use imgbuild_base::{AnyError, ByteSize, Failure, TreePath, with_causes};
use imgbuild_cluster::identity::NODE_IDENTITY;
use imgbuild_formats::boot_partition::{PI_COMMAND_LINE, VM_COMMAND_LINE};
use imgbuild_formats::fat::{self, ListedKind};
use imgbuild_formats::partitions::{Partitions, PartitionsError};
use imgbuild_formats::source::{Source, SourceRange};
use imgbuild_formats::squashfs;
use std::io;
use std::ops::Range;
use std::path::Path;

/// The start of a [`Placeholder`].
const UNFINISHED: &str = "imgbuild: this is becoming the disk of ";
/// Size of the unit that a medium writes atomically, in bytes.
const BLOCK: usize = 4096;

/// The first block of a boot partition that is being written. It holds all that a second attempt
/// needs of the old file system: a line with the node's name, followed by the boot options.
pub(super) struct Placeholder {
    pub(super) owner: String,
    pub(super) options: Option<BootOptions>,
}

impl Placeholder {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut block = format!("{UNFINISHED}{}\n", self.owner).into_bytes();
        block.extend(self.options.iter().flat_map(BootOptions::as_bytes));
        block.resize(BLOCK, 0);
        block
    }

    /// Returns `None` if the partition does not start with a placeholder.
    fn read(boot: &impl Source) -> Result<Option<Self>, AnyError> {
        let block = boot.bytes(0, BLOCK).map_err(comparison_error)?;
        let Some(rest) = block.strip_prefix(UNFINISHED.as_bytes()) else {
            return Ok(None);
        };
        let end = rest.iter().rposition(|&byte| byte != 0);
        let mut parts = rest[..end.map_or(0, |at| at + 1)].splitn(2, |&byte| byte == b'\n');
        Ok(Some(Self {
            owner: String::from_utf8_lossy(parts.next().unwrap_or_default()).into_owned(),
            options: BootOptions::new(parts.next().unwrap_or_default())?,
        }))
    }
}

/// A disk that a node has booted from.
pub(super) struct UsedDisk {
    pub(super) table: Partitions,
    pub(super) boot: Range<u64>,
    /// `None` if the node has /var on a different disk.
    pub(super) state: Option<Range<u64>>,
    pub(super) options: Option<BootOptions>,
}

impl UsedDisk {
    /// Checks that `card` is the disk of `node`, and that it has the data which `image` will look for.
    pub(super) fn read(
        card: &(impl Source + ?Sized),
        image: &dyn DiskContent,
        node: &NodeIdentity,
    ) -> Result<Self, AnyError> {
        let table = Partitions::read(card).map_err(not_a_node_error)?;
        let mut partitions = table.ranges().into_iter();
        let boot = partitions.next().ok_or_else(no_state_error)?;
        // The state partition's number varies, because only some disks have a partition for GRUB.
        let later = partitions.filter(|partition| partition.start >= boot.end);
        let state = later.min_by_key(|it| it.start);
        let volume = SourceRange::new(card, boot.clone()).map_err(comparison_error)?;
        let options = match Placeholder::read(&volume)? {
            Some(placeholder) => placeholder.options,
            None => BootOptions::read(&volume)?,
        };
        if state.is_none() && !has_var_elsewhere(image, options.as_ref())? {
            return Err(no_state_error());
        }
        let wanted = node.to_string();
        let uuid = (state.as_ref()).and_then(|state| luks::read_uuid(card, state.start));
        let found = match uuid {
            // The LUKS UUID identifies the node even if the boot partition is lost.
            Some(uuid) if uuid == luks::state_uuid(&node.cluster, &node.node) => wanted.clone(),
            _ => identify_owner(card, &boot, Some(&wanted))?,
        };
        if found != wanted {
            let text = format!("it is the disk of {found}, not of {wanted}");
            let hint = "use the correct disk, or pass the other node's name";
            return Err(Failure::Device.error(text).hint(hint));
        }
        Ok(Self {
            table,
            boot,
            state,
            options,
        })
    }
}

/// Returns the first partition of an image.
pub(super) fn find_boot_partition(head: &DiskHead) -> Result<Range<u64>, AnyError> {
    let table = Partitions::primary(head).map_err(not_a_node_error)?;
    table.ranges().into_iter().next().ok_or_else(no_state_error)
}

/// Whether a node that boots `image` with `options` needs no state partition on the same disk.
fn has_var_elsewhere(
    image: &dyn DiskContent,
    options: Option<&BootOptions>,
) -> Result<bool, AnyError> {
    let boot = find_boot_partition(&DiskHead::of(image).map_err(comparison_error)?)?;
    let files = UnpackedImage::read(image, &boot)?.files;
    let lines = [PI_COMMAND_LINE, VM_COMMAND_LINE].into_iter();
    let lines = lines.filter_map(|path| Some(&files.file(path)?[..]));
    Ok(is_var_elsewhere(
        lines.chain(options.map(BootOptions::as_bytes)),
    ))
}

/// Returns the error for a disk that can only be flashed by erasing its data.
pub(super) fn cannot_keep_error(why: String) -> AnyError {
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

pub(super) fn comparison_error(error: io::Error) -> AnyError {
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
    if let Some(placeholder) = Placeholder::read(&boot)? {
        return Ok(placeholder.owner);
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
