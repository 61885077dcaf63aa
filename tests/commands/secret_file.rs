//! Handling of a cluster secret file that is lost, mixed up, corrupted or about to be committed.

use crate::support::fixtures::inputs::{assert_says, files_below};
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, must_fail, repository, run, tool};
use imgbuild_base::Digest;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::Command;

/// Returns the path and digest of every file in an output directory, excluding hidden state.
fn content(out: &Path) -> Vec<(String, Digest)> {
    files_below(out)
        .into_iter()
        .map(|file| {
            let digest = Digest::of(&fs_err::read(&file).unwrap());
            (file.display().to_string(), digest)
        })
        .filter(|(file, _)| !file.contains("/."))
        .collect()
}

#[test]
fn lost_secret_does_not_silently_create_a_new_ca() {
    let home = Small::new();
    must(&mut home.build());
    let (secret, out) = (home.join("home.secret"), home.join("images/home"));
    let fingerprint = home.fingerprint();
    let kept = home.join("away");
    fs_err::rename(&secret, &kept).unwrap();
    let before = content(&out);

    // The lost secret is identified by build.json or, failing that, by the CA certificate.
    let reported = must_fail(&mut home.build(), 7);
    let lost = [
        "home.secret is missing",
        "images/home",
        "--new-secret",
        "admin bundle",
    ];
    assert_says(&reported, &lost);
    assert_says(&reported, &[&fingerprint]);
    fs_err::rename(out.join("build.json"), home.join("build.json")).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(&reported, &lost);
    let ca = out.join("admin/ca.crt");
    let shown = ["x509", "-noout", "-fingerprint", "-sha256", "-in"];
    let shown = tool("openssl", &[&shown[..], &[ca.to_str().unwrap()]].concat());
    let (_, shown) = shown.trim().split_once('=').unwrap();
    assert_says(&reported, &[shown]);
    fs_err::rename(home.join("build.json"), out.join("build.json")).unwrap();
    assert_eq!(content(&out), before, "nothing was touched");
    assert!(!secret.exists());

    // Commands that only read the secret don't suggest creating a new one.
    let card = fs_err::File::create(home.join("card")).unwrap();
    card.set_len(2 << 30).unwrap();
    for args in [
        &["pki", "home.toml"][..],
        &["pki", "home.toml", "client", "me"],
        &["flash", "home.toml", "etcd-0", "card", "--yes"],
        &["node-layer", "home.toml", "etcd-0"],
        &["release", "home.toml", "--with-secrets"],
    ] {
        let reported = must_fail(&mut home.imgbuild(args), 7);
        assert_says(
            &reported,
            &["there is no secret", "home.secret", "backup", &fingerprint],
        );
        for leads_there in ["new-secret", "imgbuild build", "--recipe"] {
            assert!(!reported.contains(leads_there), "{args:?}: {reported}");
        }
    }
    assert!(!secret.exists());

    // `--new-secret` works as the hint describes, and is only needed once.
    must(home.build().arg("--new-secret"));
    assert_ne!(home.fingerprint(), fingerprint);
    assert_ne!(content(&out), before);
    must(&mut home.build());

    // The old secret is now rejected.
    fs_err::rename(&kept, &secret).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(
        &reported,
        &["another cluster's secret", &fingerprint, "--new-secret"],
    );
    fs_err::remove_file(out.join("build.json")).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(
        &reported,
        &["another cluster's secret", &fingerprint, "admin/ca.crt"],
    );
    must(home.build().arg("--new-secret"));
    assert_eq!(content(&out), before, "the first cluster is there again");
}

#[test]
fn release_manifest_detects_a_lost_secret() {
    let home = Small::new();
    let known = "0123456789abcdef0123456789abcdef";
    fs_err::create_dir_all(home.join("releases/home")).unwrap();
    let manifest = format!("{{\"secret_fingerprint\": \"{known}\"}}");
    fs_err::write(home.join("releases/home/manifest.json"), manifest).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(
        &reported,
        &["home.secret is missing", "releases/home", known],
    );
    assert!(!home.join("home.secret").exists());
    must(home.build().arg("--new-secret"));
    must(&mut home.build());
}

/// Simulates a colleague who only has the recipe and its lock from git.
#[test]
fn pinned_secret_protects_fresh_checkouts() {
    let home = Small::new();
    must(&mut home.build());
    let fingerprint = home.fingerprint();
    must(&mut home.imgbuild(&["secret", "pin", "home.toml"]));
    must(home.build().arg("--check"));
    fs_err::remove_dir_all(home.join("images")).unwrap();
    fs_err::rename(home.join("home.secret"), home.join("away")).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(
        &reported,
        &["home.secret is missing", "home.lock", &fingerprint],
    );
    let reported = must_fail(&mut home.imgbuild(&["pki", "home.toml"]), 7);
    assert_says(&reported, &["home.lock", &fingerprint]);
    must(home.build().arg("--new-secret"));
    fs_err::remove_dir_all(home.join("images")).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(
        &reported,
        &["another cluster's secret", "imgbuild secret pin"],
    );
    must(&mut home.imgbuild(&["secret", "pin", "home.toml"]));
    must(&mut home.build());
    // The locks in this repository are used for many clusters, so they must not pin a secret.
    for file in files_below(&repository().join("recipes")) {
        if file.extension().is_some_and(|kind| kind == "lock") {
            let lock = fs_err::read_to_string(&file).unwrap();
            assert!(!lock.contains("\nsecret ="), "{}", file.display());
        }
    }
}

#[test]
fn dangling_symlink_does_not_create_a_new_secret() {
    let home = Small::new();
    std::os::unix::fs::symlink("/media/usb/home.secret", home.join("home.secret")).unwrap();
    let reported = must_fail(&mut home.build(), 7);
    assert_says(&reported, &["home.secret"]);
    assert!(!home.join("images/home/admin").exists());
}

/// Replaces this cluster's secret file with that of a different cluster.
#[test]
fn warns_about_the_secret_of_a_different_cluster() {
    let (home, other) = (Small::new(), Small::new());
    must(&mut home.build());
    must(&mut other.build());
    let fingerprint = home.fingerprint();
    fs_err::copy(other.join("home.secret"), home.join("home.secret")).unwrap();
    let output = run(&mut home.imgbuild(&["pki", "home.toml"]));
    let reported = String::from_utf8_lossy_owned(output.stderr);
    assert_says(
        &reported,
        &["warning", "another cluster's secret", &fingerprint],
    );
    assert_says(&reported, &[&other.fingerprint()]);
}

#[test]
fn warns_about_loose_permissions_and_suggests_chmod() {
    let home = Small::new();
    let output = run(&mut home.build());
    assert!(!String::from_utf8_lossy(&output.stderr).contains("chmod"));
    let secret = home.join("home.secret");
    assert_eq!(fs_err::metadata(&secret).unwrap().mode() & 0o777, 0o600);
    let shared = std::fs::Permissions::from_mode(0o644);
    fs_err::set_permissions(&secret, shared).unwrap();
    let output = run(&mut home.build());
    let reported = String::from_utf8_lossy_owned(output.stderr);
    let command = reported
        .lines()
        .find_map(|line| line.split_once("run chmod"));
    let (_, rest) = command.unwrap_or_else(|| panic!("no command in {reported}"));
    let command = format!("chmod{rest}");
    must(
        Command::new("sh")
            .current_dir(home.path())
            .args(["-c", &command]),
    );
    assert_eq!(fs_err::metadata(&secret).unwrap().mode() & 0o777, 0o600);
    let output = run(&mut home.build());
    assert!(!String::from_utf8_lossy(&output.stderr).contains("chmod"));
}

#[test]
fn corrupt_secret_gets_a_hint_and_crlf_is_accepted() {
    let home = Small::new();
    must(&mut home.build());
    let (secret, fingerprint) = (home.join("home.secret"), home.fingerprint());
    let good = fs_err::read_to_string(&secret).unwrap();
    let utf16: Vec<u8> = good.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for damaged in [
        &b""[..],
        b"\n",
        &good.as_bytes()[..good.len() - 9],
        &good.as_bytes()[..40],
        good.replace("imgbuild-secret-1 ", "imgbuild-secret-1 A")
            .as_bytes(),
        &[&[0xff, 0xfe], &utf16[..]].concat(),
        &[0; 163],
    ] {
        fs_err::write(&secret, damaged).unwrap();
        for command in [&mut home.build(), &mut home.imgbuild(&["pki", "home.toml"])] {
            let reported = must_fail(command, 1);
            assert_says(
                &reported,
                &["home.secret", "backup", "imgbuild secret join"],
            );
            let line = good.lines().last().unwrap();
            let own = line.split(' ').next_back().unwrap();
            assert!(
                !reported.contains(&own[..16]),
                "the secret itself: {reported}"
            );
        }
        assert_eq!(fs_err::read(&secret).unwrap(), damaged, "left as it is");
    }
    let windows = format!("\u{feff}{}", good.replace('\n', "\r\n"));
    fs_err::write(&secret, windows).unwrap();
    assert_eq!(home.fingerprint(), fingerprint);
    must(&mut home.build());
}

#[test]
fn split_and_join_round_trip() {
    let home = Small::new();
    must(&mut home.build());
    let fingerprint = home.fingerprint();
    let split = [
        "secret",
        "split",
        "home.toml",
        "--parts",
        "3",
        "--threshold",
        "2",
    ];
    let printed = must(&mut home.imgbuild(&split));
    let parts: Vec<&str> = printed.lines().collect();
    assert_eq!(parts.len(), 3);
    for part in &parts {
        assert_eq!(
            fs_err::metadata(home.join(part)).unwrap().mode() & 0o777,
            0o600
        );
    }
    let secret = home.join("home.secret");
    let text = fs_err::read(&secret).unwrap();
    fs_err::remove_file(&secret).unwrap();
    let join = |parts: &[&str]| {
        let args = [&["secret", "join", "--out", "home.secret"], parts].concat();
        home.imgbuild(&args)
    };
    let reported = must_fail(&mut join(&parts[..1]), 1);
    assert_says(&reported, &["2 different parts are needed"]);
    assert!(!secret.exists());
    let reported = must(&mut join(&[parts[2], parts[0]]));
    assert_says(&reported, &[&fingerprint]);
    assert_eq!(fs_err::read(&secret).unwrap(), text);
    assert_eq!(fs_err::metadata(&secret).unwrap().mode() & 0o777, 0o600);
    let reported = must_fail(&mut join(&parts), 7);
    assert_says(&reported, &["home.secret already exists"]);
    must(&mut home.build());
    let reported = must_fail(&mut home.imgbuild(&split), 7);
    assert_says(&reported, &["already exists"]);
}

/// Checks which files git would commit after `init` and `build`.
#[test]
fn git_ignores_secrets_images_and_admin_bundles() {
    let home = Small::new();
    let git = |args: &[&str]| must(Command::new("git").current_dir(home.path()).args(args));
    git(&["init", "-q"]);
    fs_err::write(home.join(".gitignore"), "/store\n/mirror").unwrap();
    let init = [
        "init",
        "--name",
        "new",
        "--yes",
        "--subnet",
        "10.0.0.0/24",
        "--out",
        "new.toml",
    ];
    let output = run(&mut home.imgbuild(&init));
    let reported = String::from_utf8_lossy_owned(output.stderr);
    assert!(output.status.success(), "{reported}");
    assert_says(&reported, &["new.secret", "`*.secret`", ".gitignore"]);
    must(&mut home.build());
    must(&mut home.imgbuild(&["pki", "home.toml", "client", "me", "--out", "clients"]));
    git(&["add", "."]);
    let taken = git(&["ls-files"]);
    let taken: Vec<&str> = taken.lines().collect();
    assert_eq!(taken, [".gitignore", "home.lock", "home.toml", "new.toml"]);
    let lines = fs_err::read_to_string(home.join(".gitignore")).unwrap();
    assert!(lines.starts_with("/store\n/mirror\n"), "{lines}");
}

#[test]
fn git_ignores_keys_even_if_it_comes_after_the_build() {
    let home = Small::new();
    let git = |args: &[&str]| must(Command::new("git").current_dir(home.path()).args(args));
    must(&mut home.build());
    must(&mut home.imgbuild(&["pki", "home.toml", "client", "me", "--out", "clients"]));
    git(&["init", "-q"]);
    git(&["add", "--all", ":!store", ":!mirror"]);
    let taken = git(&["ls-files"]);
    let taken: Vec<&str> = taken.lines().collect();
    assert_eq!(
        taken,
        [".gitignore", "home.lock", "home.toml", "images/.gitignore"]
    );

    // A cluster of an older version has no such files.
    git(&["rm", "-qf", ".gitignore", "images/.gitignore"]);
    must(&mut home.build());
    git(&["check-ignore", "-q", "home.secret"]);
    git(&["check-ignore", "-q", "images/home/admin/client.key"]);
}

#[test]
fn check_fails_while_git_tracks_a_plain_secret() {
    let home = Small::new();
    let git = |args: &[&str]| must(Command::new("git").current_dir(home.path()).args(args));
    let is_refused = || {
        let output = run(&mut home.imgbuild(&["check"]));
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            printed.contains("git tracks the secret home.secret"),
            !output.status.success(),
            "{printed}"
        );
        !output.status.success()
    };
    git(&["init", "-q"]);
    must(&mut home.build());
    assert!(!is_refused());
    git(&["add", "-f", "home.secret"]);
    assert!(is_refused());

    let key = home.join("key");
    tool(
        "ssh-keygen",
        &["-q", "-t", "ed25519", "-N", "", "-f", key.to_str().unwrap()],
    );
    must(&mut home.imgbuild(&["secret", "encrypt", "--recipient", "key.pub"]));
    assert!(is_refused(), "the plain one is still staged");
    git(&["add", "-f", "home.secret"]);
    assert!(!is_refused());
    must(&mut home.imgbuild(&["secret", "decrypt", "--identity", "key"]));
    assert!(is_refused(), "`git commit -a` would take it");
}

/// A colleague has built from a lock that recorded no secret, and then gets the right one.
#[test]
fn stray_images_are_blamed_instead_of_the_locked_secret() {
    let (home, colleague) = (Small::new(), Small::new());
    must(&mut home.build());
    must(&mut colleague.build());
    must(&mut home.imgbuild(&["secret", "pin"]));
    let pull = |file: &str| fs_err::copy(home.join(file), colleague.join(file)).unwrap();
    pull("home.lock");
    let warned = must_fail(&mut colleague.build(), 0);
    assert_says(
        &warned,
        &["warning", "home.lock records", &home.fingerprint()],
    );
    pull("home.secret");
    let error = must_fail(&mut colleague.build(), 7);
    assert_says(
        &error,
        &["images have a different secret", "move their directory"],
    );
    assert!(!error.contains("another cluster's secret"), "{error}");
    fs_err::remove_dir_all(colleague.join("images/home")).unwrap();
    must(&mut colleague.build());
}

/// A directory or an endless file must not be read forever or accepted as a secret.
#[test]
fn rejects_a_directory_or_endless_file_as_secret() {
    let small = Small::new();
    for (file, says) in [("/dev/zero", "is too large"), ("/", "Is a directory")] {
        let mut build = small.build();
        let output = run(build.args(["--secret", file]));
        let reported = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{file}");
        assert!(
            reported.contains(says) && reported.contains("--secret FILE"),
            "{reported}"
        );
    }
}
