//! Resolves symbolic links as the running system would.

use crate::{Kind, TreePath};

/// Maximum number of symlinks that Linux follows in one path (path_resolution(7)).
pub const MAX_SYMLINKS: usize = 40;

/// Resolves `path`, which is absolute or relative to the root, following all symlinks. Returns `None`
/// if `find_kind` does so for a component, if the links form a loop, or if the result is the root.
pub fn follow_links<'a>(
    path: &str,
    find_kind: impl Fn(&TreePath) -> Option<&'a Kind>,
) -> Option<TreePath> {
    let mut rest: Vec<&str> = path.split('/').rev().collect();
    let mut done: Vec<&str> = Vec::new();
    let mut links = 0;
    while let Some(part) = rest.pop() {
        match part {
            "" | "." => continue,
            ".." => {
                done.pop();
                continue;
            }
            _ => done.push(part),
        }
        if let Kind::Symlink(target) = find_kind(&TreePath::new(&done.join("/")).ok()?)? {
            links += 1;
            if links > MAX_SYMLINKS {
                return None;
            }
            done.pop();
            if target.starts_with('/') {
                done.clear();
            }
            rest.extend(target.split('/').rev());
        }
    }
    TreePath::new(&done.join("/")).ok()
}
