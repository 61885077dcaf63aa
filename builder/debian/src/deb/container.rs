//! The container format of a `.deb`: an `ar` archive (deb(5)) of compressed members.

use super::DebError;
use crate::compression::Compression;
use std::io::{self, BufReader, Read};

const MAGIC: &[u8] = b"!<arch>\n";
const HEADER: usize = 60;

/// A compressed tar archive inside a `.deb`.
#[derive(Clone, Copy, Debug)]
pub(super) struct DebMember<'a> {
    /// Full member name, such as `data.tar.xz`.
    pub(super) name: &'a str,
    bytes: &'a [u8],
    compression: Compression,
}

/// The control and data members, in the order required by deb(5).
#[derive(Debug)]
pub(super) struct DebArchive<'a> {
    pub(super) control: DebMember<'a>,
    pub(super) data: DebMember<'a>,
}

impl<'a> DebArchive<'a> {
    /// Splits a `.deb`. Members whose name begins with `_` are skipped, as are any after the
    /// data member: deb(5) reserves both for future use.
    pub(super) fn split(deb: &'a [u8]) -> Result<Self, DebError> {
        let mut rest = deb
            .strip_prefix(MAGIC)
            .ok_or(DebError::NotAnArchive { len: deb.len() })?;
        let (name, version) = next_member(&mut rest, deb.len())?;
        if name != "debian-binary" {
            return Err(DebError::Member {
                found: name.to_owned(),
                expected: "debian-binary",
            });
        }
        if !version.starts_with(b"2.") {
            let text = String::from_utf8_lossy(&version[..version.len().min(16)]);
            return Err(DebError::Format(text.trim_end().to_owned()));
        }
        let mut tar = |prefix: &'static str| loop {
            let (name, bytes) = next_member(&mut rest, deb.len())?;
            if name.starts_with('_') {
                continue;
            }
            let suffix = name.strip_prefix(prefix).ok_or_else(|| DebError::Member {
                found: name.to_owned(),
                expected: prefix,
            })?;
            let Some(compression) = Compression::from_extension(suffix) else {
                return Err(DebError::Compression(name.to_owned()));
            };
            return Ok(DebMember {
                name,
                bytes,
                compression,
            });
        };
        Ok(Self {
            control: tar("control.tar")?,
            data: tar("data.tar")?,
        })
    }
}

/// Splits the next member off `rest`. `total` is the archive size, used to report error offsets.
fn next_member<'a>(rest: &mut &'a [u8], total: usize) -> Result<(&'a str, &'a [u8]), DebError> {
    let at = total - rest.len();
    let bad = || DebError::Header { offset: at };
    let header = rest
        .get(..HEADER)
        .ok_or(DebError::Truncated { offset: at })?;
    let field = |range: std::ops::Range<usize>| std::str::from_utf8(&header[range]).ok();
    if &header[58..] != b"`\n" {
        return Err(bad());
    }
    let name = field(0..16).ok_or_else(bad)?.trim_end();
    let name = name.trim_suffix('/');
    let size: usize = field(48..58)
        .and_then(|text| text.trim_end().parse().ok())
        .ok_or_else(bad)?;
    let body = rest
        .get(HEADER..)
        .and_then(|after| after.get(..size))
        .ok_or(DebError::Truncated { offset: at })?;
    // Members begin at even offsets; the last one's padding may be missing.
    let next = (HEADER + size + size % 2).min(rest.len());
    *rest = &rest[next..];
    Ok((name, body))
}

impl<'a> DebMember<'a> {
    /// Returns a reader for the decompressed contents.
    pub(super) fn reader(&self) -> io::Result<Box<dyn Read + 'a>> {
        let raw = self.compression.open_decoder(self.bytes)?;
        // Headers are read 512 bytes at a time; file contents bypass the buffer.
        Ok(Box::new(BufReader::new(raw)))
    }
}
