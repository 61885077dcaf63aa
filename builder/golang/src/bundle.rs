//! Packs a set of files into one canonical archive, so that a single SHA-256 pins them regardless
//! of their source. The format is a GNU tar with only regular files, sorted bytewise by name, with
//! mode 0644 or 0755, owner 0 and time 0, and terminated by two zero blocks. Changing it changes
//! every digest in every lock.

use imgbuild_base::{AnyError, Digest, Failure, Hashed, TreePath};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// A bundle on disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleFile {
    pub path: PathBuf,
    /// Its SHA-256.
    pub digest: Digest,
}

pub struct Writer<W: Write> {
    tar: tar::Builder<Hashed<W>>,
    last: String,
}

impl<W: Write> Writer<W> {
    pub fn new(to: W) -> Self {
        Self {
            tar: tar::Builder::new(Hashed::new(to)),
            last: String::new(),
        }
    }

    /// Adds a file. Names must come in ascending byte order.
    ///
    /// # Errors
    /// Fails if the name is out of order or not normalized, or on a write error.
    pub fn add(&mut self, name: &str, executable: bool, bytes: &[u8]) -> Result<(), AnyError> {
        if name <= self.last.as_str() || !is_normalized_path(name) {
            return Err(misplaced_name_error(name));
        }
        name.clone_into(&mut self.last);
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Regular);
        header.set_mode(if executable { 0o755 } else { 0o644 });
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_size(bytes.len() as u64);
        Ok(self.tar.append_data(&mut header, name, bytes)?)
    }

    /// Finishes the archive and returns its digest and the inner writer.
    pub fn finish(self) -> io::Result<(Digest, W)> {
        let mut hashed = self.tar.into_inner()?;
        hashed.flush()?;
        let (digest, _, to) = hashed.into_parts();
        Ok((digest, to))
    }
}

fn misplaced_name_error(name: &str) -> AnyError {
    Failure::Verify.error(format!(
        "{name:?} is not allowed at this position in a bundle: expected plain relative names in order"
    ))
}

fn digest_mismatch_error(bundle: &Path, expected: Digest, found: Digest) -> AnyError {
    let path = bundle.display();
    Failure::Verify.error(format!(
        "the bundle {path} has SHA-256 {found}, but the lock has {expected}: remove it"
    ))
}

/// Whether the name is a normalized relative path.
fn is_normalized_path(name: &str) -> bool {
    TreePath::new(name).is_ok_and(|path| path.as_str() == name)
}

/// Unpacks a bundle into an existing directory, verifying its digest while reading.
///
/// # Errors
/// Fails if the digest does not match. The directory's contents must not be used in that case.
pub fn unpack(bundle: &Path, expected: Digest, into: &Path) -> Result<(), AnyError> {
    let bytes = io::BufReader::with_capacity(1 << 20, fs_err::File::open(bundle)?);
    let mut hashed = Hashed::new(bytes);
    let mut archive = tar::Archive::new(&mut hashed);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if entry.header().entry_type() != tar::EntryType::Regular {
            let text = format!("the bundle has an entry that is not a regular file: {name:?}");
            return Err(Failure::Verify.error(text));
        }
        if !is_normalized_path(&name) {
            return Err(misplaced_name_error(&name));
        }
        let mode = if entry.header().mode()? & 0o100 == 0 {
            0o644
        } else {
            0o755
        };
        let path = into.join(&name);
        if let Some(parent) = path.parent() {
            fs_err::create_dir_all(parent)?;
        }
        let mut file = {
            use fs_err::os::unix::fs::OpenOptionsExt as _;
            fs_err::OpenOptions::new()
                .write(true)
                .create_new(true)
                .mode(mode)
                .open(&path)?
        };
        io::copy(&mut entry, &mut file)?;
    }
    io::copy(&mut hashed, &mut io::sink())?;
    let (found, _) = hashed.finish();
    if found == expected {
        Ok(())
    } else {
        Err(digest_mismatch_error(bundle, expected, found))
    }
}

/// Writes a bundle atomically. It only appears at `out` once it is complete and matches `expected`.
pub(crate) fn write_atomically(
    out: &Path,
    expected: Option<Digest>,
    fill: impl FnOnce(&mut Writer<io::BufWriter<fs_err::File>>) -> Result<(), AnyError>,
) -> Result<Digest, AnyError> {
    let part = out.with_extension("part");
    let file = io::BufWriter::with_capacity(1 << 20, fs_err::File::create(&part)?);
    let mut writer = Writer::new(file);
    let checked = fill(&mut writer).and_then(|()| {
        let found = writer.finish()?.0;
        match expected {
            Some(expected) if expected != found => Err(digest_mismatch_error(out, expected, found)),
            _ => Ok(found),
        }
    });
    match checked {
        Ok(_) => fs_err::rename(&part, out)?,
        Err(_) => fs_err::remove_file(&part)?,
    }
    checked
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    fn bundle(dir: &Path) -> (PathBuf, Digest) {
        let out = dir.join("bundle.tar");
        let long = format!("src/{}/file", "x".repeat(150));
        let digest = write_atomically(&out, None, |writer| {
            writer.add("bin/go", true, b"program")?;
            writer.add(&long, false, b"text")
        })
        .unwrap();
        (out, digest)
    }

    #[test]
    fn bundle_round_trips_and_is_readable_by_tar() {
        let dir = tempfile::tempdir().unwrap();
        let (path, digest) = bundle(dir.path());
        assert_eq!(Digest::of(&fs_err::read(&path).unwrap()), digest);
        let into = dir.path().join("into");
        fs_err::create_dir(&into).unwrap();
        unpack(&path, digest, &into).unwrap();
        assert_eq!(fs_err::read(into.join("bin/go")).unwrap(), b"program");
        let mode = fs_err::metadata(into.join("bin/go")).unwrap().permissions();
        assert_eq!(mode.mode() & 0o111, 0o111);
        let listed = std::process::Command::new("tar")
            .arg("-tf")
            .arg(&path)
            .output()
            .unwrap();
        assert!(listed.status.success());
        assert_eq!(String::from_utf8(listed.stdout).unwrap().lines().count(), 2);
    }

    #[test]
    fn bundle_format_is_stable() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(
            bundle(dir.path()).1.to_string(),
            "fdf5058226a1a811e0c7d8cb72b43dcfbe566b6cabae1c21c3f1d28e55f94c12"
        );
    }

    #[test]
    fn digest_mismatch_is_rejected_and_publishes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (path, _) = bundle(dir.path());
        let into = dir.path().join("into");
        fs_err::create_dir(&into).unwrap();
        let error = unpack(&path, Digest::of(b""), &into).unwrap_err();
        assert!(error.to_string().contains("SHA-256"), "{error}");
        let out = dir.path().join("other");
        let error = write_atomically(&out, Some(Digest::of(b"")), |_| Ok(())).unwrap_err();
        assert!(error.to_string().contains("SHA-256"), "{error}");
        assert!(!out.exists() && !out.with_extension("part").exists());
    }

    #[test]
    fn rejects_escaping_and_unsorted_names() {
        for bad in [
            &["../a"][..],
            &["/a"],
            &["a//b"],
            &["b", "a"],
            &["a", "a"],
            &[""],
        ] {
            let mut writer = Writer::new(Vec::new());
            let result = bad.iter().try_for_each(|name| writer.add(name, false, b""));
            assert!(result.is_err(), "{bad:?}");
        }
    }
}
