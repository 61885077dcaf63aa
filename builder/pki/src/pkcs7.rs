//! PKCS #7 `SignedData` (RFC 2315) in the two forms that UEFI firmware accepts. Neither contains a
//! timestamp, so the output is deterministic.

use crate::certificate::{Certificate, CertificateError, parse_der};
use imgbuild_base::Digest;
use yasna::models::{ObjectIdentifier, TaggedDerValue};
use yasna::tags::{TAG_BITSTRING, TAG_INTEGER, TAG_NULL, TAG_OCTETSTRING, TAG_SEQUENCE, TAG_SET};
use yasna::{PCBit, Tag};

const DATA: &[u64] = &[1, 2, 840, 113_549, 1, 7, 1];
const SIGNED_DATA: &[u64] = &[1, 2, 840, 113_549, 1, 7, 2];
const CONTENT_TYPE: &[u64] = &[1, 2, 840, 113_549, 1, 9, 3];
const MESSAGE_DIGEST: &[u64] = &[1, 2, 840, 113_549, 1, 9, 4];
const RSA: &[u64] = &[1, 2, 840, 113_549, 1, 1, 1];
const SHA256: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 1];
const SPC_INDIRECT_DATA: &[u64] = &[1, 3, 6, 1, 4, 1, 311, 2, 1, 4];
const SPC_PE_IMAGE_DATA: &[u64] = &[1, 3, 6, 1, 4, 1, 311, 2, 1, 15];

fn der_value(tag: Tag, form: PCBit, content: Vec<u8>) -> Vec<u8> {
    let value = TaggedDerValue::from_tag_pc_and_bytes(tag, form, content);
    yasna::construct_der(|writer| writer.write_tagged_der(&value))
}

fn der_primitive(tag: Tag, content: &[u8]) -> Vec<u8> {
    der_value(tag, PCBit::Primitive, content.to_vec())
}

fn der_sequence(parts: &[&[u8]]) -> Vec<u8> {
    der_value(TAG_SEQUENCE, PCBit::Constructed, parts.concat())
}

fn der_set(content: &[u8]) -> Vec<u8> {
    der_value(TAG_SET, PCBit::Constructed, content.to_vec())
}

fn der_tagged(number: u64, content: &[u8]) -> Vec<u8> {
    der_value(Tag::context(number), PCBit::Constructed, content.to_vec())
}

fn der_oid(arcs: &[u64]) -> Vec<u8> {
    yasna::construct_der(|writer| writer.write_oid(&ObjectIdentifier::from_slice(arcs)))
}

fn der_algorithm(arcs: &[u64]) -> Vec<u8> {
    der_sequence(&[&der_oid(arcs), &der_primitive(TAG_NULL, &[])])
}

fn signed_data(
    content: &[u8],
    attributes: &[u8],
    signer: &Certificate,
    signature: &[u8],
) -> Result<Vec<u8>, CertificateError> {
    let parsed = parse_der(signer.der())?;
    let version = der_primitive(TAG_INTEGER, &[1]);
    let id = der_sequence(&[
        parsed.issuer().as_raw(),
        &der_primitive(TAG_INTEGER, parsed.raw_serial()),
    ]);
    let signature = der_primitive(TAG_OCTETSTRING, signature);
    let info = der_sequence(&[
        &version,
        &id,
        &der_algorithm(SHA256),
        attributes,
        &der_algorithm(RSA),
        &signature,
    ]);
    Ok(der_sequence(&[
        &version,
        &der_set(&der_algorithm(SHA256)),
        content,
        &der_tagged(0, signer.der()),
        &der_set(&info),
    ]))
}

/// Encodes a signature for a variable update, without content or attributes (UEFI 2.10, 8.2.2).
pub(crate) fn encode_detached_signature(
    signer: &Certificate,
    signature: &[u8],
) -> Result<Vec<u8>, CertificateError> {
    signed_data(&der_sequence(&[&der_oid(DATA)]), &[], signer, signature)
}

/// The Authenticode signature of the EFI binary with this digest.
pub(crate) struct Authenticode(pub(crate) Digest);

impl Authenticode {
    /// The fields of `SpcIndirectDataContent`.
    fn content(&self) -> Vec<u8> {
        let no_file = der_tagged(0, &der_tagged(2, &der_primitive(Tag::context(0), &[])));
        let image = der_sequence(&[&der_primitive(TAG_BITSTRING, &[0]), &no_file]);
        let digest = der_primitive(TAG_OCTETSTRING, self.0.as_bytes());
        [
            der_sequence(&[&der_oid(SPC_PE_IMAGE_DATA), &image]),
            der_sequence(&[&der_algorithm(SHA256), &digest]),
        ]
        .concat()
    }

    fn attributes(&self) -> Vec<u8> {
        let digest = der_primitive(TAG_OCTETSTRING, Digest::of(&self.content()).as_bytes());
        [
            der_sequence(&[
                &der_oid(CONTENT_TYPE),
                &der_set(&der_oid(SPC_INDIRECT_DATA)),
            ]),
            der_sequence(&[&der_oid(MESSAGE_DIGEST), &der_set(&digest)]),
        ]
        .concat()
    }

    /// Returns the bytes to sign.
    pub(crate) fn message(&self) -> Vec<u8> {
        der_set(&self.attributes())
    }

    pub(crate) fn encode(
        &self,
        signer: &Certificate,
        signature: &[u8],
    ) -> Result<Vec<u8>, CertificateError> {
        let content = der_sequence(&[
            &der_oid(SPC_INDIRECT_DATA),
            &der_tagged(0, &der_sequence(&[&self.content()])),
        ]);
        let signed = signed_data(
            &content,
            &der_tagged(0, &self.attributes()),
            signer,
            signature,
        )?;
        Ok(der_sequence(&[
            &der_oid(SIGNED_DATA),
            &der_tagged(0, &signed),
        ]))
    }

    /// Extracts the signer and signature from the output of [`Self::encode`] for this binary.
    pub(crate) fn decode<'a>(&self, der: &'a [u8]) -> Option<(Certificate, &'a [u8])> {
        let signer = Certificate::from_der(find_nested_value(der, &[0, 1, 0, 3])?.to_vec()).ok()?;
        let signature = find_nested_value(der, &[0, 1, 0, 4, 0, 5])?;
        der.starts_with(&self.encode(&signer, signature).ok()?)
            .then_some((signer, signature))
    }
}

/// Returns the content of a nested DER value, given its index at each level.
fn find_nested_value<'a>(der: &'a [u8], path: &[usize]) -> Option<&'a [u8]> {
    use x509_parser::asn1_rs::{Any, FromDer as _};
    path.iter().try_fold(der, |values, position| {
        let rest = (0..*position).try_fold(values, |rest, _| Some(Any::from_der(rest).ok()?.0))?;
        Some(Any::from_der(rest).ok()?.1.data)
    })
}
