//! Checks that an agent call can be killed at any point: the node stays bootable, and retrying the
//! call completes it.

use super::machine::{Machine, Release, TRIAL, upload};
use crate::support::nodes::sandbox::{BOOT, Sandbox};
use crate::support::{must, scratch};
use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::{
    FileRole, GenerationList, grub, list_path, next_generation, raspberry_pi, systemd_boot,
};
use std::process::Command;

const FORKS: &str = "clone,clone3,fork,vfork";

/// Checks that the boot loader would select a complete generation.
fn assert_bootable(machine: Machine, node: &Sandbox, when: &str) {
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
    let next = next.unwrap_or_else(|| panic!("{when}: nothing boots"));
    if next == 0 {
        let layers = files
            .keys()
            .filter(|path| FileRole::of_first(path) == Some(FileRole::Layer));
        assert_eq!(layers.count(), 3, "{when}");
        return;
    }
    let list = text(&list_path(next)).and_then(GenerationList::parse);
    for (_, digest, path) in list
        .unwrap_or_else(|| panic!("{when}: no list {next}"))
        .files
    {
        assert_eq!(
            files.get(&path).map(|bytes| Digest::of(bytes)),
            Some(digest),
            "{when}: {path}"
        );
    }
}

/// Captures the output and side effects of a finished call.
fn outcome(node: &Sandbox, output: String) -> impl PartialEq + std::fmt::Debug + use<> {
    let mounts_and_lock = node.sh(
        "grep -E 'squashfs|initramfs' /proc/mounts; flock -n /run/imgbuild/agent.lock true || echo locked",
    );
    let markers = ["generation", "trial", "applying", "copying"]
        .map(|name| fs_err::read_to_string(node.path(&format!("/run/imgbuild/{name}"))).ok());
    let calls = node.read("/run/calls");
    let effects = ["systemd-run", "start etcd"].map(|call| calls.contains(call));
    (
        output,
        node.files(BOOT),
        node.files("/srv"),
        mounts_and_lock,
        markers,
        effects,
    )
}

/// Kills the agent at every `stride`th fork, retries the call, and compares the result with that of
/// an uninterrupted call. Leaves the node in the final state and returns the call's output.
fn interrupt(machine: Machine, node: &Sandbox, action: &str, input: &str, stride: usize) -> String {
    node.sh(&format!(
        "rm -rf /run/saved; mkdir /run/saved; cp -a {BOOT} /srv /run/imgbuild /run/saved; : >/run/calls"
    ));
    let output = node.call(action, input);
    let expected = outcome(node, output.clone());
    // The other signals differ from KILL only in that the agent's traps run.
    for (signal, stride) in [
        ("KILL", stride),
        ("TERM", 5 * stride),
        ("HUP", 7 * stride),
        ("PIPE", 9 * stride),
    ] {
        for step in (1..).step_by(stride) {
            node.edit_boot(
                "rm -rf ./* /srv/* /run/imgbuild; cp -a /run/saved/boot/. .; \
                 cp -a /run/saved/srv /; cp -a /run/saved/imgbuild /run; : >/run/calls",
            );
            let trace = format!("trace={FORKS}");
            let inject = format!("inject={FORKS}:signal={signal}:when={step}");
            let strace = [
                "strace",
                "-qq",
                "-o",
                "/run/trace",
                "-e",
                "signal=none",
                "-e",
                &trace,
                "-e",
                &inject,
            ];
            node.try_call(&strace, action, input.as_bytes());
            if node.read("/run/trace").lines().count() < step {
                assert!(step > 1, "{action} was never interrupted");
                break;
            }
            let when = format!("{machine:?}, {action}: {signal} at fork {step}");
            assert_bootable(machine, node, &when);
            assert_eq!(outcome(node, node.call(action, input)), expected, "{when}");
        }
    }
    output
}

fn interrupt_trial(machine: Machine) {
    let node = machine.node();
    let entry = upload(&node, &machine.system(1, 1), 1).entry(1, TRIAL);
    interrupt(machine, &node, "try 1", &entry, 1);
    assert_eq!(node.state().next(), 1);
    node.write("/run/imgbuild/generation", "1\n");
    node.write("/run/imgbuild/trial", "");
    interrupt(machine, &node, "take 1", "", 1);
    assert!(!node.state().on_trial);
    interrupt(machine, &node, "keep 1", "", 2);
    assert!(
        !node
            .path(&format!("{BOOT}/layers/00-base.squashfs"))
            .exists()
    );
}

#[test]
fn trial_survives_interruption_with_systemd_boot() {
    interrupt_trial(Machine::Uefi);
}

#[test]
fn trial_survives_interruption_with_grub() {
    interrupt_trial(Machine::Bios);
}

#[test]
fn trial_survives_interruption_on_a_pi() {
    interrupt_trial(Machine::Pi);
}

/// Uses GRUB, where `stage` does the most work: it also writes a start file.
#[test]
fn staging_a_release_survives_interruption() {
    let machine = Machine::Bios;
    let node = machine.node();
    interrupt(
        machine,
        &node,
        &format!("put store/x {}", Digest::of(b"x")),
        "x",
        1,
    );
    assert_eq!(node.boot_file("store/x"), "x");
    let release = Release::of(&machine.system(1, 1));
    release.download(&node);
    assert_eq!(
        interrupt(machine, &node, "stage", &release.list, 3),
        "staged 1\n"
    );
}

#[test]
fn applying_a_layer_survives_interruption() {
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

    assert!(interrupt(machine, &node, "sums store/new", "", 1).contains("./srv/pki/a\n"));
    let paths = "srv/pki/a\nsrv/pki/b\nsrv/pki/c\nsrv/pki/d\n";
    interrupt(machine, &node, "apply 1 store/new", paths, 1);
    assert_eq!(node.sh("cat /srv/pki/*"), "new a\nnew b\nnew c\n");
    assert!(node.read("/run/calls").contains("--on-active=600 "));
    interrupt(machine, &node, "again 10", "", 1);
    assert!(node.read("/run/calls").ends_with("start etcd.service\n"));
}
