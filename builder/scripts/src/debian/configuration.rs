//! Layered systemd configuration directories, in which a file overrides files of the same name in
//! lower-priority directories.

use super::access;
use crate::FileSystem;
use std::collections::BTreeMap;

/// Returns the directories for `kind`, such as `sysusers.d`, from lowest to highest priority.
fn search_path(kind: &str) -> [String; 3] {
    ["/usr/lib", "/run", "/etc"].map(|above| format!("{above}/{kind}"))
}

/// Returns the contents of all `kind` files, sorted by file name.
pub(super) fn read_all(files: &mut FileSystem, kind: &str) -> Vec<String> {
    let mut by_name = BTreeMap::new();
    for dir in search_path(kind) {
        for name in files.list(&dir).unwrap_or_default() {
            if name.ends_with(".conf") {
                let text = access::read_text(files, &format!("{dir}/{name}"));
                by_name.insert(name, text.unwrap_or_default());
            }
        }
    }
    by_name.into_values().collect()
}

/// Reads a single configuration file by name or path.
pub(super) fn read_named(files: &mut FileSystem, kind: &str, name: &str) -> Option<String> {
    if name.contains('/') {
        return access::read_text(files, name);
    }
    let dirs = search_path(kind);
    dirs.iter()
        .rev()
        .map(|dir| format!("{dir}/{name}"))
        .find_map(|path| access::read_text(files, &path))
}
