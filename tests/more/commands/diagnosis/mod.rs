//! Faults of clusters whose members all respond, with real members on loopback.

mod etcd_messages;
mod unchecked;

use crate::support::fixtures::inputs::{assert_says, files_below, small_copy};
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::loopback::{Cluster, damage_database};
use crate::support::{imgbuild, must, must_fail, run, scratch};
use std::path::{Path, PathBuf};
use std::process::Command;

#[track_caller]
fn put_key(cluster: &Cluster, key: &str, value: &str) {
    eventually("a write", || output(&mut cluster.ctl(&["put", key, value])));
}

/// Waits until `status` fails with this advice.
#[track_caller]
fn await_advice(cluster: &Cluster, count: usize, words: &[&str]) {
    let has_words = |advice: String| words.iter().all(|word| advice.contains(word));
    let (status, is_healthy) = cluster.wait(count, |status| has_words(status["to_do"].to_string()));
    assert!(!is_healthy, "{status:#}");
}

/// Returns the content of a new snapshot.
#[track_caller]
fn save_snapshot(cluster: &Cluster, count: usize) -> String {
    let dir = scratch();
    let file = dir.path().join("saved.db");
    must(&mut cluster.imgbuild(&["snapshot", file.to_str().unwrap()], count));
    String::from_utf8_lossy(&fs_err::read(file).unwrap()).into_owned()
}

fn list_snapshots(dir: &Path) -> Vec<PathBuf> {
    let mut files = files_below(dir);
    files.retain(|file| file.extension().is_some_and(|it| it == "db"));
    files.sort();
    files
}

#[test]
fn damaged_member_is_named_and_gives_no_snapshot() {
    let mut cluster = Cluster::start();
    put_key(&cluster, "account", "balance=1000");
    put_key(&cluster, "other", "1");
    // Like a cluster that has been idle for a night. This also writes the databases to disk.
    cluster.wait(3, |status| status["well"] == true);
    must(&mut cluster.ctl(&["compact", "--physical", "3"]));
    cluster.members[0].kill();
    damage_database(
        &cluster.dir.path().join("etcd-0"),
        "balance=1000",
        "balance=9000",
    );
    cluster.boot(0, "new", 3);

    await_advice(
        &cluster,
        3,
        &["the data of etcd-0 differs", "replace etcd-0 --yes"],
    );
    assert!(!save_snapshot(&cluster, 3).contains("balance=9000"));
    let saved = scratch();
    let refusal = cluster.run_snapshot_script(0, saved.path()).unwrap_err();
    assert_says(&refusal, &["data differs"]);
    assert!(list_snapshots(saved.path()).is_empty());
    cluster.run_snapshot_script(1, saved.path()).unwrap();
    let before_doubt = list_snapshots(saved.path());

    cluster.members[2].kill();
    let undecided = "(etcd-0, etcd-1); cannot tell which is right";
    await_advice(&cluster, 3, &[undecided]);
    let file = cluster.dir.path().join("either.db");
    let error = must_fail(
        &mut cluster.imgbuild(&["snapshot", file.to_str().unwrap()], 3),
        9,
    );
    assert_says(&error, &[undecided, "--endpoints"]);
    assert!(!file.exists());
    assert!(save_snapshot(&cluster, 1).contains("balance=9000"));

    // Without a majority, each member goes on, and keeps what it had before.
    for member in [0, 1, 1] {
        let earlier = list_snapshots(saved.path());
        let report = cluster
            .run_snapshot_script(member, saved.path())
            .unwrap_err();
        assert_says(&report, &["saved ", "earlier snapshots are kept"]);
        let [old, new] = &list_snapshots(saved.path())[..] else {
            panic!("expected two snapshots");
        };
        assert!(*old == before_doubt[0] && !earlier.contains(new));
    }
    cluster.boot(2, "new", 3);
    cluster.wait(3, |status| status["may_fail"] == 1);
    eventually("a majority", || {
        cluster.run_snapshot_script(1, saved.path())
    });
    assert_eq!(list_snapshots(saved.path()).len(), 1);
}

/// Starts the first member again as a cluster of one, and erases the others.
fn shrink_to_one(cluster: &mut Cluster) {
    for member in &mut cluster.members[..3] {
        member.kill();
        let _ = fs_err::remove_dir_all(cluster.dir.path().join(&member.name));
    }
    cluster.boot(0, "new", 1);
    put_key(cluster, "precious", "data");
}

#[test]
fn second_cluster_of_new_nodes_is_reported_and_gives_no_snapshot() {
    let mut cluster = Cluster::start();
    shrink_to_one(&mut cluster);
    cluster.boot(1, "new", 3);
    cluster.boot(2, "new", 3);
    cluster.wait(3, |status| {
        let strangers = &status["members"].as_array().unwrap()[1..];
        status["well"] == false
            && strangers
                .iter()
                .all(|it| it["state"] == "not in this cluster")
    });
    await_advice(&cluster, 3, &["serves a different cluster", " add "]);
    assert!(save_snapshot(&cluster, 3).contains("precious"));
}

#[test]
fn member_with_a_stalled_disk_is_not_healthy() {
    let mut cluster = Cluster::start();
    shrink_to_one(&mut cluster);
    let etcd = cluster.members[0].child.as_ref().unwrap().id().to_string();
    let mut strace = Command::new("strace");
    strace.args([
        "-f",
        "-qq",
        "-o",
        "/dev/null",
        "-p",
        &etcd,
        "--trace=fdatasync",
    ]);
    // Only the log stalls. With a stalled database, etcd does not respond at all.
    let log = "etcd-0/member/wal/0000000000000000-0000000000000000.wal";
    let mut strace = strace
        .arg("-P")
        .arg(cluster.dir.path().join(log))
        .arg("--inject=fdatasync:delay_enter=300s")
        .spawn()
        .unwrap();
    let (status, is_healthy) = cluster.wait(1, |status| {
        let advice = status["to_do"].to_string();
        advice.contains("writes through etcd-0 fail")
    });
    strace.kill().unwrap();
    strace.wait().unwrap();
    assert!(!is_healthy && status["may_fail"] == 0, "{status:#}");
}

#[test]
fn cluster_in_a_different_network_is_unreachable() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    let status = |network: &str| {
        let script = format!("ip link set lo up; {network}; exec \"$0\" status \"$1\"");
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "sh", "-ec", &script]);
        let output = run(unshare
            .arg(imgbuild().get_program())
            .arg(&recipe)
            .current_dir(&dir));
        assert_eq!(output.status.code(), Some(9));
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_says(&printed, &["the cluster is unreachable"]);
        assert!(!printed.contains("quorum"), "{printed}");
        printed.ends_with("check the route to 10.40.0.0/24\n")
    };
    assert!(status("true"));
    assert!(!status("ip address add 10.40.0.1/24 dev lo"));
}
