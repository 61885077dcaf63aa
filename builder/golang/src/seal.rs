//! Checksums of the files that a compilation leaves for the next one.
//!
//! `go` trusts its caches, so a damaged or modified file would silently end up in a binary. The
//! seal records every file after `go` has exited, and the next compilation removes all that differ.

use imgbuild_base::{Digest, Hasher};
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

const FILE: &str = "seal";

/// A directory that is kept between compilations.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SealedDirectory<'a> {
    /// Relative to the work directory.
    pub(crate) dir: &'a str,
    /// Identifies the bundle that the files come from, if they are only usable as a whole.
    pub(crate) bundle: Option<Digest>,
    /// Whether `go` cannot write to it, so that it is listed only once in each compilation.
    pub(crate) is_read_only: bool,
}

/// Enough of a file's metadata to notice that `go` has rewritten it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileStamp {
    len: u64,
    changed: (i64, i64),
    is_executable: bool,
}

#[derive(Debug)]
pub(crate) struct Seal {
    root: PathBuf,
    /// The files that have been hashed, by path relative to `root`.
    hashed: BTreeMap<String, (FileStamp, Digest)>,
    /// The summaries of the intact read-only directories.
    verified: BTreeMap<String, String>,
}

impl Seal {
    pub(crate) fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            hashed: BTreeMap::new(),
            verified: BTreeMap::new(),
        }
    }

    /// Removes everything from `dirs` that does not match the recorded seal. Returns the
    /// directories that are still present.
    pub(crate) fn verify<'a>(&mut self, dirs: &[SealedDirectory<'a>]) -> io::Result<Vec<&'a str>> {
        let recorded = fs_err::read_to_string(self.root.join(FILE)).unwrap_or_default();
        let recorded: std::collections::HashSet<&str> = recorded.lines().collect();
        let mut present = Vec::new();
        for sealed in dirs {
            let files = self.hash_files(sealed.dir)?;
            let is_intact = match sealed.bundle {
                Some(bundle) => {
                    let summary = summarize_directory(sealed.dir, bundle, &files);
                    let is_intact = recorded.contains(summary.as_str());
                    if is_intact && sealed.is_read_only {
                        self.verified.insert(sealed.dir.to_owned(), summary);
                    }
                    is_intact
                }
                None => {
                    for (path, digest) in &files {
                        if !recorded.contains(format_line(path, *digest).as_str()) {
                            fs_err::remove_file(self.root.join(path))?;
                        }
                    }
                    true
                }
            };
            if is_intact {
                present.push(sealed.dir);
            } else {
                remove_if_exists(&self.root.join(sealed.dir))?;
            }
        }
        Ok(present)
    }

    /// Records the current files of `dirs`.
    pub(crate) fn record(&mut self, dirs: &[SealedDirectory<'_>]) -> io::Result<()> {
        let mut lines = Vec::new();
        for sealed in dirs {
            if let Some(summary) = self.verified.get(sealed.dir) {
                lines.push(summary.clone());
                continue;
            }
            let files = self.hash_files(sealed.dir)?;
            match sealed.bundle {
                Some(bundle) => lines.push(summarize_directory(sealed.dir, bundle, &files)),
                None => lines.extend(
                    files
                        .iter()
                        .map(|(path, digest)| format_line(path, *digest)),
                ),
            }
        }
        let new = self.root.join(FILE).with_extension("new");
        fs_err::write(&new, lines.join("\n"))?;
        fs_err::rename(new, self.root.join(FILE))
    }

    /// Returns the digest of each file below `dir`, sorted by path.
    fn hash_files(&mut self, dir: &str) -> io::Result<Vec<(String, Digest)>> {
        let mut files = Vec::new();
        list_regular_files(&self.root, dir, &mut files)?;
        files.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        let hash = |(path, stamp): &(String, FileStamp)| match self.hashed.get(path) {
            Some((known, digest)) if known == stamp => Ok(*digest),
            _ => {
                let mut hasher = Hasher::new();
                hasher.update(&[u8::from(stamp.is_executable)]);
                let file = fs_err::File::open(self.root.join(path))?;
                io::copy(
                    &mut io::BufReader::with_capacity(1 << 16, file),
                    &mut hasher,
                )?;
                Ok(hasher.finish())
            }
        };
        let digests: Vec<Digest> = files.par_iter().map(hash).collect::<io::Result<_>>()?;
        let mut all = Vec::with_capacity(files.len());
        for ((path, stamp), digest) in files.into_iter().zip(digests) {
            self.hashed.insert(path.clone(), (stamp, digest));
            all.push((path, digest));
        }
        Ok(all)
    }
}

fn format_line(path: &str, digest: Digest) -> String {
    format!("{digest} {path}")
}

fn summarize_directory(dir: &str, bundle: Digest, files: &[(String, Digest)]) -> String {
    let mut hasher = Hasher::new();
    hasher.field(bundle.as_bytes());
    for (path, digest) in files {
        hasher.field(path).field(digest.as_bytes());
    }
    format_line(dir, hasher.finish())
}

/// Lists the regular files below `dir`, and removes other kinds of files, which `go` never creates.
fn list_regular_files(
    root: &Path,
    dir: &str,
    files: &mut Vec<(String, FileStamp)>,
) -> io::Result<()> {
    let entries = match fs_err::read_dir(root.join(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let metadata = entry.metadata()?;
        match entry.file_name().to_str() {
            Some(name) if metadata.is_dir() => {
                list_regular_files(root, &format!("{dir}/{name}"), files)?
            }
            Some(name) if metadata.is_file() => {
                let stamp = FileStamp {
                    len: metadata.len(),
                    changed: (metadata.ctime(), metadata.ctime_nsec()),
                    is_executable: metadata.mode() & 0o100 != 0,
                };
                files.push((format!("{dir}/{name}"), stamp));
            }
            _ => remove_if_exists(&entry.path())?,
        }
    }
    Ok(())
}

/// Removes a file or directory, if it exists.
pub(crate) fn remove_if_exists(path: &Path) -> io::Result<()> {
    match fs_err::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => fs_err::remove_dir_all(path),
        Ok(_) => fs_err::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_only_files_that_match_the_seal() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        let dirs = |bundle: &[u8]| {
            let go = SealedDirectory {
                dir: "go",
                bundle: Some(Digest::of(bundle)),
                is_read_only: true,
            };
            let cache = SealedDirectory {
                dir: "cache",
                bundle: None,
                is_read_only: false,
            };
            [go, cache]
        };
        let write = |path: &str, text: &str| {
            fs_err::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs_err::write(root.join(path), text).unwrap();
        };
        let seal = || {
            for path in ["go/a", "go/b", "cache/a", "cache/b"] {
                write(path, "1");
            }
            Seal::new(root).record(&dirs(b"1")).unwrap();
        };
        let verify = |bundle: &[u8]| Seal::new(root).verify(&dirs(bundle)).unwrap();

        seal();
        assert_eq!(verify(b"1"), ["go", "cache"]);
        for path in ["go/a", "cache/a", "cache/new"] {
            write(path, "2");
        }
        assert_eq!(verify(b"1"), ["cache"]);
        let exists = ["go", "cache/a", "cache/new", "cache/b"].map(|path| root.join(path).exists());
        assert_eq!(exists, [false, false, false, true]);

        // A change during a compilation is not accepted into the seal.
        seal();
        let mut running = Seal::new(root);
        running.verify(&dirs(b"1")).unwrap();
        write("go/a", "22");
        running.record(&dirs(b"1")).unwrap();
        assert_eq!(verify(b"1"), ["cache"]);

        seal();
        assert_eq!(verify(b"2"), ["cache"]);
    }
}
