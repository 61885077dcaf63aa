//! Changes that `deploy` cannot make, so that the node's disk is written with `flash --keep-state`.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy, replace_in};
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::first_year::{Year, done};
use crate::support::program::bash::bash_in;
use crate::support::program::json_output::message;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, repository, scratch};
use std::path::Path;
use std::process::Command;

const NODE: &str = "etcd-0";

/// The first release had no agent on its nodes, and no partition for GRUB.
#[test]
fn node_without_an_agent_is_flashed_once_and_then_deployed_to() {
    let older = Older::compile("305cd8f");
    let _turn = boot_slots::machine();
    let dir = scratch();
    let recipe = older.recipe_copy(&dir.path().join("recipe"), "vm-3node");
    use_first_node(with_former_work_option(&older), &recipe, dir.path());

    replace_in(&recipe, "[network]", "[access]\ndeploy = true\n\n[network]");
    let cluster = flash_and_start(&recipe, dir.path(), &[]);

    let year = Year::new(&recipe, &dir.path().join("out"));
    let renewed = done(&mut year.command("imgbuild renew vm-3node"));
    assert_eq!(renewed["effect"], "certificates", "{renewed}");
    let newer = "[kernel]\nargs = [\"newer\"]\n\n[network]";
    replace_in(&recipe, "[network]", newer);
    for line in [
        "imgbuild deploy vm-3node",
        "imgbuild deploy vm-3node --rollback",
    ] {
        let node = done(year.command(line).arg("--yes"));
        assert_eq!(node["effect"], "restart", "{node}");
    }
    assert_data_kept(&cluster);
    cluster.quit();
}

/// The first release knows `--work-dir` as `--work`.
fn with_former_work_option(older: &Older) -> Command {
    let mut bash = bash_in(&repository(), r#"exec "$0" "${@/#--work-dir/--work}""#);
    bash.arg(older.imgbuild().get_program());
    bash
}

#[test]
fn node_switches_to_own_secure_boot_keys() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    use_first_node(imgbuild(), &recipe, dir.path());

    replace_in(&recipe, "[image]\n", "[image]\nsecure_boot = \"own\"\n");
    // Reset the firmware's keys.
    fs_err::remove_file(dir.path().join(NODE).join("uefi-vars.fd")).unwrap();
    let cluster = flash_and_start(&recipe, dir.path(), &[]);

    let year = Year::new(&recipe, &dir.path().join("out"));
    let status = must(year.command("imgbuild status vm-3node").arg("--json"));
    let node = &message(&status)["data"]["nodes"][0];
    assert_eq!(node["secure_boot"], "own", "{node}");
    cluster.quit();
}

/// The disk keeps its partition table, so GRUB's core image is in a gap instead of a partition.
#[test]
fn uefi_disk_boots_from_a_bios_with_a_hybrid_image() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    replace_in(&recipe, "[image]\n", "[image]\nfirmware = 'uefi'\n");
    must(imgbuild().arg("lock").arg(&recipe));
    use_first_node(imgbuild(), &recipe, dir.path());

    replace_in(&recipe, "'uefi'", "'hybrid'");
    flash_and_start(&recipe, dir.path(), &["--firmware", "bios"]).quit();
}

#[track_caller]
/// Reduces the recipe to one node, boots it in `dir`, stores a key and switches it off.
fn use_first_node(program: Command, recipe: &Path, dir: &Path) {
    let text = fs_err::read_to_string(recipe).unwrap();
    fs_err::write(recipe, first_nodes(&text, 1)).unwrap();
    let mut cluster = Cluster::start_by(program, dir, recipe, &dir.join("out"), &[]);
    cluster.wait_healthy(&[NODE], 1800);
    cluster.put(NODE, "kept", "through everything");
    cluster.command(&format!("kill {NODE}"));
    cluster.wait("the node off", 60, |nodes| nodes[NODE].state == "off");
}

fn flash_and_start(recipe: &Path, dir: &Path, options: &[&str]) -> Cluster {
    must(imgbuild().arg("lock").arg(recipe));
    let mut flash = imgbuild();
    flash.arg("flash").arg(recipe).arg(NODE);
    flash.arg(dir.join(NODE).join("disk.img"));
    must(flash.args(["--keep-state", "--yes"]));
    let mut cluster = Cluster::start_in(dir, recipe, &dir.join("out"), options);
    cluster.wait_healthy(&[NODE], 900);
    cluster.wait_clean(&[NODE], 300);
    assert_data_kept(&cluster);
    cluster
}

#[track_caller]
fn assert_data_kept(cluster: &Cluster) {
    let kept = cluster.get(NODE, "kept");
    assert_eq!(kept.as_deref(), Some("through everything"));
}
