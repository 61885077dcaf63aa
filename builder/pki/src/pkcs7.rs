//! PKCS #7 `SignedData` (RFC 2315) in the two forms that UEFI firmware accepts. Neither contains a
//! timestamp, so the output is deterministic.

use crate::certificate::{Certificate, CertificateError, read};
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

fn encode(tag: Tag, form: PCBit, content: Vec<u8>) -> Vec<u8> {
    let value = TaggedDerValue::from_tag_pc_and_bytes(tag, form, content);
    yasna::construct_der(|writer| writer.write_tagged_der(&value))
}

fn primitive(tag: Tag, content: &[u8]) -> Vec<u8> {
    encode(tag, PCBit::Primitive, content.to_vec())
}

fn sequence(parts: &[&[u8]]) -> Vec<u8> {
    encode(TAG_SEQUENCE, PCBit::Constructed, parts.concat())
}

fn set(content: &[u8]) -> Vec<u8> {
    encode(TAG_SET, PCBit::Constructed, content.to_vec())
}

fn tagged(number: u64, content: &[u8]) -> Vec<u8> {
    encode(Tag::context(number), PCBit::Constructed, content.to_vec())
}

fn oid(arcs: &[u64]) -> Vec<u8> {
    yasna::construct_der(|writer| writer.write_oid(&ObjectIdentifier::from_slice(arcs)))
}

fn algorithm(arcs: &[u64]) -> Vec<u8> {
    sequence(&[&oid(arcs), &primitive(TAG_NULL, &[])])
}

fn signed_data(
    content: &[u8],
    attributes: &[u8],
    signer: &Certificate,
    signature: &[u8],
) -> Result<Vec<u8>, CertificateError> {
    let parsed = read(signer.der())?;
    let version = primitive(TAG_INTEGER, &[1]);
    let id = sequence(&[
        parsed.issuer().as_raw(),
        &primitive(TAG_INTEGER, parsed.raw_serial()),
    ]);
    let signature = primitive(TAG_OCTETSTRING, signature);
    let info = sequence(&[
        &version,
        &id,
        &algorithm(SHA256),
        attributes,
        &algorithm(RSA),
        &signature,
    ]);
    Ok(sequence(&[
        &version,
        &set(&algorithm(SHA256)),
        content,
        &tagged(0, signer.der()),
        &set(&info),
    ]))
}

/// Encodes a signature for a variable update, without content or attributes (UEFI 2.10, 8.2.2).
pub(crate) fn detached(
    signer: &Certificate,
    signature: &[u8],
) -> Result<Vec<u8>, CertificateError> {
    signed_data(&sequence(&[&oid(DATA)]), &[], signer, signature)
}

/// The Authenticode signature of the EFI binary with this digest.
pub(crate) struct Authenticode(pub(crate) Digest);

impl Authenticode {
    /// The fields of `SpcIndirectDataContent`.
    fn content(&self) -> Vec<u8> {
        let no_file = tagged(0, &tagged(2, &primitive(Tag::context(0), &[])));
        let image = sequence(&[&primitive(TAG_BITSTRING, &[0]), &no_file]);
        let digest = primitive(TAG_OCTETSTRING, self.0.as_bytes());
        [
            sequence(&[&oid(SPC_PE_IMAGE_DATA), &image]),
            sequence(&[&algorithm(SHA256), &digest]),
        ]
        .concat()
    }

    fn attributes(&self) -> Vec<u8> {
        let digest = primitive(TAG_OCTETSTRING, Digest::of(&self.content()).as_bytes());
        [
            sequence(&[&oid(CONTENT_TYPE), &set(&oid(SPC_INDIRECT_DATA))]),
            sequence(&[&oid(MESSAGE_DIGEST), &set(&digest)]),
        ]
        .concat()
    }

    /// Returns the bytes to sign.
    pub(crate) fn message(&self) -> Vec<u8> {
        set(&self.attributes())
    }

    pub(crate) fn encode(
        &self,
        signer: &Certificate,
        signature: &[u8],
    ) -> Result<Vec<u8>, CertificateError> {
        let content = sequence(&[
            &oid(SPC_INDIRECT_DATA),
            &tagged(0, &sequence(&[&self.content()])),
        ]);
        let signed = signed_data(&content, &tagged(0, &self.attributes()), signer, signature)?;
        Ok(sequence(&[&oid(SIGNED_DATA), &tagged(0, &signed)]))
    }

    /// Extracts the signer and signature from the output of [`Self::encode`] for this binary.
    pub(crate) fn decode<'a>(&self, der: &'a [u8]) -> Option<(Certificate, &'a [u8])> {
        let signer = Certificate::from_der(field(der, &[0, 1, 0, 3])?.to_vec()).ok()?;
        let signature = field(der, &[0, 1, 0, 4, 0, 5])?;
        der.starts_with(&self.encode(&signer, signature).ok()?)
            .then_some((signer, signature))
    }
}

/// Returns the content of a nested DER value, given its index at each level.
fn field<'a>(der: &'a [u8], path: &[usize]) -> Option<&'a [u8]> {
    use x509_parser::asn1_rs::{Any, FromDer as _};
    path.iter().try_fold(der, |values, position| {
        let rest = (0..*position).try_fold(values, |rest, _| Some(Any::from_der(rest).ok()?.0))?;
        Some(Any::from_der(rest).ok()?.1.data)
    })
}
