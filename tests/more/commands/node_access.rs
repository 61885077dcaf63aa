//! `imgbuild logs` and `imgbuild ssh`, on a node that runs its own sshd and journald in namespaces.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, new_ssh_key, without_etcd};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::{build, imgbuild, must, must_fail, repository, run, scratch, tool};
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::time::Duration;

const NODE: &str = "ns1";
/// The agent refuses `@` in arguments.
const UNIT: &str = "app@one.service";

#[test]
fn reads_logs_and_logs_in() {
    let dir = scratch();
    let recipe = without_etcd(dir.path());
    let key = new_ssh_key(dir.path(), "key");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let text = fs_err::read_to_string(&recipe).unwrap();
    let user = format!(
        "[[user]]\nname = 'anna'\nssh_keys = ['{}']\n",
        public.trim()
    );
    let sshd = "[[file]]\npath = '/etc/ssh/sshd_config.d/own.conf'\n\
                content = \"Port 2222\\nPerSourcePenalties no\\n\"\n";
    fs_err::write(&recipe, format!("{text}{user}{sshd}")).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start_nodes(&recipe, &out, &[(NODE, "10.40.0.11")]);

    start_journald(&nodes);
    filters_and_escapes_entries(&nodes);
    // A CA of the user's may be kept elsewhere.
    must(&mut logs(&nodes, "--ca-cert absent.crt"));
    follows_until_killed(&nodes);
    logs_in_with_the_persons_key(&nodes, &key);
    reads_the_previous_boot(&nodes);
    asks_for_a_deploy_of_an_older_agent(&nodes);
    rejects_a_different_host_key(&nodes, &key);
    gives_up_on_a_silent_node(&nodes);
}

#[test]
fn rejects_invalid_arguments() {
    let dir = scratch();
    for (line, code, expected) in [
        ("logs vm-3node etcd-9", 3, "the nodes are etcd-0"),
        ("logs vm-3node etcd-9 a\nb", 2, "expected a unit name"),
        ("ssh vm-3node @etcd-9", 2, "USER@NODE"),
        ("show vm-3node -- etcd-0", 2, "without `--`"),
        ("run vm-3node -- true", 2, "--until"),
        (
            "run vm-3node etcd-0 --until healthy -- ./test",
            2,
            "not an executable program",
        ),
        ("run vm-3node --forward 80", 2, "LOCAL:NODE:PORT"),
        ("run vm-3node --forward etcd-0:0", 2, "from 1 to 65535"),
        (
            "run vm-3node --forward etcd-9:80",
            9,
            "--forward refers to the node",
        ),
    ] {
        let error = must_fail(
            imgbuild().current_dir(dir.path()).args(line.split(' ')),
            code,
        );
        assert_says(&error, &[expected]);
    }
}

fn filters_and_escapes_entries(nodes: &Machines) {
    let long = "x".repeat(5000);
    log(nodes, "other.service", &long);
    log(nodes, UNIT, "first");
    log(nodes, UNIT, "second \u{1b}[2J");
    assert_says(&must(&mut logs(nodes, "")), &["Journal started", &long]);

    let printed = must(&mut logs(nodes, UNIT));
    assert_eq!(printed.lines().count(), 2, "{printed}");
    assert_says(&printed, &["Z app[", "]: first", "[2J"]);
    assert!(!printed.contains('\u{1b}'), "{printed:?}");

    let last = message(&must(&mut logs(nodes, "app@* --lines 1 --json")));
    assert_eq!(last["data"]["message"], "second \u{1b}[2J");
    assert_eq!(last["data"]["priority"], 3);
    assert_says(
        &must_fail(&mut logs(nodes, "typo"), 0),
        &["no entries for typo"],
    );
}

fn follows_until_killed(nodes: &Machines) {
    let mut follow = logs(nodes, &format!("{UNIT} --follow --lines 1"));
    let mut child = follow.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert_says(&lines.next().unwrap().unwrap(), &["second"]);
    log(nodes, UNIT, "third");
    assert_says(&lines.next().unwrap().unwrap(), &["third"]);
    assert!(is_running(nodes, "journalctl"));
    child.kill().unwrap();
    child.wait().unwrap();
    wait_until(|| !is_running(nodes, "journalctl"));
}

fn logs_in_with_the_persons_key(nodes: &Machines, key: &str) {
    // root has no key, so the default user is anna.
    assert_eq!(must(&mut ssh(nodes, NODE, key, "id -un")), "anna\n");
    must_fail(&mut ssh(nodes, "anna@ns1", key, "exit 42"), 42);
    let error = must_fail(&mut ssh(nodes, "root@ns1", key, "true"), 9);
    assert_says(&error, &["Permission denied", "log in as anna"]);

    let output = run(&mut ssh(nodes, "ns1 --json", key, "echo out; exit 42"));
    let printed = String::from_utf8(output.stdout).unwrap();
    let lines: Vec<_> = printed.lines().map(message).collect();
    assert_eq!(lines[0]["data"]["stdout"], "out\n");
    assert_eq!(lines[0]["data"]["exit_code"], 42);
    assert_eq!(lines[1]["data"]["exit_code"], 9);
    must_fail(&mut nodes.imgbuild("ssh ns1 --json"), 2);

    let mut session = ssh(nodes, NODE, key, "exec tac");
    let mut child = session.stdin(Stdio::piped()).spawn().unwrap();
    let _open_input = child.stdin.take();
    wait_until(|| is_running(nodes, "tac"));
    tool("kill", &[&child.id().to_string()]);
    assert_eq!(child.wait().unwrap().code(), Some(130));
    wait_until(|| !is_running(nodes, "tac"));
}

fn reads_the_previous_boot(nodes: &Machines) {
    assert_says(
        &must_fail(&mut logs(nodes, "--previous"), 9),
        &["first boot"],
    );
    on_node(nodes, "systemctl reboot");
    wait_until(|| !is_running(nodes, "systemd-journal"));
    nodes.wait();
    start_journald(nodes);
    log(nodes, UNIT, "fourth");
    assert_eq!(must(&mut logs(nodes, UNIT)).lines().count(), 1);
    let previous = must(logs(nodes, UNIT).arg("--previous"));
    assert!(previous.ends_with(": third\n"), "{previous}");
}

fn asks_for_a_deploy_of_an_older_agent(nodes: &Machines) {
    let released = repository().join("tests/released/5ac7da5f/node/.");
    let installed = nodes.root(NODE).join("usr/lib/imgbuild");
    must(Command::new("cp").arg("-rL").args([released, installed]));
    let error = must_fail(&mut logs(nodes, ""), 9);
    assert_says(&error, &["older system", "imgbuild deploy"]);
}

fn rejects_a_different_host_key(nodes: &Machines, key: &str) {
    let host_key = nodes.root(NODE).join("etc/ssh/ssh_host_ed25519_key");
    fs_err::copy(key, &host_key).unwrap();
    fs_err::remove_file(host_key.with_extension("pub")).unwrap();
    on_node(nodes, "kill -HUP $(cat /run/sshd.pid)");
    wait_until(|| {
        let output = run(&mut ssh(nodes, NODE, key, "true"));
        String::from_utf8_lossy(&output.stderr).contains("Host key verification failed")
    });
}

/// The connection is accepted but never answered, as under `imgbuild run` when a node is off.
fn gives_up_on_a_silent_node(nodes: &Machines) {
    on_node(nodes, "kill -STOP $(cat /run/sshd.pid)");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let error = must_fail(&mut ssh(nodes, NODE, "/dev/null", "true"), 9);
            assert_says(&error, &["timed out", "imgbuild status"]);
        });
        let error = must_fail(&mut logs(nodes, ""), 9);
        assert_says(&error, &["timed out", "powered on"]);
    });
}

fn logs(nodes: &Machines, words: &str) -> Command {
    nodes.imgbuild(&format!("logs {NODE} {words}"))
}

fn ssh(nodes: &Machines, destination: &str, key: &str, command: &str) -> Command {
    let options = format!("-F none -o IdentityAgent=none -i {key}");
    nodes.imgbuild(&format!("ssh {destination} -- {options} {command}"))
}

#[track_caller]
fn on_node(nodes: &Machines, script: &str) {
    must(&mut nodes.shell(NODE, "root", script));
}

/// Starts journald without the kernel's log and audit records, which are the host's. It needs a cgroup
/// file system, which is mounted from a new namespace so that the host's options do not change.
fn start_journald(nodes: &Machines) {
    on_node(
        nodes,
        r"set -e
        printf '[Journal]\nReadKMsg=no\nAudit=\nForwardToWall=no\n' >/etc/systemd/journald.conf.d/test.conf
        mount --bind /dev/null /dev/kmsg
        mkdir -p /run/systemd/journal /var/log/journal /sys/fs/cgroup
        unshare --cgroup mount -t cgroup2 -o ro none /sys/fs/cgroup
        : >/run/systemd/journal/flushed
        setsid /usr/lib/systemd/systemd-journald >/var/journald.log 2>&1 &",
    );
    wait_until(|| {
        run(&mut nodes.shell(NODE, "root", "journalctl --sync"))
            .status
            .success()
    });
}

/// Writes an entry about a unit, as root may (systemd.journal-fields(7)).
fn log(nodes: &Machines, unit: &str, text: &str) {
    let entry =
        format!("MESSAGE={text}\nPRIORITY=3\nSYSLOG_IDENTIFIER=app\nOBJECT_SYSTEMD_UNIT={unit}\n");
    let script = "cd /proc/$(pgrep -x systemd-journal)/root && \
                  socat -u - UNIX-SENDTO:run/systemd/journal/socket";
    let mut send = nodes.command_from(NODE, "sh");
    let mut child = send
        .args(["-c", script])
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(entry.as_bytes())
        .unwrap();
    assert!(child.wait().unwrap().success());
    on_node(nodes, "journalctl --sync");
}

fn is_running(nodes: &Machines, program: &str) -> bool {
    run(nodes.command_from(NODE, "pgrep").args(["-x", program]))
        .status
        .success()
}

#[track_caller]
fn wait_until(condition: impl Fn() -> bool) {
    let deadline = Deadline::after_secs(120);
    while !condition() {
        assert!(!deadline.has_passed(), "not within two minutes");
        std::thread::sleep(Duration::from_millis(200));
    }
}
