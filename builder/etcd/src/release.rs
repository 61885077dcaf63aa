//! Upstream's release archives.
//!
//! Each release publishes `etcd-vX-linux-<arch>.tar.gz` and a `SHA256SUMS` covering all archives,
//! at two locations. Neither is signed. Locking reads the checksum from `SHA256SUMS` over TLS;
//! after that only the digest in the lock is trusted, so any location works.

use crate::binaries::{BinariesError, BinaryOrigin, EtcdBinaries, PROGRAMS};
use bytes::Bytes;
use imgbuild_base::{Arch, Digest, EtcdVersion, TreePath, with_causes};
use imgbuild_golang::Fetch;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;

/// Maximum size of a binary extracted from an archive, in bytes. Current ones are under 30 MiB.
const MAX_BINARY_SIZE: u64 = 256 << 20;

/// Base URLs of upstream's releases, each with one directory per tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseMirrors(Vec<String>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseLock {
    pub version: EtcdVersion,
    /// SHA-256 of each architecture's archive.
    pub archives: BTreeMap<Arch, Digest>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PinnedArchive {
    pub name: String,
    pub sha256: Digest,
}

#[derive(Debug, thiserror::Error)]
pub enum EtcdReleaseError {
    #[error(
        "upstream does not release {0} (32-bit ARM) binaries of etcd: use source = \"build\", which \
         compiles them, or source = \"debian\""
    )]
    NoArchive(Arch),
    #[error(
        "etcd {version}'s release could not be downloaded from any location ({tried}): check the \
         version and the network, use another location, or set source = \"build\" (needs only \
         Go's modules) or source = \"debian\""
    )]
    Unreachable { version: EtcdVersion, tried: String },
    /// `SHA256SUMS` is malformed or incomplete.
    #[error("etcd {version}'s SHA256SUMS: {why}")]
    Sums { version: EtcdVersion, why: String },
    #[error("the lock has no etcd {version} archive for {arch}: lock the recipe again")]
    Unpinned { version: EtcdVersion, arch: Arch },
    #[error("{archive} has SHA-256 {found}, but the lock has {expected}")]
    Digest {
        archive: String,
        expected: Digest,
        found: Digest,
    },
    #[error("{archive}: {why}")]
    Archive { archive: String, why: String },
    #[error(transparent)]
    Binaries(#[from] BinariesError),
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl ReleaseMirrors {
    pub fn upstream() -> Self {
        Self(vec![
            "https://github.com/etcd-io/etcd/releases/download".to_owned(),
            "https://storage.googleapis.com/etcd".to_owned(),
        ])
    }

    /// Uses custom locations, tried in order. Each must mirror upstream's layout.
    pub fn from_bases(bases: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let trim = |base: String| base.trim_end_matches('/').to_owned();
        Self(bases.into_iter().map(|base| trim(base.into())).collect())
    }

    /// Returns the candidate URLs of a release file.
    pub fn urls(&self, version: EtcdVersion, file: &str) -> Vec<String> {
        let tag = version.tag();
        let url = |base: &String| format!("{base}/{tag}/{file}");
        self.0.iter().map(url).collect()
    }
}

/// Returns the archive's file name for an architecture.
///
/// # Errors
/// Returns [`EtcdReleaseError::NoArchive`] for 32-bit ARM.
pub fn archive_name(version: EtcdVersion, arch: Arch) -> Result<String, EtcdReleaseError> {
    match arch {
        Arch::Amd64 | Arch::Arm64 => Ok(format!("etcd-v{version}-linux-{}.tar.gz", arch.goarch())),
        Arch::Armhf => Err(EtcdReleaseError::NoArchive(arch)),
    }
}

/// Pins a version's archives for the given architectures using upstream's `SHA256SUMS`, which is
/// downloaded into the existing directory `scratch`.
pub fn resolve(
    version: EtcdVersion,
    arches: &[Arch],
    locations: &ReleaseMirrors,
    fetch: Fetch<'_>,
    scratch: &Path,
) -> Result<ReleaseLock, EtcdReleaseError> {
    let names = arches
        .iter()
        .map(|arch| Ok((*arch, archive_name(version, *arch)?)))
        .collect::<Result<Vec<_>, EtcdReleaseError>>()?;
    let to = scratch.join("SHA256SUMS");
    let mut tried = Vec::new();
    for url in locations.urls(version, "SHA256SUMS") {
        match fetch(&url, &to) {
            Ok(()) => {
                let text = fs_err::read_to_string(&to)?;
                let sums = parse_checksums(version, &text)?;
                let archives = names
                    .iter()
                    .map(|(arch, name)| match sums.get(name) {
                        Some(digest) => Ok((*arch, *digest)),
                        None => Err(EtcdReleaseError::Sums {
                            version,
                            why: format!("{name} is not listed"),
                        }),
                    })
                    .collect::<Result<_, _>>()?;
                return Ok(ReleaseLock { version, archives });
            }
            Err(error) => tried.push(with_causes(&*error)),
        }
    }
    Err(EtcdReleaseError::Unreachable {
        version,
        tried: tried.join("; "),
    })
}

/// Returns the releases that follow `known` in its series. Mirrors have no index, so this tries one number after another.
///
/// # Errors
/// Fails if there are none, and not even `known` can be found.
pub fn list_newer(
    known: EtcdVersion,
    locations: &ReleaseMirrors,
    fetch: Fetch<'_>,
    scratch: &Path,
) -> Result<Vec<EtcdVersion>, EtcdReleaseError> {
    /// Upstream has skipped numbers, and a mirror may lack some.
    const MAX_GAP: u16 = 3;
    let mut found = Vec::new();
    let mut newest = known.patch;
    for patch in (known.patch..u16::MAX).skip(1) {
        if patch - newest > MAX_GAP {
            break;
        }
        let version = EtcdVersion { patch, ..known };
        if resolve(version, &[], locations, fetch, scratch).is_ok() {
            found.push(version);
            newest = patch;
        }
    }
    if found.is_empty() {
        resolve(known, &[], locations, fetch, scratch)?;
    }
    Ok(found)
}

/// Parses sha256sum output: 64 hex digits, two spaces (or a space and `*`), and a name.
fn parse_checksums(
    version: EtcdVersion,
    text: &str,
) -> Result<BTreeMap<String, Digest>, EtcdReleaseError> {
    let mut sums = BTreeMap::new();
    for (at, line) in text.lines().enumerate() {
        let sums_error = |why: String| EtcdReleaseError::Sums {
            version,
            why: format!("line {}: {why}", at + 1),
        };
        if line.trim().is_empty() {
            continue;
        }
        let (digest, name) = line
            .split_once("  ")
            .or_else(|| line.split_once(" *"))
            .ok_or_else(|| sums_error("expected a SHA-256, two spaces and a name".to_owned()))?;
        let digest: Digest = digest
            .parse()
            .map_err(|error| sums_error(format!("{error}")))?;
        if sums
            .insert(name.to_owned(), digest)
            .is_some_and(|old| old != digest)
        {
            return Err(sums_error(format!(
                "a second, different checksum for {name}"
            )));
        }
    }
    Ok(sums)
}

impl ReleaseLock {
    /// Returns the pinned archive for an architecture.
    pub fn archive(&self, arch: Arch) -> Result<PinnedArchive, EtcdReleaseError> {
        let version = self.version;
        let name = archive_name(version, arch)?;
        let sha256 = self
            .archives
            .get(&arch)
            .copied()
            .ok_or(EtcdReleaseError::Unpinned { version, arch })?;
        Ok(PinnedArchive { name, sha256 })
    }

    /// Verifies an archive and extracts the binaries. Documentation is skipped, and any other entry
    /// is rejected.
    pub fn unpack(&self, arch: Arch, bytes: &[u8]) -> Result<EtcdBinaries, EtcdReleaseError> {
        let PinnedArchive {
            name: archive,
            sha256: expected,
        } = self.archive(arch)?;
        let found = Digest::of(bytes);
        if found != expected {
            return Err(EtcdReleaseError::Digest {
                archive,
                expected,
                found,
            });
        }
        let programs = extract_binaries(&archive, bytes)?;
        let origin = BinaryOrigin::Release {
            version: self.version,
            archive,
            sha256: found,
        };
        Ok(EtcdBinaries::new(arch, programs, origin)?)
    }
}

/// Extracts the binaries from an archive with a single top-level directory named after it.
fn extract_binaries(
    archive: &str,
    bytes: &[u8],
) -> Result<BTreeMap<String, Bytes>, EtcdReleaseError> {
    let refuse = |why: String| EtcdReleaseError::Archive {
        archive: archive.to_owned(),
        why,
    };
    let broken = |error: io::Error| refuse(format!("cannot be unpacked: {error}"));
    let top = archive.trim_end_matches(".tar.gz");
    let mut tar = tar::Archive::new(flate2::read::GzDecoder::new(bytes));
    let mut programs = BTreeMap::new();
    for entry in tar.entries().map_err(broken)? {
        let entry = entry.map_err(broken)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let path = TreePath::new(&name).map_err(|error| refuse(error.to_string()))?;
        let kind = entry.header().entry_type();
        let mut below = path.components();
        if below.next() != Some(top) {
            return Err(refuse(format!("{name} is not in {top}/")));
        }
        let below: Vec<&str> = below.collect();
        if let (tar::EntryType::Regular, [file]) = (kind, &below[..])
            && PROGRAMS.contains(file)
        {
            let mut program = Vec::new();
            let mut limited = entry.take(MAX_BINARY_SIZE + 1);
            limited.read_to_end(&mut program).map_err(broken)?;
            if program.len() as u64 > MAX_BINARY_SIZE {
                return Err(refuse(format!(
                    "{name} is larger than {MAX_BINARY_SIZE} bytes"
                )));
            }
            if programs
                .insert((*file).to_owned(), program.into())
                .is_some()
            {
                return Err(refuse(format!("it contains {name} twice")));
            }
        }
    }
    Ok(programs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elf::tests::program;
    use proptest::prelude::*;
    use std::assert_matches;
    use tar::EntryType;

    const TOP: &str = "etcd-v3.6.16-linux-arm64";

    fn archive(extra: &[(&str, EntryType)]) -> Vec<u8> {
        let gz = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        let mut tar = tar::Builder::new(gz);
        let usual = [
            ("", EntryType::Directory),
            ("README.md", EntryType::Regular),
            ("Documentation", EntryType::Directory),
            ("Documentation/dev-guide/api.md", EntryType::Regular),
            ("etcd", EntryType::Regular),
            ("etcdctl", EntryType::Regular),
            ("etcdutl", EntryType::Regular),
        ]
        .map(|(name, kind)| (format!("{TOP}/{name}"), kind));
        let extra = extra.iter().map(|(name, kind)| ((*name).to_owned(), *kind));
        for (name, kind) in usual.into_iter().chain(extra) {
            let body = match kind {
                EntryType::Regular => program(Arch::Arm64, true),
                _ => Vec::new(),
            };
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(kind);
            header.set_mode(0o755);
            header.set_size(body.len() as u64);
            // Write the name directly, because the tar crate rejects some of the names below.
            header.as_gnu_mut().unwrap().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_cksum();
            tar.append(&header, &body[..]).unwrap();
        }
        tar.into_inner().unwrap().finish().unwrap()
    }

    fn lock(bytes: &[u8]) -> ReleaseLock {
        ReleaseLock {
            version: EtcdVersion::new(3, 6, 16),
            archives: [(Arch::Arm64, Digest::of(bytes))].into(),
        }
    }

    #[test]
    fn unpacks_only_the_binaries() {
        let bytes = archive(&[
            (&format!("{TOP}/LICENSE"), EntryType::Regular),
            (&format!("{TOP}/link"), EntryType::Symlink),
            (&format!("{TOP}/bin"), EntryType::Directory),
        ]);
        let binaries = lock(&bytes).unpack(Arch::Arm64, &bytes).unwrap();
        assert_eq!(binaries.iter().count(), 3);
        assert_matches!(binaries.origin(), BinaryOrigin::Release { .. });
    }

    #[test]
    fn rejects_unexpected_entries() {
        for (name, kind) in [
            (&*format!("{TOP}/../etcd"), EntryType::Regular),
            ("other/etcd", EntryType::Regular),
            (&format!("{TOP}/etcd"), EntryType::Regular),
        ] {
            let bytes = archive(&[(name, kind)]);
            let result = lock(&bytes).unpack(Arch::Arm64, &bytes).map(|_| ());
            assert_matches!(
                result,
                Err(EtcdReleaseError::Archive { .. }),
                "{name}: {result:?}"
            );
        }
    }

    #[test]
    fn accepts_only_the_pinned_archive_for_the_architecture() {
        let bytes = archive(&[]);
        let error = lock(b"")
            .unpack(Arch::Arm64, &bytes)
            .map(|_| ())
            .unwrap_err();
        assert_matches!(error, EtcdReleaseError::Digest { .. });
        let error = lock(&bytes)
            .unpack(Arch::Amd64, &bytes)
            .map(|_| ())
            .unwrap_err();
        assert_matches!(error, EtcdReleaseError::Unpinned { .. });
        let error = lock(&bytes)
            .unpack(Arch::Armhf, &bytes)
            .map(|_| ())
            .unwrap_err();
        assert_matches!(error, EtcdReleaseError::NoArchive(Arch::Armhf));
        assert!(error.to_string().contains("source = \"build\""));
    }

    #[test]
    fn falls_back_to_the_second_location() {
        let dir = tempfile::tempdir().unwrap();
        let digest = Digest::of(b"archive");
        let fetch = |url: &str, to: &Path| {
            if url != "https://storage.googleapis.com/etcd/v3.6.16/SHA256SUMS" {
                return Err("no route".into());
            }
            let text = format!("{digest}  {TOP}.tar.gz\n{digest}  other.zip\n");
            Ok(fs_err::write(to, text)?)
        };
        let version = EtcdVersion::new(3, 6, 16);
        let upstream = ReleaseMirrors::upstream();
        let get = |arches: &[Arch], locations: &ReleaseMirrors| {
            resolve(version, arches, locations, &fetch, dir.path())
        };
        let found = get(&[Arch::Arm64], &upstream).unwrap();
        assert_eq!(found.archives, [(Arch::Arm64, digest)].into());

        let error = get(&[Arch::Amd64], &upstream).unwrap_err();
        assert_matches!(error, EtcdReleaseError::Sums { .. });
        let error = get(&[Arch::Armhf], &upstream).unwrap_err();
        assert_matches!(error, EtcdReleaseError::NoArchive(_));
        let error = get(
            &[Arch::Arm64],
            &ReleaseMirrors::from_bases(["http://[::1]/"]),
        )
        .unwrap_err();
        let text = error.to_string();
        assert!(
            text.contains("no route") && text.contains("\"debian\""),
            "{text}"
        );
    }

    #[test]
    fn custom_locations_use_the_upstream_layout() {
        let urls = ReleaseMirrors::from_bases(["http://mirror/etcd/"])
            .urls(EtcdVersion::new(3, 6, 16), "x");
        assert_eq!(urls, ["http://mirror/etcd/v3.6.16/x"]);
    }

    proptest! {
        #[test]
        fn checksum_parser_never_panics(text in "([0-9a-f]{62,65}[ *]{1,3}[a-z./]{0,5}\n){0,3}.{0,20}") {
            let _ = parse_checksums(EtcdVersion::new(3, 6, 16), &text);
        }

        #[test]
        fn rejects_arbitrary_bytes(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            prop_assert!(lock(&bytes).unpack(Arch::Arm64, &bytes).is_err());
        }
    }
}
