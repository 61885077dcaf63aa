//! One file of a generation that is being deployed.

use crate::node::FileRole;
use imgbuild_base::{Body, Digest};

#[derive(Clone, Debug)]
pub(super) struct GenerationFile {
    pub(super) role: FileRole,
    pub(super) digest: Digest,
    /// Path on the boot partition.
    pub(super) path: String,
    /// The content, if the node does not have this file yet.
    pub(super) missing: Option<Body>,
}

#[cfg(test)]
impl GenerationFile {
    pub(super) fn for_tests(role: FileRole, digest: Digest) -> Self {
        Self {
            role,
            digest,
            path: role.name().to_owned(),
            missing: None,
        }
    }
}
