//! Scheduled snapshots on real members with their systemd: what they cost, and who notices when they fail.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::servers::cache_storage::{KEY, Service};
use crate::support::servers::minio::{create_certificate, download, serve_s3};
use crate::support::vm::secured_node::shell_in;
use crate::support::{must, must_fail, scratch};
use std::process::Stdio;

const NODE: &str = "etcd-0";
const SAVE: &str = "systemctl start etcd-snapshot";
const LIST: &str = "ls /var/lib/etcd-snapshots";
/// One run of the timer.
const TICK: &str = "systemctl reset-failed etcd-snapshot-schedule 2>/dev/null || :
    systemctl start etcd-snapshot-schedule
    while systemctl --quiet is-active etcd-snapshot-schedule; do sleep 0.1; done";
/// Makes all snapshots and copies a week old, and forgets that there were any in this boot.
const AGE_A_WEEK: &str = r"cd /var/lib/etcd-snapshots; rm -rf /run/imgbuild-snapshot
    for file in *.db .uploaded-*/*.db; do
        aged=${file%????-??-??T*}$(date -u -d -7days +%F)T${file##*T}
        [ ! -e $file ] || [ $file = $aged ] || mv $file $aged
    done";

fn count_snapshots(members: &SmallMembers) -> usize {
    members.sh(NODE, LIST).lines().count()
}

fn await_snapshots(members: &SmallMembers, count: usize) {
    eventually("the number of snapshots", || {
        let names = output(&mut members.nodes.shell(NODE, LIST))?;
        let is_right = names.lines().count() == count;
        if is_right { Ok(()) } else { Err(names) }
    });
}

/// Returns the bytes that the node has written to /var.
fn written(members: &SmallMembers) -> u64 {
    let script = "journalctl --sync; sync -f /var
        read -r _ _ _ _ _ _ sectors _ </sys/dev/block/$(stat -c %Hd:%Ld /var)/stat; echo $sectors";
    members.sh(NODE, script).trim().parse::<u64>().unwrap() * 512
}

#[test]
fn default_member_saves_on_its_own_and_is_judged_by_age() {
    let members = SmallMembers::start(1);
    let status = || members.nodes.imgbuild("status");
    await_snapshots(&members, 1);
    assert_says(&must(&mut status()), &["min ago"]);

    let before = written(&members);
    members.sh(NODE, &format!("for run in $(seq 288); do {TICK}; done"));
    let idle = written(&members) - before;
    members.sh(NODE, SAVE);
    let day = written(&members) - before;
    eprintln!("a day's runs of the timer write {idle} bytes, and {day} with the snapshot");
    assert!(day < 2 << 20);

    members.sh(NODE, AGE_A_WEEK);
    members.nodes.power_off(NODE);
    members.nodes.power_on(NODE);
    let report = eventually("a healthy cluster", || {
        let report = output(&mut status());
        assert!(!format!("{report:?}").contains("two periods"), "{report:?}");
        report
    });
    assert!(!report.contains("overdue"), "{report}");

    let break_saving = "mount -o bind,ro /var/lib/etcd-snapshots /var/lib/etcd-snapshots";
    let repair = "umount /var/lib/etcd-snapshots; rm -f /run/imgbuild-snapshot/attempted";
    let fail = format!("{break_saving}; if {SAVE}; then exit 1; fi");
    members.sh(NODE, &format!("{SAVE}; {fail}"));
    must(&mut status());
    members.sh(NODE, "systemctl is-system-running");
    members.sh(NODE, &format!("{repair}; {AGE_A_WEEK}; {fail}"));
    assert_says(&must_fail(&mut status(), 9), &["snapshot for two periods"]);
    members.sh(NODE, repair);
    eventually("the next attempt", || output(&mut status()));
}

#[test]
fn large_snapshot_gives_way_to_defragmenting_to_the_log_and_to_a_restore() {
    let members = SmallMembers::start(1);
    let sh = |script: &str| members.sh(NODE, script);
    // Leaves this many MiB free, as a service might.
    let leave_free = |mib: u64| {
        sh(&format!(
            "rm -f /var/service; sync -f /var
            size=$(($(stat -f -c '%a * %S' /var) - ({mib} << 20)))
            fallocate -l $((size > 0 ? size : 1)) /var/service"
        ))
    };
    sh("systemctl stop etcd-snapshot.timer");
    must(&mut members.nodes.imgbuild("snapshot empty.db"));
    // From about 155 MiB on, no snapshot would fit beside the long log below.
    sh(r"for key in $(seq 135); do head -c 1M /dev/zero | tr '\0' x | etcdctl put $key; done");
    sh(&format!("{SAVE}; sleep 1; {SAVE}"));
    assert_eq!(count_snapshots(&members), 1);
    let report = must(&mut members.nodes.imgbuild("status"));
    assert!(!report.contains("has only"), "{report}");

    leave_free(100);
    must(&mut members.nodes.imgbuild("defrag --yes"));
    assert_eq!(count_snapshots(&members), 0);

    sh(&format!("rm /var/service; {SAVE}"));
    leave_free(100);
    // These fill a file of the log, and fail, so that the database stays as it is.
    sh(r#"value=$(head -c 60K /dev/zero | tr '\0' x)
        for try in $(seq 70); do
            { echo 'mod("none") = "0"'; echo; echo; for key in $(seq 16); do echo put $key $value; done; echo; } | etcdctl txn
        done"#);
    await_snapshots(&members, 0);
    assert_eq!(members.restarts(NODE), 0);

    leave_free(150);
    sh(&format!("if {SAVE}; then exit 1; fi"));
    let report = must(&mut members.nodes.imgbuild("status"));
    assert_says(&report, &["no snapshot fits on the disk of etcd-0"]);

    sh(&format!("rm /var/service; {SAVE}"));
    leave_free(50);
    must(
        &mut members
            .nodes
            .imgbuild("restore empty.db --confirm vm-3node"),
    );
    assert_eq!(sh("etcdctl get 1"), "");
}

const UPLOADING: &str = r#"cluster.name = "c"
image = { board = "vm", zstd_level = 1, essential = false, kernel_modules = "needed" }
etcd.source = "debian"
network.subnet = "10.40.0.0/24"
access.deploy = true
node = [{ name = "n0", address = "10.40.0.10" }]
file = [{ path = "/usr/local/share/ca-certificates/s3.crt", source = "tls/public.crt" }]
snapshots = { url = "https://10.40.0.1/backups", credentials = "s3" }
"#;

/// Starts Prometheus with the generated rules, in which a day lasts twenty seconds.
fn start_prometheus(nodes: &Containers) -> Service {
    let dir = nodes.admin().join("prometheus");
    let rules = fs_err::read_to_string(dir.join("alerts.yml")).unwrap();
    let rules = rules.replace("86400s", "20s").replace("[15m]", "[20s]");
    fs_err::write(dir.join("alerts.yml"), rules).unwrap();
    let config = dir.join("prometheus.yml");
    replace_in(&config, "30s", "2s");
    let global = "global: { evaluation_interval: 1s }\nrule_files:";
    replace_in(&config, "rule_files:", global);
    let mut prometheus = nodes.command("prometheus");
    prometheus.args([
        "--config.file=prometheus.yml",
        "--web.listen-address=127.0.0.1:9090",
    ]);
    let prometheus = prometheus.current_dir(dir).stderr(Stdio::null());
    Service::new(prometheus.spawn().unwrap())
}

/// Runs `script` on the node again and again, until just these alerts about backups are firing, and no other is pending.
#[track_caller]
fn await_alerts(nodes: &Containers, script: &str, expected: &[&str]) {
    eventually("the alerts", || {
        must(&mut nodes.shell("n0", script));
        let mut curl = nodes.command("curl");
        curl.args([
            "-fsS",
            "--noproxy",
            "*",
            "http://127.0.0.1:9090/api/v1/alerts",
        ]);
        let answer = output(&mut curl)?;
        let json: serde_json::Value = serde_json::from_str(&answer).unwrap();
        let alerts = json["data"]["alerts"].as_array().unwrap();
        let is_right = ["EtcdNoSnapshot", "EtcdNoOffSiteCopy"].iter().all(|name| {
            let alert = alerts
                .iter()
                .find(|alert| alert["labels"]["alertname"] == *name);
            alert.and_then(|alert| alert["state"].as_str())
                == expected.contains(name).then_some("firing")
        });
        if is_right { Ok(()) } else { Err(answer) }
    });
}

#[test]
fn failing_uploads_reach_status_and_prometheus() {
    let dir = scratch();
    let recipe = dir.path().join("c.toml");
    fs_err::write(&recipe, UPLOADING).unwrap();
    fs_err::write(dir.path().join("s3"), KEY.join(":")).unwrap();
    create_certificate(dir.path());
    shell_in(dir.path(), "imgbuild lock c.toml; imgbuild build c.toml");
    let out = dir.path().join("images/c");
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &["n0"]);
    nodes.wait_healthy();
    let sh = |script: &str| must(&mut nodes.shell("n0", script));
    sh("systemctl stop etcd-snapshot.timer");
    let _prometheus = start_prometheus(&nodes);
    await_alerts(&nodes, ":", &["EtcdNoSnapshot", "EtcdNoOffSiteCopy"]);
    let keep_saving = format!("for run in 1 2; do {SAVE} || :; {TICK}; sleep 4; done");
    await_alerts(&nodes, &keep_saving, &["EtcdNoOffSiteCopy"]);
    must(&mut nodes.imgbuild("status"));

    // The first upload failed three days ago.
    sh(&format!(
        "echo $(date -d -3days +%s) 0 >/run/imgbuild-snapshot/off-site-failed; {SAVE} || :"
    ));
    let expected = ["off-site copy for two periods"];
    assert_says(&must_fail(&mut nodes.imgbuild("status"), 9), &expected);
    nodes.power_off("n0");
    nodes.power_on("n0");
    eventually("the same report", || {
        let report = output(&mut nodes.imgbuild("status")).unwrap_err();
        if report.contains(expected[0]) {
            Ok(())
        } else {
            Err(report)
        }
    });

    // The next attempt takes no new snapshot.
    let names = sh(LIST);
    let _s3 = serve_s3(&nodes, &dir.path().join("buckets"));
    eventually("the upload", || {
        sh(&format!("rm -f /run/imgbuild-snapshot/attempted; {TICK}"));
        output(&mut nodes.imgbuild("status"))
    });
    assert_eq!(sh(LIST), names);
    let newest = format!("n0/{}", names.lines().last().unwrap());
    must(download(&nodes, &newest).args(["-o", "copy.db"]));
    await_alerts(&nodes, &keep_saving, &[]);
}
