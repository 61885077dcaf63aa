//! `restore` on disks of the default size: a full database, many restores, and data that cannot be saved.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::containers::output;
use crate::support::nodes::load::{KB, MB};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::program::terminal::run_on_terminal;
use crate::support::{must, must_fail, repository, run};
use imgbuild_base::Digest;
use std::process::Command;

const FIRST: &str = "etcd-0";
const NODES: [&str; 3] = [FIRST, "etcd-1", "etcd-2"];
const AGENT: &str = "usr/lib/imgbuild/agent";
const SAVE: &str = "systemctl start etcd-snapshot";
const QUOTA: &str = "cat /var/lib/etcd/imgbuild-quota";
const LIST_DATA: &str = "ls /var/lib/etcd";
const NO_FORMER_DATA: &str = "imgbuild-quota\nmember\n";
const NO_SPACE_FOR_BOTH: &str = "do not fit together on etcd-0";

fn restore(members: &SmallMembers, words: &str) -> Command {
    let line = format!("restore {words} --confirm vm-3node");
    members.nodes.imgbuild(&line)
}

/// Runs a command that must succeed, and returns all that it has printed.
#[track_caller]
fn must_print(command: &mut Command) -> String {
    let output = run(command);
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{printed}");
    printed
}

/// Returns the command in backticks that follows `lead`.
#[track_caller]
fn advised(members: &SmallMembers, text: &str, lead: &str) -> Command {
    let (_, rest) = text.split_once(lead).unwrap_or_else(|| panic!("{text}"));
    let words = rest.split('`').nth(1).unwrap().split_whitespace().skip(1);
    let mut command = members
        .nodes
        .project_command(env!("CARGO_BIN_EXE_imgbuild"));
    command.args(words);
    command
}

fn confirmed(mut command: Command) -> Command {
    command.args(["--confirm", "vm-3node"]);
    command
}

fn read_key(members: &SmallMembers, node: &str, key: &str) -> String {
    let script = format!("PATIENT_ETCDCTL=yes etcdctl get --print-value-only {key}");
    members.sh(node, &script).trim().to_owned()
}

/// Leaves this many MiB of /var free, as a service might.
fn leave_free(members: &SmallMembers, mib: u64) {
    let script = format!(
        "rm -f /var/service; sync -f /var
        fallocate -l $(($(stat -f -c '%a * %S' /var) - ({mib} << 20))) /var/service"
    );
    members.sh(FIRST, &script);
}

/// Fills the quota. Each member then takes a snapshot, after which `data/1` is deleted.
fn start_full(count: usize) -> SmallMembers {
    let members = SmallMembers::start(count);
    for node in &NODES[..count] {
        // Defragmenting would take the snapshots' space.
        members.sh(node, "systemctl stop etcd-snapshot.timer etcd-reclaim");
    }
    members.with_load(FIRST, |load| load.exceed_quota(5 * MB, 100 * KB));
    for node in &NODES[..count] {
        members.sh(node, SAVE);
    }
    members.sh(FIRST, "PATIENT_ETCDCTL=yes etcdctl del data/1");
    members
}

fn assert_restores_and_undoes(members: &SmallMembers, nodes: &[&str]) {
    let quota = members.sh(FIRST, QUOTA);
    let assert_state = |length: usize| {
        for node in nodes {
            assert_eq!(read_key(members, node, "data/1").len(), length);
            assert_eq!(members.sh(node, LIST_DATA), NO_FORMER_DATA);
            assert_eq!(members.sh(node, QUOTA), quota);
        }
    };
    let listed = must(&mut members.nodes.imgbuild("restore --list"));
    let printed = must_print(&mut restore(members, "--from-member etcd-0"));
    assert_says(&printed, &[NO_SPACE_FOR_BOTH]);
    assert_state(100 * KB);

    let left = must(&mut members.nodes.imgbuild("restore --list"));
    let names = listed.lines().filter_map(|line| line.split(' ').next());
    for name in names.filter(|name| name.starts_with("etcd-")) {
        let copy = format!("{}.db", name.replace('/', "-"));
        let is_copied = members.nodes.admin().with_file_name(copy).exists();
        assert!(is_copied || left.contains(name), "{name} is lost");
    }

    must(&mut confirmed(advised(members, &printed, "to undo that")));
    assert_state(0);
    for node in nodes {
        members.sh(node, "systemctl stop etcd-reclaim");
        members.sh(node, &format!("{SAVE}; ls /var/lib/etcd-snapshots/*.db"));
    }
}

#[test]
fn full_database_of_one_member_is_restored_and_undone() {
    let members = start_full(1);
    assert_restores_and_undoes(&members, &[FIRST]);

    // An edit that is not locked must not keep this machine from unpacking the snapshot.
    replace_in(&members.recipe, "version = \"3.6\"", "version = \"3.6.17\"");
    // The power fails after the present data is deleted.
    must(&mut members.nodes.imgbuild("snapshot full.db"));
    members.sh(FIRST, "PATIENT_ETCDCTL=yes etcdctl del data/2");
    let failing = "\ncase $SSH_ORIGINAL_COMMAND in *' restore '*) exit 1 ;; esac\nmain\n";
    replace_in(&members.nodes.root(FIRST).join(AGENT), "\nmain\n", failing);
    let error = must_fail(&mut restore(&members, "full.db"), 9);
    assert_eq!(members.sh(FIRST, LIST_DATA), "");
    members.nodes.power_off(FIRST);
    members.nodes.power_on(FIRST);
    let printed = must_print(&mut confirmed(advised(&members, &error, "fix the cause")));
    assert_eq!(read_key(&members, FIRST, "data/2").len(), 100 * KB);
    must(&mut confirmed(advised(&members, &printed, "to undo that")));
    assert_eq!(read_key(&members, FIRST, "data/2"), "");
}

#[test]
fn full_database_of_three_members_is_restored_and_undone() {
    let members = start_full(3);
    assert_restores_and_undoes(&members, &NODES);

    let quota = members.sh(FIRST, QUOTA);
    for node in &NODES[1..] {
        members.nodes.replace_disk(node);
        members.nodes.power_on(node);
    }
    let printed = must_print(&mut restore(&members, "--from-survivor"));
    assert_says(&printed, &[NO_SPACE_FOR_BOTH, "may be missing"]);
    assert!(!printed.contains("loses nothing"), "{printed}");
    for node in NODES {
        assert_eq!(read_key(&members, node, "data/2").len(), 100 * KB);
        assert_eq!(members.sh(node, QUOTA), quota);
    }

    let printed = must_print(&mut members.nodes.imgbuild("member replace etcd-2 --yes"));
    assert_says(&printed, &["former-etcd-2-"]);
    assert_eq!(members.sh("etcd-2", LIST_DATA), NO_FORMER_DATA);
}

#[test]
fn ten_restores_follow_those_that_filled_the_disk_of_a_released_agent() {
    let members = SmallMembers::start(1);
    let sh = |script: &str| members.sh(FIRST, script);
    must(&mut members.nodes.imgbuild("snapshot empty.db"));
    let use_agent = |dir: &str| {
        let to = members.nodes.root(FIRST).join("usr/lib/imgbuild");
        let files = ["agent", "agent.d"].map(|name| repository().join(dir).join(name));
        must(Command::new("cp").arg("-rL").args(files).arg(to));
    };
    use_agent("tests/released/v0.6.0/node");
    let error = (0..15).find_map(|round| {
        sh(&format!("etcdctl put round {round}"));
        output(&mut restore(&members, "empty.db")).err()
    });
    assert_says(
        &error.unwrap(),
        &["too old to make space", "imgbuild deploy"],
    );
    let count = sh("ls -d /var/lib/etcd/before-*").lines().count();

    use_agent("overlays/base/usr/lib/imgbuild");
    let mut undo = None;
    for round in 0..10 {
        sh(&format!("etcdctl put new {round}"));
        let printed = must_print(&mut restore(&members, "empty.db"));
        let saved = printed.matches("saved the data in ").count();
        assert_eq!(saved, if round == 0 { count } else { 0 }, "{printed}");
        assert_eq!(sh(LIST_DATA), NO_FORMER_DATA);
        undo = Some(advised(&members, &printed, "to undo that"));
    }
    must(&mut confirmed(undo.unwrap()));
    assert_eq!(read_key(&members, FIRST, "new"), "9");

    use_agent("tests/released/v0.6.0/node");
    must(&mut restore(&members, "empty.db"));
    use_agent("overlays/base/usr/lib/imgbuild");
    leave_free(&members, 100);
    let mut clean_up = advised(&members, &members.status(), "former data");
    let printed = must_print(
        clean_up
            .arg("--out")
            .arg(members.nodes.admin().with_file_name("")),
    );
    assert_eq!(sh(LIST_DATA), NO_FORMER_DATA);
    assert!(!members.status().contains("former data"));
    let mut words = printed.split_whitespace();
    let copy = words.find(|word| word.contains("former-etcd-0-")).unwrap();
    must(&mut restore(&members, copy));
    assert_eq!(read_key(&members, FIRST, "new"), "9");
}

#[test]
fn data_stays_unless_it_is_saved_and_the_snapshot_unpacks() {
    let members = SmallMembers::start(1);
    let sh = |script: &str| members.sh(FIRST, script);
    sh("etcdctl put kept yes");
    must(&mut members.nodes.imgbuild("snapshot good.db"));
    let dir = members.recipe.parent().unwrap();
    must(Command::new("gzip").arg("--keep").arg(dir.join("good.db")));
    let error = must_fail(&mut restore(&members, "good.db.gz"), 6);
    assert_says(&error, &["`gunzip good.db.gz`"]);

    // Its checksum is right.
    let noise = [7; 16 << 10];
    let bad = [&noise[..], Digest::of(&noise).as_bytes()].concat();
    fs_err::write(dir.join("bad.db"), bad).unwrap();
    leave_free(&members, 80);
    let error = output(&mut restore(&members, "bad.db")).unwrap_err();
    assert_says(&error, &[NO_SPACE_FOR_BOTH, "etcdutl failed"]);
    assert_eq!(read_key(&members, FIRST, "kept"), "yes");

    let damage = "systemctl stop etcd
        dd if=/dev/zero of=/var/lib/etcd/member/snap/db bs=8K count=1 conv=notrunc";
    let assert_has_log = |dir: &str| sh(&format!("ls /var/lib/etcd/{dir}/wal/*.wal"));
    sh(damage);
    leave_free(&members, 80);
    let error = must_fail(&mut restore(&members, "good.db"), 2);
    assert_says(&error, &["its database is damaged", "`--discard-unsaved`"]);
    let file = dir.join("good.db").display().to_string();
    let (code, printed) = run_on_terminal(&restore(&members, &file), "n");
    assert_eq!(code, Some(2), "{printed}");
    assert_says(&printed, &["Delete it for good?"]);
    assert_has_log("member");

    // With enough space, it is only moved aside.
    sh("rm /var/service");
    let printed = must_print(&mut restore(&members, "good.db"));
    assert_says(&printed, &["--clean-up --discard-unsaved"]);
    must_fail(&mut members.nodes.imgbuild("restore --clean-up"), 2);
    sh(damage);
    leave_free(&members, 20);
    must_fail(&mut restore(&members, "good.db"), 2);
    assert_has_log("before-*/member");

    must(&mut restore(&members, "good.db --discard-unsaved"));
    assert_eq!(sh(LIST_DATA), NO_FORMER_DATA);
    assert_eq!(read_key(&members, FIRST, "kept"), "yes");
}

#[test]
fn survivor_without_keys_is_restored() {
    let members = SmallMembers::start(2);
    members.nodes.power_off(FIRST);
    members.nodes.replace_disk("etcd-1");
    for node in &NODES[..2] {
        members.nodes.power_on(node);
    }
    let printed = must_print(&mut restore(&members, "--from-survivor"));
    assert_says(
        &printed,
        &["may be missing", " replace etcd-1", "loses nothing"],
    );
    members.nodes.wait_healthy();
    assert_eq!(members.sh("etcd-1", LIST_DATA), NO_FORMER_DATA);
}
