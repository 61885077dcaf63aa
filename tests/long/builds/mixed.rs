//! Locks, builds and releases recipes whose nodes differ in board and architecture.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, own_recipe, replace_in, scratch_beside_store,
};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::nodes::systems::{Node, Site};
use crate::support::servers::http::Server;
use crate::support::{build, imgbuild, must, must_fail, run, scratch, tool};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Stdio;

const PI: &str = "image = { board = \"raspberry-pi\", arch = \"armhf\" }\n";
const PI_KEY: &str = "raspberry-pi/armhf";
const ROUTER: &str = "10.40.0.1";

fn read_text(path: impl AsRef<Path>) -> String {
    fs_err::read_to_string(path).unwrap()
}

/// Locks the recipe, and returns the lock and the command's messages.
#[track_caller]
fn lock_recipe(recipe: &Path) -> (toml::Table, String) {
    let output = run(imgbuild().arg("lock").arg(recipe));
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{printed}");
    (
        read_text(recipe.with_extension("lock")).parse().unwrap(),
        printed,
    )
}

fn list_files(dir: &Path) -> BTreeSet<String> {
    let entries = fs_err::read_dir(dir).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

fn has_package(debian: &toml::Value, name: &str) -> bool {
    let packages = debian["package"].as_array().unwrap();
    packages
        .iter()
        .any(|package| package["name"].as_str() == Some(name))
}

#[test]
fn adding_a_pi_keeps_the_packages_and_layers_of_the_pcs() {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "mixed");
    let (mixed, out) = (read_text(&recipe), dir.path().join("out"));
    let build_as = |formats: &str| {
        let mut build = imgbuild();
        build.arg("build").arg(&recipe).arg("--out").arg(&out);
        build.args(["--format", formats, "--name-template", "{node}-{arch}"]);
        build
    };
    let shared_layers = || {
        let mut layers = list_files(&out.join("layers"));
        layers.retain(|name| name.contains("-amd64-"));
        layers
    };
    fs_err::write(&recipe, first_nodes(&mixed, 2)).unwrap();
    let (alone, _) = lock_recipe(&recipe);
    assert!(!read_text(recipe.with_extension("lock")).contains("machine."));
    must(&mut build_as("layers"));
    let before = shared_layers();
    assert_eq!(before.len(), 3);

    fs_err::write(&recipe, &mixed).unwrap();
    assert_says(
        &must_fail(&mut build_as("layers"), 4),
        &["node.third.image.board"],
    );
    let (lock, printed) = lock_recipe(&recipe);
    assert_says(&printed, &["third is a Raspberry Pi", "third is 32-bit"]);
    let (pcs, pi) = (&lock["debian"], &lock["machine"][PI_KEY]["debian"]);
    assert_eq!(pcs["package"], alone["debian"]["package"]);
    assert!(has_package(pcs, "grub-pc-bin") && !has_package(pi, "grub-pc-bin"));
    assert!(has_package(pi, "raspi-firmware") && !has_package(pcs, "raspi-firmware"));
    assert_eq!(lock_recipe(&recipe).0, lock);

    must(&mut build_as("layers,vhd,libvirt,qcow2-thin"));
    assert_eq!(shared_layers(), before);
    let files = list_files(&out);
    assert!(files.contains("pc-1-amd64.vhd"), "{files:?}");
    assert!(
        !files.iter().any(|name| name.starts_with("third")),
        "{files:?}"
    );
    assert!(!read_text(out.join("libvirt/virt-install.sh")).contains("third"));
    let description: Value = serde_json::from_str(&read_text(out.join("build.json"))).unwrap();
    for step in ["unpack:libc6", "unpack:libc6@raspberry-pi-armhf"] {
        assert!(description["steps"][step].is_object(), "{step}");
    }
    assert_says(
        &must_fail(&mut build_as("vhd"), 3),
        &["third", "does not support the vhd format"],
    );
    must(build_as("img.zst,os-list").args(["--base-url", "https://example.org/"]));
    let list: Value = serde_json::from_str(&read_text(out.join("os-list.json"))).unwrap();
    assert_eq!(list["os_list"].as_array().unwrap().len(), 1);
    assert_eq!(
        list["os_list"][0]["url"],
        "https://example.org/third-armhf.img.zst"
    );

    // The same machines, with the Pi's in [image]. The lock's defaults must not cross boards.
    let swapped = mixed
        .replace(PI, "")
        .replace(
            "board = \"vm\"",
            "board = \"raspberry-pi\"\narch = \"armhf\"",
        )
        .replace("name = \"pc-", "image.board = \"vm\"\nname = \"pc-");
    let layers = list_files(&out.join("layers"));
    fs_err::write(&recipe, swapped).unwrap();
    let (swapped, _) = lock_recipe(&recipe);
    assert_eq!(swapped["debian"]["package"], pi["package"]);
    assert_eq!(
        swapped["machine"]["vm/amd64"]["debian"]["package"],
        pcs["package"]
    );
    must(&mut build_as("layers,img"));
    assert_eq!(shared_layers(), before, "{layers:?}");
    assert_eq!(
        fs_err::metadata(out.join("pc-0-amd64.img")).unwrap().len(),
        1536 << 20
    );
}

#[test]
fn mixed_release_is_rebuilt_and_updates_the_pcs() {
    let dir = scratch_beside_store();
    let (recipe, site) = (own_recipe(dir.path(), "mixed"), dir.path().join("site"));
    for arch in ["amd64", "armhf"] {
        fs_err::create_dir_all(site.join(arch)).unwrap();
        fs_err::write(
            site.join(arch).join("tool"),
            format!("#!/bin/sh\necho {arch}\n"),
        )
        .unwrap();
    }
    let server = Server::start(&site);
    let sections = format!(
        "[updates]\nurl = \"http://{ROUTER}:8000\"\nkey = \"\"\n\
         [[download]]\nurl = \"{}/{{arch}}/tool\"\npath = \"/usr/local/bin/tool\"\n[access]",
        server.url("").trim_end_matches('/')
    );
    replace_in(&recipe, "[access]", &sections);
    // Only amd64 nodes run in namespaces, and no member updates while another is down.
    replace_in(
        &recipe,
        "name = \"pc-1\"\n",
        "name = \"pc-1\"\nmember = false\n",
    );
    replace_in(
        &recipe,
        PI,
        &format!("{PI}member = false\nfirewall.enabled = true\n"),
    );
    let key = trust_new_key(&recipe);
    lock_recipe(&recipe);
    let images = build(recipe.to_str().unwrap(), &dir.path().join("images"));

    replace_in(
        &recipe,
        "[access]",
        "[kernel]\nargs = [\"newer\"]\n[access]",
    );
    let release = dir.path().join("release");
    let mut command = imgbuild();
    command
        .arg("release")
        .arg(&recipe)
        .arg("--out")
        .arg(&release);
    must(
        command
            .args(["--compression", "zst", "--sign-key"])
            .arg(&key),
    );
    let manifest: Value = serde_json::from_str(&read_text(release.join("manifest.json"))).unwrap();
    let records = manifest["images"].as_array().unwrap();
    let pi = records.last().unwrap();
    assert_eq!(
        [&manifest["arch"], &pi["board"], &pi["arch"]],
        ["amd64", "raspberry-pi", "armhf"]
    );
    assert!(records[0].get("arch").is_none());
    for (arch, other, node, board) in [
        ("amd64", "armhf", "pc-0", "vm"),
        ("armhf", "amd64", "third", "raspberry-pi"),
    ] {
        let bill = read_text(release.join(format!("sbom-{arch}.cdx.json")));
        let has = |arch: &str| {
            [format!("arch={arch}"), format!("{arch}/tool")]
                .map(|text| bill.replace("%2F", "/").contains(&text))
        };
        assert_eq!([has(arch), has(other)], [[true; 2], [false; 2]], "{arch}");
        assert_eq!(bill.contains("/nftables@"), arch == "armhf");
        let list = read_text(release.join("nodes").join(node));
        assert!(
            list.contains(&format!("\nmachine {board} {arch}\n")) && !list.contains(other),
            "{list}"
        );
        let mut layers = list_files(&release.join("layers")).into_iter();
        let layer = layers
            .find(|name| name.contains(&format!("tool.download-{arch}")))
            .unwrap();
        let layer = release.join("layers").join(layer);
        assert_says(
            &tool(
                "unsquashfs",
                &["-cat", layer.to_str().unwrap(), "usr/local/bin/tool"],
            ),
            &[arch],
        );
    }
    assert_says(
        &read_text(release.join("RELEASE.md")),
        &["amd64 and armhf", "An SD card (raspberry-pi/armhf)"],
    );
    let mut verify = imgbuild();
    verify.arg("verify").arg(&release).arg("--rebuild");
    must(verify.arg("--key").arg(dir.path().join("key.pub")));

    let network = Site::new(dir, ROUTER);
    let mut node = Node::new(&network, "pc-0", "10.40.0.10", &images.join("pc-0.img"));
    node.start();
    node.wait();
    let mut web = network.command("python3");
    web.args(["-m", "http.server", "8000", "--bind", ROUTER, "--directory"])
        .arg(&release);
    let mut web = web
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut curl = network.command("curl");
    curl.args([
        "--silent",
        "--retry",
        "20",
        "--retry-connrefused",
        "--retry-delay",
        "1",
    ]);
    must(curl.arg(format!("http://{ROUTER}:8000/")));
    let printed = node.update(&["look", "3"]);
    assert!(node.restarts(), "{printed}");
    node.restart(|| {});
    assert!(node.words.contains("newer"), "{}", node.words);
    web.kill().unwrap();
    web.wait().unwrap();
}
