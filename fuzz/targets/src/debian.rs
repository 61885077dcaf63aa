//! Fuzz targets for Debian archive metadata.

use crate::outcome;
use imgbuild_base::{ByteSize, Digest, Epoch};
use imgbuild_debian::control::{self as deb822, Stanza};
use imgbuild_debian::copyright::licences;
use imgbuild_debian::relation::{self, Dependency};
use imgbuild_debian::release::{Compression, IndexRef, Keyring, verify_inrelease};
use imgbuild_debian::version::Version;
use std::cmp::Ordering;
use std::io::Read as _;
use std::sync::LazyLock;

/// Parses control stanzas and checks that each also parses on its own.
pub fn control(data: &[u8]) {
    let text = deb822::text(data);
    outcome::note(&text);
    let Ok(text) = text else { return };
    for stanza in deb822::stanzas(text) {
        outcome::note(&stanza);
        let Ok(stanza) = stanza else { return };
        let again = Stanza::parse(stanza.as_str().as_bytes()).expect("a stanza that was read");
        assert_eq!(again, Stanza::from(stanza));
        for (name, value) in stanza.fields() {
            // A field may appear twice, in which case the first wins.
            assert!(stanza.get(name).is_some() && value == value.trim());
        }
    }
}

/// Parses a `Depends` value and checks that it round-trips.
pub fn relations(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else {
        return;
    };
    let list = relation::parse_list(text);
    outcome::note(&list);
    for dependency in list.into_iter().flatten() {
        let again: Dependency = dependency.to_string().parse().expect("it was just written");
        assert_eq!(again, dependency);
    }
}

/// Parses one version per line and checks that their ordering is consistent.
pub fn versions(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else {
        return;
    };
    let mut versions = Vec::new();
    for line in text.lines().take(6) {
        let version = line.parse::<Version>();
        outcome::note(&version);
        if let Ok(version) = version {
            assert_eq!(version.to_string(), line);
            versions.push(version);
        }
    }
    versions.sort();
    for (at, low) in versions.iter().enumerate() {
        for high in &versions[at..] {
            assert_ne!(low.cmp(high), Ordering::Greater, "{low} and {high}");
            assert_eq!(low.cmp(high), high.cmp(low).reverse(), "{low} and {high}");
        }
    }
}

/// Parses a package's copyright file.
pub fn copyright(data: &[u8]) {
    outcome::note(&licences(data).ok_or("no machine-readable file"));
}

/// Verifies a signed `InRelease` against the Debian key that is fastest to verify.
pub fn inrelease(data: &[u8]) {
    static KEYS: LazyLock<Keyring> = LazyLock::new(|| {
        let key = include_bytes!("../../seeds/keyring/trixie-stable");
        Keyring::from_armored(key).expect("a key of Debian's")
    });
    let suite = "trixie-updates".parse().expect("a suite");
    let now = Epoch::from_u32(1_795_000_000);
    outcome::note(&verify_inrelease(data, &KEYS, now, &suite));
}

pub fn keyring(data: &[u8]) {
    let keys = Keyring::from_armored(data);
    outcome::note(&keys);
    if let Ok(keys) = keys {
        assert_ne!(keys.fingerprints().count(), 0);
    }
}

/// Parses a package index. Input that is not xz is compressed first.
pub fn index(data: &[u8]) {
    let compressed = if data.starts_with(b"\xFD7zXZ\0") {
        data.to_vec()
    } else {
        let mut compressed = Vec::new();
        let mut encoder = liblzma::read::XzEncoder::new(data, 0);
        let read = encoder.read_to_end(&mut compressed);
        read.expect("a slice can be read");
        compressed
    };
    let path = "main/binary-amd64/Packages.xz".to_owned();
    let source = IndexRef {
        suite: "trixie".parse().expect("a suite"),
        component: "main".parse().expect("a component"),
        by_hash: None,
        path,
        compression: Compression::Xz,
        sha256: Digest::of(&compressed),
        size: ByteSize::bytes(compressed.len() as u64),
        not_automatic: false,
    };
    let verified = source.verify(&compressed);
    outcome::note(&verified);
    if let Ok(verified) = verified {
        outcome::note(&verified.parse());
    }
}
