//! The only place where object files are memory-mapped.

use bytes::Bytes;
use fs_err::File;
use std::io;

/// Maps an object's open file, which must be `len` bytes long.
#[allow(unsafe_code)]
pub(crate) fn map_file(file: &File, len: u64) -> io::Result<Bytes> {
    let found = file.metadata()?.len();
    if found != len {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("expected {len} bytes, the file has {found}"),
        ));
    }
    if len == 0 {
        return Ok(Bytes::new());
    }
    // SAFETY: a mapping is sound as long as the file's bytes do not change. Objects are created by
    // a rename after their last write and have mode 0444, and the store never opens one for writing
    // or truncates it. Removing the file leaves the mapped pages in place.
    let map = unsafe { memmap2::Mmap::map(file.file())? };
    Ok(Bytes::from_owner(map))
}
