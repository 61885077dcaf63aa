//! Parameters for creating a release.

use imgbuild_attest::manifest::Packing;
use imgbuild_attest::{Layout, PublicKey, SigningKey};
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
    pub layout: Layout,
    pub signer: Option<Signer>,
}

/// The first signer of a release, whose key some of its files name.
#[derive(Clone)]
pub enum Signer {
    Own(Arc<SigningKey>),
    /// Somebody who has already published this release, with the provenance that they signed.
    Other {
        key: Box<PublicKey>,
        provenance: Vec<u8>,
    },
}

impl Signer {
    pub fn public_key(&self) -> PublicKey {
        match self {
            Self::Own(key) => key.public(),
            Self::Other { key, .. } => PublicKey::clone(key),
        }
    }
}
