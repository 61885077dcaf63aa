//! Clones of a release's template, which take their node layers from configuration disks.

use crate::support::fixtures::inputs::{keep_few_modules, recipe_copy, replace_in};
use crate::support::program::bash::bash_in;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::{must, scratch};
use std::path::Path;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

/// Boots each node from `NODE.qcow2` in DIR, with the arguments in `NODE.attached`.
const WRAPPER: &str = r#"words=()
for word in "$@"; do
    case "$word" in */disk.img,format=raw,*)
        node=${word%/disk.img,*}; node=DIR/${node##*/}
        word="file=$node.qcow2,format=qcow2,${word#*format=raw,}" ;;
    esac
    words+=("$word")
done
set -- "${words[@]}" $(cat "${node:-/dev/null}${node:+.attached}")"#;

#[derive(Clone, Copy)]
enum Drive {
    Virtio,
    SataDisk,
    SataCd,
    ScsiDisk,
    ScsiCd,
}

/// Attaches these files at the node's next start.
fn attach(dir: &Path, node: &str, drives: &[(Drive, &str)]) {
    let describe = |(at, (drive, file)): (usize, &(Drive, &str))| {
        let device = match drive {
            Drive::Virtio => "virtio-blk-pci",
            Drive::SataDisk => "ahci,id=c -device ide-hd,bus=c.0",
            Drive::SataCd => "ahci,id=c -device ide-cd,bus=c.0",
            Drive::ScsiDisk => "virtio-scsi-pci,id=s -device scsi-hd,bus=s.0",
            Drive::ScsiCd => "virtio-scsi-pci,id=s -device scsi-cd,bus=s.0",
        };
        let file = dir.join(format!("{file}.config.iso"));
        let file = file.display();
        format!(
            "-drive if=none,id=c{at},format=raw,snapshot=on,file={file} -device {device},drive=c{at} "
        )
    };
    let words: String = drives.iter().enumerate().map(describe).collect();
    fs_err::write(dir.join(format!("{node}.attached")), words).unwrap();
}

#[test]
fn clones_form_a_cluster_reboot_without_their_disks_and_take_a_deploy() {
    let _turn = boot_slots::cluster(NODES.len());
    let (scratch, work) = (scratch(), scratch());
    let dir = scratch.path();
    let recipe = recipe_copy(dir, "vm-3node");
    replace_in(&recipe, "[image]\n", "[image]\nformats = [\"qcow2\"]\n");
    keep_few_modules(&recipe);
    let run = |script: &str| must(&mut bash_in(dir, script));
    run("minisign -G -W -p key.pub -s key.sec
        imgbuild release vm-3node.toml --sign-key key.sec --out release
        imgbuild build vm-3node.toml --from release --key key.pub --format config-disk --out own
        mkdir other; cp vm-3node.* other; printf '[kernel]\\nargs = [\"other\"]\\n' >>other/vm-3node.toml
        imgbuild build other/vm-3node.toml --format config-disk --out other/out
        for node in 0 1 2; do cp release/*.qcow2 etcd-$node.qcow2; done");
    attach(dir, "etcd-0", &[]);
    attach(
        dir,
        "etcd-1",
        &[
            (Drive::SataDisk, "own/etcd-1"),
            (Drive::ScsiCd, "own/etcd-2"),
        ],
    );
    attach(dir, "etcd-2", &[(Drive::Virtio, "other/out/etcd-2")]);
    let wrapper = WRAPPER.replace("DIR", dir.to_str().unwrap());
    let qemu = ChangedQemu::with_script("qemu-system-x86_64", &wrapper);
    let mut cluster =
        Cluster::start_by(qemu.imgbuild(), work.path(), &recipe, &dir.join("out"), &[]);
    let problems = [
        "no configuration disk",
        "2 configuration disks",
        "for a different system",
    ];
    for (node, problem) in NODES.into_iter().zip(problems) {
        cluster.await_console(node, 0, problem, 900);
        cluster.power_off(node);
        run(&format!("cmp {node}.qcow2 release/*.qcow2"));
    }

    let drives = [Drive::Virtio, Drive::SataCd, Drive::ScsiDisk];
    for (node, drive) in NODES.into_iter().zip(drives) {
        attach(dir, node, &[(drive, &format!("own/{node}"))]);
        cluster.command(&format!("start {node}"));
    }
    cluster.await_console("etcd-0", 0, "taking 20-etcd-0-", 900);
    cluster.power_off("etcd-0");
    cluster.command("start etcd-0");
    cluster.wait_healthy(&NODES, 1800);
    cluster.put("etcd-0", "kept", "yes");

    for node in NODES {
        cluster.power_off(node);
        attach(dir, node, &[]);
    }
    // It has its layer, and takes no other.
    attach(dir, "etcd-0", &[(Drive::Virtio, "own/etcd-2")]);
    for node in NODES {
        cluster.command(&format!("start {node}"));
    }
    cluster.wait_healthy(&NODES, 1800);
    let report = run(
        "printf '[[file]]\\npath = \"/etc/new\"\\ncontent = \"\"\\nrestart = []\\n' >>vm-3node.toml
        imgbuild deploy vm-3node.toml --out out --from release --key key.pub --store empty 2>&1",
    );
    assert!(report.contains("3 nodes updated"), "{report}");
    assert_eq!(cluster.get("etcd-2", "kept").as_deref(), Some("yes"));
    cluster.quit();
}
