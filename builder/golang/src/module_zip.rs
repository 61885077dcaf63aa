//! Extracts files from a module's zip archive.

use crate::dirhash::{invalid_zip_error, unreadable_member_error};
use imgbuild_base::{AnyError, Bounded, ByteSize};
use std::collections::BTreeMap;
use std::io::{self, Read, Seek};

/// Maximum total size of the files extracted from a module. Go itself rejects modules over 500 MB
/// (golang.org/x/mod/zip).
const MAX_UNPACKED_SIZE: u64 = 512 << 20;

/// Extracts the files under `prefix`. `keep` maps each to its new name, or to `None` to skip it.
pub(crate) fn extract_files(
    archive: impl Read + Seek,
    prefix: &str,
    keep: impl Fn(&str) -> Option<String>,
) -> Result<BTreeMap<String, Vec<u8>>, AnyError> {
    let mut archive =
        zip::ZipArchive::new(io::BufReader::new(archive)).map_err(invalid_zip_error)?;
    let mut files = BTreeMap::new();
    let mut left = MAX_UNPACKED_SIZE;
    for index in 0..archive.len() {
        let mut file = archive.by_index(index).map_err(invalid_zip_error)?;
        let full = file.name().map_err(invalid_zip_error)?.into_owned();
        let Some(name) = full.strip_prefix(prefix).and_then(&keep) else {
            continue;
        };
        let mut bytes = Vec::new();
        Bounded::new(&mut file, ByteSize::bytes(left), "the module, unpacked,")
            .read_to_end(&mut bytes)
            .map_err(|error| unreadable_member_error(&full, error))?;
        left -= bytes.len() as u64;
        files.insert(name, bytes);
    }
    Ok(files)
}
