//! Full boot partitions, and damaged files on them.

use super::machine::{Machine, Release, refusal};
use super::rollback::deploy;
use crate::downloads::{printed, unwrapped};
use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy};
use crate::support::fixtures::noise::noise;
use crate::support::fixtures::released_files::whole_agent;
use crate::support::nodes::first_year::done;
use crate::support::nodes::namespaces::Machines;
use crate::support::nodes::sandbox::BOOT;
use crate::support::{build, must, must_fail, repository, run, scratch};
use imgbuild_base::{Body, Digest};

/// Returns a script that leaves one free block on the boot partition.
fn fill() -> String {
    format!("mount -o remount,nr_blocks=$(($(stat -f -c '%b - %f' {BOOT}) + 1)) {BOOT}")
}

#[test]
fn damaged_list_keeps_its_files() {
    let node = Machine::Uefi.node();
    deploy(&node, &Machine::Uefi.system(1, 1), 1);
    node.edit_boot("sed -i /^layer/d generations/1");
    let before = node.files(BOOT);
    assert_says(
        &refusal(&node, "keep 1", ""),
        &["the list of generation 1 is damaged"],
    );
    assert_eq!(node.files(BOOT), before);
    node.call("keep 0", "");
}

#[test]
fn file_with_a_temporary_name_is_not_reused() {
    let node = Machine::Uefi.node();
    node.edit_boot("mkdir store; printf 'base 1' >store/x.part");
    let release = Release::of(&Machine::Uefi.system(0, 1));
    assert!(node.call("stage", release.list).starts_with("missing "));
}

#[test]
fn update_removes_the_rollback_generation_only_if_the_release_then_fits() {
    let system = |kib: usize| {
        let mut system = Machine::Uefi.system(0, 0);
        system.layers[0].body = Body::new(vec![0; kib << 10]);
        system
    };
    let node = Machine::Uefi.node();
    deploy(&node, &system(300), 1);
    deploy(&node, &system(1), 2);
    node.sh(&fill());
    let error = refusal(&node, "stage", &Release::of(&system(400)).list);
    assert_says(&error, &["not enough space"]);
    assert_eq!(node.state().fallback_generation(2), Some(1));
    Release::of(&system(200)).download(&node);
    assert_eq!(node.state().fallback_generation(2), None);
}

#[test]
fn deploy_reports_a_full_partition_and_damaged_layers() {
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 1);
    let file = "[[file]]\npath = '/opt/data'\nsource = 'data'\npublic = true\n";
    fs_err::write(&recipe, format!("{text}\n{file}")).unwrap();
    // Digests compress to half of their text.
    let write = |kib: u32| {
        let digests = (0..kib * 32).map(|at| Digest::of(&at.to_le_bytes()).to_string());
        fs_err::write(recipe.with_file_name("data"), digests.collect::<String>()).unwrap();
    };
    write(400);
    build(recipe.to_str().unwrap(), out.path());
    let nodes = Machines::start(&recipe, out.path(), 1);
    let on_boot = |script: &str| {
        let script = format!("set -e; mount -o remount,rw {BOOT}; cd {BOOT}; {script}");
        must(&mut nodes.shell("etcd-0", "root", &script))
    };
    write(1);
    must(&mut nodes.imgbuild("deploy --yes"));

    on_boot(&fill());
    write(800);
    let error = must_fail(&mut nodes.imgbuild("deploy --yes"), 1);
    assert_says(&error, &["free without its old generations"]);

    on_boot("test -e loader/entries/0.conf; echo damage | dd conv=notrunc of=$(ls layers/15-*)");
    let error = must_fail(&mut nodes.imgbuild("deploy --yes --rollback"), 9);
    assert_says(&error, &["layers/15-", "is damaged"]);

    // A deploy repairs a node that has lost one of its running layers.
    on_boot("mv $(ls -Sr store/*.squashfs | head -n 1) lost");
    write(200);
    let output = run(&mut nodes.imgbuild("deploy --yes"));
    assert!(output.status.success(), "{output:?}");
    assert_says(
        &String::from_utf8_lossy(&output.stderr),
        &["is missing", "not listed"],
    );
}

#[test]
fn plan_checks_the_space_of_all_nodes_and_counts_the_bytes_to_send() {
    const MIB: u64 = 1 << 20;
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 2);
    let file = "[[file]]\npath = '/opt/data'\nsource = 'data'\npublic = true\n";
    fs_err::write(&recipe, format!("{text}\n{file}")).unwrap();
    let write =
        |mib: usize| fs_err::write(recipe.with_file_name("data"), noise(0, mib << 20)).unwrap();
    write(2);
    build(recipe.to_str().unwrap(), out.path());
    let nodes = Machines::start(&recipe, out.path(), 2);
    let on_boot = |node, script: &str| {
        let script = format!("set -e; mount -o remount,rw {BOOT}; cd {BOOT}; {script}");
        must(&mut nodes.shell(node, "root", &script))
    };
    let deploy = |option: &str| nodes.imgbuild(&format!("deploy --node etcd-1 {option}"));
    let planned_mib = || done(&mut deploy("--dry-run"))["size"].as_u64().unwrap() / MIB;

    write(3);
    on_boot(
        "etcd-1",
        &format!("mkdir -p store; head -c 4M /dev/zero >other; {}", fill()),
    );
    for command in ["deploy --dry-run", "deploy --yes"] {
        let error = unwrapped(&must_fail(&mut nodes.imgbuild(command), 1));
        assert_says(&error, &["etcd-1 needs 3.", "etcd-1 NEW --state-from"]);
        assert!(!error.contains("etcd-0 needs"), "{error}");
    }
    on_boot("etcd-0", "test ! -e store");

    // The remains of an interrupted upload count as free.
    on_boot("etcd-1", "mv other store/x.part");
    assert_eq!(planned_mib(), 1);
    on_boot(
        "etcd-1",
        "echo damage | dd conv=notrunc seek=9 of=$(ls layers/15-*)",
    );
    assert_says(
        &unwrapped(&printed(&mut deploy("--yes"))),
        &["Sending the whole file"],
    );

    // An older agent gets whole files, and does not report such remains.
    let released = repository().join("tests/released/5ac7da5f/node/agent");
    let agent = nodes.root("etcd-1").join("usr/lib/imgbuild/agent");
    fs_err::write(agent, whole_agent(&released)).unwrap();
    on_boot("etcd-1", &format!("mount -o remount,size=1G {BOOT}"));
    write(4);
    assert_eq!(planned_mib(), 4);
    on_boot(
        "etcd-1",
        &format!("head -c 3M /dev/zero >store/x.part; {}", fill()),
    );
    must(&mut deploy("--yes"));
    write(5);
    on_boot("etcd-1", &format!("mount -o remount,size=1G {BOOT}"));
    assert_eq!(planned_mib(), 1);
}

#[test]
fn deploy_and_status_warn_once_the_next_kernel_would_not_fit() {
    const WARNING: &str = "the next kernel will not fit on the boot partition of etcd-0";
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let file = "[[file]]\npath = '/opt/data'\nsource = 'data'\npublic = true\n";
    fs_err::write(&recipe, format!("{}\n{file}", first_nodes(&text, 1))).unwrap();
    let write =
        |mib: usize| fs_err::write(recipe.with_file_name("data"), noise(0, mib << 20)).unwrap();
    write(1);
    build(recipe.to_str().unwrap(), out.path());
    let nodes = Machines::start(&recipe, out.path(), 1);
    // Leaves space for a kernel that is a twentieth larger, and for 2 MiB.
    let script = format!(
        "set -e; cd {BOOT}; kernel=$(cat vmlinuz initrd.img layers/0* | wc -c)
         used=$(($(stat -f -c '(%b - %f) * %S' .)))
         mount -o remount,size=$((used + kernel * 21 / 20 + (2 << 20))) {BOOT}"
    );
    must(&mut nodes.shell("etcd-0", "root", &script));
    let warns = |command: &str| {
        let output = run(&mut nodes.imgbuild(command));
        assert!(output.status.success(), "{output:?}");
        let all = [output.stdout, output.stderr].concat();
        unwrapped(&String::from_utf8_lossy(&all)).contains(WARNING)
    };
    assert!(!warns("status") && !warns("deploy --dry-run"));

    // The old file will be removed, so this takes only 1 MiB more.
    write(2);
    assert!(!warns("deploy --dry-run --reboot"));
    write(4);
    for command in ["deploy --dry-run --reboot", "deploy --yes", "status"] {
        assert!(warns(command), "{command}");
    }
    assert!(warns("deploy --yes"), "without a change");
    write(1);
    assert!(!warns("deploy --yes --reboot") && !warns("status"));
}
