//! Decides what must go, so that a member can unpack a snapshot.
//!
//! In this order: former data that has a copy, the member's snapshots, its present data, and last the
//! former data that cannot be saved.

use crate::node::{DataUsage, Space};
use imgbuild_cluster::budget;

/// For a running etcd and the journal, and for the small snapshots that a member never deletes.
const RUNNING_BYTES: u64 = 16 << 20;
/// The most that snapshots leave free for services: see `overlays/etcd/snapshot.d/space`.
const SERVICE_BYTES: u64 = 256 << 20;

/// When a member unpacks the snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Placement {
    /// Next to its present data, while etcd still runs.
    Beside,
    /// After its present data is deleted.
    Instead,
}

/// Returns the space that etcdutl needs for a snapshot of `size` bytes: that file, the database that it
/// copies from it, and two files of the log.
pub(super) fn needed_for(usage: &DataUsage, size: u64) -> Space {
    // It adds pages to the database, such as a list of the free ones. `agent.d/etcd-data` has the same figures.
    let added = size / 128 + (1 << 20);
    let (data, log) = (2 * size + added, 2 * budget::log_file().get());
    if usage.has_log_disk {
        Space { data, log }
    } else {
        on_data_disk(data + log)
    }
}

const fn on_data_disk(data: u64) -> Space {
    Space { data, log: 0 }
}

/// Whether the member may delete snapshots, or lack space, if it unpacks `size` bytes and keeps all its data.
pub(super) fn is_crowded(usage: &DataUsage, size: u64) -> bool {
    // Snapshots leave space for a copy of the database.
    let margin = usage.present.size + on_data_disk(SERVICE_BYTES);
    !usage.free.holds(needed_for(usage, size) + margin)
}

/// Chooses the placement if `former` bytes of former data go. Otherwise returns the missing bytes.
pub(super) fn place(usage: &DataUsage, size: u64, former: Space) -> Result<Placement, u64> {
    let (needed, available) = (
        needed_for(usage, size),
        usage.free + usage.snapshots + former,
    );
    if available.holds(needed + on_data_disk(RUNNING_BYTES)) {
        return Ok(Placement::Beside);
    }
    match (available + usage.present.size).shortfall(needed) {
        0 => Ok(Placement::Instead),
        missing => Err(missing),
    }
}

/// Returns the member's quota if it allows a database of `size` bytes. etcd accepts writes until the
/// database has exceeded the quota.
pub(super) fn find_quota_to_keep(usage: &DataUsage, size: u64) -> Option<u64> {
    usage.quota.filter(|quota| size <= quota + quota / 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1_000_000;

    #[test]
    fn snapshots_go_before_the_present_data() {
        let usage = DataUsage::parse(
            "free 1 200000000\nfree 1 200000000\nused 1 192000000 present log\n\
             used 1 150000000 present database\nused 1 150000000 snapshots all",
        );
        let usage = usage.unwrap();
        let place = |size, former| place(&usage, size * MB, on_data_disk(former * MB));
        assert_eq!(place(100, 0), Ok(Placement::Beside));
        assert_eq!(place(150, 0), Ok(Placement::Instead));
        assert_eq!(place(150, 100), Ok(Placement::Beside));
        assert_eq!(place(300, 0).map_err(|missing| missing / MB), Err(39));
    }

    #[test]
    fn log_on_its_own_disk_needs_its_space_there() {
        let usage = DataUsage::parse(
            "free 1 220000000\nfree 2 100000000\nused 2 128000000 present log\n\
             used 2 64000000 7 log\nused 3 900000000 snapshots all",
        );
        let usage = usage.unwrap();
        let former = usage.former.values().map(|data| data.size).sum();
        assert_eq!(
            place(&usage, 100 * MB, Space::default()),
            Ok(Placement::Instead)
        );
        assert_eq!(place(&usage, 100 * MB, former), Ok(Placement::Beside));
        assert!(place(&usage, 120 * MB, former).is_err());
    }
}
