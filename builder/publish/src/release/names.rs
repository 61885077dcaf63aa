//! The names of the files that every release has.

use imgbuild_attest::{ReleasePath, ReleasePathError};

/// Checksums of all files except this one and its signature.
pub(crate) const SUMS: &str = "SHA256SUMS";
pub(crate) const SIGNATURE: &str = "SHA256SUMS.minisig";
/// Description of the images' contents.
pub(crate) const MANIFEST: &str = "manifest.json";
/// Record of how the release was built.
pub(crate) const PROVENANCE: &str = "provenance.intoto.jsonl";
/// The release's landing page.
pub(crate) const PAGE: &str = "index.html";
/// Release notes for reading without a browser.
pub(crate) const NOTES: &str = "RELEASE.md";

/// Parses a path within a release.
pub(super) fn release_path(text: &str) -> Result<ReleasePath, ReleasePathError> {
    text.parse()
}
