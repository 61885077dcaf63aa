//! Store corruption, as caused by a failing disk. A build detects each corrupt object when reading
//! it, warns, recreates it, and produces the same images.

use crate::support::fixtures::etcd_archive::{lock, release_recipe, release_site};
use crate::support::fixtures::inputs::{
    assert_says, cloned_store, files_below, isolate, mirror, object, reference, remove_free_space,
    scratch_beside_store, small_copy, store_with_bundles, sums,
};
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::http::Server;
use crate::support::{imgbuild, must, must_fail, run};
use std::path::{Path, PathBuf};
use std::process::Command;

/// A kind of corruption and a function that applies it. The file may be hard-linked to the shared
/// store, so it must not be modified in place.
type Damage = (&'static str, fn(&Path));

const DAMAGES: [Damage; 5] = [
    ("a flipped bit", |path| {
        let mut bytes = fs_err::read(path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        replace(path, &bytes);
    }),
    ("cut short", |path| {
        let bytes = fs_err::read(path).unwrap();
        replace(path, &bytes[..bytes.len() / 2]);
    }),
    ("empty", |path| replace(path, b"")),
    ("a link", |path| {
        let target = path.with_extension("moved");
        fs_err::rename(path, &target).unwrap();
        fs_err::os::unix::fs::symlink(&target, path).unwrap();
    }),
    ("a directory", |path| {
        fs_err::remove_file(path).unwrap();
        fs_err::create_dir(path).unwrap();
    }),
];

fn replace(path: &Path, bytes: &[u8]) {
    fs_err::remove_file(path).unwrap();
    fs_err::write(path, bytes).unwrap();
}

/// A recipe that uses an etcd release, so that nothing is compiled, with mirrors for refetching the
/// packages and the archive.
struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    store: PathBuf,
    server: Server,
    mirror: PathBuf,
}

impl Case {
    fn new() -> Self {
        reference();
        let dir = scratch_beside_store();
        let recipe = release_recipe(dir.path());
        let file = recipe.with_extension("lock");
        let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
        let server = Server::start(&release_site(&dir.path().join("upstream")));
        must(&mut lock(
            &recipe,
            &archive,
            &["--etcd-mirror", &server.url("")],
        ));
        remove_free_space(&recipe);
        let store = dir.path().join("store");
        cloned_store(&store, |_| false);
        Self {
            mirror: mirror(&dir.path().join("mirror"), &file),
            dir,
            recipe,
            store,
            server,
        }
    }

    fn out(&self) -> PathBuf {
        self.dir.path().join("out")
    }

    /// Returns a command that builds into an empty directory, so that every shared object is read.
    fn build(&self) -> Command {
        let _ = fs_err::remove_dir_all(self.out());
        let mut command = imgbuild();
        command.arg("build").arg(&self.recipe);
        command.arg("--out").arg(self.out());
        command.args(["--etcd-mirror", &self.server.url("")]);
        isolate(
            &mut command,
            &self.store,
            Some(self.mirror.to_str().unwrap()),
        );
        command
    }

    /// Returns the path of an object that the last build used.
    fn output(&self, step: &str, name: &str) -> PathBuf {
        let digest = output(&self.store, &key(&self.out(), step), step, name);
        object(&self.store, &digest)
    }

    /// Returns the path of a step's input, looked up by the digest recorded for that step.
    fn input(&self, step: &str) -> PathBuf {
        let built = built(&self.out());
        let digest = built["steps"][step]["decided_by"]["sha256"].as_str();
        object(&self.store, digest.unwrap_or_else(|| panic!("no {step}")))
    }
}

/// Parses the `build.json` in `out`.
fn built(out: &Path) -> serde_json::Value {
    let text = fs_err::read_to_string(out.join("build.json")).unwrap();
    serde_json::from_str(&text).unwrap()
}

/// Returns the key of a step in the last build.
fn key(out: &Path, step: &str) -> String {
    built(out)["steps"][step]["key"]
        .as_str()
        .map(str::to_owned)
        .unwrap_or_else(|| panic!("there is no {step}"))
}

/// Returns the digest of a step's output.
fn output(store: &Path, key: &str, step: &str, name: &str) -> String {
    let (kind, _) = step.split_once(':').unwrap();
    let text = fs_err::read_to_string(store.join("results").join(kind).join(key)).unwrap();
    let result: serde_json::Value = serde_json::from_str(&text).unwrap();
    let digest = result["outputs"][name]["digest"].as_str();
    digest
        .unwrap_or_else(|| panic!("{step} has no {name}"))
        .to_owned()
}

#[test]
fn recreates_corrupt_objects_and_builds_identical_images() {
    let case = Case::new();
    must(&mut case.build());
    let good = sums(&case.out());
    let archive = "fetch:etcd-v3.6.18-linux-amd64.tar.gz";
    // The store's own tests cover every kind of corruption for every object. Here each object is
    // corrupted twice, each time differently from its neighbours.
    for round in 0..2 {
        // Layers and boot files depend on the base, which depends on an unpacked package and its
        // download. The etcd layer depends on its binaries, and those on the archive.
        let objects = [
            ("base-layer:amd64", case.output("base-layer:amd64", "layer")),
            (
                "modules-layer:amd64",
                case.output("modules-layer:amd64", "layer"),
            ),
            ("boot:vm", case.output("boot:vm", "boot")),
            ("etcd-layer:amd64", case.output("etcd-layer:amd64", "layer")),
            ("unpack:libc6", case.output("unpack:libc6", "package")),
            ("fetch:libc6", case.input("fetch:libc6")),
            (
                "etcd:release-amd64",
                case.output("etcd:release-amd64", "etcdctl"),
            ),
            (archive, case.input(archive)),
        ];
        let bytes = objects
            .each_ref()
            .map(|(_, path)| fs_err::read(path).unwrap());
        let damages = DAMAGES.iter().cycle().skip(3 * round);
        for ((_, path), (_, inflict)) in objects.iter().zip(damages.clone()) {
            inflict(path);
        }
        let done = run(&mut case.build());
        let printed = String::from_utf8_lossy_owned(done.stderr);
        assert!(done.status.success(), "{printed}");
        assert_eq!(sums(&case.out()), good, "{printed}");
        for (((step, path), bytes), (damage, _)) in objects.iter().zip(&bytes).zip(damages) {
            let warned = printed.lines().any(|line| {
                line.contains(step)
                    && line.contains("damaged")
                    && line.contains("disk may be failing")
            });
            assert!(warned, "{damage}, {step}: {printed}");
            assert_eq!(&fs_err::read(path).unwrap(), bytes, "{damage}, {step}");
        }
    }
    // After the repair, a build no longer warns.
    let done = run(&mut case.build());
    let printed = String::from_utf8_lossy_owned(done.stderr);
    assert!(
        done.status.success() && !printed.contains("damaged"),
        "{printed}"
    );
    assert_eq!(sums(&case.out()), good);
}

#[test]
fn corrupt_toolchain_is_reported_before_compiling() {
    reference();
    for (damage, inflict) in DAMAGES {
        let dir = scratch_beside_store();
        let recipe = small_copy(dir.path(), "vm-1node");
        let text = fs_err::read_to_string(recipe.with_extension("lock")).unwrap();
        let pinned: toml::Table = text.parse().unwrap();
        let toolchain = &pinned["etcd"]["build"]["go"]["toolchain"]["bundles"]["linux-amd64"];
        let store = dir.path().join("store");
        store_with_bundles(&store, &recipe.with_extension("lock"));
        inflict(&object(&store, toolchain.as_str().unwrap()));
        let mut build = imgbuild();
        build
            .arg("build")
            .arg(&recipe)
            .args(["--format", "overlay", "--offline"]);
        build.arg("--out").arg(dir.path().join("out"));
        isolate(&mut build, &store, None);
        let printed = must_fail(&mut build, 5);
        assert_says(
            &printed,
            &["go-toolchain", "damaged", "disk may be failing", "offline"],
        );
        assert!(
            !printed.contains("compiling Go packages"),
            "{damage}: {printed}"
        );
        assert!(
            files_below(&store.join("results")).is_empty(),
            "{damage}: nothing was compiled"
        );
    }
}
