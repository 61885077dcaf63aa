//! A node of 0.3.0, in a container, whose first boot would undo a change that works.

use crate::support::fixtures::inputs::{first_nodes, keep_few_modules};
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::containers::{Containers, eventually};
use crate::support::program::json_output::message;
use crate::support::{must, run, scratch};
use serde_json::{Value, json};

const NODE: &str = "etcd-0";
/// It stands for a mount that works during the deploy, and fails at each later boot.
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

/// Cuts the power, and waits until `status` reports the failed share and these fields.
#[track_caller]
fn cut_power_and_await(nodes: &Containers, expected: &Value) {
    nodes.power_off(NODE);
    nodes.power_on(NODE);
    eventually(&expected.to_string(), || {
        let printed = String::from_utf8(run(&mut nodes.imgbuild("status --json")).stdout).unwrap();
        let all = message(printed.lines().next().unwrap())["data"]["nodes"].take();
        let node = &all[0];
        let mut fields = expected.as_object().unwrap().iter();
        let matches = fields.all(|(field, value)| node[field] == *value);
        let has_failed = node["failed"] == json!(["share.service"]);
        (matches && has_failed).then_some(()).ok_or(printed)
    });
}

#[test]
fn pending_first_boot_of_an_older_node_gets_the_rule_with_one_deploy() {
    let older = Older::compile("3f9328e4");
    let dir = scratch();
    let (recipe, out) = (
        older.recipe_copy(dir.path(), "vm-3node"),
        dir.path().join("out"),
    );
    keep_few_modules(&recipe);
    let text = first_nodes(&fs_err::read_to_string(&recipe).unwrap(), 1).to_owned();
    let write = |content: &str, more: &str| {
        let file = format!("[[file]]\npath = '/etc/live'\ncontent = '{content}'\nrestart = []\n");
        fs_err::write(&recipe, format!("{text}{file}{more}")).unwrap();
    };
    write("first", "");
    let mut build = older.imgbuild();
    must(build.arg("build").arg(&recipe).arg("--out").arg(&out));
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &[NODE]);
    nodes.wait_healthy();
    let sh = |script| must(&mut nodes.shell(NODE, script));
    let count_timers = || sh("systemctl list-timers --no-legend 'imgbuild-trial*' | wc -l");

    write("second", SHARE);
    let mut deploy = nodes.project_command(older.imgbuild().get_program());
    must(deploy.arg("deploy").arg(&recipe).arg("--out").arg(&out));
    sh("touch /var/nas-is-late");
    cut_power_and_await(&nodes, &json!({"generation": 1, "on_trial": true}));
    assert_eq!(count_timers(), "1\n");

    must(&mut nodes.imgbuild("deploy --yes"));
    assert_eq!(sh("cat /etc/live"), "second");
    write("third", SHARE);
    let boot = nodes.boot_id(NODE);
    must(&mut nodes.imgbuild("deploy"));
    assert_eq!(nodes.boot_id(NODE), boot);
    let kept = json!({"generation": 3, "booted": true, "on_trial": false});
    cut_power_and_await(&nodes, &kept);
    assert_eq!(count_timers(), "0\n");
    assert_eq!(sh("cat /etc/live"), "third");
}
