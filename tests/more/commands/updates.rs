//! Nodes that update themselves from a release, one after the other, by what their images have for it.

use crate::agent::{released_agents_are_understood, takes_only_what_is_right};
use crate::layers::stages_a_release_that_removes_or_reorders_layers;
use crate::page::names_the_members_that_do_not_answer;
use crate::released::kept;
use crate::support::fixtures::inputs::{files_below, own_recipe, scratch_beside_store};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::nodes::systems::{Node, Site};
use crate::support::program::json_output::message;
use crate::support::servers::cache_storage::RCLONE;
use crate::support::tools::conda;
use crate::support::{build, etcd_binaries, imgbuild, must, on_boot_partition, repository};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const ROUTER: &str = "10.40.0.1";

/// Releases of one recipe, and which of them is served.
struct Publisher {
    dir: PathBuf,
    recipe: PathBuf,
    key: PathBuf,
}

impl Publisher {
    fn new(dir: &Path) -> Self {
        let recipe = own_recipe(dir, "updates");
        let key = trust_new_key(&recipe);
        Self {
            dir: dir.to_owned(),
            recipe,
            key,
        }
    }

    /// Makes a release whose kernel is told a word more.
    fn release(&self, word: &str, time: Option<u64>) -> PathBuf {
        let out = self.dir.join(word);
        let text = fs_err::read_to_string(&self.recipe).unwrap();
        // In its own directory: two recipes of one cluster side by side are warned of.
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
            .args(["--packing", "raw", "--sign-key"])
            .arg(&self.key);
        if let Some(time) = time {
            release.env("SOURCE_DATE_EPOCH", time.to_string());
        }
        must(&mut release);
        out
    }

    fn serve(&self, release: &Path) {
        let link = self.dir.join("served");
        let new = self.dir.join("new");
        std::os::unix::fs::symlink(release, &new).unwrap();
        fs_err::rename(new, link).unwrap();
    }

    fn server(&self, site: &Site) -> Server {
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

struct Server(Child);

impl Server {
    fn start(site: &Site, program: &str, words: &[&str]) -> Self {
        // It is a child of the one that is killed.
        let mut server = site.command("setpriv");
        server.args(["--pdeathsig", "KILL", program]).args(words);
        server.stdout(Stdio::null()).stderr(Stdio::null());
        Self(server.spawn().unwrap())
    }

    /// Waits until one answers on the router's port.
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

/// Every node does what its timer has it do, all at once, until none restarts any more. Returns their last
/// words, and how often a node restarted. A node that is off stays so for what `off` does.
fn night(nodes: &mut [Node<'_>], off: impl Fn() + Sync) -> (Vec<String>, usize) {
    std::thread::scope(|scope| {
        let each: Vec<_> = nodes
            .iter_mut()
            .map(|node| {
                let off = &off;
                scope.spawn(move || {
                    for restarts in 0.. {
                        let said = node.update(&["look", "3"]);
                        if !node.restarts() {
                            return (said, restarts);
                        }
                        node.restart(off);
                    }
                    unreachable!()
                })
            })
            .collect();
        let ends = each.into_iter().map(|one| one.join().unwrap());
        let (said, restarts): (Vec<String>, Vec<usize>) = ends.unzip();
        (said, restarts.iter().sum())
    })
}

#[track_caller]
fn all_say(said: &[String], what: &str) {
    assert!(said.iter().all(|said| said.contains(what)), "{said:#?}");
}

/// A node's snapshots go to object storage that checks signatures, and the oldest go.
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

    // One request takes 5 GiB at most. The same script, told that it is 0, sends parts of 1 MiB.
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
fn five_nodes_update_themselves_one_after_the_other() {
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
        // Older images have no modules layer, so these nodes get one more layer than they had.
        if number >= 2 {
            on_boot_partition("mdel", &image, &["::layers/05-*"]);
        }
        Node::new(&site, &name, &format!("10.40.0.1{number}"), &image)
    });
    let mut released = kept("node/update");
    released.sort();
    for (node, script) in nodes.iter_mut().rev().zip(released.into_iter().rev()) {
        node.older = Some(script);
    }
    nodes.iter_mut().for_each(Node::start);
    nodes.iter().for_each(Node::wait);
    takes_only_what_is_right(&nodes[0]);
    released_agents_are_understood(&nodes[0]);
    stages_a_release_that_removes_or_reorders_layers(&nodes[0]);
    names_the_members_that_do_not_answer(&mut nodes);
    let updates = |words: &[&str]| {
        let mut updates = imgbuild();
        updates.arg("updates").arg(&publisher.recipe).args(words);
        let said = must(&mut site.inside(updates.args(["--json", "--out"]).arg(&images)));
        message(&said)["data"].clone()
    };

    // Nobody is there, or says nothing; what it says does not match the signed checksums, or is old.
    publisher.serve(&good);
    let look = |why: &str| {
        let said = nodes[0].update(&["look", "1"]);
        assert!(said.contains(why), "{why:?}: {said}");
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
    // What nodes have already they do not fetch: the new command line is what they lack.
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

    // A good one: all take it, never two at once, unless they are told to wait.
    publisher.serve(&good);
    updates(&["hold", "--why", "holidays"]);
    look("updates are paused: holidays");
    updates(&["release"]);
    let (said, restarts) = night(&mut nodes, || {});
    all_say(&said, "up to date");
    assert_eq!((restarts, site.most_away()), (5, 1));
    assert!(nodes.iter().all(|node| node.words.contains("good")));
    for node in &nodes {
        must_run(node, &["sh", "-c", "ls /usr/lib/modules/*/modules.dep"]);
    }

    // A bad one: a single node tries it and goes back.
    publisher.serve(&broken);
    let (said, restarts) = night(&mut nodes, || {});
    all_say(&said, "rolled back release");
    assert_eq!(restarts, 1);
    assert!(nodes.iter().all(|node| node.words.contains("good")));
    let now = updates(&[]);
    assert_eq!(now["bad"].as_object().unwrap().len(), 1, "{now}");
    // Somebody may have had the turn when that became known.
    assert_eq!(now["turn"], Value::Null, "{now}");

    // A node that is off for longer than its turn lasts: the others wait for it all the same.
    publisher.serve(&better);
    let first = AtomicBool::new(true);
    let (said, restarts) = night(&mut nodes, || {
        if first.swap(false, Ordering::SeqCst) {
            std::thread::sleep(Duration::from_secs(15));
        }
    });
    all_say(&said, "up to date");
    assert_eq!((restarts, site.most_away()), (5, 1));
    assert!(nodes.iter().all(|node| node.words.contains("better")));
    // Without the lock's time, as in a node layer of 2e30602, the installed release is the limit.
    must_run(&nodes[0], &["rm", "/usr/local/lib/imgbuild/lock-time"]);
    publisher.serve(&older);
    let said = nodes[0].update(&["look", "1"]);
    assert!(said.contains("older than the running system"), "{said}");
    copies_its_snapshots(&site, &nodes[0]);
    let now = updates(&[]);
    assert_eq!(now["turn"], Value::Null, "{now}");
    assert_eq!(now["nodes"].as_array().unwrap().len(), 5, "{now}");
}

/// Between two questions a cluster may lose its quorum: that is a reason to wait like any other.
#[test]
fn a_node_waits_for_a_cluster_that_grants_no_turn() {
    let script = repository().join("overlays/updates/update");
    let script = fs_err::read_to_string(script).unwrap();
    let (_, function) = script.split_once("\nacquire_lock() {\n").unwrap();
    let (function, _) = function.split_once("\n}\n").unwrap();
    let ask = format!(
        "TRIAL=1 RESTARTS=1 KEYS=k NODE=n\netcdctl() {{ return 1; }}\n\
         acquire_lock() {{\n{function}\n}}\nacquire_lock || echo \"waits: $why\""
    );
    let said = must(Command::new("dash").args(["-uc", &ask]));
    assert_eq!(said, "waits: the cluster does not respond\n");
}
