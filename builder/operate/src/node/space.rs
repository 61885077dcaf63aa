//! A node's disk space, and the limits that `overlays/etcd/limits` has chosen for etcd.

use imgbuild_base::ByteSize;
use std::fmt;

/// Empty for an older node. The fields about etcd are set only if the node is a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSpace {
    /// Total and free inodes of /var.
    pub inodes: (u64, u64),
    pub quota: Option<Quota>,
    /// The quota that etcd would get if it started without data.
    pub empty_quota: Option<u64>,
    /// The node's uptime in seconds when it last discarded history early.
    pub history_shortened: Option<u64>,
    /// The ID of each member that this node has defragmented after discarding all history, with the
    /// revision at that time.
    pub defragmented: Vec<(u64, u64)>,
    /// Whether the node has failed to measure etcd's files.
    pub is_unmeasured: bool,
    /// Whether restores or replacements have left data on the disk.
    pub has_former_data: bool,
    /// The file systems that etcd uses, that of its data directory first.
    pub disks: Vec<EtcdDisk>,
    pub ram_disks: Vec<RamDisk>,
    /// Only [`super::query_health`] looks for it.
    pub kernel_shortage: Option<KernelShortage>,
}

/// A boot partition that has no space for the next kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KernelShortage {
    pub(super) needed: ByteSize,
    /// Without the generations that a deploy may remove.
    pub(super) free: ByteSize,
}

impl KernelShortage {
    pub(crate) const REMEDY: &str = "enlarge it before the next security update: see \"Enlarge the boot partition\" in docs/cards.md";
}

impl fmt::Display for KernelShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { needed, free } = self;
        write!(f, "it needs about {needed}, and {free} can be made free")
    }
}

/// A file system in RAM. Sizes are in bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RamDisk {
    pub path: String,
    pub size: u64,
    /// 0 if no inode is free.
    pub free: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    pub bytes: u64,
    pub limited_by: QuotaLimit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuotaLimit {
    Disk,
    Memory,
    /// The value of `etcd.quota`.
    Recipe,
    Default,
}

/// Sizes are in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdDisk {
    /// A directory of etcd on the file system.
    pub dir: String,
    pub size: u64,
    pub free: u64,
    /// The size that holds etcd's whole budget.
    pub needed_size: u64,
    /// The free space that etcd may need without storing more data.
    pub needed_free: u64,
}

impl NodeSpace {
    /// Parses one of the agent's lines. Returns `None` if it is malformed.
    pub(super) fn parse_line(&mut self, words: &[&str]) -> Option<()> {
        match *words {
            ["inodes", total, free] => self.inodes = (total.parse().ok()?, free.parse().ok()?),
            ["etcd-quota", bytes, _, limit] => {
                self.quota = Some(Quota {
                    bytes: bytes.parse().ok()?,
                    limited_by: match limit {
                        "disk" => QuotaLimit::Disk,
                        "memory" => QuotaLimit::Memory,
                        "recipe" => QuotaLimit::Recipe,
                        _ => QuotaLimit::Default,
                    },
                });
            }
            ["etcd-disk", size, free, needed_size, needed_free, dir] => self.disks.push(EtcdDisk {
                dir: dir.to_owned(),
                size: size.parse().ok()?,
                free: free.parse().ok()?,
                needed_size: needed_size.parse().ok()?,
                needed_free: needed_free.parse().ok()?,
            }),
            ["etcd-empty-quota", bytes] => self.empty_quota = Some(bytes.parse().ok()?),
            ["etcd-defragmented", member, revision] => {
                self.defragmented
                    .push((member.parse().ok()?, revision.parse().ok()?));
            }
            ["etcd-former-data"] => self.has_former_data = true,
            ["etcd-unmeasured"] => self.is_unmeasured = true,
            ["etcd-shortened", uptime] => self.history_shortened = Some(uptime.parse().ok()?),
            ["ram-disk", path, ref figures @ ..] => {
                let figures: Vec<u64> = figures.iter().map_while(|it| it.parse().ok()).collect();
                let [blocks, free, block_size, inodes, free_inodes, ..] = figures[..] else {
                    return None;
                };
                let free = if inodes > 0 && free_inodes == 0 {
                    0
                } else {
                    free
                };
                let [size, free] = [blocks, free].map(|it| it.saturating_mul(block_size));
                // /tmp is usually a directory of the root.
                if self
                    .ram_disks
                    .iter()
                    .all(|it| (it.size, it.free) != (size, free))
                {
                    let path = path.to_owned();
                    self.ram_disks.push(RamDisk { path, size, free });
                }
            }
            _ => {}
        }
        Some(())
    }
}
