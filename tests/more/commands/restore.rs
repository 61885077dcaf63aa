//! `restore`, and the snapshots in `status`, on nodes in namespaces with real etcd.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, first_nodes, replace_in, small_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::{build, must, must_fail, repository, run, scratch};
use imgbuild_operate::api::addresses::{ClusterAddresses, LocalCluster, MemberAddress};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

const LIB: &str = "/usr/local/lib/imgbuild";

fn start(recipe: &Path, out: &Path, count: usize) -> Machines {
    replace_in(recipe, "[image]\n", "[image]\nzstd_level = 1\n");
    build(recipe.to_str().unwrap(), out);
    Machines::start(recipe, out, count)
}

#[track_caller]
fn on(nodes: &Machines, number: u8, script: &str) -> String {
    let script =
        format!("set -e; export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s; {script}");
    must(&mut nodes.shell(&format!("etcd-{number}"), "root", &script))
}

fn status(nodes: &Machines) -> Value {
    let output = run(&mut nodes.imgbuild("status --json"));
    let printed = String::from_utf8(output.stdout).unwrap();
    message(printed.lines().next().unwrap())["data"].take()
}

#[track_caller]
fn status_when(nodes: &Machines, is_reached: impl Fn(&Value) -> bool) -> Value {
    let deadline = Deadline::after_secs(180);
    loop {
        let status = status(nodes);
        if is_reached(&status) {
            return status;
        }
        assert!(!deadline.has_passed(), "{status}");
        std::thread::sleep(Duration::from_secs(2));
    }
}

#[test]
fn interrupted_restore_keeps_the_survivors_data() {
    let (dir, out) = (scratch(), scratch());
    let recipe = small_copy(dir.path(), "vm-3node");
    replace_in(&recipe, "[etcd]\n", "[etcd]\nquota = '16M'\n");
    let nodes = start(&recipe, out.path(), 3);
    on(
        &nodes,
        1,
        "etcdctl put kept everywhere; etcdctl put stale yes",
    );
    nodes.fill();
    for lost in [0, 2] {
        on(
            &nodes,
            lost,
            "kill -9 $(cat /run/etcd.pid); systemctl stop etcd.service; rm -r /var/lib/etcd",
        );
    }
    let alone = status_when(&nodes, |status| status["leader"].is_null());
    assert_eq!(alone["alarms"][0]["kind"], "NOSPACE", "{alone}");
    assert_ne!(alone["alarms"][0]["node"], "unknown");

    // The survivor stops last, so the second run finds it again.
    let restore = || nodes.imgbuild("restore --from-survivor --confirm vm-3node");
    let stop_at = |node: u8| {
        let agent = nodes
            .root(&format!("etcd-{node}"))
            .join("usr/lib/imgbuild/agent");
        let failing = "\ncase $SSH_ORIGINAL_COMMAND in *' stop') exit 1 ;; esac\nmain\n";
        replace_in(&agent, "\nmain\n", failing);
        assert_says(&must_fail(&mut restore(), 9), &["fix the cause"]);
        replace_in(&agent, failing, "\nmain\n");
    };
    stop_at(0);
    stop_at(1);
    assert!(out.path().join("survivor-2.db").exists());

    // Without it, blank members that ask no one form an empty cluster.
    on(&nodes, 1, "systemctl stop etcd.service");
    let blank = |verb: &str| {
        for node in [0, 2] {
            let root = nodes.root(&format!("etcd-{node}"));
            let unit = root.join("etc/systemd/system/etcd.service");
            replace_in(&unit, "\nExecStartPre=", "\n#ExecStartPre=");
            on(&nodes, node, &format!("systemctl {verb} etcd.service"));
            replace_in(&unit, "\n#ExecStartPre=", "\nExecStartPre=");
        }
    };
    blank("start");
    status_when(&nodes, |status| status["leader"].is_string());
    let error = must_fail(&mut restore(), 9);
    assert_says(&error, &["was interrupted", "survivor-2.db", ".restoring"]);

    blank("stop");
    assert_says(
        &status(&nodes)["to_do"].to_string(),
        &["a restore was interrupted", "survivor-2.db`"],
    );
    replace_in(
        &recipe,
        "[etcd]\n",
        "[snapshots]\nrestore_without = ['*ale']\n[etcd]\n",
    );
    // The number of leases varies, because a node may have been killed during its health check.
    assert_says(&must(&mut restore()), &[" and 1 key\n  stale\n"]);
    let values = "etcdctl get --print-value-only kept; etcdctl get stale";
    assert_eq!(on(&nodes, 2, values), "everywhere\n");
    assert!(!out.path().join(".restoring").exists());

    // A member that joins starts without data, also after a restore.
    must(&mut nodes.imgbuild("member replace etcd-2 --yes"));
    assert_eq!(on(&nodes, 2, values), "everywhere\n");
}

/// Uses Debian's etcd, with authentication.
#[test]
fn single_member_of_postgres() {
    let (dir, out) = (scratch(), scratch());
    let recipe = small_copy(dir.path(), "postgres-3node");
    let files = repository().join("recipes/postgres-3node");
    must(Command::new("cp").arg("-R").arg(files).arg(dir.path()));
    let text = fs_err::read_to_string(&recipe).unwrap();
    let node = "[[node]]\nname = 'etcd-0'\naddress = '10.40.0.10'\n";
    // Only etcd runs in the namespaces.
    for part in ["patroni.toml", "haproxy.toml"] {
        let part = dir.path().join("postgres-3node").join(part);
        replace_in(&part, "\nchecks =", "\n# checks =");
    }
    fs_err::write(&recipe, format!("{}{node}", first_nodes(&text, 0))).unwrap();
    let nodes = start(&recipe, out.path(), 1);
    let mark = "/var/lib/etcd/member/imgbuild-users";
    on(
        &nodes,
        0,
        &format!("{LIB}/etcd-users {LIB}/etcd-users.txt {mark}"),
    );

    status_shows_snapshot_ages(&nodes);
    restore_leaves_out_stale_keys(&nodes, out.path());
    practice_has_its_own_word_and_can_be_undone(&nodes, out.path());
}

/// Also uses the snapshot that the member has taken, while there were no keys.
fn practice_has_its_own_word_and_can_be_undone(nodes: &Machines, out: &Path) {
    let restore = |source: &str, word: &str| {
        nodes.imgbuild(&format!(
            "restore {source} --keep-all --confirm postgres-3node{word}"
        ))
    };
    let (own, before) = ("--from-member etcd-0", keys(nodes));
    assert_says(
        &must_fail(&mut restore(own, "-run"), 2),
        &["the real cluster"],
    );

    let member = MemberAddress {
        node: Some("etcd-0".to_owned()),
        endpoint: "https://10.40.0.10:2379".parse().unwrap(),
        http: None,
        ssh: "10.40.0.10:22".parse().ok(),
        is_raspberry_pi: false,
    };
    let addresses = ClusterAddresses {
        members: vec![member],
        others: Vec::new(),
    };
    let running = LocalCluster::publish(out, &addresses).unwrap();
    assert_says(
        &must_fail(&mut restore(own, ""), 2),
        &["--confirm postgres-3node-run"],
    );
    let printed = must(&mut restore(own, "-run"));
    let undo = out.join("practice-before-restore.db").display().to_string();
    assert_says(&printed, &[" UTC, revision ", &format!("{undo} --out ")]);
    assert_eq!(keys(nodes), [""; 0]);
    drop(running);
    must(&mut restore(&undo, ""));
    assert_eq!(keys(nodes), before);
}

fn status_shows_snapshot_ages(nodes: &Machines) {
    assert_eq!(
        status(nodes)["nodes"][0]["local_snapshot"].get("age"),
        Some(&Value::Null)
    );
    let script = format!(
        "{LIB}/etcd-snapshot /var/lib/etcd-snapshots 7; mkdir /var/lib/etcd-snapshots/.uploaded-0
        cd /var/lib/etcd-snapshots/.uploaded-0; name() {{ date -u -d $1hours +%Y-%m-%dT%H%M%SZ.db; }}
        touch $(name -50) $(name -26) $(name -1).unconfirmed $(name +5)"
    );
    on(nodes, 0, &script);
    assert!(status(nodes)["nodes"][0]["off_site_snapshot"].is_null());
    // `snapshots.url` would need a different lock.
    let unit = nodes
        .root("etcd-0")
        .join("etc/systemd/system/etcd-snapshot.service");
    replace_in(&unit, "snapshots 7", "snapshots 7 http://localhost/etcd-0");
    let node = &status(nodes)["nodes"][0];
    assert!(node["local_snapshot"]["age"].as_u64().unwrap() < 3600);
    assert_eq!(node["local_snapshot"]["overdue"], false);
    assert_eq!(node["off_site_snapshot"]["overdue"], false);
    let expected = ["min ago", "26 h ago"];
    assert_says(&must(&mut nodes.imgbuild("status")), &expected);
}

fn restore(nodes: &Machines, flags: &str) -> Command {
    nodes.imgbuild(&format!(
        "restore saved.db --confirm postgres-3node {flags}"
    ))
}

fn keys(nodes: &Machines) -> Vec<String> {
    let keys = on(nodes, 0, "etcdctl get --prefix '' --keys-only");
    keys.split_whitespace().map(str::to_owned).collect()
}

fn restore_leaves_out_stale_keys(nodes: &Machines, out: &Path) {
    let script = "leased() { set -- $2 $(etcdctl lease grant $1); etcdctl put --lease $3 $1 a; }
        for key in config sync sync/x; do etcdctl put /service/db/$key a; done
        leased 3000 /subnet; leased 3000 imgbuild/updates/turn; leased 300 /service/db/leader";
    on(nodes, 0, script);
    must(&mut nodes.imgbuild("snapshot saved.db"));
    let all = keys(nodes);

    let output = run(&mut restore(nodes, "--offline --store empty-store"));
    assert!(!output.status.success());
    assert_says(&String::from_utf8_lossy(&output.stderr), &["--keep-all"]);

    // The restores must get different marks despite this.
    let epoch = [(
        "SOURCE_DATE_EPOCH",
        UNIX_EPOCH.elapsed().unwrap().as_secs().to_string(),
    )];
    let printed = must(restore(nodes, "--json").envs(epoch.clone()));
    let dropped = [
        "/service/db/leader",
        "/service/db/sync",
        "imgbuild/updates/turn",
    ];
    assert_eq!(message(&printed)["data"]["dropped_keys"], json!(dropped));
    assert_eq!(
        keys(nodes),
        ["/service/db/config", "/service/db/sync/x", "/subnet"]
    );
    assert_says(&on(nodes, 0, "etcdctl auth status"), &["Status: true"]);
    // The node's health check holds a lease of 30 s for a moment.
    let lifetimes = "etcdctl lease list | tail -n +2 | xargs -n 1 etcdctl lease timetolive |
        grep -o 'TTL([0-9]*s)' | grep -vF '(30s)'";
    assert_eq!(on(nodes, 0, lifetimes), "TTL(3000s)\nTTL(3000s)\n");
    assert!(!out.join(".imgbuild-restore").exists());

    must(restore(nodes, "--keep-all").envs(epoch));
    assert_eq!(keys(nodes), all);
}

#[test]
fn full_disk_is_not_reported_as_a_damaged_snapshot() {
    let dir = scratch();
    small_copy(dir.path(), "vm-3node");
    let script = r#"mkdir small; mount -t tmpfs -o size=1M small small; age-keygen -o key
        head -c 700K /dev/zero | age -e -i key -o small/saved.db
        exec "$0" restore vm-3node.toml small/saved.db --identity key --store store"#;
    let mut unshare = Command::new("unshare");
    unshare.args([
        "--mount",
        "--net",
        "sh",
        "-ec",
        script,
        env!("CARGO_BIN_EXE_imgbuild"),
    ]);
    let output = run(unshare.current_dir(&dir));
    let error = String::from_utf8_lossy(&output.stderr);
    assert_says(
        &error,
        &["decrypting the snapshot into small", "No space left"],
    );
}
