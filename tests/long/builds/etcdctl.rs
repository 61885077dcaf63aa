//! `imgbuild etcdctl` finds a client for this machine if the nodes have a different architecture.

use crate::support::fixtures::etcd_archive::release_site;
use crate::support::fixtures::inputs::{recipe_copy, sha256};
use crate::support::{etcd_binaries, imgbuild, must, scratch};
use std::path::Path;
use std::process::Command;

/// Returns a command that prints the client's version. It contacts no member.
fn version(recipe: &Path, options: &[&str]) -> Command {
    let mut command = imgbuild();
    command.args(["etcdctl", "--endpoints", "https://127.0.0.1:1"]);
    command.args(options).arg(recipe).arg("version");
    // Hide any installed client.
    command.env("PATH", "/nowhere");
    command
}

fn edit(file: &Path, change: impl Fn(String) -> String) {
    let text = fs_err::read_to_string(file).unwrap();
    fs_err::write(file, change(text)).unwrap();
}

#[test]
fn looks_up_debians_client_once_for_nodes_of_a_different_architecture() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "debian-3node");
    edit(&recipe, |text| text.replace("\"amd64\"", "\"arm64\""));
    must(imgbuild().arg("lock").arg(&recipe));
    for options in [&[][..], &["--offline"]] {
        let output = must(&mut version(&recipe, options));
        assert!(output.contains("etcdctl version: 3.5."), "{output}");
    }
}

#[test]
fn looks_up_upstreams_client_once_for_nodes_of_a_different_architecture() {
    let dir = scratch();
    etcd_binaries();
    let site = release_site(dir.path());
    let digest = sha256(&site.join("v3.6.18/etcd-v3.6.18-linux-amd64.tar.gz"));
    let recipe = recipe_copy(dir.path(), "debian-3node");
    edit(&recipe, |text| {
        let release = "source = \"release\"\nversion = \"3.6.18\"";
        text.replace("source = \"debian\"", release)
            .replace("\"amd64\"", "\"arm64\"")
    });
    let mirror = ["--etcd-mirror", site.to_str().unwrap()];
    must(imgbuild().arg("lock").arg(&recipe).args(mirror));
    let lock = fs_err::read_to_string(recipe.with_extension("lock")).unwrap();
    assert!(!lock.contains(&format!("amd64 = \"{digest}\"")));
    for options in [&mirror[..], &["--offline"]] {
        let output = must(&mut version(&recipe, options));
        assert!(output.contains("etcdctl version: 3.6.18"), "{output}");
    }
}
