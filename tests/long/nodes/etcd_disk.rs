//! The manual's steps for moving etcd to a data disk, on a booted node.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, recipe_copy, replace_in,
};
use crate::support::fixtures::manual::find_block;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, must_fail, scratch};
use std::process::Command;

#[test]
fn single_member_moves_to_a_disk() {
    let _slot = boot_slots::machine();
    let scratch = scratch();
    let dir = scratch.path();
    let recipe = recipe_copy(dir, "vm-3node");
    keep_few_modules(&recipe);
    replace_in(&recipe, "[image]\n", "[image]\nzstd_level = 1\n");
    let plain = first_nodes(&fs_err::read_to_string(&recipe).unwrap(), 1).to_owned();
    let disk = find_block("disks.md", "path = \"/var/ssd\"");
    let moved = plain.replace("[etcd]\n", &find_block("disks.md", "data_dir ="));
    let create_command = |line: &str| -> Command {
        let (mut command, mut words) = (imgbuild(), line.split(' '));
        command
            .current_dir(dir)
            .args(words.next())
            .arg(&recipe)
            .args(words);
        command
    };
    let deploy = |text: &str| {
        fs_err::write(&recipe, text).unwrap();
        must(&mut create_command("lock"));
        create_command("deploy --yes")
    };

    // `run` attaches the disks of the recipe that it starts with.
    deploy(&(plain.clone() + &disk));
    let (work, mut program) = (dir.join("work"), imgbuild());
    fs_err::create_dir(&work).unwrap();
    program.current_dir(dir);
    let out = dir.join("images/vm-3node");
    let mut cluster = Cluster::start_by(program, &work, recipe.clone(), &out, &[]);
    cluster.wait_healthy(&["etcd-0"], 900);
    must(&mut create_command("etcdctl put precious data"));
    must(&mut deploy(&plain));
    let error = must_fail(&mut deploy(&(moved.clone() + &disk)), 3);
    assert_says(&error, &["on a new disk", "Moving etcd to a disk"]);
    must(&mut deploy(&(plain + &disk)));
    must(&mut deploy(&(moved.clone() + &disk)));
    assert_eq!(
        must(&mut create_command(
            "etcdctl get precious --print-value-only"
        )),
        "data\n"
    );
    must(&mut create_command("etcdctl put later data"));
    let status = must(&mut create_command("status --json"));
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    for member in status["data"]["members"].as_array().unwrap() {
        // Only the data disk is large enough for it.
        assert!(
            member["answer"]["quota"].as_u64().unwrap() > 300 << 20,
            "{member}"
        );
    }
    assert_says(&must_fail(&mut deploy(&moved), 3), &["off the disk ssd"]);
    cluster.quit();
}
