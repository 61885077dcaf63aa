//! Reads an untrusted image into a tree. For any input, the reader terminates, stays within its
//! [`ReadLimits`] and does not panic.

use super::attributes;
use super::error::SquashReadError;
use super::inode::{Inode, InodeKind, Tail, major_minor};
use super::layout::{
    DATA_RAW, DOTS, FRAGMENT, FieldReader, HEADER_ENTRIES, MetadataRef, NONE_64, SUPERBLOCK,
    Superblock,
};
use super::limits::ReadLimits;
use super::stored::{MetadataTable, StoredImageBytes, medium_error};
use crate::source::Source;
use imgbuild_base::{Body, Entry, Epoch, FileCapabilities, Kind, Meta, Tree, TreePath};
use std::collections::{HashMap, HashSet, VecDeque};

/// The maximum path length in bytes.
const LONGEST_PATH: usize = 4096;
/// The limit on total decompressed bytes, as a multiple of the content limit.
const MAX_UNPACK_FACTOR: u64 = 8;
/// The number of decompressed fragment blocks to cache. Adjacent files use only a few.
const FRAGMENT_CACHE_SIZE: usize = 8;

/// Reads an image with the default [`ReadLimits`], scaled to its size. Only the features that
/// [`super::write`] uses are supported: zstd, and no extended attributes other than capabilities. The root directory's owner
/// and mode are not part of the tree.
///
/// # Errors
/// Returns [`SquashReadError`] if the image is corrupt, too large or uses unsupported features.
pub fn read(image: &[u8]) -> Result<Tree, SquashReadError> {
    read_with(image, &ReadLimits::default().scaled_to(image.size()))
}

/// Like [`read`], but with custom limits.
pub fn read_with(image: &[u8], limits: &ReadLimits) -> Result<Tree, SquashReadError> {
    read_where(&image, limits, |_, _| true)
}

/// Verifies every block of an image without keeping its contents.
pub fn check(image: &dyn Source, limits: &ReadLimits) -> Result<(), SquashReadError> {
    let mut reader = SquashReader::open(image, limits, ContentMode::Nothing)?;
    reader.walk(&|_, _| true)
}

/// Reads only the files that are `wanted`, given their path and size in bytes. The contents of
/// other files are not accessed and do not count against the limits, so a few files can be read
/// from a large image on a slow medium.
///
/// # Errors
/// Returns the same errors as [`read`], plus [`SquashReadError::Medium`].
pub fn read_where(
    image: &dyn Source,
    limits: &ReadLimits,
    wanted: impl Fn(&TreePath, u64) -> bool,
) -> Result<Tree, SquashReadError> {
    let mut reader = SquashReader::open(image, limits, ContentMode::Tree)?;
    reader.walk(&wanted)?;
    Ok(reader.tree)
}

/// Whether to keep or discard the contents that are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ContentMode {
    Tree,
    Nothing,
}

/// Adds `more` to `sum`, and fails if the total exceeds `limit`.
fn add_within_limit(
    sum: &mut u64,
    more: u64,
    what: &'static str,
    limit: u64,
) -> Result<(), SquashReadError> {
    *sum = sum.saturating_add(more);
    if *sum > limit {
        return Err(SquashReadError::TooLarge { what, limit });
    }
    Ok(())
}

fn to_index(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Reads the ID table. Returns the IDs and the table's start offset.
fn read_id_table(
    source: &mut StoredImageBytes<'_>,
    superblock: &Superblock,
    limits: &ReadLimits,
) -> Result<(Vec<u32>, u64), SquashReadError> {
    let bytes = usize::from(superblock.ids) * 4;
    let (table, start) = source.lookup_table(superblock.id_table, bytes, limits.metadata)?;
    let mut fields = FieldReader::new(&table, "the id table");
    let ids: Result<_, _> = (0..superblock.ids).map(|_| fields.u32()).collect();
    Ok((ids?, start))
}

/// Reads the fragment table. Returns each block's offset and stored size, and the table's start
/// offset.
fn read_fragment_table(
    source: &mut StoredImageBytes<'_>,
    superblock: &Superblock,
    limits: &ReadLimits,
) -> Result<(Vec<(u64, u32)>, u64), SquashReadError> {
    let bytes = to_index(superblock.fragments.into()).saturating_mul(FRAGMENT);
    let list = superblock.fragment_table;
    let (table, start) = source.lookup_table(list, bytes, limits.metadata)?;
    let mut fields = FieldReader::new(&table, "the fragment table");
    let mut fragments = Vec::with_capacity(table.len() / FRAGMENT);
    for _ in 0..table.len() / FRAGMENT {
        fragments.push((fields.u64()?, fields.u32()?));
        let _unused = fields.u32()?;
    }
    Ok((fragments, start))
}

/// Identifies a file's contents, so that inodes that share data also share a body.
type ContentKey = (u64, u64, Option<Tail>, Vec<u32>);

struct SquashReader<'a> {
    source: StoredImageBytes<'a>,
    superblock: Superblock,
    limits: ReadLimits,
    ids: Vec<u32>,
    capabilities: Vec<Option<FileCapabilities>>,
    fragments: Vec<(u64, u32)>,
    inodes: MetadataTable,
    directories: MetadataTable,
    keep: ContentMode,
    content: u64,
    entries: u64,
    names: u64,
    /// The total number of block list entries in the files visited.
    lists: u64,
    /// The total number of block list entries in the files skipped.
    skipped: u64,
    /// The total number of decompressed bytes.
    unpacked: u64,
    bodies: HashMap<ContentKey, Body>,
    /// The most recently read fragment blocks, with their indices.
    recent: VecDeque<(u32, Vec<u8>)>,
    tree: Tree,
}

/// A directory that is queued for reading.
struct PendingDirectory {
    path: Option<TreePath>,
    listing: MetadataRef,
    size: u32,
}

impl<'a> SquashReader<'a> {
    fn open(
        image: &'a dyn Source,
        limits: &ReadLimits,
        keep: ContentMode,
    ) -> Result<Self, SquashReadError> {
        let head = usize::try_from(image.size().get()).unwrap_or(usize::MAX);
        let head = image.bytes(0, head.min(SUPERBLOCK));
        let superblock = Superblock::decode(&head.map_err(|error| medium_error(0, &error))?)?;
        let mut source = StoredImageBytes::new(image, &superblock)?;
        let capabilities = match superblock.attribute_table {
            NONE_64 => Vec::new(),
            header => attributes::read_attribute_table(&mut source, header, limits.metadata)?.0,
        };
        let (ids, ids_start) = read_id_table(&mut source, &superblock, limits)?;
        let (fragments, fragments_start) = read_fragment_table(&mut source, &superblock, limits)?;
        let (inodes, directories) = (superblock.inode_table, superblock.directory_table);
        let directories_end = ids_start.min(fragments_start);
        Ok(Self {
            ids,
            capabilities,
            fragments,
            inodes: source.read_table(inodes, directories, limits.metadata)?,
            directories: source.read_table(directories, directories_end, limits.metadata)?,
            source,
            superblock,
            limits: *limits,
            keep,
            content: 0,
            entries: 0,
            names: 0,
            lists: 0,
            skipped: 0,
            unpacked: 0,
            bodies: HashMap::new(),
            recent: VecDeque::with_capacity(FRAGMENT_CACHE_SIZE),
            tree: Tree::new(),
        })
    }

    fn walk(&mut self, wanted: &impl Fn(&TreePath, u64) -> bool) -> Result<(), SquashReadError> {
        let root = self.superblock.root;
        let mut seen = HashSet::from([root]);
        let (listing, size) = match self.read_inode(root)?.node {
            // Only the root has a parent inode number beyond the inode count.
            InodeKind::Directory {
                listing,
                size,
                parent,
                ..
            } if parent > self.superblock.inodes => (listing, size),
            _ => {
                return Err(SquashReadError::Astray {
                    what: "the root directory",
                    at: root.block.into(),
                });
            }
        };
        let mut todo = vec![PendingDirectory {
            path: None,
            listing,
            size,
        }];
        while let Some(dir) = todo.pop() {
            for (name, place) in self.read_listing(&dir)? {
                let path = child_path(dir.path.as_ref(), &name)?;
                self.count_names(path.as_str().len())?;
                let inode = self.read_inode(place)?;
                let meta = self.resolve_meta(&inode)?;
                let kind = match inode.node {
                    InodeKind::Directory { listing, size, .. } => {
                        if !seen.insert(place) {
                            return Err(SquashReadError::Loop {
                                path: path.to_string(),
                            });
                        }
                        todo.push(PendingDirectory {
                            path: Some(path.clone()),
                            listing,
                            size,
                        });
                        Kind::Directory
                    }
                    InodeKind::File { size, blocks, .. } if !wanted(&path, size) => {
                        // Many entries can refer to one long block list, which is decoded for each.
                        let (blocks, most) = (blocks.len() as u64, self.limits.metadata);
                        add_within_limit(&mut self.skipped, blocks, "blocks in files", most)?;
                        continue;
                    }
                    InodeKind::File {
                        start,
                        size,
                        tail,
                        blocks,
                        ..
                    } => {
                        let blocks = blocks.into_owned();
                        self.count_blocks(blocks.len())?;
                        Kind::File(self.read_body((start, size, tail, blocks))?)
                    }
                    InodeKind::Symlink { target } => {
                        let target = match std::str::from_utf8(target) {
                            Ok(target) if target.len() < LONGEST_PATH => target.to_owned(),
                            _ => {
                                return Err(SquashReadError::Target {
                                    path: path.to_string(),
                                });
                            }
                        };
                        self.count_names(target.len())?;
                        Kind::Symlink(target)
                    }
                    InodeKind::CharDevice { device } => {
                        let (major, minor) = major_minor(device);
                        Kind::CharDevice { major, minor }
                    }
                };
                if self.keep == ContentMode::Tree {
                    self.tree.put_in_place(path, Entry { meta, kind });
                }
            }
        }
        Ok(())
    }

    fn count_names(&mut self, bytes: usize) -> Result<(), SquashReadError> {
        let limit = self.limits.names;
        add_within_limit(&mut self.names, bytes as u64, "names", limit)
    }

    /// Limits the total length of block lists. Many entries can refer to one file with a long list,
    /// which the content limit alone would not catch. The bound is the number of blocks that the
    /// allowed content could need.
    fn count_blocks(&mut self, blocks: usize) -> Result<(), SquashReadError> {
        let most = (self.limits.content >> self.superblock.block_log) + self.limits.entries;
        let what = "blocks in files";
        add_within_limit(&mut self.lists, blocks as u64, what, most)
    }

    fn read_inode(&self, place: MetadataRef) -> Result<Inode<'_>, SquashReadError> {
        let bytes = self.inodes.at(place, "an inode")?;
        Inode::decode(bytes, self.superblock.block_log)
    }

    fn resolve_meta(&self, inode: &Inode<'_>) -> Result<Meta, SquashReadError> {
        let id = |index: u16| {
            self.ids
                .get(usize::from(index))
                .copied()
                .ok_or(SquashReadError::Astray {
                    what: "an owner",
                    at: index.into(),
                })
        };
        let capabilities = match inode.node {
            InodeKind::File {
                attributes: Some(index),
                ..
            } => self
                .capabilities
                .get(self::to_index(index.into()))
                .copied()
                .ok_or(SquashReadError::Astray {
                    what: "a file's capabilities",
                    at: index.into(),
                })?,
            _ => None,
        };
        Ok(Meta {
            mode: inode.mode & 0o7777,
            uid: id(inode.uid)?,
            gid: id(inode.gid)?,
            mtime: Epoch::from_u32(inode.mtime),
            capabilities,
        })
    }

    /// Returns the name and inode reference of each entry in a directory.
    fn read_listing(
        &mut self,
        dir: &PendingDirectory,
    ) -> Result<Vec<(Vec<u8>, MetadataRef)>, SquashReadError> {
        let what = "a directory";
        let size = to_index(dir.size.saturating_sub(DOTS).into());
        let mut entries = Vec::new();
        if size == 0 {
            return Ok(entries);
        }
        let bytes = self.directories.at(dir.listing, what)?;
        let bytes = bytes
            .get(..size)
            .ok_or(SquashReadError::Truncated { what })?;
        let mut fields = FieldReader::new(bytes, what);
        let mut left = size;
        while left > 0 {
            let count = to_index(fields.u32()?.into()).saturating_add(1);
            let block = fields.u32()?;
            let _number = fields.u32()?;
            left = left.saturating_sub(12);
            if count > HEADER_ENTRIES {
                return Err(SquashReadError::Astray {
                    what: "a directory's header",
                    at: dir.listing.block.into(),
                });
            }
            let limit = self.limits.entries;
            self::add_within_limit(&mut self.entries, count as u64, "entries", limit)?;
            for _ in 0..count {
                let offset = fields.u16()?;
                let _delta = fields.u16()?;
                let _kind = fields.u16()?;
                let length = usize::from(fields.u16()?) + 1;
                let name = fields.bytes(length)?;
                left = left.saturating_sub(8 + length);
                entries.push((name.to_vec(), MetadataRef { block, offset }));
            }
        }
        Ok(entries)
    }

    fn read_body(&mut self, content: ContentKey) -> Result<Body, SquashReadError> {
        if let Some(body) = self.bodies.get(&content) {
            return Ok(body.clone());
        }
        let (start, size, tail, blocks) = &content;
        add_within_limit(
            &mut self.content,
            *size,
            "bytes of content",
            self.limits.content,
        )?;
        let block_size = 1_usize << self.superblock.block_log;
        let size = to_index(*size);
        // Grow the buffer as blocks arrive, so that a corrupt size cannot trigger a large
        // allocation.
        let mut bytes = Vec::new();
        let (mut at, mut done) = (*start, 0);
        for &stored in blocks {
            let expected = block_size.min(size - done);
            done += expected;
            if stored == 0 {
                self.append(&mut bytes, vec![0; expected]);
                continue;
            }
            let block = self.read_block(at, stored, expected, "a data block")?;
            if block.len() != expected {
                return Err(SquashReadError::Block {
                    what: "a data block",
                    at,
                    reason: format!("{} bytes, expected {expected}", block.len()),
                });
            }
            self.append(&mut bytes, block);
            at = at.saturating_add((stored & !DATA_RAW).into());
        }
        if let Some(tail) = tail {
            bytes.extend(self.read_tail(*tail, size - done)?);
        }
        let body = Body::new(bytes);
        self.bodies.insert(content, body.clone());
        Ok(body)
    }

    /// Appends a block to a file's bytes, unless contents are being discarded.
    fn append(&self, bytes: &mut Vec<u8>, block: Vec<u8>) {
        match self.keep {
            ContentMode::Tree if bytes.is_empty() => *bytes = block,
            ContentMode::Tree => bytes.extend(block),
            ContentMode::Nothing => {}
        }
    }

    fn read_block(
        &mut self,
        at: u64,
        stored: u32,
        most: usize,
        what: &'static str,
    ) -> Result<Vec<u8>, SquashReadError> {
        // Shared blocks and evicted fragment blocks are decompressed repeatedly, so bound the total
        // work. Repeats are rare in a valid image.
        let most_work = self.limits.content.saturating_mul(MAX_UNPACK_FACTOR);
        let what_for = "bytes to unpack";
        add_within_limit(&mut self.unpacked, most as u64, what_for, most_work)?;
        let length = to_index((stored & !DATA_RAW).into());
        if stored & DATA_RAW == 0 {
            return self.source.decompress_block(at, length, most, what);
        }
        self.source.bytes(at, length.min(most), what)
    }

    fn read_tail(&mut self, tail: Tail, length: usize) -> Result<Vec<u8>, SquashReadError> {
        let what = "a fragment";
        let astray = SquashReadError::Astray {
            what,
            at: tail.fragment.into(),
        };
        if !self.recent.iter().any(|(n, _)| *n == tail.fragment) {
            let &(start, stored) = self
                .fragments
                .get(to_index(tail.fragment.into()))
                .ok_or(astray.clone())?;
            let most = 1 << self.superblock.block_log;
            let bytes = self.read_block(start, stored, most, "a fragment block")?;
            self.recent.truncate(FRAGMENT_CACHE_SIZE - 1);
            self.recent.push_front((tail.fragment, bytes));
        }
        self.recent
            .iter()
            .find(|(number, _)| *number == tail.fragment)
            .and_then(|(_, bytes)| bytes.get(to_index(tail.offset.into())..)?.get(..length))
            .map(<[u8]>::to_vec)
            .ok_or(astray)
    }
}

fn child_path(directory: Option<&TreePath>, name: &[u8]) -> Result<TreePath, SquashReadError> {
    let refused = || SquashReadError::Name {
        directory: directory.map_or_default(TreePath::to_string),
        name: String::from_utf8_lossy(name).into_owned(),
    };
    let text = std::str::from_utf8(name).map_err(|_| refused())?;
    let above = directory.map_or(0, |dir| dir.as_str().len());
    if matches!(text, "." | "..") || text.contains('/') || above + text.len() > LONGEST_PATH {
        return Err(refused());
    }
    match directory {
        None => TreePath::new(text),
        Some(directory) => directory.join(text),
    }
    .map_err(|_| refused())
}
