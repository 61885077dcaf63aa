//! Reads single files of a release whose checksums have valid signatures.

use crate::release::MANIFEST;
use crate::release::results::{STEPS, StepResults};
use crate::verify::{ReleaseLocation, SignedChecksums, VerifyError};
use crate::verify::{fetch_checksums, sort_failures};
use bytes::Bytes;
use imgbuild_attest::{FileRecord, Manifest, PublicKey, ReleasePath, Sums};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_fetch::{FetchError, FetchItem, Fetcher, Length};

/// Size limit for the manifest, the records, the recipe and the lock.
const LARGEST_DOCUMENT: u64 = 16 << 20;

pub(crate) struct SignedRelease<'a> {
    fetcher: &'a Fetcher,
    pub(crate) place: &'a str,
    pub(crate) location: ReleaseLocation,
    pub(crate) sums: Sums,
    /// See [`SignedChecksums::first_signer`].
    pub(crate) first_signer: Option<PublicKey>,
}

impl<'a> SignedRelease<'a> {
    /// Fails unless each of `keys` has signed the release. There must be at least one.
    pub(crate) fn open(
        fetcher: &'a Fetcher,
        place: &'a str,
        keys: &[PublicKey],
        events: &Events,
    ) -> Result<Self, AnyError> {
        if keys.is_empty() {
            let error = Failure::Usage.error("there is no key to verify the release with");
            return Err(
                error.hint("pass the signer's public key with --key, or set `key` in [updates]")
            );
        }
        let location = ReleaseLocation::parse(place)?;
        imgbuild_engine::resources::apply_netrc(fetcher, &[place], events);
        let checksums = fetch_checksums(&location, fetcher, keys, events);
        let SignedChecksums { sums, first_signer } = checksums.map_err(|error| match error {
            VerifyError::NoSignature { .. } => AnyError::from(error)
                .hint("sign the release: `imgbuild release NAME --sign-key FILE`"),
            other => other.into(),
        })?;
        Ok(Self {
            fetcher,
            place,
            location,
            sums,
            first_signer,
        })
    }

    pub(crate) fn describe_download(
        &self,
        path: &ReleasePath,
        length: Length,
    ) -> Result<FetchItem, AnyError> {
        let digest = self.sums.get(path);
        Ok(FetchItem {
            digest: digest.ok_or_else(|| self.fault(format!("{path} is not in SHA256SUMS")))?,
            what: path.to_string(),
            candidates: vec![self.location.join(path.as_str())?],
            length,
        })
    }

    /// Reads the document that a nested release has at `path`.
    pub(crate) fn read(&self, path: &str) -> Result<Bytes, AnyError> {
        let mut listed = self.sums.iter().map(|(listed, _)| listed);
        let path = (listed.find(|listed| listed.is(path)))
            .ok_or_else(|| self.fault(format!("{path} is not in SHA256SUMS")))?;
        let item = self.describe_download(path, Length::AtMost(LARGEST_DOCUMENT))?;
        let mut files = self.fetcher.fetch_bytes(vec![item]).map_err(|error| {
            if path.as_str().contains('/') && error.is_missing_at_first_location() {
                let place = self.place.to_owned();
                return VerifyError::NoSubdirectories { place }.into();
            }
            self.explain(error)
        })?;
        Ok(files.pop().unwrap_or_default())
    }

    pub(crate) fn read_text(&self, file: &FileRecord) -> Result<String, AnyError> {
        let bytes = self.read(file.path.as_str())?;
        Ok(String::from_utf8_lossy_owned(bytes.into()))
    }

    pub(crate) fn read_manifest(&self) -> Result<Manifest, AnyError> {
        Manifest::read(&self.read(MANIFEST)?).map_err(|error| self.fault(error))
    }

    pub(crate) fn read_results(&self, manifest: &Manifest) -> Result<StepResults, AnyError> {
        if manifest.results.is_empty() {
            return Ok(StepResults::new());
        }
        serde_json::from_slice(&self.read(STEPS)?).map_err(|error| self.fault(error))
    }

    pub(crate) fn explain(&self, error: FetchError) -> AnyError {
        match sort_failures(error) {
            Ok(problems) => self.fault(problems.join("\n  ")),
            Err(error) => error.into(),
        }
    }

    /// Returns the error for something that is wrong with the release itself.
    pub(crate) fn fault(&self, problem: impl ToString) -> AnyError {
        AnyError::from(VerifyError::Problems {
            place: self.place.to_owned(),
            problems: vec![problem.to_string()],
        })
    }
}
