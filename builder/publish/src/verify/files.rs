//! Checks a release's files against their checksums.

use super::error::VerifyError;
use super::location::ReleaseLocation;
use super::problems::ProblemList;
use crate::release::{MANIFEST, is_sums_or_signature};
use imgbuild_attest::{Manifest, ReleasePath, Sums};
use imgbuild_base::event::Unit;
use imgbuild_base::{Digest, Events, Hasher};
use imgbuild_engine::output::{TemporaryDir, private_temp_dir};
use imgbuild_fetch::{FetchError, FetchItem, Fetcher, ItemError, Length, PartialFile, Sink};
use imgbuild_formats::source::FileSource;
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _, Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Size limit for files whose size is not in the manifest. The manifest and provenance are a few
/// kilobytes, and an SBOM is under one megabyte.
const LARGEST_DOCUMENT: u64 = 16 << 20;
/// Size limit for files read into memory, such as block maps.
const LARGEST_IN_MEMORY: u64 = 256 << 20;
/// Download limit for a release, enough for a hundred nodes with 600 MB raw images.
const LARGEST_RELEASE: u64 = 64 << 30;

/// The files of a release that match their checksums.
#[derive(Debug)]
pub(super) struct ReleaseFiles {
    sums: Sums,
    files: BTreeMap<ReleasePath, PathBuf>,
    /// Keeps the directory of downloaded files alive.
    _fetched: Option<TemporaryDir>,
}

impl ReleaseFiles {
    /// Returns the number of verified files.
    pub(super) fn len(&self) -> usize {
        self.files.len()
    }

    /// Returns the checksums of all files, including those that failed verification.
    pub(super) const fn sums(&self) -> &Sums {
        &self.sums
    }

    /// Whether the manifest has arrived, but not one of the files in subdirectories.
    pub(super) fn lacks_subdirectories(&self) -> bool {
        let is_nested = |path: &ReleasePath| path.as_str().contains('/');
        self.files.keys().any(|path| path.as_str() == MANIFEST)
            && self.sums.iter().any(|(path, _)| is_nested(path))
            && !self.files.keys().any(is_nested)
    }

    /// Returns the local path of a verified file.
    pub(super) fn local_path(&self, path: &ReleasePath) -> Option<&Path> {
        self.files.get(path).map(PathBuf::as_path)
    }

    /// Reads a small file and hashes it again, to detect changes since it was verified.
    pub(super) fn read(&self, path: &ReleasePath) -> Option<Vec<u8>> {
        let file = fs_err::File::open(self.local_path(path)?).ok()?;
        let mut bytes = Vec::new();
        file.take(LARGEST_IN_MEMORY).read_to_end(&mut bytes).ok()?;
        (self.sums.get(path) == Some(Digest::of(&bytes))).then_some(bytes)
    }
}

/// Verifies every file of a release, downloading it first if the release is remote.
pub(super) fn verify_all(
    place: &ReleaseLocation,
    sums: Sums,
    fetcher: &Fetcher,
    events: &Events,
    problems: &mut ProblemList,
) -> Result<ReleaseFiles, VerifyError> {
    match place.directory() {
        Some(directory) => verify_local(directory, sums, events, problems),
        None => verify_remote(place, sums, fetcher, events, problems),
    }
}

fn verify_local(
    directory: &Path,
    sums: Sums,
    events: &Events,
    problems: &mut ProblemList,
) -> Result<ReleaseFiles, VerifyError> {
    let mut found = BTreeSet::new();
    list_files(directory, "", &mut found, problems)?;
    let task = events.start("hashing files", Some(found.len() as u64), Unit::Items);
    let digests: BTreeMap<&str, io::Result<Digest>> = found
        .par_iter()
        .map(|path| {
            let digest = hash_file(&directory.join(path));
            task.advance(1);
            (path.as_str(), digest)
        })
        .collect();
    task.done();
    let known = |path: &str| {
        let path: Option<ReleasePath> = path.parse().ok();
        path.is_some_and(|path| sums.get(&path).is_some())
    };
    let mut extra: BTreeMap<&str, Option<Digest>> = digests
        .iter()
        .filter(|(path, _)| !known(path) && !is_sums_or_signature(path))
        .map(|(path, digest)| (*path, digest.as_ref().ok().copied()))
        .collect();
    let mut files = BTreeMap::new();
    for (path, expected) in sums.iter() {
        match digests.get(path.as_str()) {
            Some(Ok(digest)) if *digest == expected => {
                files.insert(path.clone(), directory.join(path.as_str()));
            }
            Some(Ok(_)) => problems.add(format!("{path} has changed: its SHA-256 does not match")),
            Some(Err(error)) => return Err(io::Error::new(error.kind(), error.to_string()).into()),
            None => {
                let renamed = extra.iter().find(|(_, digest)| **digest == Some(expected));
                match renamed.map(|(name, _)| *name) {
                    Some(name) => {
                        problems.add(format!("{path} was renamed to {name}"));
                        extra.remove(name);
                    }
                    None => problems.add(format!("{path} is missing")),
                }
            }
        }
    }
    for name in extra.into_keys() {
        problems.add(format!("{name} is not part of the release"));
    }
    Ok(ReleaseFiles {
        sums,
        files,
        _fetched: None,
    })
}

/// Recursively collects the relative paths of the files in a directory. Reports entries that are
/// neither files nor directories.
fn list_files(
    directory: &Path,
    prefix: &str,
    found: &mut BTreeSet<String>,
    problems: &mut ProblemList,
) -> io::Result<()> {
    for entry in fs_err::read_dir(directory)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            list_files(&entry.path(), &format!("{name}/"), found, problems)?;
        } else if kind.is_file() {
            found.insert(name);
        } else {
            problems.add(format!("{name} is neither a file nor a directory"));
        }
    }
    Ok(())
}

fn hash_file(path: &Path) -> io::Result<Digest> {
    FileSource::hash(&fs_err::File::open(path)?)
}

fn verify_remote(
    place: &ReleaseLocation,
    sums: Sums,
    fetcher: &Fetcher,
    events: &Events,
    problems: &mut ProblemList,
) -> Result<ReleaseFiles, VerifyError> {
    let directory = private_temp_dir("imgbuild-verify-")?;
    let task = events.start("fetching the release", None, Unit::Items);
    let sink = Arc::new(DigestDirSink(directory.path().to_owned()));
    let mut fetch = |items| {
        if let Err(error) = fetcher.fetch_all(items, sink.clone()) {
            for problem in sort_failures(error)? {
                problems.add(problem);
            }
        }
        Ok::<_, VerifyError>(())
    };
    let item = |path: &ReleasePath, digest, length| -> Result<FetchItem, VerifyError> {
        Ok(FetchItem {
            what: path.to_string(),
            candidates: vec![place.join(path.as_str())?],
            digest,
            length,
        })
    };
    // Fetch the manifest first, since it lists the sizes of the other files. Its digest is already
    // known from the checksums.
    let is_manifest = |path: &ReleasePath| path.as_str() == MANIFEST;
    let mut sizes = BTreeMap::new();
    if let Some((path, digest)) = sums.iter().find(|(path, _)| is_manifest(path)) {
        fetch(vec![item(path, digest, Length::AtMost(LARGEST_DOCUMENT))?])?;
        let bytes = fs_err::read(directory.path().join(digest.to_string())).unwrap_or_default();
        if let Ok(manifest) = Manifest::read(&bytes) {
            let files = manifest.files();
            sizes = files.map(|file| (file.path.clone(), file.size)).collect();
        }
    }
    let all = sizes
        .values()
        .fold(0_u64, |all, size| all.saturating_add(*size));
    if all > LARGEST_RELEASE {
        return Err(VerifyError::TooLarge {
            size: all,
            limit: LARGEST_RELEASE,
        });
    }
    let others = sums
        .iter()
        .filter(|(path, _)| !is_manifest(path))
        .map(|(path, digest)| {
            let length = sizes
                .get(path)
                .copied()
                .map_or(Length::AtMost(LARGEST_DOCUMENT), Length::Exactly);
            item(path, digest, length)
        });
    fetch(others.collect::<Result<_, _>>()?)?;
    task.done();
    events.note("extra files on the server cannot be detected");
    let files = sums.iter().map(|(path, digest)| {
        let file = directory.path().join(digest.to_string());
        (path.clone(), file)
    });
    Ok(ReleaseFiles {
        files: files.filter(|(_, file)| file.is_file()).collect(),
        sums,
        _fetched: Some(directory),
    })
}

/// Returns the messages of downloads that failed because the release lacks a file or has a wrong one.
/// Any other failure, such as an outage or a full disk, is an error.
pub(crate) fn sort_failures(error: FetchError) -> Result<Vec<String>, VerifyError> {
    match error {
        FetchError::Items(errors) if errors.iter().any(ItemError::is_missing_somewhere) => {
            let faults = errors.iter().filter(|error| error.is_missing_somewhere());
            Ok(faults.map(ToString::to_string).collect())
        }
        other => Err(VerifyError::Downloads(other)),
    }
}

/// Stores downloaded files under their digests.
struct DigestDirSink(PathBuf);

/// A download in progress.
struct IncomingFile {
    file: tempfile::NamedTempFile,
    hasher: Hasher,
    length: u64,
    to: PathBuf,
}

impl Sink for DigestDirSink {
    type Target = IncomingFile;

    fn begin(&self, item: &FetchItem) -> io::Result<IncomingFile> {
        Ok(IncomingFile {
            file: tempfile::NamedTempFile::new_in(&self.0)?,
            hasher: Hasher::new(),
            length: 0,
            to: self.0.join(item.digest.to_string()),
        })
    }
}

impl Write for IncomingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.file.write(bytes)?;
        self.hasher.update(&bytes[..count]);
        self.length += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl PartialFile for IncomingFile {
    type Done = ();

    fn len(&self) -> u64 {
        self.length
    }

    fn digest(&self) -> Digest {
        self.hasher.clone().finish()
    }

    fn restart(&mut self) -> io::Result<()> {
        self.file.as_file().set_len(0)?;
        self.file.rewind()?;
        self.hasher = Hasher::new();
        self.length = 0;
        Ok(())
    }

    fn commit(self) -> io::Result<()> {
        self.file.persist(&self.to)?;
        Ok(())
    }
}
