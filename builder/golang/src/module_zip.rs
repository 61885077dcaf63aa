//! Extracts files from a module's zip archive.

use crate::dirhash::{broken, unreadable};
use imgbuild_base::{AnyError, Bounded, ByteSize};
use std::collections::BTreeMap;
use std::io::{self, Read, Seek};

/// Maximum total size of the files extracted from a module. Go itself rejects modules over 500 MB
/// (golang.org/x/mod/zip).
const MAX_UNPACKED_SIZE: u64 = 512 << 20;

/// Extracts the files under `prefix`. `keep` maps each to its new name, or to `None` to skip it.
pub(crate) fn files(
    archive: impl Read + Seek,
    prefix: &str,
    keep: impl Fn(&str) -> Option<String>,
) -> Result<BTreeMap<String, Vec<u8>>, AnyError> {
    let mut archive = zip::ZipArchive::new(io::BufReader::new(archive)).map_err(unreadable)?;
    let mut files = BTreeMap::new();
    let mut left = MAX_UNPACKED_SIZE;
    for index in 0..archive.len() {
        let mut file = archive.by_index(index).map_err(unreadable)?;
        let full = file.name().map_err(unreadable)?.into_owned();
        let Some(name) = full.strip_prefix(prefix).and_then(&keep) else {
            continue;
        };
        let mut bytes = Vec::new();
        Bounded::new(&mut file, ByteSize::bytes(left), "the module, unpacked,")
            .read_to_end(&mut bytes)
            .map_err(|error| broken(&full, error))?;
        left -= bytes.len() as u64;
        files.insert(name, bytes);
    }
    Ok(files)
}
