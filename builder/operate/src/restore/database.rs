//! Reads etcd's database, with which a snapshot begins.
//!
//! It is a bbolt file (`internal/common` in go.etcd.io/bbolt): two meta pages, of which the newer one
//! names the root of a B+tree of buckets. Each bucket is such a tree, too. Numbers are little-endian
//! on all supported machines. etcd's bucket `key` maps each revision to the change that it made.

use imgbuild_base::Digest;
use prost::Message;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt as _;

/// The revision of a cluster that has never had a key.
pub(super) const EMPTY_REVISION: u64 = 1;

const MAGIC: usize = 0xED0C_DAED;
/// Of a page's header, of each element that follows it, and of a bucket's header.
const HEADER_LEN: usize = 16;
/// The fields of a meta page that its checksum covers.
const META_LEN: usize = 56;
const BRANCH_PAGE: usize = 1;
const LEAF_PAGE: usize = 2;
/// Ends the revision of a deletion.
const TOMBSTONE_LEN: usize = 18;

type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<ControlFlow<()>> + 'a;

/// The only field of `mvccpb.KeyValue` that is needed.
#[derive(Message)]
struct Change {
    #[prost(bytes, tag = "1")]
    key: Vec<u8>,
}

pub(super) struct Database<'a> {
    file: &'a File,
    meta: Meta,
}

#[derive(Clone, Copy)]
struct Meta {
    page_size: u64,
    root: u64,
    page_count: u64,
    transaction: u64,
}

/// The changes that a database still has.
pub(super) struct History {
    pub(super) revision: u64,
    /// Changes up to this revision may have been discarded.
    compacted: u64,
    /// By their revision, as etcd encodes it.
    changes: BTreeMap<Vec<u8>, Digest>,
}

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the database is damaged")
}

fn slice(bytes: &[u8], start: usize, length: usize) -> io::Result<&[u8]> {
    let rest = bytes.get(start..);
    rest.and_then(|rest| rest.get(..length)).ok_or_else(damaged)
}

fn read_number(bytes: &[u8], start: usize, length: usize) -> io::Result<u64> {
    let digits = slice(bytes, start, length)?.iter().rev();
    Ok(digits.fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

fn read_size(bytes: &[u8], start: usize, length: usize) -> io::Result<usize> {
    usize::try_from(read_number(bytes, start, length)?).map_err(|_| damaged())
}

/// Revisions are big-endian, so that they sort.
fn parse_revision(bytes: &[u8]) -> u64 {
    bytes.first_chunk().copied().map_or(0, u64::from_be_bytes)
}

impl Meta {
    fn read(file: &File, offset: u64) -> io::Result<Self> {
        let mut meta = [0; META_LEN + 8];
        file.read_exact_at(&mut meta, offset + HEADER_LEN as u64)?;
        // FNV-1a.
        let checksum = meta[..META_LEN]
            .iter()
            .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
                (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
            });
        if read_size(&meta, 0, 4)? != MAGIC || read_number(&meta, META_LEN, 8)? != checksum {
            return Err(damaged());
        }
        Ok(Self {
            page_size: read_number(&meta, 8, 4)?,
            root: read_number(&meta, 16, 8)?,
            page_count: read_number(&meta, 40, 8)?,
            transaction: read_number(&meta, 48, 8)?,
        })
    }
}

impl<'a> Database<'a> {
    pub(super) fn open(file: &'a File) -> io::Result<Self> {
        // The second page begins at the page size of the machine that created the file. A power cut may
        // have torn either page.
        let offsets = [0, 4 << 10, 16 << 10, 64 << 10].into_iter();
        let metas = offsets.filter_map(|offset| {
            let meta = Meta::read(file, offset).ok()?;
            [0, meta.page_size].contains(&offset).then_some(meta)
        });
        let meta = metas.max_by_key(|meta| meta.transaction);
        let meta = meta.ok_or_else(damaged)?;
        match meta.page_count.checked_mul(meta.page_size) {
            Some(size) if size > 0 && size <= file.metadata()?.len() => Ok(Self { file, meta }),
            _ => Err(damaged()),
        }
    }

    /// In bytes, without the space that etcd has allocated in advance.
    pub(super) const fn size(&self) -> u64 {
        self.meta.page_count * self.meta.page_size
    }

    pub(super) fn read_revision(&self) -> io::Result<u64> {
        let mut last = EMPTY_REVISION;
        self.visit_bucket(b"key", &mut |revision, _| {
            last = parse_revision(revision);
            Ok(ControlFlow::Break(()))
        })?;
        Ok(last.max(self.read_compaction()?))
    }

    pub(super) fn read_history(&self) -> io::Result<History> {
        let mut changes = BTreeMap::new();
        self.visit_bucket(b"key", &mut |revision, change| {
            changes.insert(revision.to_vec(), Digest::of(change));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(History {
            revision: self.read_revision()?,
            compacted: self.read_compaction()?,
            changes,
        })
    }

    /// Returns the keys that exist at the last revision, in order.
    pub(super) fn list_keys(&self) -> io::Result<Vec<Vec<u8>>> {
        let mut keys = BTreeMap::new();
        self.visit_bucket(b"key", &mut |revision, change| {
            let Change { key } = Change::decode(change).map_err(|_| damaged())?;
            // A restore adds a change without a key.
            let exists = revision.len() != TOMBSTONE_LEN && !key.is_empty();
            keys.entry(key).or_insert(exists);
            Ok(ControlFlow::Continue(()))
        })?;
        keys.retain(|_, exists| *exists);
        Ok(keys.into_keys().collect())
    }

    pub(super) fn list_values(&self, bucket: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let mut values = Vec::new();
        self.visit_bucket(bucket, &mut |_, value| {
            values.push(value.to_vec());
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(values)
    }

    fn read_compaction(&self) -> io::Result<u64> {
        let mut revision = 0;
        self.visit_bucket(b"meta", &mut |name, value| {
            if name == b"scheduledCompactRev" || name == b"finishedCompactRev" {
                revision = parse_revision(value).max(revision);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(revision)
    }

    /// Visits a bucket's entries, the last one first. A missing bucket has none.
    fn visit_bucket(&self, name: &[u8], visit: &mut Visitor<'_>) -> io::Result<()> {
        self.visit_tree(self.read_page(self.meta.root)?, &mut |key, bucket| {
            if key != name {
                return Ok(ControlFlow::Continue(()));
            }
            let root = match read_number(bucket, 0, 8)? {
                // A small bucket has its only page right here.
                0 => bucket.get(HEADER_LEN..).ok_or_else(damaged)?.to_vec(),
                id => self.read_page(id)?,
            };
            self.visit_tree(root, visit)?;
            Ok(ControlFlow::Break(()))
        })
    }

    fn visit_tree(&self, mut page: Vec<u8>, visit: &mut Visitor<'_>) -> io::Result<()> {
        let mut pending = Vec::new();
        // Damaged pages may form a cycle.
        for _ in 0..=self.meta.page_count {
            let elements = (1..=read_size(&page, 10, 2)?).map(|number| number * HEADER_LEN);
            match read_size(&page, 8, 2)? {
                BRANCH_PAGE => {
                    for element in elements {
                        pending.push(read_number(&page, element + 8, 8)?);
                    }
                }
                LEAF_PAGE => {
                    for element in elements.rev() {
                        let start = element + read_size(&page, element + 4, 4)?;
                        let key = slice(&page, start, read_size(&page, element + 8, 4)?)?;
                        let length = read_size(&page, element + 12, 4)?;
                        if visit(key, slice(&page, start + key.len(), length)?)?.is_break() {
                            return Ok(());
                        }
                    }
                }
                _ => return Err(damaged()),
            }
            if pending.len() as u64 > self.meta.page_count {
                break;
            }
            let Some(next) = pending.pop() else {
                return Ok(());
            };
            page = self.read_page(next)?;
        }
        Err(damaged())
    }

    /// Includes the pages that continue it.
    fn read_page(&self, id: u64) -> io::Result<Vec<u8>> {
        let read = |count: u64| {
            if id.saturating_add(count) > self.meta.page_count {
                return Err(damaged());
            }
            let length = usize::try_from(count * self.meta.page_size).map_err(|_| damaged())?;
            let mut bytes = vec![0; length];
            self.file
                .read_exact_at(&mut bytes, id * self.meta.page_size)?;
            Ok(bytes)
        };
        let page = read(1)?;
        if read_number(&page, 0, 8)? != id {
            return Err(damaged());
        }
        match read_number(&page, 12, 4)? {
            0 => Ok(page),
            overflow => read(1 + overflow),
        }
    }
}

impl History {
    /// Whether `other` is provably this history, or an earlier state of it.
    pub(super) fn includes(&self, other: &Self) -> bool {
        let agrees = |changes: &Self, with: &Self| {
            changes.changes.iter().all(|(revision, change)| {
                let number = parse_revision(revision);
                let is_out_of_reach = number <= with.compacted || number > other.revision;
                let found = with.changes.get(revision);
                found.map_or(is_out_of_reach, |found| found == change)
            })
        };
        // After enough compaction, unrelated histories have nothing left to disagree about.
        let last = other.changes.last_key_value();
        let overlaps = last.is_none_or(|(revision, _)| self.changes.contains_key(revision));
        other.revision <= self.revision && overlaps && agrees(self, other) && agrees(other, self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is the change of one revision, from 2 on. `-` has been compacted away.
    fn history(changes: &str) -> History {
        let numbered = || (2_u64..).zip(changes.bytes());
        let discarded = numbered().filter(|(_, change)| *change == b'-');
        History {
            revision: 1 + changes.len() as u64,
            compacted: discarded.map(|(number, _)| number).max().unwrap_or(0),
            changes: numbered()
                .filter(|(_, change)| *change != b'-')
                .map(|(number, change)| (number.to_be_bytes().into(), Digest::of(&[change])))
                .collect(),
        }
    }

    #[test]
    fn history_includes_only_its_own_earlier_states() {
        for (later, earlier, expected) in [
            ("abc", "abc", true),
            ("abc", "ab", true),
            ("abc", "", true),
            ("a-cd", "abc", true),
            ("abcd", "-bc", true),
            ("ab", "abc", false),
            ("xyzw", "ab", false),
            ("xbcd", "abc", false),
            ("x-cd", "abc", false),
            ("---w", "ab", false),
            ("----", "ab", false),
        ] {
            let found = history(later).includes(&history(earlier));
            assert_eq!(found, expected, "{later} and {earlier}");
        }
    }
}
