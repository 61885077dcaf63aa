//! Runs `imgbuild reproduce` against a release built locally with upstream's process. The real etcd
//! is slow to compile, so `compiled.rs` covers it.

use crate::support::fixtures::inputs::{assert_says, reference, scratch_beside_store};
use crate::support::fixtures::toy_etcd::Toy;
use crate::support::fixtures::upstream_release::{Source, differing, made_and_reproduced, module};
use crate::support::{imgbuild, must_fail, run, tool};
use serde_json::Value;
use std::path::Path;

/// The module layout of an older etcd series, which includes modules that later ones dropped.
const OLDER: Toy = Toy {
    recipe: "tests/recipes/older-arm64.toml",
    version: ("5.35", "5.99"),
    modules: &[
        module("api/v3", "api", "v3.5.99"),
        module("client/pkg/v3", "client/pkg", "v3.5.99"),
        module("client/v2", "client/v2", "v2.305.99"),
        module("client/v3", "client/v3", "v3.5.99"),
        module("pkg/v3", "pkg", "v3.5.99"),
        module("raft/v3", "raft", "v3.5.99"),
        module("server/v3", "server", "v3.5.99"),
        module("etcdctl/v3", "etcdctl", "v3.5.99"),
        module("etcdutl/v3", "etcdutl", "v3.5.99"),
    ],
};

/// Returns the file offset of an ELF section, according to readelf.
fn section(program: &Path, name: &str) -> usize {
    let table = tool(
        "readelf",
        &["--section-headers", "--wide", program.to_str().unwrap()],
    );
    let mut words = table
        .lines()
        .find(|line| line.contains(&format!(" {name} ")))
        .unwrap()
        .split_whitespace()
        .skip_while(|word| *word != name);
    usize::from_str_radix(words.nth(3).unwrap(), 16).unwrap()
}

/// Cross-compiles a toy project with the layout of an older series.
#[test]
fn reproduces_an_older_layout_and_reports_differences() {
    reference();
    let dir = scratch_beside_store();
    let toy = OLDER.write(dir.path());
    let source = Source {
        recipe: toy.recipe.clone(),
        toy: Some(toy),
        version: "3.5.99",
        arch: "arm64",
        modules: OLDER.modules.to_vec(),
    };
    let maker = made_and_reproduced(source, dir);
    let site = format!("file://{}", maker.path("site").display());
    let header = tool(
        "readelf",
        &["--file-header", maker.program("etcd").to_str().unwrap()],
    );
    assert_says(&header, &["AArch64"]);

    // Make one byte differ from upstream's build.
    let etcdctl = maker.program("etcdctl");
    let good = fs_err::read(&etcdctl).unwrap();
    let at = section(&etcdctl, ".rodata") + 4096;
    let mut spoilt = good.clone();
    spoilt[at] ^= 1;
    fs_err::write(&etcdctl, spoilt).unwrap();
    let server = maker.publish();
    let (told, well) = maker.told(&server);
    let found = differing(&told);
    assert!(!well && found.len() == 1, "{told:#}");
    assert_eq!(found[0]["name"], "etcdctl");
    assert_eq!(found[0]["offset"], at);
    assert_eq!(found[0]["section"], ".rodata");
    assert_eq!(found[0]["sections"], serde_json::json!([".rodata"]));
    assert_eq!(found[0]["differences"], Value::Array(Vec::new()));
    let error = must_fail(&mut maker.reproduce(&site, &[]), 8);
    assert_says(&error, &["etcdctl of etcd-v3.5.99-linux-arm64.tar.gz"]);
    fs_err::write(&etcdctl, good).unwrap();

    // Build with a flag that upstream's scripts don't use.
    maker.build("etcdutl", &["-tags=elsewhere"]);
    let server = maker.publish();
    let (told, well) = maker.told(&server);
    let found = differing(&told);
    assert!(!well && found.len() == 1, "{told:#}");
    assert_eq!(found[0]["name"], "etcdutl");
    let tags = serde_json::json!({"what": "-tags", "upstream": "elsewhere", "here": null});
    assert_eq!(found[0]["differences"], Value::Array(vec![tags]));
    let output = run(&mut maker.reproduce(&site, &["--quiet"]));
    let text = String::from_utf8(output.stdout).unwrap();
    assert_says(&text, &["etcd identical", "-tags: elsewhere, here none"]);
}

#[test]
fn rejects_recipes_without_an_upstream_release() {
    for (recipe, code, says) in [
        ("pi-2node", 3, "upstream does not release etcd for armhf"),
        ("debian-3node", 3, "source = \"build\""),
    ] {
        let error = must_fail(imgbuild().args(["reproduce", recipe]), code);
        assert_says(&error, &[says]);
    }
    let nowhere = [
        "reproduce",
        "vm-1node",
        "--etcd-mirror",
        "http://127.0.0.1:1",
    ];
    let error = must_fail(imgbuild().args(nowhere), 5);
    assert_says(&error, &["127.0.0.1:1", "--etcd-mirror"]);
}
