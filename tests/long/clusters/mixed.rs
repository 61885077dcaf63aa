//! Follows "Mixing PCs and Raspberry Pis" in docs/recipes.md on two amd64 machines and a 32-bit Pi.

use crate::support::fixtures::inputs::{assert_says, own_recipe, replace_in};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::{Cluster, base64};
use crate::support::{imgbuild, must, must_fail, must_within, run, scratch};
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

const NODES: [&str; 3] = ["pc-0", "pc-1", "third"];
const PI: &str = "image = { board = \"raspberry-pi\", arch = \"armhf\" }\n";
const HOUR: Duration = Duration::from_hours(1);

/// Writes keys through each member in turn while `change` runs. Returns those that were acknowledged.
fn write_during(cluster: &Cluster, prefix: &str, change: &mut Command) -> BTreeSet<String> {
    let mut acknowledged = BTreeSet::new();
    std::thread::scope(|scope| {
        let changing = scope.spawn(|| must_within(change, HOUR));
        for (number, node) in NODES.iter().cycle().enumerate() {
            if changing.is_finished() {
                break;
            }
            let key = format!("{prefix}{number}");
            let body = format!(r#"{{"key":"{}"}}"#, base64(&key));
            let mut put = cluster.curl(node, "/v3/kv/put");
            if run(put.args(["--max-time", "5", "--data", &body]))
                .status
                .success()
            {
                acknowledged.insert(key);
            }
            std::thread::sleep(Duration::from_millis(500));
        }
    });
    eprintln!("{prefix}: {} writes", acknowledged.len());
    assert!(acknowledged.len() > 3, "{acknowledged:?}");
    acknowledged
}

/// Asserts that each member's own database has all `keys`.
#[track_caller]
fn assert_kept(cluster: &Cluster, keys: &BTreeSet<String>) {
    for node in NODES {
        // This read waits until the member has caught up.
        cluster.get(node, "any");
        let all = r#"{"key":"AA==","range_end":"AA==","keys_only":true,"serializable":true}"#;
        let stored = must(cluster.curl(node, "/v3/kv/range").args(["--data", all]));
        let is_lost = |key: &&String| !stored.contains(&format!("\"{}\"", base64(key)));
        let lost = Vec::from_iter(keys.iter().filter(is_lost));
        assert!(lost.is_empty(), "{node} lacks {lost:?}");
    }
}

fn read_quota(cluster: &Cluster, node: &str) -> f64 {
    let metrics = cluster.read_page(node, "/metrics");
    let mut lines = metrics.lines();
    let quota = lines.find_map(|line| line.strip_prefix("etcd_server_quota_backend_bytes "));
    quota.unwrap().parse().unwrap()
}

#[test]
fn pcs_and_a_pi_form_a_cluster_and_a_pc_replaces_the_pi() {
    let _turn = boot_slots::cluster(3);
    let (dir, work, out) = (scratch(), scratch(), scratch());
    let recipe = own_recipe(dir.path(), "mixed");
    let command = |verb: &str, words: &[&str]| {
        let mut command = imgbuild();
        command
            .arg(verb)
            .arg(&recipe)
            .args(words)
            .arg("--out")
            .arg(out.path());
        command
    };
    // With this much space, only the Pi limits the quota. It has neither a BIOS nor this machine.
    let options = [
        "--disk-size",
        "8G",
        "--memory",
        "768",
        "--firmware",
        "bios",
        "--machine",
        "proxmox",
    ];
    let mut cluster = Cluster::start_in(work.path(), &recipe, out.path(), &options);
    cluster.wait_healthy(&NODES, 1800);
    cluster.wait_clean(&NODES, 600);
    for node in NODES {
        assert_eq!(read_quota(&cluster, node), f64::from(512 << 20), "{node}");
    }

    replace_in(
        &recipe,
        "[access]",
        "[kernel]\nargs = [\"deployed\"]\n\n[access]",
    );
    let options_of_deploy = ["--allow-kernel-change", "--rollback-after", "1200"];
    let mut keys = write_during(
        &cluster,
        "deploy-",
        &mut command("deploy", &options_of_deploy),
    );
    cluster.wait_healthy(&NODES, 300);
    assert_kept(&cluster, &keys);

    let snapshot = dir.path().join("amd64.db");
    let snapshot = snapshot.to_str().unwrap();
    let endpoint = cluster.node("pc-0").endpoint;
    must(&mut command(
        "snapshot",
        &[snapshot, "--endpoints", &endpoint],
    ));
    cluster.put("third", "late", "yes");
    must(&mut command(
        "restore",
        &[snapshot, "--confirm", "mixed-run"],
    ));
    cluster.wait_healthy(&NODES, 300);
    assert_eq!(cluster.get("third", "late"), None);
    assert_kept(&cluster, &keys);

    replace_in(&recipe, PI, "");
    must(imgbuild().arg("lock").arg(&recipe));
    let error = must_fail(&mut command("deploy", &["--dry-run"]), 3);
    assert_says(&error, &["third runs a system for armhf", "replace third"]);

    // `run` cannot replace one machine while the others keep running, so all lose their power.
    cluster.quit();
    fs_err::remove_dir_all(work.path().join("third")).unwrap();
    let mut cluster = Cluster::start_in(work.path(), &recipe, out.path(), &options);
    cluster.wait_healthy(&NODES[..2], 1800);
    keys.extend(write_during(
        &cluster,
        "replace-",
        &mut command("member", &["replace", "third"]),
    ));
    cluster.wait_healthy(&NODES, 600);
    assert!(read_quota(&cluster, "third") > f64::from(512 << 20));
    keys.extend(write_during(
        &cluster,
        "finish-",
        &mut command("deploy", &options_of_deploy[1..]),
    ));
    cluster.wait_healthy(&NODES, 300);
    assert_eq!(cluster.members("third").len(), 3);
    assert!(read_quota(&cluster, "pc-0") > f64::from(512 << 20));
    assert_kept(&cluster, &keys);
    cluster.quit();
}
