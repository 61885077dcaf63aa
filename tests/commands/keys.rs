//! Errors about unusable keys and certificates, and the commands they suggest as a fix.

use crate::support::fixtures::inputs::{assert_says, constrained_ca};
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, must_fail, run, tool};
use std::process::Command;

#[test]
fn suggested_command_converts_a_custom_ca_to_pem() {
    let home = Small::new();
    let path = |name: &str| home.join(name).display().to_string();
    let make = [
        "req",
        "-x509",
        "-nodes",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-days",
        "9000",
        "-subj",
        "/CN=mine",
        "-keyout",
        &path("ca.key"),
        "-out",
        &path("ca.crt"),
    ];
    tool("openssl", &make);
    let convert = |args: &[&str]| tool("openssl", args);
    let der = path("my ca.der");
    convert(&[
        "x509",
        "-in",
        &path("ca.crt"),
        "-outform",
        "der",
        "-out",
        &der,
    ]);
    let key = path("key.der");
    convert(&[
        "pkey",
        "-in",
        &path("ca.key"),
        "-outform",
        "der",
        "-out",
        &key,
    ]);
    convert(&[
        "pkcs12",
        "-export",
        "-in",
        &path("ca.crt"),
        "-inkey",
        &path("ca.key"),
        "-passout",
        "pass:",
        "-out",
        &path("both.p12"),
    ]);
    for (cert, key, pem) in [
        ("my ca.der", "ca.key", ["my ca.pem", "ca.key"]),
        ("ca.crt", "key.der", ["ca.crt", "key.pem"]),
        ("both.p12", "ca.key", ["both.pem", "ca.key"]),
    ] {
        let build = |cert: &str, key: &str| {
            let mut build = home.build();
            build.args(["--ca-cert", cert, "--ca-key", key]);
            build
        };
        let printed = must_fail(&mut build(cert, key), 3);
        assert_says(&printed, &["is not PEM"]);
        let command = printed
            .split_once("openssl ")
            .unwrap()
            .1
            .lines()
            .next()
            .unwrap();
        let command = if cert.ends_with("p12") {
            // Otherwise openssl prompts for the passphrase.
            format!("openssl {command} -passin pass:")
        } else {
            format!("openssl {command}")
        };
        must(
            Command::new("sh")
                .current_dir(home.path())
                .args(["-c", &command]),
        );
        must(&mut build(pem[0], pem[1]));
    }
}

#[test]
fn client_certificate_outliving_the_ca_reports_dates_and_days() {
    let home = Small::new();
    must(&mut home.build());
    let issue = |days: u32| {
        let mut issue = home.imgbuild(&["pki", "home.toml", "client", "me", "--days"]);
        issue.arg(days.to_string());
        issue.env("SOURCE_DATE_EPOCH", "1790000000");
        issue
    };
    // The lock is dated 2026-09-21, and the CA is valid for 7300 days.
    let printed = must_fail(&mut issue(9000), 3);
    assert_says(
        &printed,
        &["2051-05-13", "2046-09-16", "at least 1700 days"],
    );
    assert!(!printed.contains("since 1970"), "{printed}");
    must_fail(&mut issue(9000 - 1700 + 1), 3);
    must(&mut issue(9000 - 1700));
}

#[test]
fn distinguishes_a_missing_key_file_from_an_invalid_one() {
    let home = Small::new();
    let printed = must_fail(&mut home.imgbuild(&["verify", "x", "--key", "my.pub"]), 1);
    assert_says(&printed, &["\"my.pub\" is neither a file nor a public key"]);
    let printed = must_fail(
        &mut home.imgbuild(&["verify", "x", "--key", "home.toml"]),
        1,
    );
    assert_says(&printed, &["reading the key \"home.toml\"", "minisign"]);
}

/// Any command that reads the recipe detects this before fetching anything.
#[test]
fn rejects_a_custom_ca_whose_constraints_exclude_the_nodes() {
    let home = Small::new();
    constrained_ca(home.path());
    let files = ["--ca-cert", "ca.crt", "--ca-key", "ca.key"];
    for command in ["show", "build"] {
        let printed = must_fail(home.imgbuild(&[command, "home.toml"]).args(files), 3);
        assert_says(&printed, &["may not sign for 10.1.1.10", "10.0.0.0/8"]);
    }
    assert!(!home.join("images").exists());
}

/// Covers the `SOURCE_DATE_EPOCH` that a nix shell sets, and a very old lock.
#[test]
fn reports_timestamps_that_yield_invalid_certificates() {
    let home = Small::new();
    let in_1980 = |args: &[&str]| {
        let output = run(home.imgbuild(args).env("SOURCE_DATE_EPOCH", "315532800"));
        let printed = String::from_utf8_lossy_owned(output.stderr);
        assert_says(&printed, &["1980-01-01", "unset SOURCE_DATE_EPOCH"]);
        output.status.code()
    };
    assert_eq!(in_1980(&["build", "home.toml"]), Some(1));
    assert_eq!(in_1980(&["show", "home.toml"]), Some(1));
    must(&mut home.build());
    assert_eq!(in_1980(&["pki", "home.toml", "client", "me"]), Some(0));
    let lock = home.join("home.lock");
    let text = fs_err::read_to_string(&lock).unwrap();
    fs_err::write(&lock, text.replace("1790000000", "1200000000")).unwrap();
    let output = run(&mut home.build());
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_says(&printed, &["expired on 2018-01-07", "lock", "--renew"]);
}

#[test]
fn warns_about_two_recipes_with_the_same_cluster_name() {
    let home = Small::new();
    fs_err::copy(home.join("home.toml"), home.join("copy.toml")).unwrap();
    let output = run(&mut home.imgbuild(&["show", "home.toml"]));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_says(
        &printed,
        &["copy.toml", "also describes a cluster named home"],
    );
}

#[test]
fn huge_key_or_lock_is_refused() {
    let home = Small::new();
    must(&mut home.build());
    let grow = |name: &str| {
        let file = fs_err::File::create(home.join(name)).unwrap();
        file.set_len(1 << 40).unwrap();
    };
    let refuse = |line: &str, code| {
        let words: Vec<&str> = line.split(' ').collect();
        let error = must_fail(&mut home.imgbuild(&words), code);
        assert_says(&error, &["is too large"]);
    };
    grow("huge");
    refuse("init --name new --ssh-key huge", 1);
    refuse("secret encrypt home --recipient huge", 7);
    refuse("secret join huge huge --out joined", 7);
    refuse("release home --sign-key huge", 1);
    grow("home.lock");
    refuse("build home", 4);
}
