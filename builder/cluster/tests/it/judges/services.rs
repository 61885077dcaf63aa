//! Checks the secrets, CAs and certificates of services with OpenSSL.

use super::*;
use imgbuild_base::Digest;
use imgbuild_cluster::secrets::{SecretFiles, SecretValues, holds_secret};
use imgbuild_cluster::{Composer, ETCD_USERS, Issuance, KeyGenerations};
use imgbuild_pki::SecretValue;

/// Returns a recipe with the member `a`, the node `b` and `sections`.
fn two_nodes(sections: &str) -> Recipe {
    recipe(&format!(
        "[cluster]\nname = \"c\"\n[image]\nboard = \"vm\"\n[network]\nsubnet = \"10.0.0.0/24\"\n\
         [[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n\
         [[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\nmember = false\n{sections}"
    ))
}

/// Derives the secret `s` with these keys, for the node `a`.
fn derived(keys: &str) -> SecretValue {
    let recipe = two_nodes(&format!("[[secret]]\nname = \"s\"\n{keys}"));
    let secrets = SecretValues::new(&secret(), SecretFiles::new());
    let value = secrets.get(&recipe.secrets[0], Some(&recipe.nodes[0].name));
    value.unwrap()
}

/// Owners have these values in their databases: never update them.
#[test]
fn derived_secrets_are_frozen() {
    for (keys, expected) in [
        ("", "T0YevhfFmr3rltlwy4MCmzJ6HIan3NX8"),
        ("generation = 2", "Ii3MzIfZaKib3bDzxHw6Lm0S8uR72aHH"),
        ("length = 8", "vYbBzOt7"),
        ("per_node = true", "p18uol6XBZU0FcUsf9dPRoX8vBXj7D24"),
        (
            "kind = \"bytes\"\nlength = 40",
            "jbI5QZrpIMWD0it8zyyEIjiYT1vqBX3njrJmKgsJb6sQp0udO+LvQA==",
        ),
        (
            "kind = \"wireguard\"",
            "yDk22fwYReo6QeCbjEJtQMbuWPtSWfoTTeSeaYhLdGQ=",
        ),
    ] {
        assert_eq!(derived(keys).to_text().expose(), expected, "{keys}");
    }
    // OpenSSL computed this from the private key above.
    let public = "ElkeRsFYJu0niPgB7kTNqVdzLhhNUVkOJkmga0d6LlU=";
    assert_eq!(derived("kind = \"wireguard\"").public(), Some(public));
}

#[test]
fn derived_key_pairs_are_frozen_and_valid() {
    let dir = tempfile::tempdir().unwrap();
    let digests = ["p256", "rsa-2048", "ed25519"].map(|kind| {
        let pair = derived(&format!("kind = \"{kind}\""));
        fs::write(dir.path().join("key"), pair.expose()).unwrap();
        let public = ok(dir.path(), "openssl", &["pkey", "-pubout", "-in", "key"]);
        assert_eq!(public.trim(), pair.public().unwrap().trim(), "{kind}");
        Digest::of(pair.expose()).short()
    });
    assert_eq!(digests, ["6a9bd08c", "95ad1985", "5cd12502"]);
}

const AUTHORITY: &str = r#"
[[pki.authority]]
name = "mesh"
nodes = ["a"]
days = 100

[[pki.client]]
name = "agent"
authority = "mesh"
common_name = "node:{name}"
dir = "/etc/pki"

[[pki.client]]
name = "operator"
authority = "mesh"

[[pki.server]]
name = "web"
authority = "mesh"
dir = "/etc/pki"
sans = ["*.home.arpa"]
"#;

/// Unpacks the certificates of `a`, `b` and `admin` into directories of these names.
fn issued(recipe: &Recipe, keys: KeyGenerations) -> TempDir {
    let (secret, sources, dir) = (secret(), sources(), tempfile::tempdir().unwrap());
    let from = Epoch::from_u32(NOW);
    let composer = Composer::new(recipe, &secret, Issuance { from, keys }, &sources).unwrap();
    for node in &recipe.nodes {
        let tree = composer.certificate_tree(node).unwrap();
        unpack(&tree, &dir.path().join(node.name.as_str()));
    }
    fs::create_dir(dir.path().join("admin")).unwrap();
    unpack(
        &composer.build_admin_files().unwrap(),
        &dir.path().join("admin"),
    );
    dir
}

#[test]
fn additional_ca_signs_its_clients_and_servers() {
    let recipe = two_nodes(AUTHORITY);
    let desk = issued(&recipe, KeyGenerations::default());
    let dir = desk.path();
    for (cert, purpose) in [
        ("a/etc/pki/agent.crt", "sslclient"),
        ("b/etc/pki/agent.crt", "sslclient"),
        ("admin/operator.crt", "sslclient"),
        ("b/etc/pki/web.crt", "sslserver"),
    ] {
        for ca in [
            "admin/mesh-ca.crt",
            "b/etc/pki/mesh-ca.crt",
            "a/etc/pki/mesh.crt",
        ] {
            let (valid, output) = verify(dir, ca, cert, &["-purpose", purpose]);
            assert!(valid, "{cert}: {output}");
        }
        assert!(!verify(dir, "admin/ca.crt", cert, &[]).0, "{cert}");
    }
    assert!(!verify(dir, "admin/mesh-ca.crt", "admin/client.crt", &[]).0);

    let covers = |host| {
        verify(
            dir,
            "admin/mesh-ca.crt",
            "a/etc/pki/web.crt",
            &["-verify_hostname", host],
        )
        .0
    };
    assert_eq!(
        ["git.home.arpa", "home.arpa", "a.b.home.arpa"].map(covers),
        [true, false, false]
    );

    let read = |path: &str| fs::read(dir.join(path)).ok();
    assert_eq!(
        field(dir, "b/etc/pki/agent.crt", &["-subject"]).replace(' ', ""),
        "subject=CN=node:b"
    );
    assert_ne!(read("a/etc/pki/agent.key"), read("b/etc/pki/agent.key"));
    assert_eq!(
        ok(
            dir,
            "openssl",
            &["pkey", "-pubout", "-in", "a/etc/pki/mesh.key"]
        ),
        ok(
            dir,
            "openssl",
            &["x509", "-pubkey", "-noout", "-in", "admin/mesh-ca.crt"]
        ),
    );
    for absent in ["b/etc/pki/mesh.key", "admin/mesh.key", "admin/agent.key"] {
        assert_eq!(read(absent), None, "{absent}");
    }

    let until = with(&recipe, |composer| {
        composer.summary().unwrap().certificates_until
    });
    assert_eq!(until.seconds(), u64::from(NOW) + 100 * 86_400);
}

#[test]
fn additional_ca_is_replaced_in_compatible_stages() {
    let recipe = two_nodes(AUTHORITY);
    let keys = std::iter::successors(Some(KeyGenerations::default()), |keys| {
        Some(keys.next_authority())
    });
    let stages: Vec<TempDir> = keys.take(6).map(|keys| issued(&recipe, keys)).collect();
    let trusts = |verifier: usize, holder: usize, cert: &str| {
        let cert = stages[holder].path().join(cert);
        verify(
            stages[verifier].path(),
            "b/etc/pki/mesh-ca.crt",
            cert.to_str().unwrap(),
            &[],
        )
        .0
    };
    for stage in 0..5 {
        for cert in ["a/etc/pki/web.crt", "admin/operator.crt"] {
            assert!(
                trusts(stage, stage + 1, cert) && trusts(stage + 1, stage, cert),
                "{stage} {cert}"
            );
        }
    }
    assert!(!trusts(5, 0, "a/etc/pki/agent.crt"));
}

#[test]
fn certificate_gets_a_new_key_under_another_ca() {
    let key = |sections: &str| {
        let desk = issued(&two_nodes(sections), KeyGenerations::default());
        fs::read(desk.path().join("admin/operator.key")).unwrap()
    };
    assert_ne!(key(AUTHORITY), key("[[pki.client]]\nname = \"operator\""));
}

#[test]
fn only_members_get_etcd_passwords() {
    let recipe = two_nodes(
        "[[secret]]\nname = \"s\"\n[[etcd.user]]\nname = \"app\"\npassword.secret = \"s\"",
    );
    let password = derived("").to_text();
    let holders: Vec<_> = layers(&recipe)
        .iter()
        .flat_map(|(node, tree)| {
            tree.iter()
                .map(move |(path, entry)| (node, tree, path, entry))
        })
        .filter(|(_, tree, path, _)| {
            let content = tree.file(path.as_str()).cloned().unwrap_or_default();
            String::from_utf8_lossy(&content).contains(password.expose())
        })
        .map(|(node, tree, path, entry)| {
            assert!(holds_secret(tree, path.as_str()));
            (node.clone(), path.to_string(), entry.meta.mode)
        })
        .collect();
    assert_eq!(holders, [("a".to_owned(), ETCD_USERS.to_owned(), 0o600)]);
}
