//! Power cuts during the first boot, followed by reboots and a disk resize. The disk supports both
//! BIOS and UEFI (`image.firmware = "hybrid"`). It boots through UEFI before the resize and through
//! BIOS afterwards.

use crate::support::fixtures::inputs::{own_recipe, replace_in};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::power_cut::{
    BOOT_FILE_SYSTEM, BOOT_PARTITION, Cut, FILE_SYSTEM, PARTITION, SYSTEMD, await_console, cut_off,
};
use crate::support::{any_image, build, must, run, scratch, tool};
use std::assert_matches;
use std::path::Path;
use std::process::Command;

const NODE: &str = "etcd-0";

const MIB: u64 = 1 << 20;

/// One power cut for each step of the first boot.
const CUTS: [Cut; 9] = [
    (&[BOOT_PARTITION], 300),
    (&[BOOT_FILE_SYSTEM, PARTITION], 100),
    (&[PARTITION, FILE_SYSTEM], 0),
    (&[PARTITION, FILE_SYSTEM, SYSTEMD], 300),
    (&[FILE_SYSTEM, SYSTEMD], 0),
    (&[FILE_SYSTEM, SYSTEMD], 200),
    (&[FILE_SYSTEM, SYSTEMD], 600),
    (&[SYSTEMD, REPORT], 1000),
    (&["etcd=activating", "etcd=active"], 500),
];

const REPORT: &str = "imgbuild: node=";

#[test]
fn node_survives_power_cuts_reboots_and_a_disk_resize() {
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = own_recipe(dir.path(), "hybrid");
    // With its default headroom, the boot partition would not have to grow on this disk.
    replace_in(&recipe, "[image]\n", "[image]\nboot_reserve = 'minimal'\n");
    build(recipe.to_str().unwrap(), out.path());
    check_image(&any_image(out.path()));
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

    // Interrupt several first boots, then let one finish.
    let mut cluster = start("uefi");
    let interrupted = cut_off(&mut cluster, NODE, &CUTS);
    assert!(interrupted.contains(&FILE_SYSTEM), "{interrupted:?}");
    cluster.command(&format!("start {NODE}"));
    let mut console = healthy(&mut cluster);
    assert_eq!(started_by(&mut console), "UEFI\n/dev/vda3");
    check_running_node(&mut console);

    // A reboot resets /etc to the image's contents, but keeps /var and the cluster's data.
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
    check_disk(&disk, 2048 * MIB, dir.path());

    // Grow the disk, as if the card were copied to a larger one, and boot it through BIOS.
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
    check_disk(&disk, 3072 * MIB, dir.path());
}

/// Waits until the node is healthy and reports no errors, then returns its console.
#[track_caller]
fn healthy(cluster: &mut Cluster) -> Console {
    let before = cluster.console(NODE).len();
    healthy_since(cluster, before)
}

/// Like [`healthy`], but for the boot that starts at byte offset `before` in the console log.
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

/// Checks the state of a running node from a root shell.
fn check_running_node(console: &mut Console) {
    assert_eq!(console.run("stat -fc %T /"), "overlayfs");
    assert_eq!(console.run("stat -fc %T /var"), "ext2/ext3");
    assert_eq!(console.run("id -u"), "0");
    // An eighth of the disk, less the allocation tables.
    let boot = console.run("echo $(($(stat -fc '%b * %S' /boot/) >> 20))");
    assert!((245..256).contains(&boot.parse::<u32>().unwrap()), "{boot}");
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
    // Keys are readable only by their owner, and etcd owns its own.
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

/// Returns the size of the /var file system in bytes.
fn var_size(console: &mut Console) -> u64 {
    let size = console.run("df -B1 --output=size /var | tail -n 1");
    size.trim().parse().unwrap_or_else(|_| panic!("{size}"))
}

/// Returns the firmware type that booted the node and the device mounted at /var.
fn started_by(console: &mut Console) -> String {
    console.run(
        "test -d /sys/firmware/efi && echo UEFI || echo BIOS; \
         while read -r device place rest; do \
         if [ \"$place\" = /var ]; then echo \"$device\"; fi; done </proc/mounts",
    )
}

/// Returns the partitions of a disk as reported by sfdisk.
fn partitions(disk: &Path) -> Vec<serde_json::Value> {
    let json = must(Command::new("sfdisk").arg("--json").arg(disk));
    let mut table: serde_json::Value = serde_json::from_str(&json).unwrap();
    let partitions = table["partitiontable"]["partitions"].take();
    serde_json::from_value(partitions).unwrap()
}

fn text(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Verifies the image with sgdisk and sfdisk, and checks that a GRUB partition follows the boot
/// partition.
#[track_caller]
fn check_image(image: &Path) {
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

/// Verifies the disk of a powered-off node with sgdisk, e2fsck and dumpe2fs.
#[track_caller]
fn check_disk(disk: &Path, length: u64, scratch: &Path) {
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
    // Powering off leaves a journal to replay. After that, the file system must be clean.
    let replay = run(Command::new("e2fsck").args(["-f", "-p"]).arg(&state));
    let text = String::from_utf8_lossy_owned(replay.stdout);
    assert_matches!(replay.status.code(), Some(0 | 1), "{text}");
    must(Command::new("e2fsck").args(["-f", "-n"]).arg(&state));
    let header = must(Command::new("dumpe2fs").arg("-h").arg(&state));
    let field = |name: &str| {
        header
            .lines()
            .find_map(|line| line.strip_prefix(name))
            .unwrap_or_else(|| panic!("no {name} in {header}"))
            .trim()
    };
    assert_eq!(field("Filesystem volume name:"), "state");
    let blocks: u64 = field("Block count:").parse().unwrap();
    let block: u64 = field("Block size:").parse().unwrap();
    assert_eq!(blocks * block, size / block * block);
    fs_err::remove_file(state).unwrap();
}
