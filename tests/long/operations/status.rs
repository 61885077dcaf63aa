//! The exit code of `status` and the nodes' screens, on nodes with their own systemd.

use crate::support::fixtures::inputs::{assert_says, recipe_copy, replace_in};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{build, imgbuild, must, run, scratch};
use std::path::Path;
use std::time::Duration;

const NODE: &str = "etcd-0";
const MEMBERS: [&str; 3] = [NODE, "etcd-1", "etcd-2"];

/// Three services that keep running, two that finish, and a job that fails until /run/gate exists, and
/// then waits for a line from it.
const UNITS: &str = r#"
[[unit]]
name = "app.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nExecStart=sleep infinity\n"

[[unit]]
name = "graceful.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nExecStart=sh -c 'trap \"exit 0\" TERM; sleep infinity & wait'\n"

[[unit]]
name = "finished.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nExecStart=true\n"

[[unit]]
name = "daemon.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nType=notify\nNotifyAccess=all\nExecStart=sh -c 'trap \"exit 0\" TERM; systemd-notify --ready; sleep infinity & wait'\n"

[[unit]]
name = "idle-daemon.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nType=notify\nNotifyAccess=all\nExecStart=sh -c 'systemd-notify --ready; exit 0'\n"

[[unit]]
name = "job.service"
content = "[Service]\nType=oneshot\nExecStart=head -n 1 /run/gate\nRestart=on-failure\nRestartSec=5\n"
"#;

fn append(recipe: &Path, more: &str) {
    let text = fs_err::read_to_string(recipe).unwrap();
    fs_err::write(recipe, text + more).unwrap();
}

/// Returns the report of a `status` that exits with 9.
fn read_failure(nodes: &Containers) -> Result<String, String> {
    let output = run(&mut nodes.imgbuild("status"));
    let printed = String::from_utf8(output.stdout).unwrap();
    match output.status.code() {
        Some(9) => Ok(printed),
        _ => Err(printed),
    }
}

#[track_caller]
fn await_finding(nodes: &Containers, finding: &str) -> String {
    eventually(finding, || match read_failure(nodes)? {
        report if report.contains(&format!("now: {finding}")) => Ok(report),
        report => Err(report),
    })
}

/// Returns the node's page as one line, once it has this text.
#[track_caller]
fn await_page(nodes: &Containers, node: &str, text: &str) -> String {
    eventually(text, || {
        let page = output(&mut nodes.shell(node, "cat /run/imgbuild/page"))?;
        match Vec::from_iter(page.split_whitespace()).join(" ") {
            page if page.contains(text) => Ok(page),
            page => Err(page),
        }
    })
}

#[test]
fn dead_services_fail_status_but_not_a_deploy() {
    let member = SmallMembers::start_with(1, |recipe| append(recipe, UNITS));
    let nodes = &member.nodes;
    for (script, finding) in [
        ("kill -s KILL app", "app.service has failed"),
        ("kill app", "app.service is enabled, but has stopped"),
        (
            "stop graceful",
            "graceful.service is enabled, but has stopped",
        ),
    ] {
        member.sh(NODE, &format!("systemctl {script}"));
        await_finding(nodes, finding);
        member.sh(NODE, "systemctl start app graceful");
        nodes.wait_healthy();
    }

    member.sh(NODE, "systemctl kill -s KILL app; systemctl stop graceful");
    let file = "[[file]]\npath = '/etc/new'\ncontent = ''\nrestart = []\n";
    append(&member.recipe, file);
    must(&mut nodes.imgbuild("deploy --yes"));
    member.sh(NODE, "systemctl start app graceful");
    nodes.wait_healthy();

    // The second attempt lasts longer than any restart counts.
    member.sh(NODE, "! systemctl start job; mkfifo /run/gate");
    std::thread::sleep(Duration::from_secs(40));
    assert_says(&read_failure(nodes).unwrap(), &["now: job.service keeps"]);
    member.sh(NODE, "echo >/run/gate");
    nodes.wait_healthy();

    member.sh(NODE, "systemctl kill --kill-whom=main daemon");
    await_finding(nodes, "daemon.service is enabled, but has stopped");
    member.sh(NODE, "systemctl start daemon");

    replace_in(&member.recipe, "[image]\n", "[image]\nencrypt = 'key'\n");
    must(imgbuild().arg("lock").arg(&member.recipe));
    assert_says(
        &read_failure(nodes).unwrap(),
        &["now: etcd-0 is not encrypted"],
    );
}

#[test]
fn member_that_crashes_every_minute_fails_status_in_between() {
    let member = SmallMembers::start(1);
    for _ in 0..3 {
        member.sh(NODE, "systemctl kill -s KILL etcd");
        std::thread::sleep(Duration::from_secs(45));
    }
    let report = read_failure(&member.nodes).unwrap();
    assert_says(&report, &["now: etcd.service keeps restarting"]);
    member.nodes.wait_healthy();
}

#[test]
fn rolled_back_member_is_named_and_replaced() {
    let members = SmallMembers::start(3);
    let (nodes, node) = (&members.nodes, MEMBERS[2]);
    let copy = "systemctl stop etcd; cp -a /var/lib/etcd /var/older; systemctl start etcd";
    members.sh(node, copy);
    let finding = "etcd does not start on etcd-2: its disk was rolled back";
    // Only a leader that has seen the lost entries acknowledged notices, so an election hides the loss.
    let report = eventually(finding, || {
        let roll_back = "PATIENT_ETCDCTL=yes etcdctl put key value; systemctl stop etcd
            rm -r /var/lib/etcd; cp -a /var/older /var/lib/etcd; systemctl start --no-block etcd";
        output(&mut nodes.shell(node, roll_back))?;
        eventually("a verdict", || match read_failure(nodes) {
            Ok(report) if !report.contains(finding) => Err(report),
            verdict => Ok(verdict),
        })
    });
    assert_says(&report, &["replace etcd-2`"]);
    let page = await_page(nodes, node, "rolled back to an older copy");
    assert_says(&page, &["imgbuild member NAME replace etcd-2"]);

    must(&mut nodes.imgbuild("member replace etcd-2"));
    nodes.wait_healthy();
    await_page(nodes, node, "etcd healthy");
    let get = "PATIENT_ETCDCTL=yes etcdctl get key --print-value-only";
    assert_eq!(members.sh(node, get), "value\n");
}

#[test]
fn members_without_data_name_the_node_that_they_wait_for() {
    let members = SmallMembers::start(3);
    let nodes = &members.nodes;
    nodes.power_off(NODE);
    for node in &MEMBERS[1..] {
        nodes.replace_disk(node);
    }
    for node in &MEMBERS[1..] {
        nodes.power_on(node);
    }
    let waiting = "etcd-1, etcd-2 have no data, and wait";
    let report = await_finding(nodes, &format!("{waiting}: no answer from etcd-0\n"));
    let (_, advice) = report.split_once("now: ").unwrap();
    let remedy = advice.lines().nth(1).unwrap().trim();
    assert!(
        remedy.starts_with("if this cluster ever ran, switch on etcd-0"),
        "{report}"
    );
    for wrong in ["keeps restarting", "replace", "restore"] {
        assert!(!report.contains(wrong), "{report}");
    }
    let advice = "To do If this cluster ever ran, switch on etcd-0,";
    await_page(nodes, MEMBERS[1], advice);
    let without_ssh = run(nodes.imgbuild("status --admin").arg(nodes.admin()));
    let report = String::from_utf8(without_ssh.stdout).unwrap();
    assert_says(&report, &["no node responds", "its screen names"]);

    nodes.power_on(NODE);
    let report = await_finding(nodes, &format!("{waiting}: the data is on etcd-0"));
    assert_says(&report, &["--from-survivor"]);
    await_page(nodes, MEMBERS[1], "restore NAME --from-survivor");
}

#[test]
fn backup_node_waits_for_its_members_after_a_week_without_power() {
    const BACKUP: &str = "backup";
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "backup-4node");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let all = [MEMBERS.as_slice(), &[BACKUP]].concat();
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &all);
    nodes.wait_healthy();
    let sh = |script: &str| output(&mut nodes.shell(BACKUP, script));
    sh("touch -d '-1 week' /var/lib/systemd/timers/*; rm -f /var/lib/etcd-backup/*").unwrap();
    for node in &all {
        nodes.power_off(node);
    }
    nodes.power_on(BACKUP);
    eventually("the missed backup", || {
        sh("[ $(systemctl is-active save-etcd) = activating ]")
    });
    std::thread::sleep(Duration::from_secs(30));
    for node in MEMBERS {
        nodes.power_on(node);
    }
    nodes.wait_healthy();
    eventually("a backup", || sh("ls /var/lib/etcd-backup/*.db"));
    let log = sh("journalctl --boot --unit=save-etcd").unwrap();
    assert!(!log.contains("Failed"), "{log}");
}
