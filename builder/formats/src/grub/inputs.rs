//! What a loader is put together from.

use super::error::GrubError;
use std::collections::BTreeMap;

/// Files of GRUB's folder `i386-pc`, by name.
pub type GrubFiles<'a> = BTreeMap<&'a str, &'a [u8]>;

pub(super) fn file<'a>(files: &GrubFiles<'a>, name: &str) -> Result<&'a [u8], GrubError> {
    let found = files.get(name).copied();
    found.ok_or_else(|| GrubError::Missing(name.to_owned()))
}

/// Modules, commands and position of a loader.
#[derive(Clone, Copy, Debug)]
pub struct LoaderFeatures<'a> {
    /// Modules by name; what they depend on comes with them.
    pub modules: &'a [&'a str],
    /// Commands to run, one a line.
    pub commands: &'a str,
    /// What `$prefix` is and, before its `)`, `$root`; `(,gpt1)/` is the root directory of the
    /// first partition of the disk that was booted.
    pub prefix: &'a str,
    /// The sector from which the core lies on the disk.
    pub sector: u64,
}
