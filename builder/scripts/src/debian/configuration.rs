//! Configuration that systemd's tools read from several directories, where a file hides others
//! of its name in directories of lower rank.

use super::access;
use crate::FileSystem;
use std::collections::BTreeMap;

/// The directories of a kind, as in `sysusers.d`, lowest rank first.
fn directories(kind: &str) -> [String; 3] {
    ["/usr/lib", "/run", "/etc"].map(|above| format!("{above}/{kind}"))
}

/// The texts of all files of a kind, in the order of their names.
pub(super) fn all(files: &mut FileSystem, kind: &str) -> Vec<String> {
    let mut by_name = BTreeMap::new();
    for dir in directories(kind) {
        for name in files.list(&dir).unwrap_or_default() {
            if name.ends_with(".conf") {
                let text = access::text(files, &format!("{dir}/{name}"));
                by_name.insert(name, text.unwrap_or_default());
            }
        }
    }
    by_name.into_values().collect()
}

/// The text of the file of that name or path.
pub(super) fn named(files: &mut FileSystem, kind: &str, name: &str) -> Option<String> {
    if name.contains('/') {
        return access::text(files, name);
    }
    let dirs = directories(kind);
    let mut paths = dirs.iter().rev().map(|dir| format!("{dir}/{name}"));
    paths.find_map(|path| access::text(files, &path))
}
