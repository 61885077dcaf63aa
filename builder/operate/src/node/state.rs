//! Parses the output of a node's agent.

use super::ca_period::{CaPeriod, LoadedCa};
use super::data_in_ram::DataInRam;
use super::disks::NodeDisk;
use super::etcd_start::EtcdStart;
use super::generation::{BootSelector, FirstBoot, Generation, GenerationState};
use super::problem::NodeProblem;
use super::protection::Protection;
use super::snapshots::NodeSnapshots;
use super::space::NodeSpace;
use imgbuild_base::{Arch, Digest, Epoch};
use imgbuild_cluster::credentials::{Credential, CredentialId};
use imgbuild_formats::boot_partition::systemd_boot::parse_entry_name;
use imgbuild_formats::boot_partition::{
    Choice, DEPLOY_LINE, FileRole, LOADED_CA_LINE, RELEASE_LINE, REVOKED_LINE, ROLLBACK_LINE,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BootState {
    pub generation: u32,
    /// The kernel's boot ID, which is unique to each boot.
    pub id: String,
    /// Units that have failed during this boot.
    pub failed: BTreeSet<String>,
}

/// A file on a node's boot partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredFile {
    pub digest: Digest,
    /// In bytes.
    pub size: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeState {
    /// The agent's protocol version, or 0 if it does not report one.
    pub protocol: u32,
    pub running: u32,
    /// The generation that was booted, if a later one was applied while it ran.
    pub booted: Option<u32>,
    /// Whether the node will reboot unless it is confirmed as healthy.
    pub on_trial: bool,
    /// Set if that trial is the first boot of a generation that was confirmed without a reboot.
    pub first_boot: Option<FirstBoot>,
    /// Older agents leave it to the client to work out: see [`Self::next_to_boot`].
    pub(crate) reported_next: Option<u32>,
    /// Whether this process still holds the node's lock. Older agents do not report it.
    pub(crate) is_held: bool,
    /// `None` if an older agent runs a kernel that is not named like Debian's.
    pub arch: Option<Arch>,
    /// A generation whose files were only partly copied into the running system, or with which etcd
    /// has not been restarted yet.
    pub applying: Option<u32>,
    /// Whether it uses the cluster's list of etcd users instead of its system's. Only the full state has this.
    pub has_stored_users: bool,
    /// Whether a rollout has begun on the node and not finished.
    pub in_rollout: bool,
    /// Only [`super::query_health`] asks for them, because that runs the recipe's checks.
    pub problems: Vec<NodeProblem>,
    /// Only [`super::query_health`] asks for it.
    pub data_in_ram: Vec<DataInRam>,
    /// The paths in RAM that an automatic update waits for. Only [`super::query_health`] asks for them.
    pub update_held_by: Vec<String>,
    /// Only [`super::query_health`] asks for them, and only if a node may have missed a revocation.
    pub credentials: Vec<Credential>,
    /// The file names of generation 0's layers, in order. Older agents do not report them.
    pub(crate) flashed_layers: Vec<String>,
    pub kernel: String,
    /// Free bytes on the boot partition.
    pub free: u64,
    /// Bytes of interrupted uploads, which the next write frees. Older agents do not report them.
    pub leftovers: Option<u64>,
    pub loader: BootSelector,
    pub protection: Protection,
    /// All generations on the boot partition, by number.
    pub generations: BTreeMap<u32, Generation>,
    /// Whether generation 0 has been removed. Older agents do not record it.
    pub is_factory_removed: Option<bool>,
    /// Files of the boot partition by path.
    pub files: BTreeMap<String, StoredFile>,
    /// UIDs by user name.
    pub users: BTreeMap<String, u32>,
    /// GIDs by group name. Older agents do not report them.
    pub groups: BTreeMap<String, u32>,
    /// Seconds since the kernel started.
    pub uptime: u64,
    /// The node's current time. Older agents do not report it.
    pub time: Option<Epoch>,
    /// See [`super::RemoteNode::has_time_server`].
    pub(crate) is_clock_synchronized: bool,
    /// Only `status` looks for it, on members that have changed since their boot.
    pub loaded_ca: Option<LoadedCa>,
    /// When the lock has issued the node's certificates. Older node layers do not have it.
    pub certificates_from: Option<Epoch>,
    /// When the node's first certificate expires. Older agents do not report it.
    pub certificates_until: Option<Epoch>,
    /// When the running packages were locked. Older agents and node layers do not report it.
    pub packages_locked: Option<Epoch>,
    /// Total and available memory, in bytes.
    pub memory: (u64, u64),
    /// Total and free space in /var, in bytes.
    pub state: (u64, u64),
    pub space: NodeSpace,
    pub data_disks: Vec<NodeDisk>,
    /// Bytes written to /var's file system since it was created.
    pub written: u64,
    pub snapshots: NodeSnapshots,
    /// Files that do not follow the image, because the node has changed or removed them.
    pub kept: BTreeSet<String>,
    /// Units that have failed.
    pub failed: BTreeSet<String>,
    /// Enabled services that should be running, but have ended without an error.
    pub stopped: BTreeSet<String>,
    /// Each unit that has left a warning for the owner, with its text.
    pub warnings: Vec<(String, String)>,
    pub etcd_start: EtcdStart,
}

/// A reply that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node sent a line that cannot be parsed: {0:?}")]
pub struct StateError(pub(super) String);

impl BootState {
    /// Parses the output of the `running` command.
    pub(super) fn parse(text: &str) -> Result<Self, StateError> {
        let mut lines = text.lines();
        let first = lines.next().unwrap_or_default();
        first
            .split_once(' ')
            .and_then(|(generation, id)| {
                Some(Self {
                    generation: generation.parse().ok()?,
                    id: id.to_owned(),
                    failed: lines.map(str::to_owned).collect(),
                })
            })
            .ok_or_else(|| StateError(first.to_owned()))
    }
}

impl NodeState {
    /// Parses the output of the `state` command, including that of released agents.
    ///
    /// # Errors
    /// [`StateError`] with the malformed line.
    pub fn parse(text: &str) -> Result<Self, StateError> {
        let mut state = Self::default();
        let mut entries = Vec::new();
        let mut parts: BTreeMap<u32, Vec<(FileRole, Digest, String)>> = BTreeMap::new();
        // The rest of each generation, apart from its files and its entry.
        let mut marks: BTreeMap<u32, Generation> = BTreeMap::new();
        let (mut states, mut last_good) = (BTreeMap::new(), None);
        for line in text.lines() {
            let wrong = || StateError(line.to_owned());
            let words: Vec<&str> = line.split(' ').collect();
            let number = |at: usize| words.get(at).and_then(|word| word.parse::<u64>().ok());
            let time = || number(1).and_then(|time| Epoch::try_from(time).ok());
            match words[..] {
                ["running", generation] => {
                    state.running = generation.parse().map_err(|_| wrong())?;
                }
                ["protocol", version] => state.protocol = version.parse().map_err(|_| wrong())?,
                ["trial"] => state.on_trial = true,
                ["first-boot", "waiting"] => state.first_boot = Some(FirstBoot::WaitingForPeers),
                ["first-boot", _] => state.first_boot = Some(FirstBoot::Timed),
                ["generation", generation, word, ref fallback @ ..] => {
                    let generation = generation.parse().map_err(|_| wrong())?;
                    states.insert(generation, GenerationState::parse(word));
                    marks.entry(generation).or_default().fallback =
                        fallback.first().and_then(|it| it.parse().ok());
                }
                ["next", generation] => state.reported_next = generation.parse().ok(),
                ["held"] => state.is_held = true,
                ["machine", name] => state.arch = parse_arch(name),
                ["stored-users"] => state.has_stored_users = true,
                ["rollout"] => state.in_rollout = true,
                ["generation-0", word] => state.is_factory_removed = Some(word == "removed"),
                ["applying", generation] => state.applying = generation.parse().ok(),
                ["kernel", version] => {
                    version.clone_into(&mut state.kernel);
                    state.arch = state
                        .arch
                        .or_else(|| version.split('-').find_map(parse_arch));
                }
                ["free", _] => state.free = number(1).ok_or_else(wrong)?,
                ["leftovers", _] => state.leftovers = number(1),
                ["booted", generation] => state.booted = generation.parse().ok(),
                ["loader", loader] => state.loader = BootSelector::parse(loader),
                ["entry", name, ref options @ ..] => {
                    // Older agents do not name the loader, but only systemd-boot has entries.
                    state.loader = BootSelector::SystemdBoot;
                    // Ignore entries that imgbuild did not create.
                    if let Some((generation, tries)) = parse_entry_name(name) {
                        entries.push((generation, tries, options.join(" ")));
                    }
                }
                ["chosen", good, next, tries] => {
                    let [good, next, tries] = [good, next, tries].map(|word| word.parse().ok());
                    let good = good.ok_or_else(wrong)?;
                    last_good = Some(good);
                    let mut choice = Choice::confirmed(good);
                    if let (Some(next), Some(tries)) = (next, tries) {
                        (choice.next, choice.tries) = (next, tries);
                    }
                    for (generation, attempts) in choice.attempts() {
                        entries.push((generation, attempts, String::new()));
                    }
                }
                ["file", digest, size, path] => {
                    let file = StoredFile {
                        digest: digest.parse().map_err(|_| wrong())?,
                        size: size.parse().map_err(|_| wrong())?,
                    };
                    state.files.insert(path.to_owned(), file);
                }
                [
                    "part",
                    generation,
                    kind @ (ROLLBACK_LINE | RELEASE_LINE | DEPLOY_LINE | REVOKED_LINE
                    | LOADED_CA_LINE),
                    ref rest @ ..,
                ] => {
                    if let Ok(generation) = generation.parse() {
                        let marked = marks.entry(generation).or_default();
                        let rest = rest.join(" ").trim_end().to_owned();
                        match kind {
                            RELEASE_LINE => marked.release = Some(rest),
                            DEPLOY_LINE => marked.deploy = Some(rest),
                            LOADED_CA_LINE => marked.loaded_ca = CaPeriod::parse(&rest),
                            REVOKED_LINE => {
                                marked.revoked = CredentialId::parse_all(&rest).collect()
                            }
                            _ => marked.is_rollback = true,
                        }
                    }
                }
                ["part", generation, role, digest, path] => {
                    if let (Ok(generation), Some(role), Ok(digest)) =
                        (generation.parse(), FileRole::parse(role), digest.parse())
                    {
                        let part = (role, digest, path.to_owned());
                        parts.entry(generation).or_default().push(part);
                    }
                }
                ["user", uid, name] => {
                    let uid = uid.parse().map_err(|_| wrong())?;
                    state.users.insert(name.to_owned(), uid);
                }
                ["group", gid, name] => {
                    let gid = gid.parse().map_err(|_| wrong())?;
                    state.groups.insert(name.to_owned(), gid);
                }
                ["time", _] => state.time = time(),
                ["clock-synchronized"] => state.is_clock_synchronized = true,
                ["certificates-from", _] => state.certificates_from = time(),
                ["certificates-until", _] => state.certificates_until = time(),
                // The node layer and an automatic update each have one.
                ["packages-locked", _] => state.packages_locked = state.packages_locked.max(time()),
                ["snapshot", key, value] => state.snapshots.parse_line(key, value),
                ["data-disk", ref rest @ ..] => {
                    let disk = NodeDisk::parse_words(rest).ok_or_else(wrong)?;
                    state.data_disks.push(disk);
                }
                ["uptime", _] => state.uptime = number(1).unwrap_or(0),
                ["MemTotal", _] => state.memory.0 = number(1).unwrap_or(0),
                ["MemAvailable", _] => state.memory.1 = number(1).unwrap_or(0),
                ["state", _, _] => {
                    state.state = (number(1).unwrap_or(0), number(2).unwrap_or(0));
                }
                [
                    "inodes" | "etcd-quota" | "etcd-empty-quota" | "etcd-shortened"
                    | "etcd-defragmented" | "etcd-unmeasured" | "etcd-former-data" | "etcd-disk"
                    | "ram-disk",
                    ..,
                ] => {
                    state.space.parse_line(&words).ok_or_else(wrong)?;
                }
                ["failed", unit] => {
                    state.failed.insert(unit.to_owned());
                }
                ["stopped", unit] => {
                    state.stopped.insert(unit.to_owned());
                }
                ["warning", unit, ref text @ ..] => {
                    state.warnings.push((unit.to_owned(), text.join(" ")));
                }
                [word, ..] if word.starts_with("etcd-") => state.etcd_start.parse_line(&words),
                ["flashed-layer", name] => state.flashed_layers.push(name.to_owned()),
                ["kept", ref path @ ..] => {
                    state.kept.insert(path.join(" "));
                }
                ["written", _] => state.written = number(1).unwrap_or(0),
                _ => state.protection.parse_line(&words).ok_or_else(wrong)?,
            }
        }
        parts.insert(0, state.factory_files());
        for (number, parts) in parts {
            let entry = entries.iter().find(|(of, ..)| *of == number);
            let tries = entry.map(|(_, tries, _)| *tries);
            let inferred = || state.infer_state(number, tries, last_good);
            let generation = Generation {
                parts,
                tries,
                state: states.get(&number).copied().unwrap_or_else(inferred),
                words: entry.map_or_default(|(.., words)| words.clone()),
                ..marks.remove(&number).unwrap_or_default()
            };
            state.generations.insert(number, generation);
        }
        // The encrypted state trusts any file list it is given, so never derive one from modified
        // files.
        if state.is_factory_changed() {
            state.generations.remove(&0);
            state.protection.runs_changed_files = state.running == 0;
        }
        Ok(state)
    }

    /// Whether generation 0 of a signed and encrypted node differs from the system approved in its
    /// encrypted state. Generation 0 has no file list; it consists of whatever files are on the
    /// boot partition.
    fn is_factory_changed(&self) -> bool {
        let Some(first) = self.generations.get(&0) else {
            return false;
        };
        let Some(factory) = self.protection.factory else {
            // An older initramfs revokes its approval when it detects a change, and the agent then
            // omits the boot entry.
            let is_protected =
                self.protection.signer.is_some() && self.protection.encryption.is_on();
            return is_protected && self.running == 0 && first.tries.is_none();
        };
        // The output of `health` does not list files.
        let is_listed_wrongly =
            !self.files.is_empty() && first.digests(FileRole::CommandLine) != [factory.kept];
        factory.found != Some(factory.kept) || is_listed_wrongly
    }

    /// Returns the files of the flashed image, with the layers sorted by name.
    fn factory_files(&self) -> Vec<(FileRole, Digest, String)> {
        let mut parts: Vec<_> = self
            .files
            .iter()
            .filter_map(|(path, file)| Some((FileRole::of_first(path)?, file.digest, path.clone())))
            .collect();
        parts.sort_by_key(|(role, ..)| *role);
        parts
    }
}

/// Parses the output of `uname -m`, or the flavour in the name of a Debian kernel.
fn parse_arch(name: &str) -> Option<Arch> {
    match name {
        "x86_64" | "amd64" => Some(Arch::Amd64),
        "aarch64" | "arm64" => Some(Arch::Arm64),
        "armv7l" | "armmp" => Some(Arch::Armhf),
        _ => None,
    }
}

/// Parses the output of the `sums` command: digests of files and targets of symlinks, by path.
pub(super) fn parse_checksums(text: &str) -> BTreeMap<String, String> {
    text.lines()
        .filter_map(|line| {
            let (first, rest) = line.split_once(' ')?;
            if first == "->" {
                let (path, target) = rest.split_once(' ')?;
                return Some((path, format!("-> {target}")));
            }
            Some((rest.trim_start(), first.to_owned()))
        })
        .map(|(path, what)| (path.trim_start_matches("./").to_owned(), what))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_formats::boot_partition::BootAttempts;

    #[test]
    fn parses_the_agents_state() {
        let [kernel, base, own] = ["k", "b", "o"].map(|text| Digest::of(text.as_bytes()));
        let text = format!(
            "node e0\nrunning 2\ntrial\nkernel 6.12.1-amd64\nfree 1000\n\
             loader systemd-boot\nentry 0.conf console=ttyS0 quiet\nentry 2+2-1.conf quiet imgbuild.generation=2\n\
             entry other.conf x\nfile {kernel} 7 EFI/imgbuild/linux.efi\nfile {base} 8 layers/00-b\n\
             file {own} 9 store/o\npart 2 kernel {kernel} EFI/imgbuild/linux.efi\n\
             part 2 layer {base} layers/00-b\npart 2 layer {own} store/o\npart 2 end {own} \n\
             part 3.part layer {own} x\nuser 0 root\nMemTotal 4\nsomething new\n"
        );
        let state = NodeState::parse(&text).unwrap();
        assert!(state.on_trial && state.loader == BootSelector::SystemdBoot);
        assert_eq!((state.running, state.free, state.memory.0), (2, 1000, 4));
        let second = &state.generations[&2];
        assert_eq!(second.tries, Some(BootAttempts::Some(2)));
        assert_eq!(second.words, "quiet imgbuild.generation=2");
        let paths: Vec<&str> = second.parts.iter().map(|(.., path)| &**path).collect();
        assert_eq!(paths, ["EFI/imgbuild/linux.efi", "layers/00-b", "store/o"]);
        assert_eq!(state.generations[&0].tries, Some(BootAttempts::Unlimited));
        assert_eq!(state.generations[&0].parts.len(), 2);
        assert_eq!(state.generations.len(), 2);
        assert!(NodeState::parse("running x\n").is_err());
        let older = NodeState::parse(&text.replace("loader systemd-boot\n", "")).unwrap();
        assert_eq!(older, state);
    }

    #[test]
    fn finds_the_generation_to_roll_back_to() {
        let digest = Digest::of(b"");
        let lists = |numbers: &[u32]| -> String {
            numbers
                .iter()
                .map(|number| {
                    format!("part {number} layer {digest} a\npart {number} layer {digest} b\n")
                })
                .collect()
        };
        let state = |text: String| NodeState::parse(&text).unwrap();
        // The flashed image's node layer was pruned.
        let factory = format!("file {digest} 1 layers/00\n");
        let entries = "entry 0.conf x\nentry 1.conf x\nentry 2.conf x\nentry 3+0-1.conf x\n";
        let uefi = state(format!(
            "running 2\nloader systemd-boot\n{factory}{entries}{}part 2 back - -\n",
            lists(&[1, 2, 3])
        ));
        assert_eq!(
            (uefi.fallback_generation(2), uefi.fallback_generation(1)),
            (Some(1), None)
        );
        assert!(uefi.generations[&2].is_rollback && !uefi.generations[&1].is_rollback);
        let pi = state(format!(
            "running 2\nchosen 2 2 0\n{factory}{}",
            lists(&[1, 2])
        ));
        assert_eq!(pi.fallback_generation(2), Some(1));
        let first = state(format!("running 1\nchosen 1 1 0\n{factory}{}", lists(&[1])));
        assert_eq!(first.fallback_generation(1), None);
    }

    #[test]
    fn rollback_does_not_depend_on_the_number_of_layers() {
        let digest = Digest::of(b"");
        let state = |factory: &[&str], later: &[&[&str]]| {
            let running = later.len();
            let mut lines = vec![format!("running {running}\nchosen {running} {running} 0")];
            lines.extend(factory.iter().map(|path| format!("file {digest} 1 {path}")));
            for (number, paths) in (1..).zip(later) {
                lines.extend(
                    paths
                        .iter()
                        .map(|path| format!("part {number} layer {digest} {path}")),
                );
            }
            NodeState::parse(&lines.join("\n")).unwrap()
        };
        let [base, etcd, own] = ["layers/00-base", "layers/10-etcd", "layers/20-own"];
        let four = ["store/base", "store/modules", etcd, own];
        assert_eq!(
            state(&[base, etcd, own], &[&four]).fallback_generation(1),
            Some(0)
        );
        let three = ["store/old", etcd, own];
        assert_eq!(
            state(&[etcd, own], &[&three, &four]).fallback_generation(2),
            Some(1)
        );
        // Generation 0 was discarded and lost its base or etcd layer.
        assert_eq!(state(&[etcd, own], &[&four]).fallback_generation(1), None);
        let upgraded = [base, "store/etcd", own];
        assert_eq!(
            state(&[base, own], &[&upgraded]).fallback_generation(1),
            None
        );
    }

    #[test]
    fn modified_generation_0_is_ignored() {
        let [kept, other] = ["kept", "other"].map(|text| Digest::of(text.as_bytes()));
        let file = |digest: Digest| format!("file {digest} 1 loader/cmdline.txt\n");
        let entry = "entry 0.conf x\n";
        let intact = format!("factory {kept} {kept}\n{entry}");
        for (lines, is_changed) in [
            (intact.clone(), false),
            (format!("{intact}{}", file(kept)), false),
            (format!("factory {kept} {other}\n"), true),
            (format!("factory {kept} -\n"), true),
            // The file changed between the agent's two reads.
            (format!("{intact}{}", file(other)), true),
            (
                format!("{intact}{}file {other} 1 cmdline.txt\n", file(kept)),
                true,
            ),
            // Output of an agent without a protocol version.
            (format!("{entry}{}", file(kept)), false),
            (file(other), true),
        ] {
            let text =
                format!("running 0\nloader systemd-boot\nsigner {kept}\nencrypted tpm2\n{lines}");
            let state = NodeState::parse(&text).unwrap();
            assert_eq!(state.protection.runs_changed_files, is_changed, "{lines}");
            assert_eq!(state.generations.contains_key(&0), !is_changed, "{lines}");
        }
    }

    #[test]
    fn parses_the_selection_of_a_loader_without_boot_counting() {
        let text = "running 1\nchosen 1 2 0\n";
        let state = NodeState::parse(&format!(
            "{text}part 1 layer {d} a\npart 2 layer {d} b\n",
            d = Digest::of(b"")
        ))
        .unwrap();
        assert_eq!(
            state.fallback_generation(1),
            None,
            "the other one has failed"
        );
        let generations = state.generations;
        assert_eq!(generations[&1].tries, Some(BootAttempts::Unlimited));
        assert_eq!(generations[&2].tries, Some(BootAttempts::Some(0)));
        assert_eq!(generations[&0].tries, None);
    }
}
