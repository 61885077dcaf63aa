//! The same recipe, lock and secret produce identical bytes regardless of user, location and
//! environment, and builds need no privileges. `--check` detects any difference.

use crate::support::fixtures::etcd_archive::{lock, release_recipe, release_site};
use crate::support::fixtures::inputs::{
    assert_says, cloned_store, files_below, isolate, object, remove_free_space, store_with_etcd,
    sums, what,
};
use crate::support::fixtures::other_builder::{Stranger, content, own_build};
use crate::support::servers::debian_archive::Archive;
use crate::support::{imgbuild, must, must_fail, tool};
use imgbuild_base::{Digest, Epoch, Meta, TreePath};
use imgbuild_formats::squashfs;
use std::io::Cursor;
use std::path::Path;

/// Also checks the resource limits of a first build: at most 500 MB of memory, and little more data
/// written than is kept (new store objects plus the allocated parts of the images).
#[test]
fn vm_images_are_reproducible() {
    let (_dir, own) = own_build("vm-3node");
    let stranger = Stranger::new("vm-3node", |store, _| store_with_etcd(store));
    let objects = stranger.store.join("objects");
    let had = on_disk(&objects);
    let figures = stranger.dir.path().join("home/figures");
    let time = [
        "/usr/bin/time",
        "-f",
        "%M %O",
        "-o",
        figures.to_str().unwrap(),
    ];
    must(&mut stranger.build(&time));
    assert_eq!(content(&own), content(&stranger.out));

    let figures = fs_err::read_to_string(&figures).unwrap();
    let numbers = figures
        .split_whitespace()
        .map(|number| number.parse::<u64>());
    let [peak, written] = numbers.collect::<Result<Vec<_>, _>>().unwrap()[..] else {
        panic!("{figures}")
    };
    let (peak, written) = (peak * 1024, written * 512);
    assert!(peak <= 500_000_000, "{peak} bytes of memory at once");
    let kept = on_disk(&objects) - had + on_disk(&stranger.out);
    assert!(
        written <= kept / 10 * 12,
        "{written} bytes written for {kept}"
    );
}

/// Returns the disk usage of a directory in bytes.
fn on_disk(dir: &Path) -> u64 {
    let sizes = tool(
        "du",
        &["--block-size=1", "--summarize", dir.to_str().unwrap()],
    );
    sizes.split_whitespace().next().unwrap().parse().unwrap()
}

/// Uses strace to check that, apart from the compiler sandbox, a build spawns no programs, mounts
/// nothing and enters no namespaces.
#[test]
fn build_makes_no_privileged_system_calls() {
    drop(own_build("vm-1node"));
    let stranger = Stranger::new("vm-1node", |store, _| store_with_etcd(store));
    let trace = stranger.dir.path().join("home/trace");
    let calls = "trace=execve,execveat,mount,umount2,unshare,setns,pivot_root,chroot,fsopen,\
                 fsmount,move_mount,open_tree,mknod,mknodat,clone,clone3,setuid,setresuid,\
                 ptrace,bpf,init_module,finit_module";
    let strace = ["strace", "-f", "-qq", "--seccomp-bpf", "-e", calls, "-o"];
    let wrapper: Vec<&str> = strace
        .into_iter()
        .chain([trace.to_str().unwrap()])
        .collect();
    must(&mut stranger.build(&wrapper));
    sums(&stranger.out);
    let trace = fs_err::read_to_string(&trace).unwrap();
    let special: Vec<&str> = trace
        .lines()
        .filter(|line| {
            if line.contains("clone") {
                line.contains("CLONE_NEW")
            } else {
                true
            }
        })
        .collect();
    assert_eq!(
        special.len(),
        1,
        "only imgbuild itself is started: {special:#?}"
    );
    assert!(special[0].contains("execve("), "{special:?}");
}

#[test]
fn check_detects_an_injected_difference() {
    drop(own_build("vm-1node"));
    let dir = crate::support::fixtures::inputs::scratch_beside_store();
    let recipe = release_recipe(dir.path());
    let file = recipe.with_extension("lock");
    let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
    let site = release_site(&dir.path().join("upstream"));
    let server = crate::support::servers::http::Server::start(&site);
    let there = server.url("");
    must(&mut lock(&recipe, &archive, &["--etcd-mirror", &there]));
    remove_free_space(&recipe);
    let store = dir.path().join("store");
    cloned_store(&store, |what| {
        !what.starts_with("unpack:") && what.contains(':')
    });
    let out = dir.path().join("out");
    let build = || {
        let mut command = imgbuild();
        command.arg("build").arg(&recipe).arg("--out").arg(&out);
        command.args(["--etcd-mirror", &there]);
        isolate(&mut command, &store, None);
        command
    };
    must(build().arg("--check"));
    let good = sums(&out);

    inject(&store, "etc/hosts");
    let error = must_fail(build().arg("--check"), 8);
    assert_says(
        &error,
        &["differs", "etcd-0", "00-base-amd64", ".squashfs/etc/hosts"],
    );
    // Removing the tampered result restores the original output.
    for result in files_below(&store.join("results/base-layer")) {
        fs_err::remove_file(result).unwrap();
    }
    must(&mut build());
    assert_eq!(sums(&out), good);
}

/// Replaces the store's base layer with one in which the file at `path` differs from the packages.
fn inject(store: &Path, path: &str) {
    let results = files_below(&store.join("results/base-layer"));
    assert_eq!(results.len(), 1);
    assert!(what(&results[0]).starts_with("base-layer:"));
    let text = fs_err::read_to_string(&results[0]).unwrap();
    let mut result: serde_json::Value = serde_json::from_str(&text).unwrap();
    // Drop the record's digest, which earlier versions didn't write.
    result["inputs"]
        .as_object_mut()
        .unwrap()
        .remove("record")
        .unwrap();
    let layer = &mut result["outputs"]["layer"];
    let bytes = fs_err::read(object(store, layer["digest"].as_str().unwrap())).unwrap();
    let mut tree = squashfs::read(&bytes).unwrap();
    let epoch = Epoch::from_u32(1_700_000_000);
    tree.put_file(
        TreePath::new(path).unwrap(),
        Meta::root(0o644, epoch),
        "127.0.0.1 evil\n",
    );
    let mut changed = Cursor::new(Vec::new());
    squashfs::write(&tree, &squashfs::SquashOptions::new(epoch), &mut changed).unwrap();
    let changed = changed.into_inner();
    let digest = Digest::of(&changed).to_string();
    layer["digest"] = digest.clone().into();
    layer["len"] = changed.len().into();
    let to = object(store, &digest);
    fs_err::create_dir_all(to.parent().unwrap()).unwrap();
    fs_err::write(to, changed).unwrap();
    // The result may be hard-linked to the shared store.
    fs_err::remove_file(&results[0]).unwrap();
    fs_err::write(&results[0], result.to_string()).unwrap();
}
