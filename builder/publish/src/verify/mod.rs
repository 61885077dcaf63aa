//! The top-level steps of verifying a release.
//!
//! Each step relies only on what earlier steps have authenticated. First the signature of the
//! checksums is verified, then the checksums of the files ([`files`]). Next, the manifest,
//! provenance and SBOM are checked against the files, the lock and each other ([`documents`]), and
//! each image against the manifest ([`images`]). Optionally, everything is compared with a local
//! rebuild from the recipe and lock ([`rebuild`]). All problems are collected rather than stopping
//! at the first. However, images take nearly all of the time, so they are opened only if every file
//! matches its checksum.

mod checksums;
mod documents;
mod error;
mod files;
mod images;
mod location;
mod problems;
mod rebuild;
mod request;
mod secure_boot;

pub(crate) use checksums::{SignedChecksums, create_fetcher, fetch_checksums};
pub use error::VerifyError;
pub(crate) use files::sort_failures;
pub(crate) use location::ReleaseLocation;
pub use request::VerifyRequest;
pub(crate) use secure_boot::parse_recorded_keys;

use crate::release::MANIFEST;
use imgbuild_engine::output::DESCRIPTION;
use problems::ProblemList;
use std::path::Path;

/// A release that passed verification.
#[derive(Debug)]
pub struct VerifiedRelease {
    pub name: String,
    pub files: usize,
    /// Number of files that are images.
    pub images: usize,
    /// The IDs of the keys whose signatures were checked.
    pub signed_by: Vec<String>,
    /// Whether a rebuild reproduced the files.
    pub rebuilt: bool,
    /// Number of results that the rebuild took from the store.
    pub reused: usize,
}

pub fn verify(request: &VerifyRequest<'_>) -> Result<VerifiedRelease, VerifyError> {
    let fetcher = create_fetcher(request.resources, &request.events)?;
    imgbuild_engine::resources::apply_netrc(&fetcher, &[request.place], &request.events);
    let place = ReleaseLocation::parse(request.place)?;
    let has = |directory: &Path, name| directory.join(name).exists();
    if let Some(directory) = place.directory()
        && has(directory, DESCRIPTION)
        && !has(directory, MANIFEST)
    {
        return Err(VerifyError::Build(directory.to_owned()));
    }
    let SignedChecksums { sums, first_signer } =
        fetch_checksums(&place, &fetcher, &request.keys, &request.events)?;
    let mut problems = ProblemList::default();
    let files = files::verify_all(&place, sums, &fetcher, &request.events, &mut problems)?;
    if files.lacks_subdirectories() {
        let place = request.place.to_owned();
        return Err(VerifyError::NoSubdirectories { place });
    }
    let genuine = problems.is_empty();
    let manifest = documents::check(&files, first_signer.as_ref(), &mut problems);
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
        signed_by: Vec::from_iter(request.keys.iter().map(|key| key.id().to_string())),
        rebuilt: request.rebuild,
        reused,
    })
}
