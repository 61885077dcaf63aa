//! Encryption in the age format (age-encryption.org/v1), to age or SSH keys or to a passphrase.
//! Files are interoperable with the `age` tool in both directions.

#![expect(
    deprecated,
    reason = "owners have X25519 and SSH keys, and the nodes' age knows no others"
)]

use crate::PrivateText;
use age::armor::{ArmoredReader, ArmoredWriter, Format};
use age::secrecy::SecretString;
use age::stream::StreamWriter;
use age::{Callbacks, DecryptError, Decryptor, Encryptor, scrypt, ssh, x25519};
use std::io::{self, BufRead, BufReader, Read as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use zeroize::Zeroizing;

/// Header of an ASCII-armoured file.
const ARMOUR: &[u8] = b"-----BEGIN AGE ENCRYPTED FILE-----";
/// Header of a binary file.
const BINARY: &[u8] = b"age-encryption.org/";
/// Maximum decrypted size of a secret file.
const MAX_PLAINTEXT_SIZE: u64 = 1 << 20;
/// Maximum scrypt work factor, the same as the `age` tool accepts (2²² times 1 KiB).
const MAX_WORK_FACTOR: u8 = 22;

/// Prompts for the passphrase of the item named by the argument. Returns `None` if prompting is not
/// possible.
pub type AskPassphrase = fn(&str) -> Option<Zeroizing<String>>;

/// Whether a secret file is encrypted.
pub fn is_sealed(file: &[u8]) -> bool {
    let start = file.trim_ascii_start();
    start.starts_with(ARMOUR) || start.starts_with(BINARY)
}

/// The recipients of an encrypted file. Any one of them can decrypt it.
pub struct Recipients(Vec<Box<dyn age::Recipient + Send>>);

/// An error parsing a list of recipients.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecipientError {
    #[error("line {0} is a private key: expected a public one (age1…, ssh-ed25519 …, ssh-rsa …)")]
    Private(usize),
    #[error("line {0} is not a supported public key: expected age1…, ssh-ed25519 … or ssh-rsa …")]
    Unknown(usize),
    #[error("it contains no public key")]
    None,
}

impl Recipients {
    /// Parses age and SSH public keys, one per line, ignoring blank lines and `#` comments.
    ///
    /// # Errors
    /// Returns a [`RecipientError`] with the line number.
    pub fn parse(text: &str) -> Result<Self, RecipientError> {
        let mut found: Vec<Box<dyn age::Recipient + Send>> = Vec::new();
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if line.starts_with("AGE-SECRET-KEY-") || line.starts_with("-----BEGIN") {
                return Err(RecipientError::Private(number));
            }
            if let Ok(key) = line.parse::<x25519::Recipient>() {
                found.push(Box::new(key));
            } else if let Ok(key) = line.parse::<ssh::Recipient>() {
                found.push(Box::new(key));
            } else {
                return Err(RecipientError::Unknown(number));
            }
        }
        if found.is_empty() {
            Err(RecipientError::None)
        } else {
            Ok(Self(found))
        }
    }

    /// Checks a file for the `age` program. Unlike [`Self::parse`], that refuses a key in capitals,
    /// and anything but a space after a key.
    ///
    /// # Errors
    /// Returns a [`RecipientError`] with the line number.
    pub fn check_for_age(text: &str) -> Result<(), RecipientError> {
        Self::parse(text)?;
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            let native = line.parse::<x25519::Recipient>().map(|key| key.to_string());
            let ssh = line.parse::<ssh::Recipient>().map(|key| key.to_string());
            let is_exact = |key: String| {
                let rest = line.strip_prefix(&key);
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([' ', '\t']))
            };
            if !native.ok().or(ssh.ok()).is_none_or(is_exact) {
                return Err(RecipientError::Unknown(number));
            }
        }
        Ok(())
    }

    /// Creates a passphrase recipient.
    pub fn passphrase(text: &Zeroizing<String>) -> Self {
        let text = SecretString::from(text.as_str());
        Self(vec![Box::new(scrypt::Recipient::new(text))])
    }

    /// Returns a writer that encrypts to these recipients and writes to `out`.
    ///
    /// # Errors
    /// Returns [`SealError`] if `out` cannot be written to.
    pub fn seal<W: io::Write>(&self, out: W) -> Result<Sealing<W>, SealError> {
        let each = self.0.iter().map(|one| &**one as &dyn age::Recipient);
        let encryptor = Encryptor::with_recipients(each).map_err(io::Error::other);
        encryptor
            .and_then(|encryptor| encryptor.wrap_output(out))
            .map(Sealing)
            .map_err(SealError)
    }

    pub fn and(mut self, others: Self) -> Self {
        self.0.extend(others.0);
        self
    }
}

/// An encrypting writer. Its output can only be decrypted after it has been finished.
pub struct Sealing<W: io::Write>(StreamWriter<W>);

impl<W: io::Write> Sealing<W> {
    /// Writes the final chunk and returns the inner writer.
    pub fn finish(self) -> io::Result<W> {
        self.0.finish()
    }
}

impl<W: io::Write> io::Write for Sealing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// An encryption error.
#[derive(Debug, thiserror::Error)]
#[error("it cannot be encrypted")]
pub struct SealError(#[source] io::Error);

impl PrivateText {
    /// Encrypts the text to ASCII armour. The output is randomised, so it differs on every call.
    ///
    /// # Errors
    /// Returns [`SealError`] if there are no recipients.
    pub fn seal(&self, recipients: &Recipients) -> Result<String, SealError> {
        let armour = ArmoredWriter::wrap_output(Vec::new(), Format::AsciiArmor);
        let mut out = recipients.seal(armour.map_err(SealError)?)?;
        let written = out.write_all(self.expose().as_bytes());
        written
            .and_then(|()| out.finish()?.finish())
            .and_then(|bytes| String::from_utf8(bytes).map_err(io::Error::other))
            .map_err(SealError)
    }

    /// Decrypts a secret file with `identities` or a passphrase.
    pub fn open(
        sealed: &[u8],
        identities: &[IdentityFile],
        ask: AskPassphrase,
    ) -> Result<Self, OpenSecretError> {
        let sealed = sealed.trim_ascii_start();
        let opened = open(sealed, "the cluster's secret", identities, ask)?;
        let mut text = Zeroizing::new(String::new());
        let read = opened.take(MAX_PLAINTEXT_SIZE).read_to_string(&mut text);
        read.map_err(|_| OpenSecretError::Damaged)?;
        Ok(Self::new(text))
    }
}

/// Returns a reader that decrypts `sealed` with `identities` or a passphrase. `what` describes the
/// file in the passphrase prompt. Corruption is reported as a read error.
pub fn open<R: BufRead>(
    sealed: R,
    what: &str,
    identities: &[IdentityFile],
    ask: AskPassphrase,
) -> Result<impl io::Read, OpenSecretError> {
    let unanswered = Arc::new(AtomicBool::new(false));
    let decryptor = Decryptor::new_buffered(ArmoredReader::new(sealed))?;
    let keys: Vec<Box<dyn age::Identity>> = if decryptor.is_scrypt() {
        let text = ask(what).ok_or(OpenSecretError::NoPassphrase)?;
        let mut key = scrypt::Identity::new(SecretString::from(text.as_str()));
        key.set_max_work_factor(MAX_WORK_FACTOR);
        vec![Box::new(key)]
    } else if identities.is_empty() {
        return Err(OpenSecretError::NoIdentity);
    } else {
        let read: Vec<Vec<_>> = identities
            .iter()
            .map(|file| file.parse_keys(ask, &unanswered))
            .collect::<Result<_, _>>()?;
        read.into_iter().flatten().collect()
    };
    let is_passphrase = decryptor.is_scrypt();
    let opened = decryptor.decrypt(keys.iter().map(|key| &**key as &dyn age::Identity));
    opened.map_err(|error| match error {
        DecryptError::DecryptionFailed | DecryptError::NoMatchingKeys if is_passphrase => {
            OpenSecretError::WrongPassphrase
        }
        // A key whose passphrase is unavailable is skipped like a non-matching one.
        DecryptError::NoMatchingKeys if unanswered.load(Ordering::Relaxed) => {
            OpenSecretError::NoPassphrase
        }
        other => other.into(),
    })
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenSecretError {
    #[error("it is encrypted, and no key to decrypt it was given")]
    NoIdentity,
    #[error("it needs a passphrase, but there is no terminal to prompt for it")]
    NoPassphrase,
    #[error("wrong passphrase")]
    WrongPassphrase,
    #[error("the key {file}: {source}")]
    Identity {
        /// The file name as given by the user.
        file: String,
        source: IdentityError,
    },
    #[error("it is encrypted, but not for any of the given keys")]
    NotForThese,
    #[error("it is encrypted, but truncated or corrupt")]
    Damaged,
}

impl From<DecryptError> for OpenSecretError {
    fn from(error: DecryptError) -> Self {
        match error {
            DecryptError::NoMatchingKeys => Self::NotForThese,
            DecryptError::KeyDecryptionFailed => Self::WrongPassphrase,
            _ => Self::Damaged,
        }
    }
}

/// An error loading a private key file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error("expected an age (AGE-SECRET-KEY-1…) or ssh private key")]
    Unknown,
    #[error("this is a public key: the private key is needed to decrypt the secret")]
    Public,
    #[error("only Ed25519 and RSA ssh keys can decrypt a secret")]
    Kind,
}

/// A private key file: age keys, optionally passphrase-protected, or an SSH key.
pub struct IdentityFile {
    name: String,
    content: Zeroizing<Vec<u8>>,
}

impl IdentityFile {
    pub fn new(name: String, content: Zeroizing<Vec<u8>>) -> Self {
        Self { name, content }
    }

    /// Parses the file's keys. Sets `unanswered` if a key needs a passphrase but prompting is not
    /// possible.
    fn parse_keys(
        &self,
        ask: AskPassphrase,
        unanswered: &Arc<AtomicBool>,
    ) -> Result<Vec<Box<dyn age::Identity>>, OpenSecretError> {
        let failed = |source| OpenSecretError::Identity {
            file: self.name.clone(),
            source,
        };
        let content = self.content.trim_ascii_start();
        let asking = PassphrasePrompt {
            ask,
            what: format!("the key {}", self.name),
            unanswered: Arc::clone(unanswered),
        };
        if is_sealed(content) {
            let content = io::Cursor::new(content.to_vec());
            let input = ArmoredReader::new(BufReader::new(content));
            let key =
                age::encrypted::Identity::from_buffer(input, None, asking, Some(MAX_WORK_FACTOR))?;
            let key = key.ok_or_else(|| failed(IdentityError::Unknown))?;
            return Ok(vec![Box::new(key)]);
        }
        if content.starts_with(b"-----BEGIN") {
            return match ssh::Identity::from_buffer(content, None) {
                Ok(ssh::Identity::Unsupported(_)) => Err(failed(IdentityError::Kind)),
                Ok(key) => Ok(vec![Box::new(key.with_callbacks(asking))]),
                Err(_) => Err(failed(IdentityError::Unknown)),
            };
        }
        if content.starts_with(b"ssh-") || content.starts_with(b"age1") {
            return Err(failed(IdentityError::Public));
        }
        let keys =
            age::IdentityFile::from_buffer(content).map_err(|_| failed(IdentityError::Unknown))?;
        let keys = keys.into_identities()?;
        if keys.is_empty() {
            Err(failed(IdentityError::Unknown))
        } else {
            Ok(keys.into_iter().map(|key| key as _).collect())
        }
    }
}

/// Callbacks that let the age library prompt for key passphrases and nothing else.
#[derive(Clone)]
struct PassphrasePrompt {
    ask: AskPassphrase,
    what: String,
    unanswered: Arc<AtomicBool>,
}

impl Callbacks for PassphrasePrompt {
    fn display_message(&self, _: &str) {}

    fn confirm(&self, _: &str, _: &str, _: Option<&str>) -> Option<bool> {
        None
    }

    fn request_public_string(&self, _: &str) -> Option<String> {
        None
    }

    fn request_passphrase(&self, _: &str) -> Option<SecretString> {
        let text = (self.ask)(&self.what);
        if text.is_none() {
            self.unanswered.store(true, Ordering::Relaxed);
        }
        text.map(|text| SecretString::from(text.as_str()))
    }
}
