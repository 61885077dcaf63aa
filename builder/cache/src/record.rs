//! Signed records of step results: one line of JSON followed by its minisign signature.

use imgbuild_attest::PublicKey;
use imgbuild_attest::sign::SigningKey;
use imgbuild_store::{StepKey, StepResult};
use serde::{Deserialize, Serialize};

/// The supported version of the cache layout and record format.
pub(crate) const FORMAT: u32 = 1;

/// Size limit of a record. A base layer's record lists all of its packages.
pub(crate) const LARGEST: u64 = 1 << 20;

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CacheRecord {
    #[serde(rename = "imgbuild-cache")]
    format: u32,
    /// The step's key, which stops the record from being reused for a different step.
    step: String,
    result: StepResult,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RecordError {
    #[error("it is not a record")]
    Format,
    #[error("invalid signature: {0}")]
    Signature(#[from] imgbuild_attest::sign::SignatureError),
    #[error("it belongs to {0}")]
    OtherStep(String),
    #[error("it cannot be written: {0}")]
    Encode(#[from] serde_json::Error),
}

/// Returns a record's path in the cache.
pub(crate) fn path_in_cache(step: &StepKey, signer: &str) -> String {
    format!("ac/{}-{}.{signer}", step.kind(), step.digest())
}

pub(crate) fn encode_and_sign(
    step: &StepKey,
    result: &StepResult,
    key: &SigningKey,
) -> Result<String, RecordError> {
    let record = CacheRecord {
        format: FORMAT,
        step: step.to_string(),
        result: StepResult {
            signer: None,
            ..result.clone()
        },
    };
    let line = serde_json::to_string(&record)?;
    let signature = key.sign(line.as_bytes(), &format!("result of {step}"));
    Ok(format!("{line}\n{signature}"))
}

/// Verifies that a record is for `step` and signed by `key`, and returns its result.
pub(crate) fn verify_and_decode(
    text: &[u8],
    step: &StepKey,
    key: &PublicKey,
) -> Result<StepResult, RecordError> {
    let text = std::str::from_utf8(text).map_err(|_| RecordError::Format)?;
    let (line, signature) = text.split_once('\n').ok_or(RecordError::Format)?;
    key.check(line.as_bytes(), signature)?;
    let record: CacheRecord = serde_json::from_str(line).map_err(|_| RecordError::Format)?;
    if record.format != FORMAT {
        return Err(RecordError::Format);
    }
    if record.step != step.to_string() {
        return Err(RecordError::OtherStep(record.step));
    }
    Ok(StepResult {
        signer: Some(key.id().to_string()),
        ..record.result
    })
}

/// Returns the objects that a record references, regardless of its signer.
pub(crate) fn referenced_objects(text: &[u8]) -> Vec<String> {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let record = serde_json::from_slice::<CacheRecord>(line);
    let outputs = record.map_or_default(|record| record.result.outputs);
    outputs
        .values()
        .map(|output| output.digest.to_string())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Digest;
    use imgbuild_store::{StepKind, StepOutput};
    use proptest::prelude::*;

    fn key() -> SigningKey {
        let pair = minisign::KeyPair::generate_unencrypted_keypair(minisign::KeyAlgorithm::Ed25519)
            .unwrap();
        SigningKey::read(&pair.sk.to_box(None).unwrap().into_string(), None).unwrap()
    }

    fn step(text: &str) -> StepKey {
        StepKey::new(StepKind::known("base-layer"), Digest::of(text.as_bytes()))
    }

    fn result() -> StepResult {
        let output = StepOutput {
            digest: Digest::of(b"layer"),
            len: 5,
        };
        StepResult {
            what: "base-layer:amd64".to_owned(),
            outputs: [("layer".to_owned(), output)].into(),
            ..StepResult::default()
        }
    }

    #[test]
    fn accepts_only_records_signed_by_a_trusted_key_for_this_step() {
        let (key, other) = (key(), key());
        let text = encode_and_sign(&step("a"), &result(), &key).unwrap();
        assert_eq!(text, encode_and_sign(&step("a"), &result(), &key).unwrap());
        let read = |text: &str, step: &StepKey, key: &SigningKey| {
            super::verify_and_decode(text.as_bytes(), step, &key.public())
                .map_err(|error| error.to_string())
        };
        let message = read(&text, &step("a"), &key).unwrap();
        assert_eq!(message.outputs, result().outputs);
        assert_eq!(message.signer, Some(key.id().to_string()));
        let error = read(&text, &step("b"), &key).unwrap_err();
        assert!(error.starts_with("it belongs to base-layer:"), "{error}");
        assert!(read(&text, &step("a"), &other).is_err());
        let changed = text.replace("\"len\":5", "\"len\":6");
        assert_ne!(changed, text);
        let error = read(&changed, &step("a"), &key).unwrap_err();
        assert!(error.contains("invalid signature"), "{error}");
    }

    proptest! {
        #[test]
        fn rejects_arbitrary_text_without_panicking(text in "\\PC{0,80}\n\\PC{0,80}") {
            prop_assert!(verify_and_decode(text.as_bytes(), &step("a"), &key().public()).is_err());
        }
    }
}
