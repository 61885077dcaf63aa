//! The top-level steps of verifying a release.
//!
//! Each step relies only on what earlier steps have authenticated. First the signature of the
//! checksums is verified, then the checksums of the files ([`files`]). Next, the manifest,
//! provenance and SBOM are checked against the files, the lock and each other ([`documents`]), and
//! each image against the manifest ([`images`]). Optionally, everything is compared with a local
//! rebuild from the recipe and lock ([`rebuild`]). All problems are collected rather than stopping
//! at the first. However, images take nearly all of the time, so they are opened only if every file
//! matches its checksum.

mod documents;
mod error;
mod files;
mod images;
mod location;
mod problems;
mod rebuild;
mod request;
mod secure_boot;

pub use error::VerifyError;
pub(crate) use files::sort_failures;
pub(crate) use location::ReleaseLocation;
pub use request::VerifyRequest;

use crate::release::{MANIFEST, SIGNATURE, SUMS};
use imgbuild_attest::{PublicKey, Sums};
use imgbuild_base::Events;
use imgbuild_engine::output::DESCRIPTION;
use imgbuild_fetch::{FetchOptions, Fetcher};
use problems::ProblemList;
use std::path::Path;

/// Size limit for the checksum file, which has about a hundred bytes per file.
const LARGEST_SUMS: u64 = 4 << 20;
/// Size limit for the signature file, which holds two comments and about 75 bytes in base64.
const LARGEST_SIGNATURE: u64 = 16 << 10;

/// A release that passed verification.
#[derive(Debug)]
pub struct VerifiedRelease {
    pub name: String,
    pub files: usize,
    /// Number of files that are images.
    pub images: usize,
    /// ID of the signing key, if the signature was checked.
    pub signed_by: Option<String>,
    /// Whether a rebuild reproduced the files.
    pub rebuilt: bool,
    /// Number of results that the rebuild took from the store.
    pub reused: usize,
}

pub fn verify(request: &VerifyRequest<'_>) -> Result<VerifiedRelease, VerifyError> {
    let options = FetchOptions {
        offline: request.resources.offline,
        ..FetchOptions::default()
    };
    let fetcher = Fetcher::new(options, &request.events).map_err(VerifyError::Downloads)?;
    imgbuild_engine::resources::apply_netrc(&fetcher, &[request.place], &request.events);
    let place = ReleaseLocation::parse(request.place)?;
    let has = |directory: &Path, name| directory.join(name).exists();
    if let Some(directory) = place.directory()
        && has(directory, DESCRIPTION)
        && !has(directory, MANIFEST)
    {
        return Err(VerifyError::Build(directory.to_owned()));
    }
    let sums = fetch_checksums(&place, &fetcher, request.key.as_ref(), &request.events)?;
    let mut problems = ProblemList::default();
    let files = files::verify_all(&place, sums, &fetcher, &request.events, &mut problems)?;
    let genuine = problems.is_empty();
    let manifest = documents::check(&files, request.key.as_ref(), &mut problems);
    if let (true, Some(manifest)) = (genuine, &manifest) {
        images::check(&files, manifest, &request.events, &mut problems)?;
    }
    problems.into_result(request.place)?;
    let Some(manifest) = manifest else {
        return Err(VerifyError::NoManifest);
    };
    let mut reused = 0;
    if request.rebuild {
        let mut differences = ProblemList::default();
        reused = rebuild::check(request, &files, &manifest, &mut differences)?;
        differences.into_rebuild_result(request.place, &manifest.builder.version)?;
    }
    Ok(VerifiedRelease {
        files: files.len(),
        images: manifest.images.len(),
        name: manifest.name,
        signed_by: request.key.as_ref().map(|key| key.id().to_string()),
        rebuilt: request.rebuild,
        reused,
    })
}

/// Fetches a release's checksums and, if a key is given, verifies their signature.
pub(crate) fn fetch_checksums(
    place: &ReleaseLocation,
    fetcher: &Fetcher,
    key: Option<&PublicKey>,
    events: &Events,
) -> Result<Sums, VerifyError> {
    let at = |name: &str| place.join(name);
    let (text, _) = fetcher
        .get_unpinned(SUMS, &[at(SUMS)?], LARGEST_SUMS)
        .map_err(VerifyError::FetchSums)?;
    let signature = match key {
        None => None,
        Some(key) => {
            let places = [at(SIGNATURE)?];
            let fetched = fetcher.get_unpinned(SIGNATURE, &places, LARGEST_SIGNATURE);
            let (signature, _) = fetched.map_err(|source| {
                if !source.is_missing_at_first_location() {
                    return VerifyError::Downloads(source);
                }
                let key = key.id().to_string();
                VerifyError::NoSignature { key, source }
            })?;
            Some((key, signature))
        }
    };
    text.verify(|text| {
        if let Some((key, signature)) = signature {
            signature.verify(|signature| {
                let signature = String::from_utf8_lossy(&signature);
                key.check(&text, &signature)?;
                if let Some(line) = key.foreign_first_line(&signature) {
                    events.warn(format!(
                        "the untrusted comment of {SIGNATURE} was not written by imgbuild: {line:?}"
                    ));
                }
                Ok::<_, VerifyError>(())
            })?;
        }
        Ok(String::from_utf8_lossy(&text).parse()?)
    })
}
