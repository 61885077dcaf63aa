//! What to check.

use imgbuild_attest::PublicKey;
use imgbuild_base::Events;
use imgbuild_engine::resources::ResourceOptions;

/// What to check, and against what.
pub struct VerifyRequest<'a> {
    pub place: &'a str,
    pub key: Option<PublicKey>,
    /// Whether to build it again.
    pub rebuild: bool,
    /// Store and mirrors, to build with.
    pub resources: &'a ResourceOptions,
    pub events: Events,
}
