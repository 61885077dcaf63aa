//! Writes a tree as an image. The data comes first, then the inodes and directories from the leaves
//! up, then the lookup tables, and finally the superblock.

use super::attributes::AttributeTable;
use super::codec::BlockCodec;
use super::data::{self, DataBlocks};
use super::inode::{Inode, InodeKind, encode_device};
use super::layout::{
    DOTS, FRAGMENT, HEADER_ENTRIES, MetadataRef, NONE_64, PADDING, SUPERBLOCK, Superblock,
};
use super::metadata::{MetadataWriter, lookup_table};
use super::placement::padding_needed;
use super::{SquashOptions, SquashWriteError, Summary};
use crate::delta::BlockIndex;
use imgbuild_base::{ByteSize, Entry, Kind, Meta, Tree, TreePath};
use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::io::{Seek, SeekFrom, Write};

/// The maximum number of unused entries appended to the fragment table. Their zeros make even a
/// small table compressible, which it must be to be stored as a zstd frame. unsquashfs accepts at
/// most one entry per inode.
const UNUSED_FRAGMENTS: usize = 16;

/// Writes `tree` as an image at the current position of `out`, leaving the position at the end of
/// the image.
///
/// The superblock is written last, so an interrupted write does not look like a valid image.
///
/// # Errors
/// Returns [`SquashWriteError`] if the tree exceeds the format's limits or writing fails.
pub fn write<W: Write + Seek>(
    tree: &Tree,
    options: &SquashOptions,
    out: &mut W,
) -> Result<Summary, SquashWriteError> {
    write_file_system(tree, options, None, out)
}

/// Like [`write`], and adds the data and fragment blocks to `index`.
pub(super) fn write_file_system<W: Write + Seek>(
    tree: &Tree,
    options: &SquashOptions,
    index: Option<&mut BlockIndex>,
    out: &mut W,
) -> Result<Summary, SquashWriteError> {
    let origin = out.stream_position()?;
    out.write_all(&[0; SUPERBLOCK])?;

    let codec = BlockCodec::new(options.level);
    let bodies = tree.iter().filter_map(|(_, entry)| match &entry.kind {
        Kind::File(body) => Some(body),
        _ => None,
    });
    let block_size = options.block_size.bytes();
    let data = data::write_bodies(bodies, block_size, &codec, SUPERBLOCK as u64, index, out)?;

    let mut tables = Tables::build(tree, options, &codec, &data)?;
    let distance = match padding_needed(data.end, &tables.ends) {
        Some(distance) => distance,
        None => {
            let plain = BlockCodec::without_checksums(options.level);
            tables = Tables::build(tree, options, &plain, &data)?;
            0
        }
    };
    let inode_table = data.end + distance;
    out.write_all(&vec![0; usize::try_from(distance).unwrap_or(0)])?;
    let directory_table = inode_table + tables.inodes.len() as u64;
    let mut rest = tables.inodes;
    rest.extend(tables.directories);

    let mut fragment_table = NONE_64;
    let inodes = usize::try_from(tables.count).unwrap_or(usize::MAX);
    let unused = inodes
        .saturating_sub(data.fragments.len())
        .min(UNUSED_FRAGMENTS);
    if !data.fragments.is_empty() {
        let mut entries = Vec::new();
        for fragment in &data.fragments {
            entries.extend(fragment.start.to_le_bytes());
            entries.extend(fragment.size.to_le_bytes());
            entries.extend([0; 4]);
        }
        entries.resize(entries.len() + unused * FRAGMENT, 0);
        let (table, start) = lookup_table(&codec, &entries, inode_table + rest.len() as u64)?;
        fragment_table = start;
        rest.extend(table);
    }

    let ids: Vec<u8> = tables.ids.iter().flat_map(|id| id.to_le_bytes()).collect();
    let (table, id_table) = lookup_table(&codec, &ids, inode_table + rest.len() as u64)?;
    rest.extend(table);

    let position = inode_table + rest.len() as u64;
    let mut attribute_table = NONE_64;
    if let Some((table, start)) = tables.attributes.encode_table(&codec, position)? {
        attribute_table = start;
        rest.extend(table);
    }

    let bytes_used = inode_table + rest.len() as u64;
    let size = bytes_used.next_multiple_of(PADDING);
    rest.resize(
        rest.len() + usize::try_from(size - bytes_used).unwrap_or(0),
        0,
    );
    out.write_all(&rest)?;

    let fragments = count_to_u32(data.fragments.len(), "fragments")?;
    let table_entries = match data.fragments.len() {
        0 => 0,
        used => count_to_u32(used + unused, "fragments")?,
    };
    let superblock = Superblock {
        inodes: tables.count,
        mtime: options.epoch.seconds_u32(),
        block_log: options.block_size.log(),
        fragments: table_entries,
        ids: u16::try_from(tables.ids.len()).map_err(|_| IdTable::TOO_MANY)?,
        root: tables.root,
        bytes_used,
        id_table,
        inode_table,
        directory_table,
        fragment_table,
        attribute_table,
    };
    out.seek(SeekFrom::Start(origin))?;
    out.write_all(&superblock.encode())?;
    out.seek(SeekFrom::Start(origin + size))?;
    Ok(Summary {
        size: ByteSize::bytes(size),
        content: ByteSize::bytes(data.content),
        inodes: tables.count,
        unprotected: ByteSize::bytes(data.unprotected),
        duplicates: data.duplicates,
        fragments,
    })
}

fn count_to_u32(number: usize, what: &'static str) -> Result<u32, SquashWriteError> {
    u32::try_from(number).map_err(|_| SquashWriteError::TooMany {
        what,
        limit: u32::MAX.into(),
    })
}

/// UIDs and GIDs, in order of first appearance.
struct IdTable {
    ids: Vec<u32>,
    index: HashMap<u32, u16>,
}

impl IdTable {
    /// The maximum number of padding entries at the start of the table.
    const MOST_UNUSED: usize = 256;

    const TOO_MANY: SquashWriteError = SquashWriteError::TooMany {
        what: "different users and groups",
        limit: 65_535 - Self::MOST_UNUSED as u64,
    };

    /// Creates a table that starts with unused padding entries.
    ///
    /// If a bit flip marked the table's metadata block as uncompressed, the bytes of the zstd frame
    /// would silently be read as IDs. The zero padding takes almost no space but pushes the real
    /// IDs past the end of that short block, so Linux reports an error instead. unsquashfs accepts
    /// at most two entries per inode.
    fn new(tree: &Tree) -> Self {
        let different: BTreeSet<u32> = tree
            .iter()
            .flat_map(|(_, entry)| [entry.meta.uid, entry.meta.gid])
            .chain([0])
            .collect();
        let room = (2 * (tree.len() + 1)).saturating_sub(different.len());
        Self {
            ids: vec![0; room.min(Self::MOST_UNUSED)],
            index: HashMap::new(),
        }
    }

    fn intern(&mut self, id: u32) -> Result<u16, SquashWriteError> {
        if let Some(&index) = self.index.get(&id) {
            return Ok(index);
        }
        let index = u16::try_from(self.ids.len())
            .ok()
            .filter(|&index| index < u16::MAX)
            .ok_or(Self::TOO_MANY)?;
        self.ids.push(id);
        self.index.insert(id, index);
        Ok(index)
    }
}

struct ListingEntry<'t> {
    name: &'t str,
    place: MetadataRef,
    number: u32,
    kind: u16,
}

/// A directory whose entries are still being collected.
struct OpenDirectory<'t> {
    path: Option<&'t TreePath>,
    meta: Meta,
    number: u32,
    children: Vec<ListingEntry<'t>>,
    subdirectories: u32,
}

/// The inode and directory tables, which are stored back to back.
struct Tables {
    inodes: Vec<u8>,
    directories: Vec<u8>,
    /// The end offset of each frame in both tables, relative to the start of the inode table.
    ends: Vec<u64>,
    ids: Vec<u32>,
    attributes: AttributeTable,
    root: MetadataRef,
    count: u32,
}

impl Tables {
    fn build(
        tree: &Tree,
        options: &SquashOptions,
        codec: &BlockCodec,
        data: &DataBlocks,
    ) -> Result<Self, SquashWriteError> {
        let mut build = InodeTables {
            inodes: MetadataWriter::new(codec),
            directories: MetadataWriter::new(codec),
            owners: IdTable::new(tree),
            attributes: AttributeTable::default(),
            count: count_to_u32(tree.len() + 1, "entries")?,
        };
        // The root is inode 1, and the rest are numbered in path order. A directory precedes its
        // children in the tree but follows them in the table, because its listing needs their
        // locations.
        let mut above = Vec::new();
        let mut here = OpenDirectory {
            path: None,
            meta: Meta::root(0o755, options.epoch),
            number: 1,
            children: Vec::new(),
            subdirectories: 0,
        };
        for (number, (path, entry)) in (2..).zip(tree.iter()) {
            let parent = path.parent();
            while here.path != parent.as_ref() {
                let orphan = || SquashWriteError::NoParent(path.to_string());
                let outer = above.pop().ok_or_else(orphan)?;
                here = build.close_directory(here, outer)?;
            }
            if matches!(entry.kind, Kind::Directory) {
                here.subdirectories += 1;
                let inner = OpenDirectory {
                    path: Some(path),
                    meta: entry.meta,
                    number,
                    children: Vec::new(),
                    subdirectories: 0,
                };
                above.push(std::mem::replace(&mut here, inner));
            } else {
                let node = build.build_inode_kind(path, entry, data)?;
                let kind = node.basic_type();
                let place = build.write_inode(entry.meta, number, node)?;
                here.children.push(ListingEntry {
                    name: path.name(),
                    place,
                    number,
                    kind,
                });
            }
        }
        while let Some(outer) = above.pop() {
            here = build.close_directory(here, outer)?;
        }
        // The root's parent is an unused inode number.
        let parent = build.count.saturating_add(1);
        let root = build.write_directory(&here, parent)?;
        let (inodes, directories) = (build.inodes.finish()?, build.directories.finish()?);
        let behind = inodes.bytes.len() as u64;
        let ends = directories.ends.iter().map(|end| behind + end);
        Ok(Self {
            ends: inodes.ends.into_iter().chain(ends).collect(),
            inodes: inodes.bytes,
            directories: directories.bytes,
            ids: build.owners.ids,
            attributes: build.attributes,
            root,
            count: build.count,
        })
    }
}

struct InodeTables<'c> {
    inodes: MetadataWriter<'c>,
    directories: MetadataWriter<'c>,
    owners: IdTable,
    attributes: AttributeTable,
    count: u32,
}

impl InodeTables<'_> {
    /// Builds the inode data for a non-directory entry.
    fn build_inode_kind<'t>(
        &mut self,
        path: &TreePath,
        entry: &'t Entry,
        data: &'t DataBlocks,
    ) -> Result<InodeKind<'t>, SquashWriteError> {
        match &entry.kind {
            Kind::File(body) => {
                let stored = data
                    .location_of(body)
                    .ok_or_else(|| SquashWriteError::Compress(format!("/{path} was not stored")))?;
                let capabilities = entry.meta.capabilities;
                let attributes = capabilities.map(|set| self.attributes.intern(set));
                Ok(InodeKind::File {
                    start: stored.start(),
                    size: stored.size,
                    sparse: stored.sparse,
                    tail: stored.tail,
                    attributes: attributes.transpose()?,
                    blocks: Cow::Borrowed(&stored.blocks),
                })
            }
            Kind::Symlink(target) if (1..4096).contains(&target.len()) => Ok(InodeKind::Symlink {
                target: target.as_bytes(),
            }),
            Kind::Symlink(target) => Err(SquashWriteError::Target {
                path: path.to_string(),
                length: target.len(),
            }),
            Kind::CharDevice { major, minor } => encode_device(*major, *minor)
                .map(|device| InodeKind::CharDevice { device })
                .ok_or_else(|| SquashWriteError::Device {
                    path: path.to_string(),
                    major: *major,
                    minor: *minor,
                }),
            Kind::Directory => Err(SquashWriteError::NoParent(path.to_string())),
        }
    }

    fn write_inode(
        &mut self,
        meta: Meta,
        number: u32,
        node: InodeKind<'_>,
    ) -> Result<MetadataRef, SquashWriteError> {
        let place = self.inodes.next_reference()?;
        let inode = Inode {
            mode: meta.mode,
            uid: self.owners.intern(meta.uid)?,
            gid: self.owners.intern(meta.gid)?,
            mtime: meta.mtime.seconds_u32(),
            number,
            node,
        };
        let mut bytes = Vec::new();
        inode.encode(&mut bytes);
        self.inodes.push(&bytes)?;
        Ok(place)
    }

    /// Writes a completed directory and adds it to its parent's listing.
    fn close_directory<'t>(
        &mut self,
        dir: OpenDirectory<'t>,
        mut outer: OpenDirectory<'t>,
    ) -> Result<OpenDirectory<'t>, SquashWriteError> {
        let place = self.write_directory(&dir, outer.number)?;
        outer.children.push(ListingEntry {
            name: dir.path.map_or("", TreePath::name),
            place,
            number: dir.number,
            kind: 1,
        });
        Ok(outer)
    }

    fn write_directory(
        &mut self,
        dir: &OpenDirectory<'_>,
        parent: u32,
    ) -> Result<MetadataRef, SquashWriteError> {
        let listing = self.directories.next_reference()?;
        let bytes = encode_listing(&dir.children);
        let size = count_to_u32(bytes.len(), "entries in a directory")?.saturating_add(DOTS);
        self.directories.push(&bytes)?;
        let node = InodeKind::Directory {
            listing,
            size,
            links: dir.subdirectories.saturating_add(2),
            parent,
        };
        self.write_inode(dir.meta, dir.number, node)
    }
}

/// Encodes a directory's entries in name order, grouped into runs that share a header. A run has at
/// most 256 entries, with all inodes in one metadata block and numbered within 32767 of the first.
fn encode_listing(children: &[ListingEntry<'_>]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut rest = children;
    while let Some(first) = rest.first() {
        let delta = |child: &ListingEntry<'_>| {
            i16::try_from(i64::from(child.number) - i64::from(first.number)).ok()
        };
        let run: Vec<(&ListingEntry<'_>, i16)> = rest
            .iter()
            .take(HEADER_ENTRIES)
            .take_while(|child| child.place.block == first.place.block)
            .map_while(|child| Some((child, delta(child)?)))
            .collect();
        // The count is 1 to 256 and is stored minus one.
        let more = u32::try_from(run.len() - 1).unwrap_or(u32::MAX);
        for number in [more, first.place.block, first.number] {
            out.extend(number.to_le_bytes());
        }
        for (child, delta) in &run {
            // Names are 1 to 255 bytes long.
            let length = u16::try_from(child.name.len() - 1).unwrap_or(u16::MAX);
            out.extend(child.place.offset.to_le_bytes());
            out.extend(delta.to_le_bytes());
            out.extend(child.kind.to_le_bytes());
            out.extend(length.to_le_bytes());
            out.extend(child.name.as_bytes());
        }
        rest = &rest[run.len()..];
    }
    out
}
