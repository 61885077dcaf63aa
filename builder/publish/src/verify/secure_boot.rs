//! Checks the signatures in images against the certificate published in their release.

use super::files::ReleaseFiles;
use crate::release::{BOOT_CERTIFICATE, BOOT_SIGNATURES};
use imgbuild_attest::Manifest;
use imgbuild_base::{AnyError, Failure};
use imgbuild_formats::source::Source;
use imgbuild_media::opened::OpenedDisk;
use imgbuild_media::signatures::DiskSignatures;
use imgbuild_pki::BootKeys;
use std::sync::Arc;

/// Returns the problems found in a disk's signatures.
pub(super) fn check(disk: &impl Source, manifest: &Manifest) -> Result<Vec<String>, AnyError> {
    let published = manifest.find(BOOT_CERTIFICATE);
    let found = DiskSignatures::of(&OpenedDisk::new(disk)?)?;
    if found.as_ref().and_then(DiskSignatures::signer_digest) != published.map(|file| file.sha256) {
        return Ok(vec![format!(
            "its kernel is not signed by {BOOT_CERTIFICATE}"
        )]);
    }
    Ok(found
        .into_iter()
        .flat_map(|found| found.unverified)
        .map(|file| format!("{file} is not covered by a signature of {BOOT_CERTIFICATE}"))
        .collect())
}

/// Loads the release's recorded signatures, which replace its keys in a rebuild.
pub(super) fn recorded_keys(
    files: &ReleaseFiles,
    manifest: &Manifest,
) -> Result<Arc<BootKeys>, AnyError> {
    let file = manifest.find(BOOT_SIGNATURES);
    parse_recorded_keys(
        &file
            .and_then(|file| files.read(&file.path))
            .unwrap_or_default(),
    )
}

/// The keys use a signature only after they have verified it.
pub(crate) fn parse_recorded_keys(text: &[u8]) -> Result<Arc<BootKeys>, AnyError> {
    let keys = BootKeys::parse(&String::from_utf8_lossy(text));
    keys.map(Arc::new)
        .map_err(|_| Failure::Verify.error(format!("{BOOT_SIGNATURES} is missing or damaged")))
}
