//! The input to verification.

use imgbuild_attest::PublicKey;
use imgbuild_base::Events;
use imgbuild_engine::resources::ResourceOptions;

/// Parameters for verifying a release.
pub struct VerifyRequest<'a> {
    pub place: &'a str,
    /// Each of these must have signed the release.
    pub keys: Vec<PublicKey>,
    /// Whether to rebuild the release and compare the result.
    pub rebuild: bool,
    /// Store and mirrors to use for the rebuild.
    pub resources: &'a ResourceOptions,
    pub events: Events,
}
