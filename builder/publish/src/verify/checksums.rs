//! Fetches a release's checksums, and verifies their signatures.

use super::error::VerifyError;
use super::location::ReleaseLocation;
use crate::release::{SIGNATURE, SUMS, cosignature_name};
use imgbuild_attest::sign::SignatureError;
use imgbuild_attest::{PublicKey, Sums};
use imgbuild_base::Events;
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_fetch::{FetchOptions, Fetcher};

/// Size limit for the checksum file, which has about a hundred bytes per file.
const LARGEST_SUMS: u64 = 4 << 20;
/// Size limit for a signature file, which holds two comments and about 75 bytes in base64.
const LARGEST_SIGNATURE: u64 = 16 << 10;

pub(crate) struct SignedChecksums {
    pub(crate) sums: Sums,
    /// The key that made the release, if it is among the required ones. The others have countersigned.
    pub(crate) first_signer: Option<PublicKey>,
}

pub(crate) fn create_fetcher(
    resources: &ResourceOptions,
    events: &Events,
) -> Result<Fetcher, VerifyError> {
    let options = FetchOptions {
        offline: resources.offline,
        ..FetchOptions::default()
    };
    Fetcher::new(options, events).map_err(VerifyError::Downloads)
}

/// Fails unless each of `keys` has signed the checksums, in any order.
pub(crate) fn fetch_checksums(
    place: &ReleaseLocation,
    fetcher: &Fetcher,
    keys: &[PublicKey],
    events: &Events,
) -> Result<SignedChecksums, VerifyError> {
    let (text, _) = fetcher
        .get_unpinned(SUMS, &[place.join(SUMS)?], LARGEST_SUMS)
        .map_err(VerifyError::FetchSums)?;
    text.verify(|text| {
        let check = |name: &str, key: &PublicKey| {
            let fetched = fetcher.get_unpinned(name, &[place.join(name)?], LARGEST_SIGNATURE);
            let (signature, _) = fetched.map_err(|source| {
                if !source.is_missing_at_first_location() {
                    return VerifyError::Downloads(source);
                }
                let key = key.id().to_string();
                VerifyError::NoSignature { key, source }
            })?;
            signature.verify(|signature| {
                let signature = String::from_utf8_lossy(&signature);
                key.check(&text, &signature)?;
                if let Some(line) = key.foreign_first_line(&signature) {
                    events.warn(format!(
                        "the untrusted comment of {name} was not written by imgbuild: {line:?}"
                    ));
                }
                Ok(())
            })
        };
        let mut first_signer = None;
        for key in keys {
            let by = match check(SIGNATURE, key) {
                Err(VerifyError::Signature(SignatureError::Key { by, .. })) => by,
                checked => {
                    first_signer = Some(checked.map(|()| key.clone())?);
                    continue;
                }
            };
            check(&cosignature_name(key.id()), key).map_err(|error| match error {
                VerifyError::Downloads(_) => error,
                _ if keys.iter().any(|other| other.id() == by) => {
                    VerifyError::NoCosignature(key.id())
                }
                _ => SignatureError::Key { by, key: key.id() }.into(),
            })?;
        }
        let sums = String::from_utf8_lossy(&text).parse()?;
        Ok(SignedChecksums { sums, first_signer })
    })
}
