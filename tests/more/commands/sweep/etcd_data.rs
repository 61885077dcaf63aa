//! The agent's actions that replace a member's data, and the guard that runs before etcd.

use super::harness::Scenario;
use crate::support::nodes::sandbox::Sandbox;
use crate::support::run;

const DIRS: &str = "var/lib/etcd var/wal";
const INPUT: &str = "etcdutl\nnew keys\n";
const GUARD: &str = "/overlays/etcd/unborn /var/lib/etcd /var/wal/wal";

const ETCDUTL: &str = "set -e; cd /var/lib/etcd
    mkdir -p restored-7/member/snap /var/wal/restored-7/wal
    cp snapshot restored-7/member/snap/db; echo new log >/var/wal/restored-7/wal/log";

/// /run/serving has the data that etcd was started with.
const SYSTEMCTL: &str = r#"case "$*" in
    stop*) rm -f /run/serving ;;
    *start*) [ -e /run/serving ] || etcd-view >/run/serving ;;
esac"#;

fn member() -> Sandbox {
    let node = Sandbox::empty();
    node.stub("systemctl", SYSTEMCTL);
    node.stub("etcdutl", ETCDUTL);
    let data = "echo data: $(cat /var/lib/etcd/member/snap/db /var/wal/wal/log)";
    let view = format!("exec 2>/dev/null; if {GUARD}; then {data}; else echo blocked; fi");
    node.stub("etcd-view", &view);
    node.write("/var/lib/etcd/member/snap/db", "old keys\n");
    node.write("/var/wal/wal/log", "old log\n");
    node.sh(&format!(
        "chown -R etcd:etcd {DIRS}; etcd-view >/run/serving"
    ));
    node
}

/// etcd must find its old data or `new`, or not start.
fn replacing<'a>(scenario: Scenario<'a>, new: &str) -> Scenario<'a> {
    let rule = format!(
        r#"view=$(etcd-view); echo "$view"
        case $view in 'data: old keys old log' | '{new}' | blocked) ;; *) exit 1 ;; esac
        [ ! -e /run/serving ] || [ "$view" = "$(cat /run/serving)" ]"#
    );
    scenario
        .keeps("old keys")
        .keeps("old log")
        .boot("view=$(etcd-view); rm /run/serving; [ \"$view\" = blocked ] || echo $view >/run/serving")
        .always("etcd has complete data, which does not change while it runs", &rule)
        .observe("cat /run/serving")
}

#[test]
fn preparing_a_restore() {
    let node = member();
    node.stub("date", "echo 1000");
    replacing(Scenario::agent(&node, &format!("restore 7 9 {DIRS}")), "-")
        .input(INPUT)
        .sweep();
    replacing(Scenario::agent(&node, "stop"), "-").sweep();
    assert!(!node.path("/run/serving").exists());
}

#[test]
fn switching_to_restored_data() {
    let node = member();
    node.call(&format!("restore 7 9 {DIRS}"), INPUT);
    let new = "data: new keys new log";
    replacing(
        Scenario::agent(&node, &format!("begin-restored 7 {DIRS}")),
        new,
    )
    .keeps("new keys")
    .sweep();
    assert_eq!(node.read("/run/serving").trim(), new);
}

#[test]
fn switching_to_no_data() {
    let node = member();
    replacing(
        Scenario::agent(&node, &format!("begin-empty 7 {DIRS}")),
        "data:",
    )
    .sweep();
    assert_eq!(node.read("/run/serving"), "data:\n");
}

#[test]
fn finishing_or_abandoning_restored_data() {
    let node = member();
    node.call(&format!("restore 7 9 {DIRS}"), INPUT);
    replacing(
        Scenario::agent(&node, "keep-quota 7 1000 var/lib/etcd"),
        "-",
    )
    .sweep();
    assert_eq!(
        node.read("/var/lib/etcd/restored-7/imgbuild-quota"),
        "1000\n"
    );
    replacing(Scenario::agent(&node, &format!("abandon {DIRS}")), "-").sweep();
    assert_eq!(node.sh("ls /var/lib/etcd"), "member\n");
}

#[test]
fn deleting_former_data_spares_other_files() {
    let node = member();
    node.write("/var/lib/etcd/notes", "the owner's\n");
    replacing(Scenario::agent(&node, &format!("move-aside 7 {DIRS}")), "-").sweep();
    assert_eq!(node.sh("etcd-view"), "blocked\n");
    Scenario::agent(&node, &format!("delete-former 7 {DIRS} wal"))
        .keeps("the owner's")
        .always(
            "no log is left without its database",
            "[ ! -e /var/wal/before-7/wal ] || [ -e /var/lib/etcd/before-7/member/snap/db ]",
        )
        .sweep();
    assert_eq!(node.sh("ls /var/lib/etcd/*; ls /var/wal"), "notes\n");
}

#[test]
fn missing_restored_data_changes_nothing() {
    let node = member();
    let is_refused = |action: &str| {
        let output = node.try_call(&[], &format!("{action} 7 {DIRS}"), b"");
        assert_eq!(node.sh("etcd-view"), "data: old keys old log\n");
        output.status.code() == Some(1)
    };
    assert!(is_refused("begin-restored"));
    node.call(&format!("restore 7 9 {DIRS}"), INPUT);
    node.sh("rm -r /var/wal/restored-7");
    assert!(is_refused("begin-restored"));
}

#[test]
fn links_in_the_data_directory_do_not_lead_root_elsewhere() {
    let node = member();
    node.call(&format!("restore 7 9 {DIRS}"), INPUT);
    node.sh("ln -s /srv /var/lib/etcd/before-7");
    let output = node.try_call(&[], &format!("begin-restored 7 {DIRS}"), b"");
    assert_eq!(node.sh("ls -A /srv; stat -c %U /srv"), "root\n");
    assert!(!output.status.success());
}

#[test]
fn guard_removes_only_a_log_without_entries() {
    let record = |kind: char| format!("\x02\0\0\0\0\0\0\0\x08{kind}");
    let (checksum, entry, end) = (record('\x04'), record('\x02'), "\0".repeat(8));
    let node = member();
    let log = "/var/wal/wal/0.wal";
    node.write(log, &format!("{checksum}{entry}{end}"));
    Scenario::new(&node, "etcd/unborn", GUARD)
        .keeps("old keys")
        .sweep();
    // Leave a truncated log to etcd.
    node.write(log, "\x7f\0\0\0\0\0\0\0\x08\x04");
    assert!(run(&mut node.script(GUARD)).status.success() && node.path(log).exists());
    node.write(log, &format!("{checksum}{end}"));
    Scenario::new(&node, "etcd/unborn", GUARD).sweep();
    assert!(!node.path(log).exists());
}

#[test]
fn guard_follows_no_link_to_files_of_root() {
    let node = member();
    let header = format!("\x02\0\0\0\0\0\0\0\x08\x04{}", "\0".repeat(8));
    node.write("/srv/0.wal", &header);
    node.sh("rm -r /var/wal/wal; ln -s /srv /var/wal/wal");
    assert!(!run(&mut node.script(GUARD)).status.success());
    assert!(node.path("/srv/0.wal").exists());
}

/// A rollback runs the script with the former directories.
#[test]
fn moving_the_data_to_new_directories() {
    let node = Sandbox::empty();
    let locate = |dirs| format!("sh /overlays/etcd/location {dirs} >/dev/null");
    let (old, new) = (
        locate("/var/old /var/old/member/wal"),
        locate("/srv/new /var/log/wal"),
    );
    node.write("/var/old/member/snap/db", "old keys\n");
    node.write("/var/old/member/wal/0.wal", "old log\n");
    node.sh(&format!(
        "mkdir -p /srv/new /var/log; chown -R etcd:etcd /var/old /srv/new /var/log; {old}"
    ));
    let has_data = |dirs: &str| format!("[ \"$(cat {dirs})\" = 'old keys\nold log' ]");
    let at_new = has_data("/srv/new/member/snap/db /var/log/wal/0.wal");
    Scenario::new(&node, "etcd/location", &new)
        .keeps("old keys")
        .keeps("old log")
        .always(
            "etcd starts only with its data",
            &format!("[ $STATUS != 0 ] || {at_new}"),
        )
        .sweep();
    assert_eq!(node.sh("ls /var/old/member"), "");

    node.sh(&old);
    node.sh(&has_data(
        "/var/old/member/snap/db /var/old/member/wal/0.wal",
    ));
    node.write("/srv/new/member/snap/db", "other keys\n");
    assert!(!run(&mut node.script(&new)).status.success());
    node.sh("rm -r /srv/new/member /var/old/member");
    assert!(!run(&mut node.script(&new)).status.success());
}
