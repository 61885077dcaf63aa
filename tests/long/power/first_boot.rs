//! Power that comes and goes: cuts in the middle of a first boot, reboots and larger disks. The disk is
//! one that a BIOS and UEFI start (`image.firmware = "hybrid"`): UEFI does until the disk becomes
//! larger, then a BIOS.

use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::power_cut::{Cut, FILE_SYSTEM, PARTITION, SYSTEMD, await_console, cut_off};
use crate::support::{any_image, build, must, repository, run, scratch, tool};
use std::path::{Path, PathBuf};
use std::process::Command;

const NODE: &str = "etcd-0";

const MIB: u64 = 1 << 20;

/// One in each step of a first boot.
const CUTS: [Cut; 7] = [
    (&[PARTITION], 0),
    (&[PARTITION, FILE_SYSTEM, SYSTEMD], 300),
    (&[FILE_SYSTEM, SYSTEMD], 0),
    (&[FILE_SYSTEM, SYSTEMD], 200),
    (&[FILE_SYSTEM, SYSTEMD], 600),
    (&[SYSTEMD, REPORT], 1000),
    (&["etcd=activating", "etcd=active"], 500),
];

const REPORT: &str = "imgbuild: node=";

#[test]
fn a_node_survives_power_cuts_reboots_and_a_larger_disk() {
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = hybrid();
    build(recipe.to_str().unwrap(), out.path());
    judge_image(&any_image(out.path()));
    let disk = work.path().join(NODE).join("disk.img");
    let start = |firmware: &str| {
        let options = [
            "--disk-size",
            "2G",
            "--memory",
            "256",
            "--firmware",
            firmware,
        ];
        Cluster::start_in(work.path(), &recipe, out.path(), &options)
    };

    // First boots that the power does not let finish, and then one that it does.
    let mut cluster = start("uefi");
    let interrupted = cut_off(&mut cluster, NODE, &CUTS);
    assert!(interrupted.contains(&FILE_SYSTEM), "{interrupted:?}");
    cluster.command(&format!("start {NODE}"));
    let mut console = healthy(&mut cluster);
    assert_eq!(started_by(&mut console), "UEFI\n/dev/vda3");
    judge_from_inside(&mut console);

    // A reboot: /etc is as the image has it, /var and the cluster's data are kept.
    let size = var_size(&mut console);
    console
        .run("echo x >/etc/probe; echo y >/var/probe; echo other >/proc/sys/kernel/hostname; sync");
    cluster.put(NODE, "kept", "through everything");
    let before = cluster.console(NODE).len();
    console.type_line("systemctl reboot");
    await_console(&mut cluster, NODE, before, &["imgbuild: booting from"], 300);
    drop(console);
    let mut console = healthy_since(&mut cluster, before);
    assert_eq!(console.run("cat /var/probe"), "y");
    console.run("test ! -e /etc/probe");
    assert_eq!(console.run("cat /etc/hostname; uname -n"), "etcd-0\netcd-0");
    assert_eq!(
        cluster.get(NODE, "kept").as_deref(),
        Some("through everything")
    );
    assert_eq!(var_size(&mut console), size);
    console.run("sync");
    drop(console);
    cluster.quit();
    judge_disk(&disk, 2048 * MIB, dir.path());

    // The disk becomes larger, as when a card is copied to a larger one, and a BIOS starts it.
    let file = fs_err::OpenOptions::new().write(true).open(&disk).unwrap();
    file.set_len(3072 * MIB).unwrap();
    drop(file);
    let before = fs_err::metadata(work.path().join(NODE).join("console.log"));
    let before = usize::try_from(before.unwrap().len()).unwrap();
    let mut cluster = start("bios");
    let mut console = healthy_since(&mut cluster, before);
    assert_eq!(started_by(&mut console), "BIOS\n/dev/vda3");
    let grown = var_size(&mut console) - size;
    assert!(grown > 960 * MIB, "/var grew by {grown} bytes of 1 GiB");
    assert_eq!(console.run("cat /var/probe"), "y");
    assert_eq!(
        cluster.get(NODE, "kept").as_deref(),
        Some("through everything")
    );
    console.run("sync");
    drop(console);
    cluster.quit();
    judge_disk(&disk, 3072 * MIB, dir.path());
}

/// Waits until the node is healthy and says that nothing is wrong with it; its console.
#[track_caller]
fn healthy(cluster: &mut Cluster) -> Console {
    let before = cluster.console(NODE).len();
    healthy_since(cluster, before)
}

/// As [`healthy`], of the boot that begins after so many bytes of the console.
#[track_caller]
fn healthy_since(cluster: &mut Cluster, before: usize) -> Console {
    await_console(cluster, NODE, before, &["state=running"], 600);
    cluster.wait_healthy(&[NODE], 300);
    cluster.wait_clean(&[NODE], 300);
    let shown = cluster.console(NODE);
    let since = &shown[before..];
    for bad in ["imgbuild-err:", "imgbuild-failed:", "CANNOT START"] {
        assert!(!since.contains(bad), "{since}");
    }
    Console::connect(&cluster.console_socket(NODE), 120)
}

/// What root finds on a running node.
fn judge_from_inside(console: &mut Console) {
    assert_eq!(console.run("stat -fc %T /"), "overlayfs");
    assert_eq!(console.run("stat -fc %T /var"), "ext2/ext3");
    assert_eq!(console.run("id -u"), "0");
    // etcdctl needs no flags.
    let health = console.run("etcdctl endpoint health --cluster");
    assert!(health.contains("is healthy"), "{health}");
    let members = console.run("etcdctl member list");
    assert!(
        members.contains("started, etcd-0, https://10.43.0.10:2380"),
        "{members}"
    );
    assert_eq!(console.run("etcdctl put from-inside one"), "OK");
    assert_eq!(
        console.run("etcdctl get from-inside --print-value-only"),
        "one"
    );
    // The keys are etcd's and nobody else's.
    let pki = "/etc/kubernetes/pki";
    let keys = console.run(&format!("stat -c '%a %U %n' {pki}/*.key {pki}/*/*.key"));
    for key in ["server", "peer"] {
        let line = format!("600 etcd /etc/kubernetes/pki/etcd/{key}.key");
        assert!(keys.lines().any(|it| it == line), "{keys}");
    }
    assert!(keys.lines().all(|line| line.starts_with("600 ")), "{keys}");
    assert_eq!(
        console.run("stat -c '%a %U:%G' /var/lib/etcd"),
        "700 etcd:etcd"
    );
}

/// The size of the file system of /var in bytes.
fn var_size(console: &mut Console) -> u64 {
    let size = console.run("df -B1 --output=size /var | tail -n 1");
    size.trim().parse().unwrap_or_else(|_| panic!("{size}"))
}

fn hybrid() -> PathBuf {
    repository().join("tests/recipes/hybrid.toml")
}

/// By which firmware a node was started, and what /var is.
fn started_by(console: &mut Console) -> String {
    console.run(
        "test -d /sys/firmware/efi && echo UEFI || echo BIOS; \
         while read -r device place rest; do \
         if [ \"$place\" = /var ]; then echo \"$device\"; fi; done </proc/mounts",
    )
}

/// The partitions of a disk as sfdisk sees them.
fn partitions(disk: &Path) -> Vec<serde_json::Value> {
    let json = must(Command::new("sfdisk").arg("--json").arg(disk));
    let mut table: serde_json::Value = serde_json::from_str(&json).unwrap();
    let partitions = table["partitiontable"]["partitions"].take();
    serde_json::from_value(partitions).unwrap()
}

fn text(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Asks sgdisk and sfdisk about the image: a partition for GRUB stands behind the boot partition.
#[track_caller]
fn judge_image(image: &Path) {
    let file = image.to_str().unwrap();
    assert!(tool("sgdisk", &["-v", file]).contains("No problems found"));
    assert!(tool("sfdisk", &["--verify", file]).contains("No errors detected"));
    let partitions = partitions(image);
    let names: Vec<&str> = partitions.iter().map(|one| text(&one["name"])).collect();
    assert_eq!(names, ["boot", "bios"]);
    assert_eq!(
        text(&partitions[1]["type"]),
        "21686148-6449-6E6F-744E-656564454649"
    );
}

/// Asks sgdisk, e2fsck and dumpe2fs about a disk whose node is off.
#[track_caller]
fn judge_disk(disk: &Path, length: u64, scratch: &Path) {
    assert_eq!(fs_err::metadata(disk).unwrap().len(), length);
    let verdict = must(Command::new("sgdisk").arg("-v").arg(disk));
    assert!(verdict.contains("No problems found"), "{verdict}");
    let partitions = partitions(disk);
    let names: Vec<&str> = partitions.iter().map(|one| text(&one["name"])).collect();
    assert_eq!(names, ["boot", "bios", "state"]);
    let number = |key: &str| partitions[2][key].as_u64().unwrap() * 512;
    let (start, size) = (number("start"), number("size"));
    let left = length - start - size;
    assert!(
        left <= 2 * MIB,
        "{left} bytes are left behind the state partition"
    );

    let state = scratch.join("state.img");
    let range = [
        "bs=1M",
        "iflag=skip_bytes,count_bytes",
        "conv=sparse",
        "status=none",
    ];
    must(
        Command::new("dd")
            .arg(format!("if={}", disk.display()))
            .arg(format!("of={}", state.display()))
            .args(range)
            .arg(format!("skip={start}"))
            .arg(format!("count={size}")),
    );
    // A node that was switched off leaves a journal to replay; then nothing may be wrong.
    let replay = run(Command::new("e2fsck").args(["-f", "-p"]).arg(&state));
    let text = String::from_utf8_lossy(&replay.stdout).into_owned();
    assert!(matches!(replay.status.code(), Some(0 | 1)), "{text}");
    must(Command::new("e2fsck").args(["-f", "-n"]).arg(&state));
    let header = must(Command::new("dumpe2fs").arg("-h").arg(&state));
    let field = |name: &str| {
        let line = header.lines().find_map(|line| line.strip_prefix(name));
        line.unwrap_or_else(|| panic!("no {name} in {header}"))
            .trim()
    };
    assert_eq!(field("Filesystem volume name:"), "state");
    let blocks: u64 = field("Block count:").parse().unwrap();
    let block: u64 = field("Block size:").parse().unwrap();
    assert_eq!(blocks * block, size / block * block);
    fs_err::remove_file(state).unwrap();
}
