mod external;
mod limits;
mod signer;

pub use external::ExternalCaError;
pub use limits::LimitError;

use crate::certificate::parse_der;
use crate::key::KeyPair;
use crate::serial::{CertificateContent, Subject, derive_serial};
use crate::spec::{AltName, AuthoritySpec, CertificateUsage, LeafSpec};
use crate::validity::to_date_time;
use crate::{
    Certificate, CertificateError, ClusterSecret, KeptKey, KeyLabel, PrivateKeyError, PrivateText,
};
use imgbuild_base::{Classified, DAY, Epoch, ErrorClass, Failure, date};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyIdMethod, KeyUsagePurpose, SanType, SerialNumber,
};

/// Maximum length of a common name in characters (RFC 5280 A.1, `ub-common-name`).
const COMMON_NAME_MAX: usize = 64;

/// A certificate and its private key.
pub struct Issued {
    pub certificate: Certificate,
    /// Intermediate certificates, nearest first. Empty unless the CA is user-supplied and is itself
    /// signed by another CA.
    pub chain: Vec<Certificate>,
    /// The private key as PKCS #8 PEM.
    pub key: PrivateText,
}

impl Issued {
    /// Returns the PEM file to present to peers: the certificate followed by its chain.
    pub fn pem(&self) -> String {
        std::iter::once(&self.certificate)
            .chain(&self.chain)
            .map(Certificate::pem)
            .collect()
    }
}

#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    #[error("the common name {0:?} has {1} characters: expected 1 to {COMMON_NAME_MAX}")]
    CommonName(String, usize),
    #[error("the alternative name {0:?} is not a DNS name")]
    AltName(String),
    #[error(
        "the certificate for {name:?} would be valid from {} to {}, but the CA's own is valid only \
         from {} to {}",
        date(*leaf_from), date(*leaf_until), date(*from), date(*until)
    )]
    OutsideAuthority {
        name: String,
        /// Start of the requested validity period.
        leaf_from: Epoch,
        /// End of the requested validity period.
        leaf_until: Epoch,
        /// Start of the CA's validity period.
        from: Epoch,
        /// End of the CA's validity period.
        until: Epoch,
    },
    /// A constraint in the CA's certificate or its chain forbids this certificate.
    #[error(transparent)]
    Limit(#[from] LimitError),
    #[error(transparent)]
    Key(#[from] PrivateKeyError),
    /// The generated certificate cannot be parsed.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("the certificate for {0:?} cannot be encoded: {1}")]
    Encoding(String, rcgen::Error),
}

impl Classified for IssueError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::OutsideAuthority {
                leaf_until, until, ..
            } if leaf_until >= until => {
                let excess = leaf_until.seconds() - until.seconds();
                Failure::Recipe.hint(format!(
                    "reduce its validity by at least {} days (--days, or `leaf_days` in [pki]), or renew \
                     the CA",
                    excess.div_ceil(DAY)
                ))
            }
            Self::CommonName(..)
            | Self::AltName(_)
            | Self::Limit(_)
            | Self::OutsideAuthority { .. } => Failure::Recipe.into(),
            _ => Failure::Other.into(),
        }
    }
}

/// A certificate authority: its certificate and signing key. The key is only accessible through
/// [`Authority::expose_key`].
pub struct Authority {
    certificate: Certificate,
    /// The chain that must be presented along with each issued certificate.
    chain: Vec<Certificate>,
    /// The known parent CAs, nearest first.
    above: Vec<Certificate>,
    key_id: Vec<u8>,
    signer: signer::Signer,
    limits: limits::SigningLimits,
}

impl Authority {
    /// Derives a self-signed CA from `secret` that can only sign leaf certificates (path length 0).
    /// The same secret and label with a later validity period give a new certificate for the same
    /// key, so existing certificates stay trusted.
    ///
    /// # Errors
    /// Returns [`IssueError`] if the certificate cannot be encoded.
    pub fn derive(secret: &ClusterSecret, spec: &AuthoritySpec) -> Result<Self, IssueError> {
        let secret = secret.source_of(&KeptKey::Authority(spec.generation));
        let name = check_common_name(&spec.common_name)?;
        let label = label_for_generation(&spec.label, spec.generation);
        let key = KeyPair::derive(secret, &label, spec.kind)?;
        let key_id = key_identifier(key.public());
        let mut params = CertificateParams::default();
        params.distinguished_name = distinguished_name(Some(name), None);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyCertSign,
            KeyUsagePurpose::CrlSign,
        ];
        if key.supports_encipherment() {
            params.key_usages.push(KeyUsagePurpose::KeyEncipherment);
        }
        let content = CertificateContent {
            issuer: &key_id,
            public: key.public(),
            validity: spec.validity,
            subject: Subject::Authority(name),
        };
        fill_derived_fields(&mut params, &key_id, &content);
        let made = params
            .self_signed(&key)
            .map_err(|error| IssueError::Encoding(name.to_owned(), error))?;
        Ok(Self {
            certificate: Certificate::from_der(made.der().to_vec())?,
            chain: Vec::new(),
            above: Vec::new(),
            signer: signer::Signer::new(key, &key_id, parse_der(made.der())?.subject().as_raw()),
            key_id,
            limits: limits::SigningLimits::default(),
        })
    }

    /// Returns the CA certificate.
    pub const fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// Returns the parent CAs supplied by the user, nearest first. OpenSSL, and therefore Python,
    /// only trusts a certificate if it has the full chain up to a self-signed root.
    pub fn above(&self) -> &[Certificate] {
        &self.above
    }

    /// Whether the chain ends in a self-signed certificate.
    pub fn has_root(&self) -> bool {
        let last = self.above.last().unwrap_or(&self.certificate);
        last.is_self_issued()
    }

    /// Exports the private key as PKCS #8 PEM, for use with other tools. It must never be put in an
    /// image.
    ///
    /// # Errors
    /// Returns [`PrivateKeyError::Encoding`] if the key cannot be encoded.
    pub fn expose_key(&self) -> Result<PrivateText, PrivateKeyError> {
        self.signer.key.to_pem()
    }

    /// Derives a key from `secret` and issues the certificate that `spec` describes.
    ///
    /// # Errors
    /// Returns [`IssueError`] if a name is invalid or the validity period exceeds the CA's.
    pub fn issue(&self, secret: &ClusterSecret, spec: &LeafSpec) -> Result<Issued, IssueError> {
        let (common_name, organisation) =
            (spec.common_name.as_deref(), spec.organisation.as_deref());
        // Go and OpenSSL reject an empty subject.
        let name = check_common_name(common_name.or(organisation).unwrap_or_default())?;
        self.limits.check(&spec.names, spec.usage)?;
        let own = self.certificate.validity();
        if spec.validity.not_before() < own.not_before()
            || spec.validity.not_after() > own.not_after()
        {
            return Err(IssueError::OutsideAuthority {
                name: name.to_owned(),
                leaf_from: spec.validity.not_before(),
                leaf_until: spec.validity.not_after(),
                from: own.not_before(),
                until: own.not_after(),
            });
        }
        let label = label_for_generation(&spec.label, spec.generation);
        let key = KeyPair::derive(secret, &label, spec.kind)?;
        let mut params = CertificateParams::default();
        params.distinguished_name = distinguished_name(common_name, organisation);
        params.subject_alt_names = spec
            .names
            .iter()
            .map(|name| match name {
                AltName::Ip(address) => Ok(SanType::IpAddress(*address)),
                AltName::Dns(name) => name
                    .as_str()
                    .try_into()
                    .map(SanType::DnsName)
                    .map_err(|_| IssueError::AltName(name.clone())),
            })
            .collect::<Result<_, _>>()?;
        params.is_ca = IsCa::ExplicitNoCa;
        // RFC 8813 3: signing-only keys must not claim key encipherment.
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        if spec.kind.enciphers() {
            params.key_usages.push(KeyUsagePurpose::KeyEncipherment);
        }
        params.extended_key_usages = match spec.usage {
            CertificateUsage::Server => vec![ExtendedKeyUsagePurpose::ServerAuth],
            CertificateUsage::Client => vec![ExtendedKeyUsagePurpose::ClientAuth],
            CertificateUsage::ServerAndClient => vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ],
        };
        let key_id = key_identifier(key.public());
        let content = CertificateContent {
            issuer: &self.key_id,
            public: key.public(),
            validity: spec.validity,
            subject: Subject::Leaf(spec),
        };
        fill_derived_fields(&mut params, &key_id, &content);
        let made = (self.signer.sign(&params, &key))
            .map_err(|error| IssueError::Encoding(name.to_owned(), error))?;
        Ok(Issued {
            certificate: Certificate::from_der(made)?,
            chain: self.chain.clone(),
            key: key.to_pem()?,
        })
    }
}

fn label_for_generation(label: &KeyLabel, generation: u32) -> KeyLabel {
    label.clone().with(generation.to_string())
}

fn check_common_name(name: &str) -> Result<&str, IssueError> {
    match name.chars().count() {
        1..=COMMON_NAME_MAX => Ok(name),
        count => Err(IssueError::CommonName(name.to_owned(), count)),
    }
}

fn distinguished_name(common_name: Option<&str>, organisation: Option<&str>) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    if let Some(organisation) = organisation {
        name.push(DnType::OrganizationName, organisation);
    }
    if let Some(common_name) = common_name {
        name.push(DnType::CommonName, common_name);
    }
    name
}

/// The first 160 bits of the SHA-256 of the public key (RFC 7093 2, method 1).
pub(crate) fn key_identifier(public: &[u8]) -> Vec<u8> {
    imgbuild_base::Digest::of(public).as_bytes()[..20].to_vec()
}

/// Fills in the derived fields: key identifiers, validity and serial number.
fn fill_derived_fields(
    params: &mut CertificateParams,
    key_id: &[u8],
    content: &CertificateContent<'_>,
) {
    params.not_before = to_date_time(content.validity.not_before());
    params.not_after = to_date_time(content.validity.not_after());
    params.key_identifier_method = KeyIdMethod::PreSpecified(key_id.to_vec());
    params.use_authority_key_identifier_extension = true;
    params.serial_number = Some(SerialNumber::from(derive_serial(content)));
}
