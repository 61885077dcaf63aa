//! Paths on the machine that builds.

use std::path::{Component, Path, PathBuf};

/// Removes `.`, and each `..` that follows a directory's name, without looking at the file system.
pub fn normalize_path(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if normal.file_name().is_some() => drop(normal.pop()),
            _ => normal.push(part),
        }
    }
    normal
}
