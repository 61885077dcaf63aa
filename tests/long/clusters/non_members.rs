//! Nodes that are not etcd members.

use crate::support::fixtures::inputs::{assert_says, recipe_copy, replace_in};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{build, must, must_fail, scratch};

const BROKEN_UNIT: &str = r#"
[[node.unit]]
name = "broken.service"
wanted_by = ["multi-user.target"]
content = "[Service]\nType=oneshot\nExecStart=false\n"
"#;

/// Runs backup-4node. A deployment that breaks a service on the backup node is rolled back.
#[test]
fn client_node_backs_up_the_cluster() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "backup-4node");
    replace_in(&recipe, "OnCalendar=hourly", "OnBootSec=5s");
    replace_in(&recipe, "RestartSec=1min", "RestartSec=5s");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let names = ["etcd-0", "etcd-1", "etcd-2", "backup"];
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &names);
    nodes.wait_healthy();
    nodes.wait_running("backup");
    let members = must(&mut nodes.shell("backup", "! pidof etcd && etcdctl member list"));
    assert_eq!(members.lines().count(), 3, "{members}");
    let has_saved = "test -s /var/lib/etcd-backup/*.db";
    eventually("a backup", || output(&mut nodes.shell("backup", has_saved)));
    nodes.assert_no_data_in_ram();

    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text + BROKEN_UNIT).unwrap();
    let mut deploy = nodes.imgbuild_in_real_time("deploy --node backup --rollback-after 90");
    assert_says(
        &must_fail(&mut deploy, 9),
        &["backup rolled back to generation 0", "broken.service"],
    );
    nodes.wait_healthy();
}
