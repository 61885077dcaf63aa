//! Verifies the certificates in images with openssl, including the identities and purposes they are
//! issued for.

use super::judges::{Built, assert_has, extract_files, text};
use crate::support::{must, must_fail, run, scratch, tool};
use std::path::Path;
use std::process::Command;

/// Returns an `openssl verify` command that checks a certificate for `purpose`.
fn verify(ca: &Path, purpose: &str, certificate: &Path) -> Command {
    let mut command = Command::new("openssl");
    command.args([
        "verify",
        "-x509_strict",
        "-check_ss_sig",
        "-CAfile",
        text(ca),
    ]);
    command.args(["-purpose", purpose, text(certificate)]);
    command
}

#[track_caller]
fn assert_pair(certificate: &Path, key: &Path) {
    let one = tool(
        "openssl",
        &["x509", "-in", text(certificate), "-noout", "-pubkey"],
    );
    let two = tool("openssl", &["pkey", "-in", text(key), "-pubout"]);
    assert_eq!(one, two, "{} is another key's", certificate.display());
}

#[test]
fn kubeadm_layout_has_valid_certificates() {
    let built = Built::vm();
    let admin = built.out.join("admin");
    let dir = scratch();
    let at = |name: &str| dir.path().join(name);
    let pki = "etc/kubernetes/pki/";
    let inside = [
        "etcd/ca.crt",
        "etcd/server.crt",
        "etcd/server.key",
        "etcd/peer.crt",
        "etcd/peer.key",
        "etcd/healthcheck-client.crt",
        "etcd/healthcheck-client.key",
        "apiserver-etcd-client.crt",
        "apiserver-etcd-client.key",
    ]
    .map(|path| format!("{pki}{path}"));
    let layer = built.layer("20-etcd-0-");
    extract_files(
        &layer,
        &inside.iter().map(String::as_str).collect::<Vec<_>>(),
        dir.path(),
    );

    let ca = at("ca.crt");
    assert_eq!(
        fs_err::read(&ca).unwrap(),
        fs_err::read(admin.join("ca.crt")).unwrap()
    );
    for name in ["server", "peer"] {
        let certificate = at(&format!("{name}.crt"));
        must(&mut verify(&ca, "sslserver", &certificate));
        must(&mut verify(&ca, "sslclient", &certificate));
        assert_pair(&certificate, &at(&format!("{name}.key")));
        for (option, value) in [
            ("-checkhost", "etcd-0"),
            ("-checkhost", "localhost"),
            ("-checkip", "10.40.0.10"),
            ("-checkip", "127.0.0.1"),
        ] {
            let says = tool(
                "openssl",
                &["x509", "-in", text(&certificate), "-noout", option, value],
            );
            assert_has(&says, &["does match"]);
        }
        let other = [
            "x509",
            "-in",
            text(&certificate),
            "-noout",
            "-checkip",
            "10.40.0.11",
        ];
        assert_has(&tool("openssl", &other), &["does NOT match"]);
    }
    for (certificate, key) in [
        (at("healthcheck-client.crt"), at("healthcheck-client.key")),
        (
            at("apiserver-etcd-client.crt"),
            at("apiserver-etcd-client.key"),
        ),
        (admin.join("client.crt"), admin.join("client.key")),
    ] {
        must(&mut verify(&ca, "sslclient", &certificate));
        must_fail(&mut verify(&ca, "sslserver", &certificate), 2);
        assert_pair(&certificate, &key);
    }
    // etcd owns the keys it uses and root owns the rest. Only the owner can read a key.
    let listing = tool("unsquashfs", &["-lln", text(&layer)]);
    let passwd = run(Command::new("unsquashfs").args([
        "-cat",
        text(&built.layer("00-base-")),
        "etc/passwd",
    ]));
    let passwd = String::from_utf8(passwd.stdout).unwrap();
    let etcd = passwd
        .lines()
        .find(|line| line.starts_with("etcd:"))
        .expect("a user etcd");
    let fields: Vec<&str> = etcd.split(':').collect();
    let etcd = format!("{}/{}", fields[2], fields[3]);
    let keys: Vec<&str> = listing
        .lines()
        .filter(|line| line.ends_with(".key") || line.ends_with("_key"))
        .collect();
    assert!(keys.len() >= 4, "{listing}");
    for line in keys {
        let of_etcd = line.ends_with("server.key") || line.ends_with("peer.key");
        let owner = if of_etcd { etcd.as_str() } else { "0/0" };
        assert_has(line, &["-rw------- ", &format!(" {owner} ")]);
    }
}

#[test]
fn shared_layout_has_valid_certificates() {
    let built = Built::pi();
    let dir = scratch();
    let at = |name: &str| dir.path().join(name);
    let inside = [
        "etc/etcd/ca.pem",
        "etc/etcd/kubernetes.pem",
        "etc/etcd/kubernetes-key.pem",
    ];
    extract_files(&built.layer("20-controller-0-"), &inside, dir.path());
    let (ca, certificate) = (at("ca.pem"), at("kubernetes.pem"));
    must(&mut verify(&ca, "sslserver", &certificate));
    must(&mut verify(&ca, "sslclient", &certificate));
    assert_pair(&certificate, &at("kubernetes-key.pem"));
    for address in ["192.168.1.20", "192.168.1.40"] {
        let says = [
            "x509",
            "-in",
            text(&certificate),
            "-noout",
            "-checkip",
            address,
        ];
        assert_has(&tool("openssl", &says), &["does match"]);
    }
    let admin = built.out.join("admin");
    assert_eq!(
        fs_err::read(&ca).unwrap(),
        fs_err::read(admin.join("ca.crt")).unwrap()
    );
    must(&mut verify(&ca, "sslclient", &admin.join("client.crt")));
}
