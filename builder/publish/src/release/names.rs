//! The names of the files that every release has.

use imgbuild_attest::sign::KeyId;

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

/// Returns the name of a further builder's signature.
pub(crate) fn cosignature_name(key: KeyId) -> String {
    format!("{SUMS}.{key}.minisig")
}

pub(crate) fn is_cosignature(name: &str) -> bool {
    let key = (name.strip_prefix("SHA256SUMS.")).and_then(|rest| rest.strip_suffix(".minisig"));
    key.is_some_and(|key| key.len() == 16 && key.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Whether this is one of the files that the checksums cannot list.
pub(crate) fn is_sums_or_signature(name: &str) -> bool {
    [SUMS, SIGNATURE].contains(&name) || is_cosignature(name)
}

/// Returns the path of the recipe or the lock, by its extension.
pub(crate) fn input_path(recipe: &str, extension: &str) -> String {
    format!("recipe/{recipe}.{extension}")
}
