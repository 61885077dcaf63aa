//! The inputs for assembling a boot loader.

use super::error::GrubError;
use std::collections::BTreeMap;

/// The files in GRUB's `i386-pc` directory, keyed by name.
pub type GrubFiles<'a> = BTreeMap<&'a str, &'a [u8]>;

pub(super) fn require_file<'a>(files: &GrubFiles<'a>, name: &str) -> Result<&'a [u8], GrubError> {
    files
        .get(name)
        .copied()
        .ok_or_else(|| GrubError::Missing(name.to_owned()))
}

/// A loader's modules, commands and location on disk.
#[derive(Clone, Copy, Debug)]
pub struct LoaderFeatures<'a> {
    /// The names of the modules to embed. Their dependencies are included automatically.
    pub modules: &'a [&'a str],
    /// Commands to run, one per line.
    pub commands: &'a str,
    /// The value of `$prefix`. The part in parentheses also sets `$root`. For example, `(,gpt1)/`
    /// is the root directory of the boot disk's first partition.
    pub prefix: &'a str,
    /// The disk sector at which the core image starts.
    pub sector: u64,
}
