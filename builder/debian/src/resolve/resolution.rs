//! The selected packages and the dependencies between them.

use super::moves::MovedPin;
use crate::index::Index;
use crate::lock::LockedPackage;
use crate::relation::{Dependency, PackageName, parse_list};
use std::collections::{BTreeMap, BTreeSet};

/// The selected packages.
#[derive(Clone, Debug)]
pub struct Resolution {
    pub packages: Vec<LockedPackage>,
    /// The locked versions that could not be kept, sorted by name.
    pub moved: Vec<MovedPin>,
    /// The packages that satisfy each request, in request order.
    pub(super) met: Vec<BTreeSet<PackageName>>,
    /// The resolved direct dependencies of each package.
    pub(super) needs: BTreeMap<PackageName, BTreeSet<PackageName>>,
}

impl Resolution {
    /// Returns the packages that satisfy the first `wishes` requests, plus their transitive
    /// dependencies.
    pub fn needed_by_first(&self, wishes: usize) -> BTreeSet<PackageName> {
        let mut found = BTreeSet::new();
        let mut open: Vec<&PackageName> = self.met.iter().take(wishes).flatten().collect();
        while let Some(name) = open.pop() {
            if found.insert(name.clone()) {
                open.extend(self.needs.get(name).into_iter().flatten());
            }
        }
        found
    }

    /// Returns the packages recommended by `own` that are not selected yet and pass the `matters`
    /// filter. Picks the first viable alternative, and skips a recommendation if any of its
    /// alternatives is already selected.
    pub fn recommended(
        &self,
        indexes: &[Index<'_>],
        own: &BTreeSet<PackageName>,
        matters: impl Fn(&PackageName) -> bool,
    ) -> Vec<Dependency> {
        let is_chosen = |name: &PackageName| self.packages.iter().any(|one| one.name == *name);
        let chosen: BTreeSet<_> = self
            .packages
            .iter()
            .filter(|one| own.contains(&one.name))
            .map(|one| (one.name.as_str(), one.sha256))
            .collect();
        let records = indexes.iter().flat_map(|index| &index.records);
        let known: BTreeSet<&str> = records.clone().map(|record| record.name).collect();
        let mut further = BTreeSet::new();
        for record in records.filter(|record| chosen.contains(&(record.name, record.sha256))) {
            // Skip a malformed field instead of losing the other recommendations.
            for wish in parse_list(record.recommends).unwrap_or_default() {
                let mut names = wish.alternatives().iter().map(|relation| &relation.name);
                if !names.clone().any(is_chosen) {
                    let found = names.find(|name| matters(name) && known.contains(name.as_str()));
                    further.extend(found.cloned());
                }
            }
        }
        further.iter().map(Dependency::from).collect()
    }
}
