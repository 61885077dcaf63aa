//! The directory a build leaves: images, checksums, the admin bundle, what was built.
//!
//! Everything is written under a temporary name and moved into place when it is complete, with
//! explicit permissions: images and keys 0600, the directory 0700, whatever the umask is. A hidden
//! state file remembers what each image was made from (a keyed digest) and how it was left, so that
//! an unchanged image is not written again.

pub mod build_lock;
pub(crate) mod disk_space;
pub mod gitignore;
pub mod names;
pub mod partial;
pub mod permissions;

use crate::output::names::NameTemplate;
use crate::output::partial::Partial;
use imgbuild_base::{AnyError, Digest, Events, Failure, Kind, NodeName, Tree};
use imgbuild_formats::bmap::RangeDigests;
use imgbuild_formats::disk::PrefixDigest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// The file that says what was built from what; it holds nothing secret.
pub const DESCRIPTION: &str = "build.json";

const STATE: &str = ".state.json";
const LOCK: &str = ".lock";
const PARTIAL_SUFFIX: &str = ".partial";

/// An output directory that this process alone writes to.
#[derive(Debug)]
pub struct OutDir {
    path: PathBuf,
    state: OutputState,
    _lock: File,
}

/// What the directory held when it was left.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct OutputState {
    images: BTreeMap<String, ImageState>,
    /// SHA-256 after what the images last written have in common.
    #[serde(default)]
    head: Option<PrefixDigest>,
    /// The checksums of the long ranges in the last block maps.
    #[serde(default)]
    ranges: RangeDigests,
    /// What nodes' files are called, if that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    names: Option<String>,
}

/// An image as it was left.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageState {
    /// Keyed digest of everything the image is made from.
    pub key: Digest,
    /// Digest of the file.
    pub sha256: Digest,
    /// Its size in bytes.
    pub size: u64,
    /// How much of it is not a hole, in bytes, where that was asked for.
    #[serde(default)]
    content: Option<u64>,
    /// The node whose it is; not known of files that older versions left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) owner: Option<String>,
    /// Time of last change, in nanoseconds since 1970.
    mtime: i128,
    /// Its inode: a file that another program put there has a different one.
    inode: u64,
}

impl OutputState {
    /// What is written down in a directory. One that cannot be read only means that images are
    /// written again.
    fn of(dir: &Path) -> Self {
        let text = fs_err::read(dir.join(STATE)).ok();
        text.and_then(|text| serde_json::from_slice(&text).ok())
            .unwrap_or_default()
    }
}

impl ImageState {
    /// Whether the file is still as it was left.
    fn is_of(&self, path: &Path) -> bool {
        fs_err::symlink_metadata(path).is_ok_and(|now| {
            now.is_file()
                && now.len() == self.size
                && mtime(&now) == self.mtime
                && now.ino() == self.inode
                && now.mode() & 0o777 == 0o600
        })
    }
}

/// The path of an image in an output directory, if it is still as a build left it. Nothing is
/// written there.
pub(crate) fn unchanged_image(dir: &Path, name: &str) -> Option<PathBuf> {
    let path = dir.join(name);
    let state = OutputState::of(dir).images.remove(name)?;
    state.is_of(&path).then_some(path)
}

/// What nodes' files are called in a directory, if a build was asked to call them otherwise than usual.
pub(crate) fn template(dir: &Path) -> Option<NameTemplate> {
    OutputState::of(dir).names?.parse().ok()
}

impl OutDir {
    /// Opens the directory, making it if need be, waits for another build in it to end, and
    /// removes what an interrupted build left.
    pub fn open(path: &Path, events: &Events) -> Result<Self, AnyError> {
        Self::open_io(path, events).map_err(|error| {
            AnyError::from(error)
                .while_doing(format!("preparing the output directory {}", path.display()))
                .hint("pass a writable directory with --out DIR")
        })
    }

    fn open_io(path: &Path, events: &Events) -> io::Result<Self> {
        if !path.exists() {
            // A directory of the user's own keeps its permissions; the files are private.
            make_private_dir(path)?;
        }
        let lock = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path.join(LOCK))?;
        build_lock::lock(&lock, &path.display().to_string(), events)?;
        remove_partials(path)?;
        Ok(Self {
            path: path.to_owned(),
            state: OutputState::of(path),
            _lock: lock,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether no build has finished in it yet.
    pub fn is_new(&self) -> bool {
        !self.path.join(STATE).exists()
    }

    /// The image of that name, if it is still as this key made it.
    pub fn unchanged(&self, name: &str, key: Digest) -> Option<&ImageState> {
        let state = self.state.images.get(name)?;
        let same = state.key == key && state.is_of(&self.path.join(name));
        same.then_some(state)
    }

    /// Writes a file through `write`, then moves it into place.
    pub fn write<T>(
        &self,
        name: &str,
        write: impl FnOnce(&fs_err::File) -> io::Result<T>,
    ) -> io::Result<T> {
        let pending = self.begin(name)?;
        let value = write(pending.file())?;
        pending.keep()?;
        Ok(value)
    }

    /// Begins a file, which is not in its place before [`PendingFile::keep`].
    pub fn begin(&self, name: &str) -> io::Result<PendingFile> {
        let target = self.path.join(name);
        match target.parent() {
            Some(parent) if parent != self.path => make_private_dir(parent)?,
            _ => {}
        }
        let partial = Partial::new(partial_path(&target)?);
        let file = create_private(partial.path())?;
        Ok(PendingFile {
            file,
            partial,
            target,
        })
    }

    /// Remembers how an image was left, and whose it is; returns its size in bytes.
    pub fn remember(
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
            mtime: mtime(&now),
            inode: now.ino(),
        };
        let size = state.size;
        self.state.images.insert(name.to_owned(), state);
        Ok(size)
    }

    /// How much of an image is not a hole, in bytes: as remembered, or as `count` says.
    pub(crate) fn content<E>(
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

    /// Remembers what nodes' files are called.
    pub fn remember_names(&mut self, template: &NameTemplate) {
        let asked = (*template != NameTemplate::default()).then(|| template.to_string());
        self.state.names = asked;
    }

    /// The head of the images last written.
    pub const fn head(&self) -> Option<&PrefixDigest> {
        self.state.head.as_ref()
    }

    pub const fn ranges(&self) -> &RangeDigests {
        &self.state.ranges
    }

    pub fn remember_ranges(&mut self, ranges: Option<RangeDigests>) {
        if let Some(ranges) = ranges {
            self.state.ranges = ranges;
        }
    }

    /// Remembers the head of the images just written.
    pub fn remember_head(&mut self, head: Option<PrefixDigest>) {
        if head.is_some() {
            self.state.head = head;
        }
    }

    /// Forgets, and removes, images that are no longer wanted.
    pub fn retain(&mut self, is_wanted: impl Fn(&str, &ImageState) -> bool) -> io::Result<()> {
        let gone: Vec<String> = self
            .images()
            .filter(|(name, state)| !is_wanted(name, state))
            .map(|(name, _)| name.to_owned())
            .collect();
        for name in gone {
            match fs_err::remove_file(self.path.join(&name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => self.state.images.remove(&name),
            };
        }
        Ok(())
    }

    /// Every image the directory holds now, by file name.
    pub fn images(&self) -> impl Iterator<Item = (&str, &ImageState)> {
        self.state
            .images
            .iter()
            .map(|(name, state)| (name.as_str(), state))
    }

    /// Writes a small file, unless it already has this very content.
    pub fn put(&self, name: &str, content: &[u8]) -> io::Result<()> {
        put_file(&self.path, name, content, 0o600)
    }

    /// Writes a tree of small files below `dir`, with the modes of its entries.
    pub fn put_tree(&self, dir: &str, tree: &Tree) -> io::Result<PathBuf> {
        let base = self.path.join(dir);
        make_private_dir(&base)?;
        for (path, entry) in tree.iter() {
            match &entry.kind {
                Kind::Directory => make_private_dir(&base.join(path.as_str()))?,
                Kind::File(body) => put_file(
                    &base,
                    path.as_str(),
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

    /// Writes the state down: the last step of a build.
    pub fn finish(self) -> Result<(), AnyError> {
        let text = serde_json::to_vec_pretty(&self.state).map_err(|error| {
            let error = Failure::Other.error(error);
            error.while_doing("encoding the state of the output directory")
        })?;
        Ok(self.put(STATE, &text)?)
    }
}

/// Removes what an interrupted build left in a directory and those below it.
fn remove_partials(dir: &Path) -> io::Result<()> {
    for entry in fs_err::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_partials(&entry.path())?;
        } else if entry
            .file_name()
            .to_string_lossy()
            .ends_with(PARTIAL_SUFFIX)
        {
            fs_err::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// A file that is being written.
#[derive(Debug)]
pub struct PendingFile {
    file: fs_err::File,
    partial: Partial,
    target: PathBuf,
}

impl PendingFile {
    /// Where its content goes.
    pub const fn file(&self) -> &fs_err::File {
        &self.file
    }

    /// Moves the finished file into place, once it is on the disk.
    pub fn keep(self) -> io::Result<()> {
        self.file.sync_data()?;
        self.partial.keep(&self.target)
    }
}

/// Where a file is while it is being written: next to its final place.
fn partial_path(target: &Path) -> io::Result<PathBuf> {
    match target.file_name() {
        Some(file) => {
            let hidden = format!(".{}{PARTIAL_SUFFIX}", file.to_string_lossy());
            Ok(target.with_file_name(hidden))
        }
        None => Err(io::Error::other("a file without a name")),
    }
}

fn mtime(meta: &std::fs::Metadata) -> i128 {
    i128::from(meta.mtime()) * 1_000_000_000 + i128::from(meta.mtime_nsec())
}

/// A directory that only its owner may enter.
pub fn make_private_dir(path: &Path) -> io::Result<()> {
    fs_err::create_dir_all(path)?;
    fs_err::set_permissions(path, Permissions::from_mode(0o700))
}

fn create_private(path: &Path) -> io::Result<fs_err::File> {
    use fs_err::os::unix::fs::OpenOptionsExt as _;
    fs_err::OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

/// Writes `content` to `dir/name`, atomically, unless it already exists.
pub fn put_file(dir: &Path, name: &str, content: &[u8], mode: u32) -> io::Result<()> {
    let target = dir.join(name);
    let permissions = Permissions::from_mode(mode);
    if fs_err::read(&target).is_ok_and(|old| old == content) {
        return fs_err::set_permissions(&target, permissions);
    }
    let partial = Partial::new(partial_path(&target)?);
    let mut file = create_private(partial.path())?;
    file.write_all(content)?;
    file.set_permissions(permissions)?;
    partial.keep(&target)
}

/// Writes a world-readable text, such as a lock, atomically, unless the file already has it.
pub fn put_text(path: &Path, text: &str) -> io::Result<()> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let dir = path.parent().unwrap_or(Path::new(""));
    put_file(dir, &name, text.as_bytes(), 0o644)
}

/// Writes `content` to a new file whole or not at all, and never over one that is there or
/// appears meanwhile: that is an error of kind `AlreadyExists`.
pub fn put_new_file(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    complete_file(path, content, mode)?.persist_noclobber(path)?;
    sync_directory_of(path)
}

/// Writes `content` instead of a file: after a power cut there is the old one or the new one. A
/// link is followed.
pub fn replace_file(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let path = fs_err::canonicalize(path)?;
    complete_file(&path, content, mode)?.persist(&path)?;
    sync_directory_of(&path)
}

/// The content on the disk, in a hidden file next to its final place.
fn complete_file(path: &Path, content: &[u8], mode: u32) -> io::Result<NamedTempFile> {
    let mut file = tempfile::Builder::new()
        .prefix(".imgbuild-new-")
        .tempfile_in(directory_of(path))?;
    file.write_all(content)?;
    file.as_file()
        .set_permissions(Permissions::from_mode(mode))?;
    file.as_file().sync_all()?;
    Ok(file)
}

fn directory_of(path: &Path) -> &Path {
    match path.parent() {
        Some(dir) if dir != Path::new("") => dir,
        _ => Path::new("."),
    }
}

/// A new name is on the disk once its directory is.
fn sync_directory_of(path: &Path) -> io::Result<()> {
    fs_err::File::open(directory_of(path))?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_unchanged_until_somebody_touches_it() {
        let dir = tempfile::tempdir().unwrap();
        let mut out = OutDir::open(&dir.path().join("o"), &Events::none()).unwrap();
        let key = Digest::of(b"key");
        out.write("a.img", |mut file| file.write_all(b"x")).unwrap();
        out.remember("a.img", None, key, Digest::of(b"x")).unwrap();
        assert!(out.unchanged("a.img", key).is_some());
        assert!(out.unchanged("a.img", Digest::of(b"other")).is_none());
        out.finish().unwrap();
        let out = OutDir::open(&dir.path().join("o"), &Events::none()).unwrap();
        assert!(out.unchanged("a.img", key).is_some());
        fs_err::write(out.path().join("a.img"), "y").unwrap();
        assert!(out.unchanged("a.img", key).is_none());
    }

    #[test]
    fn a_failed_write_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let out = OutDir::open(dir.path(), &Events::none()).unwrap();
        let failed: io::Result<()> = out.write("a.img", |_| Err(io::Error::other("no")));
        assert!(failed.is_err());
        let left: Vec<_> = fs_err::read_dir(dir.path()).unwrap().collect();
        assert_eq!(left.len(), 1, "only the lock file is left");
    }

    #[test]
    fn leftovers_of_a_killed_build_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("o");
        OutDir::open(&path, &Events::none()).unwrap();
        fs_err::write(path.join(".a.img.partial"), "half").unwrap();
        let out = OutDir::open(&path, &Events::none()).unwrap();
        assert!(!out.path().join(".a.img.partial").exists());
        let mode = fs_err::metadata(&path).unwrap().mode() & 0o777;
        assert_eq!(mode, 0o700);
    }
}
