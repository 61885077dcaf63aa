//! Checks the signatures in images against the certificate published in their release.

use super::files::ReleaseFiles;
use crate::release::BOOT_SIGNATURES;
use imgbuild_attest::Manifest;
use imgbuild_base::{AnyError, Failure};
use imgbuild_formats::source::Source;
use imgbuild_media::opened::OpenedDisk;
use imgbuild_media::signatures::DiskSignatures;
use imgbuild_pki::BootKeys;
use std::sync::Arc;

const DB: &str = "secure-boot/db.der";

/// Returns the problems found in a disk's signatures.
pub(super) fn check(disk: &impl Source, manifest: &Manifest) -> Result<Vec<String>, AnyError> {
    let published = manifest
        .secure_boot
        .iter()
        .find(|file| file.path.as_str() == DB);
    let found = DiskSignatures::of(&OpenedDisk::new(disk)?)?;
    if found.as_ref().and_then(DiskSignatures::signer_digest) != published.map(|file| file.sha256) {
        return Ok(vec![format!("its kernel is not signed by {DB}")]);
    }
    Ok(found
        .into_iter()
        .flat_map(|found| found.unverified)
        .map(|file| format!("{file} is not covered by a signature of {DB}"))
        .collect())
}

/// Loads the release's recorded signatures, which replace its keys in a rebuild.
pub(super) fn recorded_keys(
    files: &ReleaseFiles,
    manifest: &Manifest,
) -> Result<Arc<BootKeys>, AnyError> {
    let file = manifest
        .secure_boot
        .iter()
        .find(|file| file.path.as_str() == BOOT_SIGNATURES);
    let text = file
        .and_then(|file| files.read(&file.path))
        .unwrap_or_default();
    let keys = BootKeys::parse(&String::from_utf8_lossy(&text));
    keys.map(Arc::new)
        .map_err(|_| Failure::Verify.error(format!("{BOOT_SIGNATURES} is missing or damaged")))
}
