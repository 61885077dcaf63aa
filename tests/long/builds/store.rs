//! Inspecting builds and maintaining the store with `show`, `why`, `graph` and `store`.

use crate::support::fixtures::etcd_archive::{lock, release_recipe, release_site};
use crate::support::fixtures::inputs::{
    assert_says, cloned_store, digests, files_below, isolate, isolated_build, object, packages,
    reference, scratch_beside_store, small_copy, sums,
};
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::http::Server;
use crate::support::{imgbuild, must, must_fail, scratch};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A recipe with a private store that has everything except the base layer.
struct Case {
    _dir: tempfile::TempDir,
    recipe: PathBuf,
    out: PathBuf,
    store: PathBuf,
}

impl Case {
    fn new() -> Self {
        reference();
        let dir = scratch_beside_store();
        let store = dir.path().join("store");
        cloned_store(&store, |what| what.starts_with("base-layer:"));
        Self {
            recipe: small_copy(dir.path(), "vm-1node"),
            out: dir.path().join("out"),
            store,
            _dir: dir,
        }
    }

    /// Returns a command that uses this store and has no network access.
    fn command(&self, words: &[&str]) -> Command {
        let mut command = imgbuild();
        command.args(words);
        isolate(&mut command, &self.store, None);
        command
    }

    /// Returns a command that takes the recipe and its output directory.
    fn about(&self, verb: &str, words: &[&str]) -> Command {
        let mut command = self.command(&[verb]);
        command.arg(&self.recipe).args(words);
        command.arg("--out").arg(&self.out);
        command
    }

    fn build(&self) -> Command {
        isolated_build(&self.recipe, &self.out, &self.store, None)
    }

    /// Returns the number of pending steps of a kind, as printed in the table of `show`.
    fn pending_steps(&self, kind: &str) -> String {
        let shown = must(&mut self.about("show", &[]));
        let (recipe, rows) = shown.split_once("# what a build does").unwrap();
        let recipe: toml::Table = recipe.parse().unwrap();
        assert_eq!(recipe["cluster"]["name"].as_str(), Some("vm-1node"));
        rows.lines()
            .find_map(|line| {
                let line = line.strip_prefix("# ")?.strip_prefix(kind)?;
                line.strip_suffix(" steps to run").map(str::trim)
            })
            .unwrap_or_else(|| panic!("no {kind} in {rows}"))
            .to_owned()
    }

    /// Returns the digest of the base layer.
    fn base_layer(&self) -> String {
        let results = files_below(&self.store.join("results/base-layer"));
        assert_eq!(results.len(), 1, "{results:?}");
        let text = fs_err::read_to_string(&results[0]).unwrap();
        let result: serde_json::Value = serde_json::from_str(&text).unwrap();
        result["outputs"]["layer"]["digest"]
            .as_str()
            .unwrap()
            .to_owned()
    }
}

#[test]
fn explains_a_build_before_and_after_it_runs() {
    let case = Case::new();
    assert_eq!(case.pending_steps("base-layer"), "1 of 1");
    assert_eq!(case.pending_steps("etcd-layer"), "0 of 1");
    let why = must(&mut case.about("why", &["base-layer:amd64"]));
    assert_says(&why, &["not built yet", "compose:amd64 = "]);

    // Every edge connects two steps of the graph.
    let graph = must(&mut case.about("graph", &[]));
    let mut steps = BTreeSet::new();
    let mut arrows = Vec::new();
    for line in graph.lines().filter(|line| line.starts_with("  \"")) {
        let names: Vec<&str> = line.split('"').skip(1).step_by(2).collect();
        match names[..] {
            [from, to] => arrows.push((from, to)),
            [name] => assert!(steps.insert(name), "{name} is there twice"),
            _ => panic!("{line}"),
        }
    }
    assert!(graph.starts_with("digraph \"vm-1node\" {\n") && graph.ends_with("}\n"));
    assert!(arrows.len() >= steps.len() - 1, "{graph}");
    for (from, to) in &arrows {
        assert!(steps.contains(from) && steps.contains(to), "{from} -> {to}");
    }
    assert!(arrows.contains(&("base-layer:amd64", "disk:etcd-0")));
    let lock = fs_err::read_to_string(case.recipe.with_extension("lock")).unwrap();
    let lock: toml::Table = lock.parse().unwrap();
    let go = &lock["etcd"]["build"]["go"];
    let version = go["toolchain"]["version"].as_str().unwrap();
    let toolchain = format!("go-toolchain:{version}");
    let modules = "go-modules:3.6.18";
    for arrow in [
        (toolchain.as_str(), modules),
        (toolchain.as_str(), "etcd:build-amd64"),
        (modules, "etcd:build-amd64"),
    ] {
        assert!(arrows.contains(&arrow), "{arrow:?}: {graph}");
    }
    let why = must(&mut case.about("why", &[modules]));
    let sha256 = format!("sha256 = {}", go["modules"].as_str().unwrap());
    assert_says(&why, &["is in the store", &sha256]);
    let why = must(&mut case.about("why", &[&toolchain]));
    let bundle = go["toolchain"]["bundles"]["linux-amd64"].as_str().unwrap();
    assert_says(&why, &["is in the store", bundle]);
    assert!(
        graph.contains("\"etcd:build-amd64\" [style=filled];"),
        "{graph}"
    );
    assert!(
        graph.contains("\"base-layer:amd64\" [style=solid];"),
        "{graph}"
    );
    assert!(
        graph.contains("\"node-layer:etcd-0\" [style=dashed];"),
        "{graph}"
    );

    must(&mut case.build());
    assert_eq!(case.pending_steps("base-layer"), "0 of 1");
    let why = must(&mut case.about("why", &["base-layer:amd64"]));
    assert_says(&why, &["is in the store"]);

    let error = must_fail(&mut case.about("why", &["nonesuch"]), 2);
    assert_says(&error, &["no step", "imgbuild graph"]);
}

#[test]
fn verify_repairs_and_gc_shrinks_the_store() {
    let case = Case::new();
    must(&mut case.build());
    let good = sums(&case.out);
    assert_eq!(good, reference());

    // The reported size matches the files on disk.
    let printed = must(&mut case.command(&["store", "du", "--json"]));
    let du: serde_json::Value = serde_json::from_str(printed.trim()).unwrap();
    let rows = du["data"].as_array().unwrap();
    let all = rows.iter().find(|row| row["kind"] == "all").unwrap();
    let objects = files_below(&case.store.join("objects"));
    let bytes: u64 = objects
        .iter()
        .map(|it| fs_err::metadata(it).unwrap().len())
        .sum();
    assert_eq!(all["count"].as_u64().unwrap(), objects.len() as u64);
    assert_eq!(all["bytes"].as_u64().unwrap(), bytes);

    // A flipped bit in the base layer is detected. The layer is removed, and the next build
    // recreates it.
    let layer = case.base_layer();
    spoil(&object(&case.store, &layer));
    let error = must_fail(&mut case.command(&["store", "verify"]), 6);
    assert_says(&error, &["1 of ", &layer, "the next build recreates"]);
    assert!(!object(&case.store, &layer).exists());
    must(&mut case.command(&["store", "verify"]));
    fs_err::remove_dir_all(&case.out).unwrap();
    must(&mut case.build());
    assert_eq!(sums(&case.out), good);
    assert_eq!(case.base_layer(), layer);

    // Objects used by a recipe's last build are kept regardless of age, until the recipe is
    // forgotten.
    let gc = |words: &[&str]| {
        let days = ["store", "gc", "--older-than", "0"];
        must(&mut case.command(&[&days[..], words].concat()))
    };
    let before = files_below(&case.store);
    let output = gc(&["--forget", "vm-1node", "--dry-run"]);
    assert_says(&output, &["would remove", "0 B remain"]);
    assert_eq!(files_below(&case.store), before);
    gc(&[]);
    assert!(object(&case.store, &layer).exists());
    fs_err::remove_dir_all(&case.out).unwrap();
    must(case.build().arg("--offline"));
    assert_eq!(sums(&case.out), good);
    gc(&["--forget", "vm-1node"]);
    assert_eq!(
        files_below(&case.store.join("objects")),
        Vec::<PathBuf>::new()
    );
    let error = must_fail(
        &mut case.command(&["store", "gc", "--forget", "vm-1node"]),
        7,
    );
    assert_says(&error, &["vm-1node", "has no results", "no roots"]);
}

/// Removes everything that is not reachable from a root.
fn collect(case: &Case) {
    must(&mut case.command(&["store", "gc", "--older-than", "0"]));
}

#[test]
fn gc_keeps_the_inputs_of_the_last_build() {
    let case = Case::new();
    must(&mut case.build());
    let lock = fs_err::read_to_string(case.recipe.with_extension("lock")).unwrap();
    // The shared store may have the toolchain for other hosts, which this build doesn't use.
    let foreign = match std::env::consts::ARCH {
        "aarch64" => "linux-amd64",
        _ => "linux-arm64",
    };
    let lines = lock.lines().filter(|line| !line.starts_with(foreign));
    let pinned: Vec<PathBuf> = digests(&lines.collect::<Vec<_>>().join("\n"))
        .iter()
        .map(|digest| object(&case.store, digest))
        .filter(|path| path.exists())
        .collect();
    // Expect every package, the host's toolchain and the Go modules.
    assert!(pinned.len() > packages(&case.recipe.with_extension("lock")).len() + 1);
    collect(&case);
    for path in pinned {
        assert!(path.exists(), "{} was collected", path.display());
    }
}

#[test]
fn rebuild_works_offline_after_gc() {
    reference();
    let dir = scratch_beside_store();
    let recipe = release_recipe(dir.path());
    let file = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    let server = Server::start(&release_site(&dir.path().join("upstream")));
    let there = server.url("");
    must(&mut lock(&recipe, &archive, &["--etcd-mirror", &there]));
    let store = dir.path().join("store");
    cloned_store(&store, |_| false);
    let build = |options: &[&str]| {
        let mut command = imgbuild();
        command.arg("build").arg(&recipe).args(options);
        command.arg("--out").arg(dir.path().join("out"));
        isolate(&mut command, &store, None);
        command
    };
    must(&mut build(&["--etcd-mirror", &there]));
    drop(server);
    let mut gc = imgbuild();
    gc.args(["store", "gc", "--older-than", "0"]);
    isolate(&mut gc, &store, None);
    must(&mut gc);
    must(&mut build(&["--check", "--offline"]));
}

#[test]
fn roots_survive_partial_builds_and_name_collisions() {
    let case = Case::new();
    must(&mut case.build());
    // A partial build doesn't unpin the rest.
    must(case.build().args(["--format", "overlay"]));
    collect(&case);
    assert_eq!(case.pending_steps("base-layer"), "0 of 1");

    // A recipe with the same name in a different directory has a separate root. Names may contain
    // spaces.
    let there = case.store.with_file_name("another directory");
    let other = small_copy(&there, "vm-1node");
    let text = fs_err::read_to_string(&other).unwrap();
    let text = format!("{text}\n[kernel]\nargs = [\"quiet\"]\n");
    fs_err::write(&other, text).unwrap();
    let out = there.join("out");
    must(&mut isolated_build(&other, &out, &case.store, None));
    let spaced = there.join("my cluster.toml");
    for extension in ["toml", "lock", "secret"] {
        let from = other.with_extension(extension);
        fs_err::copy(from, spaced.with_extension(extension)).unwrap();
    }
    must(&mut isolated_build(&spaced, &out, &case.store, None));
    collect(&case);
    assert_eq!(case.pending_steps("boot"), "0 of 1");

    let gc = |name: &str| case.command(&["store", "gc", "--older-than", "0", "--forget", name]);
    let error = must_fail(&mut gc("vm-1node"), 7);
    let path = |recipe: &Path| fs_err::canonicalize(recipe).unwrap().display().to_string();
    assert_says(&error, &["2 recipes", &path(&case.recipe), &path(&other)]);
    must(&mut gc(&path(&other)));
    must(&mut gc("my cluster"));
    assert_eq!(case.pending_steps("boot"), "0 of 1");
    must(&mut gc("vm-1node"));
    assert_eq!(case.pending_steps("boot"), "1 of 1");
}

/// Flips a bit in a store object. The file is replaced because it is hard-linked to the shared
/// store.
fn spoil(object: &Path) {
    let mut bytes = fs_err::read(object).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs_err::remove_file(object).unwrap();
    fs_err::write(object, bytes).unwrap();
}

/// A mistyped path must not pass as a healthy, empty store.
#[test]
fn maintenance_commands_do_not_create_a_missing_store() {
    let dir = scratch();
    let store = dir.path().join("none");
    for command in ["verify", "du", "gc"] {
        let mut look = imgbuild();
        look.args(["store", command, "--store"]).arg(&store);
        let output = must_fail(&mut look, 7);
        assert!(output.contains("there is no store"), "{output}");
    }
    assert!(!store.exists());
}
