//! `--from RELEASE`, templates and configuration disks, and what counts as verified.
//! `tests/long/platforms/templates.rs` boots the clones.

use crate::support::fixtures::inputs::{
    assert_says, files_below, isolate, keep_few_modules, own_recipe, remove_free_space, replace_in,
    sha256, shell_with_mount_access, small_copy, sums,
};
use crate::support::servers::http::Server;
use crate::support::{imgbuild, must, must_fail, run, scratch, shared_scratch, shared_store, tool};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

const OWN_PARTS: &str = r#"
[[package]]
name = "ours"
source = "ours.deb"

[[file]]
path = "/etc/public"
content = "for everyone"
public = true

[[file]]
path = "/etc/private"
content = "marker-of-a-private-file"
"#;

const MAKE_PACKAGE: &str = r"mkdir -p ours/DEBIAN ours/opt && echo ours >ours/opt/ours &&
    printf 'Package: ours\nVersion: 1\nArchitecture: all\nMaintainer: us\nDescription: ours\n' >ours/DEBIAN/control &&
    chmod -R u=rwX,go=rX ours && dpkg-deb --root-owner-group -b ours";

/// A recipe, and the release that a pipeline has made from it.
struct Published {
    dir: PathBuf,
    recipe: PathBuf,
}

impl Published {
    fn new(dir: &Path, recipe: PathBuf) -> Self {
        let mut keys = Command::new("minisign");
        must((keys.current_dir(dir)).args(["-G", "-W", "-p", "key.pub", "-s", "key.sec"]));
        let published = Self {
            dir: dir.to_owned(),
            recipe,
        };
        let options = ["--sign-key", "key.sec", "--out", "release"];
        must(published.command("release").args(options));
        published
    }

    fn command(&self, name: &str) -> Command {
        let mut command = imgbuild();
        command.current_dir(&self.dir).arg(name).arg(&self.recipe);
        command
    }

    /// Returns a command with the store in `home`, and without mirrors or Go.
    fn owner(&self, name: &str, home: &Path, release: impl AsRef<Path>) -> Command {
        let mut command = self.command(name);
        command.arg("--from").arg(release.as_ref());
        isolate(
            command.args(["--key", "key.pub"]),
            &home.join("store"),
            None,
        );
        command
    }

    /// Returns a copy with its own recipe and release.
    fn copy_to(&self, dir: &Path) -> Self {
        must(
            Command::new("cp")
                .arg("-a")
                .arg(self.dir.join("."))
                .arg(dir),
        );
        Self {
            dir: dir.to_owned(),
            recipe: dir.join(self.recipe.file_name().unwrap()),
        }
    }

    #[track_caller]
    fn assert_same_as_build(&self, formats: &str) {
        let home = scratch();
        let (built, imported) = (home.path().join("built"), home.path().join("imported"));
        let options = ["--format", formats, "--out"];
        must(self.command("build").args(options).arg(&built));
        let mut build = self.owner("build", home.path(), "release");
        must(build.args(options).arg(&imported));
        assert_eq!(sums(&built), sums(&imported));
    }
}

/// Returns a cluster of VMs with the owner's own package and files, and templates.
fn machines() -> &'static Published {
    static PUBLISHED: OnceLock<Published> = OnceLock::new();
    PUBLISHED.get_or_init(|| {
        let dir = shared_scratch();
        let recipe = small_copy(&dir, "debian-3node");
        let image = "[image]\nzstd_level = 1\npackages = [\"ours\"]\nformats = [\"qcow2\", \"vmdk\", \"iso\"]\n";
        replace_in(&recipe, "[image]\n", image);
        let text = fs_err::read_to_string(&recipe).unwrap();
        fs_err::write(&recipe, text + OWN_PARTS).unwrap();
        must(Command::new("sh").current_dir(&dir).args(["-c", MAKE_PACKAGE]));
        must(imgbuild().arg("lock").arg(&recipe));
        Published::new(&dir, recipe)
    })
}

fn blank_card(dir: &Path) -> PathBuf {
    let card = dir.join("card");
    fs_err::File::create(&card)
        .unwrap()
        .set_len(400 << 20)
        .unwrap();
    card
}

#[track_caller]
fn assert_untouched(card: &Path) {
    assert_eq!(tool("stat", &["-c", "%b", card.to_str().unwrap()]), "0\n");
}

fn flip_bit(file: &Path, at: u64) {
    let file = fs_err::OpenOptions::new().read(true).write(true).open(file);
    let (file, mut byte) = (file.unwrap().into_file(), [0]);
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 1], at).unwrap();
}

#[test]
fn machines_equal_an_ordinary_build_after_a_renewal_and_without_the_own_package() {
    let dir = scratch();
    let site = machines().copy_to(dir.path());
    must(site.command("lock").arg("--renew"));
    fs_err::remove_file(dir.path().join("ours.deb")).unwrap();
    site.assert_same_as_build("qcow2,config-disk,overlay");
}

#[test]
fn cards_equal_an_ordinary_build() {
    let dir = scratch();
    Published::new(dir.path(), small_copy(dir.path(), "pi-2node")).assert_same_as_build("img");
}

#[test]
fn programs_need_no_compiler() {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), "services");
    remove_free_space(&recipe);
    Published::new(dir.path(), recipe).assert_same_as_build("layers");
}

#[test]
fn only_the_needed_files_are_fetched_and_only_once() {
    let (site, home) = (machines(), scratch());
    let server = Server::start(&site.dir);
    let (url, card) = (server.url("release"), blank_card(home.path()));
    let mut flash = site.owner("flash", home.path(), &url);
    must(flash.arg("node1").arg(&card).arg("--yes"));
    let found = must(imgbuild().arg("inspect").arg(&card));
    assert_says(&found, &["node          node1", "address       1"]);
    let mut layer = site.owner("node-layer", home.path(), &url);
    must(layer.args(["node2", "--out"]).arg(home.path()));

    let documents = [
        "SHA256SUMS",
        "SHA256SUMS.minisig",
        "manifest.json",
        "steps.json",
    ];
    let asked = server.asked();
    assert!(
        asked.iter().any(|path| path.contains("layers/00-base")),
        "{asked:?}"
    );
    for path in &asked {
        let times = asked.iter().filter(|other| *other == path).count();
        let is_part = path.contains("layers/") || path.contains("results/");
        let is_document = documents.iter().any(|name| path.ends_with(name));
        assert!(is_document || (is_part && times == 1), "{asked:?}");
    }

    // They count as the signer's, so a rebuild needs the packages.
    let store = home.path().join("store");
    let mut rebuild = imgbuild();
    rebuild
        .arg("verify")
        .arg(site.dir.join("release"))
        .arg("--rebuild");
    let deb = site.dir.join("ours.deb");
    let object = store
        .join("objects")
        .join(&sha256(&deb)[..2])
        .join(sha256(&deb));
    assert!(object.exists());
    isolate(&mut rebuild, &store, None);
    assert_says(&must_fail(rebuild.arg("--offline"), 5), &["--offline"]);
    let mut revoke = imgbuild();
    revoke
        .args(["cache", "revoke"])
        .arg(site.dir.join("key.pub"));
    assert_says(
        &must(revoke.arg("--store").arg(&store)),
        &["discarded 5 results"],
    );
}

#[test]
fn one_changed_bit_in_any_used_file_leaves_the_card_untouched() {
    let dir = scratch();
    let site = machines().copy_to(dir.path());
    let (release, card) = (dir.path().join("release"), blank_card(dir.path()));
    let mut used = [
        files_below(&release.join("layers")),
        files_below(&release.join("results")),
    ]
    .concat();
    used.extend(
        ["SHA256SUMS", "SHA256SUMS.minisig", "manifest.json"].map(|name| release.join(name)),
    );
    for file in used {
        let (home, at) = (scratch(), fs_err::metadata(&file).unwrap().len() / 2);
        flip_bit(&file, at);
        let mut flash = site.owner("flash", home.path(), "release");
        must_fail(flash.arg("master").arg(&card).arg("--yes"), 6);
        assert_untouched(&card);
        flip_bit(&file, at);
    }
    let error = must_fail(site.command("build").args(["--from", "release"]), 2);
    assert_says(&error, &["--key"]);
}

#[test]
fn release_that_lacks_a_step_is_refused_with_the_difference() {
    let dir = scratch();
    let site = machines().copy_to(dir.path());
    let refusal = |time: &str| {
        let mut build = site.owner("build", dir.path(), "release");
        must_fail(build.env("SOURCE_DATE_EPOCH", time), 4)
    };
    let now = tool("date", &["+%s"]);
    assert_says(&refusal(now.trim()), &["built without SOURCE_DATE_EPOCH"]);
    replace_in(&site.recipe, "for everyone", "for all");
    assert_says(&refusal(""), &["lacks content-layer:", "a public file"]);
    replace_in(&site.recipe, "zstd_level = 1", "zstd_level = 2");
    replace_in(
        &dir.path().join("ours/DEBIAN/control"),
        "Version: 1",
        "Version: 2",
    );
    let mut package = Command::new("dpkg-deb");
    must(
        package
            .current_dir(&dir)
            .args(["--root-owner-group", "-b", "ours"]),
    );
    must(&mut site.command("lock"));
    let says = [
        "base-layer:amd64",
        "ours: 1 (",
        "only in the recipe: zstd_level = 2",
        "make a new release",
    ];
    assert_says(&refusal(""), &says);
}

#[test]
fn templates_are_the_image_without_keys_and_can_be_rebuilt() {
    let (site, dir) = (machines(), scratch());
    let file = |suffix: &str| {
        site.dir
            .join(format!("release/debian-3node-amd64.{suffix}"))
    };
    let raw = dir.path().join("raw");
    must(
        Command::new("zstd")
            .args(["-d", "--sparse", "-o"])
            .arg(&raw)
            .arg(file("img.zst")),
    );
    for format in ["qcow2", "vmdk"] {
        must(
            Command::new("qemu-img")
                .arg("compare")
                .arg(&raw)
                .arg(file(format)),
        );
    }
    assert!(!file("iso").exists());
    let inspect = |path: &Path| must(imgbuild().arg("inspect").arg(path));
    assert_eq!(inspect(&file("qcow2")), inspect(&raw));
    let records = fs_err::read_to_string(site.dir.join("release/results/steps.json")).unwrap();
    assert!(
        !records.contains("marker-of") && !records.contains("signer"),
        "{records}"
    );
    let mut verify = imgbuild();
    must(
        verify
            .arg("verify")
            .arg(site.dir.join("release"))
            .arg("--rebuild"),
    );

    let options = [
        "--format",
        "img,qcow2-thin,config-disk,layers",
        "--node",
        "master",
    ];
    must(
        site.command("build")
            .args(options)
            .arg("--out")
            .arg(dir.path().join("out")),
    );
    let built = |name: &str| dir.path().join("out").join(name);
    assert_eq!(
        inspect(&built("master.thin.qcow2")),
        inspect(&built("master.img"))
    );
    let description = fs_err::read_to_string(built("build.json")).unwrap();
    assert_says(
        &description,
        &[concat!("\"imgbuild\": \"", env!("CARGO_PKG_VERSION"))],
    );
    let compare = "xorriso -osirrox on -indev master.config.iso -extract /NODE.SQUASHFS copy &&
        cmp copy layers/20-*";
    must(
        Command::new("sh")
            .current_dir(built(""))
            .args(["-c", compare]),
    );
    let size = |path: &Path| fs_err::metadata(path).unwrap().len();
    let template = size(&file("qcow2"));
    assert!(template + 30 * size(&built("master.config.iso")) <= 30 * template / 20);
}

#[test]
fn configuration_disk_must_fit_its_template() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    keep_few_modules(&recipe);
    let mut text = fs_err::read_to_string(&recipe).unwrap();
    text = text.replace("[image]\n", "[image]\nzstd_level = 1\n");
    for name in ["a", "b"] {
        let fill = format!("head -c 60M /dev/urandom >{name}");
        must(Command::new("sh").current_dir(&dir).args(["-c", &fill]));
        text += &format!("[[file]]\npath = '/opt/{name}'\nsource = '{name}'\n");
    }
    fs_err::write(&recipe, text).unwrap();
    let mut build = imgbuild();
    build.current_dir(&dir).arg("build").arg(&recipe);
    let error = must_fail(build.args(["--format", "config-disk"]), 7);
    assert_says(&error, &["do not fit", "image.boot_reserve"]);
}

#[test]
fn release_refuses_a_mount_point_at_once() {
    let (site, dir) = (machines(), scratch());
    let script = format!(
        "mount -t tmpfs none {0} && {1} release {2} --out {0}",
        dir.path().display(),
        env!("CARGO_BIN_EXE_imgbuild"),
        site.recipe.display(),
    );
    let mut shell = shell_with_mount_access(&script);
    let error = must_fail(shell.env("IMGBUILD_STORE", shared_store()), 7);
    assert_says(&error, &["is a mount point"]);
}

#[test]
fn protected_nodes_get_no_configuration_disk() {
    for (name, setting) in [("encrypted-bios", "`encrypt`"), ("secured", "`secure_boot")] {
        let dir = scratch();
        let mut build = imgbuild();
        build.arg("build").arg(own_recipe(dir.path(), name));
        let error = must_fail(build.args(["--format", "config-disk"]), 3);
        assert_says(&error, &["config-disk does not support", setting]);
    }
}

#[test]
fn flash_checks_the_layers_of_an_image_and_reports_missing_keys() {
    let (site, dir) = (machines(), scratch());
    let (raw, card) = (dir.path().join("raw.img"), blank_card(dir.path()));
    let packed = site.dir.join("release/debian-3node-amd64.img.zst");
    must(
        Command::new("zstd")
            .args(["-d", "--sparse", "-o"])
            .arg(&raw)
            .arg(packed),
    );
    let flash = || {
        let mut command = imgbuild();
        command
            .args(["flash", "--yes", "--image"])
            .arg(&raw)
            .arg(&card);
        command
    };
    let layers = tool("grep", &["-obam1", "hsqs", raw.to_str().unwrap()]);
    let start = layers
        .lines()
        .filter_map(|line| line.split(':').next()?.parse::<u64>().ok());
    let inside = start.into_iter().find(|at| at % 512 == 0).unwrap() + 9999;
    flip_bit(&raw, inside);
    assert_says(
        &must_fail(&mut flash(), 6),
        &[".squashfs is damaged", "nothing was written"],
    );
    assert_untouched(&card);
    flip_bit(&raw, inside);
    let output = run(&mut flash());
    assert!(output.status.success());
    let says = ["will lack its keys", "--from RELEASE"];
    assert_says(&String::from_utf8_lossy(&output.stderr), &says);
}

#[test]
fn verify_does_not_blame_the_release_for_a_full_disk_or_an_outage() {
    let (site, dir) = (machines(), scratch());
    let server = Server::start(&site.dir);
    for place in [
        site.dir.join("release").display().to_string(),
        server.url("release"),
    ] {
        let script = format!(
            "mount -t tmpfs -o size=1M none {0} && TMPDIR={0} {1} verify {place}",
            dir.path().display(),
            env!("CARGO_BIN_EXE_imgbuild"),
        );
        let error = must_fail(&mut shell_with_mount_access(&script), 7);
        assert!(!error.contains("failed verification"), "{error}");
    }
}
