//! The input of a release.

use imgbuild_attest::manifest::Packing;
use imgbuild_attest::sign::SigningKey;
use imgbuild_engine::output::names::NameTemplate;
use imgbuild_engine::project::request::Request;
use imgbuild_pki::BootKeys;
use std::path::PathBuf;
use std::sync::Arc;

pub struct ReleaseRequest {
    pub build: Request,
    pub out: PathBuf,
    /// Whether nodes' own images are part of it, with their private keys.
    pub secrets: bool,
    /// The keys for `secure_boot = "own"`, where they are not to come from the cluster's secret.
    pub boot_keys: Option<Arc<BootKeys>>,
    pub packing: Packing,
    /// What images are called, instead of the usual.
    pub names: Option<NameTemplate>,
    /// The signing key, if any.
    pub key: Option<SigningKey>,
}
