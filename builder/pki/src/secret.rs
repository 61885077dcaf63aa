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
/// Like [`TAG`], for a secret that has replaced others.
const HISTORY_TAG: &str = "imgbuild-secret-2";

/// Key derivation salt (RFC 5869 2.2), which separates imgbuild from any other use of the same 32
/// bytes. Changing it changes every key of every cluster.
const SALT: &[u8] = b"imgbuild cluster secret, derivation 1";

/// Length in bytes of the checksum after the secret, which makes a typo an error rather than a
/// different cluster.
const CHECKSUM: usize = 4;

/// The root of all of a cluster's keys: 32 bytes from the operating system's random source.
///
/// The file format is a comment followed by one line, `imgbuild-secret-1 <base64>`. The base64
/// encodes the 32 bytes and the first four bytes of a SHA-256 of the tag and the secret. In
/// `imgbuild-secret-2`, the former secrets follow the 32 bytes, as a JSON list. They share the line and its
/// checksum, so that no copy can lose them unnoticed. The type does not implement `Debug` and is zeroized
/// on drop.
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
    #[error("it has a format that this version of imgbuild does not read")]
    Newer,
    #[error(
        "line {0}: what follows \"{TAG}\" is not the base64 of a secret (48 characters): it is \
         truncated or corrupt"
    )]
    Encoding(usize),
    #[error("line {0}: what follows \"{HISTORY_TAG}\" is truncated or corrupt")]
    History(usize),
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
    /// The first word of the line that holds a secret, in each format.
    pub const TAGS: [&str; 2] = [TAG, HISTORY_TAG];

    /// Whether `text` begins with the line of a secret, whatever follows it.
    pub fn is_at_start_of(text: &[u8]) -> bool {
        let Some((tag, rest)) = text.split_at_checked(TAG.len() + 1) else {
            return false;
        };
        let is_base64 = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+/=".contains(byte);
        let length = if tag.starts_with(TAG.as_bytes()) {
            (32 + CHECKSUM) / 3 * 4
        } else {
            rest.iter().take_while(is_base64).count()
        };
        let line = text.get(..tag.len() + length);
        let line = line.and_then(|line| std::str::from_utf8(line).ok());
        line.is_some_and(|line| Self::parse_line(1, line).is_ok())
    }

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
        let decoded = STANDARD.decode(encoded.trim()).map(Zeroizing::new).ok();
        let split = decoded.as_ref().and_then(|it| it.split_last_chunk());
        let intact = split.filter(|(content, sum)| tagged_checksum(tag, content) == **sum);
        let secret = intact.and_then(|(content, _)| Self::decode(content));
        match tag {
            TAG if split.is_none_or(|(content, _)| content.len() != 32) => {
                Err(SecretError::Encoding(number))
            }
            TAG => secret.ok_or(SecretError::Checksum(number)),
            HISTORY_TAG => secret.ok_or(SecretError::History(number)),
            _ if is_later_tag(tag, HISTORY_TAG) => Err(SecretError::Newer),
            _ => Err(SecretError::Tag(number)),
        }
    }

    /// Serialises the secret in the format that [`ClusterSecret::parse`] reads.
    pub fn to_text(&self) -> PrivateText {
        let tag = self.former().map_or(TAG, |_| HISTORY_TAG);
        let content = self.encode();
        let bytes = Zeroizing::new([&content[..], &tagged_checksum(tag, &content)].concat());
        let encoded = Zeroizing::new(STANDARD.encode(&*bytes));
        PrivateText::new(Zeroizing::new(format!(
            "# Every key of one etcd cluster is derived from this secret. Anyone who has it can sign for the cluster:\n\
             # keep it as you would keep the key of a certificate authority, and keep a copy.\n\
             {tag} {}\n",
            *encoded
        )))
    }

    /// Returns the 32 bytes, followed by the former secrets if there are any.
    pub(crate) fn encode(&self) -> Zeroizing<Vec<u8>> {
        let former = self.former().map(|_| serde_json::json!(self.list_former()));
        let former = former.map_or_default(|list| list.to_string());
        Zeroizing::new([self.bytes.as_slice(), former.as_bytes()].concat())
    }

    pub(crate) fn decode(content: &[u8]) -> Option<Self> {
        let (secret, former) = content.split_first_chunk()?;
        let secret = Self::from_bytes(*secret);
        if former.is_empty() {
            return Some(secret);
        }
        secret.with_former(&serde_json::from_slice::<Vec<_>>(former).ok()?)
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

/// Whether `tag` is `latest` with a higher version at its end.
pub(crate) fn is_later_tag(tag: &str, latest: &str) -> bool {
    fn split(tag: &str) -> Option<(&str, u64)> {
        let (name, version) = tag.rsplit_once('-')?;
        Some((name, version.parse().ok()?))
    }
    let both = split(tag).zip(split(latest));
    both.is_some_and(|((name, version), (known, latest))| name == known && version > latest)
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
    fn former_secrets_cannot_be_cut_off() {
        let [old, new] = [1, 2].map(|byte| ClusterSecret::from_bytes([byte; 32]));
        let secret = new.replacing(old, vec![KeptKey::MachineId]);
        let text = secret.to_text();
        let line = line(text.expose());
        let read = ClusterSecret::parse(line).unwrap();
        assert_eq!(read.list_former(), secret.list_former());
        assert!(ClusterSecret::is_at_start_of(
            format!("{line}' more").as_bytes()
        ));
        for end in 0..line.len() {
            assert!(ClusterSecret::parse(&line[..end]).is_err(), "{end}");
        }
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
        assert_eq!(parse("imgbuild-secret-3 abc"), SecretError::Newer);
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
