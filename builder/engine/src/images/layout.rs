//! Arranging a node's layers on a disk.
//!
//! A disk is a partition table and one FAT partition, `BOOT`, that holds what the board starts
//! from and the layers. VMs get a GPT with the partition at 1 MiB, Raspberry Pis an MBR with
//! it at 4 MiB; the `state` partition behind it is made by the node itself.
//!
//! The images of a cluster are alike up to the end of the boot partition, where the node's
//! layer lies and the listing that names it: all that comes before is hashed once for all.
//! That is why volume ids, GUIDs and signatures follow from the cluster, as those of disks
//! that are copies of one image, and why the nodes' layers have one length.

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
use imgbuild_recipe::resolved::{Board, NodeImage};
use imgbuild_system::boot::CORE_SECTOR;
use std::error::Error;
use std::ops::Range;

/// What is wrong with a part of a disk: a fault of the builder's, since the recipe decides none of them.
type LayoutFault = Box<dyn Error + Send + Sync>;

/// Where the boot partition begins.
const fn boot_start(board: Board) -> ByteSize {
    match board {
        Board::Vm => ByteSize::mib(1),
        // Room for what some firmware writes before the first partition.
        Board::RaspberryPi => ByteSize::mib(4),
    }
}

/// Room behind the boot partition that a GPT needs for its backup.
const fn tail(board: Board) -> ByteSize {
    match board {
        Board::Vm => ByteSize::mib(1),
        Board::RaspberryPi => ByteSize::bytes(0),
    }
}

/// A layer as a file of the boot partition.
#[derive(Clone, Debug)]
pub struct LayerFile {
    /// The file's name below `layers/`; layers are stacked in the order of their names.
    pub name: String,
    /// Its name in messages, such as "kernel modules".
    pub label: String,
    pub body: Body,
}

/// Nodes' layers are filled up to a multiple of this many bytes, so that those of a cluster
/// are equally long. One has about 12 KiB.
const OWN_LAYER: usize = 64 << 10;

impl LayerFile {
    /// A node's own layer.
    pub fn own(name: String, mut squashfs: Vec<u8>) -> Self {
        squashfs.resize(squashfs.len().next_multiple_of(OWN_LAYER), 0);
        Self {
            name,
            label: "node layer".to_owned(),
            body: Body::new(squashfs),
        }
    }
}

/// A node's disk, described.
#[derive(Clone, Debug)]
pub struct Disk {
    pub image: DiskImage,
    /// Where the node's own part begins, in bytes: what comes before is the same for every
    /// node of a cluster.
    pub own: u64,
}

/// What is free beside the space for a second system: for nodes' layers and lists of what belongs
/// together.
const SPARE: ByteSize = ByteSize::mib(16);

/// What decides how a disk is arranged, besides what is on it.
#[derive(Clone, Debug)]
pub struct LayoutOptions {
    pub cluster: ClusterName,
    pub board: Board,
    pub image: NodeImage,
    /// The space that the image must leave for the state partition.
    pub least_state: ByteSize,
    pub epoch: Epoch,
}

/// What disks hold besides the nodes' own layers, in memory.
#[derive(Debug)]
pub struct SharedContent {
    /// The layers, lowest first.
    pub layers: Vec<LayerFile>,
    /// What the board starts from.
    pub boot: Tree,
    /// What a PC's BIOS starts, where the recipe wants it.
    pub loader: Option<GrubLoader>,
}

/// The disk of the node whose layer is `own`; without one, a disk that has the space for it.
pub fn disk(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: Option<&LayerFile>,
) -> Result<Disk, AnyError> {
    let fault = |error: LayoutFault| Failure::Other.error(error);
    let (volume_size, volume) = volume(options, shared, own).map_err(fault)?;
    let start = boot_start(options.board);
    let least = ByteSize::bytes(start.get() + volume_size.get() + tail(options.board).get());
    let size = super::size::choose(options.image.size, least, options.least_state)?;
    let table = table(options, shared, size, volume_size).map_err(fault)?;
    let own = start.get() + volume.last;
    let files = volume.extents.into_iter();
    let files = files.map(|extent| extent.shifted(start.get()));
    let image = DiskImage::new(size, table.into_iter().chain(files));
    Ok(Disk {
        image: image.map_err(|error| Failure::Other.error(error))?,
        own,
    })
}

/// The boot partition, and its size.
fn volume(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: Option<&LayerFile>,
) -> Result<(ByteSize, fat::FatVolume), LayoutFault> {
    let (files, last) = files(options, shared, own)?;
    let room = match own {
        Some(_) => 0,
        None => OWN_LAYER as u64,
    };
    let room = ByteSize::bytes(reserve(options, shared).get() + room);
    let size = fat::min_size(&files, room)?;
    let layout = fat::layout(
        &files,
        &fat::VolumeOptions {
            volume_id: number(identity(&options.cluster), 0),
            label: "BOOT".parse()?,
            size,
            epoch: options.epoch,
            hidden_sectors: u32::try_from(boot_start(options.board).get() / SECTOR)?,
            last,
        },
    )?;
    Ok((size, layout))
}

/// Room for what comes later: what the recipe says, or enough for all of it once more, so that a
/// newer system fits beside the one that runs.
fn reserve(options: &LayoutOptions, shared: &SharedContent) -> ByteSize {
    let boot = shared.boot.iter().map(|(_, entry)| match &entry.kind {
        Kind::File(body) => body.bytes().len(),
        _ => 0,
    });
    let layers = shared.layers.iter().map(|layer| layer.body.bytes().len());
    let all: usize = boot.chain(layers).sum();
    let again = ByteSize::bytes(all as u64 + SPARE.get());
    options.image.boot_reserve.unwrap_or(again)
}

/// The boot partition's files, and what of them is the node's own: the directory of the layers
/// and the node's layer.
fn files(
    options: &LayoutOptions,
    shared: &SharedContent,
    own: Option<&LayerFile>,
) -> Result<(Tree, Vec<TreePath>), LayoutFault> {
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

fn table(
    options: &LayoutOptions,
    shared: &SharedContent,
    size: ByteSize,
    volume: ByteSize,
) -> Result<Vec<Extent>, LayoutFault> {
    let identity = identity(&options.cluster);
    let first = boot_start(options.board).get() / SECTOR;
    let sectors = volume.get() / SECTOR;
    match options.board {
        Board::Vm => gpt(
            size,
            first..first + sectors,
            shared.loader.as_ref(),
            identity,
        ),
        Board::RaspberryPi => Ok(mbr::MbrTable {
            signature: number(identity, 4),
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

/// The GPT of a VM: the boot partition and, where a BIOS shall start it as well, one around the
/// loader's core, in what is left before the boot partition. It comes second, so that the boot
/// partition is the first of every disk.
fn gpt(
    size: ByteSize,
    boot: Range<u64>,
    loader: Option<&GrubLoader>,
    identity: Digest,
) -> Result<Vec<Extent>, LayoutFault> {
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

/// What a cluster's disks are recognised by.
fn identity(cluster: &ClusterName) -> Digest {
    let mut hasher = Hasher::new();
    hasher.field("imgbuild disk").field(cluster.as_str());
    hasher.finish()
}

fn number(identity: Digest, at: usize) -> u32 {
    let bytes = identity.as_bytes();
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}
