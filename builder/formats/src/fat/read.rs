//! Reads files from an untrusted volume.
//!
//! Each cluster may belong to only one chain, so the volume size bounds all loops and memory use.
//! Directories may nest at most [`MAX_DEPTH`] levels. [`list`] locates files without reading their
//! contents, while [`read`] loads an in-memory volume.

use super::areas::{AreaOffsets, read_bytes, u16_at, u32_at};
use super::content::Stretches;
use super::error::{FatReadError, MOST_ENTRIES, MOST_NAMES};
use super::{name, time};
use crate::source::Source;
use bytes::Bytes;
use imgbuild_base::{Epoch, Meta, Tree, TreePath};
use std::collections::BTreeMap;
use std::ops::Range;

/// The maximum directory depth.
const MAX_DEPTH: usize = 64;
const ENTRY: usize = 32;
/// The maximum directory size in bytes (65536 entries).
const LARGEST_DIRECTORY: u64 = 2 << 20;
/// The number of allocation table bytes to read at a time.
const WINDOW: u64 = 64 << 10;

/// A file or directory on a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The modification time, interpreted as UTC.
    pub mtime: Epoch,
    pub kind: ListedKind,
}

/// The type of an entry on a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListedKind {
    /// A directory. Its children are listed under their own paths.
    Directory,
    File(Stretches),
}

/// Lists all files and directories without reading file contents.
///
/// # Errors
/// Returns [`FatReadError`] for any corruption that affects the files.
pub fn list(volume: &(impl Source + ?Sized)) -> Result<BTreeMap<TreePath, Listed>, FatReadError> {
    let mut reader = FatReader::new(volume)?;
    let mut todo: Vec<(Option<TreePath>, u32)> = vec![(None, reader.areas.root)];
    while let Some((path, cluster)) = todo.pop() {
        reader.read_directory(path.as_ref(), cluster, &mut todo)?;
    }
    Ok(reader.listing)
}

/// Reads all files into a tree. Contiguous files, such as those written by [`super::layout`], are
/// zero-copy slices of `volume`. Entries are owned by root with mode 0755 or 0644, and times are
/// interpreted as UTC.
pub fn read(volume: &Bytes) -> Result<Tree, FatReadError> {
    read_tree(&volume[..], |part| Ok(slice_volume(volume, part)))
}

/// Like [`read`], for a volume that is not in memory. Its free space is not read.
pub fn read_source(volume: &(impl Source + ?Sized)) -> Result<Tree, FatReadError> {
    read_tree(volume, |part| {
        let length = usize::try_from(part.end - part.start).unwrap_or(usize::MAX);
        read_bytes(volume, part.start, length).map(Bytes::from)
    })
}

fn read_tree(
    volume: &(impl Source + ?Sized),
    read_part: impl Fn(&Range<u64>) -> Result<Bytes, FatReadError>,
) -> Result<Tree, FatReadError> {
    let mut tree = Tree::new();
    for (path, entry) in list(volume)? {
        match entry.kind {
            ListedKind::Directory => tree.put_dir(path, Meta::root(0o755, entry.mtime)),
            ListedKind::File(Stretches(parts)) => {
                let parts: Vec<Bytes> = parts.iter().map(&read_part).collect::<Result<_, _>>()?;
                let bytes = match &parts[..] {
                    [one] => one.clone(),
                    several => several.concat().into(),
                };
                tree.put_file(path, Meta::root(0o644, entry.mtime), bytes);
            }
        }
    }
    Ok(tree)
}

/// Returns the byte ranges of the free clusters, in ascending order.
pub fn list_free_ranges(volume: &(impl Source + ?Sized)) -> Result<Vec<Range<u64>>, FatReadError> {
    let mut reader = FatReader::new(volume)?;
    let mut free = Vec::new();
    for cluster in 2..reader.areas.info.clusters + 2 {
        if reader.next_cluster(cluster)? == 0 {
            reader.append_cluster(&mut free, cluster);
        }
    }
    Ok(free)
}

/// Slices `volume` by a range that was listed from it.
fn slice_volume(volume: &Bytes, part: &Range<u64>) -> Bytes {
    let index = |at: u64| usize::try_from(at).unwrap_or(usize::MAX).min(volume.len());
    volume.slice(index(part.start)..index(part.end))
}

struct FatReader<'a, S: ?Sized> {
    volume: &'a S,
    areas: AreaOffsets,
    /// Marks the clusters of chains that have already been followed.
    seen: Vec<bool>,
    /// The offset and bytes of the most recently read part of the allocation table.
    window: (u64, Vec<u8>),
    listing: BTreeMap<TreePath, Listed>,
    /// The combined length of all listed paths, in bytes.
    names: usize,
}

impl<'a, S: Source + ?Sized> FatReader<'a, S> {
    fn new(volume: &'a S) -> Result<Self, FatReadError> {
        let areas = AreaOffsets::new(volume)?;
        Ok(Self {
            volume,
            seen: vec![false; areas.info.clusters as usize + 2],
            areas,
            window: (0, Vec::new()),
            listing: BTreeMap::new(),
            names: 0,
        })
    }

    /// Adds the bytes of `cluster` to `runs`, extending the last run if they follow it.
    fn append_cluster(&self, runs: &mut Vec<Range<u64>>, cluster: u32) {
        let start = self.areas.data + u64::from(cluster - 2) * self.areas.cluster;
        let end = start + self.areas.cluster;
        match runs.last_mut() {
            Some(run) if run.end == start => run.end = end,
            _ => runs.push(start..end),
        }
    }

    /// Returns the allocation table entry for `cluster`.
    fn next_cluster(&mut self, cluster: u32) -> Result<u32, FatReadError> {
        let at = self.areas.fat + u64::from(cluster) * 4;
        let (start, bytes) = &self.window;
        if at < *start || at + 4 > *start + bytes.len() as u64 {
            let start = at / WINDOW * WINDOW;
            let end = (start + WINDOW).min(self.volume.size().get());
            let length = usize::try_from(end - start).unwrap_or(usize::MAX);
            self.window = (start, read_bytes(self.volume, start, length)?);
        }
        let (start, bytes) = &self.window;
        let inside = usize::try_from(at - start).unwrap_or(usize::MAX);
        Ok(u32_at(bytes, inside) & 0x0FFF_FFFF)
    }

    /// Follows the cluster chain from `first`, truncating it to `length` bytes if given.
    fn follow_chain(
        &mut self,
        path: &str,
        first: u32,
        length: Option<u32>,
    ) -> Result<Stretches, FatReadError> {
        let mut runs: Vec<Range<u64>> = Vec::new();
        let mut cluster = first;
        let fault = |cluster, what| FatReadError::Chain {
            path: path.to_owned(),
            cluster,
            what,
        };
        loop {
            let index = cluster as usize;
            match self.seen.get_mut(index) {
                Some(seen) if index >= 2 => {
                    if std::mem::replace(seen, true) {
                        return Err(fault(
                            cluster,
                            "its cluster chain loops or joins another one",
                        ));
                    }
                }
                _ => return Err(fault(cluster, "its chain leaves the volume")),
            }
            self.append_cluster(&mut runs, cluster);
            cluster = self.next_cluster(cluster)?;
            if cluster >= 0x0FFF_FFF8 {
                break;
            }
        }
        let mut stretches = Stretches(runs);
        if let Some(length) = length
            && !stretches.truncate(length.into())
        {
            return Err(fault(first, "its chain is shorter than its size"));
        }
        Ok(stretches)
    }

    /// Reads the raw entries of the directory that starts at `cluster`.
    fn read_raw_entries(&mut self, path: &str, cluster: u32) -> Result<Vec<u8>, FatReadError> {
        let stretches = self.follow_chain(path, cluster, None)?;
        if stretches.size().get() > LARGEST_DIRECTORY {
            return Err(FatReadError::Chain {
                path: path.to_owned(),
                cluster,
                what: "it is a directory of more than 2 MiB",
            });
        }
        let mut bytes = Vec::new();
        for part in &stretches.0 {
            let length = usize::try_from(part.end - part.start).unwrap_or(usize::MAX);
            bytes.extend(read_bytes(self.volume, part.start, length)?);
        }
        Ok(bytes)
    }

    fn read_directory(
        &mut self,
        path: Option<&TreePath>,
        cluster: u32,
        todo: &mut Vec<(Option<TreePath>, u32)>,
    ) -> Result<(), FatReadError> {
        let shown = path.map_or_default(ToString::to_string);
        let bytes = self.read_raw_entries(&shown, cluster)?;
        let mut long = LongName::default();
        for entry in bytes.as_chunks::<ENTRY>().0 {
            match (entry[0], entry[11]) {
                (0, _) => break,
                (0xE5, _) => long = LongName::default(),
                (_, attributes) if attributes & 0x3F == 0x0F => long.add_part(entry),
                // Skip volume labels and the `.` and `..` entries.
                (_, attributes) if attributes & 0x08 != 0 => long = LongName::default(),
                (b'.', _) => long = LongName::default(),
                (_, attributes) => {
                    let name = std::mem::take(&mut long)
                        .finish(entry)
                        .unwrap_or_else(|| short_name(entry));
                    let child = child_path(path, &name).ok_or_else(|| FatReadError::Name {
                        directory: shown.clone(),
                        name,
                    })?;
                    if self.listing.contains_key(&child) {
                        return Err(FatReadError::Duplicate(child));
                    }
                    self.add_entry(child, attributes, entry, todo)?;
                }
            }
        }
        Ok(())
    }

    fn add_entry(
        &mut self,
        path: TreePath,
        attributes: u8,
        entry: &[u8],
        todo: &mut Vec<(Option<TreePath>, u32)>,
    ) -> Result<(), FatReadError> {
        self.names += path.as_str().len();
        if self.listing.len() >= MOST_ENTRIES || self.names > MOST_NAMES {
            return Err(FatReadError::TooMany);
        }
        let mtime = time::from_dos(u16_at(entry, 24), u16_at(entry, 22));
        let cluster = u32::from(u16_at(entry, 20)) << 16 | u32::from(u16_at(entry, 26));
        let size = u32_at(entry, 28);
        if attributes & 0x10 != 0 {
            if path.components().count() > MAX_DEPTH {
                return Err(FatReadError::TooDeep(path));
            }
            let kind = ListedKind::Directory;
            self.listing.insert(path.clone(), Listed { mtime, kind });
            todo.push((Some(path), cluster));
        } else {
            let content = match size {
                0 => Stretches::default(),
                _ => self.follow_chain(path.as_str(), cluster, Some(size))?,
            };
            let kind = ListedKind::File(content);
            self.listing.insert(path, Listed { mtime, kind });
        }
        Ok(())
    }
}

/// Joins `name` to `directory`. Returns `None` unless `name` is a single valid component.
fn child_path(directory: Option<&TreePath>, name: &str) -> Option<TreePath> {
    if name.contains('/') || name == "." || name.is_empty() {
        return None;
    }
    match directory {
        None => TreePath::new(name).ok(),
        Some(directory) => directory.join(name).ok(),
    }
}

/// A partially read long name. Its parts are stored in reverse order.
#[derive(Default)]
struct LongName {
    /// The code units read so far. Each new part is prepended.
    units: Vec<u16>,
    checksum: u8,
    /// One more than the expected number of the next part, or 0 if no valid name is in progress.
    left: u8,
}

impl LongName {
    fn add_part(&mut self, entry: &[u8]) {
        let number = entry[0] & 0x3F;
        if entry[0] & 0x40 != 0 {
            *self = Self {
                units: Vec::new(),
                checksum: entry[13],
                left: number + 1,
            };
        }
        if number == 0 || number > 20 || number + 1 != self.left || entry[13] != self.checksum {
            *self = Self::default();
            return;
        }
        self.left = number;
        let units: Vec<u16> = (1..11)
            .chain(14..26)
            .chain(28..32)
            .step_by(2)
            .map(|at| u16_at(entry, at))
            .take_while(|&unit| unit != 0)
            .collect();
        self.units.splice(0..0, units);
    }

    /// Returns the name if it is complete and its checksum matches the short `entry`.
    fn finish(self, entry: &[u8]) -> Option<String> {
        let short: [u8; 11] = entry[..11].try_into().ok()?;
        let sound = self.left == 1 && self.checksum == name::short_name_checksum(&short);
        (sound && !self.units.is_empty()).then(|| String::from_utf16_lossy(&self.units))
    }
}

/// Formats the 8.3 name with its dot, applying the lowercase flags that Windows stores in byte 12.
/// Non-ASCII bytes become U+FFFD because their code page is unknown.
fn short_name(entry: &[u8]) -> String {
    let part = |bytes: &[u8], lower: bool| {
        let text: String = bytes
            .iter()
            .map(|&byte| match byte {
                0x20..0x7F if lower => char::from(byte.to_ascii_lowercase()),
                0x20..0x7F => char::from(byte),
                _ => char::REPLACEMENT_CHARACTER,
            })
            .collect();
        text.trim_end().to_owned()
    };
    let base = part(&entry[..8], entry[12] & 0x08 != 0);
    let extension = part(&entry[8..11], entry[12] & 0x10 != 0);
    if extension.is_empty() {
        base
    } else {
        format!("{base}.{extension}")
    }
}
