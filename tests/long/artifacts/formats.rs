//! Checks with the usual external tools that every output format contains the same disk as the raw
//! image, that disks read by QEMU are bootable, and that the output doesn't depend on the thread
//! count.

use crate::support::fixtures::inputs::sums;
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::{extract_boot, imgbuild, must, must_fail, scratch, shared_scratch, tool};
use serde_json::Value;
use std::assert_matches;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Two nodes are enough to tell shared data from per-node data.
const NODES: [&str; 2] = ["etcd-0", "etcd-1"];
/// All VM formats, except those covered by another test.
const FORMATS: &str = "img,img.zst,qcow2,qcow2-thin,vhd,vhdx,layers,libvirt";
/// Formats that are slow to compress, and are therefore built for one node only.
const PACKED: &str = "img,img.xz,vmdk,ova,gcp,vagrant-libvirt";
const PACKED_NODE: &str = "etcd-1";

/// File name suffixes of the disks that QEMU reads, with QEMU's name for each format.
const DISKS: [(&str, &str); 4] = [
    (".qcow2", "qcow2"),
    (".thin.qcow2", "qcow2"),
    (".vhd", "vpc"),
    (".vhdx", "vhdx"),
];

/// Copies a recipe and gives it its own secret, as a user would have it.
fn recipe(dir: &Path, name: &str) -> PathBuf {
    crate::support::fixtures::inputs::recipe_copy(dir, name)
}

/// Copies a three-node recipe without its third node, which would add no coverage.
fn two_of_three(dir: &Path, name: &str) -> PathBuf {
    let recipe = recipe(dir, name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    assert_eq!(text.matches("[[node]]").count(), 3);
    let (two, _) = text.rsplit_once("[[node]]").unwrap();
    fs_err::write(&recipe, two).unwrap();
    recipe
}

/// A cluster's build outputs in all formats.
struct Files {
    recipe: PathBuf,
    out: PathBuf,
    /// Output directory for the slow formats, with a single node.
    packed: PathBuf,
}

impl Files {
    /// Returns the outputs, which are built once for all tests in this file.
    fn get() -> &'static Self {
        static FILES: OnceLock<Files> = OnceLock::new();
        FILES.get_or_init(|| {
            let dir = shared_scratch();
            let recipe = two_of_three(&dir, "vm-3node");
            let [out, packed] = ["out", "packed"].map(|name| dir.join(name));
            must(&mut build(&recipe, &out, FORMATS));
            must(build(&recipe, &packed, PACKED).args(["--node", PACKED_NODE]));
            Self {
                recipe,
                out,
                packed,
            }
        })
    }

    fn path(&self, node: &str, suffix: &str) -> PathBuf {
        self.out.join(format!("{node}{suffix}"))
    }

    fn packed(&self, suffix: &str) -> PathBuf {
        self.packed.join(format!("{PACKED_NODE}{suffix}"))
    }
}

fn build(recipe: &Path, out: &Path, formats: &str) -> Command {
    let mut build = imgbuild();
    build.arg("build").arg(recipe).arg("--out").arg(out);
    build.args(["--quiet", "--format", formats]);
    build
}

/// Returns the sorted file names in a directory.
fn names(dir: &Path) -> Vec<String> {
    let entries = fs_err::read_dir(dir).unwrap();
    let name = |entry: std::io::Result<fs_err::DirEntry>| entry.unwrap().file_name();
    let mut names: Vec<String> = entries
        .map(|entry| name(entry).into_string().unwrap())
        .collect();
    names.sort();
    names
}

fn unpack(archive: &Path, to: &Path) {
    must(
        Command::new("tar")
            .arg("-C")
            .arg(to)
            .arg("-xf")
            .arg(archive),
    );
}

fn same(one: &Path, two: &Path) {
    must(Command::new("cmp").arg(one).arg(two));
}

/// Returns the backing file shared by the thin images.
fn shared(out: &Path) -> PathBuf {
    let mut shared = names(out)
        .into_iter()
        .filter(|file| file.starts_with("shared_"));
    let name = shared.next().unwrap();
    assert!(shared.next().is_none(), "one platform, one shared file");
    out.join(name)
}

#[test]
fn compressed_images_decompress_to_the_raw_images() {
    let files = Files::get();
    let zstd = NODES.map(|node| ("zstd", files.path(node, ".img.zst"), node));
    let xz = ("xz", files.packed(".img.xz"), PACKED_NODE);
    for (tool, packed, node) in zstd.into_iter().chain([xz]) {
        let pipe = format!("{tool} -dc \"$1\" | cmp - \"$2\"");
        must(
            Command::new("bash")
                .args(["-o", "pipefail", "-c", &pipe, "bash"])
                .arg(&packed)
                .arg(files.path(node, ".img")),
        );
    }
}

#[test]
fn bmaptool_copies_each_image_using_its_bmap() {
    let files = Files::get();
    let dir = scratch();
    for image in [
        files.path(PACKED_NODE, ".img"),
        files.path(PACKED_NODE, ".img.zst"),
        files.packed(".img.xz"),
    ] {
        let name = image.file_name().unwrap().to_str().unwrap();
        let copy = dir.path().join(name);
        let output = Command::new("bmaptool")
            .arg("copy")
            .arg(&image)
            .arg(&copy)
            .output()
            .unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{log}");
        assert!(
            log.contains(&format!("{name}.bmap")),
            "the map is found by itself: {log}"
        );
        same(&copy, &files.path(PACKED_NODE, ".img"));
    }
    // The bmap of a different node's image is rejected.
    let image = files.path(PACKED_NODE, ".img.zst");
    let failed = Command::new("bmaptool")
        .args(["copy", "--bmap"])
        .arg(files.path("etcd-0", ".img.bmap"))
        .arg(&image)
        .arg(dir.path().join("wrong"))
        .output()
        .unwrap();
    assert!(!failed.status.success(), "the map of another image fits");
}

#[test]
fn every_qemu_format_matches_the_raw_image() {
    let files = Files::get();
    let disks = NODES
        .into_iter()
        .flat_map(|node| DISKS.map(|(suffix, format)| (node, files.path(node, suffix), format)));
    let vmdk = (PACKED_NODE, files.packed(".vmdk"), "vmdk");
    for (node, path, format) in disks.chain([vmdk]) {
        // QEMU has no check for a fixed VHD, which has no metadata that could be inconsistent.
        if format != "vpc" {
            must(
                Command::new("qemu-img")
                    .args(["check", "-q", "-f", format])
                    .arg(&path),
            );
        }
        must(
            Command::new("qemu-img")
                .args(["compare", "-q", "-f", "raw", "-F", format])
                .arg(files.path(node, ".img"))
                .arg(&path),
        );
    }
}

#[test]
fn ova_contains_the_disk_and_correct_checksums() {
    let files = Files::get();
    let dir = scratch();
    unpack(&files.packed(".ova"), dir.path());
    let members = ["etcd-1-disk1.vmdk", "etcd-1.mf", "etcd-1.ovf"];
    assert_eq!(names(dir.path()), members);
    must(
        Command::new("qemu-img")
            .args(["compare", "-q", "-f", "raw", "-F", "vmdk"])
            .arg(files.path(PACKED_NODE, ".img"))
            .arg(dir.path().join(members[0])),
    );
    let manifest = fs_err::read_to_string(dir.path().join(members[1])).unwrap();
    for member in [members[0], members[2]] {
        let sum = must(Command::new("sha256sum").arg(dir.path().join(member)));
        let line = format!("SHA256({member})= {}", &sum[..64]);
        assert!(manifest.contains(&line), "{line} is not in {manifest}");
    }
    tool(
        "xmllint",
        &["--noout", dir.path().join(members[2]).to_str().unwrap()],
    );
}

#[test]
fn gcp_archive_contains_one_disk_rounded_to_whole_gib() {
    let files = Files::get();
    let dir = scratch();
    let packed = files.packed(".gcp.tar.gz");
    // This is the magic of old GNU tar headers. The POSIX one ends with a NUL and a version.
    let head = must(
        Command::new("sh")
            .args(["-c", "gzip -dc \"$1\" | head -c 265 | tail -c 8", "sh"])
            .arg(&packed),
    );
    assert_eq!(head, "ustar  \0");
    unpack(&packed, dir.path());
    assert_eq!(names(dir.path()), ["disk.raw"]);
    let disk = dir.path().join("disk.raw");
    assert_eq!(fs_err::metadata(&disk).unwrap().len(), 2 << 30);
    // The partition table and its backup at the end of the disk are intact.
    let checked = must(Command::new("sfdisk").arg("--verify").arg(&disk));
    assert!(checked.contains("No errors detected"), "{checked}");
    let boot = |image: &Path, name: &str| {
        let to = dir.path().join(name);
        extract_boot(image, &to);
        to
    };
    must(
        Command::new("diff")
            .arg("-r")
            .arg(boot(&disk, "packed"))
            .arg(boot(&files.path(PACKED_NODE, ".img"), "raw")),
    );
}

#[test]
fn vagrant_box_has_the_expected_contents() {
    let files = Files::get();
    let dir = scratch();
    unpack(&files.packed(".box"), dir.path());
    assert_eq!(
        names(dir.path()),
        ["Vagrantfile", "box.img", "metadata.json"]
    );
    let metadata = fs_err::read(dir.path().join("metadata.json")).unwrap();
    let metadata: Value = serde_json::from_slice(&metadata).unwrap();
    assert_eq!(
        metadata,
        serde_json::json!({"provider": "libvirt", "format": "qcow2", "virtual_size": 2})
    );
    same(
        &dir.path().join("box.img"),
        &files.path(PACKED_NODE, ".qcow2"),
    );
    let settings = fs_err::read_to_string(dir.path().join("Vagrantfile")).unwrap();
    assert!(settings.contains("ip: \"10.40.0.11\""), "{settings}");
}

#[test]
fn thin_images_are_small_and_share_no_secrets() {
    let files = Files::get();
    let shared = shared(&files.out);
    for node in NODES {
        let thin = files.path(node, ".thin.qcow2");
        let size = fs_err::metadata(&thin).unwrap().len();
        assert!(size < 1 << 20, "{node}'s part has {size} bytes");
        let info = must(
            Command::new("qemu-img")
                .args(["info", "--output=json"])
                .arg(&thin),
        );
        let info: Value = serde_json::from_str(&info).unwrap();
        assert_eq!(
            info["backing-filename"].as_str(),
            shared.file_name().unwrap().to_str()
        );
    }
    let dir = scratch();
    let raw = dir.path().join("shared.img");
    must(
        Command::new("qemu-img")
            .args(["convert", "-O", "raw"])
            .arg(&shared)
            .arg(&raw),
    );
    let boot = dir.path().join("boot");
    extract_boot(&raw, &boot);
    let layers = names(&boot.join("layers"));
    assert!(
        layers.iter().any(|layer| layer.starts_with("10-etcd")),
        "{layers:?}"
    );
    assert!(
        !layers.iter().any(|layer| layer.starts_with("20-")),
        "{layers:?}"
    );
}

#[test]
fn exported_layers_match_the_images() {
    let files = Files::get();
    let dir = scratch();
    for node in NODES {
        let boot = dir.path().join(node);
        extract_boot(&files.path(node, ".img"), &boot);
        let layers = names(&boot.join("layers"));
        assert_eq!(layers.len(), 4, "{layers:?}");
        for layer in layers {
            same(
                &boot.join("layers").join(&layer),
                &files.out.join("layers").join(&layer),
            );
        }
    }
    let all = names(&files.out.join("layers"));
    assert_eq!(all.len(), 3 + NODES.len(), "{all:?}");
}

#[test]
fn libvirt_accepts_the_generated_files() {
    let files = Files::get();
    let dir = files.out.join("libvirt");
    tool(
        "virt-xml-validate",
        &[dir.join("network.xml").to_str().unwrap(), "network"],
    );
    let script = fs_err::read_to_string(dir.join("virt-install.sh")).unwrap();
    for node in NODES {
        let file = dir.join(format!("{node}.domain.xml"));
        tool("virt-xml-validate", &[file.to_str().unwrap(), "domain"]);
        let xml = fs_err::read_to_string(file).unwrap();
        assert!(xml.contains(&format!("volume=\"vm-3node-{node}.qcow2\"")));
        assert!(!xml.contains("secure-boot"), "{xml}");
        assert!(script.contains(&format!("volume {node}.qcow2 vm-3node-{node}.qcow2")));
    }
    must(
        Command::new("sh")
            .arg("-n")
            .arg(dir.join("virt-install.sh")),
    );
}

#[test]
fn output_is_independent_of_jobs_and_a_rebuild_writes_nothing() {
    let files = Files::get();
    let dir = scratch();
    // Skip xz, which takes as long as all other formats combined. Its unit tests check that its
    // output doesn't depend on the thread count.
    let packed = PACKED.replace("img.xz,", "");
    for (built, formats, nodes) in [
        (&files.out, FORMATS, &[][..]),
        (&files.packed, &packed, &["--node", PACKED_NODE]),
    ] {
        let other = dir.path().join(built.file_name().unwrap());
        let build = || {
            let mut build = build(&files.recipe, &other, formats);
            build.args(nodes);
            build
        };
        must(build().args(["--jobs", "1"]));
        let all = fs_err::read_to_string(built.join("SHA256SUMS")).unwrap();
        let some = sums(&other);
        let others = all.lines().filter(|line| !line.contains(".img.xz"));
        assert_eq!(others.collect::<Vec<_>>(), some.lines().collect::<Vec<_>>());
        let again = must(build().arg("--json"));
        let again: Value = serde_json::from_str(again.lines().last().unwrap()).unwrap();
        let images = again["data"]["images"].as_array().unwrap();
        assert!(images.len() >= 4, "{images:?}");
        for image in images {
            assert_eq!(image["unchanged"], true, "{image}");
        }
    }
}

#[test]
fn removes_stale_files_from_earlier_builds() {
    let dir = scratch();
    let recipe = recipe(dir.path(), "vm-1node");
    let out = dir.path().join("out");
    must(&mut build(&recipe, &out, "qcow2-thin,layers"));
    let before = shared(&out);
    // Renewing the certificates changes only the node layers.
    let layers = names(&out.join("layers"));
    let lock = recipe.with_extension("lock");
    let text = fs_err::read_to_string(&lock).unwrap();
    let renewed = text.replacen("\nepoch", "\ncertificates = 1799000000\nepoch", 1);
    fs_err::write(&lock, renewed).unwrap();
    must(&mut build(&recipe, &out, "qcow2-thin,layers"));
    assert_eq!(shared(&out), before);
    let renewed = names(&out.join("layers"));
    assert_eq!(renewed.len(), layers.len());
    let is_new = |layer: &&String| !layers.contains(layer);
    let changed: Vec<&String> = renewed.iter().filter(is_new).collect();
    assert_matches!(changed[..], [own] if own.starts_with("20-"));
    // A different timestamp changes the contents of every file, and therefore its name.
    let mut later = build(&recipe, &out, "qcow2-thin");
    must(later.env("SOURCE_DATE_EPOCH", "1800000000"));
    assert_ne!(shared(&out), before);
    let layers = names(&out.join("layers"));
    assert_eq!(layers.len(), 4, "layers were not asked for and stay");
    let mut later = build(&recipe, &out, "layers");
    must(later.env("SOURCE_DATE_EPOCH", "1800000000"));
    let renewed = names(&out.join("layers"));
    assert_eq!(renewed.len(), 4);
    assert!(layers.iter().all(|layer| !renewed.contains(layer)));
    shared(&out);
}

#[test]
fn os_list_for_raspberry_pi_imager_is_accurate() {
    let dir = scratch();
    let recipe = recipe_without_etcd(dir.path(), "pi-3node", &[""; 2]);
    let out = dir.path().join("out");
    // xz is slow, so build only one node.
    let mut list = build(&recipe, &out, "os-list");
    list.args(["--node", "n1"]);
    must(list.args(["--base-url", "https://images.example.org/home"]));
    let list: Value =
        serde_json::from_slice(&fs_err::read(out.join("os-list.json")).unwrap()).unwrap();
    // Imager 2 needs a device to choose. One without tags shows every image.
    assert_eq!(list["imager"]["devices"][0]["tags"], serde_json::json!([]));
    let items = list["os_list"].as_array().unwrap();
    assert_eq!(items.len(), 1);
    for item in items {
        // Check the fields and types that Imager's schema requires.
        let text = |key: &str| {
            let text = item[key]
                .as_str()
                .unwrap_or_else(|| panic!("{key}: {item}"));
            assert!(!text.is_empty(), "{key}");
            text.to_owned()
        };
        for key in ["name", "description", "icon", "init_format"] {
            text(key);
        }
        let date = text("release_date");
        assert!(date.len() == 10 && date.as_bytes()[4] == b'-', "{date}");
        assert_eq!(item["devices"][0], "pi4-64bit");
        let url = text("url");
        let file = url
            .strip_prefix("https://images.example.org/home/")
            .unwrap();
        let path = out.join(file);
        let size = fs_err::metadata(&path).unwrap().len();
        assert_eq!(item["image_download_size"], size);
        let sum = |command: &str| {
            let line = must(Command::new("sh").args(["-c", command, "sh"]).arg(&path));
            line.split_whitespace().next().unwrap().to_owned()
        };
        assert_eq!(text("image_download_sha256"), sum("sha256sum \"$1\""));
        assert_eq!(text("extract_sha256"), sum("xz -dc \"$1\" | sha256sum"));
        let length = sum("xz -dc \"$1\" | wc -c");
        assert_eq!(item["extract_size"].as_u64().unwrap().to_string(), length);
    }
}

#[test]
fn rejects_invalid_format_options_before_building() {
    let dir = scratch();
    let pi = recipe(dir.path(), "pi-3node");
    let out = dir.path().join("out");
    let output = must_fail(&mut build(&pi, &out, "os-list"), 1);
    assert!(output.contains("--base-url"), "{output}");
    let output = must_fail(&mut build(&pi, &out, "img,qcow2"), 3);
    assert!(
        output.contains("board raspberry-pi (arm64) does not support the qcow2 format"),
        "{output}"
    );
    assert!(
        output.contains("img.xz"),
        "the hint names what there is: {output}"
    );
    let mut wrong = build(&pi, &out, "os-list");
    let output = must_fail(wrong.args(["--base-url", "images/home"]), 2);
    assert!(
        output.contains("https://images.example.org/home/"),
        "{output}"
    );
    assert!(!out.exists(), "nothing was built");
}
