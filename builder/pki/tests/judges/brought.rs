//! Tests of user-supplied CAs, generated with OpenSSL.

use super::*;

/// Generates a CA with OpenSSL. `key` holds the arguments for generating its key.
fn foreign_authority(desk: &Desk, key: &str, subject: &str, extensions: &str) {
    ok(desk, &format!("openssl genpkey -out own.key {key}"));
    let line = format!(
        "openssl req -x509 -new -key own.key -out own.crt -days 3000 -subj {subject} {extensions}"
    );
    ok(desk, &line);
}

const P256: &str = "-algorithm EC -pkeyopt ec_paramgen_curve:P-256";
const RSA: &str = "-algorithm RSA -pkeyopt rsa_keygen_bits:2048";
const P384: &str = "-algorithm EC -pkeyopt ec_paramgen_curve:P-384";
const CA: &str = "-addext keyUsage=critical,keyCertSign,cRLSign";

fn bring(desk: &Desk) -> Result<Authority, ExternalCaError> {
    let read = |name: &str| fs::read_to_string(desk.path().join(name)).unwrap();
    Authority::from_external(&read("own.crt"), &read("own.key"), Epoch::from_u32(NOW))
}

fn refusal(desk: &Desk) -> ExternalCaError {
    bring(desk).err().expect("must be refused")
}

#[test]
fn external_ca_issues_valid_certificates() {
    for (key, subject, convert) in [
        (P256, "/C=CH/O=Example/OU=Ops/CN=Own-CA", None),
        (
            P256,
            "/CN=Own-CA",
            Some("openssl ec -in own.key -out own.key"),
        ),
        (RSA, "/CN=Own-CA", None),
        (
            RSA,
            "/CN=Own-CA",
            Some("openssl rsa -traditional -in own.key -out own.key"),
        ),
        ("-algorithm ED25519", "/CN=Own-CA", None),
    ] {
        let desk = Desk::new();
        foreign_authority(&desk, key, subject, CA);
        if let Some(line) = convert {
            ok(&desk, line);
        }
        let ca = bring(&desk).unwrap();
        let issued = ca.issue(&secret(), &leaf_of(&ca)).unwrap();
        assert!(
            issued.chain.is_empty(),
            "a self-signed authority is trusted itself"
        );
        desk.put("leaf.crt", &issued.pem());
        let from = start(&ca).seconds();
        let line = format!("openssl verify -x509_strict -attime {from} -CAfile own.crt leaf.crt");
        ok(&desk, &line);
    }
}

/// Certificates that violate their CA's constraints are useless, since OpenSSL and other verifiers
/// reject them. Issuing must reject the same names.
#[test]
fn issuing_respects_ca_constraints() {
    for (extension, usage, refused) in [
        (
            "nameConstraints=critical,permitted;DNS:example.org",
            CertificateUsage::Server,
            true,
        ),
        (
            "nameConstraints=critical,excluded;IP:10.0.0.0/255.0.0.0",
            CertificateUsage::Server,
            true,
        ),
        (
            "nameConstraints=critical,excluded;DNS:elsewhere.org",
            CertificateUsage::Server,
            false,
        ),
        (
            "nameConstraints=critical,permitted;email:example.org",
            CertificateUsage::Server,
            false,
        ),
        (
            "extendedKeyUsage=clientAuth",
            CertificateUsage::ServerAndClient,
            true,
        ),
        (
            "extendedKeyUsage=clientAuth",
            CertificateUsage::Client,
            false,
        ),
        (
            "extendedKeyUsage=anyExtendedKeyUsage",
            CertificateUsage::Server,
            false,
        ),
    ] {
        let desk = Desk::new();
        foreign_authority(&desk, P256, "/CN=Own", &format!("{CA} -addext {extension}"));
        let ca = bring(&desk).unwrap();
        let mut spec = leaf_of(&ca);
        spec.usage = usage;
        spec.names = vec![
            AltName::Dns("n1".to_owned()),
            AltName::Ip("10.0.0.11".parse().unwrap()),
        ];
        let issued = ca.issue(&secret(), &spec);
        assert_eq!(
            matches!(issued, Err(IssueError::Limit(_))),
            refused,
            "{extension}: {:?}",
            issued.err()
        );
    }
}

/// etcd 3.6.16 rejected a client of such a CA with `x509: unhandled critical extension`.
#[test]
fn rejects_ca_with_critical_extension_unknown_to_go() {
    for (extension, refused) in [
        ("1.2.3.4=critical,DER:0500", true),
        ("1.2.3.4=DER:0500", false),
        ("policyConstraints=critical,requireExplicitPolicy:3", false),
    ] {
        let desk = Desk::new();
        foreign_authority(&desk, P256, "/CN=Own", &format!("{CA} -addext {extension}"));
        let error = bring(&desk).err();
        let is_critical = matches!(
            &error,
            Some(ExternalCaError::Limit(LimitError::Critical { .. }))
        );
        assert_eq!(
            (error.is_some(), is_critical),
            (refused, refused),
            "{error:?}"
        );
    }
}

/// Returns the start of the CA's validity, which OpenSSL takes from the system clock.
fn start(ca: &Authority) -> Epoch {
    ca.certificate().validity().not_before()
}

fn leaf_of(ca: &Authority) -> LeafSpec {
    let from = start(ca);
    let wanted = Validity::starting(from, 365).unwrap();
    let mut spec = leaf(CertificateUsage::ServerAndClient);
    spec.validity = wanted.not_before_that_of(ca.certificate().validity());
    assert_eq!(spec.validity.not_before(), from);
    spec
}

/// Generates a root CA and an intermediate signed by it. `root` and `own` are their extensions.
fn intermediate(desk: &Desk, root: &str, own: &str) {
    foreign_authority(desk, RSA, "/CN=Root", root);
    for kind in ["key", "crt"] {
        let (from, to) = (format!("own.{kind}"), format!("root.{kind}"));
        fs::rename(desk.path().join(from), desk.path().join(to)).unwrap();
    }
    ok(desk, &format!("openssl genpkey -out own.key {P256}"));
    ok(
        desk,
        "openssl req -new -key own.key -out own.csr -subj /CN=Own-CA",
    );
    let text = format!("subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n{own}\n");
    desk.put("own.ext", &text);
    ok(
        desk,
        "openssl x509 -req -in own.csr -CA root.crt -CAkey root.key -CAcreateserial -days 2000 \
         -extfile own.ext -out own.crt",
    );
    let read = |name: &str| fs::read_to_string(desk.path().join(name)).unwrap();
    desk.put("own.crt", &(read("own.crt") + &read("root.crt")));
}

const OWN: &str = "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign";

#[test]
fn issued_chain_includes_the_intermediate_ca() {
    let desk = Desk::new();
    intermediate(&desk, CA, OWN);
    let ca = bring(&desk).unwrap();
    let issued = ca.issue(&secret(), &leaf_of(&ca)).unwrap();
    let names: Vec<&str> = issued.chain.iter().map(Certificate::subject).collect();
    assert_eq!(names, ["CN=Own-CA"], "the root is everybody's own");
    desk.put("shown.crt", &issued.pem());
    let from = start(&ca).seconds();
    // A client that trusts only the root gets the intermediate from the chain.
    let line = format!(
        "openssl verify -x509_strict -attime {from} -CAfile root.crt -untrusted shown.crt shown.crt"
    );
    ok(&desk, &line);
    // A client that trusts the issuing CA, as etcd does, needs nothing else.
    desk.put("ca.crt", ca.certificate().pem());
    let line = format!(
        "openssl verify -x509_strict -partial_chain -attime {from} -CAfile ca.crt shown.crt"
    );
    ok(&desk, &line);
}

#[test]
fn rejects_broken_chains() {
    let desk = Desk::new();
    let narrow = "-addext basicConstraints=critical,CA:TRUE,pathlen:0 \
                  -addext keyUsage=critical,keyCertSign";
    intermediate(&desk, narrow, OWN);
    let refused = refusal(&desk);
    assert!(
        matches!(
            &refused,
            ExternalCaError::PathLength {
                allowed: 0,
                below: 1,
                ..
            }
        ),
        "{refused}"
    );

    intermediate(&desk, CA, OWN);
    let read = |desk: &Desk, name: &str| fs::read_to_string(desk.path().join(name)).unwrap();
    let own = Certificate::parse_all(&read(&desk, "own.crt")).unwrap();
    let other = Desk::new();
    foreign_authority(&other, P256, "/CN=Root", CA);
    desk.put(
        "own.crt",
        &(own[0].pem().to_owned() + &read(&other, "own.crt")),
    );
    let refused = refusal(&desk);
    assert!(
        matches!(&refused, ExternalCaError::Chain { issuer, .. } if issuer == "CN=Root"),
        "{refused}"
    );
}

#[test]
fn rejects_unusable_external_cas() {
    let desk = Desk::new();
    foreign_authority(&desk, P256, "/CN=a", CA);
    let other = Desk::new();
    foreign_authority(&other, P256, "/CN=a", CA);
    fs::copy(other.path().join("own.key"), desk.path().join("own.key")).unwrap();
    assert!(matches!(refusal(&desk), ExternalCaError::Mismatch(_)));

    foreign_authority(&desk, P256, "/CN=a", "-addext keyUsage=digitalSignature");
    assert!(matches!(refusal(&desk), ExternalCaError::MayNotSign(_)));

    let leaf = "-addext basicConstraints=critical,CA:FALSE";
    foreign_authority(&desk, P256, "/CN=a", leaf);
    assert!(matches!(refusal(&desk), ExternalCaError::NotAuthority(_)));

    foreign_authority(&desk, P256, "/CN=a", CA);
    let read = |name: &str| fs::read_to_string(desk.path().join(name)).unwrap();
    let late = Epoch::from_u32(4_200_000_000);
    assert!(matches!(
        Authority::from_external(&read("own.crt"), &read("own.key"), late),
        Err(ExternalCaError::Expired { now, .. }) if now == late
    ));

    for (key, name) in [
        (P384, "an EC key on an unsupported curve"),
        (
            "-algorithm RSA -pkeyopt rsa_keygen_bits:1024",
            "an RSA key with 1024 bits",
        ),
        ("-algorithm X25519", "of algorithm 1.3.101.110"),
    ] {
        ok(&desk, &format!("openssl genpkey -out own.key {key}"));
        let expected = ExternalCaError::Key(PrivateKeyError::Kind(name.into()));
        assert_eq!(refusal(&desk), expected);
    }

    let encrypt = "openssl pkey -in own.key -aes256 -passout pass:x -out locked.key";
    foreign_authority(&desk, P256, "/CN=a", CA);
    ok(&desk, encrypt);
    fs::rename(desk.path().join("locked.key"), desk.path().join("own.key")).unwrap();
    assert_eq!(
        refusal(&desk),
        ExternalCaError::Key(PrivateKeyError::Encrypted)
    );
}
