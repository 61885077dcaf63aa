//! Extended attributes. Images use only one, which stores file capabilities.
//!
//! A file's inode refers to an entry in the attribute table, which points to the file's attribute
//! list. The table's blocks are followed by the offset of the lists, the entry count and the block
//! offsets.

use super::SquashWriteError;
use super::codec::BlockCodec;
use super::error::SquashReadError;
use super::layout::{FieldReader, METADATA, MetadataRef};
use super::metadata::{MetadataWriter, lookup_table};
use super::stored::StoredImageBytes;
use imgbuild_base::FileCapabilities;

/// The numeric ID of the `security.` namespace.
const SECURITY: u16 = 2;
/// The attribute name without its namespace.
const NAME: &[u8; 10] = b"capability";
/// The size of a table entry in bytes.
const ENTRY: usize = 16;
/// The size in bytes of a single-attribute list: two 16-bit fields, the name, the value length and
/// the value.
const LIST: u32 = 4 + 10 + 4 + VALUE;
/// The size of the attribute value in bytes.
const VALUE: u32 = 20;
/// The number of zeroed padding entries after both the lists and the table. They take almost no
/// space but make both compressible, so that they are stored as zstd frames with checksums.
const UNUSED: usize = 16;

/// The distinct capability sets in a tree, in order of first appearance.
#[derive(Default)]
pub(super) struct AttributeTable {
    known: Vec<FileCapabilities>,
}

impl AttributeTable {
    /// Returns the index to store in a file's inode, adding `capabilities` if it is new.
    pub(super) fn intern(
        &mut self,
        capabilities: FileCapabilities,
    ) -> Result<u32, SquashWriteError> {
        let index = self
            .known
            .iter()
            .position(|known| *known == capabilities)
            .unwrap_or_else(|| {
                self.known.push(capabilities);
                self.known.len() - 1
            });
        u32::try_from(index).map_err(|_| SquashWriteError::TooMany {
            what: "different capabilities",
            limit: u32::MAX.into(),
        })
    }

    /// Returns the bytes to write at `position` and the image offset of the table header. Returns
    /// `None` if no file has capabilities.
    pub(super) fn encode_table(
        &self,
        codec: &BlockCodec,
        position: u64,
    ) -> Result<Option<(Vec<u8>, u64)>, SquashWriteError> {
        if self.known.is_empty() {
            return Ok(None);
        }
        let mut lists = MetadataWriter::at(codec, position);
        let mut entries = Vec::new();
        for capabilities in &self.known {
            let place = lists.next_reference()?;
            lists.push(&encode_list(*capabilities))?;
            entries.extend(place.encode().to_le_bytes());
            entries.extend(1_u32.to_le_bytes());
            entries.extend(LIST.to_le_bytes());
        }
        lists.push(&[0; UNUSED * ENTRY])?;
        entries.resize(entries.len() + UNUSED * ENTRY, 0);
        let count =
            u32::try_from(entries.len() / ENTRY).map_err(|_| SquashWriteError::TooMany {
                what: "different capabilities",
                limit: u32::MAX.into(),
            })?;

        let mut stored = lists.finish()?.bytes;
        let behind = position + stored.len() as u64;
        let (mut table, header) = lookup_table(codec, &entries, behind)?;
        let positions = table.split_off(usize::try_from(header - behind).unwrap_or(usize::MAX));
        stored.extend(table);
        stored.extend(position.to_le_bytes());
        stored.extend(count.to_le_bytes());
        stored.extend([0; 4]);
        stored.extend(positions);
        Ok(Some((stored, header)))
    }
}

fn encode_list(capabilities: FileCapabilities) -> Vec<u8> {
    let mut list = Vec::new();
    list.extend(SECURITY.to_le_bytes());
    list.extend(10_u16.to_le_bytes());
    list.extend(NAME);
    list.extend(VALUE.to_le_bytes());
    list.extend(capabilities.encode());
    list
}

/// Reads the capability sets that inodes refer to by index. Also returns the offset at which the
/// attribute data starts.
pub(super) fn read_attribute_table(
    source: &mut StoredImageBytes<'_>,
    header: u64,
    limit: u64,
) -> Result<(Vec<Option<FileCapabilities>>, u64), SquashReadError> {
    let what = "the attribute table";
    let bytes = source.bytes(header, ENTRY, what)?;
    let mut fields = FieldReader::new(&bytes, what);
    let (start, count) = (fields.u64()?, fields.u32()?);
    let length = usize::try_from(count).unwrap_or(usize::MAX);
    let positions = header.saturating_add(ENTRY as u64);
    let (table, end) = source.lookup_table(positions, length.saturating_mul(ENTRY), limit)?;
    let lists = source.read_table(start, end, limit)?;
    let mut fields = FieldReader::new(&table, what);
    let mut found = Vec::with_capacity(table.len() / ENTRY);
    for _ in 0..table.len() / ENTRY {
        let place = MetadataRef::decode(fields.u64()?)?;
        let (attributes, _size) = (fields.u32()?, fields.u32()?);
        found.push(match attributes {
            0 => None,
            1 => Some(decode_list(lists.at(place, what)?)?),
            more => return Err(unsupported_error("attributes of one file", more.into(), 1)),
        });
    }
    Ok((found, start))
}

fn decode_list(list: &[u8]) -> Result<FileCapabilities, SquashReadError> {
    let fields = &mut FieldReader::new(list, "a list of attributes");
    let namespace = fields.u16()?;
    let name = usize::from(fields.u16()?);
    if namespace != SECURITY || fields.bytes(name)? != NAME {
        let what = "an attribute other than capabilities, of namespace";
        return Err(unsupported_error(what, namespace.into(), SECURITY.into()));
    }
    let length = fields.u32()?;
    let value = fields.bytes(usize::try_from(length).unwrap_or(METADATA))?;
    FileCapabilities::decode(value)
        .ok_or_else(|| unsupported_error("capabilities of length", length.into(), 20))
}

fn unsupported_error(what: &'static str, found: u64, expected: u64) -> SquashReadError {
    SquashReadError::Unsupported {
        what,
        found,
        expected,
    }
}
