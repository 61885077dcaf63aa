use crate::{KeptKey, KeyLabel, PrivateText};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hkdf::Hkdf;
use hmac::{Hmac, KeyInit, Mac};
use imgbuild_base::Digest;
use sha2::Sha256;
use zeroize::{Zeroize, Zeroizing};

/// Prefix of the secret's line. The number is the format version.
const TAG: &str = "imgbuild-secret-1";

/// Key derivation salt (RFC 5869 2.2), which separates imgbuild from any other use of the same 32
/// bytes. Changing it changes every key of every cluster.
const SALT: &[u8] = b"imgbuild cluster secret, derivation 1";

/// Length in bytes of the checksum after the secret, which makes a typo an error rather than a
/// different cluster.
const CHECKSUM: usize = 4;

/// The root of all of a cluster's keys: 32 bytes from the operating system's random source.
///
/// The file format is a comment followed by one line, `imgbuild-secret-1 <base64>`. The base64
/// encodes the 32 bytes and the first four bytes of a SHA-256 of the tag and the secret. The type
/// does not implement `Debug` and is zeroized on drop.
#[derive(Clone)]
pub struct ClusterSecret {
    bytes: Zeroizing<[u8; 32]>,
    /// The secret that this one has replaced, and the keys that it still provides.
    pub(crate) former: Option<(Box<Self>, Vec<KeptKey>)>,
}

/// An error parsing or generating a secret. Messages never include the input.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    #[error("it contains no secret: expected a line that starts with \"{TAG}\"")]
    Missing,
    #[error("line {0} comes after the secret: expected one line that starts with \"{TAG}\"")]
    Several(usize),
    #[error("line {0} is not a secret: expected it to start with \"{TAG}\"")]
    Tag(usize),
    #[error(
        "line {0}: what follows \"{TAG}\" is not the base64 of a secret (48 characters): it is \
         truncated or corrupt"
    )]
    Encoding(usize),
    #[error("line {0}: the secret's checksum does not match: a character was changed")]
    Checksum(usize),
    #[error(
        "it is not a text file: it was replaced, or an editor saved it in a different encoding"
    )]
    NoText,
    #[error("cannot get random bytes from the operating system: {0}")]
    Random(String),
}

impl ClusterSecret {
    /// The first word of the line that holds a secret.
    pub const TAG: &str = TAG;
    /// The length of that line in bytes: the tag, a space and the base64.
    pub const LINE_LENGTH: usize = TAG.len() + 1 + (32 + CHECKSUM) / 3 * 4;

    /// Creates a secret from raw bytes, for tests and externally stored secrets. The bytes must
    /// come from a random source.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self {
            bytes: Zeroizing::new(bytes),
            former: None,
        }
    }

    /// Generates a secret from the operating system's random source. This is imgbuild's only source
    /// of randomness.
    ///
    /// # Errors
    /// Returns [`SecretError::Random`] if the random source fails.
    pub fn generate() -> Result<Self, SecretError> {
        let mut bytes = Zeroizing::new([0; 32]);
        getrandom::fill(bytes.as_mut_slice())
            .map_err(|error| SecretError::Random(error.to_string()))?;
        Ok(Self::from_bytes(*bytes))
    }

    /// Parses a secret file, ignoring blank lines and lines that start with `#`.
    ///
    /// # Errors
    /// Returns a [`SecretError`] with the line number, but never the line's content.
    pub fn parse(text: &str) -> Result<Self, SecretError> {
        let mut found = None;
        // Windows editors may add a byte order mark.
        let text = text.trim_start_matches('\u{feff}');
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if found.is_some() {
                return Err(SecretError::Several(number));
            }
            found = Some(Self::parse_line(number, line)?);
        }
        found.ok_or(SecretError::Missing)
    }

    fn parse_line(number: usize, line: &str) -> Result<Self, SecretError> {
        let (tag, encoded) = line.split_once(' ').ok_or(SecretError::Tag(number))?;
        if tag != TAG {
            return Err(SecretError::Tag(number));
        }
        let decoded = STANDARD
            .decode(encoded.trim())
            .map(Zeroizing::new)
            .map_err(|_| SecretError::Encoding(number))?;
        let (secret, checksum) = decoded
            .split_first_chunk::<32>()
            .filter(|(_, rest)| rest.len() == CHECKSUM)
            .ok_or(SecretError::Encoding(number))?;
        let secret = Self::from_bytes(*secret);
        if self::tagged_checksum(TAG, secret.bytes.as_slice()) != checksum {
            return Err(SecretError::Checksum(number));
        }
        Ok(secret)
    }

    /// Serialises the secret in the format that [`ClusterSecret::parse`] reads.
    pub fn to_text(&self) -> PrivateText {
        let mut bytes = Zeroizing::new(self.bytes.to_vec());
        bytes.extend(tagged_checksum(TAG, self.bytes.as_slice()));
        let encoded = Zeroizing::new(STANDARD.encode(&*bytes));
        PrivateText::new(Zeroizing::new(format!(
            "# Every key of one etcd cluster is derived from this secret. Anyone who has it can sign for the cluster:\n\
             # keep it as you would keep the key of a certificate authority, and keep a copy.\n\
             {TAG} {}\n",
            *encoded
        )))
    }

    /// Returns the raw bytes.
    pub(crate) fn into_bytes(self) -> Zeroizing<[u8; 32]> {
        self.bytes
    }

    /// Derives `N` bytes for `purpose` and `label` with HKDF-SHA256 (RFC 5869).
    pub(crate) fn expand<const N: usize>(
        &self,
        purpose: &str,
        label: &KeyLabel,
    ) -> Zeroizing<[u8; N]> {
        const { assert!(N <= 255 * 32, "HKDF-SHA256 gives at most 255 blocks") };
        let mut out = Zeroizing::new([0; N]);
        Hkdf::<Sha256>::new(Some(SALT), self.bytes.as_slice())
            .expand(&label.encode(purpose), out.as_mut_slice())
            .expect("the length was checked when this was compiled");
        out
    }

    /// Derives pseudorandom bytes for `label`, for uses such as machine IDs and tokens. They are
    /// deterministic and reveal nothing about the secret.
    pub fn derive_bytes<const N: usize>(&self, label: &KeyLabel) -> [u8; N] {
        let bytes = self.expand("bytes", label);
        *bytes
    }

    /// Returns the HMAC-SHA256 (RFC 2104) of `bytes` under a key derived for `label`. Unlike a
    /// plain digest, it cannot be used to confirm a guess without the secret, so it is safe to
    /// record for data that depends on private keys.
    pub fn keyed_digest(&self, label: &KeyLabel, bytes: &[u8]) -> Digest {
        let mut key = self.expand::<32>("digest", label);
        let mut mac =
            Hmac::<Sha256>::new_from_slice(key.as_slice()).expect("HMAC takes a key of any length");
        key.zeroize();
        mac.update(bytes);
        Digest::from_bytes(mac.finalize().into_bytes().into())
    }
}

/// Returns a truncated SHA-256 of a format's tag and content.
pub(crate) fn tagged_checksum(tag: &str, content: &[u8]) -> [u8; CHECKSUM] {
    let mut keyed = Zeroizing::new(tag.as_bytes().to_vec());
    keyed.extend_from_slice(content);
    let digest = Digest::of(&keyed);
    let mut first = [0; CHECKSUM];
    first.copy_from_slice(&digest.as_bytes()[..CHECKSUM]);
    first
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn line(text: &str) -> &str {
        text.lines().last().unwrap()
    }

    #[test]
    fn text_format_is_stable() {
        let text = ClusterSecret::from_bytes([7; 32]).to_text();
        assert_eq!(
            line(text.expose()),
            "imgbuild-secret-1 BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwdOreLE"
        );
    }

    #[test]
    fn key_derivation_is_stable() {
        // Computed with Python's hmac; a change here breaks every existing cluster.
        let secret = ClusterSecret::from_bytes([7; 32]);
        let bytes: [u8; 16] = secret.derive_bytes(&KeyLabel::new(["machine-id", "n1"]));
        let hex: String = bytes.iter().map(|b| format!("{b:02x}")).collect();
        assert_eq!(hex, "8724404daa08ec210f148b5a5c2f36f5");
    }

    #[test]
    fn generated_secrets_differ() {
        let one = ClusterSecret::generate().unwrap();
        let two = ClusterSecret::generate().unwrap();
        assert_ne!(*one.bytes, *two.bytes);
    }

    #[test]
    fn parse_errors_are_specific_and_omit_the_secret() {
        let good = ClusterSecret::from_bytes([7; 32]).to_text();
        let good = line(good.expose());
        let edited = format!("\u{feff}# kept\r\n{good} \r\n\r\n");
        assert!(ClusterSecret::parse(&edited).is_ok());
        let parse = |text: &str| ClusterSecret::parse(text).err().unwrap();
        assert_eq!(parse("# only a comment\n\n"), SecretError::Missing);
        assert_eq!(parse("imgbuild-secret-2 abc"), SecretError::Tag(1));
        assert_eq!(parse("#\nnonsense"), SecretError::Tag(2));
        assert_eq!(parse(&good[..good.len() - 4]), SecretError::Encoding(1));
        assert_eq!(parse(&format!("{TAG} ???")), SecretError::Encoding(1));
        assert_eq!(parse(&good.replace("Bwc", "Cwc")), SecretError::Checksum(1));
        assert_eq!(parse(&format!("{good}\n{good}")), SecretError::Several(2));
    }

    #[test]
    fn different_purposes_and_labels_give_different_output() {
        let secret = ClusterSecret::from_bytes([1; 32]);
        let (a, b) = (KeyLabel::new(["a"]), KeyLabel::new(["b"]));
        assert_ne!(secret.derive_bytes::<32>(&a), secret.derive_bytes::<32>(&b));
        assert_ne!(secret.derive_bytes::<32>(&a), *secret.expand("digest", &a));
        assert_ne!(secret.keyed_digest(&a, b"x"), secret.keyed_digest(&b, b"x"));
        assert_ne!(
            secret.keyed_digest(&a, b"x"),
            ClusterSecret::from_bytes([2; 32]).keyed_digest(&a, b"x")
        );
    }

    proptest! {
        #[test]
        fn round_trips(bytes: [u8; 32]) {
            let secret = ClusterSecret::from_bytes(bytes);
            let read = ClusterSecret::parse(secret.to_text().expose()).unwrap();
            prop_assert_eq!(*read.bytes, bytes);
        }

        #[test]
        fn parsing_never_panics(text in ".{0,200}") {
            let _ = ClusterSecret::parse(&text);
            let _ = ClusterSecret::parse(&format!("{TAG} {text}"));
        }
    }
}
