//! The agent's actions, except those for etcd's data. The node must always stay bootable.

use super::harness::Scenario;
use crate::agent::delta::{BASE, layer, replace};
use crate::agent::machine::{Machine, Release, TRIAL, put_layer, upload};
use crate::support::nodes::sandbox::{BOOT, Sandbox};
use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::{
    FileRole, GenerationList, grub, list_path, next_generation, raspberry_pi, systemd_boot,
};
use imgbuild_formats::delta::BlockIndex;
use imgbuild_formats::squashfs;

/// Prints what a call leaves outside the disks: mounts, the lock, markers, and orders to systemd.
const EFFECTS: &str = "cd /run/imgbuild
    grep -E 'squashfs|initramfs' /proc/mounts | cut -d , -f 1
    flock -n agent.lock true || echo locked
    grep -s '' generation applying copying; ls trial 2>&1
    grep -osE 'systemd-run|start etcd|reboot$' /run/calls | sort -u";

/// Checks that the boot loader would select a complete generation.
pub(super) fn check_bootable(machine: Machine, node: &Sandbox) -> Result<(), String> {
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
        .check(move |node| check_bootable(machine, node))
        .observe(EFFECTS)
}

/// Like [`on`], for actions that write to the boot partition.
pub(super) fn writing(machine: Machine, scenario: Scenario<'_>) -> Scenario<'_> {
    let reason = "everything is synced, and the next call tries again";
    on(machine, scenario).optional("mount -o remount,ro", reason)
}

fn encrypt(node: &Sandbox) {
    node.write("/run/imgbuild/encrypted", "tpm2 /dev/state\n");
    node.sh(&format!(
        "mkdir -p /var/lib/imgbuild; cd /var/lib/imgbuild; mkdir private generations
        cp {BOOT}/layers/20-* private/
        sha256sum <{BOOT}/loader/cmdline.txt | cut -d ' ' -f 1 >factory"
    ));
}

fn sweep_trial(machine: Machine) {
    let node = machine.node();
    let entry = upload(&node, &machine.system(1, 1), 1).render_boot_entry(1, TRIAL);
    writing(machine, Scenario::agent(&node, "try 1"))
        .input(entry)
        .sweep();
    assert_eq!(node.state().next_to_boot(), 1);
    node.write("/run/imgbuild/generation", "1\n");
    node.write("/run/imgbuild/trial", "");
    writing(machine, Scenario::agent(&node, "take 1")).sweep();
    assert!(!node.state().on_trial);
    writing(machine, Scenario::agent(&node, "keep 1"))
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
    writing(machine, put).input("x").sweep();
    assert_eq!(node.boot_file("store/x"), "x");
    let release = Release::of(&machine.system(1, 1));
    release.download(&node);
    let stage = writing(machine, Scenario::agent(&node, "stage")).input(&release.list);
    assert_eq!(stage.stride(5).sweep(), "staged 1\n");
}

#[test]
fn matching_blocks() {
    let node = Machine::Signed.node();
    let file = layer("abcd");
    replace(&node, BASE, &file);
    replace(&node, "EFI/imgbuild/linux.efi", &file[..256 << 10]);
    // This caches the digests, as in a deploy.
    node.state();
    for (role, index) in [
        ("layer", squashfs::read_index(&file)),
        ("kernel", BlockIndex::of_signed_kernel(&file)),
    ] {
        let scenario = Scenario::agent(&node, &format!("match {role} {}", file.len()));
        let steps = scenario
            .input(index.unwrap().to_string())
            .stride(10)
            .sweep();
        assert_eq!(steps.matches("copy ").count(), 1, "{steps}");
    }
}

#[test]
fn assembling_a_file() {
    let machine = Machine::Uefi;
    let node = machine.node();
    let digest = Digest::of(b"base 10");
    let assemble = Scenario::agent(&node, &format!("assemble store/x {digest}"));
    writing(machine, assemble)
        .input(format!("copy {BASE} 0 5\ndata 1\n1copy {BASE} 5 1\n"))
        .always(
            "the file is whole",
            &format!("cd {BOOT}; [ ! -e store/x ] || grep -qx 'base 10' store/x"),
        )
        .sweep();
    assert_eq!(node.boot_file("store/x"), "base 10");
}

#[test]
fn discarding_a_pending_trial_on_a_pi() {
    let machine = Machine::Pi;
    let node = machine.node();
    let config = node.boot_file("config.txt");
    upload(&node, &machine.system(1, 1), 1);
    node.call("try 1 900", "");
    writing(machine, Scenario::agent(&node, "keep 0"))
        .stride(4)
        .sweep();
    assert_eq!(node.boot_file("config.txt"), config);
}

#[test]
fn storing_a_list_on_an_encrypted_node() {
    let machine = Machine::Uefi;
    let node = machine.node();
    encrypt(&node);
    let list = Scenario::agent(&node, &format!("list 1 {}", Digest::of(b"x")));
    writing(machine, list).input("x").stride(3).sweep();
    assert_eq!(node.read("/var/lib/imgbuild/generations/1"), "x");
    assert_eq!(node.boot_file("generations/1"), "x");
}

#[test]
fn replacing_the_secure_boot_keys() {
    const DB: &str = "/sys/firmware/efi/efivars/db-d719b2cb-3d3a-4596-a3bc-dad00e67656f";
    const LOADER: &str = "EFI/BOOT/BOOTX64.EFI";
    let machine = Machine::Signed;
    let node = machine.node();
    encrypt(&node);
    node.edit_boot(&format!("mkdir EFI/BOOT; echo old >{LOADER}"));
    let replace = Scenario::agent(&node, &format!("replace {LOADER} {}", Digest::of(b"new")));
    writing(machine, replace)
        .input("new")
        .always(
            "the loader is whole",
            &format!("grep -qxE 'old|new' {BOOT}/{LOADER}"),
        )
        .stride(2)
        .sweep();
    assert_eq!(node.boot_file(LOADER), "new");

    node.write(DB, "old");
    node.stub("chattr", "");
    node.stub("systemd-cryptenroll", ": >/var/unbound");
    writing(machine, Scenario::agent(&node, "enrol last"))
        .input("new")
        .remote("/sys")
        .always(
            "the TPM releases the key",
            &format!("grep -q old {DB} || [ -e /var/unbound ]"),
        )
        .stride(2)
        .sweep();
    assert_eq!(node.read(DB), "'\0\0\0new");
    assert_eq!(node.read("/var/lib/imgbuild/reseal"), "now\n");
}

#[test]
fn small_actions() {
    let machine = Machine::Uefi;
    let node = machine.node();
    // The sandbox shares the host's clock.
    node.stub(
        "date",
        r#"if [ "$1" = -s ]; then : >"/srv/$2"; else echo 0; fi"#,
    );
    on(machine, Scenario::agent(&node, "clock 90000")).sweep();
    assert!(node.path("/srv/@90000").exists());
    assert_eq!(
        on(machine, Scenario::agent(&node, "hold me")).sweep(),
        "held\n"
    );
    writing(machine, Scenario::agent(&node, "note"))
        .input("why")
        .sweep();
    assert_eq!(node.boot_file("boot-error.txt"), "why");
    node.write("/run/failed-units", "a.service loaded failed failed A\n");
    let running = Scenario::agent(&node, "running").sweep();
    assert!(running.starts_with("0 ") && running.ends_with("\na.service\n"));
    on(machine, Scenario::agent(&node, "reboot")).sweep();
    assert!(node.read("/run/calls").ends_with("reboot\n"));
}

#[test]
fn reporting_the_state() {
    let node = Machine::Bios.node();
    // The output has the time and the free memory, so only ignored failures are looked for.
    let state = Scenario::agent(&node, "state").covers("agent health");
    let state = state.covers("agent generations");
    assert!(
        state
            .result("")
            .stride(10)
            .sweep()
            .contains("chosen 0 0 0\n")
    );
}

#[test]
fn reading_a_layer() {
    let machine = Machine::Signed;
    let node = machine.node();
    put_layer(
        &node,
        r"mkdir -p usr/share/doc/imgbuild var/lib/dpkg; ln -s nowhere link
        echo note >usr/share/doc/imgbuild/etcd-origin.json
        printf 'Package: a\nVersion: 1\n' >var/lib/dpkg/status",
    );
    let read = |scenario| on(machine, scenario).stride(3).sweep();
    assert_eq!(read(Scenario::agent(&node, "origin store/new")), "note\n");
    assert_eq!(read(Scenario::agent(&node, "packages store/new")), "a 1\n");
}

#[test]
fn applying_a_layer() {
    let machine = Machine::Uefi;
    let node = machine.node();
    put_layer(
        &node,
        "mkdir -p srv/pki; echo new a >srv/a; echo new b >srv/pki/b",
    );
    node.write("/srv/a", "old\n");
    node.write("/srv/c", "old\n");
    writing(machine, Scenario::agent(&node, "apply 1 store/new"))
        .input("srv/a\nsrv/pki/b\nsrv/c\n")
        .always("the file is whole", "grep -qxE 'old|new a' /srv/a")
        .stride(2)
        .sweep();
    assert_eq!(
        node.sh("cd /srv; ls -A; cat a pki/b"),
        "a\npki\nnew a\nnew b\n"
    );
    assert!(node.read("/run/calls").contains("--on-active=600 "));
    on(machine, Scenario::agent(&node, "again 10"))
        .may_fail("systemctl reset-failed", "the unit may not be loaded")
        .sweep();
    assert!(node.read("/run/calls").ends_with("start etcd.service\n"));
}
