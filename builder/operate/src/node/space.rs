//! A node's disk space, and the limits that `overlays/etcd/limits` has chosen for etcd.

/// Empty for an older node. Only `inodes` is set if the node is not a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSpace {
    /// Total and free inodes of /var.
    pub inodes: (u64, u64),
    pub quota: Option<Quota>,
    /// The file systems that etcd uses.
    pub disks: Vec<EtcdDisk>,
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
#[derive(Clone, Debug, PartialEq, Eq)]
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
            _ => {}
        }
        Some(())
    }
}
