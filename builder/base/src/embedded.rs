//! Directories that are compiled into the program.

use include_dir::{Dir, DirEntry};
use std::collections::BTreeMap;

/// Returns the files below `dir`, by their path with `prefix` in front. Editors' temporary files are left out.
pub fn list_files(prefix: &str, dir: &Dir<'static>) -> BTreeMap<String, &'static [u8]> {
    let mut files = BTreeMap::new();
    for entry in dir.entries() {
        let path = format!("{prefix}/{}", entry.path().display());
        match entry {
            _ if path.contains("/.") || path.ends_with(['~', '#']) => {}
            DirEntry::Dir(dir) => files.extend(list_files(prefix, dir)),
            DirEntry::File(file) => files.extend([(path, file.contents())]),
        }
    }
    files
}
