//! JSON output of the release commands.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// A newly created release.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Release {
    /// Its name.
    pub(crate) name: String,
    /// Its directory.
    pub(crate) path: PathBuf,
    /// All files except the checksums and their signature.
    pub(crate) files: Vec<File>,
    /// The public key for verification, in minisign's format; null if the release is not signed.
    pub(crate) key: Option<String>,
}

/// A second builder's signature of a release.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Cosignature {
    /// The file to publish next to the release's SHA256SUMS.
    pub(crate) path: PathBuf,
    /// Number of files that were reproduced.
    pub(crate) files: usize,
    /// The public key for verification, in minisign's format.
    pub(crate) key: String,
}

/// A file in a release.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct File {
    /// Its path in the release.
    pub(crate) path: String,
    /// Its size in bytes.
    pub(crate) size: u64,
    /// Its SHA-256.
    pub(crate) sha256: String,
}

/// A release that passed verification.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct VerifiedReleaseReport {
    /// Its name.
    pub(crate) name: String,
    /// Number of files.
    pub(crate) files: usize,
    /// Number of those files that are images.
    pub(crate) images: usize,
    /// The ID of the first given key; null if there is none.
    pub(crate) signed_by: Option<String>,
    /// The IDs of all given keys. Each has signed the release.
    pub(crate) keys: Vec<String>,
    /// Whether a rebuild produced the same files.
    pub(crate) rebuilt: bool,
    /// Number of results that the rebuild took from the store, and so did not check.
    pub(crate) reused: usize,
}

/// A comparison of upstream's etcd release with a rebuild that follows upstream's build process.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Reproduce {
    /// etcd's version.
    pub(crate) version: String,
    /// The file name of upstream's archive.
    pub(crate) archive: String,
    /// The archive's SHA-256 from upstream's SHA256SUMS.
    pub(crate) sha256: String,
    /// The Go version of both builds.
    pub(crate) go: String,
    /// The commit recorded in upstream's binaries; null if there is none.
    pub(crate) commit: Option<String>,
    /// The flags of `go build`.
    pub(crate) flags: Vec<String>,
    /// Whether all binaries are bit-for-bit identical.
    pub(crate) identical: bool,
    /// Known deviations from upstream's build.
    pub(crate) limits: Vec<String>,
    /// The compared binaries.
    pub(crate) programs: Vec<Program>,
}

/// A comparison of an upstream binary with its local rebuild.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Program {
    /// Its name.
    pub(crate) name: String,
    /// Whether both are bit-for-bit identical.
    pub(crate) identical: bool,
    /// The SHA-256 of upstream's binary.
    pub(crate) upstream_sha256: String,
    /// The SHA-256 of the rebuilt binary.
    pub(crate) sha256: String,
    /// Offset of the first byte that differs; null if none does.
    pub(crate) offset: Option<u64>,
    /// The section of upstream's binary that contains this byte; null if none does.
    pub(crate) section: Option<String>,
    /// Every section that differs.
    pub(crate) sections: Vec<String>,
    /// Differences between the two builds, as recorded in the binaries.
    pub(crate) differences: Vec<BuiltOtherwise>,
}

/// A difference in how two binaries were built.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct BuiltOtherwise {
    /// The item that differs: `Go`, `main module`, `module PATH`, or the name of a flag or
    /// variable.
    pub(crate) what: String,
    /// The value in upstream's binary; null if absent.
    pub(crate) upstream: Option<String>,
    /// The value in the rebuild; null if absent.
    pub(crate) here: Option<String>,
}
