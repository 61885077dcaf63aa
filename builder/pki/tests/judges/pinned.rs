//! Pinned certificate digests. A cluster's secret and lock must yield the same certificates in
//! every later version, or new nodes would be incompatible with their peers.

use super::{authority_of, leaf, secret};
use imgbuild_base::Digest;
use imgbuild_pki::{Certificate, CertificateUsage, KeyKind};

/// Returns the digests of a CA, a server and a client certificate, and of the server's key.
fn digests(kind: KeyKind) -> [String; 4] {
    let ca = authority_of(kind);
    let issue = |usage| {
        let mut spec = leaf(usage);
        spec.kind = kind;
        spec.organisation = Some("system:masters".to_owned());
        ca.issue(&secret(), &spec).unwrap()
    };
    let (server, client) = (
        issue(CertificateUsage::Server),
        issue(CertificateUsage::Client),
    );
    let digest = |certificate: &Certificate| Digest::of(certificate.der()).short();
    [
        digest(ca.certificate()),
        digest(&server.certificate),
        digest(&client.certificate),
        Digest::of(server.key.expose().as_bytes()).short(),
    ]
}

#[test]
fn derived_certificates_are_stable() {
    let pinned = [
        (
            KeyKind::P256,
            ["815a4065", "40d498ba", "0336e17c", "2e541b4a"],
        ),
        (
            KeyKind::Rsa2048,
            ["c8b6175e", "ae84889e", "773230b9", "18ae551d"],
        ),
        (
            KeyKind::Rsa4096,
            ["a961c900", "f9fdba45", "7bd6452e", "72cb3de6"],
        ),
        (
            KeyKind::Ed25519,
            ["85b315a4", "5edc04f1", "cde78ac3", "f923fb6c"],
        ),
    ];
    let all_digests = pinned.map(|(kind, _)| (kind, digests(kind)));
    let found: Vec<_> = all_digests
        .iter()
        .map(|(kind, all)| (*kind, all.each_ref().map(String::as_str)))
        .collect();
    assert_eq!(
        found, pinned,
        "this changes every certificate of a cluster with such keys and thereby every node's \
         layer; where the last one differs, the keys themselves"
    );
}
