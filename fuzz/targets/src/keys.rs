//! Fuzz targets for certificates, keys and secrets.

use crate::outcome;
use crate::texts::split;
use imgbuild_attest::{PublicKey, SigningKey};
use imgbuild_base::Epoch;
use imgbuild_pki::{Authority, Certificate, ClusterSecret};
use std::str::from_utf8;

/// A publicly known, unencrypted minisign secret key that signs the seeds.
pub const SECRET_KEY: &str = "untrusted comment: the key of fuzz/seeds\n\
    RWQAAEIyAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAQIDBAUGBwgHBwcHBwcHBwcH\
    BwcHBwcHBwcHBwcHBwcHBwcHBwcHB+pKbGPinFIKvvVQexMuxfmVR3auvr57kkIe6mkURtIsAAAAAAAAAAAAAAAAAAAAAAAA\
    AAAAAAAAAAAAAAAAAAA=\n";
/// The matching public key.
pub const PUBLIC_KEY: &str = "RWQBAgMEBQYHCOpKbGPinFIKvvVQexMuxfmVR3auvr57kkIe6mkURtIs";

/// Parses PEM certificates and checks that each round-trips.
pub fn certificates(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    outcome::note(&Certificate::parse(text));
    let all = Certificate::parse_all(text);
    outcome::note(&all);
    for certificate in all.into_iter().flatten() {
        let again = Certificate::parse(certificate.pem()).expect("a certificate that was read");
        assert_eq!(again.der(), certificate.der());
        assert_eq!(again.subject(), certificate.subject());
    }
}

/// Loads a user-supplied CA. The input is the certificate, a NUL and the key.
pub fn authority(data: &[u8]) {
    let (certificate, key) = split(data, 0);
    let (Ok(certificate), Ok(key)) = (from_utf8(certificate), from_utf8(key)) else {
        return;
    };
    let now = Epoch::from_u32(1_795_000_000);
    outcome::note(&Authority::from_external(certificate, key, now));
}

/// Parses a cluster secret file and checks that it round-trips.
pub fn secret(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    let secret = ClusterSecret::parse(text);
    outcome::note(&secret);
    if let Ok(secret) = secret {
        let written = secret.to_text();
        let again = ClusterSecret::parse(written.expose()).expect("it was just written");
        assert_eq!(again.to_text().expose(), written.expose());
    }
}

/// Parses minisign keys and signatures, and exercises signing and verification. The input is a
/// signature, a NUL and a public or secret key.
pub fn minisign(data: &[u8]) {
    const CONTENT: &[u8] = b"content";
    let (signature, key) = split(data, 0);
    let (Ok(signature), Ok(key)) = (from_utf8(signature), from_utf8(key)) else {
        return;
    };
    let public = PublicKey::read(key);
    outcome::note(&public);
    if let Ok(public) = public {
        outcome::note(&public.check(CONTENT, signature));
        assert_eq!(
            PublicKey::read(&public.to_line()).expect("it was just written"),
            public
        );
    }
    let secret = SigningKey::read(key, None);
    outcome::note(&secret);
    if let Ok(secret) = secret {
        let signed = secret.sign(CONTENT, "comment");
        let comment = secret.public().check(CONTENT, &signed);
        assert_eq!(comment.expect("it was just signed"), "comment");
    }
}
