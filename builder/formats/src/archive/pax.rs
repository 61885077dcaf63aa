//! The pax records of a member, including the three forms of sparse files that GNU tar and bsdtar
//! write with them (GNU tar manual, "Storing Sparse Files").

use std::io::{self, Read};

const BLOCK: usize = 512;
const SPARSE: &str = "GNU.sparse.";
/// Maximum number of consecutive empty lines in a value.
const MAX_EMPTY_LINES: usize = 64;

/// The records about names and holes, in the archive's order.
pub(super) struct PaxRecords(Vec<(String, Vec<u8>)>);

impl PaxRecords {
    pub(super) fn read(member: &mut tar::Entry<'_, impl Read>) -> io::Result<Self> {
        let mut records = Vec::new();
        let Some(mut lines) = member.pax_extensions()? else {
            return Ok(Self(records));
        };
        // The tar crate splits records at line breaks, which extended attributes can contain. It
        // reports the pieces as errors, and an empty one as the end.
        while let Some(line) = (0..=MAX_EMPTY_LINES).find_map(|_| lines.next()) {
            if let Ok(record) = line
                && let Ok(key) = record.key()
                && (matches!(key, "path" | "linkpath") || key.starts_with(SPARSE))
            {
                records.push((key.to_owned(), record.value_bytes().to_vec()));
            }
        }
        Ok(Self(records))
    }

    fn get(&self, key: &str) -> Option<&[u8]> {
        let found = self.0.iter().rfind(|(name, _)| name == key);
        found.map(|(_, value)| value.as_slice())
    }

    pub(super) fn name(&self) -> Option<&[u8]> {
        self.get("GNU.sparse.name").or_else(|| self.get("path"))
    }

    pub(super) fn target(&self) -> Option<&[u8]> {
        self.get("linkpath")
    }

    pub(super) fn is_sparse(&self) -> bool {
        self.0.iter().any(|(key, _)| key.starts_with(SPARSE))
    }

    /// Returns the size of a sparse file, with its holes.
    pub(super) fn sparse_size(&self) -> Option<u64> {
        let size = self.get("GNU.sparse.realsize");
        parse_number(size.or_else(|| self.get("GNU.sparse.size"))?)
    }

    /// Returns the content of a sparse file of `size` bytes, or `None` if its map is invalid.
    pub(super) fn expand_sparse(&self, stored: &[u8], size: u64) -> Option<Vec<u8>> {
        let (map, mut data) = self.parse_sparse_map(stored)?;
        let mut content = vec![0; size.try_into().ok()?];
        let mut end = 0;
        for region in map.chunks(2) {
            let &[offset, length] = region else {
                return None;
            };
            if offset < end {
                return None;
            }
            end = offset.checked_add(length)?;
            let (part, rest) = data.split_at_checked(length)?;
            content.get_mut(offset..end)?.copy_from_slice(part);
            data = rest;
        }
        data.is_empty().then_some(content)
    }

    /// Returns the offset and the length of each region with data, and the data of all regions.
    fn parse_sparse_map<'a>(&self, stored: &'a [u8]) -> Option<(Vec<usize>, &'a [u8])> {
        let version = (self.get("GNU.sparse.major"), self.get("GNU.sparse.minor"));
        match version {
            (Some(b"1"), Some(b"0")) => map_before_data(stored),
            (None | Some(b"0"), _) => {
                let keys = ["GNU.sparse.map", "GNU.sparse.offset", "GNU.sparse.numbytes"];
                let records = self
                    .0
                    .iter()
                    .filter(|(key, _)| keys.contains(&key.as_str()));
                let numbers = records.flat_map(|(_, value)| value.split(|&byte| byte == b','));
                Some((numbers.map(parse_number).collect::<Option<_>>()?, stored))
            }
            _ => None,
        }
    }
}

/// Reads the map of version 1.0: the number of regions and the map, one number per line, padded to
/// a whole block.
fn map_before_data(stored: &[u8]) -> Option<(Vec<usize>, &[u8])> {
    let mut lines = stored.split_inclusive(|&byte| byte == b'\n');
    let mut length = 0;
    let mut next = || {
        let line = lines.next()?;
        length += line.len();
        parse_number::<usize>(line.strip_suffix(b"\n")?)
    };
    let count = next()?.checked_mul(2)?;
    let map = (0..count).map(|_| next()).collect::<Option<_>>()?;
    Some((map, stored.get(length.next_multiple_of(BLOCK)..)?))
}

fn parse_number<T: std::str::FromStr>(digits: &[u8]) -> Option<T> {
    str::from_utf8(digits).ok()?.parse().ok()
}
