//! The recipe's `before_restart` commands, as the agent and the update script run them.

use super::machine::Machine;
use crate::support::nodes::sandbox::{AGENT, Sandbox};
use crate::support::repository;
use imgbuild_cluster::BEFORE_RESTART;

fn node_with(hook: &str) -> Sandbox {
    let node = Machine::Uefi.node();
    node.write(&format!("/{BEFORE_RESTART}"), hook);
    node
}

/// Returns the command's output and the agent's message.
fn failure(node: &Sandbox) -> (String, String) {
    let output = node.try_call(&[], "before-restart", b"");
    assert_eq!(output.status.code(), Some(1));
    let [stdout, stderr] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    (stdout, stderr.lines().last().unwrap().to_owned())
}

#[test]
fn commands_run_in_order_until_one_fails() {
    Machine::Uefi.node().call("before-restart", "");
    let node = node_with(
        "600\ncat; echo 'a  b' >/srv/log\necho out; echo err >&2; exit 124\nrm /srv/log\n",
    );
    let (output, message) = failure(&node);
    assert_eq!(output, "out\nerr\n");
    assert!(message.contains("exit status 124: echo out;"), "{message}");
    assert_eq!(node.read("/srv/log"), "a  b\n");
}

#[test]
fn hanging_command_is_stopped() {
    let (_, message) = failure(&node_with("1\nsleep 900\n"));
    assert_eq!(message, "before_restart timed out after 1 s: sleep 900");
}

#[test]
fn failing_command_does_not_prevent_a_rollback() {
    let node = node_with("600\ntouch /srv/ran; false\n");
    // Keep the timer's command, to run it as systemd would.
    node.write(
        "/usr/bin/systemd-run",
        "#!/bin/sh\nprintf %s \"$6\" >/run/timer\n",
    );
    node.call("again 10", "");
    node.sh("sh /run/timer");
    assert!(node.path("/srv/ran").exists());
    assert!(node.read("/run/calls").ends_with("systemctl reboot\n"));
}

#[test]
fn automatic_update_reports_the_failure_and_releases_the_lock() {
    let node = node_with("600\necho no replica; exit 3\n");
    let script = fs_err::read_to_string(repository().join("overlays/updates/update")).unwrap();
    let (functions, _) = script.rsplit_once("case \"$1\" in").unwrap();
    node.write("/usr/local/lib/imgbuild/updates", "node a\n");
    // Everything up to the lock has succeeded.
    let rest = format!(
        "etcdctl() {{ echo \"$*\" >>/run/etcd; [ \"${{3-}}\" != $KEYS/turn ] || echo a; }}
        get_list() {{ release=r; }}; check_list() {{ :; }}; get_missing() {{ :; }}
        stage() {{ staged='staged 1'; }}; wait_for_lock() {{ has_lock=yes; }}
        test -x {AGENT} && check_for_update 1"
    );
    node.write(
        "/usr/local/lib/imgbuild/update",
        &format!("{functions}{rest}"),
    );
    node.sh(": >/run/calls; sh /usr/local/lib/imgbuild/update");
    let requests = node.read("/run/etcd");
    let end = "exit status 3: echo no replica; exit 3 -- no replica\n";
    assert!(requests.contains(end), "{requests}");
    assert!(
        requests.ends_with("del imgbuild/updates/turn\n"),
        "{requests}"
    );
    assert!(!node.read("/run/calls").contains("reboot"));
}
