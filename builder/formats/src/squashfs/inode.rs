//! Inodes, which store an entry's type, its owner and the location of its contents or listing.

use super::error::SquashReadError;
use super::layout::{FieldReader, MetadataRef, NONE_32};
use std::borrow::Cow;

/// The location of a file's tail, as a fragment block index and an offset within that block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Tail {
    pub(super) fragment: u32,
    pub(super) offset: u32,
}

/// Type-specific inode data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InodeKind<'a> {
    /// Inode type 1 (basic) or 8 (extended).
    Directory {
        listing: MetadataRef,
        /// The listing size in bytes, plus [`super::layout::DOTS`].
        size: u32,
        links: u32,
        /// The inode number of the parent directory.
        parent: u32,
    },
    /// Inode type 2 (basic) or 9 (extended).
    File {
        /// The image offset of the first block.
        start: u64,
        size: u64,
        /// The number of bytes in all-zero blocks, which are not stored.
        sparse: u64,
        tail: Option<Tail>,
        /// The index of the file's capabilities in the attribute table.
        attributes: Option<u32>,
        /// The stored size of each block, including the [`super::layout::DATA_RAW`] flag. An
        /// all-zero block has size 0.
        blocks: Cow<'a, [u32]>,
    },
    /// Inode type 3.
    Symlink { target: &'a [u8] },
    /// Inode type 5.
    CharDevice { device: u32 },
}

impl InodeKind<'_> {
    /// Returns the basic type number, as stored in directory entries.
    pub(super) const fn basic_type(&self) -> u16 {
        match self {
            Self::Directory { .. } => 1,
            Self::File { .. } => 2,
            Self::Symlink { .. } => 3,
            Self::CharDevice { .. } => 5,
        }
    }
}

/// An inode. `uid` and `gid` are indices into the ID table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Inode<'a> {
    pub(super) mode: u16,
    pub(super) uid: u16,
    pub(super) gid: u16,
    pub(super) mtime: u32,
    pub(super) number: u32,
    pub(super) node: InodeKind<'a>,
}

impl Inode<'_> {
    /// Appends the encoded inode, using the basic form if the values fit.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let mut body = Vec::new();
        let mut put = |numbers: &[u32]| {
            for number in numbers {
                body.extend(number.to_le_bytes());
            }
        };
        let kind = match &self.node {
            InodeKind::Directory {
                listing,
                size,
                links,
                parent,
            } => match u16::try_from(*size) {
                Ok(size) => {
                    put(&[listing.block, *links]);
                    put(&[u32::from(listing.offset) << 16 | u32::from(size), *parent]);
                    1
                }
                Err(_) => {
                    put(&[*links, *size, listing.block, *parent]);
                    // An index count of zero, followed by the offset.
                    put(&[u32::from(listing.offset) << 16, NONE_32]);
                    8
                }
            },
            InodeKind::File {
                start,
                size,
                sparse,
                tail,
                attributes,
                blocks,
            } => {
                let tail = tail.map_or([NONE_32, 0], |tail| [tail.fragment, tail.offset]);
                let kind = match (u32::try_from(*start), u32::try_from(*size)) {
                    (Ok(start), Ok(size)) if *sparse == 0 && attributes.is_none() => {
                        put(&[start, tail[0], tail[1], size]);
                        2
                    }
                    _ => {
                        for number in [start, size, sparse] {
                            let [a, b, c, d, e, f, g, h] = number.to_le_bytes();
                            put(&[
                                u32::from_le_bytes([a, b, c, d]),
                                u32::from_le_bytes([e, f, g, h]),
                            ]);
                        }
                        put(&[1, tail[0], tail[1], attributes.unwrap_or(NONE_32)]);
                        9
                    }
                };
                put(blocks);
                kind
            }
            InodeKind::Symlink { target } => {
                put(&[1, u32::try_from(target.len()).unwrap_or(NONE_32)]);
                body.extend(*target);
                3
            }
            InodeKind::CharDevice { device } => {
                put(&[1, *device]);
                5
            }
        };
        for number in [kind, self.mode, self.uid, self.gid] {
            out.extend(number.to_le_bytes());
        }
        out.extend(self.mtime.to_le_bytes());
        out.extend(self.number.to_le_bytes());
        out.extend(body);
    }
}

impl<'a> Inode<'a> {
    /// Decodes an inode, rejecting files of more than `largest` bytes.
    pub(super) fn decode(bytes: &'a [u8], block_log: u8) -> Result<Self, SquashReadError> {
        let f = &mut FieldReader::new(bytes, "an inode");
        let [kind, mode, uid, gid] = [f.u16()?, f.u16()?, f.u16()?, f.u16()?];
        let (mtime, number) = (f.u32()?, f.u32()?);
        let node = match kind {
            1 => {
                let (block, links) = (f.u32()?, f.u32()?);
                let (size, offset) = (f.u16()?, f.u16()?);
                InodeKind::Directory {
                    listing: MetadataRef { block, offset },
                    size: size.into(),
                    links,
                    parent: f.u32()?,
                }
            }
            8 => {
                let [links, size, block, parent] = [f.u32()?, f.u32()?, f.u32()?, f.u32()?];
                let _index_entries = f.u16()?;
                let offset = f.u16()?;
                no_attributes(f.u32()?)?;
                InodeKind::Directory {
                    listing: MetadataRef { block, offset },
                    size,
                    links,
                    parent,
                }
            }
            2 => {
                let start = u64::from(f.u32()?);
                let tail = decode_tail(f.u32()?, f.u32()?);
                let size = u64::from(f.u32()?);
                decode_file(f, block_log, [start, size, 0], tail, None)?
            }
            9 => {
                let numbers = [f.u64()?, f.u64()?, f.u64()?];
                let _links = f.u32()?;
                let tail = decode_tail(f.u32()?, f.u32()?);
                let attributes = Some(f.u32()?).filter(|&index| index != NONE_32);
                decode_file(f, block_log, numbers, tail, attributes)?
            }
            3 => {
                let _links = f.u32()?;
                let length = usize::try_from(f.u32()?).unwrap_or(usize::MAX);
                InodeKind::Symlink {
                    target: f.bytes(length)?,
                }
            }
            5 => {
                let _links = f.u32()?;
                InodeKind::CharDevice { device: f.u32()? }
            }
            kind => return Err(SquashReadError::Kind { kind }),
        };
        Ok(Self {
            mode,
            uid,
            gid,
            mtime,
            number,
            node,
        })
    }
}

fn no_attributes(index: u32) -> Result<(), SquashReadError> {
    if index == NONE_32 {
        return Ok(());
    }
    Err(SquashReadError::Unsupported {
        what: "a directory's extended attributes",
        found: index.into(),
        expected: NONE_32.into(),
    })
}

const fn decode_tail(fragment: u32, offset: u32) -> Option<Tail> {
    if fragment == NONE_32 {
        return None;
    }
    Some(Tail { fragment, offset })
}

/// Decodes the block list at the end of a file inode. It has one entry per full block, plus one for
/// the remainder if that is not in a fragment.
fn decode_file<'a>(
    fields: &mut FieldReader<'a>,
    block_log: u8,
    [start, size, sparse]: [u64; 3],
    tail: Option<Tail>,
    attributes: Option<u32>,
) -> Result<InodeKind<'a>, SquashReadError> {
    let full = size >> block_log;
    let rest = u64::from(tail.is_none() && size & ((1 << block_log) - 1) != 0);
    let count = usize::try_from(full + rest).unwrap_or(usize::MAX);
    let (sizes, _) = fields.bytes(count.saturating_mul(4))?.as_chunks();
    let blocks = sizes.iter().map(|&size| u32::from_le_bytes(size)).collect();
    Ok(InodeKind::File {
        start,
        size,
        sparse,
        tail,
        attributes,
        blocks: Cow::Owned(blocks),
    })
}

/// Encodes a device number as Linux does, with the 12 major bits between the two parts of the 20
/// minor bits.
pub(super) fn encode_device(major: u32, minor: u32) -> Option<u32> {
    (major <= 0xfff && minor <= 0xf_ffff)
        .then_some((minor & 0xff) | major << 8 | (minor & 0xf_ff00) << 12)
}

/// Decodes a device number into its major and minor parts.
pub(super) const fn major_minor(device: u32) -> (u32, u32) {
    (device >> 8 & 0xfff, device & 0xff | device >> 12 & 0xf_ff00)
}

#[cfg(test)]
mod tests {
    use super::super::layout::DATA_RAW;
    use super::*;

    fn round_trip(node: InodeKind<'_>) {
        let inode = Inode {
            mode: 0o644,
            uid: 1,
            gid: 2,
            mtime: 3,
            number: 4,
            node,
        };
        let mut bytes = Vec::new();
        inode.encode(&mut bytes);
        assert_eq!(Inode::decode(&bytes, 12).unwrap(), inode);
        for length in 0..bytes.len() {
            assert!(Inode::decode(&bytes[..length], 12).is_err());
        }
    }

    #[test]
    fn inodes_round_trip() {
        let listing = MetadataRef {
            block: 70_000,
            offset: 8191,
        };
        for size in [3, 65_535, 65_536] {
            round_trip(InodeKind::Directory {
                listing,
                size,
                links: 2,
                parent: 9,
            });
        }
        for (start, sparse) in [(96, 0), (1 << 33, 0), (96, 4096)] {
            round_trip(InodeKind::File {
                start,
                size: 8192 + 7,
                sparse,
                tail: None,
                attributes: None,
                blocks: Cow::Owned(vec![1, 0, 3]),
            });
            round_trip(InodeKind::File {
                start,
                size: 4096 + 7,
                sparse,
                tail: Some(Tail {
                    fragment: 5,
                    offset: 6,
                }),
                attributes: Some(3),
                blocks: Cow::Owned(vec![DATA_RAW | 4096]),
            });
        }
        round_trip(InodeKind::Symlink { target: b"../x" });
        round_trip(InodeKind::CharDevice { device: 0x501 });
    }

    #[test]
    fn device_numbers_round_trip() {
        for (major, minor) in [(5, 1), (4095, 1_048_575), (0, 256)] {
            assert_eq!(
                major_minor(encode_device(major, minor).unwrap()),
                (major, minor)
            );
        }
        assert_eq!(encode_device(5, 1), Some(0x501));
        assert_eq!(encode_device(4096, 0), None);
        assert_eq!(encode_device(0, 1 << 20), None);
    }
}
