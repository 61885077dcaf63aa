//! A server with several network cards and a used disk. It has a live system with Dropbear, and
//! boots its disk through rEFInd.

use super::pc::{MAC, Pc, Running};
use super::rescue::{install, prepare_rescue_system, ssh};
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::vm::screen::boot_error;
use crate::support::{must, run};

/// The firmware looks only at disks that are in its boot order.
const TARGET: (&str, &str) = ("target", "nvme,serial=TARGET,bootindex=2");
const LIVE_MEDIUM: (&str, &str) = ("medium", "virtio-blk-pci,serial=MEDIUM");
const REFIND: (&str, &str) = ("refind", "virtio-blk-pci,bootindex=1");

/// These have the same driver as the connected card, so the kernel names the three in order.
const OTHER_CARDS: &str =
    "-device e1000,romfile=,mac=52:54:00:00:00:02 -device e1000,romfile=,mac=52:54:00:00:00:03";
const LIVE: &str = "-m 1024 -kernel rescue/vmlinuz -initrd initrd -append 'console=ttyS0 no_timer_check quiet boot=live'";
const UEFI: &str = "-m 512 -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd \
    -drive if=pflash,format=raw,snapshot=on,file=/usr/share/OVMF/OVMF_VARS_4M.fd";

/// rEFInd has its default settings, except that it does not wait.
const CREATE_DISKS: &str = "cat rescue/live.cpio >>initrd; truncate -s 2G target; truncate -s 16M medium refind
    mformat -i medium; mformat -i refind; mmd -i refind EFI EFI/BOOT; mcopy -i refind rescue/refind.efi ::EFI/BOOT/BOOTX64.EFI
    printf 'timeout 1\\ntextonly\\n' | mcopy -i refind - ::EFI/BOOT/refind.conf";

/// Leaves a ZFS pool in the disk's last partition, mounts the live medium, and replaces the ssh server.
const SET_UP: &str = "set -e; PATH=$PATH:/usr/sbin
    printf 'label: gpt\\n,\\n' | sfdisk -q --lock /dev/nvme0n1; udevadm settle
    modprobe fuse; zfs-fuse --no-kstat-mount </dev/null >/dev/null 2>&1
    until zpool list; do sleep 1; done; zpool create -f -m none old /dev/nvme0n1p1; zpool export old
    blkid -p /dev/nvme0n1p1 | grep zfs_member
    mount --mkdir -o ro /dev/vda /run/live/medium
    mkdir -p /root/.ssh; cp /etc/ssh/authorized_keys /root/.ssh
    dropbearconvert openssh dropbear /etc/ssh/ssh_host_ed25519_key /run/key
    systemctl stop ssh.service; systemd-run dropbear -F -r /run/key";

/// The connected card must swap names with the second one.
const FIRST_NAMES: &str = "network.interface = \"eth1\"";

/// lan1 is a USB adapter that is plugged in later.
const MORE_NAMES: &str = r#"
[[node.network.card]]
name = "lan0"
mac = "52:54:00:00:00:03"

[[node.network.card]]
name = "lan1"
mac = "40:54:00:00:00:04"

[[node.network.bond]]
name = "bond0"
interfaces = ["lan0", "lan1"]

[[firewall.input]]
from = ["eth1"]
ports = ["tcp/8080"]
"#;

const LIST_CARDS: &str = r#"cd /sys/class/net; for card in *; do [ ! -e $card/device ] ||
    echo $card $(cat $card/bonding_slave/perm_hwaddr 2>/dev/null || cat $card/address) $(readlink $card/master | tail -c 6); done"#;

fn run_on_node(pc: &Pc, script: &str) -> String {
    must(pc.imgbuild("ssh physical.toml a -- -i key").arg(script))
}

fn boot_through_refind(pc: &Pc) -> Running {
    pc.start(&[REFIND, TARGET], &format!("{UEFI} {OTHER_CARDS}"))
}

fn install_from_the_live_system(pc: &Pc) {
    let mut live = pc.start(&[LIVE_MEDIUM, TARGET], &format!("{LIVE} {OTHER_CARDS}"));
    live.wait_until("ssh", |_| {
        run(&mut ssh(pc, "udevadm settle")).status.success()
    });
    must(&mut ssh(pc, SET_UP));
    live.wait_until("Dropbear", |_| {
        let output = run(&mut ssh(pc, "cat /proc/$PPID/comm"));
        output.stdout == b"dropbear\n"
    });
    // An orderly shutdown would end in this prompt.
    run(&mut ssh(
        pc,
        "timeout 20 /usr/lib/systemd/system-shutdown/live-tools.shutdown",
    ));
    live.expect("press ENTER");
    std::thread::scope(|scope| {
        let arguments = "physical.toml a --disk TARGET --erase --timeout 1500";
        let command = scope.spawn(|| must(&mut install(pc, "root", arguments)));
        live.wait_until("a reboot", |live| {
            assert_eq!(live.console().matches("press ENTER").count(), 1);
            live.is_off() || command.is_finished()
        });
        drop(live);
        let mut node = boot_through_refind(pc);
        node.expect("state=running failed=0 err=0");
        assert_says(&command.join().unwrap(), &["a is healthy"]);
        assert!(!run_on_node(pc, "cat /proc/cmdline").contains("ttyS"));
        assert_eq!(
            run_on_node(pc, LIST_CARDS),
            "eth0 52:54:00:00:00:02\neth1 52:54:00:00:00:01\neth2 52:54:00:00:00:03\n"
        );
        deploy_more_names(pc, node);
    });
}

fn deploy_more_names(pc: &Pc, mut node: Running) {
    let recipe = pc.path("physical.toml");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, text + MORE_NAMES).unwrap();
    pc.build(&[]);
    let mut node = std::thread::scope(|scope| {
        let deploy = scope.spawn(|| must(&mut pc.imgbuild("deploy physical.toml --yes --out out")));
        node.wait_until("a reboot", |node| node.is_off() || deploy.is_finished());
        drop(node);
        let mut node = boot_through_refind(pc);
        node.expect("generation 1");
        deploy.join().unwrap();
        node
    });
    pc.tell_monitor("device_add usb-net,mac=40:54:00:00:00:04");
    let expected = "eth0 52:54:00:00:00:02\neth1 52:54:00:00:00:01\nlan0 52:54:00:00:00:03 bond0\nlan1 40:54:00:00:00:04 bond0\n";
    node.wait_until(expected, |_| run_on_node(pc, LIST_CARDS) == expected);
    assert_says(
        &run_on_node(pc, "nft list ruleset"),
        &["iifname \"eth1\" tcp dport 8080"],
    );
    must(&mut pc.imgbuild("status physical.toml"));
    press_the_power_button(pc, node);
}

fn press_the_power_button(pc: &Pc, mut node: Running) {
    let start = run_on_node(
        pc,
        "cat /sys/class/block/$(basename $(findmnt -no SOURCE /var))/start",
    );
    let offset = start.trim().parse::<u64>().unwrap() * 512;
    let needs_recovery = || {
        let header = pc.sh(&format!("/usr/sbin/dumpe2fs -h 'target?offset={offset}'"));
        header.contains("needs_recovery")
    };
    assert!(needs_recovery());
    pc.tell_monitor("system_powerdown");
    node.wait_until("the power to go off", Running::is_off);
    assert!(!needs_recovery());
}

/// Without this file, as on disks of earlier versions, rEFInd starts the kernel itself.
fn boot_without_options(pc: &Pc) {
    pc.sh("mdel -i target@@1M ::vmlinuz.efi.signed");
    let mut node = boot_through_refind(pc);
    let reason = "the kernel was started without its options";
    node.expect(reason);
    while !node.is_off() && !node.console().contains("rebooting in") {
        std::thread::sleep(std::time::Duration::from_secs(1));
    }
    assert_says(&boot_error(&pc.path("target")).unwrap(), &[reason]);
}

#[test]
fn is_installed_takes_a_deploy_and_obeys_its_power_button() {
    let pc = Pc::new(&format!("{FIRST_NAMES}\nnetwork.mac = \"{MAC}\""));
    pc.build(&[]);
    prepare_rescue_system(&pc);
    let keys = format!("[access]\nssh_keys = [{:?}]", pc.sh("cat key.pub").trim());
    replace_in(&pc.path("physical.toml"), "[access]", &keys);
    pc.build(&[]);
    pc.sh(CREATE_DISKS);
    install_from_the_live_system(&pc);
    boot_without_options(&pc);
}
