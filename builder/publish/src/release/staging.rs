//! A directory that is written atomically.

use super::error::ReleaseError;
use super::names::{MANIFEST, SUMS};
use imgbuild_attest::{FileRecord, ReleasePath};
use imgbuild_base::{Digest, Events};
use imgbuild_engine::output::build_lock;
use imgbuild_engine::output::partial::Partial;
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
    const fn of_file(self) -> u32 {
        match self {
            Self::Public => 0o644,
            Self::Private => 0o600,
        }
    }

    const fn of_directory(self) -> u32 {
        match self {
            Self::Public => 0o755,
            Self::Private => 0o700,
        }
    }
}

/// A release in progress, staged in a hidden directory next to its destination.
#[derive(Debug)]
pub(crate) struct Staging {
    target: PathBuf,
    directory: Partial,
    access: FilePermissions,
    /// Held until drop, so that concurrent releases do not share the directory.
    _lock: File,
}

/// Files that identify a directory as a release, which is safe to replace.
const MARKS: [&str; 2] = [SUMS, MANIFEST];

impl Staging {
    /// Starts staging a release for `target`, which must be absent, empty or an older release.
    pub(crate) fn open(
        target: &Path,
        access: FilePermissions,
        events: &Events,
    ) -> Result<Self, ReleaseError> {
        refuse_foreign(target)?;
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
        fs_err::set_permissions(&path, Permissions::from_mode(access.of_directory()))?;
        Ok(Self {
            target: target.to_owned(),
            directory: Partial::new(path),
            access,
            _lock: lock,
        })
    }

    /// Creates a file and its parent directories.
    pub(crate) fn create(
        &self,
        path: &ReleasePath,
        access: FilePermissions,
    ) -> io::Result<fs_err::File> {
        use fs_err::os::unix::fs::OpenOptionsExt as _;
        let file = self.directory.path().join(path.as_str());
        if let Some(parent) = file.parent() {
            fs_err::create_dir_all(parent)?;
            let mode = Permissions::from_mode(self.access.of_directory());
            fs_err::set_permissions(parent, mode)?;
        }
        let file = fs_err::OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(file)?;
        // Set the mode explicitly to override the umask.
        file.set_permissions(Permissions::from_mode(access.of_file()))?;
        Ok(file)
    }

    /// Writes a public file.
    pub(crate) fn put(
        &self,
        path: ReleasePath,
        content: &[u8],
    ) -> Result<FileRecord, ReleaseError> {
        let mut file = self.create(&path, FilePermissions::Public)?;
        file.write_all(content)?;
        file.sync_data()?;
        Ok(FileRecord {
            path,
            size: content.len() as u64,
            sha256: Digest::of(content),
        })
    }

    /// Moves the finished release into place, replacing any older one.
    pub(crate) fn publish(self) -> Result<PathBuf, ReleaseError> {
        refuse_foreign(&self.target)?;
        let Self {
            target, directory, ..
        } = self;
        let old = directory.path().with_extension("old");
        if old.exists() {
            fs_err::remove_dir_all(&old)?;
        }
        let replaced = target.exists();
        if replaced {
            fs_err::rename(&target, &old)?;
        }
        directory.keep(&target)?;
        if replaced {
            fs_err::remove_dir_all(&old)?;
        }
        Ok(target)
    }
}

/// Fails if `target` exists and is neither a release nor an empty directory.
fn refuse_foreign(target: &Path) -> Result<(), ReleaseError> {
    let Ok(found) = fs_err::symlink_metadata(target) else {
        return Ok(());
    };
    let is_empty = || fs_err::read_dir(target).is_ok_and(|mut entries| entries.next().is_none());
    let is_release = || MARKS.iter().all(|name| target.join(name).is_file());
    if found.is_dir() && (is_release() || is_empty()) {
        return Ok(());
    }
    Err(ReleaseError::Foreign(target.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> ReleasePath {
        text.parse().unwrap()
    }

    fn release(target: &Path, content: &[u8]) -> Staging {
        let staging = Staging::open(target, FilePermissions::Public, &Events::none()).unwrap();
        for name in MARKS {
            staging.put(path(name), content).unwrap();
        }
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
        assert_eq!(fs_err::read(target.join(MARKS[0])).unwrap(), b"2");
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
        assert!(!target.join("layers").exists());
    }

    #[test]
    fn refuses_to_replace_an_unrelated_directory() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("x");
        fs_err::create_dir(&target).unwrap();
        fs_err::write(target.join("mine"), "").unwrap();
        let error = Staging::open(&target, FilePermissions::Public, &Events::none()).unwrap_err();
        assert!(matches!(error, ReleaseError::Foreign(_)), "{error:?}");
        assert!(target.join("mine").exists());
    }

    #[test]
    fn sets_exact_file_and_directory_modes() {
        let dir = tempfile::tempdir().unwrap();
        let staging = Staging::open(
            &dir.path().join("x"),
            FilePermissions::Private,
            &Events::none(),
        )
        .unwrap();
        staging
            .create(&path("a/b"), FilePermissions::Private)
            .unwrap();
        staging.put(path("a/c"), b"").unwrap();
        let mode = |name: &str| {
            let found = fs_err::metadata(staging.directory.path().join(name)).unwrap();
            found.mode() & 0o777
        };
        let modes = [mode(""), mode("a"), mode("a/b"), mode("a/c")];
        assert_eq!(modes, [0o700, 0o700, 0o600, 0o644]);
    }
}
