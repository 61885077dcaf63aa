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
mod volume;

use crate::support::fixtures::inputs::first_nodes;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::write_log::{Event, Recorder};
use crate::support::{imgbuild, repository, scratch};
use boot::{Boot, First, Loader};
use states::{apply, fates};
use std::collections::BTreeMap;
use volume::VolumeFile;

#[derive(Debug, Default)]
struct Seen {
    states: u32,
    /// Number of states that are only readable after repair. Our reader is stricter than firmware,
    /// so only the repaired result matters for these.
    unreadable: u32,
    /// Number of states in which each generation would have booted.
    started: BTreeMap<u32, u32>,
}

struct Judge {
    loader: Loader,
    first: First,
    /// The state that is being checked.
    volume: Vec<u8>,
    file: VolumeFile,
    seen: Seen,
}

impl Judge {
    fn new(loader: Loader, volume: &[u8]) -> Self {
        Self {
            loader,
            first: Boot::read(volume).unwrap().first(),
            volume: volume.to_owned(),
            file: VolumeFile::new(volume.len()),
            seen: Seen::default(),
        }
    }

    /// Checks every state that a power cut between two flushes can leave.
    fn check(&mut self, before: &[u8], writes: &[(usize, Vec<u8>)]) {
        let started = |boot: Boot<'_>| boot.started(self.loader, &self.first);
        self.volume.copy_from_slice(before);
        for fates in fates(writes.len(), 1) {
            apply(&mut self.volume, before, writes, &fates);
            match Boot::read(&self.volume).map(started) {
                Ok(Ok(number)) => *self.seen.started.entry(number).or_default() += 1,
                Ok(Err(why)) => panic!("{fates:?}: {why}"),
                Err(_) => self.seen.unreadable += 1,
            }
            let repaired = self.file.write(&self.volume).repair();
            let repaired = repaired.unwrap_or_else(|why| panic!("{fates:?}: fsck.fat: {why}"));
            Boot::read(repaired)
                .and_then(started)
                .unwrap_or_else(|why| panic!("{fates:?}, repaired: {why}"));
            self.seen.states += 1;
        }
    }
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
            done(deploy.args(["--yes", "--allow-kernel-change"]))["effect"],
            "restart"
        );
    }
    cluster.quit();

    let mut volume = recorder.partition();
    let mut judge = Judge::new(loader, &volume);
    let mut since = Vec::new();
    for event in recorder.events() {
        match event {
            Event::Write(at, bytes) => since.push((at, bytes)),
            Event::Barrier => {
                judge.check(&volume, &since);
                for (at, bytes) in since.drain(..) {
                    volume[at..at + bytes.len()].copy_from_slice(&bytes);
                }
            }
        }
    }
    let seen = judge.seen;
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
