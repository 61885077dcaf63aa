//! Runs the README's tour of a custom recipe on hosts that have neither Debian's apt sources nor a
//! recent Go. Every host starts with an empty home directory.

mod upstream;

use crate::support::fixtures::apt_sources::AptSources;
use crate::support::fixtures::inputs::{
    assert_says, files_below, mirror, recipe_copy, replace_in, sums,
};
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::go_proxy::gosumdb;
use crate::support::servers::internet::Internet;
use crate::support::servers::snapshot::Snapshot;
use crate::support::tools::go;
use crate::support::{extract_layer, imgbuild, must, must_fail, scratch, tool, unsquash};
use imgbuild_golang::GoVersion;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use upstream::{ETCD_GO, PROXY, REPACKING_PROXY, WRONG_PROXY};

/// etcd has no prebuilt release for this board, so it is compiled from source.
const PI_2: &str = "--board raspberry-pi --arch armhf";

#[test]
fn tour_builds_images_on_any_host() {
    let scratch = scratch();
    let dir = scratch.path();
    let versions = [GoVersion::new(1, 22, 12), GoVersion::new(1, 24, 4), ETCD_GO];
    let [go_1_22, go_1_24, etcd_go] = go::install(versions);
    let armhf = debian(&dir.join("armhf"), "pi-2node", "armhf");
    let amd64 = debian(&dir.join("amd64"), "vm-3node", "amd64");
    let sites = upstream::sites(dir, &etcd_go);
    let ubuntu = AptSources::ubuntu(&dir.join("ubuntu"));
    let no_apt = AptSources::none(&dir.join("no-apt"));

    Internet::with(&dir.join("internet"), sites, |internet| {
        let host = |name: &str, apt, debian| Host::new(&dir.join(name), apt, debian, internet);
        let asked = |site: &str| {
            let requests = internet.take_requests();
            requests.iter().any(|url| url.starts_with(site))
        };

        eprintln!("Ubuntu, no Go, etcd's release");
        host("defaults", &ubuntu, &amd64).tour("--board vm");
        assert!(asked("github.com/"));

        eprintln!("no apt sources, no Go");
        let bare = host("bare", &no_apt, &armhf);
        bare.tour(PI_2);
        assert!(asked("go.dev/"));
        assert_says(&bare.etcd_compiler(), &[&format!("go{ETCD_GO}")]);

        for (name, apt, go) in [("1.22", &ubuntu, &go_1_22), ("1.24", &no_apt, &go_1_24)] {
            eprintln!("Go {name}");
            // The locks are identical, so sharing the store avoids recompiling.
            let host = host(name, apt, &armhf).with_go(go).with_store_of(&bare);
            host.tour(PI_2);
            assert!(!asked("go.dev/"), "the toolchain comes through go");
            assert_eq!(host.lock()["etcd"], bare.lock()["etcd"]);
        }

        eprintln!("Go 1.24, GOSUMDB=off, another proxy");
        let colleague = host("colleague", &ubuntu, &armhf).with_go(&go_1_24);
        builds_the_same_through_another_proxy(colleague, &bare);
    });
}

/// The lock pins the contents of modules, not their compression.
fn builds_the_same_through_another_proxy(mut host: Host<'_>, author: &Host<'_>) {
    let recipes = author.home.join("recipes");
    must(Command::new("cp").arg("-a").arg(recipes).arg(&host.home));
    host.env.insert("GOSUMDB", "off".to_owned());

    host.env.insert("GOPROXY", format!("https://{WRONG_PROXY}"));
    let error = must_fail(&mut host.imgbuild("build home"), 5);
    assert_says(&error, &["example.org/greeting", "checksum mismatch"]);

    host.env
        .insert("GOPROXY", format!("https://{REPACKING_PROXY}"));
    must(&mut host.imgbuild("build home"));
    assert_eq!(sums(&host.images()), sums(&author.images()));

    // The store retains and finds the modules even though their bundle differs from the one in the
    // lock.
    must(&mut host.imgbuild("store gc --older-than 0"));
    let why = format!("why home go-modules:{}", upstream::ETCD);
    let why = must(&mut host.imgbuild(&why));
    assert_says(&why, &["is in the store"]);
    assert_eq!(files_below(&host.store.join("results/go-modules")).len(), 1);
    must(&mut host.imgbuild("build home --offline --check --format overlay --out overlay"));

    must(&mut host.locking("lock home --update etcd"));
    assert_eq!(host.lock()["etcd"], author.lock()["etcd"]);
}

/// The signed indexes and packages for an example recipe, stored under `dir`.
struct Debian {
    dir: PathBuf,
    keyring: PathBuf,
}

fn debian(dir: &Path, example: &str, arch: &str) -> Debian {
    // Populate the shared store with the example's inputs.
    let recipe = recipe_copy(&dir.join("example"), example);
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).args(["--format", "layers"]);
    must(build.arg("--out").arg(dir.join("example/out")));

    let (dir, lock) = (dir.join("archive"), recipe.with_extension("lock"));
    mirror(&dir, &lock);
    let keyring = Archive::of_lock(&dir, &lock, arch).keyring();
    Debian { dir, keyring }
}

struct Host<'a> {
    home: PathBuf,
    store: PathBuf,
    apt: &'a AptSources,
    keyring: &'a Path,
    /// The complete environment; nothing is inherited.
    env: BTreeMap<&'static str, String>,
}

impl<'a> Host<'a> {
    /// Creates a host with no programs on its `PATH`.
    fn new(home: &Path, apt: &'a AptSources, debian: &'a Debian, internet: &Internet) -> Self {
        fs_err::create_dir(home).unwrap();
        let env = [
            ("HOME", home.display().to_string()),
            ("PATH", home.join("bin").display().to_string()),
            ("SSL_CERT_FILE", internet.ca.display().to_string()),
            (
                "IMGBUILD_SNAPSHOT_ARCHIVE",
                Snapshot::start(&debian.dir).url(),
            ),
            ("GOPROXY", format!("https://{PROXY}")),
            ("GOSUMDB", gosumdb()),
        ];
        Self {
            home: home.to_owned(),
            store: home.join(".cache/imgbuild"),
            apt,
            keyring: &debian.keyring,
            env: env.into(),
        }
    }

    fn with_go(mut self, goroot: &Path) -> Self {
        let bin = goroot.join("bin");
        self.env.insert("PATH", bin.display().to_string());
        self
    }

    fn with_store_of(mut self, other: &Self) -> Self {
        self.store.clone_from(&other.store);
        let store = self.store.display().to_string();
        self.env.insert("IMGBUILD_STORE", store);
        self
    }

    fn imgbuild(&self, line: &str) -> Command {
        let mut command = self.apt.command("env");
        command
            .arg("-i")
            .args(
                self.env
                    .iter()
                    .map(|(name, value)| format!("{name}={value}")),
            )
            .arg(env!("CARGO_BIN_EXE_imgbuild"))
            .args(line.split_whitespace())
            .current_dir(&self.home);
        command
    }

    /// Returns a command that trusts the test archive instead of Debian's.
    fn locking(&self, line: &str) -> Command {
        let mut command = self.imgbuild(line);
        command.arg("--keyring").arg(self.keyring);
        command
    }

    #[track_caller]
    fn tour(&self, machine: &str) {
        let network = "--subnet 192.168.7.0/24 --gateway 192.168.7.1 --nodes 1";
        must(&mut self.imgbuild(&format!("init --yes --name home {machine} {network}")));
        if machine == PI_2 {
            let version = format!("[etcd]\nversion = \"{}\"\n", upstream::ETCD);
            replace_in(&self.home.join("recipes/home.toml"), "[etcd]\n", &version);
        }
        must(&mut self.locking("lock home"));
        must(&mut self.imgbuild("build home"));

        let (image, card) = (self.images().join("etcd-0.img"), self.home.join("card"));
        let size = fs_err::metadata(&image).unwrap().len();
        fs_err::File::create(&card).unwrap().set_len(size).unwrap();
        must(&mut self.imgbuild("flash home etcd-0 ./card --yes"));
        must(Command::new("cmp").arg(image).arg(&card));
        fs_err::remove_file(card).unwrap();
    }

    fn images(&self) -> PathBuf {
        self.home.join("images/home")
    }

    fn lock(&self) -> toml::Table {
        let text = fs_err::read_to_string(self.home.join("recipes/home.lock"));
        text.unwrap().parse().unwrap()
    }

    /// Returns the output of `go version` for the etcd binary in the image.
    fn etcd_compiler(&self) -> String {
        let files = self.home.join("etcd");
        unsquash(
            &extract_layer(&self.images(), "10-etcd", &self.home),
            &files,
        );
        let etcd = files.join("usr/local/bin/etcd");
        tool("go", &["version", etcd.to_str().unwrap()])
    }
}
