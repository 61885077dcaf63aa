//! Records when Debian's snapshot archive has each locked package.
//!
//! The archive serves a file only for the times at which Debian published it. A pin that is kept
//! after Debian has replaced its version therefore needs an earlier time than the rest of the lock.

use super::format::Debian;
use imgbuild_debian::lock::LockedPackage;

impl Debian {
    /// Returns a time at which the snapshot archive has one of these packages.
    pub(crate) fn snapshot_of(&self, package: &LockedPackage) -> &str {
        let mut earlier = self.earlier_snapshots.iter();
        let own = earlier.find(|(_, paths)| paths.contains(&package.path));
        own.map_or(&self.snapshot, |(time, _)| time)
    }

    /// Whether both have the same files for the same nodes, wherever in the archive those are.
    pub(crate) fn has_same_packages(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| it.packages.iter().map(|one| one.sha256));
        own.eq(others) && (&self.whole, &self.sets) == (&other.whole, &other.sets)
    }

    /// Takes over the locations of the same packages from `new`. A point release moves security
    /// updates to the main archive, for example.
    pub(crate) fn relocate_packages(&mut self, new: &Self) {
        if self.packages != new.packages {
            self.packages.clone_from(&new.packages);
            self.suites.clone_from(&new.suites);
            self.snapshot.clone_from(&new.snapshot);
            self.earlier_snapshots.clone_from(&new.earlier_snapshots);
        }
    }
}
