//! Adds a second builder's signature to a release that its own checkout reproduces.
//!
//! Nothing of the first builder's work is used but signatures, and each of those only after it has been verified
//! against what was built here.

use crate::release::{self, BOOT_SIGNATURES, PROVENANCE, ReleaseRequest, SUMS, Signer};
use crate::signed_release::SignedRelease;
use crate::verify::parse_recorded_keys;
use imgbuild_attest::{PublicKey, SigningKey, Sums};
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::output::{FileVisibility, private_temp_dir, replace_file};
use imgbuild_recipe::Recipe;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The release to sign, and the keys.
pub struct Countersigning<'a> {
    pub place: &'a str,
    pub first_signer: Option<PublicKey>,
    pub key: &'a SigningKey,
    /// The directory for the signature. It defaults to the release, or for a URL to the working directory.
    pub out: Option<&'a Path>,
}

#[derive(Debug)]
pub struct Cosignature {
    pub path: PathBuf,
    /// The number of files that were reproduced.
    pub files: usize,
}

/// Builds `request`, whose output directory and signer are ignored, and signs the release if it is the same.
pub fn countersign(
    mut request: ReleaseRequest,
    signing: &Countersigning<'_>,
) -> Result<Cosignature, AnyError> {
    let own = request.build;
    check_key(&own.project.recipe, signing)?;
    let (fetcher, keys) = (&own.resources.fetcher, signing.first_signer.as_slice());
    let released = SignedRelease::open(fetcher, signing.place, keys, &own.events)?;
    request.signer = Some(read_first_signer(&released)?);
    if own.project.recipe.image.secure_boot.is_own() {
        request.boot_keys = Some(parse_recorded_keys(&released.read(BOOT_SIGNATURES)?)?);
    }
    // Even a result that was built here may have had inputs from a cache or a release.
    let scratch = private_temp_dir("imgbuild-countersign-")?;
    request.build = own.for_second_build(scratch.path())?;
    request.build.events = own.events.clone();
    request.out = scratch.path().join("release");
    let built = release::release(&request)?;

    let text = imgbuild_base::input::read_to_string(built.path.join(SUMS))?;
    let sums = text.parse().map_err(|error| Failure::Other.error(error))?;
    check_same_files(&released, &sums)?;
    let dir = signing.out.or(released.location.directory());
    let dir = dir.unwrap_or(Path::new(""));
    fs_err::create_dir_all(dir)?;
    let path = dir.join(release::cosignature_name(signing.key.id()));
    let signature = release::sign_checksums(signing.key, text.as_bytes(), &built.manifest);
    replace_file(&path, signature.as_bytes(), FileVisibility::Unchanged)?;
    let files = built.files.len();
    Ok(Cosignature { path, files })
}

fn check_key(recipe: &Recipe, signing: &Countersigning<'_>) -> Result<(), AnyError> {
    let (key, id) = (signing.key.public(), signing.key.id());
    let cosigners = recipe.updates.iter().flat_map(|updates| &updates.cosigners);
    let cosigners = Vec::from_iter(cosigners.map(ToString::to_string));
    let problem = if signing.first_signer.as_ref() == Some(&key) {
        "is the first signer's"
    } else if !cosigners.is_empty() && !cosigners.contains(&key.to_line()) {
        "is not among the recipe's `updates.cosigners`"
    } else {
        return Ok(());
    };
    let error = Failure::Usage.error(format!("the key {id} {problem}"));
    Err(error.hint("pass the second builder's own key with --sign-key"))
}

fn read_first_signer(released: &SignedRelease<'_>) -> Result<Signer, AnyError> {
    let key = released.first_signer.clone().ok_or_else(|| {
        let error = Failure::Usage.error("that key has only countersigned the release");
        error.hint("pass the public key of its first signer with --key")
    })?;
    let provenance = released.read(PROVENANCE)?.into();
    let key = Box::new(key);
    Ok(Signer::Other { key, provenance })
}

fn check_same_files(released: &SignedRelease<'_>, built: &Sums) -> Result<(), AnyError> {
    let all = released.sums.iter().chain(built.iter());
    let paths = BTreeSet::from_iter(all.map(|(path, _)| path));
    let describe = |path| match (released.sums.get(path), built.get(path)) {
        (None, _) => Some(format!("\n  {path} (only here)")),
        (_, None) => Some(format!("\n  {path} (only in the release)")),
        (theirs, ours) => (theirs != ours).then(|| format!("\n  {path}")),
    };
    let lines: String = paths.into_iter().filter_map(describe).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let error = Failure::Verify.error(format!(
        "{} differs from what this checkout builds, so it was not signed:{lines}",
        released.place
    ));
    Err(error.hint(
        "use the same commit, version of imgbuild and options as the first builder, such as --flat and \
         --format. If it still differs, nobody should use that release",
    ))
}
