//! `deploy` runs the `before_restart` commands, and stops if one fails.

use crate::support::fixtures::inputs::{assert_says, first_nodes, small_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::{build, must, must_fail, scratch};

#[test]
fn failing_command_stops_the_deploy_before_the_restart() {
    let (dir, out) = (scratch(), scratch());
    let recipe = small_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 1).replace("[image]\n", "[image]\nzstd_level = 1\n");
    let write = |rest: &str| fs_err::write(&recipe, format!("{text}\n{rest}")).unwrap();
    write("");
    build(recipe.to_str().unwrap(), out.path());
    let nodes = Machines::start(&recipe, out.path(), 1);
    let deploy = |flags: &str| {
        let printed = must(&mut nodes.imgbuild(&format!("deploy --yes --json {flags}")));
        message(&printed)["data"]["nodes"][0].clone()
    };
    let on_node = |script| must(&mut nodes.shell("etcd-0", "root", script));

    let hook = "before_restart = ['cat /var/replica']\n[updates]\n\
                before_restart = ['cat /run/imgbuild/generation >>/var/ran']\n";
    write(hook);
    assert_eq!(deploy("")["effect"], "certificates");

    let with_motd = |text| {
        write(&format!(
            "{hook}[[file]]\npath = '/etc/motd'\ncontent = '{text}'"
        ))
    };
    with_motd("one");
    let error = must_fail(&mut nodes.imgbuild("deploy --yes"), 9);
    let expected = [
        "etcd-0 was not restarted",
        "exit status 1: cat /var/replica",
        "No such file or directory",
        "--skip-before-restart",
    ];
    assert_says(&error, &expected);
    assert_eq!(nodes.get("imgbuild/updates/turn"), "");
    assert_eq!(on_node("ls /run/initramfs/boot/generations"), "1\nstates\n");

    assert_eq!(deploy("--skip-before-restart")["generation"], 2);
    on_node("touch /var/replica");
    with_motd("two");
    assert_eq!(deploy("")["generation"], 3);
    assert_eq!(on_node("cat /var/ran"), "1\n2\n");
}
