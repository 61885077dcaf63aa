//! Disk layout for a node's layers.
//!
//! A disk consists of a partition table and one FAT partition, `BOOT`, which holds the boot files
//! and the layers. VMs use a GPT with the partition at 1 MiB, and Raspberry Pis an MBR with it at 4
//! MiB. The node itself creates the `state` partition after it, and a VM with a large disk grows
//! `BOOT` first.
//!
//! A cluster's images are identical except at the end of the boot partition, which holds the node
//! layer and its directory entry, so the common prefix is hashed only once. This is why volume IDs,
//! GUIDs and signatures are derived from the cluster, as if the disks were clones of one image, and
//! why all node layers have the same length.

use imgbuild_base::tree::Body;
use imgbuild_base::{
    AnyError, ByteSize, ClusterName, Digest, Entry, Epoch, Failure, Hasher, Kind, Meta, Tree,
    TreePath,
};
use imgbuild_formats::boot_partition::LAYERS;
use imgbuild_formats::disk::{DiskImage, Extent, SECTOR};
use imgbuild_formats::gpt::Guid;
use imgbuild_formats::grub::GrubLoader;
use imgbuild_formats::{fat, gpt, mbr};
use imgbuild_recipe::resolved::{Board, BootReserve, DiskSize, NodeImage};
use imgbuild_system::boot::CORE_SECTOR;
use std::error::Error;
use std::ops::Range;

/// An error in laying out part of a disk. These indicate a bug in the builder, since the recipe
/// cannot cause them.
type LayoutError = Box<dyn Error + Send + Sync>;

/// Returns the offset of the boot partition.
const fn boot_start(board: Board) -> ByteSize {
    match board {
        Board::Vm => ByteSize::mib(1),
        // Leave space for data that some firmware writes before the first partition.
        Board::RaspberryPi => ByteSize::mib(4),
    }
}

/// Returns the space needed after the boot partition for the backup GPT.
const fn backup_gpt_size(board: Board) -> ByteSize {
    match board {
        Board::Vm => ByteSize::mib(1),
        Board::RaspberryPi => ByteSize::bytes(0),
    }
}

/// A layer file on the boot partition.
#[derive(Clone, Debug)]
pub struct LayerFile {
    /// File name under `layers/`. Layers are stacked in name order.
    pub name: String,
    /// Name used in messages, such as "kernel modules".
    pub label: String,
    pub body: Body,
}

/// Node layers are padded to a multiple of this many bytes, so that they have the same length
/// across a cluster. A typical one is about 12 KiB.
const NODE_LAYER_ALIGNMENT: usize = 64 << 10;

impl LayerFile {
    /// Creates a padded node layer.
    pub fn for_node(name: String, mut squashfs: Vec<u8>) -> Self {
        squashfs.resize(squashfs.len().next_multiple_of(NODE_LAYER_ALIGNMENT), 0);
        Self {
            name,
            label: "node layer".to_owned(),
            body: Body::new(squashfs),
        }
    }
}

/// The layout of a node's disk.
#[derive(Clone, Debug)]
pub struct DiskLayout {
    pub image: DiskImage,
    /// Byte offset of the node-specific part. Everything before it is identical for all nodes of a
    /// cluster.
    pub own: u64,
    /// The space that is left for the state partition.
    pub state: ByteSize,
}

/// Free space for node layers and their listings, in addition to the space for a second system.
const SPARE: ByteSize = ByteSize::mib(16);

/// Settings that determine a disk's layout, apart from its content.
#[derive(Clone, Debug)]
pub struct LayoutOptions {
    pub cluster: ClusterName,
    pub board: Board,
    pub image: NodeImage,
    /// Minimum space to reserve for the state partition.
    pub least_state: ByteSize,
    /// See [`NodeImage::boot_headroom`]. It stays the same if a format needs a different image size.
    pub headroom: ByteSize,
    pub epoch: Epoch,
}

/// In-memory disk content, excluding the node layer.
#[derive(Debug)]
pub struct SharedContent {
    /// The layers, lowest first.
    pub layers: Vec<LayerFile>,
    /// The board's boot files.
    pub boot: Tree,
    /// BIOS boot loader, if the recipe enables it.
    pub loader: Option<GrubLoader>,
}

/// Lays out a disk with the node layer `own`, or with space reserved for one if `own` is `None`.
pub fn lay_out_disk(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: Option<&LayerFile>,
) -> Result<DiskLayout, AnyError> {
    let fault = |error: LayoutError| Failure::Other.error(error);
    let (volume_size, volume) = lay_out_volume(options, shared, own).map_err(fault)?;
    let start = boot_start(options.board);
    let least =
        ByteSize::bytes(start.get() + volume_size.get() + backup_gpt_size(options.board).get());
    let size = super::size::choose(
        options.image.size_with_headroom(),
        least,
        options.least_state,
    )?;
    let table = partition_table(options, shared, size, volume_size).map_err(fault)?;
    let own = start.get() + volume.last;
    let files = volume
        .extents
        .into_iter()
        .map(|extent| extent.shifted(start.get()));
    let image = DiskImage::new(size, table.into_iter().chain(files));
    Ok(DiskLayout {
        image: image.map_err(|error| Failure::Other.error(error))?,
        own,
        state: ByteSize::bytes(size.get() - least.get()),
    })
}

/// Lays out the boot partition and returns it with its size.
fn lay_out_volume(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: Option<&LayerFile>,
) -> Result<(ByteSize, fat::FatVolume), LayoutError> {
    let (files, last) = boot_partition_files(options, shared, own)?;
    let room = match own {
        Some(_) => 0,
        None => NODE_LAYER_ALIGNMENT as u64,
    };
    let room = ByteSize::bytes(update_reserve(options, shared).get() + room);
    let size = add_headroom(options, fat::min_size(&files, room)?);
    let layout = fat::layout_growable(
        &files,
        &fat::VolumeOptions {
            volume_id: identity_u32(disk_identity(&options.cluster), 0),
            label: "BOOT".parse()?,
            size,
            epoch: options.epoch,
            hidden_sectors: u32::try_from(boot_start(options.board).get() / SECTOR)?,
            last,
        },
        max_size(options, size),
    )?;
    Ok((size, layout))
}

/// Whether the boot partition of a disk without a node layer has space for `own`.
pub(super) fn fits_template(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: &LayerFile,
) -> Result<bool, AnyError> {
    let compare = || {
        let (size, _) = lay_out_volume(options, shared, None)?;
        let (files, _) = boot_partition_files(options, shared, Some(own))?;
        Ok(fat::min_size(&files, ByteSize::bytes(0))? <= size)
    };
    compare().map_err(|error: LayoutError| Failure::Other.error(error))
}

/// Returns the size of a boot partition that needs at least `least`.
fn add_headroom(options: &LayoutOptions, least: ByteSize) -> ByteSize {
    let wanted = ByteSize::bytes(least.get() + options.headroom.get());
    match (options.board, options.image.size) {
        // The card may be no larger than the image, so half of that is left for /var.
        (Board::RaspberryPi, DiskSize::Exactly(size)) => {
            let half = ByteSize::bytes((size.get() / 2) >> 20 << 20);
            half.clamp(least, wanted)
        }
        _ => wanted,
    }
}

/// Returns the size to which a node may grow its boot partition of `size` on a large disk. The
/// longer tables take up to half of [`SPARE`].
fn max_size(options: &LayoutOptions, size: ByteSize) -> ByteSize {
    // Such tables have not been tried with a real Raspberry Pi's firmware.
    let is_chosen = matches!(options.image.boot_reserve, BootReserve::Exactly(_));
    if options.board == Board::RaspberryPi || is_chosen {
        return size;
    }
    ByteSize::bytes((4 * size.get()).clamp(1 << 30, 4 << 30))
}

/// Returns the space reserved for updates. Unless the recipe sets it, this is enough for a second
/// copy of the system, so that a new one fits next to the running one.
fn update_reserve(options: &LayoutOptions, shared: &SharedContent) -> ByteSize {
    let boot = shared.boot.iter().map(|(_, entry)| match &entry.kind {
        Kind::File(body) => body.bytes().len(),
        _ => 0,
    });
    let layers = shared.layers.iter().map(|layer| layer.body.bytes().len());
    let all: usize = boot.chain(layers).sum();
    match options.image.boot_reserve {
        BootReserve::Auto | BootReserve::Minimal => ByteSize::bytes(all as u64 + SPARE.get()),
        BootReserve::Exactly(reserve) => reserve,
    }
}

/// Returns the boot partition's files, and its node-specific paths: the layer directory and the
/// node layer.
fn boot_partition_files(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: Option<&LayerFile>,
) -> Result<(Tree, Vec<TreePath>), LayoutError> {
    let mut files = shared.boot.clone();
    let directory = TreePath::new(LAYERS)?;
    let mut last = vec![directory.clone()];
    for layer in shared.layers.iter().chain(own) {
        let path = directory.join(&layer.name)?;
        let entry = Entry {
            meta: Meta::root(0o644, options.epoch),
            kind: Kind::File(layer.body.clone()),
        };
        files.put(path, entry);
    }
    if let Some(own) = own {
        last.push(directory.join(&own.name)?);
    }
    Ok((files, last))
}

fn partition_table(
    options: &LayoutOptions,
    shared: &SharedContent,
    size: ByteSize,
    volume: ByteSize,
) -> Result<Vec<Extent>, LayoutError> {
    let identity = disk_identity(&options.cluster);
    let first = boot_start(options.board).get() / SECTOR;
    let sectors = volume.get() / SECTOR;
    match options.board {
        Board::Vm => build_gpt(
            size,
            first..first + sectors,
            shared.loader.as_ref(),
            identity,
        ),
        Board::RaspberryPi => Ok(mbr::MbrTable {
            signature: identity_u32(identity, 4),
            partitions: vec![mbr::MbrPartition {
                active: true,
                kind: mbr::FAT32,
                first: u32::try_from(first)?,
                sectors: u32::try_from(sectors)?,
            }],
        }
        .extents(size)?),
    }
}

/// Builds a VM's GPT. For BIOS boot, a partition for the loader's core image is added in the gap
/// before the boot partition. It is listed second so that the boot partition is always partition 1.
fn build_gpt(
    size: ByteSize,
    boot: Range<u64>,
    loader: Option<&GrubLoader>,
    identity: Digest,
) -> Result<Vec<Extent>, LayoutError> {
    let partition = |kind, name: &str, sectors: Range<u64>| gpt::GptPartition {
        kind,
        guid: Guid::derived(name, identity),
        name: name.to_owned(),
        first: sectors.start,
        last: sectors.end - 1,
        attributes: 0,
    };
    let mut table = gpt::GptTable {
        disk: Guid::derived("disk", identity),
        partitions: vec![partition(Guid::EFI_SYSTEM, "boot", boot.clone())],
    };
    let Some(loader) = loader else {
        return Ok(table.extents(size)?);
    };
    let core = CORE_SECTOR..boot.start;
    table
        .partitions
        .push(partition(Guid::BIOS_BOOT, "bios", core));
    let mut extents = table.bootable(size, &loader.code)?;
    extents.push(Extent::new(CORE_SECTOR * SECTOR, loader.core.clone()));
    Ok(extents)
}

/// Returns the digest from which a cluster's disk identifiers are derived.
fn disk_identity(cluster: &ClusterName) -> Digest {
    let mut hasher = Hasher::new();
    hasher.field("imgbuild disk").field(cluster.as_str());
    hasher.finish()
}

fn identity_u32(identity: Digest, at: usize) -> u32 {
    let bytes = identity.as_bytes();
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}
