//! `cache audit` rebuilds results signed by a trusted builder to verify them.

use super::{Team, files};
use crate::support::fixtures::inputs::{assert_says, sha256};
use crate::support::{must, must_fail, scratch, tool, unsquash};
use std::path::{Path, PathBuf};

/// Adds a file to the cached etcd layer and signs the tampered record with the publisher's key.
fn forge_result(cache: &Path, team: &Team) {
    let is_layer = |file: &PathBuf| file.to_string_lossy().contains("/etcd-layer-");
    let file = files(cache, "ac").into_iter().find(is_layer).unwrap();
    let text = fs_err::read_to_string(&file).unwrap();
    let mut record: serde_json::Value = serde_json::from_str(text.lines().next().unwrap()).unwrap();
    let output = &mut record["result"]["outputs"]["layer"];
    let truth = cache.join("cas").join(output["digest"].as_str().unwrap());

    let dir = scratch();
    let (root, layer) = (dir.path().join("root"), dir.path().join("layer"));
    unsquash(&truth, &root);
    fs_err::write(root.join("usr/backdoor"), "").unwrap();
    let (root, name) = (root.to_str().unwrap(), layer.to_str().unwrap());
    tool("mksquashfs", &[root, name, "-quiet", "-comp", "zstd"]);
    let digest = sha256(&layer);
    output["len"] = fs_err::metadata(&layer).unwrap().len().into();
    output["digest"] = digest.as_str().into();
    fs_err::copy(&layer, cache.join("cas").join(digest)).unwrap();

    let line = dir.path().join("line");
    fs_err::write(&line, record.to_string()).unwrap();
    let (key, name) = (team.keys[0].to_str().unwrap(), line.to_str().unwrap());
    tool("minisign", &["-S", "-W", "-s", key, "-m", name]);
    let signature = fs_err::read_to_string(dir.path().join("line.minisig")).unwrap();
    fs_err::write(&file, format!("{record}\n{signature}")).unwrap();
}

#[test]
fn audit_detects_a_tampered_result() {
    let team = Team::new();
    let recipe = team.small.join("home.toml");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = text.replace("[image]\n", "[image]\nformats = [\"overlay\"]\n");
    fs_err::write(&recipe, text).unwrap();
    let audit = |machine: &Path| {
        let words = ["cache", "audit", "home.toml", "--sample", "9"];
        let mut command = team.small.imgbuild(&words);
        command.arg("--store").arg(machine.join("store"));
        command
    };

    // The audit passes for an honest builder, and for a machine that used no cache.
    let cache = team.cache();
    let address = cache.path().to_str().unwrap();
    let honest = scratch();
    must(&mut team.build(honest.path(), address));
    let printed = must(&mut audit(honest.path()));
    assert_says(
        &printed,
        &["1 of 1 result from the cache, all identical: etcd-layer:"],
    );
    let alone = must(&mut audit(team.small.path()));
    assert_says(
        &alone,
        &["no result for home.toml in the store came from a cache"],
    );

    // A build accepts a tampered result with a valid signature, but the audit detects it.
    forge_result(cache.path(), &team);
    let fooled = scratch();
    must(team.build(fooled.path(), address).arg("--cache-strict"));
    let printed = must_fail(&mut audit(fooled.path()), 8);
    let layer = "etcd-layer:amd64";
    assert_says(
        &printed,
        &[
            "1 result from the cache cannot be reproduced",
            layer,
            "usr/backdoor: only in the cache's",
            "imgbuild cache revoke ",
        ],
    );
}
