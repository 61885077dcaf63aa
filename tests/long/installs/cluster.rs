//! Installing the nodes of a cluster in turn. When the rescue system reboots, the node starts in
//! namespaces.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::nodes::file_disks::FileDisks;
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, must, must_fail, run, scratch, shared_store};
use imgbuild_base::quoted;
use std::time::Duration;

#[test]
fn each_installation_reports_the_next_step() {
    let (dir, rescue) = (scratch(), FileDisks::new());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::switched_off(&recipe, &out);
    let options = rescue.serve_ssh(&out, dir.path()).map(quoted).join(" ");
    let program = quoted(env!("CARGO_BIN_EXE_imgbuild"));
    let line =
        |words: &str| format!("{program} install vm-3node.toml {words} root@localhost {options}");
    let sh = |script: String| {
        let mut sh = nodes.command("sh");
        sh.current_dir(dir.path())
            .env("IMGBUILD_STORE", shared_store());
        sh.args(["-c", &script]);
        sh
    };
    let key = rescue.fingerprint("ed25519");
    let install = |words: &str| sh(line(&format!("{words} --host-key {key}")));

    rescue.attach("disk sdx 4096");
    let error = must_fail(&mut install("etcd-0 --timeout 1"), 9);
    assert_says(&error, &["has not come up", "boot-error.txt"]);

    for (node, expected) in [
        ("etcd-0", "install or start etcd-1, etcd-2"),
        ("etcd-1", "install or start etcd-2"),
        ("etcd-2", "etcd-2 is healthy"),
    ] {
        rescue.attach("disk sdx 4096; rm /run/rebooted");
        let mut command = install(node);
        let command = std::thread::spawn(move || must(&mut command));
        while !rescue.node.path("/run/rebooted").exists() && !command.is_finished() {
            std::thread::sleep(Duration::from_millis(200));
        }
        nodes.switch_on(node);
        assert_says(&command.join().unwrap(), &[expected]);
    }

    // At a terminal, and for a member that the cluster already has.
    rescue.attach("disk sdx 4096; partition sdx");
    for (answers, expected) in [
        ("n", "is not confirmed"),
        ("y y", "/dev/sdx was not changed"),
        ("y sdx", "replace etcd-2"),
    ] {
        let script = format!(
            "printf '%s\\n' {answers} | script -qc {} /dev/null",
            quoted(line("etcd-2"))
        );
        let output = run(&mut sh(script));
        assert_says(&String::from_utf8_lossy(&output.stdout), &[&key, expected]);
    }

    rescue.node.stub("uname", "echo aarch64");
    assert_says(
        &must_fail(&mut install("etcd-0"), 10),
        &["arch = \"arm64\""],
    );
}
