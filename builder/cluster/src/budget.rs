//! The disk space that a member needs, from the figures that nodes use too.

use imgbuild_base::ByteSize;
use imgbuild_recipe::etcd_options::OptionValue;
use imgbuild_recipe::resolved::MemberNode;

/// Shell assignments of whole numbers.
pub(crate) const FIGURES: &str =
    include_str!("../../../overlays/base/usr/lib/imgbuild/budget.conf");

pub(crate) const MAX_WALS: &str = "max-wals";

/// Returns a figure of `budget.conf`.
///
/// # Panics
/// If there is none of that name.
pub fn read_figure(name: &str) -> u64 {
    FIGURES
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix('=')?.parse().ok())
        .unwrap_or_else(|| panic!("budget.conf does not set {name}"))
}

/// Returns the quota of a member whose disk is too small.
pub fn min_quota() -> ByteSize {
    ByteSize::bytes(read_figure("MIN_QUOTA"))
}

/// Returns the size of one file of the write-ahead log.
pub fn log_file() -> ByteSize {
    ByteSize::bytes(read_figure("SEGMENT"))
}

/// Returns how much may be written to the log between two deletions of old files.
pub(crate) fn log_backlog() -> ByteSize {
    ByteSize::bytes(read_figure("LOG_BACKLOG"))
}

/// The files of a member, at their largest. Snapshots do not count, because they give way to these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskBudget {
    pub quota: ByteSize,
    log_files: u64,
}

impl DiskBudget {
    /// Returns the smallest budget that the recipe's settings allow.
    pub fn of(node: MemberNode<'_>) -> Self {
        Self {
            quota: node.tuning.quota.unwrap_or_else(min_quota),
            log_files: match max_wals(node) {
                Some(files) => files.saturating_add(2),
                None => read_figure("MIN_LOG_FILES"),
            },
        }
    }

    /// Returns the smallest budget without any settings, with this quota.
    pub fn with_quota(quota: ByteSize) -> Self {
        Self {
            quota,
            log_files: read_figure("MIN_LOG_FILES"),
        }
    }

    /// Returns the budget of a member that has no limits, with a database of this size.
    pub fn without_limits(database: ByteSize) -> Self {
        Self {
            log_files: read_figure("MAX_LOG_FILES"),
            ..Self::with_quota(database)
        }
    }

    /// Returns the size of the smallest file system that holds these files and the system's.
    pub fn file_system_size(self) -> ByteSize {
        let log = self.log_files.saturating_mul(read_figure("SEGMENT"));
        let data = read_figure("COPIES").saturating_mul(self.quota.get());
        let etcd = log
            .saturating_add(data)
            .saturating_add(read_figure("ETCD_RESERVE"));
        let share = read_figure("SYSTEM_SHARE");
        ByteSize::bytes(etcd.saturating_mul(share) / (share - 1))
    }

    /// Returns the size of a partition for that file system.
    pub fn partition_size(self) -> ByteSize {
        // The largest journal that overlays/initramfs/state gives ext4, and its other metadata.
        const EXT4_JOURNAL: ByteSize = ByteSize::mib(32);
        let size = self.file_system_size().get();
        ByteSize::bytes(size.saturating_add(size / 100 + EXT4_JOURNAL.get()))
    }
}

/// Returns the recipe's limit on the number of log files. To etcd, 0 means none.
pub(crate) fn max_wals(node: MemberNode<'_>) -> Option<u64> {
    match node.tuning.options.get(MAX_WALS) {
        Some(OptionValue::Number(files @ 1..)) => Some(*files),
        _ => None,
    }
}
