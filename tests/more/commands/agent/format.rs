//! Checks that the agent and the initramfs match `imgbuild_formats::boot_partition` byte for byte.

use super::machine::{Machine, PI_SETTINGS, Release, TRIAL, refusal, upload};
use crate::support::nodes::sandbox::{AGENT, BOOT, Files, Sandbox};
use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::{
    BootAttempts, Choice, FIRST_START, FileRole, GenerationList, NODE_LAYER_PREFIX,
    confirmed_generation, grub, list_path, raspberry_pi, systemd_boot,
};
use imgbuild_operate::deploy::NewGeneration;
use imgbuild_operate::node::BootSelector;
use std::collections::BTreeMap;

const ON_TRIAL: Choice = Choice {
    good: 0,
    next: 1,
    tries: 1,
    trial_seconds: Some(TRIAL.as_secs()),
};

const STATES: &str = "generations/states";

fn pad_states(lines: &str) -> Vec<u8> {
    format!("{lines:511}\n").into()
}

fn assert_boot_partition(node: &Sandbox, expected: &Files, when: &str) {
    let text = |files: &Files| -> BTreeMap<String, String> {
        files
            .iter()
            .map(|(path, content)| (path.clone(), String::from_utf8(content.clone()).unwrap()))
            .collect()
    };
    assert_eq!(text(&node.files(BOOT)), text(expected), "{when}");
}

/// Checks that both the Rust code and the agent expect this generation to boot next.
fn assert_next(node: &Sandbox, expected: u32) {
    assert_eq!(node.state().next_to_boot(), expected);
    let script = format!(
        "for part in {AGENT}.d/common {AGENT}.d/*; do . $part; done; detect_loader; next_generation"
    );
    assert_eq!(node.sh(&script).trim(), expected.to_string());
}

fn confirmed(node: &Sandbox) -> Option<u32> {
    let files = node.files(BOOT);
    let text = |path| files.get(path).map(|bytes| str::from_utf8(bytes).unwrap());
    let paths = files.keys().map(String::as_str);
    confirmed_generation(text(raspberry_pi::CHOSEN), text(grub::ENVIRONMENT), paths)
}

/// Runs the initramfs code that selects a generation on a Pi. Returns
/// `GENERATION ON_TRIAL TRIAL_SECONDS` and the layers.
fn run_pi_initramfs(node: &Sandbox) -> (String, Vec<String>) {
    let output = node.sh(r#"
        MEDIA=/run/initramfs GENERATION= ON_TRIAL= TRIAL_SECONDS=600
        . /overlays/initramfs/generations
        . /overlays/initramfs/raspberry-pi
        digest() { sha256sum | sed 's/ .*//'; }
        say() { :; }
        reboot() { echo reboot; exit; }
        choose_generation
        echo "$GENERATION" >/run/imgbuild/generation
        echo "$GENERATION ${ON_TRIAL:-no} $TRIAL_SECONDS"
        list_layers || echo damaged
    "#);
    let mut lines = output
        .lines()
        .map(|line| line.trim_start_matches(&format!("{BOOT}/")).to_owned());
    (lines.next().unwrap(), lines.collect())
}

/// Installs a release the way an automatic update does. After each step, compares the whole boot
/// partition with the files that the Rust code writes for the same system.
fn update_matches_rust(machine: Machine, kernel: u32, loader: BootSelector) {
    let node = machine.node();
    let state = node.state();
    assert_eq!(state.loader, loader);
    let system = machine.system(kernel, 1);
    let generation = NewGeneration::from_system(&system, &state).unwrap();
    let mut list = GenerationList::parse(&generation.render_file_list()).unwrap();
    list.release = Some("r1 1790000000".to_owned());
    let start = list.path_of(FileRole::Start).unwrap_or_default();

    let mut expected = node.files(BOOT);
    for (path, body) in generation.missing_files() {
        expected.insert(path.to_owned(), body.bytes().to_vec());
    }
    expected.insert(list_path(1), list.to_string().into());
    let release = Release::of(&system);
    release.download(&node);
    assert_eq!(node.call("stage", &release.list), "staged 1\n");
    assert_boot_partition(&node, &expected, "staged");
    assert_next(&node, 0);

    let entry = generation.render_boot_entry(1, TRIAL);
    let trial_entry = systemd_boot::entry_path(1, BootAttempts::Some(1));
    let (path, text) = match machine {
        Machine::Pi => (raspberry_pi::CHOSEN, raspberry_pi::chosen(&ON_TRIAL)),
        Machine::Bios => (
            grub::ENVIRONMENT,
            grub::environment(&ON_TRIAL, FIRST_START, start),
        ),
        _ => (trial_entry.as_str(), entry.clone()),
    };
    expected.insert(path.to_owned(), text.into());
    expected.insert(STATES.to_owned(), pad_states("0 booted\n1 staged\n"));
    node.call("try 1 900", "");
    assert_boot_partition(&node, &expected, "on trial");
    assert_next(&node, 1);
    assert_eq!(confirmed(&node), Some(0));

    machine.boot(&node);
    assert_next(&node, 0);

    let choice = Choice::confirmed(1);
    expected.remove(&trial_entry);
    if machine == Machine::Pi {
        expected.insert(
            raspberry_pi::CHOSEN.to_owned(),
            raspberry_pi::chosen(&choice).into(),
        );
    } else {
        let entry = entry.replace(" imgbuild.trial=900", "");
        expected.insert(
            systemd_boot::entry_path(1, BootAttempts::Unlimited),
            entry.into(),
        );
    }
    if machine.has_grub() {
        let environment = grub::environment(&choice, start, start);
        expected.insert(grub::ENVIRONMENT.to_owned(), environment.into());
    }
    expected.insert(STATES.to_owned(), pad_states("0 booted\n1 booted\n"));
    node.call("take 1", "");
    assert_boot_partition(&node, &expected, "confirmed");
    assert_next(&node, 1);
    assert_eq!(confirmed(&node), Some(1));
    assert_eq!(node.call("stage", &release.list), "running 1\n");
}

#[test]
fn update_matches_rust_with_systemd_boot() {
    update_matches_rust(Machine::Uefi, 1, BootSelector::SystemdBoot);
    update_matches_rust(Machine::Hybrid, 1, BootSelector::SystemdBoot);
}

#[test]
fn update_matches_rust_with_a_signed_kernel() {
    update_matches_rust(Machine::Signed, 1, BootSelector::SystemdBoot);
}

#[test]
fn update_matches_rust_with_grub() {
    update_matches_rust(Machine::Bios, 1, BootSelector::Grub);
    update_matches_rust(Machine::Bios, 0, BootSelector::Grub);
}

#[test]
fn update_matches_rust_on_a_pi() {
    update_matches_rust(Machine::Pi, 0, BootSelector::Firmware);
}

#[test]
fn update_keeps_the_record_of_revoked_credentials() {
    let (machine, revoked) = (Machine::Uefi, Some("1-ab,2-cd".to_owned()));
    let node = machine.node();
    let generation = NewGeneration::from_system(&machine.system(0, 0), &node.state()).unwrap();
    let mut list = GenerationList::parse(&generation.render_file_list()).unwrap();
    list.revoked.clone_from(&revoked);
    let text = list.to_string();
    node.call(&format!("list 1 {}", Digest::of(text.as_bytes())), text);
    node.write("/run/imgbuild/generation", "1\n");

    let release = Release::of(&machine.system(0, 1));
    release.download(&node);
    assert_eq!(node.call("stage", &release.list), "staged 2\n");
    let staged = GenerationList::parse(&node.boot_file(&list_path(2))).unwrap();
    assert_eq!(staged.revoked, revoked);
}

#[test]
fn pi_refuses_an_update_with_a_new_kernel() {
    let node = Machine::Pi.node();
    let release = Release::of(&Machine::Pi.system(1, 1));
    let output = node.try_call(&[], "stage", release.list.as_bytes());
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && stderr.contains("it has a new kernel"),
        "{stderr}"
    );
}

#[test]
fn update_to_a_different_debian_release_is_refused() {
    let node = Machine::Uefi.node();
    let list = Release::of(&Machine::Uefi.system(0, 1)).list;
    let error = refusal(&node, "stage", &format!("debian 14\n{list}"));
    assert!(error.contains("it has Debian 14 instead of 13."), "{error}");
    assert!(
        node.call("stage", format!("debian 13\n{list}"))
            .starts_with("missing ")
    );
}

#[test]
fn update_for_a_different_machine_is_refused() {
    for (machine, processor, own) in [
        (Machine::Uefi, "aarch64", "vm arm64"),
        (Machine::Pi, "armv7l", "raspberry-pi armhf"),
    ] {
        let node = machine.node();
        node.stub("uname", &format!("echo {processor}"));
        let list = Release::of(&machine.system(0, 1)).list;
        let error = refusal(
            &node,
            "stage",
            &format!("machine raspberry-pi arm64\n{list}"),
        );
        let expected = format!(
            "it is for raspberry-pi/arm64, but this node is {}",
            own.replace(' ', "/")
        );
        assert!(error.contains(&expected), "{error}");
        assert!(
            node.call("stage", format!("machine {own}\n{list}"))
                .starts_with("missing ")
        );
    }
}

#[test]
fn pi_boots_a_deployed_kernel_once_and_then_rolls_back() {
    let node = Machine::Pi.node();
    let config = |start| node.boot_file(start) + PI_SETTINGS;
    let generation = upload(&node, &Machine::Pi.system(1, 1), 1);
    let list = GenerationList::parse(&generation.render_file_list()).unwrap();
    let start = list.path_of(FileRole::Start).unwrap();
    let layers: Vec<&str> = list
        .files_of(FileRole::Layer)
        .map(|(_, path)| path)
        .collect();

    node.call("try 1", generation.render_boot_entry(1, TRIAL));
    assert_eq!(node.boot_file("config.txt"), config(start));
    let (booted, mounted) = run_pi_initramfs(&node);
    assert_eq!(booted, "1 yes 900");
    assert_eq!(mounted, layers);
    let used_up = Choice {
        tries: 0,
        ..ON_TRIAL
    };
    assert_eq!(
        node.boot_file(raspberry_pi::CHOSEN),
        raspberry_pi::chosen(&used_up)
    );
    assert_eq!(node.boot_file("config.txt"), config(FIRST_START));

    let (booted, mounted) = run_pi_initramfs(&node);
    assert_eq!(booted, "0 no 600");
    assert_eq!(
        mounted[2..],
        [format!("layers/{NODE_LAYER_PREFIX}a.squashfs")]
    );

    // Simulate a power failure between the two writes that confirm a generation.
    node.write("/run/imgbuild/generation", "1\n");
    node.call("take 1", "");
    node.edit_boot("dd if=loader/factory.cfg of=config.txt conv=notrunc status=none");
    assert_eq!(run_pi_initramfs(&node).0, "reboot");
    assert_eq!(node.boot_file("config.txt"), config(start));
    assert_eq!(run_pi_initramfs(&node).0, "1 no 600");

    node.edit_boot("sed -i s/^kernel/colonel/ generations/1");
    assert_eq!(GenerationList::parse(&node.boot_file(&list_path(1))), None);
    assert_eq!(run_pi_initramfs(&node).1.last().unwrap(), "damaged");
}

#[test]
fn pi_with_an_edited_config_switches_only_layers() {
    let node = Machine::Pi.node();
    node.edit_boot("sed -i '1i gpu_mem=16' config.txt");
    let config = node.boot_file("config.txt");
    assert_eq!(node.state().loader, BootSelector::None);
    let generation = upload(&node, &Machine::Pi.system(0, 1), 1);
    node.call("try 1", generation.render_boot_entry(1, TRIAL));
    assert_eq!(run_pi_initramfs(&node).0, "1 yes 900");
    assert_eq!(node.boot_file("config.txt"), config);
}

#[test]
fn failed_generation_never_becomes_the_fallback() {
    for machine in [Machine::Uefi, Machine::Bios, Machine::Pi] {
        let node = machine.node();
        let failed = upload(&node, &machine.system(1, 1), 1);
        node.call("try 1", failed.render_boot_entry(1, TRIAL));
        machine.boot(&node);
        machine.boot(&node);
        assert_eq!(
            node.state().failed_trials().collect::<Vec<_>>(),
            [1],
            "{machine:?}"
        );

        let second = upload(&node, &machine.system(2, 2), 2);
        node.call("try 2", second.render_boot_entry(2, TRIAL));
        assert_next(&node, 2);
        assert_eq!(node.state().fallback_generation(2), Some(0), "{machine:?}");
    }
}
