//! User-supplied CAs.

use super::limits::{LimitError, SigningLimits};
use super::signer::Signer;
use super::{Authority, key_identifier};
use crate::certificate::parse_der;
use crate::key::KeyPair;
use crate::{Certificate, CertificateError, PrivateKeyError};
use imgbuild_base::{Epoch, date};
use x509_parser::error::X509Error;
use x509_parser::extensions::ParsedExtension;
use x509_parser::prelude::X509Certificate;
use x509_parser::x509::X509Version;

/// An error loading a user-supplied CA certificate and key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ExternalCaError {
    #[error("the CA's certificate: {0}")]
    Certificate(#[from] CertificateError),
    #[error("the CA's key: {0}")]
    Key(#[from] PrivateKeyError),
    #[error("the CA certificate {0:?} does not match this private key")]
    Mismatch(String),
    #[error("{0:?} is not a CA certificate: it has no basic constraints with CA:TRUE")]
    NotAuthority(String),
    #[error("{0:?} cannot sign certificates: its key usage does not include keyCertSign")]
    MayNotSign(String),
    #[error(
        "{name:?} expired on {}, but the certificates would be valid from {}: renew it, or lock \
         again if the lock's epoch is wrong",
        date(*until), date(*now)
    )]
    Expired {
        name: String,
        /// End of the CA's validity period.
        until: Epoch,
        now: Epoch,
    },
    /// A certificate in the file did not sign the one before it.
    #[error(
        "{issuer:?} did not sign {subject:?}: expected the signing CA's certificate first, then the one \
         that signed it, and so on"
    )]
    Chain {
        /// The certificate being checked.
        subject: String,
        /// The next certificate in the file.
        issuer: String,
    },
    #[error(
        "{name:?} has a path length of {allowed}, but there are {below} intermediate CAs below it"
    )]
    PathLength {
        name: String,
        allowed: u32,
        /// Number of intermediate CAs below it, excluding leaf certificates.
        below: usize,
    },
    #[error(transparent)]
    Limit(#[from] LimitError),
}

impl Authority {
    /// Loads a user-supplied CA from its PEM certificate and private key (P-256, RSA or Ed25519,
    /// without a passphrase). For an intermediate CA, the parent certificates may follow in order.
    /// All except a self-signed root are then included with every issued certificate.
    ///
    /// `now` is the start of validity of the certificates to be issued.
    ///
    /// # Errors
    /// Returns [`ExternalCaError`] if the certificate and key cannot be parsed, do not match or are
    /// not allowed to sign.
    pub fn from_external(
        certificate_pem: &str,
        key_pem: &str,
        now: Epoch,
    ) -> Result<Self, ExternalCaError> {
        let mut certificates = Certificate::parse_all(certificate_pem)?;
        let key = KeyPair::parse(key_pem)?;
        check_chain(&certificates, now)?;
        let limits = SigningLimits::collect(&certificates)??;
        let certificate = certificates.remove(0);
        let subject = certificate.subject().to_owned();
        let parsed = parse_der(certificate.der())?;
        if *parsed.public_key().subject_public_key.data != *key.public() {
            return Err(ExternalCaError::Mismatch(subject));
        }
        let key_id = parsed
            .iter_extensions()
            .find_map(|extension| match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0.to_vec()),
                _ => None,
            })
            // Verifiers compare key identifiers only if the CA has one.
            .unwrap_or_else(|| key_identifier(key.public()));
        let signer = Signer::new(key, &key_id, parsed.subject().as_raw());
        let shown = std::iter::once(&certificate).chain(&certificates);
        let chain = shown.filter(|shown| !shown.is_self_issued()).cloned();
        Ok(Self {
            chain: chain.collect(),
            certificate,
            above: certificates,
            key_id,
            signer,
            limits,
        })
    }
}

/// Checks that each certificate is a CA, has not expired at `now`, and signed the one before it.
fn check_chain(certificates: &[Certificate], now: Epoch) -> Result<(), ExternalCaError> {
    let mut below: Option<(&Certificate, X509Certificate<'_>)> = None;
    for (depth, certificate) in certificates.iter().enumerate() {
        let name = || certificate.subject().to_owned();
        let parsed = parse_der(certificate.der())?;
        check_authority(certificate, &parsed, depth)?;
        if certificate.validity().not_after() < now {
            return Err(ExternalCaError::Expired {
                name: name(),
                until: certificate.validity().not_after(),
                now,
            });
        }
        if let Some((lower, lower_parsed)) = below
            && (lower_parsed.issuer().as_raw() != parsed.subject().as_raw()
                || lower_parsed
                    .verify_signature(Some(parsed.public_key()))
                    // Go and OpenSSL know more algorithms, such as ECDSA on P-521.
                    .is_err_and(|error| error != X509Error::SignatureUnsupportedAlgorithm))
        {
            return Err(ExternalCaError::Chain {
                subject: lower.subject().to_owned(),
                issuer: name(),
            });
        }
        below = Some((certificate, parsed));
    }
    Ok(())
}

fn check_authority(
    certificate: &Certificate,
    parsed: &X509Certificate<'_>,
    depth: usize,
) -> Result<(), ExternalCaError> {
    let name = || certificate.subject().to_owned();
    let unreadable =
        |error: X509Error| ExternalCaError::Certificate(CertificateError::Der(error.to_string()));
    // Version 1 has no extensions. Such a certificate can only be a root.
    if parsed.version() == X509Version::V1 && certificate.is_self_issued() {
        return Ok(());
    }
    let constraints = parsed.basic_constraints().map_err(unreadable)?;
    let Some(constraints) = constraints.filter(|constraints| constraints.value.ca) else {
        return Err(ExternalCaError::NotAuthority(name()));
    };
    if let Some(allowed) = constraints.value.path_len_constraint
        && usize::try_from(allowed).is_ok_and(|allowed| allowed < depth)
    {
        return Err(ExternalCaError::PathLength {
            name: name(),
            allowed,
            below: depth,
        });
    }
    let usage = parsed.key_usage().map_err(unreadable)?;
    if usage.is_some_and(|usage| !usage.value.key_cert_sign()) {
        return Err(ExternalCaError::MayNotSign(name()));
    }
    Ok(())
}
