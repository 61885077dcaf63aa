//! The recipe's `before_restart` commands, as the agent runs them.

use super::machine::Machine;
use crate::support::nodes::sandbox::Sandbox;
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
        "#!/bin/sh\nfor last; do :; done; printf %s \"$last\" >/run/timer\n",
    );
    node.call("again 10", "");
    node.sh("sh /run/timer");
    assert!(node.path("/srv/ran").exists());
    assert!(node.read("/run/calls").ends_with("systemctl reboot\n"));
}
