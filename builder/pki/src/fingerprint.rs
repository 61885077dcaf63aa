use crate::{ClusterSecret, KeyLabel};
use std::fmt;
use std::str::FromStr;

/// A public identifier for a cluster secret: 16 bytes derived from it that reveal nothing about it.
/// Displayed as 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct SecretFingerprint([u8; Self::LENGTH]);

/// An error parsing a fingerprint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a secret's fingerprint is 32 hexadecimal digits")]
pub struct FingerprintError;

impl SecretFingerprint {
    /// Length in bytes.
    pub(crate) const LENGTH: usize = 16;

    pub(crate) const fn from_bytes(bytes: [u8; Self::LENGTH]) -> Self {
        Self(bytes)
    }

    pub(crate) const fn as_bytes(&self) -> &[u8; Self::LENGTH] {
        &self.0
    }
}

impl ClusterSecret {
    /// The secret's public identifier.
    pub fn fingerprint(&self) -> SecretFingerprint {
        SecretFingerprint(self.derive_bytes(&KeyLabel::new(["fingerprint"])))
    }
}

impl fmt::Display for SecretFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for SecretFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for SecretFingerprint {
    type Err = FingerprintError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let digit = |byte: u8| char::from(byte).to_digit(16);
        let (pairs, rest) = text.as_bytes().as_chunks::<2>();
        let bytes: Option<Vec<u8>> = pairs
            .iter()
            .map(|&[high, low]| u8::try_from(digit(high)? * 16 + digit(low)?).ok())
            .collect();
        let bytes = bytes.filter(|_| rest.is_empty());
        bytes
            .and_then(|bytes| bytes.try_into().ok())
            .map(Self)
            .ok_or(FingerprintError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprint_is_stable_and_round_trips() {
        // Computed with Python's hmac, as in the key derivation test.
        let print = ClusterSecret::from_bytes([7; 32]).fingerprint();
        assert_eq!(print.to_string(), "6c5e856cfa3d9139ac4ff399a02dcdfa");
        assert_eq!(print.to_string().parse(), Ok(print));
        assert_eq!(print.to_string().to_uppercase().parse(), Ok(print));
        assert_ne!(ClusterSecret::from_bytes([8; 32]).fingerprint(), print);
        for bad in ["", "00", &"0".repeat(31), &"0".repeat(33), &"x".repeat(32)] {
            assert_eq!(
                bad.parse::<SecretFingerprint>(),
                Err(FingerprintError),
                "{bad}"
            );
        }
    }
}
