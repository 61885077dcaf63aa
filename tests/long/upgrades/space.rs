//! Nodes that outgrow their image: on a large disk, and by moving to one.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy, replace_in};
use crate::support::nodes::first_year::{Year, done};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::power_cut::{BOOT_FILE_SYSTEM, BOOT_PARTITION, SYSTEMD, cut_off};
use crate::support::vm::secured_node::{NODE, SecuredNode};
use crate::support::{boot_range, imgbuild, must, must_fail, scratch};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// Leaves out the headroom, which is more than an eighth of these tests' disks.
fn with_small_boot_partition(text: &str) -> String {
    first_nodes(text, 1).replacen("[image]\n", "[image]\nboot_reserve = 'minimal'\n", 1)
}

fn one_node(dir: &Path) -> PathBuf {
    let recipe = recipe_copy(&dir.join("recipe"), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, with_small_boot_partition(&text)).unwrap();
    replace_in(&recipe, "[access]\n", "[access]\nconsole = 'shell'\n");
    recipe
}

fn shell(cluster: &Cluster, command: &str) -> String {
    Console::connect(&cluster.console_socket(NODE), 300).run(command)
}

/// Asserts that the mounted file systems have an eighth and the rest of a disk, less their overhead.
#[track_caller]
fn assert_fills_disk(cluster: &Cluster, mib: u32) {
    let script = "for dir in /boot/ /var; do echo $(($(stat -fc '%b * %S' $dir) >> 20)); done";
    let sizes = shell(cluster, script);
    let (boot, state) = sizes.split_once('\n').unwrap();
    for (size, share) in [(boot, mib / 8), (state, mib / 8 * 7)] {
        let expected = share * 9 / 10..share;
        assert!(expected.contains(&size.parse().unwrap()), "{sizes}");
    }
}

/// Cuts the power, and replaces the node's disk with one of 4 GiB.
fn move_to_larger_disk(cluster: &mut Cluster, recipe: &Path) {
    let old = cluster.disk(NODE);
    let new = old.with_extension("new");
    fs_err::File::create(&new)
        .unwrap()
        .set_len(4 << 30)
        .unwrap();
    let mut flash = imgbuild();
    flash.arg("flash").arg(recipe).arg(NODE).arg(&new);
    flash.args(["--yes", "--state-from"]).arg(&old);
    assert_says(&must_fail(&mut flash, 10), &["it is in use"]);

    cluster.command(&format!("kill {NODE}"));
    cluster.wait("the node off", 60, |nodes| nodes[NODE].state == "off");
    must(&mut flash);
    fs_err::rename(new, old).unwrap();
}

#[test]
fn small_image_on_8_gib_takes_postgresql_in_its_first_boot() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let (recipe, out) = (one_node(dir.path()), dir.path().join("out"));
    let options = ["--disk-size", "8G", "--memory", "512"];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, &out, &options);
    cluster.wait_healthy(&[NODE], 900);
    cluster.wait_clean(&[NODE], 300);
    assert_fills_disk(&cluster, 8192);

    let postgres = "packages = ['postgresql']\nzstd_level = 1";
    replace_in(&recipe, "essential = false", postgres);
    must(imgbuild().arg("lock").arg(&recipe));
    let mut deploy = Year::new(&recipe, &out).command("imgbuild deploy vm-3node");
    let node = done(deploy.arg("--yes"));
    assert_eq!(node["effect"], "restart", "{node}");
    let query = "runuser -u postgres -- psql -Atc 'select 6 * 7' | cat";
    assert_eq!(shell(&cluster, query), "42");

    let used: u64 = shell(&cluster, "du -sb /boot/ | cut -f1").parse().unwrap();
    assert!(used > boot_range(&out.join("etcd-0.img")).end, "{used}");
    let inspected = must(imgbuild().arg("inspect").arg(cluster.disk(NODE)));
    assert_says(&inspected, &["generation"]);
    cluster.quit();
}

#[test]
fn bios_node_survives_a_torn_partition_table_and_moves_with_its_data() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let (recipe, out) = (one_node(dir.path()), dir.path().join("out"));
    let options = ["--disk-size", "2G", "--firmware", "bios"];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, &out, &options);
    cut_off(&mut cluster, NODE, &[(&[BOOT_FILE_SYSTEM], 0)]);
    // sfdisk writes the primary GPT's header and the protective MBR last. Undo both.
    let mut head = [0; 1024];
    let image = fs_err::File::open(out.join("etcd-0.img")).unwrap();
    image.file().read_exact_at(&mut head, 0).unwrap();
    let disk = fs_err::OpenOptions::new()
        .write(true)
        .open(cluster.disk(NODE));
    disk.unwrap().file().write_all_at(&head, 0).unwrap();

    cluster.command(&format!("start {NODE}"));
    cluster.wait_healthy(&[NODE], 900);
    assert_fills_disk(&cluster, 2048);
    cluster.put(NODE, "kept", "after the move");

    move_to_larger_disk(&mut cluster, &recipe);
    cluster.command(&format!("start {NODE}"));
    cluster.wait_healthy(&[NODE], 900);
    cluster.wait_clean(&[NODE], 300);
    assert_eq!(cluster.get(NODE, "kept").as_deref(), Some("after the move"));
    assert_fills_disk(&cluster, 4096);
    cluster.quit();
}

#[test]
fn signed_and_encrypted_node_grows_and_moves_with_its_data() {
    let _turn = boot_slots::machine();
    let mut node = SecuredNode::start_with(imgbuild(), &["--disk-size", "2G"], |text| {
        with_small_boot_partition(&text)
    });
    node.fill();
    assert_says(&node.cluster.console(NODE), &[BOOT_PARTITION]);
    assert_fills_disk(&node.cluster, 2048);

    move_to_larger_disk(&mut node.cluster, &node.recipe);
    node.boot(SYSTEMD);
    node.switch_off();
    node.inspect();

    // `--keep-state` writes a small file system into the grown partition.
    node.recover_boot_partition();
    assert_says(&node.boot(SYSTEMD), &[BOOT_FILE_SYSTEM]);
    node.assert_data_kept();
    assert_fills_disk(&node.cluster, 4096);
    node.cluster.quit();
}
