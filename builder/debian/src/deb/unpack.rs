//! Extracts the selected entries of a `.deb` and their contents in a single pass.

use super::container::{DebArchive, DebMember};
use super::control_file::ControlFile;
use super::{DebError, PackEntry, PackRange, RowKind, UnpackedDeb, to_merged_usr};
use crate::control::Stanza;
use bytes::Bytes;
use imgbuild_base::{Digest, Epoch, Meta, TreePath};
use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::ops::Range;
use tar::{Archive, EntryType};

/// Unpacks a package, keeping the entries for which `keep` returns true.
///
/// `keep` receives the final, merged-`/usr` paths. The contents of other entries are decompressed
/// and discarded, so memory use is bounded by the kept files. The entry for the root directory is
/// dropped.
///
/// # Errors
/// [`DebError`]: the archive, a member's compression or its tar is malformed or ends early;
/// an entry escapes the tree, appears twice, has a non-directory parent, or has a type that
/// packages do not ship.
pub fn unpack(deb: &[u8], keep: &dyn Fn(&TreePath) -> bool) -> Result<UnpackedDeb, DebError> {
    let container = DebArchive::split(deb)?;
    let ControlMember {
        control,
        conffiles,
        files,
    } = read_control(&container.control)?;
    let mut data = UnpackedData::read(&container.data, keep, &BTreeSet::new())?;
    if !data.wanted.is_empty() {
        // A kept hard link points to a file that was filtered out. Read again, this time retaining
        // that file's contents.
        let wanted = data.wanted;
        data = UnpackedData::read(&container.data, keep, &wanted)?;
    }
    check_parents(data.seen.iter().map(|(path, seen)| (path, seen.describe())))?;
    let rows = data.take_entries();
    Ok(UnpackedDeb {
        control,
        conffiles,
        control_files: files,
        rows,
        pack: Bytes::from(data.pack),
    })
}

/// Returns a package's control stanza, without reading its files.
///
/// # Errors
/// [`DebError`]: the archive or its control member is malformed.
pub fn read_stanza(deb: &[u8]) -> Result<Stanza, DebError> {
    Ok(read_control(&DebArchive::split(deb)?.control)?.control)
}

/// Size limit for control files. The largest in Debian is a few kilobytes.
const CONTROL_LIMIT: u64 = 16 << 20;

/// Contents of the control member.
struct ControlMember {
    control: Stanza,
    conffiles: Vec<TreePath>,
    files: BTreeMap<ControlFile, Bytes>,
}

fn read_control(member: &DebMember<'_>) -> Result<ControlMember, DebError> {
    let failed = |source| read_error(member, source);
    let mut archive = Archive::new(member.reader().map_err(failed)?);
    let (mut control, mut conffiles, mut files) = (None, Vec::new(), BTreeMap::new());
    for entry in archive.entries().map_err(failed)? {
        let mut entry = entry.map_err(failed)?;
        let name = decode_utf8(&entry.path_bytes())?;
        let name = name.trim_prefix("./").to_owned();
        let file = ControlFile::named(&name);
        if file.is_none() && !matches!(name.as_str(), "control" | "conffiles") {
            continue;
        }
        let mut bytes = Vec::new();
        let size = entry.size().min(CONTROL_LIMIT);
        read_body(&mut entry, size, &mut bytes, member, &name)?;
        match (file, name.as_str()) {
            (Some(file), _) => {
                files.insert(file, Bytes::from(bytes));
            }
            (None, "control") => control = Some(Stanza::parse(&bytes)?),
            (None, _) => conffiles = parse_conffiles(crate::control::text(&bytes)?)?,
        }
    }
    Ok(ControlMember {
        control: control.ok_or_else(|| DebError::NoControl(member.name.to_owned()))?,
        conffiles,
        files,
    })
}

/// Parses deb-conffiles(5): one absolute path per line, optionally preceded by a flag. The only
/// flag, `remove-on-upgrade`, marks a file that is not shipped.
fn parse_conffiles(text: &str) -> Result<Vec<TreePath>, DebError> {
    text.lines()
        .map(str::trim)
        .filter(|line| line.starts_with('/'))
        .map(|line| Ok(to_merged_usr(TreePath::new(line)?, false)?))
        .collect()
}

/// Entries read from the data member so far.
struct UnpackedData {
    /// Entries by path, including those that are not kept.
    seen: BTreeMap<TreePath, SeenEntry>,
    pack: Vec<u8>,
    /// The byte range of each file's contents in `pack`.
    bodies: Vec<Range<usize>>,
    /// Filtered-out targets of kept hard links.
    wanted: BTreeSet<TreePath>,
}

struct SeenEntry {
    meta: Meta,
    kind: SeenKind,
    keep: bool,
}

enum SeenKind {
    /// Any entry other than a regular file.
    Row(RowKind),
    /// A regular file, with its index in `bodies`.
    File(usize),
    /// A file whose contents were skipped, with the name they are stored under in the tar archive.
    DroppedFile(TreePath),
}

impl UnpackedData {
    fn read(
        member: &DebMember<'_>,
        keep: &dyn Fn(&TreePath) -> bool,
        wanted: &BTreeSet<TreePath>,
    ) -> Result<Self, DebError> {
        let failed = |source| read_error(member, source);
        let mut data = Self {
            seen: BTreeMap::new(),
            pack: Vec::new(),
            bodies: Vec::new(),
            wanted: BTreeSet::new(),
        };
        let mut archive = Archive::new(member.reader().map_err(failed)?);
        for entry in archive.entries().map_err(failed)? {
            data.add_entry(entry.map_err(failed)?, member, keep, wanted)?;
        }
        // Read to the end, where the compression format stores its checksum.
        io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(failed)?;
        data.pack.shrink_to_fit();
        Ok(data)
    }

    fn add_entry<R: Read>(
        &mut self,
        mut entry: tar::Entry<'_, R>,
        member: &DebMember<'_>,
        keep: &dyn Fn(&TreePath) -> bool,
        wanted: &BTreeSet<TreePath>,
    ) -> Result<(), DebError> {
        let kind = entry.header().entry_type();
        if kind == EntryType::XGlobalHeader {
            return Ok(());
        }
        let name = decode_utf8(&entry.path_bytes())?;
        if name.starts_with('/') {
            return Err(DebError::Absolute(name));
        }
        if matches!(name.as_str(), "." | "./") {
            return Ok(());
        }
        let path = to_merged_usr(TreePath::new(&name)?, kind == EntryType::Symlink)?;
        let mut meta = read_meta(&entry, &name)?;
        let kept = keep(&path);
        let kind = match kind {
            EntryType::Directory => SeenKind::Row(RowKind::Directory),
            EntryType::Regular | EntryType::Continuous => {
                if kept || wanted.contains(&path) {
                    let size = entry.size();
                    let offset = self.pack.len();
                    read_body(&mut entry, size, &mut self.pack, member, &name)?;
                    self.bodies.push(offset..self.pack.len());
                    SeenKind::File(self.bodies.len() - 1)
                } else {
                    SeenKind::DroppedFile(path.clone())
                }
            }
            EntryType::Link => {
                let target = link_target(&entry, &path)?;
                let target = to_merged_usr(TreePath::new(&target)?, false)?;
                let no_file = || DebError::HardLink {
                    path: path.clone(),
                    target: target.clone(),
                };
                let first = self.seen.get(&target).ok_or_else(no_file)?;
                meta = first.meta;
                match &first.kind {
                    SeenKind::File(body) => SeenKind::File(*body),
                    SeenKind::DroppedFile(first) => {
                        if kept {
                            self.wanted.insert(first.clone());
                        }
                        SeenKind::DroppedFile(first.clone())
                    }
                    SeenKind::Row(_) => return Err(no_file()),
                }
            }
            EntryType::Symlink => SeenKind::Row(RowKind::Symlink(link_target(&entry, &path)?)),
            EntryType::Char => {
                let number = |what, value: io::Result<Option<u32>>| match value {
                    Ok(Some(value)) => Ok(value),
                    other => Err(DebError::Number {
                        path: name.clone(),
                        what,
                        value: format!("{other:?}"),
                    }),
                };
                SeenKind::Row(RowKind::CharDevice {
                    major: number("a major device number", entry.header().device_major())?,
                    minor: number("a minor device number", entry.header().device_minor())?,
                })
            }
            other => {
                return Err(DebError::Kind {
                    path: name,
                    kind: format!("{other:?}"),
                });
            }
        };
        let seen = SeenEntry {
            meta,
            kind,
            keep: kept,
        };
        match self.seen.entry(path) {
            Slot::Vacant(slot) => {
                slot.insert(seen);
            }
            // `lib/` and `usr/lib/` are the same directory once /usr is merged.
            Slot::Occupied(mut slot) if slot.get().is_dir() && seen.is_dir() => {
                slot.insert(seen);
            }
            Slot::Occupied(slot) => return Err(DebError::Duplicate(slot.key().clone())),
        }
        Ok(())
    }

    /// Takes the kept entries, in path order.
    fn take_entries(&mut self) -> Vec<PackEntry> {
        let bodies: Vec<&[u8]> = self
            .bodies
            .iter()
            .map(|body| &self.pack[body.clone()])
            .collect();
        let digests = Digest::of_each(&bodies);
        std::mem::take(&mut self.seen)
            .into_iter()
            .filter(|(_, seen)| seen.keep)
            .filter_map(|(path, SeenEntry { meta, kind, .. })| {
                let kind = match kind {
                    SeenKind::Row(kind) => kind,
                    SeenKind::File(body) => RowKind::File(PackRange {
                        offset: self.bodies[body].start,
                        len: self.bodies[body].len(),
                        digest: digests[body],
                    }),
                    SeenKind::DroppedFile(_) => return None,
                };
                Some(PackEntry { path, meta, kind })
            })
            .collect()
    }
}

impl SeenEntry {
    const fn describe(&self) -> &'static str {
        match &self.kind {
            SeenKind::Row(kind) => kind.describe(),
            SeenKind::File(_) | SeenKind::DroppedFile(_) => "a file",
        }
    }

    const fn is_dir(&self) -> bool {
        matches!(self.kind, SeenKind::Row(RowKind::Directory))
    }
}

/// Checks that no entry is nested under a non-directory. `entries` must be in path order, so that
/// descendants directly follow their ancestor.
pub(super) fn check_parents<'a>(
    entries: impl Iterator<Item = (&'a TreePath, &'static str)>,
) -> Result<(), DebError> {
    let mut last: Option<(&TreePath, &'static str)> = None;
    for (path, what) in entries {
        if let Some((above, what)) = last
            && what != RowKind::Directory.describe()
            && path.is_within(above.as_str())
        {
            return Err(DebError::Below {
                path: path.clone(),
                above: above.clone(),
                what,
            });
        }
        last = Some((path, what));
    }
    Ok(())
}

fn read_error(member: &DebMember<'_>, source: io::Error) -> DebError {
    DebError::Read {
        member: member.name.to_owned(),
        source,
    }
}

/// Appends exactly `size` bytes to `to`.
fn read_body(
    from: &mut impl Read,
    size: u64,
    to: &mut Vec<u8>,
    member: &DebMember<'_>,
    name: &str,
) -> Result<(), DebError> {
    let read = from
        .take(size)
        .read_to_end(to)
        .map_err(|source| read_error(member, source))?;
    if u64::try_from(read).ok() == Some(size) {
        return Ok(());
    }
    Err(DebError::Short {
        member: member.name.to_owned(),
        path: name.to_owned(),
    })
}

fn decode_utf8(bytes: &[u8]) -> Result<String, DebError> {
    match std::str::from_utf8(bytes) {
        Ok(text) => Ok(text.to_owned()),
        Err(_) => Err(DebError::NotUtf8(
            String::from_utf8_lossy(bytes).into_owned(),
        )),
    }
}

fn link_target<R: Read>(entry: &tar::Entry<'_, R>, path: &TreePath) -> Result<String, DebError> {
    match entry.link_name_bytes() {
        Some(bytes) if !bytes.is_empty() => decode_utf8(&bytes),
        _ => Err(DebError::EmptyLink(path.clone())),
    }
}

fn read_meta<R: Read>(entry: &tar::Entry<'_, R>, name: &str) -> Result<Meta, DebError> {
    let header = entry.header();
    let number = |what, value: io::Result<u64>| {
        value.map_err(|error| DebError::Number {
            path: name.to_owned(),
            what,
            value: error.to_string(),
        })
    };
    let id = |what, value| {
        let value = number(what, value)?;
        u32::try_from(value).map_err(|_| DebError::Number {
            path: name.to_owned(),
            what,
            value: value.to_string(),
        })
    };
    let mode = id("a mode", header.mode().map(u64::from))? & 0o7777;
    let mtime = number("a modification time", header.mtime())?;
    Ok(Meta {
        mode: u16::try_from(mode).unwrap_or(0),
        uid: id("an owner", header.uid())?,
        gid: id("a group", header.gid())?,
        mtime: Epoch::try_from(mtime).map_err(|source| DebError::Time {
            path: name.to_owned(),
            source,
        })?,
        capabilities: None,
    })
}
