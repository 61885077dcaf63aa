//! Disk space and etcd's quota. `overlays/base/usr/lib/imgbuild/disk` has the same rules for a node's
//! screen.

use super::cure::{Cure, CureOrder};
use super::finding::{Advice, ExpectedCluster, Urgency};
use crate::diagnosis::Diagnosis;
use crate::node::{EtcdDisk, KernelShortage, NodeSpace, NodeState, Quota, QuotaLimit, RamDisk};
use crate::survey::SurveyedMember;
use imgbuild_base::{Arch, ByteSize};
use imgbuild_cluster::budget::{self, DiskBudget};
use imgbuild_recipe::resolved::Tuning;
use std::path::Path;

const MIB: u64 = 1 << 20;
/// Below this, etcd's default of 5,000 log entries in memory is a risk.
const SMALL_MEMORY: u64 = 1024 * MIB;
/// With about half as much, the index fills the heap that etcd allows itself. It then only collects
/// garbage and stops answering, although the node still has free memory.
const MEMORY_PER_KEY: u64 = 1024;
/// Seconds for which a shortened history is reported.
const SHORTENED_NOTICE: u64 = 24 * 3600;

/// Returns the most urgent problem of each node's disks.
pub(super) fn check_disks(diagnosis: &Diagnosis, expected: ExpectedCluster<'_>) -> Vec<Advice> {
    let mut all = Vec::new();
    for (name, state) in expected.nodes {
        let Ok(state) = state else { continue };
        let member = diagnosis.survey.find_by_name(name);
        let is_down = member.is_some_and(|member| member.answer.is_err());
        all.extend(check_file_systems(name, state, is_down, expected.recipe));
        all.extend(state.space.kernel_shortage.map(|shortage| Advice {
            urgency: Urgency::Soon,
            finding: format!(
                "the next kernel will not fit on the boot partition of {name}: {shortage}"
            ),
            remedy: KernelShortage::REMEDY.to_owned(),
        }));
        all.extend(member.and_then(|member| check_limits(member, state, expected.recipe)));
        all.extend(member.and_then(|_| check_memory(name, state, diagnosis.key_count)));
    }
    all.extend(find_shortened_history(expected).map(|name| Advice {
        urgency: Urgency::Soon,
        finding: format!("{name} has shortened the history of keys, because etcd needed the space"),
        remedy: "nothing, unless clients read old revisions: see docs/space.md".to_owned(),
    }));
    all
}

/// Returns a member that has recently discarded history, which affects all members.
pub(super) fn find_shortened_history(expected: ExpectedCluster<'_>) -> Option<&str> {
    expected.nodes.iter().find_map(|(name, state)| {
        let state = state.as_ref().ok()?;
        let age = state.uptime.saturating_sub(state.space.history_shortened?);
        (age < SHORTENED_NOTICE).then_some(name.as_str())
    })
}

/// etcd keeps an index of all keys in memory, which small keys fill sooner than the quota.
fn check_memory(name: &str, state: &NodeState, keys: Option<u64>) -> Option<Advice> {
    let (total, available) = state.memory;
    let finding = match keys {
        Some(keys) if keys > total / MEMORY_PER_KEY => {
            format!("{name} is short of memory for {keys} keys")
        }
        _ if available >= (total / 5).min(128 * MIB) => return None,
        _ => format!(
            "{name} has only {} of memory left",
            ByteSize::bytes(available)
        ),
    };
    Some(Advice {
        urgency: Urgency::Soon,
        finding,
        remedy: "give it more memory, or delete unneeded keys: etcd needs some for each".to_owned(),
    })
}

/// Returns the most urgent problem of each of a node's file systems. `is_down` refers to its etcd.
pub fn check_file_systems(
    name: &str,
    state: &NodeState,
    is_down: bool,
    recipe: &str,
) -> Vec<Advice> {
    let disks = list_disks(state).into_iter();
    let ram_disks = state.space.ram_disks.iter();
    disks
        .filter_map(|disk| check_disk(name, &disk, &state.space, is_down, recipe))
        .chain(check_inodes(name, state))
        .chain(ram_disks.filter_map(|disk| check_ram_disk(name, disk)))
        .collect()
}

/// Returns the free bytes below which a file system counts as full.
fn least_free(size: u64) -> u64 {
    (size / 20).min(16 * MIB)
}

fn delete_files(name: &str, dir: &str) -> Urgency {
    Urgency::Now(CureOrder::Space.act(format!("delete unneeded files in {dir} on {name}")))
}

fn check_ram_disk(name: &str, disk: &RamDisk) -> Option<Advice> {
    let (urgency, state) = if disk.free < least_free(disk.size) {
        (delete_files(name, &disk.path), "is full".to_owned())
    } else if disk.free < disk.size / 10 {
        let free = ByteSize::bytes(disk.free);
        (Urgency::Soon, format!("has only {free} free"))
    } else {
        return None;
    };
    Some(Advice {
        urgency,
        finding: format!("{} on {name}, which is in RAM, {state}", disk.path),
        remedy: "delete unneeded files, such as those in /tmp, or reboot. Give \
                 services that write there a directory below /var"
            .to_owned(),
    })
}

/// Returns advice for each disk of a node that is too small for etcd.
pub(crate) fn check_sizes(name: &str, state: &NodeState) -> Vec<Advice> {
    let disks = list_disks(state).into_iter();
    disks
        .filter_map(|disk| check_size(name, &disk, state.space.quota))
        .collect()
}

/// Returns etcd's file systems, and /var and the data disks if they are not among them.
fn list_disks(state: &NodeState) -> Vec<EtcdDisk> {
    let (size, free) = state.state;
    let mut disks = state.space.disks.clone();
    match disks.iter_mut().find(|disk| disk.size == size) {
        Some(disk) => "/var".clone_into(&mut disk.dir),
        None if size == 0 => {}
        None => disks.push(EtcdDisk {
            dir: "/var".to_owned(),
            size,
            free,
            needed_size: 0,
            needed_free: 0,
        }),
    }
    for disk in &state.data_disks {
        let has_etcd = |it: &EtcdDisk| Path::new(&it.dir).starts_with(&disk.path);
        if let Some(usage) = &disk.usage
            && !state.space.disks.iter().any(has_etcd)
        {
            disks.push(EtcdDisk {
                dir: disk.path.clone(),
                size: usage.size,
                free: usage.free,
                needed_size: 0,
                needed_free: 0,
            });
        }
    }
    disks
}

fn check_disk(
    name: &str,
    disk: &EtcdDisk,
    space: &NodeSpace,
    is_down: bool,
    recipe: &str,
) -> Option<Advice> {
    let is_etcds = disk.needed_size > 0;
    let blame = |advice| {
        if is_etcds {
            blame_former_data(advice, space, recipe)
        } else {
            advice
        }
    };
    let full = check_full(name, disk, is_down).map(blame);
    full.or_else(|| check_size(name, disk, space.quota))
        .or_else(|| check_free(name, disk).map(blame))
}

/// Replaces the remedy for a lack of space if imgbuild has left data on the node, which may have no login.
pub(super) fn blame_former_data(advice: Advice, space: &NodeSpace, recipe: &str) -> Advice {
    if !space.has_former_data {
        return advice;
    }
    Advice {
        urgency: match advice.urgency {
            Urgency::Now(_) => Urgency::Now(CureOrder::Space.run("restore NAME --clean-up")),
            Urgency::Soon => Urgency::Soon,
        },
        finding: advice.finding,
        remedy: format!(
            "move etcd's former data to this machine: `imgbuild restore {recipe} --clean-up`"
        ),
    }
}

fn check_full(name: &str, disk: &EtcdDisk, is_down: bool) -> Option<Advice> {
    // A failing etcd frees a little at each start.
    let least = if is_down {
        budget::log_file().get()
    } else {
        least_free(disk.size)
    };
    (disk.free < least).then(|| Advice {
        urgency: delete_files(name, &disk.dir),
        finding: format!("{} on {name} is full", disk.dir),
        remedy:
            "delete unneeded files, but none of etcd's; or enlarge the disk, and reboot. Services \
                 then start on their own: see docs/space.md"
                .to_owned(),
    })
}

fn check_size(name: &str, disk: &EtcdDisk, quota: Option<Quota>) -> Option<Advice> {
    let missing = disk.needed_size.checked_sub(disk.size + 1)? / MIB + 1;
    let alternative = match quota {
        Some(quota) if quota.limited_by == QuotaLimit::Recipe => {
            "; or remove etcd.quota, and deploy"
        }
        _ => "",
    };
    Some(Advice {
        urgency: Urgency::Soon,
        finding: format!(
            "the disk of {name} is too small: etcd may fill {} before it reaches its quota",
            disk.dir
        ),
        remedy: format!("enlarge the disk by at least {missing} MiB, and reboot{alternative}"),
    })
}

fn check_free(name: &str, disk: &EtcdDisk) -> Option<Advice> {
    let [free, needed] = [disk.free, disk.needed_free].map(ByteSize::bytes);
    let effect = if free < needed {
        format!(", but etcd may need {needed}")
    } else if disk.free < disk.size / 10 {
        String::new()
    } else {
        return None;
    };
    Some(Advice {
        urgency: Urgency::Soon,
        finding: format!("{} on {name} has only {free} free{effect}", disk.dir),
        remedy: "delete unneeded files, or enlarge the disk and reboot".to_owned(),
    })
}

fn check_inodes(name: &str, state: &NodeState) -> Option<Advice> {
    let (total, free) = state.space.inodes;
    (free < total / 10).then(|| Advice {
        urgency: if free == 0 {
            delete_files(name, "/var")
        } else {
            Urgency::Soon
        },
        finding: format!("/var on {name} has inodes for only {free} more files"),
        remedy: "delete unneeded files, or enlarge the disk and reboot".to_owned(),
    })
}

/// Reports a member of an older version whose machine is too small for etcd's defaults.
fn check_limits(member: &SurveyedMember, state: &NodeState, recipe: &str) -> Option<Advice> {
    let database = ByteSize::bytes(member.answer.as_ref().ok()?.status.size);
    let lacking = if state.state.0
        < DiskBudget::without_limits(database)
            .file_system_size()
            .get()
    {
        "disk space"
    } else if state.memory.0 < SMALL_MEMORY {
        "memory"
    } else {
        return None;
    };
    state.space.quota.is_none().then(|| Advice {
        urgency: Urgency::Soon,
        finding: format!(
            "etcd on {} has no limits, and will run out of {lacking} under steady writes",
            member.name
        ),
        remedy: format!("run `imgbuild deploy {recipe}` now"),
    })
}

/// Returns the quota that a member's node reports. etcd 3.5 does not report it itself.
pub(super) fn find_quota(name: &str, expected: ExpectedCluster<'_>) -> Option<Quota> {
    expected.nodes.get(name)?.as_ref().ok()?.space.quota
}

/// Whether a 32-bit member keeps the recipe from raising the quota.
fn has_largest_quota(name: &str, expected: ExpectedCluster<'_>) -> bool {
    let mut states = expected.nodes.values().flatten();
    states.any(|state| state.arch == Some(Arch::Armhf) && state.space.quota.is_some())
        && find_quota(name, expected)
            .is_some_and(|quota| quota.bytes >= Tuning::LARGEST_QUOTA_32.get())
}

/// For a database that is full of live data.
pub(super) fn cure_quota(name: &str, expected: ExpectedCluster<'_>) -> Cure {
    CureOrder::Quota.act(
        match find_quota(name, expected).map(|quota| quota.limited_by) {
            Some(QuotaLimit::Disk) => format!("enlarge the disk of {name}, and reboot it"),
            Some(QuotaLimit::Memory) => format!("restart {name} with more memory"),
            _ if has_largest_quota(name, expected) => {
                "delete keys: armhf allows no larger quota".to_owned()
            }
            _ => "raise etcd.quota in the recipe, and deploy".to_owned(),
        },
    )
}

/// Returns the two ways to make space in a member's database. `yes` is the flag for consent, if needed.
pub(super) fn describe_quota_remedy(
    name: &str,
    expected: ExpectedCluster<'_>,
    yes: &str,
) -> String {
    let recipe = expected.recipe;
    let delete = format!("delete unneeded keys, then `imgbuild defrag {recipe} --compact{yes}`");
    if has_largest_quota(name, expected) {
        return delete;
    }
    let deploy = format!("raise etcd.quota and `imgbuild deploy {recipe}{yes}`");
    let raise = match find_quota(name, expected).map(|quota| quota.limited_by) {
        Some(QuotaLimit::Disk | QuotaLimit::Memory) => cure_quota(name, expected).step,
        Some(QuotaLimit::Recipe | QuotaLimit::Default) => deploy,
        None => format!("enlarge the disk and reboot, or if it has space, {deploy}"),
    };
    format!("{raise}; or {delete}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(lines: &str, is_down: bool) -> Vec<String> {
        let state = NodeState::parse(lines).unwrap();
        let check = |disk| Some(check_disk("a", &disk, &state.space, is_down, "home")?.finding);
        list_disks(&state).into_iter().filter_map(check).collect()
    }

    #[test]
    fn older_member_that_is_down_has_a_full_disk_without_space_for_a_log_file() {
        let state = "state 259000000 40000000";
        assert_eq!(describe(state, false), [""; 0]);
        assert_eq!(describe(state, true), ["/var on a is full"]);
    }

    #[test]
    fn each_file_system_of_etcd_is_checked() {
        let state = "state 900000000 800000000\n\
                     etcd-disk 900000000 800000000 900000000 1000 /var/lib/etcd\n\
                     etcd-disk 400000000 104857600 340000000 134217728 /var/wal";
        let expected = "/var/wal on a has only 100 MiB free, but etcd may need 128 MiB";
        assert_eq!(describe(state, false), [expected]);
    }
}
