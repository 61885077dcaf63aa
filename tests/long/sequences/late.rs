//! Shares and networks that come late at a boot, on a node with its own systemd.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::containers::eventually;
use crate::support::nodes::first_year::done;
use crate::support::nodes::small_members::SmallMembers;
use crate::support::program::json_output::message;
use crate::support::run;
use serde_json::json;
use std::path::Path;

const NODE: &str = "etcd-0";
const FILE: &str = "[[file]]\npath = '/etc/live'\ncontent = 'yes'\nrestart = []\n";

/// It stands for a mount that works during the deploy, and fails at the next boot.
const SHARE: &str = r#"
[[unit]]
name = "share.service"
wanted_by = ["multi-user.target"]
content = """
[Service]
Type=oneshot
ExecStart=test ! -e /var/nas-is-late
"""
"#;

#[test]
fn late_share_does_not_undo_a_change() {
    let append = |recipe: &Path, more: &str| {
        fs_err::write(recipe, fs_err::read_to_string(recipe).unwrap() + more).unwrap();
    };
    let member = SmallMembers::start_with(1, |recipe| append(recipe, FILE));
    append(&member.recipe, SHARE);
    assert_eq!(done(&mut member.nodes.imgbuild("deploy"))["reboots"], false);
    member.sh(NODE, "touch /var/nas-is-late");
    member.nodes.power_off(NODE);
    member.nodes.power_on(NODE);

    let kept = json!([1, true, false, ["share.service"]]);
    let findings = eventually("the confirmed generation", || {
        let printed = run(&mut member.nodes.imgbuild("status --json")).stdout;
        let printed = String::from_utf8(printed).unwrap();
        let report = message(printed.lines().next().unwrap())["data"].take();
        let fields = ["generation", "booted", "on_trial", "failed"];
        let is_kept = json!(fields.map(|field| &report["nodes"][0][field])) == kept;
        is_kept.then(|| report["to_do"].to_string()).ok_or(printed)
    });
    assert_says(&findings, &["share.service has failed"]);
    let timers = member.sh(NODE, "systemctl list-timers --no-legend 'imgbuild-trial*'");
    assert_eq!(timers, "");
    assert_late_network_counts_only_while_down(&member);
}

fn assert_late_network_counts_only_while_down(member: &SmallMembers) {
    const WAITER: &str = "systemd-networkd-wait-online";
    let sh = |script: &str| member.sh(NODE, script);
    let read_problems = || sh("SSH_ORIGINAL_COMMAND=problems /usr/lib/imgbuild/agent </dev/null");
    let failure = format!("failed {WAITER}.service");
    sh(&format!(
        "d=/run/systemd/system/{WAITER}.service.d; mkdir -p $d; \
         printf '[Service]\\nTimeoutStartSec=5\\n' >$d/short.conf; systemctl daemon-reload"
    ));
    sh(&format!(
        "networkctl down eth0 && while systemctl restart {WAITER}; do sleep 3; done"
    ));
    assert_says(&read_problems(), &[&failure]);

    sh(&format!("networkctl up eth0 && /usr/lib/systemd/{WAITER}"));
    let problems = read_problems();
    assert_eq!(sh(&format!("systemctl is-failed {WAITER}")), "failed\n");
    assert_says(&problems, &["failed share.service"]);
    assert!(!problems.contains(&failure), "{problems}");

    let counts_with = |command: &str| {
        sh(&format!(
            "printf '[Service]\\nExecStart=\\nExecStart={command}\\n' \
             >/run/systemd/system/{WAITER}.service.d/own.conf; systemctl daemon-reload"
        ));
        read_problems().contains(&failure)
    };
    let program = format!("/usr/lib/systemd/{WAITER}");
    assert!(counts_with(&format!("{program} -i absent --timeout=1800")));
    assert!(!counts_with(&format!("{program} --any")));
    assert!(counts_with("/usr/bin/true"));
}
