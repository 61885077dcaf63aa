//! Power cuts on a node with Secure Boot and a TPM, during its first boot and during the two
//! deploys that replace its kernel, layer, boot loader and signing key.
//!
//! The disk is checked after every write. Writes to the boot partition or the LUKS header are also
//! tested torn, and reordered ahead of all others since the last flush. One disk from each stage of
//! the first boot and of a deploy is then booted.

use super::boot::{Boot, First, Loader};
use super::encrypted::{HEADER, Header, VolumeKey, kept_files};
use super::volume::VolumeFile;
use crate::support::fixtures::inputs::{assert_says, first_nodes};
use crate::support::vm::boot_slots;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{NODE, PRIVATE, SEALING, SecuredNode, secrets_on};
use crate::support::vm::write_log::{Event, Recorder};
use crate::support::{boot_range, must, must_fail, run};
use imgbuild_base::Digest;
use imgbuild_formats::pe::EfiProgram;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const DISK: u64 = 384 << 20;
const LOADER: &str = "EFI/BOOT/BOOTX64.EFI";

#[test]
fn encrypted_node_boots_after_any_power_cut() {
    let _turn = boot_slots::machine();
    let recorder = Recorder::of(NODE, "qemu-system-x86_64");
    let mut node = recorded_node(&recorder);
    node.save("old-key");
    replace_signing_key(&mut node);

    let events = recorder.events_in(&(0..DISK));
    let stages = Replay::new(&node, &recorder).judge(&events);
    assert!(stages.len() >= 5, "{stages:?}");

    // The firmware no longer trusts the old key.
    node.shell("cp old-key/disk.img etcd-0/");
    node.boot("Access Denied");

    for (stage, count) in stages {
        eprintln!("booting {stage:?}, after {count} events");
        node.restore("old-key");
        replay_onto(&node.disk(), &recorder, &events[..count]);
        node.boot(SYSTEMD);
        assert_eq!(secrets_on(&node.disk()), [0; 0]);
    }
    node.cluster.quit();
}

#[test]
fn interrupted_deploy_boots_the_old_or_the_new_system() {
    let _turn = boot_slots::machine();
    let recorder = Recorder::of(NODE, "qemu-system-x86_64");
    let mut node = recorded_node(&recorder);
    node.shell("printf '[kernel]\\nargs = [\"newer\"]\\n' >>recipes/secure-3node.toml");
    must(&mut node.imgbuild("deploy --yes"));
    node.switch_off();

    let events = recorder.events_in(&(0..DISK));
    let changes = changes_of_generation(&recorder, &events);
    let [offered, tried, confirmed] = changes[..] else {
        panic!("{changes:?}")
    };
    // The kernel is the only write to the boot partition that is this large.
    let boot = boot_range(&recorder.first());
    let is_kernel = |event: &Event| match event {
        Event::Write(at, bytes) => boot.contains(&(*at as u64)) && bytes.len() > 128 << 10,
        Event::Barrier => false,
    };
    let uploading = 1 + events[..offered].iter().position(is_kernel).unwrap();
    for (count, generation) in [(uploading, 0), (offered, 1), (tried, 0), (confirmed, 1)] {
        replay_onto(&node.disk(), &recorder, &events[..count]);
        assert_says(
            &node.boot(SYSTEMD),
            &[&format!("/dev/vda1, generation {generation}")],
        );
        node.cluster.wait_healthy(&[NODE], 900);
        assert_eq!(node.cluster.get(NODE, "private").as_deref(), Some(PRIVATE));
        node.switch_off();
    }
    node.cluster.quit();
}

fn recorded_node(recorder: &Recorder) -> SecuredNode {
    // A small partition is faster to check.
    let small = |text: String| {
        first_nodes(&text, 1).replace(
            "[image]\n",
            "[image]\nsize = \"384M\"\nboot_reserve = \"24M\"\n",
        )
    };
    let mut node = SecuredNode::start_with(recorder.imgbuild(), &["--disk-size", "384M"], small);
    node.fill();
    node
}

fn replay_onto(disk: &Path, recorder: &Recorder, events: &[Event]) {
    fs_err::copy(recorder.first(), disk).unwrap();
    for event in events {
        if let Event::Write(at, bytes) = event {
            write_at(disk, *at, bytes);
        }
    }
}

/// Returns the event counts after which the loader would select a different generation. Each one
/// ends at a flush.
fn changes_of_generation(recorder: &Recorder, events: &[Event]) -> Vec<usize> {
    let start = usize::try_from(boot_range(&recorder.first()).start).unwrap();
    let mut volume = recorder.partition();
    let mut file = VolumeFile::new(volume.len());
    let (mut changes, mut chosen, mut is_dirty) = (Vec::new(), 0, false);
    for (count, event) in (1..).zip(events) {
        match event {
            Event::Write(at, bytes) if (start..start + volume.len()).contains(at) => {
                volume[at - start..][..bytes.len()].copy_from_slice(bytes);
                is_dirty = true;
            }
            Event::Barrier if std::mem::take(&mut is_dirty) => {
                let repaired = file.write(&volume).repair().unwrap();
                let (next, _) = Boot::read(repaired).unwrap().by_entries().unwrap();
                if std::mem::replace(&mut chosen, next) != next {
                    changes.push(count);
                }
            }
            _ => {}
        }
    }
    changes
}

fn replace_signing_key(node: &mut SecuredNode) {
    node.shell("cp recipes/secure-3node.lock old.lock");
    // Only `renew` may change the key, also if the lock is ahead of the node.
    node.shell(
        r"printf '[keys]\nexchanged = 0\nauthority = 1\nboot = { replaced = 1, unfinished = false }\n' \
        >>recipes/secure-3node.lock",
    );
    assert_says(
        &must_fail(&mut node.imgbuild("deploy --yes"), 3),
        &["does not match the recipe and lock", "--boot-key"],
    );
    node.shell("cp old.lock recipes/secure-3node.lock");
    must(&mut node.imgbuild("renew --boot-key --yes"));
    node.assert_data_kept();
    let status = node.status().to_string();
    assert!(
        status.contains("\"tpm2\"") && !status.contains("--boot-key"),
        "{status}"
    );
    assert_eq!(node.cluster.console(NODE).matches(SEALING).count(), 2);
    node.shell("cp old.lock recipes/secure-3node.lock");
    assert_says(
        &must_fail(&mut node.imgbuild("deploy --yes"), 4),
        &["the lock is behind", "Secure Boot signing key"],
    );
    node.switch_off();
    assert!(!node.boot(SYSTEMD).contains(SEALING));
    node.switch_off();
}

fn write_at(file: &Path, at: usize, bytes: &[u8]) {
    let file = fs_err::OpenOptions::new().write(true).open(file).unwrap();
    file.file().write_all_at(bytes, at as u64).unwrap();
}

/// State of the node layer on the boot partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Inbox {
    Whole,
    Erased,
    Gone,
}

/// The requirements that a boot partition places on the state partition.
#[derive(Clone, Debug)]
struct Needs {
    inbox: Inbox,
    files: Vec<(String, Digest)>,
}

/// Results of inspecting each part of a disk.
#[derive(Clone, Debug)]
struct Verdict {
    needs: Needs,
    header: Header,
    kept: Option<BTreeMap<String, Digest>>,
}

impl Verdict {
    #[track_caller]
    fn assert_starts(&self) {
        let starts = match (self.needs.inbox, self.header, &self.kept) {
            (Inbox::Whole, Header::Missing | Header::New, _) => true,
            (_, Header::Finished, Some(kept)) => self
                .needs
                .files
                .iter()
                .all(|(path, digest)| kept.get(path) == Some(digest)),
            _ => false,
        };
        assert!(starts, "{self:#?}");
    }
}

struct Replay {
    dir: PathBuf,
    boot: Range<usize>,
    /// The disk up to the end of the LUKS header.
    front: Vec<u8>,
    file: VolumeFile,
    first: First,
    inbox: (String, Digest),
    key: VolumeKey,
    loaders: BTreeSet<Digest>,
    started: BTreeSet<u32>,
}

impl Replay {
    fn new(node: &SecuredNode, recorder: &Recorder) -> Self {
        node.shell(
            "imgbuild secret state-key secure-3node etcd-0 --out key; truncate -s 384M plain",
        );
        let Range { start, end } = boot_range(&recorder.first());
        let boot = usize::try_from(start).unwrap()..usize::try_from(end).unwrap();
        let mut front = fs_err::read(recorder.first()).unwrap();
        front.truncate(boot.end + HEADER);
        let mut first = Boot::read(&front[boot.clone()]).unwrap().first();
        let inbox = first
            .keys()
            .find(|path| path.contains("/20-"))
            .unwrap()
            .clone();
        Self {
            dir: node.path(""),
            key: VolumeKey::of(
                &fs_err::read(node.disk()).unwrap()[boot.end..][..HEADER],
                &node.path("key"),
            ),
            inbox: first.remove_entry(&inbox).unwrap(),
            file: VolumeFile::new(boot.len()),
            boot,
            front,
            first,
            loaders: BTreeSet::new(),
            started: BTreeSet::new(),
        }
    }

    /// Checks the disk after every write, and returns an event count for each stage of the first
    /// boot.
    fn judge(mut self, events: &[Event]) -> BTreeMap<(Header, Inbox), usize> {
        let mut now = Verdict {
            needs: self.needs(),
            header: Header::Missing,
            kept: None,
        };
        let mut flushed = now.clone();
        // Offset and previous contents of each write since the last flush.
        let mut undo: Vec<(usize, Vec<u8>)> = Vec::new();
        let (mut stages, mut states) = (BTreeMap::new(), 0);
        for (count, event) in (1..).zip(events) {
            let Event::Write(at, bytes) = event else {
                flushed = now.clone();
                undo.clear();
                continue;
            };
            if let Some(at) = at.checked_sub(self.front.len()) {
                write_at(&self.dir.join("plain"), at, &self.key.decrypt(at, bytes));
                now.kept = kept_files(&self.dir.join("plain"));
            } else {
                let torn = &bytes[..bytes.len() / 1024 * 512];
                if !torn.is_empty() {
                    self.with_write(*at, torn, &now).assert_starts();
                    states += 1;
                }
                undo.iter_mut()
                    .rev()
                    .for_each(|(at, old)| self.swap(*at, old));
                self.with_write(*at, bytes, &flushed).assert_starts();
                undo.iter_mut().for_each(|(at, new)| self.swap(*at, new));
                now = self.with_write(*at, bytes, &now);
                let mut old = bytes.clone();
                self.swap(*at, &mut old);
                undo.push((*at, old));
                states += 1;
            }
            now.assert_starts();
            states += 1;
            let stage = stages.entry((now.header, now.needs.inbox)).or_insert(count);
            // For stages that start over on the next boot, use the last state, which has the most
            // leftovers.
            if now.header != Header::Finished {
                *stage = count;
            }
        }
        eprintln!("{states} states of {} events", events.len());
        assert_eq!((self.started, self.loaders.len()), ([0, 1, 2].into(), 2));
        stages
    }

    fn swap(&mut self, at: usize, bytes: &mut [u8]) {
        self.front[at..][..bytes.len()].swap_with_slice(bytes);
    }

    /// Applies one more write, checks the disk, and undoes the write.
    fn with_write(&mut self, at: usize, bytes: &[u8], before: &Verdict) -> Verdict {
        let (mut bytes, mut verdict) = (bytes.to_vec(), before.clone());
        self.swap(at, &mut bytes);
        if self.boot.contains(&at) {
            verdict.needs = self.needs();
        } else {
            verdict.header = Header::of(&self.front[self.boot.end..], &self.dir.join("key"));
        }
        self.swap(at, &mut bytes);
        verdict
    }

    fn needs(&mut self) -> Needs {
        self.file.write(&self.front[self.boot.clone()]);
        // The firmware reads the loader before anything is repaired.
        let mut mtype = Command::new("mtype");
        mtype.arg("-i").arg(self.file.path());
        let loader = run(mtype.arg(format!("::{LOADER}"))).stdout;
        if self.loaders.insert(Digest::of(&loader)) {
            let program = EfiProgram::parse(&loader).unwrap();
            imgbuild_pki::program_signer(program.digest(), program.signature().unwrap()).unwrap();
        }
        let boot = Boot::read(self.file.repair().unwrap()).unwrap();
        assert!(
            boot.file(LOADER).unwrap() == loader,
            "the repair has changed the loader"
        );
        self.started
            .insert(boot.started(Loader::SystemdBoot, &self.first).unwrap());
        let (next, good) = boot.by_entries().unwrap();
        let inbox = match boot.file(&self.inbox.0) {
            Ok(layer) if layer.starts_with(b"hsqs") => {
                assert_eq!(
                    Digest::of(&layer),
                    self.inbox.1,
                    "a torn inbox would be adopted"
                );
                Inbox::Whole
            }
            Ok(_) => Inbox::Erased,
            Err(_) => Inbox::Gone,
        };
        let files = [next, good]
            .map(|number| files_of(&boot, number, &self.first, &self.inbox))
            .concat();
        Needs { inbox, files }
    }
}

/// Returns the files that the initramfs reads from the state partition to boot a generation.
fn files_of(
    boot: &Boot<'_>,
    number: u32,
    first: &First,
    inbox: &(String, Digest),
) -> Vec<(String, Digest)> {
    if number == 0 {
        let factory = Digest::of(format!("{}\n", first["loader/cmdline.txt"]).as_bytes());
        return vec![
            ("factory".to_owned(), factory),
            (inbox.0.replace("layers/", "private/"), inbox.1),
        ];
    }
    let list = format!("generations/{number}");
    let [_, digest, layer] = boot.parts(number).unwrap().pop().unwrap();
    vec![
        (list.clone(), Digest::of(&boot.file(&list).unwrap())),
        (layer, digest.parse().unwrap()),
    ]
}
