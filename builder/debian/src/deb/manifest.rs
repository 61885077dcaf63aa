//! Serialization of an unpacked package: a manifest of its entries, followed by a pack of their
//! contents.
//!
//! # Format
//! All numbers are unsigned LEB128 in their shortest form; a *text* is its length in bytes,
//! then UTF-8.
//!
//! ```text
//! package   = manifest pack
//! manifest  = "IMGDEB\x00\x03" control conffiles files pack-length entries
//! control   = text                      the control stanza
//! conffiles = count text*               normalised paths
//! files     = count file*               in the order of their kinds, none twice
//! file      = text length byte*         a member of the control archive: its name, its content
//! entries   = count entry*              in path order, no path twice
//! entry     = text mode uid gid mtime kind
//! kind      = "d"
//!           | "f" offset length digest  32 bytes; the body is pack[offset .. offset + length]
//!           | "l" text                  the target as written
//!           | "c" major minor
//! ```
//!
//! Each package has exactly one encoding, and input that breaks these rules is rejected, so
//! decoding and re-encoding yields the same bytes. Any change to the format requires a new magic.

use super::control_file::ControlFile;
use super::{DebError, PackEntry, PackRange, RowKind, UnpackedDeb, unpack::check_parents};
use crate::control::{ControlError, Stanza};
use bytes::Bytes;
use imgbuild_base::{Digest, Epoch, Meta, TreePath};
use std::collections::BTreeMap;

const MAGIC: &[u8; 8] = b"IMGDEB\x00\x03";

/// An invalid manifest, or one that does not match its pack.
#[derive(Debug, thiserror::Error)]
pub enum PackManifestError {
    #[error("not a package manifest in this format version")]
    Magic,
    #[error("the manifest ends at byte {0}, in the middle of a value")]
    Truncated(usize),
    #[error("the manifest has {what} at byte {offset}")]
    Value { what: &'static str, offset: usize },
    #[error("the manifest's control stanza: {0}")]
    Control(#[from] ControlError),
    /// The data after the manifest does not have the declared pack size.
    #[error("the manifest describes a pack of {expected} bytes, but {found} follow it")]
    Pack {
        /// The pack's size according to the manifest.
        expected: u64,
        /// The actual number of bytes after the manifest.
        found: usize,
    },
    #[error("the manifest's entries: {0}")]
    Entries(Box<DebError>),
}

impl UnpackedDeb {
    /// Encodes everything except the file contents, in the format described in this module.
    /// [`Self::pack`] must be written after it.
    pub fn encode_manifest(&self) -> Vec<u8> {
        let mut to = MAGIC.to_vec();
        put_text(&mut to, self.control.as_str());
        put_len(&mut to, self.conffiles.len());
        for path in &self.conffiles {
            put_text(&mut to, path.as_str());
        }
        put_len(&mut to, self.control_files.len());
        for (file, bytes) in &self.control_files {
            put_text(&mut to, file.name());
            put_len(&mut to, bytes.len());
            to.extend_from_slice(bytes);
        }
        put_len(&mut to, self.pack.len());
        put_len(&mut to, self.rows.len());
        for PackEntry { path, meta, kind } in &self.rows {
            put_text(&mut to, path.as_str());
            put_varint(&mut to, meta.mode.into());
            put_varint(&mut to, meta.uid.into());
            put_varint(&mut to, meta.gid.into());
            put_varint(&mut to, meta.mtime.seconds());
            match kind {
                RowKind::Directory => to.push(b'd'),
                RowKind::File(window) => {
                    to.push(b'f');
                    put_len(&mut to, window.offset);
                    put_len(&mut to, window.len);
                    to.extend_from_slice(window.digest.as_bytes());
                }
                RowKind::Symlink(target) => {
                    to.push(b'l');
                    put_text(&mut to, target);
                }
                RowKind::CharDevice { major, minor } => {
                    to.push(b'c');
                    put_varint(&mut to, u64::from(*major));
                    put_varint(&mut to, u64::from(*minor));
                }
            }
        }
        to
    }

    /// Decodes a package from its manifest and the pack that follows. File contents are slices of
    /// `package`. Their digests are taken from the manifest unchecked, so it must come from a store
    /// that guarantees integrity.
    ///
    /// # Errors
    /// Returns [`PackManifestError`] if the input is malformed or a file's range lies outside the
    /// pack.
    pub fn decode(package: &Bytes) -> Result<Self, PackManifestError> {
        let mut from = ManifestReader {
            bytes: package,
            at: 0,
        };
        if from.take(MAGIC.len()).ok() != Some(MAGIC.as_slice()) {
            return Err(PackManifestError::Magic);
        }
        let text = from.read_text()?;
        let control = Stanza::parse(text.as_bytes())?;
        if control.as_str() != text {
            return Err(from.value_error("a control stanza with blank lines around it"));
        }
        let mut conffiles = Vec::new();
        for _ in 0..from.read_varint()? {
            conffiles.push(from.read_path()?);
        }
        let control_files = from.read_control_files()?;
        let expected = from.read_varint()?;
        let mut rows: Vec<PackEntry> = Vec::new();
        for _ in 0..from.read_varint()? {
            let path = from.read_path()?;
            if rows.last().is_some_and(|last| last.path >= path) {
                return Err(from.value_error("a path out of order"));
            }
            let meta = from.read_meta()?;
            let kind = from.read_kind(expected)?;
            rows.push(PackEntry { path, meta, kind });
        }
        let pack = package.slice(from.at..);
        if u64::try_from(pack.len()).ok() != Some(expected) {
            return Err(PackManifestError::Pack {
                expected,
                found: pack.len(),
            });
        }
        check_parents(rows.iter().map(|row| (&row.path, row.kind.describe())))
            .map_err(|error| PackManifestError::Entries(Box::new(error)))?;
        Ok(Self {
            control,
            conffiles,
            control_files,
            rows,
            pack,
        })
    }
}

fn put_varint(to: &mut Vec<u8>, mut number: u64) {
    loop {
        let low = (number & 0x7f).to_le_bytes()[0];
        number >>= 7;
        if number == 0 {
            to.push(low);
            return;
        }
        to.push(low | 0x80);
    }
}

fn put_len(to: &mut Vec<u8>, len: usize) {
    put_varint(to, len as u64);
}

fn put_text(to: &mut Vec<u8>, text: &str) {
    put_len(to, text.len());
    to.extend_from_slice(text.as_bytes());
}

struct ManifestReader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> ManifestReader<'a> {
    const fn value_error(&self, what: &'static str) -> PackManifestError {
        PackManifestError::Value {
            what,
            offset: self.at,
        }
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], PackManifestError> {
        let end = self.at.checked_add(len);
        let taken = end
            .and_then(|end| self.bytes.get(self.at..end))
            .ok_or(PackManifestError::Truncated(self.bytes.len()))?;
        self.at += len;
        Ok(taken)
    }

    fn read_byte(&mut self) -> Result<u8, PackManifestError> {
        Ok(self.take(1)?[0])
    }

    fn read_varint(&mut self) -> Result<u64, PackManifestError> {
        let mut number = 0_u64;
        for place in 0..10_u32 {
            let byte = self.read_byte()?;
            let bits = u64::from(byte & 0x7f);
            if place == 9 && bits > 1 {
                break;
            }
            number |= bits << (7 * place);
            if byte & 0x80 == 0 {
                if byte == 0 && place > 0 {
                    return Err(self.value_error("a number that is not in its shortest form"));
                }
                return Ok(number);
            }
        }
        Err(self.value_error("a number of more than 64 bits"))
    }

    fn read_narrow<T: TryFrom<u64>>(&mut self, what: &'static str) -> Result<T, PackManifestError> {
        let number = self.read_varint()?;
        T::try_from(number).map_err(|_| self.value_error(what))
    }

    fn read_text(&mut self) -> Result<&'a str, PackManifestError> {
        let len = self.read_narrow("a length out of range")?;
        let bytes = self.take(len)?;
        std::str::from_utf8(bytes).map_err(|_| self.value_error("a string that is not UTF-8"))
    }

    fn read_path(&mut self) -> Result<TreePath, PackManifestError> {
        let text = self.read_text()?;
        TreePath::new(text)
            .ok()
            .filter(|path| path.as_str() == text)
            .ok_or_else(|| self.value_error("a path that is not normalised"))
    }

    fn read_control_files(&mut self) -> Result<BTreeMap<ControlFile, Bytes>, PackManifestError> {
        let mut files = BTreeMap::new();
        for _ in 0..self.read_varint()? {
            let name = self.read_text()?;
            let file = ControlFile::named(name)
                .filter(|file| files.last_key_value().is_none_or(|(last, _)| last < file))
                .ok_or_else(|| self.value_error("an unknown or out-of-order control file"))?;
            let len = self.read_narrow("a length out of range")?;
            files.insert(file, Bytes::copy_from_slice(self.take(len)?));
        }
        Ok(files)
    }

    fn read_meta(&mut self) -> Result<Meta, PackManifestError> {
        let mode: u16 = self.read_narrow("a mode out of range")?;
        if mode > 0o7777 {
            return Err(self.value_error("a mode out of range"));
        }
        Ok(Meta {
            mode,
            uid: self.read_narrow("an owner out of range")?,
            gid: self.read_narrow("a group out of range")?,
            mtime: Epoch::from_u32(self.read_narrow("a time out of range")?),
            capabilities: None,
        })
    }

    fn read_kind(&mut self, pack: u64) -> Result<RowKind, PackManifestError> {
        Ok(match self.read_byte()? {
            b'd' => RowKind::Directory,
            b'f' => {
                let offset: usize = self.read_narrow("an offset out of range")?;
                let len: usize = self.read_narrow("a length out of range")?;
                let end = offset.checked_add(len).map(|end| end as u64);
                if end.is_none_or(|end| end > pack) {
                    return Err(self.value_error("a body that lies outside the pack"));
                }
                let digest: [u8; 32] = self
                    .take(32)?
                    .try_into()
                    .map_err(|_| self.value_error("a truncated digest"))?;
                RowKind::File(PackRange {
                    offset,
                    len,
                    digest: Digest::from_bytes(digest),
                })
            }
            b'l' => match self.read_text()? {
                "" => return Err(self.value_error("a symbolic link without a target")),
                target => RowKind::Symlink(target.to_owned()),
            },
            b'c' => RowKind::CharDevice {
                major: self.read_narrow("a device number out of range")?,
                minor: self.read_narrow("a device number out of range")?,
            },
            _ => return Err(self.value_error("an unknown kind of entry")),
        })
    }
}
