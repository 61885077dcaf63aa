//! A pin moves only on request, even after the mirror has moved on.

use crate::downloads::printed;
use crate::support::fixtures::apt_sources::AptSources;
use crate::support::fixtures::inputs::{
    Package, assert_says, cloned_store, isolate, link, mirror, object, package, packages,
    recipe_copy, replace_in, scratch_beside_store,
};
use crate::support::fixtures::old_lock::{DAY, set_epoch};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::servers::http::{Route, Server};
use crate::support::{imgbuild, must, must_fail, repository, run, shared_store};
use std::cell::Cell;
use std::path::PathBuf;
use std::process::Command;

/// A recipe that needs no compiler.
const BUILTIN: &str = "debian-3node";
const KERNEL: &str = "linux-image-amd64";

const LOCK: &str = "lock home.toml";
const BUILD: &str = "build home.toml --format layers";

const RECIPE: &str = r#"
cluster.name = "home"
etcd.source = "debian"
network.subnet = "10.40.0.0/24"
node = [{ name = "n1", address = "10.40.0.11" }]

[image]
board = "vm"
essential = false
kernel_modules = "needed"
zstd_level = 1
packages = []
"#;

/// A recipe with its own store, a mirror with the packages of [`BUILTIN`], and a snapshot archive.
pub(crate) struct Home {
    dir: tempfile::TempDir,
    pub(crate) archive: Archive,
    /// The date of the mirror's releases.
    published: Cell<u64>,
}

impl Home {
    pub(crate) fn new() -> Self {
        let dir = scratch_beside_store();
        let builtin = recipe_copy(&dir.path().join("builtin"), BUILTIN);
        let mut build = imgbuild();
        build
            .arg("build")
            .arg(&builtin)
            .args(["--format", "layers"]);
        must(build.arg("--out").arg(dir.path().join("builtin/out")));
        let (lock, site) = (builtin.with_extension("lock"), dir.path().join("site"));
        mirror(&site, &lock);
        cloned_store(&dir.path().join("store"), |_| false);
        fs_err::write(dir.path().join("home.toml"), RECIPE).unwrap();
        let home = Self {
            archive: Archive::of_lock(&site, &lock, "amd64"),
            published: Cell::new(now() - 100 * DAY),
            dir,
        };
        home.publish();
        home
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn text(&self) -> String {
        fs_err::read_to_string(self.path("home.lock")).unwrap()
    }

    pub(crate) fn locked(&self, name: &str) -> Package {
        package(&self.path("home.lock"), name)
    }

    /// Signs the mirror's indexes, dated a week after the last ones.
    pub(crate) fn publish(&self) {
        self.published.set(self.published.get() + 7 * DAY);
        self.archive.sign(self.published.get(), now() + DAY);
    }

    /// Replaces a package from the shared store on the mirror, and returns the new version.
    pub(crate) fn supersede(&self, old: &Package) -> String {
        self.archive.withdraw(old);
        self.archive.put_newer(old, "trixie")
    }

    /// Gives the snapshot archive the locked packages that the mirror has, at the lock's time.
    pub(crate) fn take_snapshot(&self) {
        let lock: toml::Table = self.text().parse().unwrap();
        let time = lock["debian"]["snapshot"].as_str().unwrap();
        for package in packages(&self.path("home.lock")) {
            for archive in ["debian", "debian-security"] {
                let file = self.path("site").join(archive).join(&package.path);
                let snapshot = self.path("snapshot").join(archive).join(time);
                if file.exists() {
                    link(&file, &snapshot.join(&package.path));
                }
            }
        }
    }

    /// Removes packages from the store, and everything that was made from any package.
    pub(crate) fn forget(&self, packages: &[&Package]) {
        for package in packages {
            fs_err::remove_file(object(&self.path("store"), &package.sha256)).unwrap();
        }
        for kind in ["unpack", "base-layer"] {
            // An earlier call may have removed it.
            let _ = fs_err::remove_dir_all(self.path("store/results").join(kind));
        }
    }

    pub(crate) fn add_package(&self, name: &str) {
        let list = format!("packages = [\"{name}\", ");
        replace_in(&self.path("home.toml"), "packages = [", &list);
    }

    pub(crate) fn imgbuild(&self, line: &str) -> Command {
        let mut command = imgbuild();
        command.current_dir(self.dir.path()).args(line.split(' '));
        isolate(
            &mut command,
            &self.path("store"),
            Some(&self.archive.mirror()),
        );
        command.env("IMGBUILD_SNAPSHOT_ARCHIVE", self.path("snapshot"));
        if line.starts_with("lock") {
            command.arg("--keyring").arg(self.archive.keyring());
        }
        AptSources::none(&self.path("apt")).wrap(&command)
    }

    /// Like [`Self::imgbuild`], with a snapshot archive that answers every request with `status`.
    fn imgbuild_refused(&self, line: &str, status: u16) -> Command {
        let server = Server::routed(move |_| Route::page(status, &[("Retry-After", "3600")]));
        let mut command = self.imgbuild(line);
        command.env("IMGBUILD_SNAPSHOT_ARCHIVE", server.url("archive"));
        command
    }

    /// Runs a `lock`, and returns what it printed and the names of the packages whose pins moved.
    #[track_caller]
    pub(crate) fn relock(&self, mut command: Command) -> (String, Vec<String>) {
        let before = packages(&self.path("home.lock"));
        let output = printed(&mut command);
        let after = packages(&self.path("home.lock"));
        let moved = before
            .into_iter()
            .filter(|old| after.iter().all(|new| new.sha256 != old.sha256));
        (output, moved.map(|old| old.name).collect())
    }

    /// Builds, and returns whether both that and `status` report old packages.
    fn is_reminded(&self) -> bool {
        let is_reminded = printed(&mut self.imgbuild(BUILD)).contains("100 days ago");
        let mut status = imgbuild();
        status.args(["status", "home.toml", "--json"]);
        status.args(["--endpoints", "https://127.0.0.1:1"]);
        let status = run(status.current_dir(self.dir.path())).stdout;
        let status = String::from_utf8_lossy(&status);
        assert_eq!(status.contains("100 days ago"), is_reminded, "{status}");
        is_reminded
    }
}

#[test]
fn added_packages_move_no_pin_that_the_mirror_has_dropped() {
    let home = Home::new();
    must(&mut home.imgbuild(LOCK));
    set_epoch(&home.path("home.lock"), now() - 100 * DAY);
    home.take_snapshot();
    let (zlib, kernel) = (home.locked("zlib1g"), home.locked(KERNEL));
    home.supersede(&zlib);
    home.supersede(&kernel);
    home.archive.put_new("first");
    home.publish();
    let before = home.text();
    must(&mut home.imgbuild(LOCK));
    assert_eq!(home.text(), before);

    home.add_package("first");
    let (output, moved) = home.relock(home.imgbuild(LOCK));
    assert!(moved.is_empty() && !output.contains("moved"), "{output}");
    home.take_snapshot();

    // A week later, the kept pins come from two different snapshots.
    let first = home.locked("first");
    home.archive.withdraw(&first);
    home.archive.put_version("first", "2", "");
    home.archive.put_version("second", "1", "Depends: first\n");
    home.publish();
    home.add_package("second");
    home.forget(&[&zlib, &kernel, &first]);
    let (output, moved) = home.relock(home.imgbuild(LOCK));
    assert!(moved.is_empty(), "{output}");
    home.forget(&[&zlib, &kernel, &first]);
    assert!(home.is_reminded());

    let (_, moved) = home.relock(home.imgbuild("lock home.toml --update zlib1g"));
    assert_eq!(moved, ["zlib1g"]);
    assert!(home.is_reminded());
    let (_, moved) = home.relock(home.imgbuild("lock home.toml --all"));
    assert_eq!(moved, ["first", KERNEL]);
    assert!(!home.is_reminded());
    assert!(!home.text().contains("earlier-snapshots"));
}

#[test]
fn pin_moves_if_a_new_package_needs_that() {
    let home = Home::new();
    must(&mut home.imgbuild(LOCK));
    let zlib = home.locked("zlib1g");
    let newer = home.supersede(&zlib);
    home.supersede(&home.locked(KERNEL));
    let needs = format!("Depends: zlib1g (>= {newer})\n");
    home.archive.put_version("modern", "1", &needs);
    home.publish();
    home.add_package("modern");
    let (output, moved) = home.relock(home.imgbuild(LOCK));
    assert_eq!(moved, ["zlib1g"]);
    let old = zlib.version;
    let reason = format!("from {old} to {newer}, because modern 1 needs zlib1g (>= {newer})");
    assert_says(&output, &["moved zlib1g", &reason]);
}

#[test]
fn pin_moves_if_its_file_is_gone() {
    let home = Home::new();
    must(&mut home.imgbuild(LOCK));
    let zlib = home.locked("zlib1g");
    home.supersede(&zlib);
    home.supersede(&home.locked(KERNEL));
    home.publish();
    home.forget(&[&zlib]);

    // The archive may answer later, and has not been asked if the network is off.
    let before = home.text();
    for line in [BUILD, LOCK] {
        let error = must_fail(&mut home.imgbuild_refused(line, 429), 5);
        assert_says(&error, &["again later", "lock home.toml --update zlib1g"]);
    }
    must_fail(home.imgbuild_refused(LOCK, 404).arg("--offline"), 5);
    assert_eq!(home.text(), before);

    for status in [404, 509] {
        let error = must_fail(&mut home.imgbuild_refused(BUILD, status), 5);
        assert_says(&error, &["zlib1g", "imgbuild lock home.toml"]);
        let (output, moved) = home.relock(home.imgbuild_refused(LOCK, status));
        assert_eq!(moved, ["zlib1g"]);
        let cause = status.to_string();
        assert_says(&output, &["moved zlib1g", "no longer available", &cause]);
        must(&mut home.imgbuild_refused(BUILD, status));
        fs_err::write(home.path("home.lock"), &before).unwrap();
    }
}

#[test]
fn error_for_a_built_in_recipe_leads_to_a_build() {
    let home = Home::new();
    let builtin = repository().join(format!("recipes/{BUILTIN}.lock"));
    let kernel = package(&builtin, KERNEL);
    home.supersede(&kernel);
    home.publish();
    home.forget(&[&kernel]);
    let build = format!("build {BUILTIN} --format layers");
    let (copy, lock) = (format!("init --from {BUILTIN}"), format!("lock {BUILTIN}"));
    let error = must_fail(&mut home.imgbuild_refused(&build, 509), 5);
    assert_says(&error, &[&copy, &lock]);
    must(
        imgbuild()
            .current_dir(home.dir.path())
            .args(copy.split(' ')),
    );
    must(&mut home.imgbuild_refused(&lock, 509));
    must(&mut home.imgbuild_refused(&build, 509));
}

/// A point release does this with security updates.
#[test]
fn file_that_moves_within_the_archive_changes_no_image() {
    let home = Home::new();
    must(&mut home.imgbuild(LOCK));
    set_epoch(&home.path("home.lock"), now() - 100 * DAY);
    must(&mut home.imgbuild(BUILD));
    let old = home.locked("zlib1g");
    let new = Package {
        path: "pool/moved.deb".to_owned(),
        suite: "trixie-updates".to_owned(),
        ..old.clone()
    };
    home.archive.withdraw(&old);
    home.archive.list(&new, "");
    let file = object(&shared_store(), &old.sha256);
    link(&file, &home.archive.file(&new.path));
    home.publish();
    must(&mut home.imgbuild(LOCK));
    assert_eq!(home.locked("zlib1g").path, new.path);
    home.forget(&[&old]);
    assert_says(&printed(&mut home.imgbuild(BUILD)), &["unchanged"]);
}

#[test]
fn pins_of_go_are_taken_from_existing_locks() {
    let dir = scratch_beside_store();
    let builtin = repository().join("recipes/kubernetes-3node.lock");
    let archive = Archive::of_lock(&dir.path().join("site"), &builtin, "amd64");
    let server = Server::start(&dir.path().join("site"));
    let copy = "init --from kubernetes-3node --name home";
    must(imgbuild().current_dir(dir.path()).args(copy.split(' ')));
    let list_changes = |options: &[&str]| {
        let mut lock = imgbuild();
        lock.current_dir(dir.path()).env("GOPROXY", "off");
        lock.args(["lock", "home", "--dry-run", "--json"]);
        lock.arg("--keyring").arg(archive.keyring()).args(options);
        isolate(
            &mut lock,
            &dir.path().join("store"),
            Some(&server.url("debian")),
        );
        must(&mut lock)
    };

    let lock: toml::Table = fs_err::read_to_string(&builtin).unwrap().parse().unwrap();
    let programs = lock["content"]["program"].as_array().unwrap();
    let first = list_changes(&[]);
    for pins in programs.iter().chain([&lock["etcd"]["build"]]) {
        assert_says(&first, &[&pins["go"]["modules"].as_str().unwrap()[..8]]);
    }

    // No built-in lock has this etcd, so only the recipe's own can spare the work.
    let text = fs_err::read_to_string(&builtin).unwrap();
    let version = lock["etcd"]["build"]["version"].as_str().unwrap();
    let recipes = dir.path().join("recipes");
    fs_err::write(recipes.join("home.lock"), text.replace(version, "3.6.15")).unwrap();
    let before = server.asked().len();
    let update = list_changes(&["--all"]);
    for input in ["\"etcd\"", "\"go modules\"", "\"program "] {
        assert!(!update.contains(input), "{update}");
    }
    // The store has kept the indexes.
    let asked = server.asked().split_off(before);
    assert!(
        asked.iter().all(|it| it.ends_with("InRelease")),
        "{asked:?}"
    );
}

#[test]
fn update_moves_all_packages_of_a_source() {
    let home = Home::new();
    let publish = |version| {
        for (name, fields) in [
            ("tool", "Source: ssl\n"),
            ("libssl", "Source: ssl (1)\n"),
            ("other", ""),
        ] {
            home.archive.put_version(name, version, fields);
        }
        home.publish();
    };
    publish("1");
    ["tool", "libssl", "other"]
        .into_iter()
        .for_each(|name| home.add_package(name));
    must(&mut home.imgbuild(LOCK));
    for (version, name) in [("2", "tool"), ("3", "ssl")] {
        publish(version);
        let (_, moved) = home.relock(home.imgbuild(&format!("{LOCK} --update {name}")));
        assert_eq!(moved, ["libssl", "tool"]);
        assert_eq!(home.locked("libssl").version, version);
    }
    must_fail(&mut home.imgbuild(&format!("{LOCK} --update sssl")), 1);
}
