//! The agent's actions, except those for etcd's data. The node must always stay bootable.

use super::harness::{Fault, Scenario};
use crate::agent::machine::{Machine, Release, TRIAL, upload};
use crate::support::nodes::sandbox::{BOOT, Sandbox};
use crate::support::{must, scratch};
use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::{
    FileRole, GenerationList, grub, list_path, next_generation, raspberry_pi, systemd_boot,
};
use std::process::Command;

/// Prints what a call leaves outside the disks: mounts, the lock, markers, and orders to systemd.
const EFFECTS: &str = "cd /run/imgbuild
    grep -E 'squashfs|initramfs' /proc/mounts | cut -d , -f 1
    flock -n agent.lock true || echo locked
    grep -s '' generation applying copying; ls trial 2>&1
    grep -osE 'systemd-run|start etcd|reboot$' /run/calls | sort -u";

/// Checks that the boot loader would select a complete generation.
fn check_bootable(machine: Machine, node: &Sandbox) -> Result<(), String> {
    let files = node.files(BOOT);
    let text = |path: &str| files.get(path).map(|bytes| str::from_utf8(bytes).unwrap());
    let next = if machine.is_uefi() {
        next_generation(
            files
                .keys()
                .filter_map(|path| systemd_boot::parse_entry_path(path)),
        )
    } else if machine == Machine::Bios {
        let choice = text(grub::ENVIRONMENT).and_then(grub::parse_environment);
        next_generation(choice.unwrap().attempts())
    } else {
        let choice = text(raspberry_pi::CHOSEN).and_then(raspberry_pi::parse_chosen);
        choice.map_or(Some(0), |choice| next_generation(choice.attempts()))
    };
    let next = next.ok_or("nothing boots")?;
    if next == 0 {
        let layers = files
            .keys()
            .filter(|path| FileRole::of_first(path) == Some(FileRole::Layer));
        return match layers.count() {
            3 => Ok(()),
            count => Err(format!("generation 0 boots with {count} layers")),
        };
    }
    let list = text(&list_path(next)).and_then(GenerationList::parse);
    for (_, digest, path) in list.ok_or(format!("generation {next} has no list"))?.files {
        if files.get(&path).map(|bytes| Digest::of(bytes)) != Some(digest) {
            return Err(format!("generation {next} boots without {path}"));
        }
    }
    Ok(())
}

/// Adds what all actions have in common.
fn on(machine: Machine, scenario: Scenario<'_>) -> Scenario<'_> {
    scenario
        .signals()
        .without(Fault::Failure)
        .without(Fault::FullDisk)
        .check(move |node| check_bootable(machine, node))
        .observe(EFFECTS)
}

fn sweep_trial(machine: Machine) {
    let node = machine.node();
    let entry = upload(&node, &machine.system(1, 1), 1).entry(1, TRIAL);
    on(machine, Scenario::agent(&node, "try 1"))
        .input(entry)
        .sweep();
    assert_eq!(node.state().next(), 1);
    node.write("/run/imgbuild/generation", "1\n");
    node.write("/run/imgbuild/trial", "");
    on(machine, Scenario::agent(&node, "take 1")).sweep();
    assert!(!node.state().on_trial);
    on(machine, Scenario::agent(&node, "keep 1"))
        .stride(2)
        .sweep();
    let old_layer = node.path(&format!("{BOOT}/layers/00-base.squashfs"));
    assert!(!old_layer.exists());
}

#[test]
fn trial_with_systemd_boot() {
    sweep_trial(Machine::Uefi);
}

#[test]
fn trial_with_grub() {
    sweep_trial(Machine::Bios);
}

#[test]
fn trial_on_a_pi() {
    sweep_trial(Machine::Pi);
}

/// Uses GRUB, where `stage` does the most work: it also writes a start file.
#[test]
fn staging_a_release() {
    let machine = Machine::Bios;
    let node = machine.node();
    let digest = Digest::of(b"x");
    let put = Scenario::agent(&node, &format!("put store/x {digest}"));
    on(machine, put).input("x").sweep();
    assert_eq!(node.boot_file("store/x"), "x");
    let release = Release::of(&machine.system(1, 1));
    release.download(&node);
    let stage = on(machine, Scenario::agent(&node, "stage")).input(&release.list);
    assert_eq!(stage.stride(3).sweep(), "staged 1\n");
}

#[test]
fn applying_a_layer() {
    let machine = Machine::Uefi;
    let node = machine.node();
    let dir = scratch();
    let script = "mkdir -p layer/srv/pki layer/usr/lib; touch -d @0 layer/usr/lib/clock-epoch
        for file in a b c; do echo new $file >layer/srv/pki/$file; done
        mksquashfs layer new.squashfs -quiet -noappend";
    must(Command::new("sh").current_dir(&dir).args(["-ec", script]));
    let layer = fs_err::read(dir.path().join("new.squashfs")).unwrap();
    node.call(&format!("put store/new {}", Digest::of(&layer)), layer);
    for file in ["a", "b", "d"] {
        node.write(&format!("/srv/pki/{file}"), "old\n");
    }

    let sums = on(machine, Scenario::agent(&node, "sums store/new")).sweep();
    assert!(sums.contains("./srv/pki/a\n"));
    let paths = "srv/pki/a\nsrv/pki/b\nsrv/pki/c\nsrv/pki/d\n";
    on(machine, Scenario::agent(&node, "apply 1 store/new"))
        .input(paths)
        .sweep();
    assert_eq!(node.sh("cat /srv/pki/*"), "new a\nnew b\nnew c\n");
    assert!(node.read("/run/calls").contains("--on-active=600 "));
    on(machine, Scenario::agent(&node, "again 10")).sweep();
    assert!(node.read("/run/calls").ends_with("start etcd.service\n"));
}
