use serde::Serialize;

/// The algorithm and size of a key pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum KeyKind {
    /// ECDSA on the curve P-256 (FIPS 186-5), with SHA-256.
    P256,
    /// 2048-bit RSA, using PKCS #1 v1.5 signatures with SHA-256 (RFC 8017).
    #[strum(serialize = "rsa-2048")]
    Rsa2048,
    /// 4096-bit RSA, with the same signature scheme.
    #[strum(serialize = "rsa-4096")]
    Rsa4096,
    /// Ed25519 (RFC 8032, and RFC 8410 for certificates).
    Ed25519,
}

impl KeyKind {
    pub const ALL: [Self; 4] = [Self::P256, Self::Rsa2048, Self::Rsa4096, Self::Ed25519];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    /// Whether the key supports key encipherment (RFC 5280 4.2.1.3). TLS 1.2 without forward
    /// secrecy uses it, and kubeadm's certificates allow it.
    pub const fn enciphers(self) -> bool {
        matches!(self, Self::Rsa2048 | Self::Rsa4096)
    }
}
