//! An encrypted secret works like a plain one. Interoperability is checked with `age` and
//! `ssh-keygen`.

use crate::support::fixtures::inputs::{assert_says, files_below};
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, must_fail, tool};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

fn keygen(path: &Path, kind: &str, passphrase: &str) {
    let path = path.to_str().unwrap();
    tool(
        "ssh-keygen",
        &[
            "-q", "-t", kind, "-N", passphrase, "-C", "me@home", "-f", path,
        ],
    );
}

/// Decrypts a file with the `age` CLI.
#[track_caller]
fn decrypted(file: &Path, key: &Path) -> String {
    must(Command::new("age").arg("-d").arg("-i").arg(key).arg(file))
}

#[test]
fn every_command_accepts_a_secret_encrypted_to_age_or_ssh_keys() {
    let home = Small::new();
    must(&mut home.build());
    let secret = home.join("home.secret");
    let (plain, fingerprint) = (fs_err::read_to_string(&secret).unwrap(), home.fingerprint());
    let admin = fs_err::read(home.join("images/home/admin/client.key")).unwrap();
    let (age, ed25519, rsa) = (
        home.join("me.txt"),
        home.join("id_ed25519"),
        home.join("id_rsa"),
    );
    tool("age-keygen", &["-o", age.to_str().unwrap()]);
    let recipient = tool("age-keygen", &["-y", age.to_str().unwrap()]);
    keygen(&ed25519, "ed25519", "");
    keygen(&rsa, "rsa", "");

    // Without a private key, decryption cannot be verified, so the plain file is kept.
    let mut command = home.imgbuild(&[
        "secret",
        "encrypt",
        "home.toml",
        "--recipient",
        recipient.trim(),
    ]);
    let reported = must_fail(&mut command, 1);
    assert_says(&reported, &["cannot check that", "--identity", "--out"]);
    assert_eq!(fs_err::read_to_string(&secret).unwrap(), plain);

    // The private keys are found because ssh-keygen puts them next to the public ones.
    let encrypt = [
        "secret",
        "encrypt",
        "home.toml",
        "--recipient",
        recipient.trim(),
        "--recipient",
        "id_ed25519.pub",
        "--recipient",
        "id_rsa.pub",
    ];
    must(&mut home.imgbuild(&encrypt));
    assert!(
        !fs_err::read_to_string(&secret)
            .unwrap()
            .contains("imgbuild-secret")
    );
    assert_eq!(fs_err::metadata(&secret).unwrap().mode() & 0o777, 0o600);
    for key in [&age, &ed25519, &rsa] {
        assert_eq!(decrypted(&secret, key), plain, "{}", key.display());
    }

    let reported = must_fail(&mut home.build(), 1);
    assert_says(
        &reported,
        &["encrypted", "--identity FILE", "IMGBUILD_IDENTITY"],
    );
    fs_err::remove_dir_all(home.join("images")).unwrap();
    must(home.build().args(["--identity", "id_rsa"]));
    must(
        home.build()
            .env("IMGBUILD_IDENTITY", &ed25519)
            .arg("--check"),
    );
    let again = fs_err::read(home.join("images/home/admin/client.key")).unwrap();
    assert_eq!(again, admin, "the same cluster");
    must(&mut home.imgbuild(&["pki", "home.toml", "--identity", "me.txt"]));
    must(&mut home.imgbuild(&["pki", "home.toml", "client", "me", "--identity", "me.txt"]));
    let show = [
        "secret",
        "fingerprint",
        "home.secret",
        "--identity",
        "me.txt",
    ];
    assert_eq!(must(&mut home.imgbuild(&show)).trim(), fingerprint);

    // Reject an unrelated key, a public key, and a file that is not a key.
    keygen(&home.join("other"), "ed25519", "");
    keygen(&home.join("ecdsa"), "ecdsa", "");
    for (key, why) in [
        ("other", "not for any of the given keys"),
        ("id_ed25519.pub", "this is a public key"),
        ("home.toml", "expected an age"),
        ("ecdsa", "only Ed25519 and RSA"),
    ] {
        let reported = must_fail(home.build().args(["--identity", key]), 1);
        assert_says(&reported, &[why, "--identity FILE"]);
    }

    let decrypt = ["secret", "decrypt", "home.toml", "--identity", "me.txt"];
    must(&mut home.imgbuild(&decrypt));
    assert_eq!(fs_err::read_to_string(&secret).unwrap(), plain);
    assert_eq!(fs_err::metadata(&secret).unwrap().mode() & 0o777, 0o600);
}

#[test]
fn reads_armored_and_binary_age_files() {
    let home = Small::new();
    must(&mut home.build());
    let (secret, plain, key) = (
        home.join("home.secret"),
        home.join("plain"),
        home.join("key"),
    );
    let fingerprint = home.fingerprint();
    fs_err::rename(&secret, &plain).unwrap();
    keygen(&key, "ed25519", "a long sentence");
    for form in [&["-a"][..], &[]] {
        let mut age = Command::new("age");
        age.args(form).arg("-R").arg(home.join("key.pub"));
        must(age.arg("-o").arg(&secret).arg(&plain));
        // The key is protected by a passphrase.
        let mut show = home.imgbuild(&["secret", "fingerprint", "home.toml"]);
        show.args(["--identity", "key"]);
        let reported = must_fail(&mut show, 1);
        assert_says(&reported, &["IMGBUILD_SECRET_PASSPHRASE"]);
        let reported = must_fail(show.env("IMGBUILD_SECRET_PASSPHRASE", "wrong"), 1);
        assert_says(&reported, &["IMGBUILD_SECRET_PASSPHRASE"]);
        show.env("IMGBUILD_SECRET_PASSPHRASE", "a long sentence");
        assert_eq!(must(&mut show).trim(), fingerprint);
        let text = fs_err::read(&secret).unwrap();
        fs_err::write(&secret, &text[..text.len() - 50]).unwrap();
        let reported = must_fail(&mut show, 1);
        assert_says(&reported, &["truncated or corrupt", "backup"]);
        fs_err::remove_file(&secret).unwrap();
    }
}

#[test]
fn decrypts_with_a_passphrase() {
    let home = Small::new();
    must(&mut home.build());
    let (secret, fingerprint) = (home.join("home.secret"), home.fingerprint());
    let plain = fs_err::read_to_string(&secret).unwrap();
    let mut encrypt = home.imgbuild(&["secret", "encrypt", "home.toml", "--passphrase"]);
    let reported = must_fail(&mut encrypt, 1);
    assert_says(&reported, &["IMGBUILD_SECRET_PASSPHRASE"]);
    assert_eq!(fs_err::read_to_string(&secret).unwrap(), plain);
    must(encrypt.env("IMGBUILD_SECRET_PASSPHRASE", "correct horse"));
    assert!(
        !fs_err::read_to_string(&secret)
            .unwrap()
            .contains("imgbuild-secret")
    );

    // age only prompts on a terminal.
    let file = secret.to_str().unwrap();
    let ask = format!("(sleep 2; echo correct horse) | script -qec 'age -d {file}' /dev/null");
    let shown = tool("sh", &["-c", &ask]).replace('\r', "");
    assert_says(&shown, &[plain.lines().last().unwrap()]);

    let reported = must_fail(&mut home.build(), 1);
    assert_says(&reported, &["passphrase", "IMGBUILD_SECRET_PASSPHRASE"]);
    let wrong = &mut home.build();
    let reported = must_fail(wrong.env("IMGBUILD_SECRET_PASSPHRASE", "wrong"), 1);
    assert_says(&reported, &["wrong passphrase"]);
    must(
        home.build()
            .env("IMGBUILD_SECRET_PASSPHRASE", "correct horse"),
    );
    let mut show = home.imgbuild(&["secret", "fingerprint", "home.toml"]);
    let shown = must(show.env("IMGBUILD_SECRET_PASSPHRASE", "correct horse"));
    assert_eq!(shown.trim(), fingerprint);
}

/// Covers the secret, its shares, keys and passphrases.
#[test]
fn nothing_secret_is_printed_or_stored() {
    let home = Small::new();
    let mut printed = String::new();
    let mut call = |args: &[&str]| {
        let mut command = home.imgbuild(args);
        command.env("IMGBUILD_SECRET_PASSPHRASE", "correct horse battery");
        let output = crate::support::run(command.arg("--json"));
        let reported = [output.stdout, output.stderr].concat();
        let reported = String::from_utf8(reported).unwrap();
        assert!(output.status.success(), "{args:?}: {reported}");
        printed.push_str(&reported);
    };
    call(&["build", "home.toml", "--format", "overlay"]);
    let mut private = vec![fs_err::read_to_string(home.join("home.secret")).unwrap()];
    call(&[
        "secret",
        "split",
        "home.toml",
        "--parts",
        "3",
        "--threshold",
        "2",
        "--out",
        "parts",
    ]);
    call(&["secret", "encrypt", "home.toml", "--passphrase"]);
    call(&["secret", "fingerprint", "home.toml"]);
    call(&["build", "home.toml", "--format", "overlay", "--check"]);
    call(&["secret", "decrypt", "home.toml", "--out", "again"]);
    for part in files_below(&home.join("parts")) {
        private.push(fs_err::read_to_string(part).unwrap());
    }
    assert_eq!(private.len(), 4);
    let mut private: Vec<&str> = private
        .iter()
        .map(|text| text.lines().last().unwrap().split(' ').next_back().unwrap())
        .collect();
    private.push("correct horse battery");
    let stored = files_below(&home.join("store"))
        .into_iter()
        .map(|file| fs_err::read(file).unwrap());
    for text in stored.chain([printed.into_bytes()]) {
        let text = String::from_utf8_lossy(&text);
        for secret in &private {
            assert!(!text.contains(secret), "found {secret}");
        }
    }
}
