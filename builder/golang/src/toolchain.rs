//! The Go compiler as a [`bundle`](crate::bundle): the subset of a release that is needed to
//! compile Go code, normalized across Go's two distribution channels.
//!
//! Go publishes each release as an archive (`go1.26.10.linux-amd64.tar.gz`) and, from the same
//! build, as a version of the `golang.org/toolchain` module, which Go 1.21 and later can download
//! and verify against the checksum database. The two differ only because of module restrictions:
//! the module has no executable bits, renames nested `go.mod` files to `_go.mod`, and omits `api`,
//! `doc`, `misc` and `test`. The bundle contains `VERSION`, `go.env`, `bin/go`, `pkg/include`,
//! `pkg/tool` and `src` (without `src/cmd`, tests and test data), and derives executable bits from
//! the paths. Both sources therefore yield byte-identical bundles.

use crate::bundle::write_atomically;
use crate::dirhash::H1;
use crate::host::{DownloadedModule, HostGo};
use crate::lock::{GoVersion, HostPlatform, ToolchainLock};
use crate::{Fetch, bundle, module_zip};
use imgbuild_base::{AnyError, Bounded, ByteSize, Digest, Failure, with_causes};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, Read};
use std::path::Path;

/// The documented download URL for Go archives. It redirects to [`FILE_SERVER`], but only for
/// archives: for `ARCHIVE.sha256` it returns a web page with status 200 (golang/go issue 41894).
const DOWNLOAD_SITE: &str = "https://go.dev/dl";

/// The server that hosts the archives and their checksums.
const FILE_SERVER: &str = "https://dl.google.com/go";

/// Sources to obtain a toolchain from.
#[derive(Clone, Copy)]
pub struct ToolchainSources<'a> {
    /// The host's `go`, tried first.
    pub go: Option<&'a HostGo>,
    pub fetch: Fetch<'a>,
}

/// Writes the pinned toolchain bundle for `host` to `out`. `scratch` is an existing empty directory
/// for up to 400 MiB of temporary files. The caller removes it.
///
/// # Errors
/// Fails without creating `out` if the toolchain is unavailable or does not match the lock.
pub fn acquire(
    lock: &ToolchainLock,
    host: HostPlatform,
    sources: ToolchainSources<'_>,
    scratch: &Path,
    out: &Path,
) -> Result<(), AnyError> {
    let pinned = pinned_digest(lock, host)?;
    let files = download_toolchain(lock.version, host, sources, scratch, false)?;
    write_bundle(&files, out, Some(pinned)).map(|_| ())
}

/// Writes the bundle of a toolchain that is not pinned yet, and returns the digest to pin. The
/// download is verified against Go's checksum database if `go` is available, and otherwise against
/// the `.sha256` next to the archive.
pub fn discover(
    version: GoVersion,
    host: HostPlatform,
    sources: ToolchainSources<'_>,
    scratch: &Path,
    out: &Path,
) -> Result<Digest, AnyError> {
    let files = download_toolchain(version, host, sources, scratch, true)?;
    write_bundle(&files, out, None)
}

/// Returns the digest of the bundle for `host`.
pub(crate) fn pinned_digest(lock: &ToolchainLock, host: HostPlatform) -> Result<Digest, AnyError> {
    let digest = lock.bundles.get(&host).copied();
    digest.ok_or_else(|| unpinned_host_error(host))
}

fn unpinned_host_error(host: HostPlatform) -> AnyError {
    Failure::Fetch.error(format!(
        "the lock pins no Go toolchain for {host}: lock again, or use etcd's source = \"release\""
    ))
}

/// Returns the error for an invalid Go release. It is not one of fetching, after which callers would
/// keep the download.
fn invalid_release_error(why: impl Display) -> AnyError {
    Failure::Other.error(format!("reading the Go release: {why}"))
}

type ToolchainFiles = BTreeMap<String, Vec<u8>>;

fn download_toolchain(
    version: GoVersion,
    host: HostPlatform,
    sources: ToolchainSources<'_>,
    scratch: &Path,
    unpinned: bool,
) -> Result<ToolchainFiles, AnyError> {
    let module = match sources.go {
        Some(go) => {
            let module = format!("golang.org/toolchain@{}", version.module_version(host));
            let home = scratch.join("go");
            fs_err::create_dir_all(&home)?;
            match go.download(&home, std::slice::from_ref(&module)) {
                Ok(downloaded) => return from_module(&module, downloaded.first()),
                Err(error) => error.to_string(),
            }
        }
        None => "no go command on this host".to_owned(),
    };
    let name = format!("go{version}.{host}.tar.gz");
    let path = scratch.join(&name);
    let mut failures = Vec::new();
    for base in [DOWNLOAD_SITE, FILE_SERVER] {
        let url = format!("{base}/{name}");
        match (sources.fetch)(&url, &path) {
            Ok(()) => {
                if unpinned {
                    check_published(&name, &path, sources.fetch)?;
                }
                return from_archive(fs_err::File::open(&path)?);
            }
            Err(error) => failures.push(with_causes(&*error)),
        }
    }
    let error = Failure::Fetch.error(format!(
        "cannot download Go {version} for {host}: {module}; {}",
        failures.join("; ")
    ));
    Err(error.hint(format!(
        "make {FILE_SERVER} reachable, or install a go command with a reachable GOPROXY and without \
         GOSUMDB=off (go refuses to download a toolchain without its checksum database)"
    )))
}

fn from_module(
    module: &str,
    downloaded: Option<&DownloadedModule>,
) -> Result<ToolchainFiles, AnyError> {
    let Some(downloaded) = downloaded else {
        return Err(invalid_release_error(format!(
            "go did not download {module}"
        )));
    };
    let open = || fs_err::File::open(&downloaded.zip);
    let found = H1::of_zip(io::BufReader::new(open()?))?;
    if found.to_string() != downloaded.sum {
        return Err(Failure::Other.error(format!(
            "the toolchain's module has hash {found}, but go reports {}",
            downloaded.sum
        )));
    }
    from_zip(open()?, &format!("{module}/"))
}

fn from_zip(file: impl Read + io::Seek, prefix: &str) -> Result<ToolchainFiles, AnyError> {
    module_zip::extract_files(file, prefix, name_in_bundle)
}

/// Maximum unpacked size of a Go archive, which is unpacked before its hash is known. Go 1.26 takes
/// 230 MB.
const MAX_UNPACKED_SIZE: ByteSize = ByteSize::mib(512);

/// Reads a release archive (`goX.tar.gz`).
fn from_archive(file: impl Read) -> Result<ToolchainFiles, AnyError> {
    let unpacked = flate2::read::GzDecoder::new(io::BufReader::new(file));
    let unpacked = Bounded::new(unpacked, MAX_UNPACKED_SIZE, "Go's archive, unpacked,");
    let mut archive = tar::Archive::new(unpacked);
    let mut files = ToolchainFiles::new();
    for entry in archive.entries().map_err(invalid_release_error)? {
        let mut entry = entry.map_err(invalid_release_error)?;
        let path = entry.path_bytes().into_owned();
        let name = std::str::from_utf8(&path).ok();
        let name = name
            .and_then(|name| name.strip_prefix("go/"))
            .and_then(name_in_bundle);
        let regular = entry.header().entry_type() == tar::EntryType::Regular;
        if let (Some(name), true) = (name, regular) {
            let mut bytes = Vec::new();
            entry
                .read_to_end(&mut bytes)
                .map_err(invalid_release_error)?;
            files.insert(name, bytes);
        }
    }
    Ok(files)
}

/// Checks the downloaded archive `name` against the checksum that Go publishes for it.
fn check_published(name: &str, path: &Path, fetch: Fetch<'_>) -> Result<(), AnyError> {
    let url = format!("{FILE_SERVER}/{name}.sha256");
    let checksum = path.with_extension("sha256");
    fetch(&url, &checksum)
        .map_err(|error| invalid_release_error(with_causes(&*error)).as_failure(Failure::Fetch))?;
    let text = fs_err::read(&checksum)?;
    let Ok(expected) = String::from_utf8_lossy(&text).trim().parse::<Digest>() else {
        let error = Failure::Other.error(format!("{url} did not return a SHA-256 checksum"));
        return Err(error.hint("check whether a proxy or a login page intercepts the request"));
    };
    let mut hasher = imgbuild_base::Hasher::new();
    io::copy(&mut fs_err::File::open(path)?, &mut hasher)?;
    let found = hasher.finish();
    if found == expected {
        Ok(())
    } else {
        Err(Failure::Other.error(format!(
            "{name} has SHA-256 {found}, but {url} has {expected}"
        )))
    }
}

/// Maps a release file to its name in the bundle, or to `None` if it is omitted.
fn name_in_bundle(name: &str) -> Option<String> {
    let (dir, file) = name.rsplit_once('/').unwrap_or(("", name));
    let test = file.ends_with("_test.go") || name.split('/').any(|part| part == "testdata");
    let wanted = matches!(name, "VERSION" | "go.env" | "bin/go")
        || ["pkg/include/", "pkg/tool/"]
            .iter()
            .any(|dir| name.starts_with(dir))
        || (name.starts_with("src/") && !name.starts_with("src/cmd/"));
    if test || !wanted || file.is_empty() {
        return None;
    }
    Some(match file {
        "_go.mod" => format!("{dir}/go.mod"),
        _ => name.to_owned(),
    })
}

fn write_bundle(
    files: &ToolchainFiles,
    out: &Path,
    pinned: Option<Digest>,
) -> Result<Digest, AnyError> {
    if !files.contains_key("bin/go") {
        return Err(invalid_release_error("it has no bin/go"));
    }
    let executable = |name: &str| name.starts_with("bin/") || name.starts_with("pkg/tool/");
    write_atomically(out, pinned, |writer| {
        files
            .iter()
            .try_for_each(|(name, bytes)| writer.add(name, executable(name), bytes))
    })
}

/// Unpacks a toolchain bundle into an existing directory, verifying it while reading.
pub fn unpack(
    lock: &ToolchainLock,
    host: HostPlatform,
    bundle: &Path,
    into: &Path,
) -> Result<(), AnyError> {
    let pinned = pinned_digest(lock, host)?;
    bundle::unpack(bundle, pinned, into)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dirhash::tests::zip_of;
    use std::io::Cursor;

    const FILES: [(&str, &[u8]); 5] = [
        ("VERSION", b"go1.2.3"),
        ("bin/go", b"program"),
        ("pkg/tool/linux_amd64/compile", b"compiler"),
        ("src/go.mod", b"module std"),
        ("src/fmt/print.go", b"package fmt"),
    ];
    const LEFT_OUT: [&str; 5] = [
        "test/a.go",
        "src/fmt/fmt_test.go",
        "src/x/testdata/y.go",
        "src/cmd/go/main.go",
        "bin/gofmt",
    ];

    fn archive() -> Vec<u8> {
        let mut tar = tar::Builder::new(flate2::write::GzEncoder::new(
            Vec::new(),
            flate2::Compression::fast(),
        ));
        let extra = LEFT_OUT.map(|name| (name, b"x".as_slice()));
        for (name, bytes) in extra.into_iter().chain(FILES) {
            let mut header = tar::Header::new_gnu();
            header.set_mode(0o755);
            header.set_mtime(1);
            header.set_size(bytes.len() as u64);
            tar.append_data(&mut header, format!("go/{name}"), bytes)
                .unwrap();
        }
        tar.into_inner().unwrap().finish().unwrap()
    }

    #[test]
    fn module_and_archive_yield_the_same_bundle() {
        let prefix = "golang.org/toolchain@v0.0.1-go1.2.3.linux-amd64/";
        let names: Vec<(String, &[u8])> = FILES
            .iter()
            .map(|(name, bytes)| {
                (
                    format!("{prefix}{}", name.replace("go.mod", "_go.mod")),
                    *bytes,
                )
            })
            .collect();
        let entries: Vec<(&str, &[u8])> = names.iter().map(|(n, b)| (n.as_str(), *b)).collect();
        let one = from_zip(Cursor::new(zip_of(&entries)), prefix).unwrap();
        let two = from_archive(Cursor::new(archive())).unwrap();
        assert_eq!(one, two);
        assert_eq!(one.len(), FILES.len());
        let dir = tempfile::tempdir().unwrap();
        let digest = write_bundle(&one, &dir.path().join("one"), None).unwrap();
        write_bundle(&two, &dir.path().join("two"), Some(digest)).unwrap();
    }

    #[test]
    fn fetches_and_verifies_the_archive_without_host_go() {
        let dir = tempfile::tempdir().unwrap();
        let fetch = |url: &str, to: &Path| {
            match url.strip_prefix("https://dl.google.com/go/") {
                Some("go1.2.3.linux-arm64.tar.gz") => fs_err::write(to, archive())?,
                Some("go1.2.3.linux-arm64.tar.gz.sha256") => {
                    fs_err::write(to, Digest::of(&archive()).to_string())?;
                }
                _ => return Err("no such host".into()),
            }
            Ok(())
        };
        let sources = ToolchainSources {
            go: None,
            fetch: &fetch,
        };
        let (version, host) = (GoVersion::new(1, 2, 3), HostPlatform::LinuxArm64);
        let out = dir.path().join("out");
        let found = discover(version, host, sources, dir.path(), &out).unwrap();
        let lock = |digest| ToolchainLock {
            version,
            bundles: [(host, digest)].into(),
        };
        acquire(&lock(found), host, sources, dir.path(), &out).unwrap();

        let wrong = lock(Digest::of(b"other"));
        let error = acquire(&wrong, host, sources, dir.path(), &dir.path().join("no")).unwrap_err();
        assert!(error.to_string().contains("SHA-256"), "{error}");
        assert!(!dir.path().join("no").exists());

        let other = HostPlatform::LinuxAmd64;
        let error = acquire(&lock(found), other, sources, dir.path(), &out).unwrap_err();
        assert!(error.to_string().contains("pins no Go"), "{error}");
        let error = discover(version, other, sources, dir.path(), &out).unwrap_err();
        assert!(error.to_string().contains("no such host"), "{error}");
    }

    /// Runs [`discover`] against a mock in which `dl.google.com` returns `checksum`. Like the real
    /// site, the mock `go.dev` serves archives but returns a web page for the checksum
    /// (golang/website, `internal/dl/server.go`, `getHandler`).
    fn discover_with(checksum: &str) -> Result<Digest, AnyError> {
        let dir = tempfile::tempdir().unwrap();
        let fetch = |url: &str, to: &Path| {
            let body = if url.ends_with(".tar.gz") {
                archive()
            } else if url.starts_with("https://go.dev/") {
                PAGE.into()
            } else {
                checksum.into()
            };
            Ok(fs_err::write(to, body)?)
        };
        let sources = ToolchainSources {
            go: None,
            fetch: &fetch,
        };
        let (version, host) = (GoVersion::new(1, 2, 3), HostPlatform::LinuxArm64);
        discover(version, host, sources, dir.path(), &dir.path().join("out"))
    }

    const PAGE: &str = "<!DOCTYPE html>\n<html></html>\n";

    #[test]
    fn fetches_checksum_from_file_server() {
        discover_with(&Digest::of(&archive()).to_string()).unwrap();
    }

    #[test]
    fn rejects_a_wrong_published_checksum() {
        let error = discover_with(&Digest::of(b"other").to_string()).unwrap_err();
        assert!(error.to_string().contains(".sha256 has"), "{error}");
        assert_eq!(
            discover_with(PAGE).unwrap_err().to_string(),
            "https://dl.google.com/go/go1.2.3.linux-arm64.tar.gz.sha256 did not return a SHA-256 checksum"
        );
    }
}
