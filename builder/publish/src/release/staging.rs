//! A directory that is written atomically.

use super::error::ReleaseError;
use super::names::{MANIFEST, SUMS, is_cosignature, is_sums_or_signature};
use imgbuild_attest::{FileRecord, Layout, ReleasePath, ReleasePathError, Sums};
use imgbuild_base::{Digest, Events, input};
use imgbuild_engine::output::partial::PartialPath;
use imgbuild_engine::output::{build_lock, sync_directory_of};
use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags};
use std::fs::{File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FilePermissions {
    /// World-readable, for files that will be published.
    Public,
    /// Owner-only, for files that contain private keys.
    Private,
}

impl FilePermissions {
    const fn file_mode(self) -> u32 {
        match self {
            Self::Public => 0o644,
            Self::Private => 0o600,
        }
    }

    const fn directory_mode(self) -> u32 {
        match self {
            Self::Public => 0o755,
            Self::Private => 0o700,
        }
    }
}

/// A release in progress, staged in a hidden directory next to its destination.
#[derive(Debug)]
pub(crate) struct StagingDir {
    target: PathBuf,
    directory: PartialPath,
    access: FilePermissions,
    layout: Layout,
    /// Held until drop, so that concurrent releases do not share the directory.
    _lock: File,
}

impl StagingDir {
    /// Starts staging a release for `target`, which must be absent, empty or an older release.
    pub(crate) fn open(
        target: &Path,
        access: FilePermissions,
        events: &Events,
    ) -> Result<Self, ReleaseError> {
        check_replaceable(target)?;
        Self::open_io(target, access, events).map_err(|source| ReleaseError::Open {
            path: target.to_owned(),
            source,
        })
    }

    fn open_io(target: &Path, access: FilePermissions, events: &Events) -> io::Result<Self> {
        let name = target
            .file_name()
            .ok_or_else(|| io::Error::other("a directory without a name"))?;
        let hidden = format!(".{}.partial", name.to_string_lossy());
        let path = target.with_file_name(hidden);
        if let Some(parent) = path.parent() {
            fs_err::create_dir_all(parent)?;
        }
        let lock = loop {
            fs_err::create_dir_all(&path)?;
            if path.is_symlink() {
                let text = format!("{} is in the way: rename it", path.display());
                return Err(io::Error::other(text));
            }
            let lock = fs_err::File::open(&path)?.into_parts().0;
            build_lock::lock(&lock, &target.display().to_string(), events)?;
            // The directory may have been published while we waited for the lock.
            let same = fs_err::metadata(&path).is_ok_and(|now| {
                lock.metadata()
                    .is_ok_and(|own| (own.dev(), own.ino()) == (now.dev(), now.ino()))
            });
            if same {
                break lock;
            }
        };
        // Remove anything left by a killed run.
        for entry in fs_err::read_dir(&path)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs_err::remove_dir_all(entry.path())?
            } else {
                fs_err::remove_file(entry.path())?
            }
        }
        fs_err::set_permissions(&path, Permissions::from_mode(access.directory_mode()))?;
        Ok(Self {
            target: target.to_owned(),
            directory: PartialPath::new(path),
            access,
            layout: Layout::Nested,
            _lock: lock,
        })
    }

    pub(crate) fn with_layout(self, layout: Layout) -> Self {
        Self { layout, ..self }
    }

    /// Returns the place of the file that a nested release has at `path`.
    pub(crate) fn locate(&self, path: &str) -> Result<ReleasePath, ReleasePathError> {
        self.layout.locate(path)
    }

    /// Creates a file and its parent directories.
    pub(crate) fn create_file(
        &self,
        path: &ReleasePath,
        access: FilePermissions,
    ) -> io::Result<fs_err::File> {
        use fs_err::os::unix::fs::OpenOptionsExt as _;
        let file = self.directory.path().join(path.as_str());
        if let Some(parent) = file.parent() {
            fs_err::create_dir_all(parent)?;
            let mode = Permissions::from_mode(self.access.directory_mode());
            fs_err::set_permissions(parent, mode)?;
        }
        let file = fs_err::OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(file)?;
        // Set the mode explicitly to override the umask.
        file.set_permissions(Permissions::from_mode(access.file_mode()))?;
        Ok(file)
    }

    /// Writes a public file.
    pub(crate) fn put_public(
        &self,
        path: &str,
        content: &[u8],
    ) -> Result<FileRecord, ReleaseError> {
        let path = self.locate(path)?;
        let mut file = self.create_file(&path, FilePermissions::Public)?;
        file.write_all(content)?;
        file.sync_data()?;
        Ok(FileRecord {
            path,
            size: content.len() as u64,
            sha256: Digest::of(content),
        })
    }

    /// Other builders' signatures stay valid if the release that is being replaced is the same.
    fn keep_cosignatures(&self) -> Result<(), ReleaseError> {
        let read_sums = |dir: &Path| input::read(dir.join(SUMS)).ok();
        let old = read_sums(&self.target);
        if old.is_none() || old != read_sums(self.directory.path()) {
            return Ok(());
        }
        for entry in fs_err::read_dir(&self.target)? {
            let entry = entry?;
            if let Some(name) = entry
                .file_name()
                .to_str()
                .filter(|name| is_cosignature(name))
            {
                self.put_public(name, &input::read(entry.path())?)?;
            }
        }
        Ok(())
    }

    /// Moves the finished release into place, replacing any older one.
    pub(crate) fn publish(self) -> Result<PathBuf, ReleaseError> {
        check_replaceable(&self.target)?;
        self.keep_cosignatures()?;
        let Self {
            target, directory, ..
        } = self;
        sync_directories(directory.path())?;
        let old = directory.path().with_extension("imgbuild-old");
        let replaced = target.exists();
        if replaced {
            // A killed run may have left one.
            if old.exists() {
                fs_err::remove_dir_all(&old)?;
            }
            fs_err::rename(&target, &old)?;
        }
        if let Err(error) = directory.persist(&target) {
            if replaced {
                fs_err::rename(&old, &target)?;
            }
            return Err(error.into());
        }
        sync_directory_of(&target)?;
        if old.exists() {
            fs_err::remove_dir_all(&old)?;
        }
        Ok(target)
    }
}

/// Makes the names of all files below `dir` durable.
fn sync_directories(dir: &Path) -> io::Result<()> {
    let mut last = None;
    for entry in fs_err::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_directories(&entry.path())?;
        }
        last = Some(entry.path());
    }
    last.map_or(Ok(()), |path| sync_directory_of(&path))
}

/// Fails if replacing `target` would delete anything but the files of a release.
fn check_replaceable(target: &Path) -> Result<(), ReleaseError> {
    let Ok(found) = fs_err::symlink_metadata(target) else {
        return Ok(());
    };
    let foreign = || ReleaseError::Foreign(target.to_owned());
    if !found.is_dir() {
        return Err(foreign());
    }
    // Older kernels cannot tell, and then the rename fails.
    let status = rustix::fs::statx(CWD, target, AtFlags::empty(), StatxFlags::empty());
    if status.is_ok_and(|status| status.stx_attributes.contains(StatxAttributes::MOUNT_ROOT)) {
        return Err(ReleaseError::MountPoint(target.to_owned()));
    }
    if fs_err::read_dir(target)?.next().is_none() {
        return Ok(());
    }
    let sums = read_release_checksums(target).ok_or_else(foreign)?;
    match first_unlisted(target, "", &sums)? {
        Some(file) => Err(ReleaseError::Unlisted(file)),
        None => Ok(()),
    }
}

/// Returns the list of files in `dir`, if that is a release of any version of imgbuild.
fn read_release_checksums(dir: &Path) -> Option<Sums> {
    let manifest = input::read(dir.join(MANIFEST)).ok()?;
    let manifest: serde_json::Value = serde_json::from_slice(&manifest).ok()?;
    if manifest["builder"]["name"] != "imgbuild" {
        return None;
    }
    input::read_to_string(dir.join(SUMS)).ok()?.parse().ok()
}

/// Returns a file below `dir` that is not part of the release. `prefix` is the path of `dir` in it.
fn first_unlisted(dir: &Path, prefix: &str, sums: &Sums) -> io::Result<Option<PathBuf>> {
    for entry in fs_err::read_dir(dir)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        let unlisted = if entry.file_type()?.is_dir() {
            first_unlisted(&entry.path(), &format!("{name}/"), sums)?
        } else {
            let is_listed = is_sums_or_signature(&name)
                || name.parse().is_ok_and(|path| sums.get(&path).is_some());
            (!is_listed).then(|| entry.path())
        };
        if unlisted.is_some() {
            return Ok(unlisted);
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn path(text: &str) -> ReleasePath {
        text.parse().unwrap()
    }

    fn release(target: &Path, content: &[u8]) -> StagingDir {
        let staging = StagingDir::open(target, FilePermissions::Public, &Events::none()).unwrap();
        let manifest = br#"{"builder": {"name": "imgbuild"}}"#;
        let files = [(MANIFEST, &manifest[..]), ("layers/base", content)];
        let lines = files.map(|(name, content)| {
            let record = staging.put_public(name, content).unwrap();
            format!("{}  {name}\n", record.sha256)
        });
        staging.put_public(SUMS, lines.concat().as_bytes()).unwrap();
        staging
    }

    #[test]
    fn publishes_atomically() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x");
        drop(release(&target, b"1"));
        let left: Vec<_> = fs_err::read_dir(dir.path()).unwrap().collect();
        assert!(left.is_empty(), "{left:?}");
        release(&target, b"1").publish().unwrap();
        release(&target, b"2").publish().unwrap();
        assert_eq!(fs_err::read(target.join("layers/base")).unwrap(), b"2");
        assert_eq!(fs_err::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn discards_leftovers_from_a_killed_run() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x");
        let left = dir.path().join(".x.partial/layers");
        fs_err::create_dir_all(&left).unwrap();
        fs_err::write(left.join("half"), "").unwrap();
        release(&target, b"1").publish().unwrap();
        assert!(!target.join("layers/half").exists());
    }

    #[test]
    fn refuses_to_replace_an_unrelated_directory() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x");
        fs_err::create_dir(&target).unwrap();
        fs_err::write(target.join("mine"), "").unwrap();
        let error =
            StagingDir::open(&target, FilePermissions::Public, &Events::none()).unwrap_err();
        assert_matches!(error, ReleaseError::Foreign(_));
        assert!(target.join("mine").exists());
    }

    #[test]
    fn refuses_to_delete_files_that_were_added_to_a_release() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x");
        release(&target, b"1").publish().unwrap();
        let second = release(&target, b"2");
        let mine = target.join("layers/mine");
        fs_err::write(&mine, "").unwrap();
        let error = second.publish().unwrap_err();
        assert_matches!(&error, ReleaseError::Unlisted(file) if *file == mine);
        assert!(mine.exists());
    }

    #[test]
    fn refuses_to_replace_the_release_of_a_different_program() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x");
        release(&target, b"1").publish().unwrap();
        fs_err::write(target.join(MANIFEST), "{}").unwrap();
        let error =
            StagingDir::open(&target, FilePermissions::Public, &Events::none()).unwrap_err();
        assert_matches!(error, ReleaseError::Foreign(_));
    }

    #[test]
    fn sets_exact_file_and_directory_modes() {
        let dir = tempfile::tempdir().unwrap();
        let staging = StagingDir::open(
            &dir.path().join("x"),
            FilePermissions::Private,
            &Events::none(),
        )
        .unwrap();
        staging
            .create_file(&path("a/b"), FilePermissions::Private)
            .unwrap();
        staging.put_public("a/c", b"").unwrap();
        let mode = |name: &str| {
            let found = fs_err::metadata(staging.directory.path().join(name)).unwrap();
            found.mode() & 0o777
        };
        let modes = [mode(""), mode("a"), mode("a/b"), mode("a/c")];
        assert_eq!(modes, [0o700, 0o700, 0o600, 0o644]);
    }
}
