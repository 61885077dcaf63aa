use crate::Validity;
use crate::spec::AltName;
use imgbuild_base::{Digest, Epoch};
use std::net::IpAddr;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::oid_registry::{OID_X509_EXT_EXTENDED_KEY_USAGE, OID_X509_EXT_SUBJECT_ALT_NAME};
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// A parsed X.509 certificate and its PEM text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    pem: String,
    der: Vec<u8>,
    subject: String,
    key: Digest,
    validity: Validity,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    #[error("expected one PEM block \"CERTIFICATE\", found {0}")]
    Blocks(usize),
    #[error("the PEM text cannot be read: {0}")]
    Pem(String),
    #[error("the certificate cannot be read: {0}")]
    Der(String),
}

impl Certificate {
    /// Parses PEM text with exactly one certificate, ignoring any surrounding text.
    ///
    /// # Errors
    /// Returns a [`CertificateError`] that describes the problem.
    pub fn parse(text: &str) -> Result<Self, CertificateError> {
        let blocks =
            pem::parse_many(text).map_err(|error| CertificateError::Pem(error.to_string()))?;
        let mut found = blocks.iter().filter(|block| block.tag() == "CERTIFICATE");
        match (found.next(), found.count()) {
            (Some(block), 0) => Self::from_der(block.contents().to_vec()),
            (None, _) => Err(CertificateError::Blocks(0)),
            (Some(_), more) => Err(CertificateError::Blocks(more + 1)),
        }
    }

    /// Parses PEM text with one or more certificates, preserving their order.
    ///
    /// # Errors
    /// Returns a [`CertificateError`] that describes the problem.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, CertificateError> {
        let blocks =
            pem::parse_many(text).map_err(|error| CertificateError::Pem(error.to_string()))?;
        let found: Vec<Self> = blocks
            .into_iter()
            .filter(|block| block.tag() == "CERTIFICATE")
            .map(|block| Self::from_der(block.into_contents()))
            .collect::<Result<_, _>>()?;
        if found.is_empty() {
            return Err(CertificateError::Blocks(0));
        }
        Ok(found)
    }

    /// Whether `bytes` is a DER-encoded certificate.
    pub fn is_der(bytes: &[u8]) -> bool {
        parse_der(bytes).is_ok()
    }

    /// Parses a DER certificate.
    ///
    /// # Errors
    /// Returns [`CertificateError`] if the input is not a certificate or has trailing bytes.
    pub fn from_der(der: Vec<u8>) -> Result<Self, CertificateError> {
        let parsed = parse_der(&der)?;
        // A CA may last for ever. Our own certificates lie well within the range of an `Epoch`.
        let instant = |time: x509_parser::time::ASN1Time| {
            Epoch::from_u32(u32::try_from(time.timestamp().max(0)).unwrap_or(u32::MAX))
        };
        let validity = Validity::from_certificate_times(
            instant(parsed.validity().not_before),
            instant(parsed.validity().not_after),
        );
        let subject = parsed.subject().to_string();
        let key = Digest::of(parsed.public_key().raw);
        let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        let pem = pem::encode_config(&pem::Pem::new("CERTIFICATE", der.clone()), config);
        Ok(Self {
            pem,
            der,
            subject,
            key,
            validity,
        })
    }

    /// Returns the certificate as one PEM block with LF line endings.
    pub fn pem(&self) -> &str {
        &self.pem
    }

    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// Returns the subject's distinguished name in human-readable form.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// Returns the SHA-256 of the public key (SubjectPublicKeyInfo, RFC 5280 4.1).
    pub const fn key(&self) -> Digest {
        self.key
    }

    pub const fn validity(&self) -> Validity {
        self.validity
    }

    /// Returns a digest of the subject, its other names and its purposes, which a renewal keeps. A CA has
    /// none.
    pub fn identify_holder(&self) -> Option<Digest> {
        let parsed = parse_der(&self.der).ok().filter(|parsed| !parsed.is_ca())?;
        let mut bytes = parsed.subject().as_raw().to_vec();
        for oid in [
            OID_X509_EXT_SUBJECT_ALT_NAME,
            OID_X509_EXT_EXTENDED_KEY_USAGE,
        ] {
            let extension = parsed.get_extension_unique(&oid).ok()?;
            bytes.extend(extension.map_or(&[][..], |extension| extension.value));
        }
        Some(Digest::of(&bytes))
    }

    pub fn common_name(&self) -> Option<String> {
        let parsed = parse_der(&self.der).ok()?;
        let name = parsed.subject().iter_common_name().last()?.as_str().ok()?;
        Some(name.to_owned())
    }

    /// Returns the DNS names and addresses among the subject's other names.
    pub fn alt_names(&self) -> Vec<AltName> {
        let parsed = parse_der(&self.der).ok();
        let extension = parsed
            .as_ref()
            .and_then(|parsed| parsed.subject_alternative_name().ok()?);
        let convert = |name: &GeneralName<'_>| match *name {
            GeneralName::DNSName(name) => Some(AltName::Dns(name.to_ascii_lowercase())),
            GeneralName::IPAddress(bytes) => <[u8; 4]>::try_from(bytes)
                .map(IpAddr::from)
                .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
                .map(AltName::Ip)
                .ok(),
            _ => None,
        };
        let names = extension
            .iter()
            .flat_map(|names| &names.value.general_names);
        names.filter_map(convert).collect()
    }

    /// Whether a TLS client may present it. Without an extended key usage, any use is allowed.
    pub fn is_valid_for_clients(&self) -> bool {
        parse_der(&self.der).is_ok_and(|parsed| match parsed.extended_key_usage() {
            Ok(Some(usage)) => usage.value.client_auth || usage.value.any,
            other => other.is_ok(),
        })
    }

    /// Whether it has the form of serial number and key identifier that every version of imgbuild writes.
    /// OpenSSL, cfssl and kubeadm take SHA-1 for the identifier, or write none.
    pub fn is_from_imgbuild(&self) -> bool {
        parse_der(&self.der).is_ok_and(|parsed| {
            let key = Digest::of(&parsed.public_key().subject_public_key.data);
            let has_key_id = parsed.iter_extensions().any(|extension| {
                matches!(extension.parsed_extension(),
                    ParsedExtension::SubjectKeyIdentifier(id) if id.0 == &key.as_bytes()[..20])
            });
            has_key_id && parsed.raw_serial().len() == 20
        })
    }

    /// Whether the certificate is self-issued (RFC 5280 3.2).
    pub fn is_self_issued(&self) -> bool {
        parse_der(&self.der).is_ok_and(|read| read.subject().as_raw() == read.issuer().as_raw())
    }

    /// Returns the SHA-256 of the DER encoding, formatted like `openssl x509 -fingerprint -sha256`.
    pub fn fingerprint(&self) -> String {
        let digest = Digest::of(&self.der);
        let bytes: Vec<String> = digest
            .as_bytes()
            .iter()
            .map(|b| format!("{b:02X}"))
            .collect();
        bytes.join(":")
    }

    /// Whether `other` has the same subject but a different key of the same type, as the CAs of two
    /// different clusters do.
    pub fn is_namesake_of(&self, other: &Self) -> bool {
        let (Ok(one), Ok(two)) = (parse_der(&self.der), parse_der(&other.der)) else {
            return false;
        };
        let (one, two) = (one.public_key().raw, two.public_key().raw);
        // Keys of the same type have encodings of the same length.
        self.subject == other.subject && one.len() == two.len() && one != two
    }
}

/// Parses `der` as a certificate, rejecting trailing bytes.
pub(crate) fn parse_der(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    match X509Certificate::from_der(der) {
        Ok(([], certificate)) => Ok(certificate),
        Ok((rest, _)) => Err(CertificateError::Der(format!(
            "{} trailing bytes",
            rest.len()
        ))),
        Err(error) => Err(CertificateError::Der(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::assert_matches;

    #[test]
    fn requires_exactly_one_certificate_block() {
        assert_eq!(Certificate::parse("text"), Err(CertificateError::Blocks(0)));
        let junk = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        assert_eq!(
            Certificate::parse(&junk.repeat(2)),
            Err(CertificateError::Blocks(2))
        );
        assert_matches!(Certificate::parse(junk), Err(CertificateError::Der(_)));
    }

    proptest! {
        #[test]
        fn rejects_arbitrary_der_without_panicking(der in prop::collection::vec(any::<u8>(), 0..300)) {
            prop_assert!(Certificate::from_der(der).is_err());
        }
    }
}
