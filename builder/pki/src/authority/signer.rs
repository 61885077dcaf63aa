//! Signs certificates in a CA's name.
//!
//! Verifiers compare that name byte for byte. rcgen cannot write every name, such as one with `DC=`
//! twice, so it only encodes the other fields.

use crate::key::KeyPair;
use rcgen::{
    CertificateParams, Issuer, KeyIdMethod, PublicKeyData, SignatureAlgorithm, SigningKey,
};
use yasna::{ASN1Result, DERWriter};

/// The positions of two fields in a `TBSCertificate` (RFC 5280 4.1).
const ALGORITHM: usize = 2;
const ISSUER: usize = 3;

pub(super) struct Signer {
    pub(super) key: KeyPair,
    params: CertificateParams,
    /// The CA's subject, in DER.
    name: Vec<u8>,
}

impl Signer {
    pub(super) fn new(key: KeyPair, key_id: &[u8], name: &[u8]) -> Self {
        let mut params = CertificateParams::default();
        params.key_identifier_method = KeyIdMethod::PreSpecified(key_id.to_vec());
        let name = name.to_vec();
        Self { key, params, name }
    }

    /// Returns a certificate for the public half of `subject`, in DER.
    pub(super) fn sign(
        &self,
        params: &CertificateParams,
        subject: &KeyPair,
    ) -> Result<Vec<u8>, rcgen::Error> {
        let issuer = Issuer::from_params(&self.params, DraftKey(&self.key));
        let draft = params.signed_by(subject, &issuer)?;
        let fields = split_sequence(draft.der()).and_then(|parts| split_sequence(&parts[0]));
        let mut fields = fields.map_err(|_| rcgen::Error::CouldNotParseCertificate)?;
        fields[ISSUER].clone_from(&self.name);
        let content = yasna::construct_der(|writer| write_sequence(writer, &fields));
        let signature = self.key.sign(&content)?;
        let signature = yasna::construct_der(|writer| {
            writer.write_bitvec_bytes(&signature, signature.len() * 8);
        });
        let parts = [content, fields.swap_remove(ALGORITHM), signature];
        Ok(yasna::construct_der(|writer| {
            write_sequence(writer, &parts)
        }))
    }
}

/// Returns the elements of a DER sequence.
fn split_sequence(sequence: &[u8]) -> ASN1Result<Vec<Vec<u8>>> {
    yasna::parse_der(sequence, |reader| {
        reader.collect_sequence_of(|element| element.read_der())
    })
}

fn write_sequence(writer: DERWriter<'_>, elements: &[Vec<u8>]) {
    writer.write_sequence(|writer| {
        elements
            .iter()
            .for_each(|element| writer.next().write_der(element))
    });
}

/// A key that leaves the signature empty.
struct DraftKey<'a>(&'a KeyPair);

impl PublicKeyData for DraftKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0.der_bytes()
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.0.algorithm()
    }
}

impl SigningKey for DraftKey<'_> {
    fn sign(&self, _: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        Ok(Vec::new())
    }
}
