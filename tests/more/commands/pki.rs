//! `imgbuild pki`: listing certificates, issuing them, and using a custom CA.

use crate::etcd_tls::{DAY, today};
use crate::support::fixtures::inputs::{remove_free_space, write_secret};
use crate::support::{
    build, extract_layer, imgbuild, must, must_fail, run, scratch, unsquash, variant,
};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

/// `imgbuild pki` lists a build's certificates and issues client certificates that etcd accepts.
#[test]
fn lists_and_issues_certificates() {
    let dir = scratch();
    let path = variant(dir.path(), "vm-1node", "mine", |text| {
        format!("{text}\n[[pki.client]]\nname = \"backup\"\ndays = 30\n")
    });
    let name = path.to_str().unwrap();
    let pki = |words: &[&str]| {
        let mut command = imgbuild();
        command
            .current_dir(dir.path())
            .arg("pki")
            .arg(name)
            .args(words);
        command
    };
    let output = must_fail(&mut pki(&[]), 7);
    assert!(
        output.contains("the first lock or build creates a cluster's secret"),
        "{output}"
    );
    assert!(!dir.path().join("mine.secret").exists(), "nothing was made");

    let epoch = today() - 40 * DAY;
    let out = dir.path().join("out");
    write_secret(&dir.path().join("mine.secret"));
    build(name, &out);
    let table = must(pki(&[]).env("SOURCE_DATE_EPOCH", epoch.to_string()));
    let line = |file: &str| {
        table
            .lines()
            .find(|line| line.contains(file))
            .unwrap_or_else(|| panic!("{file} is not in {table}"))
    };
    assert!(line("backup.crt").ends_with("ended"), "{table}");
    assert!(line("client.crt").contains("3609 days") || line("client.crt").contains("3610 days"));
    assert!(
        line("/etc/kubernetes/pki/etcd/server.crt").contains("CN=etcd-0"),
        "{table}"
    );
    assert!(table.lines().nth(1).unwrap().starts_with("CA"), "{table}");

    let clients = dir.path().join("clients");
    let words = [
        "client",
        "prometheus",
        "--organisation",
        "ops",
        "--days",
        "3600",
        "--out",
    ];
    let issue = |out: &Path| must(pki(&words).arg(out));
    let output = issue(&clients);
    assert!(
        output.contains("O=ops, CN=prometheus is valid until"),
        "{output}"
    );
    let admin_ca = fs_err::read(out.join("admin/ca.crt")).unwrap();
    assert_eq!(fs_err::read(clients.join("ca.crt")).unwrap(), admin_ca);
    let again = dir.path().join("again");
    issue(&again);
    let read_key = |dir: &Path| fs_err::read(dir.join("prometheus.key")).unwrap();
    assert_eq!(read_key(&clients), read_key(&again));
    let mode = fs_err::metadata(clients.join("prometheus.key"))
        .unwrap()
        .permissions();
    assert_eq!(mode.mode() & 0o777, 0o600);
    let verify = |cert: &Path| {
        let mut command = Command::new("openssl");
        command
            .args(["verify", "-x509_strict", "-purpose", "sslclient", "-CAfile"])
            .arg(out.join("admin/ca.crt"))
            .arg(cert);
        run(&mut command).status.success()
    };
    assert!(verify(&clients.join("prometheus.crt")));

    // An already expired certificate is issued with a warning.
    let late = run(pki(&["client", "late", "--days", "1", "--out"])
        .arg(&clients)
        .env("SOURCE_DATE_EPOCH", epoch.to_string()));
    let warning = String::from_utf8_lossy_owned(late.stderr);
    assert!(
        late.status.success() && warning.contains("expired on"),
        "{warning}"
    );
    assert!(!verify(&clients.join("late.crt")));
    let output = must_fail(&mut pki(&["client", "ca"]), 1);
    assert!(output.contains("cannot be used as a file name"), "{output}");
    must_fail(&mut pki(&["client", "x", "--days", "0"]), 2);
}

/// A user-supplied intermediate CA signs every certificate, and its key is not copied anywhere.
#[test]
fn signs_with_a_custom_ca() {
    let dir = scratch();
    let openssl = |line: &str| {
        must(
            Command::new("openssl")
                .args(line.split(' '))
                .current_dir(dir.path()),
        )
    };
    openssl("genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048 -out our.key");
    openssl(
        "req -x509 -nodes -newkey rsa:2048 -keyout root.key -out root.crt -days 3000 -subj /CN=Root \
         -addext keyUsage=critical,keyCertSign,cRLSign",
    );
    openssl("req -new -key our.key -out our.csr -subj /O=Ours/CN=Our-CA");
    let extensions = "basicConstraints = critical, CA:TRUE\nkeyUsage = critical, keyCertSign, cRLSign\n\
                      subjectKeyIdentifier = hash\nauthorityKeyIdentifier = keyid\n";
    fs_err::write(dir.path().join("our.ext"), extensions).unwrap();
    openssl(
        "x509 -req -in our.csr -CA root.crt -CAkey root.key -CAcreateserial -days 3000 -extfile our.ext \
         -out own.crt",
    );
    let all = ["own.crt", "root.crt"].map(|file| fs_err::read(dir.path().join(file)).unwrap());
    fs_err::write(dir.path().join("our.crt"), all.concat()).unwrap();
    let path = variant(dir.path(), "vm-1node", "own", |text| {
        format!("{text}\n[pki]\nca_cert = \"our.crt\"\nca_key = \"our.key\"\n")
    });
    remove_free_space(&path);
    write_secret(&dir.path().join("own.secret"));
    let name = path.to_str().unwrap();
    let out = build(name, &dir.path().join("out"));
    let read = |path: &Path| fs_err::read_to_string(path).unwrap();
    assert_eq!(
        read(&out.join("admin/ca.crt")),
        read(&dir.path().join("our.crt"))
    );
    must(
        Command::new("openssl")
            .args(["verify", "-x509_strict", "-purpose", "sslclient", "-CAfile"])
            .arg(out.join("admin/ca.crt"))
            .arg(out.join("admin/client.crt")),
    );
    // Search for the key's second line, which cannot occur by chance.
    let key = read(&dir.path().join("our.key"));
    let piece = key.lines().nth(2).unwrap();
    let layer = extract_layer(&out, "20-", dir.path());
    let to = dir.path().join("node");
    unsquash(&layer, &to);
    // Members trust only this CA, not everything that its root signs.
    assert_eq!(
        read(&to.join("etc/kubernetes/pki/etcd/ca.crt")),
        read(&dir.path().join("own.crt"))
    );
    for place in [&to, &out] {
        let found = run(Command::new("grep").args(["-rlaF", piece]).arg(place));
        assert_eq!(found.status.code(), Some(1), "{found:?}");
    }

    let pki = |words: &[&str]| {
        let mut command = imgbuild();
        command.args(["pki", name]).args(words);
        command
    };
    let table = must(&mut pki(&[]));
    assert!(table.contains("O=Ours, CN=Our-CA"), "{table}");

    // Flags override the recipe, and unusable keys are rejected.
    openssl("genpkey -algorithm ED25519 -out other.key");
    let other = dir.path().join("other.key");
    let output = must_fail(&mut pki(&["--ca-key", other.to_str().unwrap()]), 3);
    assert!(
        output.contains("does not match this private key"),
        "{output}"
    );
    openssl("pkey -in our.key -aes256 -passout pass:x -out locked.key");
    let locked = dir.path().join("locked.key");
    let output = must_fail(&mut pki(&["--ca-key", locked.to_str().unwrap()]), 3);
    assert!(
        output.contains("passphrase") && output.contains("openssl pkey"),
        "{output}"
    );
    let late = (today() + 3100 * DAY).to_string();
    let output = must_fail(pki(&[]).env("SOURCE_DATE_EPOCH", late), 3);
    assert!(output.contains("expired on"), "{output}");
    let cert = dir.path().join("our.crt");
    let output = must_fail(
        imgbuild()
            .args(["pki", "vm-1node", "--ca-cert"])
            .arg(&cert)
            .arg("--secret")
            .arg(dir.path().join("own.secret")),
        3,
    );
    assert!(output.contains("--ca-key FILE"), "{output}");
}
