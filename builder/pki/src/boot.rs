//! A cluster's custom Secure Boot keys: the platform key (PK and KEK), which controls what the
//! firmware trusts, and the signing key (db), which signs all code that runs.
//!
//! Signatures are deterministic, so a recorded signature can be reused instead of signing again.
//! This allows building a release without the platform key, and rebuilding it bit for bit without
//! any key.

use crate::authority::key_identifier;
use crate::certificate::parse_der;
use crate::key::{KeyPair, rsa_sha256};
use crate::pkcs7::{self, Authenticode};
use crate::validity::to_date_time;
use crate::{Certificate, ClusterSecret, KeptKey, KeyKind, KeyLabel, PrivateText};
use imgbuild_base::{AnyError, ClusterName, Digest, Epoch, Failure};
use rcgen::{CertificateParams, DistinguishedName, DnType, IsCa, KeyIdMethod, SigningKey as _};
use rsa::pkcs8::DecodePublicKey as _;
use rsa::traits::PublicKeyParts as _;
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use zeroize::Zeroizing;

/// 1 January 2100. Firmware ignores expiry.
const VALID_UNTIL: Epoch = Epoch::from_u32(4_102_444_800);
const SIGNATURE_TAG: &str = "IMGBUILD SIGNATURE";

struct BootKey {
    certificate: Certificate,
    private: Option<KeyPair>,
}

pub struct BootKeys {
    platform: BootKey,
    signing: BootKey,
    /// Signatures loaded from a file or created so far.
    recorded: Mutex<BTreeSet<Vec<u8>>>,
}

impl fmt::Debug for BootKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BootKeys({})", self.certificate().subject())
    }
}

fn unusable_key_error(error: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    Failure::Recipe.error(error)
}

fn signing_name(replaced: u32) -> String {
    format!("imgbuild signing key {}", u64::from(replaced) + 1)
}

impl BootKey {
    /// Derives a key and its certificate. Firmware and nodes match the certificate byte for byte,
    /// so its content must never change.
    fn derive(secret: &ClusterSecret, cluster: &ClusterName, name: &str) -> Result<Self, AnyError> {
        let label = KeyLabel::new(["secure-boot", name]);
        let key = KeyPair::derive(secret, &label, KeyKind::Rsa2048).map_err(unusable_key_error)?;
        let id = key_identifier(key.public());
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params
            .distinguished_name
            .push(DnType::OrganizationName, cluster.as_str());
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::ExplicitNoCa;
        params.not_before = to_date_time(BootKeys::VALID_FROM);
        params.not_after = to_date_time(VALID_UNTIL);
        params.serial_number = Some([&[1], &id[..15]].concat().into());
        params.key_identifier_method = KeyIdMethod::PreSpecified(id);
        let der = params
            .self_signed(&key)
            .map_err(unusable_key_error)?
            .der()
            .to_vec();
        Ok(Self {
            certificate: Certificate::from_der(der).map_err(unusable_key_error)?,
            private: Some(key),
        })
    }

    fn new(certificate: Certificate, private: Option<&str>) -> Result<Self, AnyError> {
        if public_key(&certificate).is_none_or(|key| key.n().bit_width() != 2048) {
            return Err(unusable_key_error("the certificate is not for RSA with 2048 bits, the only kind that all firmware supports")
                .hint("create a pair with `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=boot -keyout boot.key -out boot.crt`"));
        }
        let private = private
            .map(KeyPair::parse)
            .transpose()
            .map_err(unusable_key_error)?;
        if let Some(key) = &private
            && !is_signed_by(
                &certificate,
                b"",
                &key.sign(b"").map_err(unusable_key_error)?,
            )
        {
            return Err(unusable_key_error(
                "the private key does not belong to the certificate",
            ));
        }
        Ok(Self {
            certificate,
            private,
        })
    }
}

impl BootKeys {
    /// 1 January 2020.
    pub const VALID_FROM: Epoch = Epoch::from_u32(1_577_836_800);

    /// Derives the keys of a cluster whose signing key has been rotated `replaced` times.
    pub fn derive(
        secret: &ClusterSecret,
        cluster: &ClusterName,
        replaced: u32,
    ) -> Result<Self, AnyError> {
        let name = signing_name(replaced);
        let source = secret.source_of(&KeptKey::SigningKey(replaced));
        Self::with_signing_key(secret, cluster, BootKey::derive(source, cluster, &name)?)
    }

    /// Like [`Self::derive`], but with a user-supplied signing key. Both arguments are PEM.
    pub fn with_external_key(
        secret: &ClusterSecret,
        cluster: &ClusterName,
        certificate: &str,
        key: &str,
    ) -> Result<Self, AnyError> {
        let certificate = Certificate::parse(certificate).map_err(unusable_key_error)?;
        Self::with_signing_key(secret, cluster, BootKey::new(certificate, Some(key))?)
    }

    fn with_signing_key(
        secret: &ClusterSecret,
        cluster: &ClusterName,
        signing: BootKey,
    ) -> Result<Self, AnyError> {
        let secret = secret.source_of(&KeptKey::PlatformKey);
        Ok(Self {
            platform: BootKey::derive(secret, cluster, "imgbuild platform key")?,
            signing,
            recorded: Mutex::default(),
        })
    }

    /// Parses the output of [`Self::public_pem`] or [`Self::signing_pem`].
    pub fn parse(text: &str) -> Result<Self, AnyError> {
        let certificates = Certificate::parse_all(text).unwrap_or_default();
        let Ok([signing, platform]) = <[Certificate; 2]>::try_from(certificates) else {
            return Err(unusable_key_error(
                "expected the certificates of the signing key and of the platform key",
            )
            .hint("`imgbuild secret boot-key NAME --out FILE` writes such a file"));
        };
        let signatures = pem::parse_many(text)
            .map_err(unusable_key_error)?
            .into_iter()
            .filter(|block| block.tag() == SIGNATURE_TAG);
        Ok(Self {
            platform: BootKey::new(platform, None)?,
            signing: BootKey::new(signing, text.contains("PRIVATE KEY").then_some(text))?,
            recorded: Mutex::new(signatures.map(pem::Pem::into_contents).collect()),
        })
    }

    /// Returns both certificates and all recorded signatures as PEM.
    pub fn public_pem(&self) -> String {
        let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        let mut text = [self.certificate().pem(), self.platform_certificate().pem()].concat();
        for signature in self.lock_recorded().iter() {
            text += &pem::encode_config(&pem::Pem::new(SIGNATURE_TAG, signature.clone()), config);
        }
        text
    }

    /// Like [`Self::public_pem`], but includes the private signing key.
    pub fn signing_pem(&self) -> Result<PrivateText, AnyError> {
        let key = self
            .signing
            .private
            .as_ref()
            .ok_or_else(|| unusable_key_error("the private signing key is missing"))?;
        let text = [
            key.to_pem().map_err(unusable_key_error)?.expose(),
            &self.public_pem(),
        ]
        .concat();
        Ok(PrivateText::new(Zeroizing::new(text)))
    }

    /// The certificate of the signing key.
    pub const fn certificate(&self) -> &Certificate {
        &self.signing.certificate
    }

    pub const fn platform_certificate(&self) -> &Certificate {
        &self.platform.certificate
    }

    /// Returns the SHA-256 of the signing certificate, which nodes use to identify it.
    pub fn signer(&self) -> Digest {
        Digest::of(self.certificate().der())
    }

    /// Whether the certificate subjects match this cluster. `replaced` is as in [`Self::derive`],
    /// or `None` for a user-supplied signing key. This catches mistakes, not forgeries.
    pub fn are_named_for(&self, cluster: &ClusterName, replaced: Option<u32>) -> bool {
        let is_current = |replaced| {
            self.certificate()
                .subject()
                .ends_with(&signing_name(replaced))
        };
        self.platform_certificate()
            .subject()
            .starts_with(&format!("O={cluster},"))
            && replaced.is_none_or(is_current)
    }

    /// Creates a raw signature with the signing key.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, AnyError> {
        self.sign_with(&self.signing, message)
    }

    /// Creates the Authenticode signature of the EFI binary with this digest.
    pub fn sign_program(&self, digest: Digest) -> Result<Vec<u8>, AnyError> {
        let program = Authenticode(digest);
        let signature = self.sign(&program.message())?;
        program
            .encode(self.certificate(), &signature)
            .map_err(unusable_key_error)
    }

    /// Signs an update of PK, KEK or db with the platform key.
    pub fn sign_variable(&self, message: &[u8]) -> Result<Vec<u8>, AnyError> {
        let signature = self.sign_with(&self.platform, message)?;
        pkcs7::encode_detached_signature(self.platform_certificate(), &signature)
            .map_err(unusable_key_error)
    }

    fn sign_with(&self, key: &BootKey, message: &[u8]) -> Result<Vec<u8>, AnyError> {
        if let Some(private) = &key.private {
            let signature = private.sign(message).map_err(unusable_key_error)?;
            self.lock_recorded().insert(signature.clone());
            return Ok(signature);
        }
        let fits = |signature: &&Vec<u8>| is_signed_by(&key.certificate, message, signature);
        self.lock_recorded().iter().find(fits).cloned().ok_or_else(|| {
            Failure::Verify.error(format!(
                "this build differs from the one that {:?} signed, and its private key is not available",
                key.certificate.subject()
            ))
        })
    }

    fn lock_recorded(&self) -> MutexGuard<'_, BTreeSet<Vec<u8>>> {
        self.recorded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn public_key(certificate: &Certificate) -> Option<rsa::PublicKey> {
    rsa::PublicKey::from_public_key_der(parse_der(certificate.der()).ok()?.public_key().raw).ok()
}

/// Verifies a signature created by [`BootKeys::sign`].
pub fn is_signed_by(certificate: &Certificate, message: &[u8], signature: &[u8]) -> bool {
    let digest = Digest::of(message);
    public_key(certificate).is_some_and(|key| {
        key.verify(rsa_sha256(), digest.as_bytes(), signature)
            .is_ok()
    })
}

/// Verifies a signature created by [`BootKeys::sign_program`] and returns the signer if it is
/// valid.
pub fn program_signer(digest: Digest, signature: &[u8]) -> Option<Certificate> {
    let program = Authenticode(digest);
    let (signer, signature) = program.decode(signature)?;
    is_signed_by(&signer, &program.message(), signature).then_some(signer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(replaced: u32) -> BootKeys {
        let secret = ClusterSecret::from_bytes([7; 32]);
        BootKeys::derive(&secret, &"home".parse().unwrap(), replaced).unwrap()
    }

    /// Firmware that has enrolled these certificates would reject signatures made with different
    /// ones.
    #[test]
    fn derived_certificates_are_stable() {
        let (first, second) = (keys(0), keys(1));
        assert_eq!(
            Digest::of(first.public_pem().as_bytes()).short(),
            "f1406418"
        );
        assert_eq!(
            first.platform_certificate().der(),
            second.platform_certificate().der()
        );
        assert_ne!(first.certificate().key(), second.certificate().key());
    }

    #[test]
    fn only_recorded_signatures_are_available_without_the_key() {
        let keys = keys(0);
        let (signed, other) = (Digest::of(b"signed"), Digest::of(b"other"));
        let signature = keys.sign_program(signed).unwrap();
        assert!(program_signer(signed, &signature).is_some());
        assert!(program_signer(other, &signature).is_none());

        let public = BootKeys::parse(&keys.public_pem()).unwrap();
        assert_eq!(public.sign_program(signed).unwrap(), signature);
        assert!(public.sign_program(other).is_err());

        let exported = BootKeys::parse(keys.signing_pem().unwrap().expose()).unwrap();
        assert_eq!(
            exported.sign_program(other).unwrap(),
            keys.sign_program(other).unwrap()
        );
        assert!(exported.sign_variable(b"another db").is_err());
    }
}
