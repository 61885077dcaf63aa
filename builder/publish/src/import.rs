//! Takes the shared parts of a build from a signed release.
//!
//! The release's results are put into the store, where the ordinary build finds them. Like those
//! from a cache, they are marked with their signer.

use crate::difference;
use crate::signed_release::SignedRelease;
use imgbuild_attest::{Manifest, PublicKey};
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::realise::fetch_into_store;
use imgbuild_fetch::{FetchItem, Length};
use imgbuild_store::{ExpectedObject, StepKey, StepResult};
use std::collections::BTreeMap;

/// Imports all results that the request's nodes need from the release at `place`, which each of `keys` must
/// have signed.
pub fn import(request: &BuildRequest, place: &str, keys: &[PublicKey]) -> Result<(), AnyError> {
    let release = SignedRelease::open(&request.resources.fetcher, place, keys, &request.events)?;
    let manifest = release.read_manifest()?;
    let needed = select_results(request, &release, &manifest)?;
    let new = skip_stored(request, place, needed)?;
    fetch_outputs(request, &release, &manifest, &new)?;
    let signer = release.first_signer.as_ref().or(keys.first());
    for (step, result) in new {
        let signer = signer.map(|key| key.id().to_string());
        let store = &request.resources.store;
        store.record(&step, &StepResult { signer, ..result })?;
    }
    Ok(())
}

/// Returns the release's result for each step that the disks are assembled from.
fn select_results(
    request: &BuildRequest,
    release: &SignedRelease<'_>,
    manifest: &Manifest,
) -> Result<Vec<(StepKey, StepResult)>, AnyError> {
    let mut offered = release.read_results(manifest)?;
    let plan = request.plan()?;
    let goals = plan.goals();
    let (mut found, mut missing) = (Vec::new(), Vec::new());
    for step in plan.graph.views().filter(|step| goals.contains(step.key)) {
        match offered.remove(&step.key.to_string()) {
            Some(result) => found.push((step.key.clone(), result)),
            None => missing.push(step.name.to_string()),
        }
    }
    if missing.is_empty() {
        return Ok(found);
    }
    let error = Failure::Lock.error(format!(
        "{} lacks {}, which this recipe needs:\n  {}",
        release.place,
        missing.join(", "),
        difference::list(request, release, manifest)?.join("\n  ")
    ));
    Err(error.hint(match request.project.recipe.followed_release() {
        Some(_) => "take this release's pins first, with `imgbuild lock NAME --from RELEASE`",
        None => {
            "make a new release from this checkout, or use the checkout and the imgbuild that made \
             this one. To build everything here instead, leave out --from"
        }
    }))
}

/// Fetches the outputs that the store does not have yet.
fn fetch_outputs(
    request: &BuildRequest,
    release: &SignedRelease<'_>,
    manifest: &Manifest,
    results: &[(StepKey, StepResult)],
) -> Result<(), AnyError> {
    let resources = &request.resources;
    let mut items = BTreeMap::new();
    for (_, result) in results {
        for output in result.outputs.values() {
            let expected = ExpectedObject {
                digest: output.digest,
                len: Some(output.len),
                what: &result.what,
            };
            if resources.store.holds(&expected)? {
                continue;
            }
            let file = manifest.files().find(|file| file.sha256 == output.digest);
            let lacking = || release.fault(format!("it lacks an output of {}", result.what));
            let path = &file.ok_or_else(lacking)?.path;
            let item = FetchItem {
                digest: output.digest,
                ..release.describe_download(path, Length::Exactly(output.len))?
            };
            items.insert(output.digest, item);
        }
    }
    let items = items.into_values().collect();
    let fetched = fetch_into_store(&resources.fetcher, &resources.store, items);
    fetched.map(drop).map_err(|error| release.explain(error))
}

/// Removes the results that the store already has. A different result from another signer is
/// replaced, but one that was built here shows that the release is wrong.
fn skip_stored(
    request: &BuildRequest,
    place: &str,
    results: Vec<(StepKey, StepResult)>,
) -> Result<Vec<(StepKey, StepResult)>, AnyError> {
    let mut new = Vec::new();
    for (step, result) in results {
        match request.resources.store.result(&step)? {
            Some(own) if (&own.outputs, &own.values) == (&result.outputs, &result.values) => {}
            Some(StepResult { signer: None, .. }) => {
                let what = result.what;
                return Err(Failure::Verify
                    .error(format!(
                        "{what} in {place} differs from the one that this machine has built"
                    ))
                    .hint("find out which is right: `imgbuild verify RELEASE --rebuild --store EMPTY_DIR`"));
            }
            _ => new.push((step, result)),
        }
    }
    Ok(new)
}
