//! File helpers shared by the Debian commands. Failures, such as a directory in place of a file,
//! are ignored because the real tools also continue in that case.

use crate::files::change_owner;
use crate::{FileSystem, Follow, decode, encode};
use imgbuild_base::Kind;

/// The directory that new home directories are populated from (adduser(8)).
const SKELETON: &str = "/etc/skel";

/// Reads the file at `path` as text. Returns `None` if it cannot be read.
pub(crate) fn read_text(files: &mut FileSystem, path: &str) -> Option<String> {
    let bytes = files.read(path).ok()?;
    Some(decode(&bytes).into_owned())
}

/// Whether `path` exists, without following symlinks. A dangling symlink counts.
pub(crate) fn lexists(files: &mut FileSystem, path: &str) -> bool {
    files.stat(path, Follow::No).is_ok()
}

/// Returns the unresolved target of the symlink at `path`.
pub(crate) fn link_target(files: &mut FileSystem, path: &str) -> Option<String> {
    match files.stat(path, Follow::No).ok()?.kind {
        Kind::Symlink(target) => Some(target),
        _ => None,
    }
}

/// Whether `path` resolves to a regular file.
pub(crate) fn is_file(files: &mut FileSystem, path: &str) -> bool {
    let entry = files.stat(path, Follow::Yes);
    entry.is_ok_and(|entry| matches!(entry.kind, Kind::File(_)))
}

/// Writes a text file, creating parent directories as needed. `mode` applies only to a new file.
pub(crate) fn write_text(files: &mut FileSystem, path: &str, text: &str, mode: u16) {
    write_bytes(files, path, encode(text).into_owned(), mode);
}

/// Like [`write_text`], but for arbitrary bytes.
pub(crate) fn write_bytes(files: &mut FileSystem, path: &str, content: Vec<u8>, mode: u16) {
    make_parents(files, path);
    let _ = files.write(path, content, mode);
}

/// Creates a symlink, replacing any existing entry other than a directory.
pub(crate) fn put_link(files: &mut FileSystem, path: &str, target: &str) {
    make_parents(files, path);
    let _ = files.unlink(path);
    let _ = files.symlink(target, path);
}

/// Removes `path` unless it is a directory.
pub(crate) fn remove_file(files: &mut FileSystem, path: &str) {
    let _ = files.unlink(path);
}

/// Creates a directory and its parents, like `mkdir -p`.
pub(crate) fn make_directories(files: &mut FileSystem, path: &str) {
    let mut end = 0;
    while let Some(next) = path[end..].find('/').map(|at| at + end) {
        if next > 0 {
            let _ = files.make_directory(&path[..next], 0o755);
        }
        end = next + 1;
    }
    if !path.ends_with('/') {
        let _ = files.make_directory(path, 0o755);
    }
}

fn make_parents(files: &mut FileSystem, path: &str) {
    if let Some((parent, _)) = path.rsplit_once('/')
        && !parent.is_empty()
        && !files.exists(parent)
    {
        make_directories(files, parent);
    }
}

/// Changes the owner or group as chown(2) does, following symlinks.
pub(crate) fn set_owner(files: &mut FileSystem, path: &str, uid: Option<u32>, gid: Option<u32>) {
    if uid.is_none() && gid.is_none() {
        return;
    }
    let is_directory = files.is_directory(path);
    let _ = files.change(path, Follow::Yes, |meta| {
        change_owner(meta, is_directory, uid, gid);
    });
}

/// Changes the permissions, following symlinks.
pub(crate) fn set_mode(files: &mut FileSystem, path: &str, mode: u16) {
    let _ = files.change(path, Follow::Yes, |meta| meta.mode = mode);
}

/// Copies `/etc/skel` into a new home directory.
pub(crate) fn copy_skeleton(files: &mut FileSystem, home: &str, uid: u32, gid: u32) {
    for name in files.list(SKELETON).unwrap_or_default() {
        let from = format!("{SKELETON}/{name}");
        if let Ok(mut entry) = files.stat(&from, Follow::No) {
            entry.meta = entry.meta.owned_by(uid, gid);
            let _ = files.create(&format!("{home}/{name}"), entry);
        }
    }
}

/// Lists all paths under `dir` recursively, in path order.
pub(crate) fn list_recursively(files: &mut FileSystem, dir: &str) -> Vec<String> {
    let mut found = Vec::new();
    for name in files.list(dir).unwrap_or_default() {
        let path = format!("{}/{name}", dir.trim_end_matches('/'));
        let entry = files.stat(&path, Follow::No);
        found.push(path.clone());
        if entry.is_ok_and(|entry| matches!(entry.kind, Kind::Directory)) {
            found.extend(list_recursively(files, &path));
        }
    }
    found
}
