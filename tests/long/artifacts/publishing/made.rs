//! The contents of a release, and the ways to verify it.

use crate::support::fixtures::inputs::{assert_says, recipe_copy, sha256};
use crate::support::fixtures::published::forger::{fix_manifest, fix_provenance, fix_sums};
use crate::support::fixtures::published::{
    IMAGE, SUMS, command, names, published, text, value, verify,
};
use crate::support::servers::http::{Manner, Server};
use crate::support::{imgbuild, must, must_fail, repository, scratch};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

#[test]
fn release_is_complete_signed_and_reproducible() {
    let published = published();
    let release = &published.release;
    let names = names(release);
    let plain: Vec<&str> = names
        .iter()
        .map(String::as_str)
        .filter(|name| !name.starts_with("layers/") && !name.starts_with("results/"))
        .collect();
    assert_eq!(
        plain,
        [
            "RELEASE.md",
            SUMS,
            "SHA256SUMS.minisig",
            "index.html",
            "manifest.json",
            "provenance.intoto.jsonl",
            "recipe/vm-1node.lock",
            "recipe/vm-1node.toml",
            "sbom-amd64.cdx.json",
            "vm-1node-amd64.img.bmap",
            IMAGE,
        ]
    );
    assert_eq!(
        names
            .iter()
            .filter(|name| name.starts_with("layers/"))
            .count(),
        3,
        "base, modules and etcd: {names:?}"
    );
    for name in &names {
        let mode = fs_err::metadata(release.join(name)).unwrap().permissions();
        assert_eq!(mode.mode() & 0o777, 0o644, "{name}");
    }
    // Verify with coreutils, minisign, zstd and `imgbuild verify`.
    must(
        Command::new("sha256sum")
            .args(["--check", "--strict", SUMS])
            .current_dir(release),
    );
    must(
        Command::new("minisign")
            .args(["-V", "-m", SUMS, "-p"])
            .arg(published.key().with_extension("pub"))
            .current_dir(release),
    );
    let output = must(&mut verify(release, Some(published.key())));
    assert_says(&output, &["vm-1node", "signed by the key"]);
    // Releasing neither needs nor creates a secret.
    let beside = published.recipe.with_extension("secret");
    assert!(!beside.exists());

    // Release again in a different directory, with a different umask, time zone and locale.
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let again = dir.path().join("again");
    let mut second = command("release", &recipe, &again);
    second
        .arg("--sign-key")
        .arg(published.key())
        .arg("--jobs")
        .arg("1");
    second.env("TZ", "Asia/Tokyo").env("LC_ALL", "de_DE.UTF-8");
    must(&mut second);
    must(Command::new("diff").arg("-r").arg(release).arg(&again));
}

#[test]
fn sbom_is_valid_and_complete() {
    let published = published();
    let bill = value(&published.release.join("sbom-amd64.cdx.json"));
    let schemas = repository().join("builder/attest/tests/schemas");
    let schema = |name: &str| value(&schemas.join(format!("{name}.schema.json")));
    let at = |name: &str| format!("http://cyclonedx.org/schema/{name}.SNAPSHOT.schema.json");
    let referenced = jsonschema::Registry::new()
        .extend(["spdx", "jsf-0.82"].map(|name| (at(name), schema(name))))
        .and_then(|registry| registry.prepare())
        .unwrap();
    let validator = jsonschema::options()
        .should_validate_formats(true)
        .with_registry(&referenced)
        .build(&schema("bom-1.6"))
        .unwrap();
    let errors: Vec<String> = validator
        .iter_errors(&bill)
        .map(|error| error.to_string())
        .collect();
    assert!(errors.is_empty(), "{errors:?}");

    let lock = text(&published.recipe.with_extension("lock"));
    let lock: toml::Value = toml::from_str(&lock).unwrap();
    let packages = lock["debian"]["package"].as_array().unwrap();
    let components = bill["components"].as_array().unwrap();
    for package in packages {
        let of = |field: &str| package[field].as_str().unwrap();
        let found = components
            .iter()
            .find(|one| {
                one["name"] == of("name") && one["purl"].as_str().unwrap().starts_with("pkg:deb/")
            })
            .unwrap_or_else(|| panic!("no {}", of("name")));
        assert_eq!(found["version"], of("version"));
        assert_eq!(found["hashes"][0]["content"], of("sha256"));
        assert!(!found["licenses"].as_array().unwrap().is_empty());
    }
    let dash = components.iter().find(|one| one["name"] == "dash").unwrap();
    let licences = dash["licenses"].to_string();
    assert!(licences.contains("BSD-3-Clause"), "{licences}");
    let sums = lock["etcd"]["build"]["go"]["go_sum"].as_str().unwrap();
    let modules = sums.lines().filter(|line| !line.contains("/go.mod "));
    let listed = components.iter().filter(|one| {
        one["purl"]
            .as_str()
            .is_some_and(|purl| purl.starts_with("pkg:golang/"))
            && one["name"] != "stdlib"
    });
    assert_eq!(listed.count(), modules.count());
}

#[test]
fn verifies_a_release_over_http() {
    let published = published();
    let server = Server::start(&published.release);
    let url = server.url("");
    let verify = || {
        let mut command = imgbuild();
        command.args(["verify", &url, "--key"]);
        command.arg(published.key().with_extension("pub"));
        command
    };
    must(&mut verify());
    server.always("RELEASE.md", Manner::Missing);
    server.always("manifest.json", Manner::Other(b"{}".to_vec()));
    let error = must_fail(&mut verify(), 6);
    assert_says(
        &error,
        &["RELEASE.md", "404", "manifest.json", "checksum mismatch"],
    );
}

#[test]
fn rebuild_checks_that_a_release_matches_its_recipe() {
    let published = published();
    let mut rebuild = verify(&published.release, Some(published.key()));
    let output = must(rebuild.arg("--rebuild"));
    assert_says(&output, &["rebuilt", "bit-for-bit identical"]);

    // Change the recipe, but keep the release self-consistent.
    let (_dir, release) = published.copy();
    let recipe = release.join("recipe/vm-1node.toml");
    let changed = format!("{}\n[kernel]\nargs = [\"quiet\"]\n", text(&recipe));
    fs_err::write(&recipe, changed).unwrap();
    fix_manifest(&release);
    fix_provenance(&release);
    fix_sums(&release);
    must(&mut verify(&release, None));
    let error = must_fail(verify(&release, None).arg("--rebuild"), 6);
    assert_says(&error, &["/loader/cmdline.txt", "in the rebuild"]);
}

#[test]
fn secrets_are_released_only_on_request_and_are_marked() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let plain = dir.path().join("plain");
    must(&mut command("release", &recipe, &plain));
    let secret = dir.path().join("secret");
    must(command("release", &recipe, &secret).arg("--with-secrets"));
    let marked = |release: &Path| -> Vec<String> {
        names(release)
            .into_iter()
            .filter(|name| name.contains("SECRET"))
            .collect()
    };
    assert!(marked(&plain).is_empty());
    assert_eq!(
        marked(&secret),
        ["etcd-0.SECRET.img.bmap", "etcd-0.SECRET.img.zst"]
    );
    for name in marked(&secret) {
        let mode = fs_err::metadata(secret.join(&name)).unwrap().permissions();
        assert_eq!(mode.mode() & 0o777, 0o600, "{name}");
    }
    let mode = fs_err::metadata(&secret).unwrap().permissions();
    assert_eq!(mode.mode() & 0o777, 0o700);
    // Only the files marked as secret contain the node layer.
    for image in value(&secret.join("manifest.json"))["images"]
        .as_array()
        .unwrap()
    {
        let files = image["disk"]["boot"]["files"].as_object().unwrap();
        let own = files.keys().any(|path| path.starts_with("layers/20-"));
        assert_eq!(own, image["secret"] == true);
        let name = image["file"]["path"].as_str().unwrap();
        assert_eq!(own, name.contains("SECRET"), "{name}");
    }
    // The public files are identical with and without `--with-secrets`.
    for name in names(&plain).iter().filter(|name| name.starts_with("vm-")) {
        assert_eq!(
            sha256(&plain.join(name)),
            sha256(&secret.join(name)),
            "{name}"
        );
    }
    must(&mut verify(&secret, None));
    assert_says(&text(&plain.join("RELEASE.md")), &["not signed"]);
    assert_says(&text(&secret.join("RELEASE.md")), &["Do not publish"]);
}

#[test]
fn release_and_verify_explain_invalid_arguments() {
    let published = published();
    let dir = scratch();
    // Unrelated files are not overwritten.
    fs_err::write(dir.path().join("mine"), "x").unwrap();
    let error = must_fail(&mut command("release", &published.recipe, dir.path()), 7);
    assert_says(&error, &["is not a release", "--out"]);
    assert!(dir.path().join("mine").exists());
    // Invalid keys.
    let mut bad = command("release", &published.recipe, &dir.path().join("r"));
    let error = must_fail(bad.arg("--sign-key").arg(dir.path().join("mine")), 1);
    assert_says(&error, &["mine", "minisign"]);
    let mut bad = imgbuild();
    bad.arg("verify")
        .arg(&published.release)
        .args(["--key", "nonsense"]);
    let error = must_fail(&mut bad, 1);
    assert_says(&error, &["nonsense", "minisign"]);
    // Directories that are not releases.
    let error = must_fail(&mut verify(dir.path(), None), 5);
    assert_says(&error, &["SHA256SUMS"]);
    fs_err::write(dir.path().join("build.json"), "{}").unwrap();
    let error = must_fail(&mut verify(dir.path(), None), 6);
    assert_says(
        &error,
        &["the output of a build", " release ", "sha256sum -c"],
    );
}

#[test]
fn printed_commands_check_a_single_image() {
    let (release, dir) = (&published().release, scratch());
    let notes = text(&release.join("RELEASE.md"));
    let is_check = |line: &&str| line.starts_with("minisign ") || line.starts_with("sha256sum ");
    let lines: Vec<&str> = notes.lines().filter(is_check).collect();
    assert_eq!(lines.len(), 2, "{notes}");
    let mut check = Command::new("sh");
    check.current_dir(&dir).args(["-ec", &lines.join("\n")]);
    for name in [IMAGE, SUMS, "SHA256SUMS.minisig"] {
        fs_err::copy(release.join(name), dir.path().join(name)).unwrap();
    }
    assert_says(&must(&mut check), &[&format!("{IMAGE}: OK")]);
    fs_err::write(dir.path().join(IMAGE), "changed").unwrap();
    must_fail(&mut check, 1);
    fs_err::remove_file(dir.path().join(IMAGE)).unwrap();
    must_fail(&mut check, 1);
}
