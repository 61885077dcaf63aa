//! JSON output of `build`.

use schemars::JsonSchema;
use serde::Serialize;
use std::net::IpAddr;
use std::path::PathBuf;

/// A finished build.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Build {
    /// The recipe's name.
    pub(crate) recipe: String,
    /// The output directory.
    pub(crate) out: PathBuf,
    /// The directory with the credentials for the cluster: CA certificate, client certificate and key.
    pub(crate) admin: PathBuf,
    /// The file with the cluster's secret.
    pub(crate) secret: PathBuf,
    /// Whether this build created the secret.
    pub(crate) secret_is_new: bool,
    /// The requested files: by format, in the order of the recipe's nodes.
    pub(crate) images: Vec<Image>,
    /// Step counts.
    pub(crate) steps: StepCount,
    /// Duration in seconds.
    pub(crate) seconds: f64,
    /// Number of members; 0 without etcd.
    pub(crate) members: usize,
    /// How many members may fail while the cluster keeps working.
    pub(crate) tolerates: usize,
    /// When the first certificate expires, in seconds since 1970.
    pub(crate) certificates_until: u64,
    /// Whether a second build was bit-for-bit identical (`--check`).
    pub(crate) checked: bool,
    /// The page that shows how long each step took; null without `--timings`.
    pub(crate) timings: Option<PathBuf>,
}

/// An output file of a build.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Image {
    /// The node that it belongs to; null for a file that all nodes share.
    pub(crate) node: Option<String>,
    /// The node's address; null for a file that all nodes share.
    #[schemars(with = "Option<String>")]
    pub(crate) address: Option<IpAddr>,
    /// Its format, as named by `--format`.
    pub(crate) format: &'static str,
    /// The file.
    pub(crate) path: PathBuf,
    /// Its SHA-256, in hexadecimal.
    pub(crate) sha256: String,
    /// Its size in bytes.
    pub(crate) size: u64,
    /// Allocated size in bytes, without the holes of the sparse file.
    pub(crate) content: u64,
    /// Its block map for bmaptool; null if it has none.
    pub(crate) block_map: Option<PathBuf>,
    /// Whether the file already existed with this content.
    pub(crate) unchanged: bool,
}

/// Step counts of a build.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct StepCount {
    /// Steps that ran, including downloads.
    pub(crate) done: usize,
    /// Steps whose results were in the store.
    pub(crate) cached: usize,
}
