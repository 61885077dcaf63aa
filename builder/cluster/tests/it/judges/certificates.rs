//! Checks the certificates of every layout with OpenSSL, and the ssh keys with OpenSSH.

use super::*;

#[test]
fn openssl_verifies_kubeadm_certificates() {
    for (index, (name, tree)) in layers(&vm_3node()).iter().enumerate() {
        let desk = unpack_to_temp(tree);
        let dir = desk.path().join("etc/kubernetes/pki");
        let address = format!("10.0.2.1{}", index + 1);
        let more = if index == 0 {
            ", DNS:etcd.example.org"
        } else {
            ""
        };
        let names = format!(
            "X509v3 Subject Alternative Name: DNS:{name}, DNS:localhost{more}, \
             IP Address:{address}, IP Address:127.0.0.1"
        );
        for (cert, common_name, server) in [
            ("etcd/server", name.as_str(), true),
            ("etcd/peer", name.as_str(), true),
            (
                "etcd/healthcheck-client",
                "kube-etcd-healthcheck-client",
                false,
            ),
            ("apiserver-etcd-client", "kube-apiserver-etcd-client", false),
        ] {
            let (crt, key) = (format!("{cert}.crt"), format!("{cert}.key"));
            let judge = |extra: &[&str]| verify(&dir, "etcd/ca.crt", &crt, extra);
            let (taken, output) = judge(&["-purpose", "sslclient"]);
            assert!(taken, "{cert}: {output}");
            assert_eq!(judge(&["-purpose", "sslserver"]).0, server, "{cert}");
            assert_eq!(judge(&["-verify_ip", &address]).0, server, "{cert}");
            assert_eq!(
                field(&dir, &crt, &["-subject"]),
                format!("subject=CN = {common_name}")
            );
            assert_eq!(field(&dir, &crt, &["-issuer"]), "issuer=CN = etcd-ca");
            let seen = field(&dir, &crt, &["-ext", "subjectAltName"]);
            if cert == "etcd/peer" {
                assert_eq!(seen, format!("{names}, IP Address:0:0:0:0:0:0:0:1"));
            } else if server {
                assert_eq!(seen, names);
            } else {
                assert!(seen.contains("No extensions"), "{seen}");
            }
            ok(&dir, "openssl", &["pkey", "-check", "-noout", "-in", &key]);
            assert_eq!(
                ok(&dir, "openssl", &["pkey", "-pubout", "-in", &key]),
                ok(&dir, "openssl", &["x509", "-pubkey", "-noout", "-in", &crt]),
            );
        }
    }
}

/// Compares each field, as shown by OpenSSL, with kubeadm's (its `certs` and `pkiutil` packages),
/// noting the intentional differences.
#[test]
fn certificate_fields_match_kubeadm() {
    for key in ["p256", "rsa-2048", "ed25519"] {
        let recipe = vm_3node_with("", &format!("key = \"{key}\""));
        let (name, tree) = layers(&recipe).remove(1);
        let desk = unpack_to_temp(&tree);
        let dir = desk.path().join("etc/kubernetes/pki");
        // kubeadm always allows key encipherment, but signing-only keys must not (RFC 8813 3).
        let usage = if key == "rsa-2048" {
            "Digital Signature, Key Encipherment"
        } else {
            "Digital Signature"
        };
        // kubeadm's server certificate also includes ::1, but we use that SAN to identify peers on
        // the peer port.
        let served =
            format!("DNS:{name}, DNS:localhost, IP Address:10.0.2.12, IP Address:127.0.0.1");
        let names = format!("{served}, IP Address:0:0:0:0:0:0:0:1");
        let both = "TLS Web Server Authentication, TLS Web Client Authentication";
        let client = "TLS Web Client Authentication";
        for (file, common_name, extended, names) in [
            ("etcd/server", name.as_str(), both, Some(&served)),
            ("etcd/peer", name.as_str(), both, Some(&names)),
            (
                "etcd/healthcheck-client",
                "kube-etcd-healthcheck-client",
                client,
                None,
            ),
            (
                "apiserver-etcd-client",
                "kube-apiserver-etcd-client",
                client,
                None,
            ),
        ] {
            let shown = field(&dir, &format!("{file}.crt"), &["-text"]);
            let mut expected = vec![
                "Version: 3 (0x2)".to_owned(),
                "Issuer: CN = etcd-ca Validity".to_owned(),
                // 3650 days, starting a day before the lock's epoch.
                "Not Before: May 27 20:26:40 2026 GMT Not After : May 25 20:26:40 2036 GMT"
                    .to_owned(),
                format!("Subject: CN = {common_name} Subject Public Key Info"),
                format!("X509v3 Key Usage: critical {usage} X509v3"),
                format!("X509v3 Extended Key Usage: {extended} X509v3"),
                "X509v3 Basic Constraints: critical CA:FALSE".to_owned(),
            ];
            expected.extend(names.map(|names| format!("Subject Alternative Name: {names} X509v3")));
            for expected in expected {
                assert!(
                    shown.contains(&expected),
                    "{key} {file}: {expected:?} not in {shown}"
                );
            }
            assert_eq!(shown.contains("Alternative Name"), names.is_some());
            let (taken, output) = verify(
                &dir,
                "etcd/ca.crt",
                &format!("{file}.crt"),
                &["-purpose", "sslclient"],
            );
            assert!(taken, "{key} {file}: {output}");
        }
        let shown = field(&dir, "etcd/ca.crt", &["-text"]);
        // kubeadm's CA has no path length limit, cannot sign revocation lists, and has the SAN
        // etcd-ca. A CA that only signs leaves has no need to match that.
        for expected in [
            "Subject: CN = etcd-ca Subject",
            "Not After : May 23 20:26:40 2046 GMT",
            "X509v3 Basic Constraints: critical CA:TRUE, pathlen:0",
            "Certificate Sign, CRL Sign",
        ] {
            assert!(
                shown.contains(expected),
                "{key}: {expected:?} not in {shown}"
            );
        }
    }
}

#[test]
fn service_certificate_is_not_valid_for_clients() {
    let server = "[[pki.server]]\nname = \"web\"\ndir = \"/etc/web\"\nnodes = [\"n1\", \"n2\"]\n\
                  sans = [\"www.example.org\", \"192.0.2.1\"]\nowner = \"etcd\"\ndays = 30\n\
                  reload = [\"ssh.service\"]";
    let recipe = vm_3node_with("", server);
    let layers = layers(&recipe);
    let [first, second, third] = &layers[..] else {
        panic!()
    };
    let desk = unpack_to_temp(&first.1);
    let ca = desk.path().join("etc/kubernetes/pki/etcd/ca.crt");
    let dir = desk.path().join("etc/web");
    let judge = |extra: &[&str]| verify(&dir, ca.to_str().unwrap(), "web.crt", extra).0;
    assert!(judge(&[
        "-purpose",
        "sslserver",
        "-verify_hostname",
        "www.example.org"
    ]));
    assert!(judge(&["-verify_ip", "10.0.2.11"]) && judge(&["-verify_ip", "192.0.2.1"]));
    assert!(!judge(&["-purpose", "sslclient"]));
    assert_eq!(field(&dir, "web.crt", &["-subject"]), "subject=CN = n1");
    let key = first.1.at("etc/web/web.key").unwrap().meta;
    assert_eq!((key.mode, key.uid), (0o600, ETCD.uid));
    assert_ne!(
        first.1.file("etc/web/web.key"),
        second.1.file("etc/web/web.key")
    );
    assert!(third.1.at("etc/web/web.key").is_none());

    // The console reminder uses the earliest expiry.
    let until = |tree: &Tree| text(tree, imgbuild_cluster::CERTIFICATES_UNTIL);
    assert!(until(&first.1) < until(&third.1));
    let service = text(&first.1, "etc/systemd/system/certificate-web.service");
    assert!(service.contains("systemctl try-reload-or-restart \"$$@\""));
    assert!(service.ends_with("' sh ssh.service\n"), "{service}");
    // The last step of `renew --ca --finish` changes no other file.
    let watch = text(&first.1, "etc/systemd/system/certificate-web.path");
    let ca = "etc/kubernetes/pki/etcd/ca.crt";
    assert!(watch.contains(&format!("PathChanged=/{ca}\n")), "{watch}");
    assert!(first.1.file(ca).is_some());
    let units = desk.path().join("etc/systemd/system");
    let path = units.join("certificate-web.path");
    let words = ["verify", "--man=no", path.to_str().unwrap()];
    assert_eq!(ok(&units, "systemd-analyze", &words), "");
}

#[test]
fn reloaded_unit_must_exist() {
    let server = "[[pki.server]]\nname = \"web\"\ndir = \"/etc/web\"\nreload = [\"nginx.service\"]";
    let recipe = vm_3node_with("", server);
    let error = with(&recipe, |composer| {
        composer
            .build_node_layer(&recipe.nodes[0], &below())
            .unwrap_err()
    });
    assert!(
        error.to_string().starts_with("no such unit nginx.service"),
        "{error}"
    );
}

#[test]
fn key_can_be_owned_by_any_existing_user() {
    let client = "[[pki.client]]\nname = \"prometheus\"\ndir = \"/etc/prometheus\"\n\
                  owner = \"prometheus\"\nmode = \"0640\"";
    let recipe = vm_3node_with("", client);
    with(&recipe, |composer| {
        let made = below_with(&[("prometheus", 110)]);
        let tree = composer.build_node_layer(&recipe.nodes[0], &made).unwrap();
        let key = tree.at("etc/prometheus/prometheus.key").unwrap().meta;
        assert_eq!((key.mode, key.uid, key.gid), (0o640, 110, 110));
        let error = composer
            .build_node_layer(&recipe.nodes[0], &below())
            .unwrap_err();
        assert!(error.to_string().starts_with("no such user prometheus"));
    });
}

#[test]
fn supports_custom_file_names_and_client_certificates() {
    let pki = r#"
        dir = "/etc/kubernetes/ssl"
        files = { ca = "ca.pem", server = "etcd.pem", server_key = "etcd-key.pem" }
        [[pki.client]]
        name = "prometheus"
        organisation = "monitoring"
        days = 30
        dir = "/etc/prometheus/tls"
        nodes = ["n2"]
        owner = "etcd"
        mode = "0440"
        [[pki.client]]
        name = "backup"
        common_name = "root"
        key = "rsa-2048"
    "#;
    let recipe = vm_3node_with("", pki);
    let layers = layers(&recipe);
    let at = "etc/prometheus/tls/prometheus";
    assert!(layers[0].1.at(&format!("{at}.crt")).is_none());
    let key = layers[1].1.at(&format!("{at}.key")).unwrap();
    assert_eq!((key.meta.mode, key.meta.uid), (0o440, ETCD.uid));
    let node = unpack_to_temp(&layers[1].1);
    let shown = field(node.path(), &format!("{at}.crt"), &["-subject", "-enddate"]);
    assert_eq!(
        shown,
        "subject=O = monitoring, CN = prometheus notAfter=Jun 27 20:26:40 2026 GMT"
    );
    let config = text(&layers[1].1, "etc/etcd/etcd.conf.yml");
    for line in [
        "cert-file: \"/etc/kubernetes/ssl/etcd.pem\"",
        "key-file: \"/etc/kubernetes/ssl/etcd-key.pem\"",
        "trusted-ca-file: \"/etc/kubernetes/ssl/ca.pem\"",
    ] {
        assert!(config.contains(line), "{config}");
    }
    assert!(layers[1].1.at("etc/kubernetes/ssl/etcd-key.pem").is_some());

    let bundle = with(&recipe, |composer| composer.build_admin_files().unwrap());
    let readme = text(&bundle, "README.md");
    assert!(
        readme.contains("| `backup.crt`, `backup.key` | another client certificate (user `root`)"),
        "{readme}"
    );
    assert_eq!(
        text(&bundle, "prometheus.crt"),
        text(&layers[1].1, &format!("{at}.crt")),
        "one certificate, wherever it is"
    );
    let facts = with(&recipe, |composer| composer.summary().unwrap());
    assert_eq!(facts.certificates_until, Epoch::from_u32(NOW + 30 * 86_400));
    assert_ne!(text(&bundle, "backup.key"), text(&bundle, "client.key"));
}

#[test]
fn node_generation_rotates_only_that_nodes_keys() {
    let before = layers(&vm_3node());
    let mut recipe = vm_3node();
    recipe.nodes[0].pki.leaf.generation = 2;
    let after = layers(&recipe);
    let key = "etc/kubernetes/pki/etcd/server.key";
    assert_ne!(text(&before[0].1, key), text(&after[0].1, key));
    assert_eq!(text(&before[1].1, key), text(&after[1].1, key));
}

#[test]
fn shared_certificate_is_valid_for_all_members() {
    let layers = layers(&pi_2node());
    let desk = unpack_to_temp(&layers[0].1);
    let dir = desk.path().join("etc/etcd");
    for extra in [
        ["-purpose", "sslserver"],
        ["-purpose", "sslclient"],
        ["-verify_ip", "192.168.1.20"],
        ["-verify_ip", "192.168.1.40"],
        ["-verify_hostname", "controller-1"],
        ["-verify_hostname", "localhost"],
    ] {
        let (taken, output) = verify(&dir, "ca.pem", "kubernetes.pem", &extra);
        assert!(taken, "{extra:?}: {output}");
    }
    for file in ["ca.pem", "kubernetes.pem", "kubernetes-key.pem"] {
        let path = format!("etc/etcd/{file}");
        assert_eq!(text(&layers[0].1, &path), text(&layers[1].1, &path));
    }
}

#[test]
fn admin_certificate_verifies_and_foreign_one_does_not() {
    let recipe = vm_3node();
    let bundle = with(&recipe, |composer| composer.build_admin_files().unwrap());
    let desk = unpack_to_temp(&bundle);
    let client = ["-purpose", "sslclient"];
    let (taken, output) = verify(desk.path(), "ca.crt", "client.crt", &client);
    assert!(taken, "{output}");
    assert!(
        !verify(
            desk.path(),
            "ca.crt",
            "client.crt",
            &["-purpose", "sslserver"]
        )
        .0
    );
    let node = layers(&recipe).remove(0).1;
    let ca = text(&node, "etc/kubernetes/pki/etcd/ca.crt");
    assert_eq!(ca, text(&bundle, "ca.crt"));

    let other = with(&pi_2node(), |composer| {
        composer.build_admin_files().unwrap()
    });
    fs::write(desk.path().join("client.crt"), text(&other, "client.crt")).unwrap();
    assert!(!verify(desk.path(), "ca.crt", "client.crt", &client).0);
}

#[test]
fn ssh_host_keys_match_known_hosts() {
    let recipe = vm_3node();
    let tree = layers(&recipe).remove(1).1;
    let node = unpack_to_temp(&tree);
    let key = "etc/ssh/ssh_host_ed25519_key";
    let public = ok(node.path(), "ssh-keygen", &["-y", "-f", key]);
    assert_eq!(public.trim(), text(&tree, &format!("{key}.pub")).trim());
    let bundle = with(&recipe, |composer| composer.build_admin_files().unwrap());
    let admin = unpack_to_temp(&bundle);
    let found = ok(
        admin.path(),
        "ssh-keygen",
        &["-F", "10.0.2.12", "-f", "ssh_known_hosts"],
    );
    let body = public.split(' ').nth(1).unwrap();
    assert!(found.contains(body), "{found}");
}
