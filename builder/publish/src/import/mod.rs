//! Takes the shared parts of a build from a signed release.
//!
//! The release's results are put into the store, where the ordinary build finds them. Like those
//! from a cache, they are marked with their signer.

mod difference;

use crate::release::MANIFEST;
use crate::release::results::{STEPS, StepResults};
use crate::verify::{ReleaseLocation, VerifyError, fetch_checksums, sort_failures};
use bytes::Bytes;
use imgbuild_attest::{FileRecord, Manifest, PublicKey, ReleasePath, Sums};
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::realise::fetch_into_store;
use imgbuild_fetch::{FetchError, FetchItem, Length};
use imgbuild_store::{ExpectedObject, StepKey, StepResult};
use std::collections::BTreeMap;

/// Size limit for the manifest, the records, the recipe and the lock.
const LARGEST_DOCUMENT: u64 = 16 << 20;

/// Imports all results that the request's nodes need from the release at `place`.
pub fn import(request: &BuildRequest, place: &str, key: &PublicKey) -> Result<(), AnyError> {
    let release = SignedRelease::open(request, place, key)?;
    let manifest = release.read_manifest()?;
    let needed = release.select_results(&manifest)?;
    let new = skip_stored(request, place, needed)?;
    release.fetch_outputs(&manifest, &new)?;
    for (step, result) in new {
        let signer = Some(key.id().to_string());
        let store = &request.resources.store;
        store.record(&step, &StepResult { signer, ..result })?;
    }
    Ok(())
}

/// A release whose checksums have a valid signature.
struct SignedRelease<'a> {
    request: &'a BuildRequest,
    place: &'a str,
    location: ReleaseLocation,
    sums: Sums,
}

impl<'a> SignedRelease<'a> {
    fn open(request: &'a BuildRequest, place: &'a str, key: &PublicKey) -> Result<Self, AnyError> {
        let location = ReleaseLocation::parse(place)?;
        let fetcher = &request.resources.fetcher;
        imgbuild_engine::resources::apply_netrc(fetcher, &[place], &request.events);
        let sums = fetch_checksums(&location, fetcher, Some(key), &request.events);
        let sums = sums.map_err(|error| match error {
            VerifyError::NoSignature { .. } => AnyError::from(error)
                .hint("sign the release: `imgbuild release NAME --sign-key FILE`"),
            other => other.into(),
        })?;
        Ok(Self {
            request,
            place,
            location,
            sums,
        })
    }

    fn describe_download(&self, path: &ReleasePath, length: Length) -> Result<FetchItem, AnyError> {
        let digest = self.sums.get(path);
        Ok(FetchItem {
            digest: digest.ok_or_else(|| self.fault(format!("{path} is not in SHA256SUMS")))?,
            what: path.to_string(),
            candidates: vec![self.location.join(path.as_str())?],
            length,
        })
    }

    fn read(&self, path: &str) -> Result<Bytes, AnyError> {
        let path = path.parse().map_err(|error| self.fault(error))?;
        let item = self.describe_download(&path, Length::AtMost(LARGEST_DOCUMENT))?;
        let files = self.request.resources.fetcher.fetch_bytes(vec![item]);
        let mut files = files.map_err(|error| self.explain(error))?;
        Ok(files.pop().unwrap_or_default())
    }

    fn read_manifest(&self) -> Result<Manifest, AnyError> {
        Manifest::read(&self.read(MANIFEST)?).map_err(|error| self.fault(error))
    }

    /// Returns the release's result for each step that the disks are assembled from.
    fn select_results(&self, manifest: &Manifest) -> Result<Vec<(StepKey, StepResult)>, AnyError> {
        let mut offered = StepResults::new();
        if !manifest.results.is_empty() {
            let records = self.read(STEPS)?;
            offered = serde_json::from_slice(&records).map_err(|error| self.fault(error))?;
        }
        let plan = self.request.plan()?;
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
        let read = |file: &FileRecord| {
            let bytes = self.read(file.path.as_str())?;
            Ok::<_, AnyError>(String::from_utf8_lossy(&bytes).into_owned())
        };
        let (recipe, lock) = (read(&manifest.recipe)?, read(&manifest.lock)?);
        let lines = difference::list(self.request, manifest, &recipe, &lock);
        Err(Failure::Lock
            .error(format!(
                "{} lacks {}, which this recipe needs:\n  {}",
                self.place,
                missing.join(", "),
                lines.join("\n  ")
            ))
            .hint(
                "make a new release from this checkout, or use the checkout and the imgbuild that made \
                 this one. To build everything here instead, leave out --from",
            ))
    }

    /// Fetches the outputs that the store does not have yet.
    fn fetch_outputs(
        &self,
        manifest: &Manifest,
        results: &[(StepKey, StepResult)],
    ) -> Result<(), AnyError> {
        let resources = &self.request.resources;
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
                let lacking = || self.fault(format!("it lacks an output of {}", result.what));
                let path = &file.ok_or_else(lacking)?.path;
                let item = FetchItem {
                    digest: output.digest,
                    ..self.describe_download(path, Length::Exactly(output.len))?
                };
                items.insert(output.digest, item);
            }
        }
        let items = items.into_values().collect();
        let fetched = fetch_into_store(&resources.fetcher, &resources.store, items);
        fetched.map(drop).map_err(|error| self.explain(error))
    }

    fn explain(&self, error: FetchError) -> AnyError {
        match sort_failures(error) {
            Ok(problems) => self.fault(problems.join("\n  ")),
            Err(error) => error.into(),
        }
    }

    /// Returns the error for something that is wrong with the release itself.
    fn fault(&self, problem: impl ToString) -> AnyError {
        AnyError::from(VerifyError::Problems {
            place: self.place.to_owned(),
            problems: vec![problem.to_string()],
        })
    }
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
