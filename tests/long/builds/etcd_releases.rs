//! `imgbuild lock` only trusts signed, fresh and intact metadata. It uses etcd's upstream release
//! when available, and otherwise explains the alternatives.

use crate::support::fixtures::etcd_archive::{lock, release_recipe, release_site};
use crate::support::fixtures::inputs::{
    assert_nothing_written, assert_says, cloned_store, constrained_ca, files_below, isolate,
    isolated_build, object, package, recipe_copy, reference, scratch_beside_store, sha256, sums,
};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::servers::http::{Manner, Server};
use crate::support::{imgbuild, must, must_fail, run, scratch, shared_store};
use std::process::Command;

#[test]
fn lock_rejects_stale_or_tampered_release_files() {
    reference();
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let file = recipe.with_extension("lock");
    let before = fs_err::read(&file).unwrap();
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    must(&mut lock(&recipe, &archive, &[]));

    let inrelease = archive.suite("trixie-security").join("InRelease");
    let good = fs_err::read_to_string(&inrelease).unwrap();
    let refused = |says: &[&str]| {
        fs_err::write(&file, &before).unwrap();
        let error = must_fail(&mut lock(&recipe, &archive, &[]), 6);
        assert_says(&error, says);
        assert_eq!(fs_err::read(&file).unwrap(), before, "the lock was touched");
    };
    fs_err::write(
        &inrelease,
        good.replacen("Components: main", "Components: Main", 1),
    )
    .unwrap();
    refused(&["trixie-security", "no valid signature by a trusted key"]);
    fs_err::write(&inrelease, "Suite: trixie-security\n").unwrap();
    refused(&["trixie-security", "not a clear-signed InRelease"]);
    fs_err::copy(
        archive.suite("trixie-updates").join("InRelease"),
        &inrelease,
    )
    .unwrap();
    refused(&["trixie-security", "trixie-updates"]);
    archive.sign(now() - 9000, now() - 60);
    refused(&["valid until", "out of date"]);
    archive.sign_as_stranger();
    refused(&["no valid signature by a trusted key"]);
    // The store must not have this index yet.
    archive.put_new("unused");
    archive.sign(now() - 3600, now() + 3600);
    let index = archive
        .suite("trixie")
        .join("main/binary-amd64/Packages.xz");
    let packages = fs_err::read(&index).unwrap();
    let mut spoilt = packages.clone();
    spoilt[packages.len() / 2] ^= 1;
    fs_err::write(&index, spoilt).unwrap();
    refused(&["index of trixie", "checksum mismatch"]);
    // This archive is not signed by Debian's keys.
    fs_err::write(&index, packages).unwrap();
    let mut own = imgbuild();
    own.arg("lock").arg(&recipe);
    isolate(&mut own, &shared_store(), Some(&archive.mirror()));
    assert_says(
        &must_fail(&mut own, 6),
        &["no valid signature by a trusted key"],
    );
    must(&mut lock(&recipe, &archive, &[]));
}

#[test]
fn uses_the_upstream_release_or_explains_its_absence() {
    reference();
    let dir = scratch_beside_store();
    let recipe = release_recipe(dir.path());
    let file = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    fs_err::remove_file(&file).unwrap();

    // If upstream is unreachable, the error suggests the other two sources and no lock is written.
    let nowhere = ["--etcd-mirror", "http://127.0.0.1:1"];
    let error = must_fail(&mut lock(&recipe, &archive, &nowhere), 5);
    assert_says(&error, &["etcd", "\"build\"", "\"debian\"", "127.0.0.1:1"]);
    assert!(!file.exists());

    let upstream = release_site(&dir.path().join("upstream"));
    let server = Server::start(&upstream);
    let there = ["--etcd-mirror", &server.url("")];
    must(&mut lock(&recipe, &archive, &there));

    let out = dir.path().join("out");
    let store = dir.path().join("store");
    cloned_store(&store, |what| what.starts_with("etcd"));
    // Another test may have already fetched the same archive.
    let served = files_below(&upstream);
    for digest in served.iter().map(|file| sha256(file)) {
        let _ = fs_err::remove_file(object(&store, &digest));
    }
    let mirror = archive.mirror();
    let build = |options: &[&str]| {
        let mut command = isolated_build(&recipe, &out, &store, Some(&mirror));
        command.args(options);
        command
    };
    let error = must_fail(&mut build(&nowhere), 5);
    assert_says(&error, &["etcd", "\"build\"", "\"debian\""]);
    assert_nothing_written(&out);

    let path = files_below(&upstream)
        .into_iter()
        .find(|file| file.to_string_lossy().ends_with("amd64.tar.gz"))
        .unwrap();
    let path = path.strip_prefix(&upstream).unwrap().to_str().unwrap();
    server.always(path, Manner::Other(b"not an archive".to_vec()));
    let error = must_fail(&mut build(&there), 6);
    assert_says(&error, &["etcd-v", "linux-amd64.tar.gz"]);
    assert_nothing_written(&out);

    server.behave();
    must(&mut build(&there));
    sums(&out);
    let layer = crate::support::extract_layer(&out, "10-etcd", &dir.path().join("look"));
    let listing = crate::support::tool("unsquashfs", &["-lln", layer.to_str().unwrap()]);
    for program in ["etcd", "etcdctl", "etcdutl"] {
        assert!(
            listing
                .lines()
                .any(|line| line.ends_with(&format!("/{program}"))),
            "{listing}"
        );
    }
}

/// Relocking updates nothing by default. Options update named packages, everything, or only the
/// certificates.
#[test]
fn lock_options_control_what_is_updated() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "debian-3node");
    let file = recipe.with_extension("lock");
    // Build once so that the packages are in the shared store.
    let out = dir.path().join("out");
    must(imgbuild().arg("build").arg(&recipe).arg("--out").arg(out));
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    let text = || fs_err::read_to_string(&file).unwrap();
    let locked = || ["zlib1g", "libc6"].map(|name| package(&file, name).version);
    let (before, old) = (text(), locked());
    let newer = ["zlib1g", "libc6"].map(|name| {
        let package = package(&file, name);
        archive.put_newer(&package, "trixie-updates")
    });
    archive.sign(now() - 3600, now() + 86_400);

    must(&mut lock(&recipe, &archive, &[]));
    assert_eq!(text(), before, "a pin moved");
    let changes = must(&mut lock(
        &recipe,
        &archive,
        &["--all", "--dry-run", "--json"],
    ));
    for (old, newer) in old.iter().zip(&newer) {
        assert!(changes.contains(&format!("{old} (")), "{changes}");
        assert!(changes.contains(&format!("{newer} (")), "{changes}");
    }
    assert_eq!(text(), before, "--dry-run wrote");

    must(&mut lock(&recipe, &archive, &["--update", "zlib1g"]));
    assert_eq!(locked(), [newer[0].clone(), old[1].clone()]);
    // Progress is reported while locking.
    let output = run(&mut lock(&recipe, &archive, &["--all", "--json"]));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_says(
        &printed,
        &[
            "\"what\":\"resolving packages\"",
            "\"what\":\"unpacking packages\"",
        ],
    );
    assert_eq!(locked(), newer);
    let error = must_fail(&mut lock(&recipe, &archive, &["--update", "zlib"]), 1);
    assert_says(&error, &["--update zlib", "no package of that name"]);

    // With no updates available, only --renew changes the lock, and it only changes the
    // certificates' start time.
    let pinned = text();
    must(&mut lock(&recipe, &archive, &["--all"]));
    assert_eq!(text(), pinned);
    let seconds = time(&pinned, "epoch").unwrap();
    let pinned = pinned.replace(&seconds.to_string(), "1700000000");
    fs_err::write(&file, &pinned).unwrap();
    must(&mut lock(&recipe, &archive, &["--renew"]));
    let renewed = time(&text(), "certificates").unwrap();
    assert!(now() - renewed < 600, "{renewed}");
    assert_eq!(time(&text(), "certificates-before"), Some(1_700_000_000));
    let rest = |text: &str| -> String {
        text.lines()
            .filter(|line| !line.starts_with("certificates"))
            .collect()
    };
    assert_eq!(rest(&text()), rest(&pinned));

    // Locking already detects a CA that is not permitted to sign for the nodes.
    constrained_ca(dir.path());
    let written = fs_err::read_to_string(&recipe).unwrap();
    let own = "[pki]\nca_cert = \"ca.crt\"\nca_key = \"ca.key\"\n";
    fs_err::write(&recipe, written.replacen("[pki]\n", own, 1)).unwrap();
    let error = must_fail(&mut lock(&recipe, &archive, &[]), 3);
    assert_says(&error, &["may not sign for"]);
    fs_err::write(&recipe, written).unwrap();

    // So far the mirror has advertised by-hash indexes without having any. A mirror with only
    // by-hash indexes must work too, as must one with only a different compression.
    let index = archive
        .suite("trixie")
        .join("main/binary-amd64/Packages.xz");
    let by_hash = index.with_file_name("by-hash/SHA256").join(sha256(&index));
    archive.forget_indexes();
    fs_err::create_dir_all(by_hash.parent().unwrap()).unwrap();
    fs_err::rename(&index, by_hash).unwrap();
    let updates = archive.suite("trixie-updates").join("main/binary-amd64");
    fs_err::remove_file(updates.join("Packages.xz")).unwrap();
    must(&mut lock(&recipe, &archive, &["--all"]));
    assert_eq!(locked(), newer);

    // A suite without an index is an error unless it is explicitly skipped.
    archive.forget_indexes();
    fs_err::remove_file(updates.join("Packages.gz")).unwrap();
    let error = must_fail(&mut lock(&recipe, &archive, &["--all"]), 5);
    assert_says(&error, &["trixie-updates", "--skip-suite trixie-updates"]);
    let skip = ["--all", "--skip-suite", "trixie-updates"];
    must(&mut lock(&recipe, &archive, &skip));
    assert_eq!(locked(), old);
    let suites = "suites = [\"trixie\", \"trixie-security\"]";
    assert!(text().contains(suites), "{}", text());
}

/// A maintainer script that calls a compiled program is reported at lock time, with a hint.
#[test]
fn lock_reports_scripts_that_cannot_be_interpreted() {
    reference();
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let file = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    archive.put_changed(&package(&file, "zlib1g"), "trixie-updates", |root| {
        let script = root.join("DEBIAN/postinst");
        fs_err::write(&script, "#!/bin/sh\nset -e\nshuf -e a\n").unwrap();
        must(Command::new("chmod").arg("755").arg(script));
    });
    archive.sign(now() - 3600, now() + 86_400);
    let locked = || {
        let output = run(&mut lock(&recipe, &archive, &["--update", "zlib1g"]));
        let printed = String::from_utf8_lossy_owned(output.stderr);
        assert!(output.status.success(), "{printed}");
        printed
    };
    let says = [
        "postinst of package zlib1g: line 3",
        "`shuf -e a`",
        "script = \"partial\"",
    ];
    let mut update = lock(&recipe, &archive, &["--update", "zlib1g"]);
    assert_says(&must_fail(&mut update, 3), &says);

    let text = fs_err::read_to_string(&recipe).unwrap();
    let set_script = |value: &str| {
        let section = format!("[[package]]\nname = \"zlib1g\"\nscript = {value:?}");
        fs_err::write(&recipe, format!("{text}\n{section}\n")).unwrap();
    };
    set_script("partial");
    locked();
    let pinned = fs_err::read_to_string(&file).unwrap();
    assert_says(&pinned, &["problem", "shuf -e a"]);

    set_script("skip");
    assert!(!locked().contains("shuf"));
}

#[test]
fn locks_a_local_package() {
    reference();
    let dir = scratch_beside_store();
    let recipe = release_recipe(dir.path());
    let file = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    // Debian has a package of the same name.
    archive.put_new("sensord");
    archive.sign(now() - 3600, now() + 86_400);
    let deb = recipe.with_file_name("sensord_1_amd64.deb");
    fs_err::copy(archive.file("pool/new/sensord_1.deb"), &deb).unwrap();
    let text = fs_err::read_to_string(&recipe).unwrap();
    let write = |name: &str, packages: &str| {
        let own = format!("[[package]]\nname = \"{name}\"\nsource = \"sensord_1_amd64.deb\"\n");
        let text = text.replacen("[image]\n", &format!("[image]\n{packages}\n"), 1);
        fs_err::write(&recipe, format!("{text}\n{own}")).unwrap();
    };
    let site = release_site(&dir.path().join("upstream"));
    let site = format!("file://{}", site.display());
    let locking = || lock(&recipe, &archive, &["--etcd-mirror", &site]);
    write("sensord", "");
    let error = must_fail(&mut locking(), 3);
    assert_says(
        &error,
        &["[[package]] section for sensord", "image.packages"],
    );
    write("sensor", "packages = [\"sensor\"]");
    let error = must_fail(&mut locking(), 3);
    assert_says(
        &error,
        &["contains the package sensord", "name = \"sensord\""],
    );
    write("sensord", "packages = [\"sensord\"]");
    must(&mut locking());
    let locked = package(&file, "sensord");
    assert_eq!(
        (locked.suite.as_str(), locked.sha256),
        ("local", sha256(&deb))
    );

    fs_err::write(&deb, "another").unwrap();
    let out = dir.path().join("out");
    let error = must_fail(&mut isolated_build(&recipe, &out, &shared_store(), None), 4);
    assert_says(
        &error,
        &["sensord_1_amd64.deb has changed", "imgbuild lock"],
    );
}

/// Returns the timestamp `key` from a lock, in seconds since the Unix epoch.
fn time(lock: &str, key: &str) -> Option<u64> {
    let mut lines = lock.lines().filter_map(|line| line.split_once(" = "));
    let (_, seconds) = lines.find(|(name, _)| *name == key)?;
    Some(seconds.parse().unwrap())
}

/// Node settings are validated against the packages before the lock is written.
#[test]
fn lock_rejects_recipes_that_would_fail_to_build() {
    reference();
    let dir = scratch_beside_store();
    let recipe = release_recipe(dir.path());
    let file = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    fs_err::remove_file(&file).unwrap();
    let site = release_site(&dir.path().join("upstream"));
    let site = format!("file://{}", site.display());
    let text = fs_err::read_to_string(&recipe).unwrap();
    for (more, says) in [
        (
            "[[unit]]\nname = \"cups.service\"\nenable = true\n",
            ["etcd-0", "cups.service"],
        ),
        (
            "[image.debconf]\n\"tzdata/Araes\" = \"Europe\"\n",
            ["tzdata/Araes", "no package in the image"],
        ),
        (
            "[[file]]\npath = \"/etc/mine\"\ncontent = \"x\"\nuser = \"somebody\"\n",
            ["etcd-0", "somebody"],
        ),
    ] {
        fs_err::write(&recipe, format!("{text}\n{more}")).unwrap();
        let error = must_fail(&mut lock(&recipe, &archive, &["--etcd-mirror", &site]), 3);
        assert_says(&error, &says);
        assert!(!file.exists(), "{error}");
    }
}
