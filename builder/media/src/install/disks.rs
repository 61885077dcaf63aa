//! The disks of a rescue system, as `overlays/install/disk` reports them.

use super::ssh::RescueSystem;
use imgbuild_base::{AnyError, ByteSize, Failure, Untrusted, quoted};
use imgbuild_formats::install_plan::InstallPlan;
use std::collections::BTreeSet;

/// The script's exit status after a refusal.
pub(super) const REFUSED: i32 = 3;

/// Returns the script as a single text, so that the rescue system needs to store nothing.
pub(super) fn selection_script() -> String {
    let examine = include_str!("../../../../overlays/install/examine");
    include_str!("../../../../overlays/install/disk").replace(". /install/examine\n", examine)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskState {
    /// The first and the last MiB are zeros.
    Blank,
    /// An installation of the same node was interrupted.
    Unfinished,
    /// The disk already equals the image.
    Installed,
    /// The disk has an imgbuild boot partition.
    Node,
    /// The disk contains an ISO image.
    Medium,
    Unreadable,
    Data,
}

impl DiskState {
    fn parse(word: &str) -> Self {
        match word {
            "blank" => Self::Blank,
            "unfinished" => Self::Unfinished,
            "installed" => Self::Installed,
            "node" => Self::Node,
            "medium" => Self::Medium,
            "unreadable" => Self::Unreadable,
            _ => Self::Data,
        }
    }

    /// Whether installing would destroy anything.
    pub const fn has_data(self) -> bool {
        !matches!(self, Self::Blank | Self::Unfinished | Self::Installed)
    }
}

#[derive(Clone, Debug)]
pub struct RemoteDisk {
    /// The kernel's name, such as `sda`.
    pub name: String,
    /// The serial number, or else the WWID.
    pub id: Option<String>,
    pub size: ByteSize,
    pub model: String,
    pub state: DiskState,
    /// Their names and sizes.
    pub partitions: Option<String>,
    pub refusal: Option<String>,
    wwid: Option<String>,
    /// The RAID and device mapper devices that use it.
    holders: Vec<String>,
}

impl RemoteDisk {
    pub fn describe_content(&self) -> String {
        let content = match self.state {
            DiskState::Blank => "nothing",
            DiskState::Unfinished => "an unfinished installation",
            DiskState::Installed => "this image",
            DiskState::Node => "an imgbuild node",
            DiskState::Medium => "an ISO image",
            DiskState::Unreadable => "unreadable data",
            DiskState::Data => "data",
        };
        match &self.partitions {
            Some(partitions) => format!("{content} in {partitions}"),
            None => content.to_owned(),
        }
    }

    /// Returns the option that selects this disk.
    pub fn select_option(&self) -> String {
        format!("--disk {}", quoted(self.id.as_ref().unwrap_or(&self.name)))
    }

    /// Whether `wanted`, which selected this disk, would also do so after a reboot, as far as the
    /// disk allows.
    pub fn is_identified_by(&self, wanted: &str) -> bool {
        self.id.is_none() || wanted.trim().trim_start_matches("/dev/") != self.name
    }
}

#[derive(Clone, Debug)]
pub struct ChosenDisk {
    pub disk: RemoteDisk,
    pub(super) identity: String,
}

/// All disks of a machine, and the one to write.
#[derive(Debug)]
pub struct DiskSelection {
    pub disks: Vec<RemoteDisk>,
    pub chosen: Result<ChosenDisk, AnyError>,
}

impl DiskSelection {
    /// Selects the disk with the serial number, WWID or name `wanted`, or else the only usable one.
    pub fn new(
        system: &RescueSystem,
        plan: &InstallPlan<'_>,
        wanted: Option<&str>,
    ) -> Result<Self, AnyError> {
        let own = [
            "choose".to_owned(),
            format!("disk={}", wanted.unwrap_or_default()),
        ];
        let output =
            system.run_script(&selection_script(), &[&own[..], plan.options()].concat())?;
        match output.status.code() {
            Some(0 | REFUSED) => Ok(Self::parse(&String::from_utf8_lossy(&output.stdout))),
            _ => Err(system.script_error(&output)),
        }
    }

    /// Parses the script's output. Other lines are skipped: a login shell may print a greeting.
    pub fn parse(text: &str) -> Self {
        let mut disks: Vec<RemoteDisk> = Vec::new();
        let mut chosen = Err(Failure::Device.error("the rescue system did not report its disks"));
        let given = |text: &str| (!text.is_empty()).then(|| Untrusted(text).to_string());
        for line in text.lines() {
            match line.splitn(10, '|').collect::<Vec<_>>()[..] {
                [
                    "disk",
                    name,
                    serial,
                    wwid,
                    size,
                    model,
                    state,
                    partitions,
                    holders,
                    refusal,
                ] => {
                    disks.push(RemoteDisk {
                        name: Untrusted(name).to_string(),
                        id: given(serial).or_else(|| given(wwid)),
                        wwid: given(wwid),
                        size: ByteSize::bytes(size.parse().unwrap_or(0)),
                        model: Untrusted(model).to_string(),
                        state: DiskState::parse(state),
                        partitions: given(partitions),
                        refusal: given(refusal),
                        holders: holders.split(' ').filter_map(given).collect(),
                    });
                }
                ["chosen", name, state, identity] => {
                    drop_shared_ids(&mut disks);
                    if let Some(disk) = disks.iter_mut().find(|disk| disk.name == name) {
                        disk.state = DiskState::parse(state);
                        chosen = Ok(ChosenDisk {
                            disk: disk.clone(),
                            identity: identity.to_owned(),
                        });
                    }
                }
                ["refused", reason, name, text, ..] => {
                    drop_shared_ids(&mut disks);
                    let error = Failure::Device.error(Untrusted(text).to_string());
                    chosen = Err(error.hint(refusal_hint(reason, name, &disks)));
                }
                _ => {}
            }
        }
        Self { disks, chosen }
    }
}

/// The namespaces of an NVMe drive share a serial number, and cheap disks may even share a WWID.
fn drop_shared_ids(disks: &mut [RemoteDisk]) {
    let all = disks.to_vec();
    let is_unique = |id: &String| {
        let has_it = |disk: &&RemoteDisk| disk.id.iter().chain(&disk.wwid).any(|own| own == id);
        all.iter().filter(has_it).count() == 1
    };
    for disk in disks {
        disk.id = disk
            .id
            .take()
            .into_iter()
            .chain(disk.wwid.clone())
            .find(is_unique);
    }
}

/// Returns the commands that stop these devices, from the top of the stack.
fn release_commands(holders: &BTreeSet<&str>) -> Vec<String> {
    let has_volumes = holders.iter().any(|holder| holder.starts_with("dm-"));
    let volumes = has_volumes.then(|| "`vgchange -an` (for LUKS, `cryptsetup close`)".to_owned());
    let arrays = holders.iter().filter(|holder| holder.starts_with("md"));
    let arrays: Vec<String> = arrays.map(|name| quoted(format!("/dev/{name}"))).collect();
    let arrays = (!arrays.is_empty()).then(|| format!("`mdadm --stop {}`", arrays.join(" ")));
    volumes.into_iter().chain(arrays).collect()
}

/// Returns the remedy for a refusal that concerns the disk `name`, or all disks if that is empty.
fn refusal_hint(reason: &str, name: &str, disks: &[RemoteDisk]) -> String {
    let others = disks
        .iter()
        .filter(|disk| disk.refusal.is_none() && (disk.name != name || reason == "ambiguous"));
    let others: Vec<String> = others.map(RemoteDisk::select_option).collect();
    let choose = if others.is_empty() {
        "attach a different disk, and run the same command again".to_owned()
    } else {
        format!("pass {}", others.join(" or "))
    };
    let concerned = || {
        disks
            .iter()
            .filter(|disk| name.is_empty() || disk.name == name)
    };
    let holders = concerned().flat_map(|disk| &disk.holders);
    let release = release_commands(&holders.map(String::as_str).collect());
    let device = quoted(format!("/dev/{}", Untrusted(name)));
    match reason {
        "in-use" | "none" if !release.is_empty() => format!(
            "if the RAID or volumes are no longer needed, run {} in the rescue system",
            release.join(", then ")
        ),
        "in-use" => format!(
            "boot a rescue system that runs from memory, and release the disk there with `umount` or `swapoff`; \
             `lsblk {device}` shows its users"
        ),
        "too-small" => format!("lower `image.size` in the recipe, or {choose}"),
        "medium" => format!(
            "{choose}. If the ISO is there by accident, run `wipefs --all {device}` in the rescue system"
        ),
        "other-node" => format!(
            "to replace that node, pass {} --erase. Otherwise remove the disk, or destroy its content with `wipefs \
             --all {device}` in the rescue system",
            concerned()
                .map(RemoteDisk::select_option)
                .collect::<String>()
        ),
        "changed" | "not-blank" => {
            "run the same command again to examine the disks again".to_owned()
        }
        _ => choose,
    }
}
