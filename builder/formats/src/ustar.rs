//! Helpers for writing POSIX ustar members, for formats that are tar archives.

use imgbuild_base::Epoch;
use std::io::{self, Write};
use tar::{EntryType, Header};

/// The tar block size in bytes.
pub(crate) const BLOCK: usize = 512;
/// The maximum member size, since the header has space for eleven octal digits.
pub(crate) const LARGEST: u64 = (1 << 33) - 1;

/// Returns the archive space that a member of `content` bytes needs, including its header and
/// padding.
pub(crate) const fn member_length(content: usize) -> u64 {
    (BLOCK + content.next_multiple_of(BLOCK)) as u64
}

pub(crate) fn write_member(
    name: &str,
    content: &[u8],
    made: Epoch,
    out: &mut impl Write,
) -> io::Result<()> {
    out.write_all(&encode_header(name, content.len() as u64, made)?)?;
    let mut content = content.to_vec();
    content.resize(content.len().next_multiple_of(BLOCK), 0);
    out.write_all(&content)
}

/// Builds the header that precedes a member's contents.
pub(crate) fn encode_header(name: &str, length: u64, made: Epoch) -> io::Result<[u8; BLOCK]> {
    let mut header = Header::new_ustar();
    header.set_path(name)?;
    header.set_entry_type(EntryType::Regular);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(made.seconds());
    header.set_size(length);
    header.set_cksum();
    Ok(*header.as_bytes())
}
