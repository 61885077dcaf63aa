//! `imgbuild install` into a Debian that runs from RAM, with systemd, udev and mdadm.

use super::pc::{MAC, Pc};
use super::rescue::{install, prepare_rescue_system, ssh};
use crate::support::fixtures::inputs::{assert_says, own_recipe, replace_in};
use crate::support::{build, must, must_fail, run};

const DISKS: [(&str, &str); 5] = [
    ("target", "nvme,serial=TARGET,bootindex=1"),
    ("raid", "ide-hd,bus=ide.0,serial=RAID"),
    ("small", "virtio-blk-pci,serial=SMALL"),
    ("medium", "virtio-blk-pci,serial=MEDIUM"),
    ("usb", "usb-storage"),
];

const RESCUE: &str = "-m 1024 -kernel rescue/vmlinuz -initrd initrd -append 'console=ttyS0 no_timer_check quiet' \
                      -device virtio-net-pci,romfile=";

const CREATE_DISKS: &str = "xorriso -as mkisofs -quiet -o medium keys
    truncate -s 4G target raid medium usb; truncate -s 16M small";

fn refusals_change_nothing(pc: &Pc) {
    let usb = must(&mut ssh(pc, "readlink -f /dev/disk/by-id/usb-*"));
    must(&mut ssh(
        pc,
        "set -e; disk=$(echo /dev/disk/by-id/ata-*RAID); echo ,64M | sfdisk --lock $disk; udevadm settle
        mdadm --create /dev/md0 --run --level=1 --bitmap=none --raid-devices=2 $disk-part1 missing
        udevadm settle; mdadm --readonly /dev/md0; sync",
    ));
    let files = DISKS.map(|(file, _)| file);
    let before = pc.last_writes(&files);
    let refused = |arguments: &str, expected: &[&str]| {
        assert_says(
            &must_fail(&mut install(pc, "root", arguments), 10),
            expected,
        );
    };
    refused("physical.toml a", &["more than one disk", "--disk TARGET"]);
    refused(
        "physical.toml a --disk RAID --erase",
        &["in use", "mdadm --stop /dev/md0"],
    );
    refused(
        "physical.toml a --disk SMALL",
        &["too small", "--disk TARGET"],
    );
    refused(
        "physical.toml a --disk MEDIUM --erase",
        &["installer's medium", "--disk TARGET"],
    );
    refused(
        "physical.toml a --disk TARGET",
        &["several network cards", &format!("mac = \"{MAC}\"")],
    );
    // Fetch its packages now: `install` runs in a namespace without a network.
    let hybrid = own_recipe(&pc.path(""), "hybrid");
    build(hybrid.to_str().unwrap(), &pc.path("hybrid"));
    let physical = "hardware = \"physical\"";
    refused(
        &format!("hybrid.toml etcd-0 --disk {usb}"),
        &["no driver for the disk", physical],
    );
    refused(
        "hybrid.toml etcd-0 --disk TARGET",
        &["no driver for the network card", "e1000", physical],
    );

    replace_in(&pc.path("physical.toml"), "# network.mac", "network.mac");
    must(&mut ssh(pc, "mdadm --stop /dev/md0"));
    refused(
        "physical.toml a --disk RAID",
        &["not blank", "--disk RAID --erase"],
    );
    must(&mut install(
        pc,
        "user",
        &format!("physical.toml a --dry-run --disk {usb}"),
    ));
    must(&mut ssh(pc, "sync"));
    assert_eq!(pc.last_writes(&files), before);
}

/// Cuts the connection after some MB.
fn interrupt(pc: &Pc, arguments: &str) {
    let proxy = "--ssh-option=ProxyCommand=sh -c 'stdbuf -o0 head -c 6000000 | socat - TCP:%h:%p'";
    let error = must_fail(install(pc, "root", arguments).arg(proxy), 10);
    assert_says(&error, &["run the same command again to finish"]);
}

#[test]
fn installs_from_a_rescue_system_and_ends_healthy() {
    let pc = Pc::new(&format!("# network.mac = \"{MAC}\""));
    let built = pc.build(&[]);
    assert_says(&built, &["install physical.toml a root@203.0.113.5"]);
    prepare_rescue_system(&pc);
    pc.sh(CREATE_DISKS);
    let mut rescue = pc.start(&DISKS, RESCUE);
    rescue.wait_until("ssh", |_| {
        run(&mut ssh(&pc, "udevadm settle")).status.success()
    });
    refusals_change_nothing(&pc);

    // udev must not assemble the stopped RAID again while its disk is written.
    interrupt(&pc, "physical.toml a --disk RAID --erase");
    must(&mut ssh(&pc, "udevadm settle; ! grep ^md /proc/mdstat"));

    let arguments = "physical.toml a --disk TARGET";
    interrupt(&pc, arguments);
    assert_says(&pc.sh("head -c 60 target"), &["unfinished installation"]);
    let sum = |text: String| -> u64 { text.lines().map(|line| line.parse::<u64>().unwrap()).sum() };
    let received = || {
        sum(must(&mut ssh(
            &pc,
            "cat /sys/class/net/e*/statistics/rx_bytes",
        )))
    };
    let before = received();
    let progress = must_fail(install(&pc, "user", arguments).arg("--no-reboot"), 0);
    assert_says(&progress, &["writing", "verifying"]);
    let (sent, content) = (
        received() - before,
        512 * sum(pc.sh("stat -c %b out/a.img")),
    );
    eprintln!("{progress}sent {sent} bytes for {content} bytes of content");
    assert!(sent > content / 2 && sent * 10 <= content * 11);
    pc.assert_equals_flash("target");

    std::thread::scope(|scope| {
        let command = scope.spawn(|| must(&mut install(&pc, "root", arguments)));
        rescue.wait_until("a reboot", |rescue| {
            rescue.is_off() || command.is_finished()
        });
        let _node = pc.start(&DISKS, "-m 512");
        assert_says(
            &command.join().unwrap(),
            &["already contains the image", "a is healthy"],
        );
        must(&mut pc.imgbuild("status physical.toml"));
    });
}
