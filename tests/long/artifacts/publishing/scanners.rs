//! Checks that Trivy and Syft find the same software in a release's SBOM as in its unpacked layers.
//!
//! Neither tool needs a database to list packages, so both run without network access.

use crate::support::fixtures::etcd_archive::{lock, release_recipe, release_site};
use crate::support::fixtures::inputs::recipe_copy;
use crate::support::fixtures::published::{command, names, published};
use crate::support::servers::debian_archive::Archive;
use crate::support::tools::conda;
use crate::support::{must, scratch, tool};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

const TRIVY: &str = "trivy=0.70.0";
const SYFT: &str = "syft=1.44.0";

fn offline(package: &str, program: &str, home: &Path) -> Command {
    let mut command = Command::new("unshare");
    command
        .args(["--net", "--map-root-user"])
        .arg(conda::program(package, program))
        .current_dir(home)
        .env("HOME", home)
        .env("XDG_CACHE_HOME", home)
        .env("SYFT_CHECK_FOR_APP_UPDATE", "false");
    command
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn field<'a>(object: &'a Value, name: &str) -> &'a str {
    object[name].as_str().unwrap_or_default()
}

/// Whether `version` is a real version. The wrapper module in which imgbuild compiles etcd has
/// neither code nor a version.
fn has_version(version: &str) -> bool {
    !["", "(devel)", "UNKNOWN"].contains(&version)
}

/// Runs Trivy, and returns one line for the distribution and one for each package and its source.
fn trivy(kind: &str, target: &Path, home: &Path) -> BTreeSet<String> {
    let output = must(
        offline(TRIVY, "trivy", home)
            .args([kind, "--quiet", "--format", "json", "--list-all-pkgs"])
            .args([
                "--scanners",
                "license",
                "--offline-scan",
                "--skip-db-update",
            ])
            .args(["--skip-version-check", "--disable-telemetry"])
            .arg(target),
    );
    let report: Value = serde_json::from_str(&output).unwrap();
    let os = &report["Metadata"]["OS"];
    let major = field(os, "Name").split('.').next().unwrap();
    let mut found = BTreeSet::from([format!("os {} {major}", field(os, "Family"))]);
    for result in items(&report["Results"]) {
        for package in items(&result["Packages"]) {
            let version = |prefix: &str| {
                let part = |name: &str| &package[format!("{prefix}{name}")];
                let epoch = part("Epoch").as_u64().map(|epoch| format!("{epoch}:"));
                let release = part("Release")
                    .as_str()
                    .map(|release| format!("-{release}"));
                let version = part("Version").as_str().unwrap_or_default();
                format!(
                    "{}{version}{}",
                    epoch.unwrap_or_default(),
                    release.unwrap_or_default()
                )
            };
            if has_version(&version("")) {
                found.insert(format!(
                    "{} {} {} from {} {}",
                    field(result, "Type"),
                    field(package, "Name"),
                    version(""),
                    field(package, "SrcName"),
                    version("Src"),
                ));
            }
        }
    }
    found
}

/// Like `trivy`, but runs Syft. Grype reads a package's source from its URL, and matches Go itself
/// by CPE.
fn syft(words: &[&str], home: &Path) -> BTreeSet<String> {
    let output =
        must(
            offline(SYFT, "syft", home)
                .args(words)
                .args(["--quiet", "--output", "syft-json"]),
        );
    let report: Value = serde_json::from_str(&output).unwrap();
    let os = &report["distro"];
    let major = field(os, "versionID").split('.').next().unwrap();
    let mut found = BTreeSet::from([format!("os {} {major}", field(os, "id"))]);
    for package in items(&report["artifacts"]) {
        let [kind, name, version] = ["type", "name", "version"].map(|name| field(package, name));
        let detail = if name == "stdlib" {
            field(&package["cpes"][0], "cpe")
        } else {
            let upstream = field(package, "purl").split_once("&upstream=");
            upstream.map_or("", |(_, source)| source)
        };
        if ["deb", "go-module"].contains(&kind) && has_version(version) {
            // Syft escapes colons, although package URLs do not require it.
            let detail = detail.replace("%3A", ":");
            found.insert(format!("{kind} {name} {version} {detail}"));
        }
    }
    found
}

#[track_caller]
fn assert_same(bill: &BTreeSet<String>, layers: &BTreeSet<String>) {
    let only_bill: Vec<_> = bill.difference(layers).collect();
    let only_layers: Vec<_> = layers.difference(bill).collect();
    assert!(
        only_bill.is_empty() && only_layers.is_empty(),
        "only in the bill: {only_bill:#?}\nonly in the layers: {only_layers:#?}"
    );
    assert!(bill.contains("os debian 13"), "{bill:#?}");
    for name in [" libc6 ", " stdlib ", " go.etcd.io/bbolt "] {
        assert!(bill.iter().any(|line| line.contains(name)), "{bill:#?}");
    }
}

fn compare(dir: &Path, recipe: &Path, options: &[&str]) {
    let release = dir.join("release");
    must(
        command("release", recipe, &release)
            .args(["--compression", "raw"])
            .args(options),
    );
    let root = dir.join("root");
    let root_text = root.to_str().unwrap();
    let names = names(&release);
    for layer in names.iter().filter(|name| name.starts_with("layers/")) {
        let layer = release.join(layer);
        let words = ["-q", "-n", "-f", "-d", root_text, layer.to_str().unwrap()];
        tool("unsquashfs", &words);
    }
    let bill = names.iter().find(|name| name.starts_with("sbom-")).unwrap();
    let bill = release.join(bill);

    assert_same(&trivy("sbom", &bill, dir), &trivy("rootfs", &root, dir));
    let catalogers = "dpkg-db-cataloger,go-module-binary-cataloger";
    let scan = [
        "scan",
        &format!("dir:{root_text}"),
        "--override-default-catalogers",
        catalogers,
    ];
    assert_same(
        &syft(&["convert", bill.to_str().unwrap()], dir),
        &syft(&scan, dir),
    );
}

#[test]
fn scanners_read_sbom_of_raspberry_pi_with_compiled_etcd() {
    let dir = scratch();
    compare(dir.path(), &recipe_copy(dir.path(), "pi-2node"), &[]);
}

#[test]
fn scanners_read_sbom_of_vm_with_upstream_etcd() {
    published();
    let dir = scratch();
    let recipe = release_recipe(dir.path());
    let archive = Archive::of_lock(
        &dir.path().join("archive"),
        &recipe.with_extension("lock"),
        "amd64",
    );
    let site = release_site(&dir.path().join("upstream"));
    let options = ["--etcd-mirror", &format!("file://{}", site.display())];
    must(&mut lock(&recipe, &archive, &options));
    compare(dir.path(), &recipe, &options);
}
