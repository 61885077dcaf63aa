//! Output files can be named by a template, and every command still finds them.

use crate::support::fixtures::inputs::{assert_says, isolate, recipe_copy, sums};
use crate::support::{imgbuild, must, must_fail, scratch};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

const TEMPLATE: &str = "{cluster}-{node}-{etcd}";

fn build(recipe: &Path, out: &Path, words: &[&str]) -> Command {
    let mut build = imgbuild();
    build.arg("build").arg(recipe).arg("--out").arg(out);
    build.args(words);
    build
}

/// Verifies the checksums in an output directory and returns the listed file names.
fn names(out: &Path) -> Vec<String> {
    let sums = sums(out);
    sums.lines()
        .map(|line| line.split_once("  ").unwrap().1)
        .map(str::to_owned)
        .collect()
}

#[test]
fn build_follows_the_name_template() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    // Use the default directory, where `build` and `flash` look for images.
    let out = dir.path().join("images/vm-1node");
    let formats = ["--format", "img,vmdk"];
    must(build(&recipe, &out, &formats).args(["--name-template", TEMPLATE]));
    let stem = "vm-1node-etcd-0-3.6.18";
    let files = [".img", ".img.bmap", ".vmdk"].map(|end| format!("{stem}{end}"));
    assert_eq!(names(&out), files);

    // bmaptool finds the bmap from the image's name.
    let copied = Command::new("bmaptool")
        .arg("copy")
        .arg(out.join(&files[0]))
        .arg(dir.path().join("copy"))
        .output()
        .unwrap();
    let log = String::from_utf8_lossy(&copied.stderr);
    assert!(copied.status.success() && log.contains(&files[1]), "{log}");

    // The template is remembered when the option is omitted.
    let again = must(build(&recipe, &out, &formats).arg("--json"));
    let again: Value = serde_json::from_str(again.lines().last().unwrap()).unwrap();
    let images = again["data"]["images"].as_array().unwrap();
    assert_eq!(images.len(), 2);
    for image in images {
        assert_eq!(image["unchanged"], true, "{image}");
    }

    // `flash` falls back to these files when the store no longer has their parts.
    let card = dir.path().join("card");
    fs_err::File::create(&card)
        .unwrap()
        .set_len(2 << 30)
        .unwrap();
    let mut flash = imgbuild();
    flash.arg("flash").arg(&recipe).arg("etcd-0").arg(&card);
    flash.args(["--yes", "--offline"]).current_dir(dir.path());
    isolate(&mut flash, &dir.path().join("empty"), None);
    let flashed = flash.output().unwrap();
    let output = String::from_utf8_lossy(&flashed.stderr);
    assert!(flashed.status.success(), "{output}");
    assert_says(&output, &[&files[0], "the store no longer has"]);

    // A new template replaces the old files. Formats that weren't requested are left alone.
    must(
        build(
            &recipe,
            &out,
            &["--format", "img", "--name-template", "{node}"],
        )
        .arg("--quiet"),
    );
    let vmdk = files[2].as_str();
    assert_eq!(names(&out), ["etcd-0.img", "etcd-0.img.bmap", vmdk]);
}

#[test]
fn rejects_invalid_templates_before_building() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let out = dir.path().join("out");
    for (template, says) in [
        (
            "{node}-{version}",
            &["{version}", "{node}, {cluster}, {etcd}, {arch}, {board}"][..],
        ),
        ("{cluster}", &["etcd-0", "etcd-1", "vm-3node", "{node}"]),
        ("a/{node}", &["'/'"]),
    ] {
        let output = must_fail(&mut build(&recipe, &out, &["--name-template", template]), 2);
        assert_says(&output, says);
    }
    assert!(!out.exists());
}

#[test]
fn os_list_uses_the_templated_names() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "pi-2node");
    let out = dir.path().join("out");
    let words = [
        "--format",
        "os-list,img.zst",
        "--base-url",
        "https://example.org/",
    ];
    must(build(&recipe, &out, &words).args(["--name-template", "{board}_{node}"]));
    let list = fs_err::read(out.join("os-list.json")).unwrap();
    let list: Value = serde_json::from_slice(&list).unwrap();
    for (at, item) in list["os_list"].as_array().unwrap().iter().enumerate() {
        let file = format!("raspberry-pi_controller-{at}.img.zst");
        assert_eq!(item["url"], format!("https://example.org/{file}"));
        assert!(out.join(file).exists());
    }
}

#[test]
fn release_uses_the_templated_names_and_is_reproducible() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let release: PathBuf = dir.path().join("release");
    let mut publish = imgbuild();
    publish
        .arg("release")
        .arg(&recipe)
        .arg("--out")
        .arg(&release);
    must(publish.args(["--name-template", TEMPLATE, "--with-secrets"]));
    for name in ["all-3.6.18.img.zst", "etcd-0-3.6.18.SECRET.img.zst"] {
        assert!(release.join(format!("vm-1node-{name}")).exists(), "{name}");
    }
    let verified = must(imgbuild().arg("verify").arg(&release).arg("--rebuild"));
    assert_says(&verified, &["rebuilt from its recipe and lock"]);
}
