//! Tests for the options that keep emulation fast. Without them, a boot only succeeds on an idle
//! host.

use super::*;
use imgbuild_base::{Epoch, Meta, TreePath};

fn command_line(kind: MachineKind, accelerator: Accelerator, cpus: u16) -> String {
    let scratch = tempfile::tempdir().unwrap();
    let mut boot = Tree::new();
    for (name, text) in [
        ("config.txt", "kernel=vmlinuz"),
        ("cmdline.txt", "quiet"),
        ("vmlinuz", ""),
        ("bcm2836-rpi-2-b.dtb", ""),
        ("bcm2837-rpi-3-b.dtb", ""),
    ] {
        let meta = Meta::root(0o644, Epoch::ZERO);
        boot.put_file(TreePath::new(name).unwrap(), meta, text);
    }
    let machine = Machine {
        kind,
        accelerator,
        disk: "disk".into(),
        data_disks: Vec::new(),
        memory: 256,
        cpus,
        mac: [2; 6],
        network: "network".into(),
        mtu: 1500,
        console: "console.log".into(),
        console_socket: "console".into(),
        journal: "journal".into(),
        scratch: scratch.path().into(),
        clock: None,
        unlock: None,
    };
    let arguments = machine.arguments(Some(&boot)).unwrap();
    arguments.join(" ".as_ref()).into_string().unwrap()
}

#[test]
fn pi_models_use_one_cpu() {
    for (kind, chip) in [
        (MachineKind::Raspi2b, "bcm2836"),
        (MachineKind::Raspi3b, "bcm2837"),
    ] {
        let line = command_line(kind, Accelerator::Tcg, 1);
        let one = format!("-accel tcg,thread=single -global {chip}.enabled-cpus=1");
        assert!(line.contains(&one) && line.contains("nr_cpus=1"), "{line}");
    }
}

#[test]
fn aslr_is_disabled_only_under_tcg() {
    let kind = MachineKind::PiOnVirt(Arch::Arm64);
    assert!(command_line(kind, Accelerator::Tcg, 1).contains("quiet norandmaps"));
    assert!(!command_line(kind, Accelerator::Kvm, 1).contains("norandmaps"));
}

#[test]
fn processors_are_limited_to_those_of_the_board() {
    let generic = command_line(MachineKind::PiOnVirt(Arch::Arm64), Accelerator::Tcg, 6);
    assert!(generic.contains("-smp 6"), "{generic}");
    let board = command_line(MachineKind::Raspi3b, Accelerator::Tcg, 6);
    assert!(board.contains("enabled-cpus=4") && board.contains("nr_cpus=4"));
}
