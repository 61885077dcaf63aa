//! Measures a member's data and frees its space, with `agent.d/former-data` and `agent.d/etcd-data`.

use super::{DataTag, NodeError, RemoteNode, StateError, join_dirs};
use imgbuild_base::TreePath;
use imgbuild_cluster::{directories, resolve_log_dir};
use imgbuild_recipe::resolved::Etcd;
use std::collections::BTreeMap;
use std::fmt;
use std::iter::Sum;
use std::ops::Add;

/// The places of etcd's files. They are displayed as the agent's arguments `DATA HOME LOG`.
#[derive(Clone, Debug)]
pub(crate) struct EtcdPaths<'a> {
    data: &'a TreePath,
    log_home: &'a TreePath,
    /// Relative to `log_home`.
    log: String,
}

/// Bytes on the file system of etcd's database, and on that of its log if it is a different one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Space {
    pub(crate) data: u64,
    pub(crate) log: u64,
}

/// A database with its log.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StoredData {
    pub(crate) size: Space,
    pub(crate) has_log: bool,
}

/// The use of a member's disks.
#[derive(Clone, Debug, Default)]
pub(crate) struct DataUsage {
    pub(crate) has_log_disk: bool,
    /// Includes the data that an earlier restore has unpacked, which the next one deletes.
    pub(crate) free: Space,
    pub(crate) snapshots: Space,
    pub(crate) present: StoredData,
    pub(crate) former: BTreeMap<DataTag, StoredData>,
    /// In bytes.
    pub(crate) quota: Option<u64>,
}

impl<'a> EtcdPaths<'a> {
    pub(crate) fn of(etcd: &'a Etcd) -> Self {
        let data = &etcd.data_dir;
        let log_home = directories(etcd).last().unwrap_or(data);
        let log = resolve_log_dir(etcd).replacen(&format!("/{log_home}/"), "", 1);
        Self {
            data,
            log_home,
            log,
        }
    }

    /// Returns the directory of the data that was moved aside, without its leading slash.
    pub(crate) fn former_dir(&self, mark: DataTag) -> String {
        format!("{}/before-{mark}", self.data)
    }
}

impl fmt::Display for EtcdPaths<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.data, self.log_home, self.log)
    }
}

impl Space {
    pub(crate) const fn total(self) -> u64 {
        self.data.saturating_add(self.log)
    }

    /// Returns the bytes by which this is less than `needed`, on both file systems together.
    pub(crate) const fn shortfall(self, needed: Self) -> u64 {
        needed.data.saturating_sub(self.data) + needed.log.saturating_sub(self.log)
    }

    pub(crate) const fn holds(self, needed: Self) -> bool {
        self.shortfall(needed) == 0
    }
}

impl Add for Space {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            data: self.data.saturating_add(other.data),
            log: self.log.saturating_add(other.log),
        }
    }
}

impl Sum for Space {
    fn sum<I: Iterator<Item = Self>>(spaces: I) -> Self {
        spaces.fold(Self::default(), Add::add)
    }
}

impl DataUsage {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines().map(|line| line.split(' ').collect::<Vec<_>>());
        let mut read_disk = || match lines.next()?[..] {
            ["free", device, bytes] => Some((device, bytes.parse::<u64>().ok()?)),
            _ => None,
        };
        let ((data_device, data), (log_device, log)) = (read_disk()?, read_disk()?);
        let has_log_disk = data_device != log_device;
        let log = if has_log_disk { log } else { 0 };
        let mut usage = Self {
            has_log_disk,
            free: Space { data, log },
            ..Self::default()
        };
        for words in lines {
            match words[..] {
                ["used", device, bytes, owner, part] => {
                    let (bytes, mut size) = (bytes.parse().ok()?, Space::default());
                    if device == data_device {
                        size.data = bytes;
                    } else if device == log_device {
                        size.log = bytes;
                    }
                    usage.count(owner, part, size);
                }
                ["etcd-quota", bytes, ..] => usage.quota = bytes.parse().ok(),
                _ => {}
            }
        }
        Some(usage)
    }

    fn count(&mut self, owner: &str, part: &str, size: Space) {
        let data = match (owner, owner.parse()) {
            ("unpacked", _) => return self.free = self.free + size,
            ("snapshots", _) => return self.snapshots = size,
            ("present", _) => &mut self.present,
            (_, Ok(mark)) => self.former.entry(DataTag(mark)).or_default(),
            // imgbuild has not created that directory.
            (_, Err(_)) => return,
        };
        data.size = data.size + size;
        data.has_log |= part == "log";
    }
}

impl RemoteNode<'_> {
    /// Fails with [`NodeError::Outdated`] if the agent lacks this request, and so the others below.
    pub(crate) fn measure_data(&self, paths: &EtcdPaths<'_>) -> Result<DataUsage, NodeError> {
        let text = self.request(&format!("etcd-space {paths}"))?;
        DataUsage::parse(&text).ok_or_else(|| self.reply_error(StateError(text)))
    }

    /// Stops etcd, also across reboots, and makes its data the former data of `mark`.
    pub(crate) fn move_data_aside(
        &self,
        mark: DataTag,
        dirs: &[&TreePath],
    ) -> Result<(), NodeError> {
        self.request(&format!("move-aside {mark} {}", join_dirs(dirs)))
            .map(drop)
    }

    pub(crate) fn delete_former_data(
        &self,
        mark: DataTag,
        paths: &EtcdPaths<'_>,
    ) -> Result<(), NodeError> {
        self.request(&format!("delete-former {mark} {paths}"))
            .map(drop)
    }

    /// Deletes the data that [`Self::restore`] has unpacked.
    pub(crate) fn abandon_restore(&self, dirs: &[&TreePath]) -> Result<(), NodeError> {
        self.request(&format!("abandon {}", join_dirs(dirs)))
            .map(drop)
    }

    /// Keeps the node from raising the quota above `bytes` to suit the unpacked data.
    pub(crate) fn keep_quota(
        &self,
        mark: DataTag,
        bytes: u64,
        paths: &EtcdPaths<'_>,
    ) -> Result<(), NodeError> {
        self.request(&format!("keep-quota {mark} {bytes} {}", paths.data))
            .map(drop)
    }
}
