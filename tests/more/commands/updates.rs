//! Nodes update themselves from a release, one at a time, using the scripts in their images.

use crate::agent::{assert_rejects_invalid_requests, assert_released_agents_work};
use crate::downloads::Workshop;
use crate::layers::stages_a_release_that_removes_or_reorders_layers;
use crate::page::assert_page_lists_missing_members;
use crate::support::fixtures::inputs::{files_below, own_recipe, scratch_beside_store};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::fixtures::released_files::kept;
use crate::support::nodes::systems::{Node, Site};
use crate::support::program::json_output::message;
use crate::support::servers::cache_storage::RCLONE;
use crate::support::tools::conda;
use crate::support::{build, etcd_binaries, imgbuild, must, on_boot_partition, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

pub(crate) const ROUTER: &str = "10.40.0.1";

/// Returns each distinct update script that was released and has changed since, in a stable order.
fn released_update_scripts() -> Vec<PathBuf> {
    let mut scripts = kept("node/update");
    scripts.sort_by(|a, b| b.cmp(a));
    let current = fs_err::read(repository().join("overlays/updates/update")).unwrap();
    let mut seen = BTreeSet::from([current]);
    scripts.retain(|script| seen.insert(fs_err::read(script).unwrap()));
    scripts
}

/// Builds releases of one recipe and controls which one is served.
pub(crate) struct Publisher {
    dir: PathBuf,
    pub(crate) recipe: PathBuf,
    key: PathBuf,
}

impl Publisher {
    pub(crate) fn new(dir: &Path) -> Self {
        let recipe = own_recipe(dir, "updates");
        let key = trust_new_key(&recipe);
        Self {
            dir: dir.to_owned(),
            recipe,
            key,
        }
    }

    /// Creates a release with `word` as an extra kernel argument.
    pub(crate) fn release(&self, word: &str, time: Option<u64>) -> PathBuf {
        let out = self.dir.join(word);
        let text = fs_err::read_to_string(&self.recipe).unwrap();
        // Use a separate directory to avoid the warning about two recipes for one cluster.
        let recipe = self.dir.join(format!("recipe-{word}/updates.toml"));
        let own = recipe.parent().unwrap();
        fs_err::create_dir(own).unwrap();
        std::os::unix::fs::symlink(self.dir.join("files"), own.join("files")).unwrap();
        fs_err::write(&recipe, format!("{text}\n[kernel]\nargs = [\"{word}\"]\n")).unwrap();
        fs_err::copy(
            self.recipe.with_extension("lock"),
            recipe.with_extension("lock"),
        )
        .unwrap();
        let mut release = imgbuild();
        release.arg("release").arg(recipe).arg("--out").arg(&out);
        release
            .args(["--compression", "raw", "--sign-key"])
            .arg(&self.key);
        if let Some(time) = time {
            release.env("SOURCE_DATE_EPOCH", time.to_string());
        }
        must(&mut release);
        out
    }

    pub(crate) fn serve(&self, release: &Path) {
        let link = self.dir.join("served");
        let new = self.dir.join("new");
        std::os::unix::fs::symlink(release, &new).unwrap();
        fs_err::rename(new, link).unwrap();
    }

    pub(crate) fn server(&self, site: &Site) -> Server {
        let served = self.dir.join("served").display().to_string();
        let words = [
            "-m",
            "http.server",
            "8000",
            "--bind",
            ROUTER,
            "--directory",
            &served,
        ];
        let server = Server::start(site, "python3", &words);
        Server::wait(site, 8000);
        server
    }
}

pub(crate) struct Server(Child);

impl Server {
    fn start(site: &Site, program: &str, words: &[&str]) -> Self {
        // The server is a child of the process that gets killed, so have it die with its parent.
        let mut server = site.command("setpriv");
        server.args(["--pdeathsig", "KILL", program]).args(words);
        server.stdout(Stdio::null()).stderr(Stdio::null());
        Self(server.spawn().unwrap())
    }

    /// Waits until a server responds on the router's `port`.
    fn wait(site: &Site, port: u16) {
        let mut curl = site.command("curl");
        curl.args(["--silent", "--output", "/dev/null", "--retry", "20"]);
        curl.args(["--retry-connrefused", "--retry-delay", "1"]);
        must(curl.arg(format!("http://{ROUTER}:{port}/")));
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs the update timer's job on all nodes concurrently until none of them reboots any more.
/// Returns each node's last output and the total number of reboots. `off` is called while a node is
/// down.
fn run_update_round(nodes: &mut [Node<'_>], off: impl Fn() + Sync) -> (Vec<String>, usize) {
    std::thread::scope(|scope| {
        let each: Vec<_> = nodes
            .iter_mut()
            .map(|node| {
                let off = &off;
                scope.spawn(move || {
                    for restarts in 0.. {
                        let printed = node.update(&["look", "3"]);
                        if !node.restarts() {
                            return (printed, restarts);
                        }
                        node.restart(off);
                    }
                    unreachable!()
                })
            })
            .collect();
        let ends = each.into_iter().map(|one| one.join().unwrap());
        let (printed, restarts): (Vec<String>, Vec<usize>) = ends.unzip();
        (printed, restarts.iter().sum())
    })
}

#[track_caller]
fn assert_all_contain(printed: &[String], what: &str) {
    assert!(
        printed.iter().all(|printed| printed.contains(what)),
        "{printed:#?}"
    );
}

/// Asserts that a node uploads its snapshots to object storage that verifies signatures, and prunes
/// the oldest.
fn copies_its_snapshots(site: &Site, node: &Node<'_>) {
    let storage = site.path().join("storage");
    fs_err::create_dir_all(storage.join("backups")).unwrap();
    let rclone = conda::program(RCLONE, "rclone");
    let listen = format!("{ROUTER}:9000");
    let words = [
        "serve",
        "s3",
        "--config",
        "/dev/null",
        "--auth-key",
        "access,secret",
    ];
    let words = [&words[..], &["--addr", &listen, storage.to_str().unwrap()]].concat();
    let _rclone = Server::start(site, rclone.to_str().unwrap(), &words);
    Server::wait(site, 9000);
    let save = format!("exec {}", node.program_of("etcd-snapshot.service"));
    let copies = || -> Vec<PathBuf> {
        let output = node.run(&["sh", "-c", &save]);
        let wrong = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{wrong}");
        files_below(&storage.join("backups/etcd-0"))
    };
    let [first] = &copies()[..] else {
        panic!("one copy is kept")
    };
    std::thread::sleep(Duration::from_secs(1));
    let [second] = &copies()[..] else {
        panic!("one copy is kept")
    };
    assert_ne!(first, second);
    let judge = |copy: &Path| {
        let mut judge = Command::new(etcd_binaries().join("etcdutl"));
        must(judge.args(["snapshot", "status"]).arg(copy));
    };
    judge(second);

    // A single request is limited to 5 GiB. Patch the script's limit to 0 so that it uploads in 1
    // MiB parts.
    let put =
        "for key in 1 2 3; do head -c 1000000 /dev/zero | tr '\\0' $key | etcdctl put $key; done";
    must_run(node, &["sh", "-c", put]);
    let script = fs_err::read_to_string(repository().join("overlays/etcd/snapshot")).unwrap();
    let smaller = script
        .replacen("\nmax_single_mib=4096\n", "\nmax_single_mib=0\n", 1)
        .replacen("\npart_mib=64\n", "\npart_mib=1\n", 1);
    let save = node.program_of("etcd-snapshot.service");
    std::thread::sleep(Duration::from_secs(1));
    let words: Vec<&str> = save.split(' ').collect();
    must_run(node, &[&["sh", "-c", &smaller][..], &words].concat());
    let [third] = &files_below(&storage.join("backups/etcd-0"))[..] else {
        panic!("one copy is kept")
    };
    assert_ne!(second, third);
    assert!(fs_err::metadata(third).unwrap().len() > 3_000_000);
    judge(third);
}

#[track_caller]
fn must_run(node: &Node<'_>, words: &[&str]) {
    let output = node.run(words);
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn five_nodes_update_themselves_one_at_a_time() {
    let dir = scratch_beside_store();
    let publisher = Publisher::new(dir.path());
    let images = build(
        publisher.recipe.to_str().unwrap(),
        &dir.path().join("images"),
    );
    let [good, broken, better] =
        ["good", "broken", "better"].map(|word| publisher.release(word, None));
    let epoch = fs_err::read_to_string(good.join("nodes/etcd-0")).unwrap();
    let epoch = epoch.lines().find_map(|line| line.strip_prefix("time "));
    // Older than the lock, but newer than its packages.
    let older = publisher.release("older", Some(epoch.unwrap().parse::<u64>().unwrap() - 1));

    let site = Site::new(dir, ROUTER);
    let mut nodes = [0, 1, 2, 3, 4].map(|number| {
        let name = format!("etcd-{number}");
        let image = images.join(format!("{name}.img"));
        // Older images have no modules layer, so the update adds a layer to these nodes.
        if number >= 2 {
            on_boot_partition("mdel", &image, &["::layers/05-*"]);
        }
        Node::new(&site, &name, &format!("10.40.0.1{number}"), &image)
    });
    // The first node keeps the current script. The others share the released ones: a second one takes
    // over at a node's first restart.
    let mut released = released_update_scripts().into_iter();
    let mut give_scripts = |nodes: &mut [Node<'_>]| {
        for (node, script) in nodes[1..].iter_mut().rev().zip(&mut released) {
            node.older = Some(script);
        }
    };
    give_scripts(&mut nodes);
    nodes.iter_mut().for_each(Node::start);
    nodes.iter().for_each(Node::wait);
    give_scripts(&mut nodes);
    assert_eq!(released.next(), None, "add a node");
    assert_rejects_invalid_requests(&nodes[0]);
    assert_released_agents_work(&nodes[0]);
    stages_a_release_that_removes_or_reorders_layers(&nodes[0]);
    assert_page_lists_missing_members(&mut nodes);
    let updates = |words: &[&str]| {
        let mut updates = imgbuild();
        updates.arg("updates").arg(&publisher.recipe).args(words);
        let printed = must(&mut site.inside(updates.args(["--json", "--out"]).arg(&images)));
        message(&printed)["data"].clone()
    };

    // The server is down or silent, or its files don't match the signed checksums or are outdated.
    publisher.serve(&good);
    let look = |why: &str| {
        let printed = nodes[0].update(&["look", "1"]);
        assert!(printed.contains(why), "{why:?}: {printed}");
        assert!(!nodes[0].restarts());
    };
    look("cannot download SHA256SUMS");
    let listen = format!("TCP-LISTEN:8000,bind={ROUTER},reuseaddr");
    let silent = Server::start(&site, "socat", &[&listen, "EXEC:sleep 60"]);
    look("cannot download SHA256SUMS");
    drop(silent);
    let _server = publisher.server(&site);
    let sums = fs_err::read(good.join("SHA256SUMS")).unwrap();
    fs_err::write(good.join("SHA256SUMS"), [&sums[..], b"\n"].concat()).unwrap();
    look("not signed by the key");
    fs_err::write(good.join("SHA256SUMS"), sums).unwrap();
    let list = fs_err::read_to_string(good.join("nodes/etcd-0")).unwrap();
    assert!(list.contains("\ndebian 13\n"), "{list}");
    // Nodes don't fetch files they already have, so corrupt the new command line, which they lack.
    let changed = list
        .lines()
        .find_map(|line| line.strip_prefix("command-line "))
        .unwrap();
    let changed = good.join(changed.rsplit(' ').next().unwrap());
    let bytes = fs_err::read(&changed).unwrap();
    let mut other = bytes.clone();
    other[10] ^= 1;
    fs_err::write(&changed, other).unwrap();
    look("does not match the signed checksums");
    fs_err::write(&changed, bytes).unwrap();
    publisher.serve(&older);
    look("older than the running system");

    // Unless updates are paused, all nodes install a good release, one at a time.
    publisher.serve(&good);
    updates(&["pause", "--why", "holidays"]);
    look("updates are paused: holidays");
    updates(&["resume"]);
    let (printed, restarts) = run_update_round(&mut nodes, || {});
    assert_all_contain(&printed, "up to date");
    assert_eq!((restarts, site.peak_nodes_down()), (5, 1));
    assert!(nodes.iter().all(|node| node.words.contains("good")));
    for node in &nodes {
        must_run(node, &["sh", "-c", "ls /usr/lib/modules/*/modules.dep"]);
    }

    // Only one node tries a bad release, and it rolls back.
    publisher.serve(&broken);
    let (printed, restarts) = run_update_round(&mut nodes, || {});
    assert_all_contain(&printed, "rolled back release");
    assert_eq!(restarts, 1);
    assert!(nodes.iter().all(|node| node.words.contains("good")));
    let now = updates(&[]);
    assert_eq!(now["bad"].as_object().unwrap().len(), 1, "{now}");
    // The lock must be free, even if a node held it when the release was marked bad.
    assert_eq!(now["turn"], Value::Null, "{now}");

    // The others keep waiting for a node that stays off after its lock has expired.
    publisher.serve(&better);
    let first = AtomicBool::new(true);
    let (printed, restarts) = run_update_round(&mut nodes, || {
        if first.swap(false, Ordering::SeqCst) {
            std::thread::sleep(Duration::from_secs(15));
        }
    });
    assert_all_contain(&printed, "up to date");
    assert_eq!((restarts, site.peak_nodes_down()), (5, 1));
    assert!(nodes.iter().all(|node| node.words.contains("better")));
    // If the lock time is missing, as in node layers built by 2e30602, the installed release sets
    // the lower bound.
    must_run(&nodes[0], &["rm", "/usr/local/lib/imgbuild/lock-time"]);
    publisher.serve(&older);
    let printed = nodes[0].update(&["look", "1"]);
    assert!(
        printed.contains("older than the running system"),
        "{printed}"
    );
    copies_its_snapshots(&site, &nodes[0]);
    let now = updates(&[]);
    assert_eq!(now["turn"], Value::Null, "{now}");
    assert_eq!(now["nodes"].as_array().unwrap().len(), 5, "{now}");
}

#[test]
fn new_version_of_a_download_or_program_transfers_only_its_layer() {
    let dir = scratch_beside_store();
    let shop = Workshop::new(dir.path());
    let publish = |[download, program, file]: [u32; 3]| {
        shop.sh(&format!(
            r#"mkdir -p app && printf 'module example.org/app\ngo 1.26\n' >app/go.mod
            printf 'package main\nfunc main() {{ println({program}) }}\n' >app/main.go
            printf '#!/bin/sh\necho {download}\n' >site/tool-{download}"#
        ));
        shop.write(&format!(
            r#"
            [[download]]
            url = "SITE/tool-{download}"
            path = "/usr/local/bin/tool"
            [[program]]
            go = "./app"
            [[file]]
            path = "/etc/edition"
            content = "{file}"
            public = true
            "#
        ));
        must(&mut shop.lock());
        shop.release(&format!("release-{download}{program}{file}"))
    };
    shop.write("");
    must(&mut shop.lock());
    let image = shop.build().join("etcd-0.img");
    // The versions in each release, and the number of its new layers.
    let steps = [
        ([1, 1, 1], 3),
        ([2, 1, 1], 1),
        ([2, 2, 1], 1),
        ([2, 2, 2], 1),
    ];
    let releases = steps.map(|(versions, _)| publish(versions));

    let publisher = Publisher {
        dir: dir.path().to_owned(),
        recipe: shop.recipe.clone(),
        key: PathBuf::new(),
    };
    let site = Site::new(dir, ROUTER);
    let mut nodes = [Node::new(&site, "etcd-0", "10.40.0.10", &image)];
    nodes[0].start();
    nodes[0].wait();
    let _server = publisher.server(&site);
    for (release, ([download, program, file], layers)) in releases.iter().zip(steps) {
        let before = nodes[0].stored();
        publisher.serve(release);
        let (printed, restarts) = run_update_round(&mut nodes, || {});
        assert_eq!(restarts, 1, "{printed:?}");
        let stored = nodes[0].stored();
        let is_payload = |file: &&PathBuf| file.parent().unwrap().ends_with("store");
        let new: Vec<_> = stored.difference(&before).filter(is_payload).collect();
        assert_eq!(new.len(), layers, "{new:?}");
        let script = "cd /usr/local/bin; ./tool; ./app 2>&1; cat /etc/edition";
        let output = nodes[0].run(&["sh", "-c", script]).stdout;
        assert_eq!(
            String::from_utf8_lossy(&output),
            format!("{download}\n{program}\n{file}")
        );
    }
}
