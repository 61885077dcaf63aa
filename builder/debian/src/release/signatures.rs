//! Checks a release's signatures, and finds the cause when none is valid.

use super::keyring::{self, Keyring, PgpFingerprint, SignatureFault};
use imgbuild_base::Epoch;
use pgp::crypto::hash::HashAlgorithm;
use pgp::packet::{Signature, SignatureType};

/// Returns the trusted keys that made a valid signature over `text`.
pub(super) fn valid_signatures(
    all: &[Signature],
    text: &[u8],
    keyring: &Keyring,
    now: Epoch,
) -> Vec<PgpFingerprint> {
    let signers = keyring.valid_signers(now);
    let mut valid = Vec::new();
    for signature in all {
        let over_text = matches!(
            signature.typ(),
            Some(SignatureType::Text | SignatureType::Binary)
        );
        if !has_strong_hash(signature) || !over_text || !keyring::in_force(signature, now) {
            continue;
        }
        let by = signers
            .iter()
            .find(|(_, key)| key.has_signed(signature, text));
        if let Some((fingerprint, _)) = by
            && !valid.contains(fingerprint)
        {
            valid.push(fingerprint.clone());
        }
    }
    valid.sort();
    valid
}

pub(super) fn format_issuers(signatures: &[Signature]) -> String {
    let mut names: Vec<String> = signatures
        .iter()
        .flat_map(|sig| {
            let exact = sig.issuer_fingerprint();
            if exact.is_empty() {
                let ids = sig.issuer_key_id();
                return ids.iter().map(|id| id.to_string()).collect::<Vec<_>>();
            }
            exact.iter().map(|print| format!("{print:x}")).collect()
        })
        .collect();
    names.sort();
    names.join(", ")
}

fn has_strong_hash(signature: &Signature) -> bool {
    matches!(
        signature.hash_alg(),
        Some(HashAlgorithm::Sha256 | HashAlgorithm::Sha384 | HashAlgorithm::Sha512)
    )
}

/// Explains why [`valid_signatures`] found none. Only used for error messages, never for trust
/// decisions.
pub(super) fn diagnose_signatures(
    all: &[Signature],
    text: &[u8],
    keyring: &Keyring,
    now: Epoch,
) -> SignatureFault {
    let diagnose = |signature: &Signature| {
        let (key, signer) = keyring.find_issuer(signature)?;
        let created = Epoch::from_u32(signature.created().map_or(0, |time| time.as_secs()));
        Some(if !has_strong_hash(signature) {
            SignatureFault::WeakHash
        } else if !signer.has_signed(signature, text) {
            SignatureFault::Changed
        } else if created > now {
            SignatureFault::Future(created)
        } else if let Some(fault) = keyring::key_fault(key, signer, now) {
            fault
        } else {
            SignatureFault::Unusable
        })
    };
    all.iter()
        .find_map(diagnose)
        .unwrap_or(SignatureFault::UnknownKey)
}
