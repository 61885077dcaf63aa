//! Operates a service on a node that was built before operations understood services.

use crate::support::fixtures::inputs::{assert_says, first_nodes, keep_few_modules, replace_in};
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{imgbuild, must, must_fail, scratch};

const NODE: &str = "etcd-0";

/// The commented keys are unknown to the older version.
const SERVICE: &str = r#"
[updates]
before_restart = ["echo before >>/var/events"]
#new after_restart = ["echo after >>/var/events"]

[[file]]
path = "/etc/app.conf"
content = "echo line-1"
#new restart = ["app.service"]

[[unit]]
name = "app.service"
wanted_by = ["multi-user.target"]
content = """
[Service]
ExecStart=sh -c '. /etc/app.conf >>/var/events; exec sleep infinity'
Restart=always
RestartSec=5
"""
"#;

#[test]
fn booted_node_runs_its_hooks_in_every_operation() {
    let older = Older::compile("5ac7da5f");
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = older.recipe_copy(dir.path(), "vm-3node");
    keep_few_modules(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text =
        first_nodes(&text, 1).replace("[access]\n", "[access]\nconsole = \"shell\"\n") + SERVICE;
    fs_err::write(&recipe, &text).unwrap();
    let (name, options) = (recipe.to_str().unwrap(), ["--disk-size", "1G"]);
    let mut cluster = Cluster::start_by(older.imgbuild(), work.path(), name, out.path(), &options);
    cluster.wait_healthy(&[NODE], 1800);
    cluster.put(NODE, "kept", "through everything");
    let command = |line: &str| {
        let (mut command, mut words) = (imgbuild(), line.split(' '));
        command.args(words.next()).arg(name).args(words);
        command.arg("--out").arg(out.path());
        command
    };
    let socket = cluster.console_socket(NODE);
    let on_node = |script: &str| Console::connect(&socket, 600).run(script);
    let assert_events = |expected: &str| {
        let events = on_node("echo \"<$(echo $(cat /var/events))>\"; : >/var/events; sync");
        assert_says(&events, &[&format!("<{expected}>")]);
    };

    assert_says(&must(&mut command("status")), &["older imgbuild"]);
    for line in ["logs etcd-0", "shutdown etcd-0 --yes", "renew"] {
        assert_says(&must_fail(&mut command(line), 9), &["imgbuild deploy"]);
    }

    // The old agent keeps no record, and the new one still runs the hook.
    fs_err::write(&recipe, text.replace("#new ", "")).unwrap();
    assert_eq!(done(&mut command("deploy --yes"))["reboots"], true);
    assert_events("line-1 before line-1 after");
    assert!(!must(&mut command("status")).contains("older imgbuild"));

    assert_eq!(done(&mut command("renew"))["effect"], "certificates");
    replace_in(&recipe, "line-1", "line-2");
    assert_eq!(done(&mut command("deploy"))["reboots"], false);
    assert_events("before line-2 after");

    must(&mut command("deploy --yes --rollback"));
    assert_events("before line-1 after");

    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));

    // A crash loop that is already running when the deploy resumes is not excused.
    replace_in(
        &recipe,
        "echo line-2",
        "echo unknown setting >&2; touch /run/crashed; exit 1",
    );
    let mut deploy = command("deploy --quiet").spawn().unwrap();
    on_node("until [ -e /run/crashed ]; do sleep 1; done");
    deploy.kill().unwrap();
    deploy.wait().unwrap();
    let error = must_fail(&mut command("deploy"), 9);
    let expected = [
        "rolled back",
        "app.service keeps restarting",
        "unknown setting",
    ];
    assert_says(&error, &expected);
    // The rollback hands over once more.
    assert_events("before before line-1 after");

    must(&mut command("reboot --yes"));
    assert_events("before line-1 after");

    // No client is there after this boot, so the node runs the hook itself.
    must(&mut command("shutdown etcd-0 --yes"));
    cluster.wait("the node is off", 300, |nodes| nodes[NODE].state == "off");
    cluster.command("start etcd-0");
    cluster.wait_healthy(&[NODE], 900);
    on_node("while [ -e /var/lib/imgbuild/handed-over ]; do sleep 1; done");
    assert_events("before line-1 after");
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));
}
