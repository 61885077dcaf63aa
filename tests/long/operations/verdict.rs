//! The last line of `status`, and whether following it repairs the cluster, on nodes with their own systemd.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, replace_in};
use crate::support::fixtures::release_key::trust_new_key;
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::program::json_output::message;
use crate::support::{build, imgbuild, must, run};
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};

const MEMBERS: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];
const DATABASE: &str = "/var/lib/etcd/member/snap/db";

/// Kills a process on drop.
struct Background(Child);

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn append(recipe: &Path, more: &str) {
    let text = fs_err::read_to_string(recipe).unwrap();
    fs_err::write(recipe, text + more).unwrap();
}

fn use_debians_etcd(recipe: &Path) {
    let built = "source = \"build\"\nversion = \"3.6\"";
    replace_in(recipe, built, "source = 'debian'");
    must(imgbuild().arg("lock").arg(recipe));
}

/// Waits for a report whose verdict contains `words`. Checks the exit code and the width of every report.
#[track_caller]
fn await_verdict(nodes: &Containers, words: &str) -> String {
    eventually(words, || {
        let status = run(&mut nodes.imgbuild("status"));
        let report = String::from_utf8(status.stdout).unwrap();
        let verdict = report.lines().next_back().unwrap();
        let code = if verdict.starts_with("healthy") { 0 } else { 9 };
        assert_eq!(status.status.code(), Some(code), "{report}");
        // Commands stay whole, and have this test's long paths.
        let mut prose = report.lines().filter(|line| !line.contains("`imgbuild "));
        assert!(prose.all(|line| line.chars().count() <= 80), "{report}");
        // The names in `pi-2node` are six columns longer.
        let mut rows = report.lines().filter(|line| line.starts_with("etcd-"));
        assert!(rows.all(|row| row.len() + 6 <= 80), "{report}");
        eprintln!("{verdict}");
        if verdict.contains(words) {
            Ok(report)
        } else {
            Err(report)
        }
    })
}

/// Waits for a verdict with a command that contains `words`, and types that command. Returns the report.
#[track_caller]
fn follow_verdict(nodes: &Containers, words: &str, more: &str) -> String {
    let report = await_verdict(nodes, words);
    eprintln!("{report}");
    let verdict = report.lines().next_back().unwrap();
    let command = verdict.split('`').nth(1).unwrap();
    let line = format!(
        "exec \"$0\" {} {more}",
        command.strip_prefix("imgbuild ").unwrap()
    );
    let mut shell = nodes.project_command("sh");
    must(shell.args(["-c", &line]).arg(imgbuild().get_program()));
    report
}

#[track_caller]
fn await_screen(nodes: &Containers, node: &str, words: &str) {
    eventually(words, || {
        let page = output(&mut nodes.shell(node, "cat /run/imgbuild/page"))?;
        let page = Vec::from_iter(page.split_whitespace()).join(" ");
        page.contains(words).then_some(()).ok_or(page)
    });
}

fn read_status(nodes: &Containers) -> Value {
    let printed = must(&mut nodes.imgbuild("status --json"));
    message(printed.lines().next().unwrap())["data"].take()
}

fn damage(members: &SmallMembers, node: &str, script: &str) {
    let script = format!("systemctl stop etcd; {script}; systemctl start --no-block etcd");
    members.sh(node, &script);
}

/// Returns a script that overwrites a part of a file with ones.
fn overwrite(file: &str, offset: u64, length: u64) -> String {
    format!(
        "head -c {length} /dev/zero | tr '\\0' '\\377' |
        dd of=\"$(echo {file})\" seek={offset} oflag=seek_bytes conv=notrunc status=none"
    )
}

#[test]
fn verdicts_lead_from_a_dead_disk_with_a_revoked_key_to_health() {
    let mut leaver = (String::new(), String::new());
    let members = SmallMembers::start_with(3, |recipe| {
        let dir = recipe.parent().unwrap();
        let keys = ["owner", "leaver"].map(|name| new_ssh_key(dir, name));
        let quote = |key: &String| {
            format!(
                "'{}',",
                fs_err::read_to_string(key.clone() + ".pub").unwrap().trim()
            )
        };
        let [owners, leavers] = keys.each_ref().map(quote);
        let access = format!("[access]\nssh_keys = [{owners}{leavers}]\n");
        replace_in(recipe, "[access]\n", &access);
        leaver = (keys[1].clone(), leavers);
    });
    let (nodes, node, (key, entry)) = (&members.nodes, MEMBERS[2], leaver);
    let lets_leaver_in = || {
        let known = nodes.admin().join("ssh_known_hosts");
        let mut ssh = nodes.command("ssh");
        ssh.args([
            "-Fnone",
            "-oIdentitiesOnly=yes",
            "-oBatchMode=yes",
            "-i",
            &key,
        ]);
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        run(ssh.args(["root@10.40.0.12", "true"])).status.success()
    };
    let with_leaver = fs_err::read_to_string(&members.recipe).unwrap();
    replace_in(&members.recipe, &entry, "");
    must(&mut nodes.imgbuild("deploy"));
    nodes.wait_healthy();

    nodes.replace_disk(node);
    let report = await_verdict(nodes, "not healthy: switch on etcd-2");
    assert!(!report.contains("replace"), "{report}");
    nodes.power_on(node);
    await_screen(nodes, node, "Run imgbuild member NAME replace etcd-2.");
    let report = follow_verdict(nodes, " replace etcd-2", "");
    assert_says(&report, &["etcd-2: it has a new disk"]);
    assert!(!report.contains("its log"), "{report}");

    // A key that the recipe gives to the node is not stale, whatever the others remember.
    let without_leaver = fs_err::read_to_string(&members.recipe).unwrap();
    fs_err::write(&members.recipe, with_leaver).unwrap();
    nodes.wait_healthy();
    fs_err::write(&members.recipe, without_leaver).unwrap();

    assert!(lets_leaver_in());
    let report = follow_verdict(nodes, "imgbuild deploy ", "");
    assert_says(
        &report,
        &["etcd-2 still has access that was revoked: an ssh key of root"],
    );
    assert!(!lets_leaver_in());
    assert_eq!(read_status(nodes)["well"], true);
}

fn assert_damage_is_named(members: &SmallMembers) {
    let (nodes, node) = (&members.nodes, MEMBERS[1]);
    let log = "/var/lib/etcd/member/wal/*.wal";
    for (script, finding) in [
        (overwrite(DATABASE, 0, 8192), "its database is damaged"),
        (
            overwrite(DATABASE, 8192, 1 << 20),
            "its database is damaged",
        ),
        (
            format!("truncate -s 100 {DATABASE}"),
            "its database is damaged",
        ),
        (overwrite(log, 100, 16), "its write-ahead log is damaged"),
    ] {
        members.sh(
            node,
            "export PATIENT_ETCDCTL=yes; etcdctl put key precious; etcdctl put later write",
        );
        damage(members, node, &script);
        let report = follow_verdict(nodes, " replace etcd-1", "");
        assert_says(&report, &[finding]);
        nodes.wait_healthy();
        let get = "PATIENT_ETCDCTL=yes etcdctl get key --print-value-only --consistency s";
        assert_eq!(members.sh(node, get), "precious\n");
    }

    members.sh(node, "systemctl stop etcd");
    follow_verdict(nodes, "imgbuild reboot ", "--yes");
    nodes.wait_healthy();

    // New data would not help here.
    damage(members, node, &format!("chmod 0 {DATABASE}"));
    await_screen(nodes, node, "read the log");
    let report = await_verdict(nodes, "imgbuild logs ");
    assert!(!report.contains("replace"), "{report}");
}

#[test]
fn damage_that_keeps_etcd_3_5_from_starting_is_named() {
    let members = SmallMembers::start_with(3, use_debians_etcd);
    let founding = members.sh(MEMBERS[0], "cat /usr/local/lib/imgbuild/etcd-founding");
    assert!(founding.contains("\nREPLAY_SECONDS=5\n"));
    assert_damage_is_named(&members);
}

#[test]
fn damage_that_keeps_etcd_3_6_from_starting_is_named() {
    assert_damage_is_named(&SmallMembers::start(3));
}

#[test]
fn one_of_two_members_is_replaced_and_both_are_restored() {
    let members = SmallMembers::start(2);
    let (nodes, [survivor, node, _]) = (&members.nodes, MEMBERS);
    let get = || {
        members.sh(
            node,
            "PATIENT_ETCDCTL=yes etcdctl get key --print-value-only",
        )
    };
    members.sh(
        survivor,
        "PATIENT_ETCDCTL=yes etcdctl put key precious; systemctl start etcd-snapshot",
    );

    nodes.replace_disk(node);
    nodes.power_on(node);
    await_screen(nodes, node, "Run imgbuild member NAME replace etcd-1,");
    follow_verdict(nodes, " replace etcd-1", "");
    nodes.wait_healthy();
    assert_eq!(get(), "precious\n");

    for node in [survivor, node] {
        damage(&members, node, &overwrite(DATABASE, 0, 8192));
    }
    follow_verdict(nodes, " --from-member etcd-", "--confirm vm-3node");
    nodes.wait_healthy();
    assert_eq!(get(), "precious\n");
}

#[test]
fn flashed_node_is_compared_with_the_checkout() {
    let member = SmallMembers::start(1);
    let look = || {
        let node = read_status(&member.nodes)["nodes"][0].take();
        (
            node["shared_layers"].clone(),
            node["layers_of_checkout"].clone(),
        )
    };
    let (flashed, is_same) = look();
    assert!(
        flashed.is_string() && is_same == true,
        "{flashed} {is_same}"
    );

    append(
        &member.recipe,
        "[[file]]\npath = '/etc/own'\ncontent = ''\nrestart = []\n",
    );
    must(&mut member.nodes.imgbuild("deploy --yes"));
    assert_eq!(look(), (flashed.clone(), true.into()));

    member.nodes.replace_disk(MEMBERS[0]);
    member.nodes.power_on(MEMBERS[0]);
    member.nodes.wait_healthy();
    append(&member.recipe, "public = true\n");
    build(
        member.recipe.to_str().unwrap(),
        &member.recipe.with_file_name("other"),
    );
    assert_eq!(look(), (flashed, false.into()));
}

#[test]
fn refused_release_is_a_warning_with_the_reason() {
    let member = SmallMembers::start_with(1, |recipe| {
        append(
            recipe,
            "[updates]\nurl = 'http://10.40.0.1:8000'\nkey = \"\"\n",
        );
        trust_new_key(recipe);
        must(imgbuild().arg("lock").arg(recipe));
    });
    let (nodes, release) = (&member.nodes, member.recipe.with_file_name("release"));
    assert!(!member.status().contains("published release"));
    fs_err::create_dir(&release).unwrap();
    for file in ["SHA256SUMS", "SHA256SUMS.minisig"] {
        fs_err::write(release.join(file), "forged\n").unwrap();
    }
    let mut server = nodes.command("python3");
    server.args(["-m", "http.server", "--bind", "10.40.0.1", "8000"]);
    let _server = Background(server.current_dir(release).spawn().unwrap());
    let report = eventually("a refusal", || {
        member.sh(MEMBERS[0], "systemctl start imgbuild-update");
        let report = await_verdict(nodes, "healthy, with ");
        if report.contains("download") {
            Err(report)
        } else {
            Ok(report)
        }
    });
    assert_says(
        &report,
        &[
            "soon: etcd-0 did not install the published release",
            "is not signed by the key",
        ],
    );

    must(&mut nodes.imgbuild("updates pause"));
    member.sh(MEMBERS[0], "systemctl start imgbuild-update");
    assert!(!member.status().contains("published release"));
}

#[test]
fn watch_follows_nodes_that_are_switched_on() {
    let members = SmallMembers::start(2);
    let nodes = &members.nodes;
    MEMBERS[..2]
        .iter()
        .for_each(|node| nodes.replace_disk(node));
    let mut watch = nodes.imgbuild("status --watch --json");
    let mut watch = Background(watch.stdout(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(watch.0.stdout.take().unwrap()).lines();
    let mut await_verdict = |start: &str| loop {
        let status = message(&lines.next().unwrap().unwrap())["data"].take();
        let (verdict, to_do) = (
            status["verdict"].as_str().unwrap(),
            status["to_do"].to_string(),
        );
        eprintln!("{verdict}");
        // An ssh server that starts after etcd refuses connections, but there is a route to it.
        assert!(!to_do.contains("over ssh has failed: No route"), "{to_do}");
        assert!(
            !verdict.contains("replace") && !verdict.contains("restore"),
            "{to_do}"
        );
        if verdict.starts_with(start) {
            break status;
        }
    };
    await_verdict("not healthy: switch on etcd-0");
    nodes.power_on(MEMBERS[0]);
    await_verdict("not healthy: switch on etcd-1");
    nodes.power_on(MEMBERS[1]);
    let status = await_verdict("healthy");
    assert_eq!(status["nodes"].as_array().unwrap().len(), 2, "{status:#}");
}
