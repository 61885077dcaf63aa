//! The output directory: images, checksums, the admin bundle and the build description.
//!
//! Each file is written [atomically](atomic). Permissions are set explicitly, regardless of the
//! umask: 0600 for images and keys, 0700 for a new directory. A hidden state file records a keyed
//! digest of each image's inputs, along with its file metadata, so that unchanged images are not
//! rewritten.
//!
//! The directory may hold the user's files too. A file is deleted only if the state or the
//! [`journal`] proves that imgbuild created it. An image that has changed since it was built may be
//! a machine's disk, so it is renamed instead of replaced.

mod atomic;
pub mod build_lock;
pub(crate) mod disk_space;
pub mod gitignore;
mod journal;
pub mod names;
pub mod node_history;
pub mod partial;
pub mod permissions;
pub mod ssh_addresses;
mod temporary;
mod unrecorded;

pub use atomic::{
    FileVisibility, PendingFile, make_private_dir, put_file, put_new_file, put_text, replace_file,
    sync_directory_of,
};
pub use temporary::{TemporaryDir, private_socket_dir, private_temp_dir};

use crate::output::journal::BuildJournal;
use crate::output::names::NameTemplate;
use imgbuild_base::{AnyError, Digest, Events, Failure, Hasher, Kind, NodeName, Tree, input};
use imgbuild_formats::bmap::RangeDigests;
use imgbuild_formats::disk::PrefixDigest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Subdirectory of the output directory that holds the admin bundle.
pub const ADMIN: &str = "admin";

/// Name of the build description file, which contains no secrets.
pub const DESCRIPTION: &str = "build.json";

const STATE: &str = ".state.json";
const LOCK: &str = ".lock";
/// Follows the name of an image that was set aside.
const CHANGED: &str = ".changed";

/// An output directory, locked for exclusive use by this process.
#[derive(Debug)]
pub struct OutDir {
    path: PathBuf,
    state: OutputState,
    events: Events,
    /// Declared before `_lock`, so that it is removed while the lock is still held.
    journal: BuildJournal,
    _lock: File,
}

/// The directory's state at the end of the last build.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct OutputState {
    images: BTreeMap<String, ImageState>,
    /// SHA-256 state after the common prefix of the last images written.
    #[serde(default)]
    head: Option<PrefixDigest>,
    /// Cached checksums of the long ranges in the most recent block maps.
    #[serde(default)]
    ranges: RangeDigests,
    /// Name template for node files, if it is not the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    names: Option<String>,
}

/// The recorded state of an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageState {
    /// Keyed digest of all of the image's inputs.
    pub key: Digest,
    pub sha256: Digest,
    /// In bytes.
    pub size: u64,
    /// Allocated size in bytes, excluding holes, if it has been computed.
    #[serde(default)]
    content: Option<u64>,
    /// The node that the file belongs to. Older versions did not record this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) owner: Option<String>,
    /// Modification time, in nanoseconds since the Unix epoch.
    mtime: i128,
    /// Detects a file that was replaced by another program.
    inode: u64,
}

impl OutputState {
    /// Loads a directory's state file. If it cannot be read, all images count as changed.
    fn load(dir: &Path) -> Self {
        let text = input::read(dir.join(STATE)).ok();
        text.and_then(|text| serde_json::from_slice(&text).ok())
            .unwrap_or_default()
    }

    /// Whether `name` is a file with content that no build is known to have written.
    fn has_changed(&self, dir: &Path, name: &str) -> bool {
        let path = dir.join(name);
        let is_as_built = |state: &ImageState| state.matches_content(&path).unwrap_or(false);
        fs_err::symlink_metadata(&path).is_ok_and(|now| {
            now.is_file()
                && !unrecorded::has_image(dir, name, &now)
                && !self.images.get(name).is_some_and(is_as_built)
        })
    }
}

impl ImageState {
    /// Whether the file still matches this state.
    fn matches_metadata(&self, path: &Path) -> bool {
        fs_err::symlink_metadata(path).is_ok_and(|now| {
            now.is_file()
                && now.len() == self.size
                && mtime_nanos(&now) == self.mtime
                && now.ino() == self.inode
                && now.mode() & 0o777 == 0o600
        })
    }

    /// Whether the file has the content that was built, even if it has been copied or touched since.
    fn matches_content(&self, path: &Path) -> io::Result<bool> {
        let now = fs_err::symlink_metadata(path)?;
        if !now.is_file() || now.len() != self.size {
            return Ok(false);
        }
        if self.matches_metadata(path) {
            return Ok(true);
        }
        let mut hasher = Hasher::new();
        io::copy(&mut fs_err::File::open(path)?, &mut hasher)?;
        Ok(hasher.finish() == self.sha256)
    }
}

/// Returns the path of an image in an output directory if it is unchanged since it was built. Does
/// not modify the directory.
pub(crate) fn unchanged_image(dir: &Path, name: &str) -> Option<PathBuf> {
    let path = dir.join(name);
    let state = OutputState::load(dir).images.remove(name)?;
    state.matches_metadata(&path).then_some(path)
}

/// Returns the paths of those images that have changed since they were built.
pub(crate) fn find_changed(dir: &Path, names: impl Iterator<Item = String>) -> Vec<PathBuf> {
    let state = OutputState::load(dir);
    let changed = names.filter(|name| state.has_changed(dir, name));
    changed.map(|name| dir.join(name)).collect()
}

/// Returns the custom name template recorded in a directory, if any.
pub(crate) fn recorded_template(dir: &Path) -> Option<NameTemplate> {
    OutputState::load(dir).names?.parse().ok()
}

impl OutDir {
    /// Opens the directory, creating it if needed. Waits for any concurrent build to finish and
    /// removes leftovers from interrupted builds.
    pub fn open(path: &Path, events: &Events) -> Result<Self, AnyError> {
        Self::open_io(path, events).map_err(|error| {
            AnyError::from(error)
                .while_doing(format!("preparing the output directory {}", path.display()))
                .hint("pass a writable directory with --out DIR")
        })
    }

    fn open_io(path: &Path, events: &Events) -> io::Result<Self> {
        make_private_dir(path)?;
        let lock = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path.join(LOCK))?;
        build_lock::lock(&lock, &path.display().to_string(), events)?;
        Ok(Self {
            path: path.to_owned(),
            state: OutputState::load(path),
            events: events.clone(),
            journal: BuildJournal::open(path)?,
            _lock: lock,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the state of image `name` if it was built with `key` and has not been modified.
    pub fn unchanged_state(&self, name: &str, key: Digest) -> Option<&ImageState> {
        let state = self.state.images.get(name)?;
        let same = state.key == key && state.matches_metadata(&self.path.join(name));
        same.then_some(state)
    }

    /// Writes a file with `write`, then moves it into place.
    pub fn write<T>(
        &self,
        name: &str,
        write: impl FnOnce(&fs_err::File) -> io::Result<T>,
    ) -> io::Result<T> {
        let pending = self.begin_file(name)?;
        let value = write(pending.file())?;
        self.finish_file(name, pending)?;
        Ok(value)
    }

    /// Moves a file of [`Self::begin_file`] into place, after setting aside a changed one.
    pub fn finish_file(&self, name: &str, pending: PendingFile) -> io::Result<()> {
        if self.state.has_changed(&self.path, name) {
            let (path, mut number) = (self.path.join(name), 1);
            let mut aside = self.path.join(format!("{name}{CHANGED}"));
            while fs_err::symlink_metadata(&aside).is_ok() {
                number += 1;
                aside = self.path.join(format!("{name}{CHANGED}-{number}"));
            }
            fs_err::rename(&path, &aside)?;
            self.events.warn(format!(
                "{} has changed since it was built, so it was renamed to {}: if a machine uses it \
                 as its disk, give the machine that file; otherwise delete it",
                path.display(),
                aside.display()
            ));
        }
        unrecorded::add_image(&self.path, name, &pending.file().metadata()?)?;
        pending.persist()
    }

    /// Whether the directory has a file with a matching name, recorded or not.
    pub(crate) fn has_file(&self, is_match: impl Fn(&str) -> bool) -> io::Result<bool> {
        let mut files = fs_err::read_dir(&self.path)?.flatten();
        Ok(files.any(|file| is_match(&file.file_name().to_string_lossy())))
    }

    /// Starts writing a file. It appears under its final name only after [`Self::finish_file`].
    pub fn begin_file(&self, name: &str) -> io::Result<PendingFile> {
        let target = self.path.join(name);
        match target.parent() {
            Some(parent) if parent != self.path => make_private_dir(parent)?,
            _ => {}
        }
        self.journal.record_file(name)?;
        PendingFile::begin(&target)
    }

    /// Records an image's state and owner, and returns its size in bytes.
    pub fn record_image(
        &mut self,
        name: &str,
        owner: Option<&NodeName>,
        key: Digest,
        sha256: Digest,
    ) -> io::Result<u64> {
        let now = fs_err::symlink_metadata(self.path.join(name))?;
        let known = self.state.images.get(name).filter(|old| old.key == key);
        let state = ImageState {
            key,
            sha256,
            size: now.len(),
            content: known.and_then(|old| old.content),
            owner: owner.map(ToString::to_string),
            mtime: mtime_nanos(&now),
            inode: now.ino(),
        };
        let size = state.size;
        self.state.images.insert(name.to_owned(), state);
        Ok(size)
    }

    /// Returns an image's allocated size in bytes, calling `count` if it has not been recorded.
    pub(crate) fn allocated_size<E>(
        &mut self,
        name: &str,
        count: impl FnOnce() -> Result<u64, E>,
    ) -> Result<u64, E> {
        let state = self.state.images.get_mut(name);
        if let Some(known) = state.as_ref().and_then(|state| state.content) {
            return Ok(known);
        }
        let content = count()?;
        if let Some(state) = state {
            state.content = Some(content);
        }
        Ok(content)
    }

    /// Records the name template for node files.
    pub fn record_names(&mut self, template: &NameTemplate) {
        let asked = (*template != NameTemplate::default()).then(|| template.to_string());
        self.state.names = asked;
    }

    /// Returns the hash state of the common prefix of the last images written.
    pub const fn prefix_digest(&self) -> Option<&PrefixDigest> {
        self.state.head.as_ref()
    }

    pub const fn ranges(&self) -> &RangeDigests {
        &self.state.ranges
    }

    pub fn record_ranges(&mut self, ranges: Option<RangeDigests>) {
        if let Some(ranges) = ranges {
            self.state.ranges = ranges;
        }
    }

    /// Records the hash state of the common prefix of the images just written.
    pub fn record_prefix_digest(&mut self, head: Option<PrefixDigest>) {
        if head.is_some() {
            self.state.head = head;
        }
    }

    /// Drops the images that `is_wanted` rejects from the state, and deletes those that have not
    /// changed since they were built.
    pub fn retain(&mut self, is_wanted: impl Fn(&str, &ImageState) -> bool) -> io::Result<()> {
        for (name, state) in &self.state.images {
            if is_wanted(name, state) {
                continue;
            }
            let path = self.path.join(name);
            match state.matches_content(&path) {
                Ok(true) => fs_err::remove_file(&path)?,
                Ok(false) => self.events.warn(format!(
                    "{} is obsolete, but has changed since it was built: delete it if you do not \
                     need it",
                    path.display()
                )),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        self.state
            .images
            .retain(|name, state| is_wanted(name, state));
        Ok(())
    }

    /// Iterates over the recorded images, by file name.
    pub fn images(&self) -> impl Iterator<Item = (&str, &ImageState)> {
        self.state
            .images
            .iter()
            .map(|(name, state)| (name.as_str(), state))
    }

    /// Writes a small file, unless it already has this content.
    pub fn put_if_changed(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.put_with_mode(name, content, 0o600)
    }

    pub(crate) fn put_with_mode(&self, name: &str, content: &[u8], mode: u32) -> io::Result<()> {
        if !atomic::has_content(&self.path.join(name), content) {
            self.journal.record_file(name)?;
        }
        put_file(&self.path, name, content, mode)
    }

    /// Writes a tree of small files under `dir`, preserving their modes.
    pub fn put_tree(&self, dir: &str, tree: &Tree) -> io::Result<PathBuf> {
        let base = self.path.join(dir);
        make_private_dir(&base)?;
        for (path, entry) in tree.iter() {
            match &entry.kind {
                Kind::Directory => make_private_dir(&base.join(path.as_str()))?,
                Kind::File(body) => self.put_with_mode(
                    &format!("{dir}/{}", path.as_str()),
                    body.bytes(),
                    u32::from(entry.meta.mode),
                )?,
                Kind::Symlink(_) | Kind::CharDevice { .. } => {
                    return Err(io::Error::other(format!(
                        "{path} is {}: only files and directories are written here",
                        entry.kind.describe()
                    )));
                }
            }
        }
        Ok(base)
    }

    /// Saves the state file. This is the last step of a build.
    pub fn finish(self) -> Result<(), AnyError> {
        let text = serde_json::to_vec_pretty(&self.state).map_err(|error| {
            let error = Failure::Other.error(error);
            error.while_doing("encoding the state of the output directory")
        })?;
        self.put_if_changed(STATE, &text)?;
        Ok(unrecorded::clear(&self.path)?)
    }
}

fn mtime_nanos(meta: &std::fs::Metadata) -> i128 {
    i128::from(meta.mtime()) * 1_000_000_000 + i128::from(meta.mtime_nsec())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn image_is_up_to_date_until_modified() {
        let dir = tempfile::tempdir().unwrap();
        let mut out = OutDir::open(&dir.path().join("o"), &Events::none()).unwrap();
        let key = Digest::of(b"key");
        out.write("a.img", |mut file| file.write_all(b"x")).unwrap();
        out.record_image("a.img", None, key, Digest::of(b"x"))
            .unwrap();
        assert!(out.unchanged_state("a.img", key).is_some());
        assert!(out.unchanged_state("a.img", Digest::of(b"other")).is_none());
        out.finish().unwrap();
        let out = OutDir::open(&dir.path().join("o"), &Events::none()).unwrap();
        assert!(out.unchanged_state("a.img", key).is_some());
        fs_err::write(out.path().join("a.img"), "y").unwrap();
        assert!(out.unchanged_state("a.img", key).is_none());
    }

    #[test]
    fn failed_write_leaves_no_files() {
        let dir = tempfile::tempdir().unwrap();
        let out = OutDir::open(dir.path(), &Events::none()).unwrap();
        let failed: io::Result<()> = out.write("a.img", |_| Err(io::Error::other("no")));
        assert!(failed.is_err());
        drop(out);
        let left: Vec<_> = fs_err::read_dir(dir.path()).unwrap().collect();
        assert_eq!(left.len(), 1, "only the lock file is left");
    }

    #[test]
    fn obsolete_images_are_deleted_only_if_they_are_as_built() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("o");
        let mut out = OutDir::open(&path, &Events::none()).unwrap();
        assert_eq!(fs_err::metadata(&path).unwrap().mode() & 0o777, 0o700);
        let names = ["untouched", "copied", "edited", "missing"];
        for name in names {
            out.write(name, |mut file| file.write_all(b"x")).unwrap();
            let digest = Digest::of(b"x");
            out.record_image(name, None, digest, digest).unwrap();
        }
        for (name, content) in [("copied", "x"), ("edited", "y")] {
            fs_err::write(path.join("new"), content).unwrap();
            fs_err::rename(path.join("new"), path.join(name)).unwrap();
        }
        fs_err::remove_file(path.join("missing")).unwrap();
        out.retain(|_, _| false).unwrap();
        let left = names.map(|name| path.join(name).exists());
        assert_eq!(left, [false, false, true, false]);
        assert_eq!(out.images().count(), 0);
    }
}
