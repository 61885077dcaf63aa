//! java(1), as used by ca-certificates-java to import the system certificates into a Java keystore.

use super::access;
use crate::{CommandStatus, InterpretError, Invocation, decode};
use sha1::{Digest as _, Sha1};
use x509_parser::pem::Pem;

const PROGRAM: &str = "/usr/share/ca-certificates-java/ca-certificates-java.jar";
const STORE: &str = "/etc/ssl/certs/java/cacerts";

/// Implements `java -version` and the ca-certificates-java JAR, which reads one `+PATH` line per
/// certificate from stdin.
pub(super) fn java(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if call.arguments == ["-version"] {
        return Ok(CommandStatus::SUCCESS);
    }
    let mut words = call.arguments.iter();
    if !words.any(|word| word == PROGRAM) {
        return Err(call.impossible("Java programs run only on nodes"));
    }
    let password = call
        .arguments
        .iter()
        .skip_while(|word| *word != "-storepass")
        .skip(1)
        .map(String::as_str)
        .next()
        .unwrap_or("changeit")
        .to_owned();
    let input = call.input()?;
    let mut certificates = Vec::new();
    for path in decode(&input)
        .lines()
        .filter_map(|line| line.strip_prefix('+'))
    {
        let pem = access::read_text(&mut call.world.files, path).unwrap_or_default();
        let name = path.rsplit('/').next().unwrap_or(path);
        if let Some(der) = decode_first_certificate(&pem) {
            certificates.push((format!("debian:{}", name.to_lowercase()), der));
        }
    }
    certificates.sort();
    certificates.dedup_by(|one, other| one.0 == other.0);
    let store = key_store(&certificates, &password, call.world.now.seconds());
    access::write_bytes(&mut call.world.files, STORE, store, 0o644);
    Ok(CommandStatus::SUCCESS)
}

/// Returns the DER bytes of the first certificate in `pem`.
fn decode_first_certificate(pem: &str) -> Option<Vec<u8>> {
    let first = Pem::iter_from_buffer(pem.as_bytes()).next()?;
    first.ok().map(|pem| pem.contents)
}

/// Builds a version 2 JKS keystore of trusted certificates, keyed by alias and timestamped `now`
/// (seconds since 1970). The format is specified only by the JDK source
/// (sun.security.provider.JavaKeyStore). Integers are big-endian and strings are length-prefixed.
fn key_store(certificates: &[(String, Vec<u8>)], password: &str, now: u64) -> Vec<u8> {
    const MAGIC: u32 = 0xFEED_FEED;
    const VERSION: u32 = 2;
    const TRUSTED: u32 = 2;
    /// A fixed string that is hashed after the password in the keystore's trailing digest.
    const WHITENER: &[u8] = b"Mighty Aphrodite";
    let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes();
    let mut store = [
        MAGIC.to_be_bytes(),
        VERSION.to_be_bytes(),
        count(certificates.len()),
    ]
    .concat();
    let text = |text: &str| {
        let length = u16::try_from(text.len()).unwrap_or(u16::MAX);
        [&length.to_be_bytes(), text.as_bytes()].concat()
    };
    for (alias, der) in certificates {
        store.extend(TRUSTED.to_be_bytes());
        store.extend(text(alias));
        store.extend((now * 1000).to_be_bytes());
        store.extend(text("X.509"));
        store.extend(count(der.len()));
        store.extend(der);
    }
    let mut digest = Sha1::new();
    for unit in password.encode_utf16() {
        digest.update(unit.to_be_bytes());
    }
    digest.update(WHITENER);
    digest.update(&store);
    store.extend(digest.finalize());
    store
}

#[cfg(test)]
mod tests {
    use super::*;

    /// JDK 21's `keytool -list` accepts this keystore.
    #[test]
    fn key_store_matches_the_jks_format() {
        let store = key_store(&[("debian:a.pem".to_owned(), vec![0x30, 0])], "changeit", 1);
        let (body, digest) = store.split_at(store.len() - 20);
        assert_eq!(body[..12], [0xFE, 0xED, 0xFE, 0xED, 0, 0, 0, 2, 0, 0, 0, 1]);
        assert_eq!(body[12..18], [0, 0, 0, 2, 0, 12]);
        assert!(body.ends_with(&[0, 5, b'X', b'.', b'5', b'0', b'9', 0, 0, 0, 2, 0x30, 0]));
        assert_eq!(digest.len(), 20);
    }
}
