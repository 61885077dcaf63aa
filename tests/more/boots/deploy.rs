//! Deploys to a running node, which rolls back if the new generation is unhealthy.
//! `tests/long/operations/single_node.rs` covers the other operations on such a node.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::nodes::first_year::{Year, done};
use crate::support::program::paused::Halted;
use crate::support::vm::console::Console;
use crate::support::vm::{boot_slots, live_changes};
use crate::support::{must_fail, scratch};

const NODE: &str = "etcd-0";

#[test]
fn deploy_updates_a_running_node_and_rolls_back_on_failure() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let mut cluster = live_changes::start(&recipe, out.path());
    cluster.wait_healthy(&[NODE], 900);
    cluster.put(NODE, "kept", "through everything");

    let year = Year::new(&recipe, out.path());
    let deploy = || year.command("imgbuild deploy vm-3node");
    // Interrupting a dry run with Ctrl-C leaves nothing behind.
    let mut look = year.command("imgbuild deploy vm-3node --dry-run");
    Halted::when(&mut look, "inspecting etcd-0", 500).end("INT");
    let nothing = done(&mut year.command("imgbuild deploy vm-3node --dry-run"));
    assert_eq!(
        (&nothing["effect"], &nothing["generation"]),
        (&"nothing".into(), &0.into())
    );

    // Under Secure Boot, deploy new kernel arguments and an etcd that never starts. The node
    // is never confirmed as healthy, so it rolls back automatically.
    let broken = "\n[[unit]]\nname = \"etcd.service\"\ndrop_in = \"broken\"\ncontent = \"\"\"\n\
                  [Service]\nExecStart=\nExecStart=/usr/bin/systemctl --nonsense\n\"\"\"\n\
                  [kernel]\nargs = [\"probe=broken\"]\n";
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, format!("{text}{broken}")).unwrap();
    let error = must_fail(&mut deploy(), 9);
    assert_says(
        &error,
        &["cannot accept writes while etcd-0 restarts", "--yes"],
    );
    let error = must_fail(deploy().args(["--yes", "--rollback-after", "240"]), 9);
    assert_says(&error, &["etcd-0 rolled back to generation 0"]);
    cluster.wait_healthy(&[NODE], 300);
    fs_err::write(&recipe, &text).unwrap();

    let mut console = Console::connect(&cluster.console_socket(NODE), 120);
    live_changes::assert_applied(&recipe, &mut deploy(), |script| console.run(script));
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));

    // Not during the trial above: on a busy host, that ends before etcd has failed often enough.
    console.run(
        "mkdir -p /run/systemd/system/etcd.service.d && \
         printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/systemctl --nonsense\\n' \
         >/run/systemd/system/etcd.service.d/broken.conf && \
         systemctl daemon-reload && systemctl --no-block restart etcd",
    );
    cluster.wait("etcd-0 says why etcd does not start", 600, |nodes| {
        let state = &nodes[NODE].state;
        state.starts_with("etcd does not start") && state.contains("'--nonsense'")
    });
    cluster.quit();
}
