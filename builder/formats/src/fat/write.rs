//! Writes a tree as a volume. [`VolumePlan::new`] assigns names and sizes, and [`VolumePlan::emit`]
//! allocates clusters.

use super::error::FatError;
use super::geometry::{Geometry, SECTOR};
use super::volume::{FatVolume, VolumeOptions};
use super::{name, time};
use crate::disk::Extent;
use bytes::Bytes;
use imgbuild_base::{Body, ByteSize, Kind, Tree, TreePath};
use std::collections::BTreeMap;

const ENTRY: usize = 32;
/// The maximum directory size in bytes.
const MAX_DIRECTORY_BYTES: usize = 65536 * ENTRY;
const DIRECTORY: u8 = 0x10;
const ARCHIVE: u8 = 0x20;
const VOLUME: u8 = 0x08;
const LONG_NAME: u8 = 0x0F;
const END: u32 = 0x0FFF_FFFF;
const MEDIA: u8 = 0xF8;

enum NodeContent<'a> {
    Directory(Vec<usize>),
    File(&'a Body),
}

struct FatNode<'a> {
    path: Option<&'a TreePath>,
    parent: usize,
    stored: name::StoredName,
    what: NodeContent<'a>,
    /// The size in the data area, in bytes.
    length: u64,
}

/// A tree with FAT names and sizes assigned.
pub(super) struct VolumePlan<'a> {
    /// Nodes in path order, starting with the root.
    nodes: Vec<FatNode<'a>>,
    /// Node indices in on-disk order: directories, then files.
    order: Vec<usize>,
    /// Indices of the nodes placed at the end of the volume instead, in order.
    last: Vec<usize>,
}

impl<'a> VolumePlan<'a> {
    pub(super) fn new(tree: &'a Tree, last: &[TreePath]) -> Result<Self, FatError> {
        let nameless = || name::StoredName {
            short: [b' '; 11],
            long: Vec::new(),
        };
        let node = |path, parent, what, length| FatNode {
            path,
            parent,
            stored: nameless(),
            what,
            length,
        };
        let mut nodes = vec![node(None, 0, NodeContent::Directory(Vec::new()), 0)];
        let mut numbers: BTreeMap<&TreePath, usize> = BTreeMap::new();
        for (path, entry) in tree.iter() {
            let orphan = || FatError::Orphan(path.clone());
            let parent = match path.parent() {
                None => 0,
                Some(dir) => *numbers.get(&dir).ok_or_else(orphan)?,
            };
            let (what, length) = match &entry.kind {
                Kind::Directory => (NodeContent::Directory(Vec::new()), 0),
                Kind::File(body) => (NodeContent::File(body), body.bytes().len() as u64),
                other => {
                    return Err(FatError::Kind {
                        path: path.clone(),
                        what: other.describe(),
                    });
                }
            };
            if u32::try_from(length).is_err() {
                return Err(FatError::FileTooLarge {
                    path: path.clone(),
                    size: ByteSize::bytes(length),
                });
            }
            let number = nodes.len();
            match &mut nodes[parent].what {
                NodeContent::Directory(children) => children.push(number),
                NodeContent::File(_) => return Err(orphan()),
            }
            nodes.push(node(Some(path), parent, what, length));
            numbers.insert(path, number);
        }
        for directory in 0..nodes.len() {
            name_children(&mut nodes, directory)?;
        }
        let mut late = Vec::new();
        for path in last {
            match numbers.get(path) {
                Some(at) if late.contains(at) => {}
                Some(&at) => late.push(at),
                None => return Err(FatError::NoSuchEntry(path.clone())),
            }
        }
        let (directories, files): (Vec<usize>, Vec<usize>) = (0..nodes.len())
            .filter(|at| !late.contains(at))
            .partition(|&at| matches!(nodes[at].what, NodeContent::Directory(_)));
        let mut order = directories;
        order.extend(files);
        Ok(Self {
            nodes,
            order,
            last: late,
        })
    }

    /// Returns the number of clusters needed with a cluster size of `cluster` bytes.
    pub(super) fn count_clusters(&self, cluster: u64) -> u64 {
        self.nodes
            .iter()
            .map(|node| node.length.div_ceil(cluster))
            .sum()
    }

    pub(super) fn emit(
        &self,
        geometry: &Geometry,
        options: &VolumeOptions,
    ) -> Result<FatVolume, FatError> {
        let cluster = geometry.cluster_bytes();
        let needed = self.count_clusters(cluster);
        let full = || FatError::Full {
            needed: ByteSize::bytes(needed * cluster),
            available: ByteSize::bytes(u64::from(geometry.clusters) * cluster),
        };
        let used = u32::try_from(needed).map_err(|_| full())?;
        let free = geometry.clusters.checked_sub(used).ok_or_else(full)?;

        // Assign each node a contiguous chain and record its first cluster. The `last` nodes go
        // after the free clusters.
        let mut starts = vec![0_u32; self.nodes.len()];
        let mut chains = |order: &[usize], first: u32, fat: &mut Vec<u32>| {
            let mut next = first;
            for &at in order {
                let count = self.nodes[at].length.div_ceil(cluster);
                let count = u32::try_from(count).map_err(|_| full())?;
                if count > 0 {
                    starts[at] = next;
                    fat.extend(next + 1..next + count);
                    fat.push(END);
                    next += count;
                }
            }
            Ok(next)
        };
        let mut fat = vec![0x0FFF_FF00 | u32::from(MEDIA), END];
        let next = chains(&self.order, 2, &mut fat)?;
        let behind = next + free;
        let mut end_of_fat = Vec::new();
        chains(&self.last, behind, &mut end_of_fat)?;

        let mut extents = vec![Extent::new(
            0,
            encode_boot_sectors(geometry, options, free, next),
        )];
        // Write the zero entries for free clusters explicitly, because the medium may contain old
        // data.
        let free_entries = vec![0; usize::try_from(free).map_err(|_| full())?];
        let entries = fat.iter().chain(&free_entries).chain(&end_of_fat);
        let table = Bytes::from_iter(entries.flat_map(|entry| entry.to_le_bytes()));
        let tables = geometry.table_offsets();
        extents.extend(tables.map(|at| Extent::new(at, table.clone())));
        for &at in self.order.iter().chain(&self.last) {
            let place = geometry.cluster_offset(starts[at].max(2));
            extents.push(match &self.nodes[at].what {
                NodeContent::Directory(children) => {
                    let mut listing = self.encode_directory(at, children, &starts, options);
                    // Zero-fill the rest of the cluster, since a zero entry ends the listing.
                    let end = listing.len() as u64;
                    let end = end.next_multiple_of(cluster);
                    listing.resize(usize::try_from(end).map_err(|_| full())?, 0);
                    Extent::new(place, listing)
                }
                NodeContent::File(body) => Extent::of(place, body),
            });
        }
        extents.retain(|extent| !extent.bytes.is_empty());
        Ok(FatVolume {
            extents,
            size: options.size,
            cluster: ByteSize::bytes(cluster),
            free: ByteSize::bytes(u64::from(free) * cluster),
            last: geometry.cluster_offset(behind),
        })
    }

    fn encode_directory(
        &self,
        at: usize,
        children: &[usize],
        starts: &[u32],
        options: &VolumeOptions,
    ) -> Vec<u8> {
        let stamp = time::to_dos(options.epoch);
        let mut out = Vec::new();
        if at == 0 {
            out.extend(encode_entry(&options.label.padded(), VOLUME, 0, 0, stamp));
        } else {
            let parent = self.nodes[at].parent;
            // The specification requires 0 for the root, even though it is at cluster 2.
            let up = if parent == 0 { 0 } else { starts[parent] };
            out.extend(encode_entry(
                b".          ",
                DIRECTORY,
                starts[at],
                0,
                stamp,
            ));
            out.extend(encode_entry(b"..         ", DIRECTORY, up, 0, stamp));
        }
        for &child in children {
            let node = &self.nodes[child];
            long_entries(&node.stored, &mut out);
            let (attributes, size) = match &node.what {
                NodeContent::Directory(_) => (DIRECTORY, 0),
                // The size was validated when the plan was built.
                NodeContent::File(body) => {
                    let size = u32::try_from(body.bytes().len());
                    (ARCHIVE, size.unwrap_or(u32::MAX))
                }
            };
            out.extend(encode_entry(
                &node.stored.short,
                attributes,
                starts[child],
                size,
                stamp,
            ));
        }
        out
    }
}

/// Assigns stored names to a directory's children and computes the directory's size.
fn name_children(nodes: &mut [FatNode<'_>], directory: usize) -> Result<(), FatError> {
    let NodeContent::Directory(children) = &nodes[directory].what else {
        return Ok(());
    };
    let children = children.clone();
    let paths: Vec<&TreePath> = children.iter().filter_map(|&at| nodes[at].path).collect();
    let mut seen: BTreeMap<String, &TreePath> = BTreeMap::new();
    for &path in &paths {
        if let Some(why) = name::find_name_problem(path.name()) {
            let path = path.clone();
            return Err(FatError::Name { path, why });
        }
        if let Some(first) = seen.insert(name::fold_case(path.name()), path) {
            return Err(FatError::Case {
                first: first.clone(),
                second: path.clone(),
            });
        }
    }
    let names: Vec<&str> = paths.iter().map(|path| path.name()).collect();
    let stored = name::assign_stored_names(&names);
    let own = if directory == 0 { 1 } else { 2 };
    let entries = own
        + stored
            .iter()
            .map(name::StoredName::entry_count)
            .sum::<usize>();
    if entries * ENTRY > MAX_DIRECTORY_BYTES {
        let path = nodes[directory].path.map(ToString::to_string);
        return Err(FatError::DirectoryTooLarge(path.unwrap_or_default()));
    }
    nodes[directory].length = (entries * ENTRY) as u64;
    for (at, stored) in children.into_iter().zip(stored) {
        nodes[at].stored = stored;
    }
    Ok(())
}

fn encode_entry(
    short: &[u8; 11],
    attributes: u8,
    cluster: u32,
    size: u32,
    stamp: (u16, u16),
) -> [u8; 32] {
    let (date, time) = (stamp.0.to_le_bytes(), stamp.1.to_le_bytes());
    let cluster = cluster.to_le_bytes();
    let mut out = [0; ENTRY];
    out[..11].copy_from_slice(short);
    out[11] = attributes;
    out[14..16].copy_from_slice(&time);
    out[16..18].copy_from_slice(&date);
    out[18..20].copy_from_slice(&date);
    out[20..22].copy_from_slice(&cluster[2..]);
    out[22..24].copy_from_slice(&time);
    out[24..26].copy_from_slice(&date);
    out[26..28].copy_from_slice(&cluster[..2]);
    out[28..].copy_from_slice(&size.to_le_bytes());
    out
}

/// Appends the entries for a long name in reverse order, terminated with 0 and padded with 0xFFFF.
fn long_entries(stored: &name::StoredName, out: &mut Vec<u8>) {
    let checksum = name::short_name_checksum(&stored.short);
    let parts: Vec<&[u16]> = stored.long.chunks(name::UNITS).collect();
    let numbered = (1_u8..).zip(&parts);
    for (number, part) in numbered.collect::<Vec<_>>().into_iter().rev() {
        let mut units = [0xFFFF_u16; name::UNITS];
        units[..part.len()].copy_from_slice(part);
        if let Some(after) = units.get_mut(part.len()) {
            *after = 0;
        }
        let is_last = usize::from(number) == parts.len();
        let mut text = units.iter().flat_map(|unit| unit.to_le_bytes());
        let mut put = |count| out_take(&mut text, count);
        let (one, two, three) = (put(10), put(12), put(4));
        out.push(number | if is_last { 0x40 } else { 0 });
        out.extend(one);
        out.extend([LONG_NAME, 0, checksum]);
        out.extend(two);
        out.extend([0, 0]);
        out.extend(three);
    }
}

fn out_take(bytes: &mut impl Iterator<Item = u8>, count: usize) -> Vec<u8> {
    bytes.take(count).collect()
}

/// Builds the first nine sectors: the boot sector, the FSInfo sector, an empty third sector, three
/// unused sectors, and a backup of the first three.
fn encode_boot_sectors(
    geometry: &Geometry,
    options: &VolumeOptions,
    free: u32,
    next: u32,
) -> Vec<u8> {
    let mut sector = Vec::with_capacity(9 * 512);
    sector.extend([0xEB, 0x58, 0x90]); // jump to the code below
    sector.extend(b"IMGBUILD");
    sector.extend(512_u16.to_le_bytes());
    sector.push(geometry.per_cluster);
    sector.extend(geometry.reserved.to_le_bytes());
    sector.push(2); // tables
    sector.extend([0; 4]); // root entries and 16-bit size: not on FAT32
    sector.push(MEDIA);
    sector.extend([0; 2]); // 16-bit table size
    sector.extend(63_u16.to_le_bytes()); // sectors a track
    sector.extend(255_u16.to_le_bytes()); // heads
    sector.extend(options.hidden_sectors.to_le_bytes());
    sector.extend(geometry.total.to_le_bytes());
    sector.extend(geometry.fat.to_le_bytes());
    sector.extend([0; 4]); // both tables in use, version 0.0
    sector.extend(2_u32.to_le_bytes()); // root directory
    sector.extend(1_u16.to_le_bytes()); // file system information
    sector.extend(6_u16.to_le_bytes()); // backup
    sector.extend([0; 12]);
    sector.extend([0x80, 0, 0x29]); // a hard disk; three fields follow
    sector.extend(options.volume_id.to_le_bytes());
    sector.extend(options.label.padded());
    sector.extend(b"FAT32   ");
    // The volume is not bootable, so ask the firmware to try the next device (int 18h), then halt.
    sector.extend([0xCD, 0x18, 0xF4, 0xEB, 0xFD]);
    finish_sector(&mut sector);

    sector.extend(b"RRaA");
    sector.resize(2 * 512 - 28, 0);
    sector.extend(b"rrAa");
    sector.extend(free.to_le_bytes());
    sector.extend(next.to_le_bytes());
    finish_sector(&mut sector);
    finish_sector(&mut sector);

    let backup = sector.clone();
    sector.resize(6 * 512, 0);
    sector.extend(backup);
    assert_eq!(sector.len() as u64, 9 * SECTOR);
    sector
}

/// Pads to the next sector boundary, ending with the boot signature.
fn finish_sector(bytes: &mut Vec<u8>) {
    bytes.resize((bytes.len() + 2).next_multiple_of(512) - 2, 0);
    bytes.extend([0x55, 0xAA]);
}
