//! Locking and building on hosts with arbitrary apt sources, or none at all.

use crate::support::fixtures::apt_sources::AptSources;
use crate::support::fixtures::inputs::{
    assert_says, cloned_store, isolate, mirror, packages, reference, scratch_beside_store,
    small_copy, store_with_etcd, sums,
};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::servers::http::Server;
use crate::support::servers::snapshot::Snapshot;
use crate::support::{imgbuild, must, must_fail, shared_store};
use std::path::{Path, PathBuf};
use std::process::Command;

const RECIPE: &str = r#"
cluster = { name = "own", etcd = false }
image = { board = "vm", essential = false, kernel_modules = "needed" }
network.subnet = "10.40.0.0/24"
node = [{ name = "n1", address = "10.40.0.11" }]
"#;

const NOTE: &str = "using the snapshot archive";

/// An unlocked recipe, with a local Debian mirror and a local snapshot archive.
struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    archive: Archive,
    mirror: Server,
    snapshot: Snapshot,
}

impl Case {
    fn new() -> Self {
        reference();
        let dir = scratch_beside_store();
        let lock = small_copy(dir.path(), "vm-1node").with_extension("lock");
        let site = dir.path().join("site");
        let archive = Archive::of_lock(&site, &lock, "amd64");
        mirror(&site, &lock);
        let recipe = dir.path().join("own.toml");
        fs_err::write(&recipe, RECIPE).unwrap();
        Self {
            mirror: Server::start(&site),
            snapshot: Snapshot::start(&site),
            dir,
            recipe,
            archive,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn imgbuild(&self, apt: &AptSources, verb: &str, recipe: &Path, store: &Path) -> Command {
        let mut command = imgbuild();
        command.arg(verb).arg(recipe);
        command.env("XDG_CONFIG_HOME", self.path("config"));
        isolate(&mut command, store, None);
        apt.wrap(self.snapshot.add_to(&mut command))
    }

    fn lock(&self, apt: &AptSources) -> Command {
        let mut command = self.imgbuild(apt, "lock", &self.recipe, &shared_store());
        command.arg("--keyring").arg(self.archive.keyring());
        command
    }

    /// Creates a store that lacks the `count` smallest packages of a lock.
    fn store_without(&self, count: usize, lock: &Path) -> PathBuf {
        let mut missing = packages(lock);
        missing.sort_by_key(|package| package.size);
        missing.truncate(count);
        let store = self.path("store");
        cloned_store(&store, |name| {
            name.starts_with("base-layer:")
                || missing.iter().any(|package| {
                    name == package.sha256 || name == format!("unpack:{}", package.name)
                })
        });
        store
    }
}

/// Runs a command that must succeed and returns its standard error.
#[track_caller]
fn stderr(command: &mut Command) -> String {
    must_fail(command, 0)
}

#[test]
fn locks_from_the_snapshot_archive_without_a_mirror() {
    let case = Case::new();
    for apt in [
        AptSources::none(&case.path("none")),
        AptSources::ubuntu(&case.path("ubuntu")),
    ] {
        let log = stderr(&mut case.lock(&apt));
        assert_eq!(log.matches(NOTE).count(), 1, "{log}");
        assert_says(&log, &["[mirror]", "~/.config/imgbuild/config.toml"]);
        assert!(!log.contains("127.0.0.1:1/"), "asked a vendor: {log}");
    }
    let names =
        |lock: &Path| -> Vec<String> { packages(lock).into_iter().map(|it| it.sha256).collect() };
    assert_eq!(
        names(&case.path("own.lock")),
        names(&case.path("vm-1node.lock"))
    );

    let offline = must_fail(
        case.lock(&AptSources::none(&case.path("none")))
            .arg("--offline"),
        5,
    );
    assert_says(&offline, &["omit --offline"]);
    assert!(!offline.contains(NOTE), "{offline}");
}

#[test]
fn snapshot_archive_is_unused_when_a_mirror_is_configured() {
    let case = Case::new();
    let url = case.mirror.url("debian");
    let log = stderr(&mut case.lock(&AptSources::cloud_image(&case.path("cloud"), &url)));
    assert!(!log.contains(NOTE), "{log}");

    let settings = case.path("config/imgbuild/config.toml");
    fs_err::create_dir_all(settings.parent().unwrap()).unwrap();
    fs_err::write(&settings, format!("[mirror]\nurls = [\"{url}\"]\n")).unwrap();
    let apt = AptSources::none(&case.path("none"));
    let log = stderr(&mut case.lock(&apt));
    assert!(!log.contains(NOTE), "{log}");
    assert_eq!(case.snapshot.asked(), [""; 0]);

    fs_err::write(&settings, "[mirror]\nurls = [\"near.example\"]\n").unwrap();
    let error = must_fail(&mut case.lock(&apt), 5);
    assert_says(&error, &["[mirror] in config.toml", "near.example"]);
}

#[test]
fn snapshot_archive_supplies_files_missing_from_the_mirror() {
    let case = Case::new();
    let apt = AptSources::none(&case.path("none"));
    std::os::unix::fs::symlink("debian", case.path("site/apt-proxy")).unwrap();
    let log = stderr(
        case.lock(&apt)
            .args(["--mirror", &case.mirror.url("apt-proxy")]),
    );
    assert_says(&log, &["Debian's security updates", NOTE]);
    assert!(!log.contains("warning"), "{log}");
    let asked = case.snapshot.asked();
    assert!(
        asked
            .iter()
            .any(|path| path.ends_with("trixie-security/InRelease"))
    );
    assert!(
        !asked.iter().any(|path| path.starts_with("archive/debian/")),
        "{asked:?}"
    );

    let log = stderr(case.lock(&apt).args(["--mirror", &case.mirror.url("typo")]));
    assert_says(
        &log,
        &["warning", "typo/dists/trixie/InRelease", "404", NOTE],
    );
}

#[test]
fn mirror_with_an_expired_suite_supplies_no_suite() {
    let case = Case::new();
    let lock = case.path("vm-1node.lock");
    // As in Debian, the stable release itself stays valid.
    let stable = case.archive.suite("trixie").join("InRelease");
    let valid = fs_err::read(&stable).unwrap();
    case.archive.sign(now() - 30 * 86_400, now() - 23 * 86_400);
    fs_err::write(stable, valid).unwrap();
    let mut copy = Command::new("cp");
    must(copy.arg("-a").args([case.path("site"), case.path("stale")]));
    let stale = case.path("stale/debian").display().to_string();

    let all = packages(&lock);
    let zlib = all.iter().find(|package| package.name == "zlib1g");
    let newer = case.archive.put_newer(zlib.unwrap(), "trixie");
    case.archive.sign(now() - 3600, now() + 86_400);

    let mut command = case.lock(&AptSources::none(&case.path("none")));
    command.args(["--mirror", &stale, "--mirror", &case.mirror.url("debian")]);
    let log = stderr(&mut command);
    assert_says(
        &log,
        &["stale/debian: the release of trixie-updates", "out of date"],
    );
    let locked = packages(&case.path("own.lock"));
    assert!(locked.iter().any(|package| package.version == newer));
}

#[test]
fn build_waits_out_the_snapshot_archives_rate_limit() {
    let case = Case::new();
    let recipe = case.path("vm-1node.toml");
    let store = case.store_without(12, &recipe.with_extension("lock"));
    // The archive imported the packages within a day of the lock's timestamp.
    let lock: toml::Table = fs_err::read_to_string(recipe.with_extension("lock"))
        .unwrap()
        .parse()
        .unwrap();
    let time = lock["debian"]["snapshot"].as_str().unwrap();
    case.snapshot.import_after(time);
    let build = || {
        let mut build = case.imgbuild(
            &AptSources::none(&case.path("none")),
            "build",
            &recipe,
            &store,
        );
        build.arg("--out").arg(case.path("out"));
        build
    };

    case.snapshot.limit(5, 3600);
    let error = must_fail(&mut build(), 5);
    assert_says(
        &error,
        &[
            "is rate-limiting requests (status 429) and asks to retry after",
            "again later",
        ],
    );

    case.snapshot.limit(20, 2);
    let log = stderr(&mut build());
    assert_eq!(log.matches(NOTE).count(), 1, "{log}");
    assert_says(
        &log,
        &["waiting", "which is rate-limiting requests (status 429)"],
    );
    assert_eq!(sums(&case.path("out")), reference());
}

/// This is the only test that uses the real URL, so it runs in a namespace without a network.
#[test]
fn network_error_mentions_the_snapshot_archive() {
    let case = Case::new();
    let mut lock = AptSources::none(&case.path("none")).command("unshare");
    lock.args(["--net", env!("CARGO_BIN_EXE_imgbuild"), "lock"]);
    lock.arg(&case.recipe)
        .arg("--store")
        .arg(case.path("store"));
    lock.env("XDG_CONFIG_HOME", case.path("config"));
    let error = must_fail(lock.env_remove("IMGBUILD_SNAPSHOT_ARCHIVE"), 5);
    assert_says(
        &error,
        &[
            "https://snapshot.debian.org/archive/debian/2",
            "check the network",
        ],
    );
    assert!(!case.path("own.lock").exists());
}

#[test]
fn error_names_the_security_archive_that_a_mirror_lacks() {
    reference();
    let dir = scratch_beside_store();
    let recipe = small_copy(dir.path(), "vm-1node");
    let main_archive = mirror(&dir.path().join("site"), &recipe.with_extension("lock"));
    fs_err::remove_dir_all(main_archive.with_file_name("debian-security")).unwrap();
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).current_dir(&dir);
    let store = dir.path().join("store");
    store_with_etcd(&store);
    isolate(&mut build, &store, main_archive.to_str());
    let mut build = AptSources::none(&dir.path().join("apt")).wrap(&build);
    assert_says(
        &must_fail(&mut build, 5),
        &["Debian's security archive, debian-security"],
    );
}
