//! The one way in which imgbuild writes a file that the user keeps.
//!
//! The content goes to `.NAME.partial` next to the target. That file is synced and renamed, and then
//! the directory is synced. After a crash or a power cut, the target has its old or its new content,
//! and after success it has the new one.
//!
//! The writer holds `flock(2)` on the partial file, so one without a lock was left by a killed run.

use super::partial::PartialPath;
use fs_err::os::unix::fs::OpenOptionsExt as _;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use std::ffi::OsString;
use std::fs::{Metadata, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

/// Linux's limit on the length of a chain of symlinks: see path_resolution(7).
const MAX_LINKS: usize = 40;

/// A file that is being written. It is removed if it is dropped unfinished.
#[derive(Debug)]
pub struct PendingFile {
    /// Declared before `file`, so that it is removed while the lock is still held.
    partial: PartialPath,
    file: fs_err::File,
    target: PathBuf,
}

impl PendingFile {
    /// Starts writing `target`, with mode 0600. Waits if another process is writing it.
    pub fn begin(target: &Path) -> io::Result<Self> {
        let path = partial_path(target)?;
        loop {
            let (partial, file) =
                match PartialPath::create(|| Ok((path.clone(), create_private(&path)?))) {
                    Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                        remove_leftover(target)?;
                        continue;
                    }
                    created => created?,
                };
            if lock_if_still_at(&file, &path)? {
                return Ok(Self {
                    partial,
                    file,
                    target: target.to_owned(),
                });
            }
            // Another process took the file for a leftover before it was locked.
            partial.forget();
        }
    }

    pub const fn file(&self) -> &fs_err::File {
        &self.file
    }

    /// Moves the finished file into place, replacing any file or link of that name.
    pub fn persist(self) -> io::Result<()> {
        self.sync_and_rename(|from, to| fs_err::rename(from, to))
    }

    /// Like [`Self::persist`], but fails with `AlreadyExists` instead of replacing anything.
    pub fn persist_new(self) -> io::Result<()> {
        self.sync_and_rename(rename_new)
    }

    fn sync_and_rename(
        self,
        rename: impl FnOnce(&Path, &Path) -> io::Result<()>,
    ) -> io::Result<()> {
        self.file.sync_all()?;
        rename(self.partial.path(), &self.target)?;
        self.partial.forget();
        sync_directory_of(&self.target)
    }

    fn with_content(target: &Path, content: &[u8], mode: u32) -> io::Result<Self> {
        let mut pending = Self::begin(target)?;
        pending.file.write_all(content)?;
        pending.file.set_permissions(Permissions::from_mode(mode))?;
        Ok(pending)
    }
}

/// Who may read a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileVisibility {
    /// Keeps the existing mode. A new file is readable by everyone.
    Unchanged,
    Owner,
}

/// Replaces or creates a file that belongs to the user, such as a recipe, a lock or a secret.
/// Follows symlinks, and keeps the mode and, if permitted, the owner and group.
pub fn replace_file(path: &Path, content: &[u8], readers: FileVisibility) -> io::Result<()> {
    let (path, old) = follow_links(path)?;
    let (mask, default) = match readers {
        FileVisibility::Unchanged => (0o777, 0o644),
        FileVisibility::Owner => (0o700, 0o600),
    };
    let Some(old) = old else {
        return PendingFile::with_content(&path, content, default)?.persist();
    };
    if !old.is_file() {
        let text = format!("{} is not a regular file", path.display());
        return Err(io::Error::other(text));
    }
    let mut mode = old.mode() & mask;
    if mode == old.mode() & 0o777 && has_content(&path, content) {
        return Ok(());
    }
    let pending = PendingFile::with_content(&path, content, 0o600)?;
    let file = pending.file();
    // Only root may give a file away. Otherwise it now belongs to the user who replaced it.
    let _ = fchown(file, Some(old.uid()), None);
    if fchown(file, None, Some(old.gid())).is_err() {
        // A different group gets no more access than everyone else.
        mode &= 0o707 | ((mode & 0o007) << 3);
    }
    file.set_permissions(Permissions::from_mode(mode))?;
    pending.persist()
}

/// Calls [`replace_file`] for a text that needs no protection of its own.
pub fn put_text(path: &Path, text: &str) -> io::Result<()> {
    replace_file(path, text.as_bytes(), FileVisibility::Unchanged)
}

/// Writes one of imgbuild's own outputs with exactly this mode, unless it already has that content.
/// A link of that name is replaced, so that the file it leads to is not overwritten.
pub fn put_file(dir: &Path, name: &str, content: &[u8], mode: u32) -> io::Result<()> {
    let target = dir.join(name);
    if has_content(&target, content) {
        return fs_err::set_permissions(&target, Permissions::from_mode(mode));
    }
    PendingFile::with_content(&target, content, mode)?.persist()
}

/// Creates a new file. Fails with `AlreadyExists` if the file exists or is created concurrently.
pub fn put_new_file(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    PendingFile::with_content(path, content, mode)?.persist_new()
}

/// Creates a directory that only its owner can access. An existing directory keeps its mode.
pub fn make_private_dir(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    let is_missing = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    fs_err::create_dir_all(path)?;
    fs_err::set_permissions(path, Permissions::from_mode(0o700))?;
    missing.into_iter().try_for_each(sync_directory_of)
}

/// Syncs the directory that contains `path`, which makes its name durable.
pub fn sync_directory_of(path: &Path) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    let synced = fs_err::File::open(dir.unwrap_or(Path::new("."))).and_then(|dir| dir.sync_all());
    synced.or_else(|error| match error.kind() {
        // A write-only directory cannot be opened, and some file systems cannot sync directories.
        ErrorKind::PermissionDenied | ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    })
}

/// Removes the partial file that a killed run left for `target`. Waits if it is still being written.
pub(super) fn remove_leftover(target: &Path) -> io::Result<()> {
    let path = partial_path(target)?;
    let remove = || {
        if !fs_err::symlink_metadata(&path)?.is_file() {
            let text = format!("{} is in the way: rename it", path.display());
            return Err(io::Error::other(text));
        }
        // NFS locks only files that are open for writing, but the mode may not allow that.
        let writable = fs_err::OpenOptions::new().write(true).open(&path);
        let file = match writable.or_else(|_| fs_err::File::open(&path)) {
            // Left by a different user, such as root under sudo.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return fs_err::remove_file(&path);
            }
            opened => opened?,
        };
        if lock_if_still_at(&file, &path)? {
            fs_err::remove_file(&path)?;
        }
        Ok(())
    };
    match remove() {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Locks `file`, and returns whether it is still the one at `path`.
fn lock_if_still_at(file: &fs_err::File, path: &Path) -> io::Result<bool> {
    // A file system without locks is still safe for one process at a time.
    let _ = file.file().lock();
    let now = match fs_err::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        now => now?,
    };
    let own = file.metadata()?;
    Ok((own.dev(), own.ino()) == (now.dev(), now.ino()))
}

fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    let exists = || {
        let text = format!("{} already exists", to.display());
        Err(io::Error::new(ErrorKind::AlreadyExists, text))
    };
    match renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        Ok(()) => Ok(()),
        Err(Errno::EXIST) => exists(),
        // NFS, among others, does not support the flag. The lock keeps other imgbuild processes out.
        Err(_) if fs_err::symlink_metadata(to).is_ok() => exists(),
        Err(_) => fs_err::rename(from, to),
    }
}

/// Returns the path that a chain of symlinks ends at, and its metadata if it exists.
fn follow_links(start: &Path) -> io::Result<(PathBuf, Option<Metadata>)> {
    let mut path = start.to_owned();
    for _ in 0..=MAX_LINKS {
        match fs_err::symlink_metadata(&path) {
            Ok(found) if found.is_symlink() => {
                path = path.with_file_name("").join(fs_err::read_link(&path)?);
            }
            Ok(found) => return Ok((path, Some(found))),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok((path, None)),
            Err(error) => return Err(error),
        }
    }
    let text = format!("{}: too many levels of symbolic links", start.display());
    Err(io::Error::other(text))
}

pub(super) fn has_content(path: &Path, content: &[u8]) -> bool {
    path.is_file() && fs_err::read(path).is_ok_and(|old| old == content)
}

fn partial_path(target: &Path) -> io::Result<PathBuf> {
    let name = target
        .file_name()
        .ok_or_else(|| io::Error::other(format!("{} is not a file name", target.display())))?;
    let mut hidden = OsString::from(".");
    hidden.push(name);
    hidden.push(".partial");
    Ok(target.with_file_name(hidden))
}

fn create_private(path: &Path) -> io::Result<fs_err::File> {
    fs_err::OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    fn mode(path: &Path) -> u32 {
        fs_err::metadata(path).unwrap().mode() & 0o777
    }

    fn text(path: &Path) -> String {
        fs_err::read_to_string(path).unwrap()
    }

    #[test]
    fn replacing_keeps_the_mode_unless_the_file_is_private() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        for (before, readers, content, after) in [
            (0o600, FileVisibility::Unchanged, "new", 0o600),
            (0o664, FileVisibility::Unchanged, "new", 0o664),
            (0o444, FileVisibility::Unchanged, "old", 0o444),
            (0o644, FileVisibility::Owner, "new", 0o600),
            (0o644, FileVisibility::Owner, "old", 0o600),
            (0o400, FileVisibility::Owner, "new", 0o400),
        ] {
            fs_err::write(&path, "old").unwrap();
            fs_err::set_permissions(&path, Permissions::from_mode(before)).unwrap();
            replace_file(&path, content.as_bytes(), readers).unwrap();
            assert_eq!((mode(&path), &*text(&path)), (after, content));
            fs_err::remove_file(&path).unwrap();
        }
    }

    #[test]
    fn replacing_follows_relative_and_dangling_links() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name| dir.path().join(name);
        fs_err::create_dir(at("sub")).unwrap();
        symlink("sub/second", at("first")).unwrap();
        symlink("../real", at("sub/second")).unwrap();
        for content in ["created", "replaced"] {
            put_text(&at("first"), content).unwrap();
            assert_eq!((mode(&at("real")), &*text(&at("real"))), (0o644, content));
            assert!(at("first").is_symlink() && at("sub/second").is_symlink());
        }
        symlink("loop", at("loop")).unwrap();
        put_text(&at("loop"), "").unwrap_err();
    }

    #[test]
    fn special_files_are_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        let _listener = std::os::unix::net::UnixListener::bind(&path).unwrap();
        let error = put_text(&path, "").unwrap_err();
        assert!(error.to_string().contains("not a regular file"), "{error}");
    }

    #[test]
    fn outputs_are_not_written_through_links() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name| dir.path().join(name);
        fs_err::write(at("mine"), "mine").unwrap();
        symlink("mine", at("output")).unwrap();
        put_file(dir.path(), "output", b"new", 0o600).unwrap();
        assert_eq!([text(&at("mine")), text(&at("output"))], ["mine", "new"]);
    }

    #[test]
    fn a_directory_with_the_partial_name_survives() {
        let dir = tempfile::tempdir().unwrap();
        let mine = dir.path().join(".file.partial/mine");
        fs_err::create_dir_all(&mine).unwrap();
        put_text(&dir.path().join("file"), "new").unwrap_err();
        assert!(mine.exists());
    }

    #[test]
    fn a_new_file_never_replaces_one_that_appeared_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let pending = PendingFile::begin(&path).unwrap();
        fs_err::write(&path, "mine").unwrap();
        let error = pending.persist_new().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::AlreadyExists);
        assert_eq!(text(&path), "mine");
        assert_eq!(fs_err::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn concurrent_writers_all_succeed_and_leave_whole_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = &dir.path().join("file");
        std::thread::scope(|scope| {
            for writer in 0..4 {
                scope.spawn(move || {
                    for round in 0..10 {
                        put_text(path, &format!("{writer}{round}").repeat(1000)).unwrap();
                        let found = text(path);
                        assert_eq!(found, found[..2].repeat(1000));
                    }
                });
            }
        });
        assert_eq!(fs_err::read_dir(dir.path()).unwrap().count(), 1);
    }
}
