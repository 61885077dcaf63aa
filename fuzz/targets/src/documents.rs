//! Fuzz targets for release documents and locks.

use crate::outcome;
use imgbuild_attest::provenance::Statement;
use imgbuild_attest::sbom::Bom;
use imgbuild_attest::{Envelope, Manifest, PublicKey, Sums, json};
use imgbuild_engine::lock::Lock;
use serde::Serialize;
use std::fmt::{Debug, Display};
use std::str::from_utf8;

/// Parses a JSON document and checks that it round-trips.
fn read_twice<T: Serialize + Debug, E: Display + Debug>(
    data: &[u8],
    read: impl Fn(&[u8]) -> Result<T, E>,
) {
    let document = read(data);
    outcome::note(&document);
    let Ok(document) = document else { return };
    let text = json(&document).expect("what was read can be written");
    let again = read(text.as_bytes()).expect("it was just written");
    assert_eq!(json(&again).expect("it was written before"), text);
}

pub fn manifest(data: &[u8]) {
    read_twice(data, Manifest::read);
    if let Ok(manifest) = Manifest::read(data) {
        for file in manifest.files() {
            assert!(!file.path.as_str().starts_with('/'));
        }
    }
}

/// Parses a provenance statement (in-toto, SLSA).
pub fn provenance(data: &[u8]) {
    read_twice(data, Statement::read);
}

/// Parses an SBOM (CycloneDX).
pub fn sbom(data: &[u8]) {
    read_twice(data, Bom::read);
}

/// Opens a DSSE envelope with and without a key.
pub fn dsse(data: &[u8]) {
    let opened = Envelope::open(data, None);
    outcome::note(&opened);
    let key = PublicKey::read(crate::keys::PUBLIC_KEY).expect("a public key");
    outcome::note(&Envelope::open(data, Some(&key)));
    let Ok(payload) = opened else { return };
    let line = Envelope::seal(&payload, None)
        .to_line()
        .expect("all of it is text");
    let again = Envelope::open(line.as_bytes(), None).expect("it was just sealed");
    assert_eq!(again, payload);
}

/// Parses a `SHA256SUMS` file.
pub fn sums(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    crate::texts::written_and_read::<Sums>(text);
}

pub fn lock(data: &[u8]) {
    let Ok(text) = from_utf8(data) else { return };
    let lock = Lock::parse(text, "fuzz.lock", "");
    outcome::note(&lock);
    let Ok(lock) = lock else { return };
    let written = lock.to_text().expect("what was read can be written");
    let again = Lock::parse(&written, "fuzz.lock", "").expect("it was just written");
    assert_eq!(again, lock);
}
