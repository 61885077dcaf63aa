//! Simulates power cuts while a running node is updated, at more points than real power cycles
//! could cover. Every write to the boot partition is recorded and then partially replayed.
//!
//! After a power cut, the disk has all writes before the last flush, plus any subset of the later
//! ones, each complete or torn ([`states`]). For each such state, the tests follow the logic of the
//! boot loaders and the initramfs ([`boot`]), before and after `fsck.fat -a`.

mod boot;
mod encrypted;
mod secured;
mod states;

use crate::support::fixtures::inputs::first_nodes;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::write_log::{Event, Recorder};
use crate::support::{imgbuild, repository, scratch};
use boot::{Boot, First, Loader};
use states::{after, fates};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

/// Repairs a copy of the volume the way the initramfs does.
fn repaired(volume: &[u8], dir: &Path) -> Result<Vec<u8>, String> {
    let file = dir.join("volume");
    fs_err::write(&file, volume).unwrap();
    let output = Command::new("sh")
        .args([
            "-c",
            r#"for _ in 1 2 3; do fsck.fat -a "$0" && break; done"#,
        ])
        .arg(&file)
        .output()
        .unwrap();
    match output.status.code() {
        Some(0 | 1) => Ok(fs_err::read(&file).unwrap()),
        _ => Err(String::from_utf8_lossy(&output.stdout).into_owned()),
    }
}

#[derive(Debug, Default)]
struct Seen {
    states: u32,
    /// Number of states that are only readable after repair. Our reader is stricter than firmware,
    /// so only the repaired result matters for these.
    unreadable: u32,
    /// Number of states in which each generation would have booted.
    started: BTreeMap<u32, u32>,
}

/// Checks every state that a power cut between two flushes can leave.
fn judge(
    before: &[u8],
    writes: &[(usize, Vec<u8>)],
    (loader, first): (Loader, &First),
    seen: &Mutex<Seen>,
) {
    let fates: Vec<_> = fates(writes.len(), 1).into_iter().collect();
    std::thread::scope(|scope| {
        for half in fates.chunks(fates.len().div_ceil(2).max(1)) {
            scope.spawn(move || {
                let dir = scratch();
                for fates in half {
                    let volume = after(before, writes, fates);
                    let number = Boot::read(&volume).map(|boot| boot.started(loader, first));
                    let number = number
                        .ok()
                        .map(|number| number.unwrap_or_else(|why| panic!("{fates:?}: {why}")));
                    let volume = repaired(&volume, dir.path())
                        .unwrap_or_else(|why| panic!("{fates:?}: fsck.fat: {why}"));
                    Boot::read(&volume)
                        .and_then(|boot| boot.started(loader, first))
                        .unwrap_or_else(|why| panic!("{fates:?}, repaired: {why}"));
                    let mut seen = seen.lock().unwrap();
                    seen.states += 1;
                    match number {
                        Some(number) => *seen.started.entry(number).or_default() += 1,
                        None => seen.unreadable += 1,
                    }
                }
            });
        }
    });
}

/// Boots a cluster's first node, updates it three times, and checks every state in which a power
/// cut could have left its boot partition.
fn replay(loader: Loader, name: &str, node: &str, program: &str, options: &[&str]) {
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let [recipe, _] = ["toml", "lock"].map(|ending| {
        let from = repository().join(name).with_extension(ending);
        let to = dir.path().join(from.file_name().unwrap());
        fs_err::copy(from, &to).unwrap();
        to
    });
    let text = fs_err::read_to_string(&recipe).unwrap();
    // A small partition is faster to check.
    let text = first_nodes(&text, 1).replacen("[image]\n", "[image]\nboot_reserve = \"40M\"\n", 1);
    fs_err::write(&recipe, &text).unwrap();
    let recorder = Recorder::of(node, program);
    let mut cluster = Cluster::start_by(
        recorder.imgbuild(),
        work.path(),
        &recipe,
        out.path(),
        options,
    );
    cluster.wait_healthy(&[node], 900);

    let command = |name: &str| {
        let mut command = imgbuild();
        command.arg(name).arg(&recipe).arg("--out").arg(out.path());
        command
    };
    done(&mut command("renew"));
    for greeting in ["one", "two"] {
        // This changes the kernel image on a VM, and the command line on a Raspberry Pi.
        let more = format!("\n[kernel]\nargs = [\"greeting={greeting}\"]\n");
        fs_err::write(&recipe, format!("{text}{more}")).unwrap();
        let mut deploy = command("deploy");
        assert_eq!(
            done(deploy.args(["--yes", "--other-kernel"]))["effect"],
            "restart"
        );
    }
    cluster.quit();

    let mut volume = recorder.partition();
    let first = Boot::read(&volume).unwrap().first();
    let seen = Mutex::default();
    let mut since = Vec::new();
    for event in recorder.events() {
        match event {
            Event::Write(at, bytes) => since.push((at, bytes)),
            Event::Barrier => {
                judge(&volume, &since, (loader, &first), &seen);
                for (at, bytes) in since.drain(..) {
                    volume[at..at + bytes.len()].copy_from_slice(&bytes);
                }
            }
        }
    }
    let seen = seen.into_inner().unwrap();
    eprintln!("{loader:?}: {seen:?}");
    assert!(seen.states >= 1000, "{seen:?}");
    assert!(seen.started.len() >= 3, "{seen:?}");
}

#[test]
fn uefi_node_boots_after_any_power_cut() {
    let program = "qemu-system-x86_64";
    let options = ["--memory", "256"];
    replay(
        Loader::SystemdBoot,
        "recipes/vm-3node",
        "etcd-0",
        program,
        &options,
    );
}

#[test]
fn bios_node_boots_after_any_power_cut() {
    let program = "qemu-system-x86_64";
    let options = ["--memory", "256", "--firmware", "bios"];
    replay(
        Loader::Grub,
        "tests/recipes/hybrid",
        "etcd-0",
        program,
        &options,
    );
}

#[test]
fn raspberry_pi_boots_after_any_power_cut() {
    let program = "qemu-system-aarch64";
    replay(Loader::Firmware, "recipes/pi-3node", "pi-0", program, &[]);
}
