//! Parameters for creating a release.

use imgbuild_attest::manifest::Packing;
use imgbuild_attest::sign::SigningKey;
use imgbuild_engine::output::names::NameTemplate;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::BootKeys;
use imgbuild_recipe::resolved::ImageFormat;
use std::path::PathBuf;
use std::sync::Arc;

pub struct ReleaseRequest {
    pub build: BuildRequest,
    pub out: PathBuf,
    /// Whether to include per-node images, which contain private keys.
    pub secrets: bool,
    /// Keys for `secure_boot = "own"`, to use instead of those from the cluster's secret.
    pub boot_keys: Option<Arc<BootKeys>>,
    pub packing: Packing,
    /// The formats of the templates. Those that are not a single disk are skipped.
    pub formats: Vec<ImageFormat>,
    /// Template that overrides the default image names.
    pub names: Option<NameTemplate>,
    /// The signing key, if any.
    pub key: Option<SigningKey>,
}
