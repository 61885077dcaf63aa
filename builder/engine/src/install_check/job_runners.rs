//! Adds cron and logrotate to the nodes whose packages have jobs for them. Every Debian installation has
//! both, so packages do not depend on them. Only a package's files show the need.

use crate::lock::Lock;
use imgbuild_base::{NodeName, Tree};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{BaseSpec, Machine, Node};
use imgbuild_system::check::PeriodicJobs;
use std::collections::BTreeSet;

pub(crate) const CRON: &str = "cron";
const LOGROTATE: &str = "logrotate";

/// The packages that each node gets, although the recipe does not name them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobRunners(BTreeSet<(NodeName, &'static str)>);

impl JobRunners {
    /// Returns those of the `old` lock, which are usually still right.
    pub(crate) fn guess(recipe: &Recipe, old: Option<&Lock>) -> Self {
        let mut runners = Self::default();
        for node in &recipe.nodes {
            let old = old.filter(|old| old.has_machine(node.machine()));
            let locked = old.and_then(|old| {
                old.debian(node.machine())
                    .base_packages(&node.system.base)
                    .ok()
            });
            for package in locked.unwrap_or_default() {
                let found = [CRON, LOGROTATE]
                    .into_iter()
                    .find(|name| *name == package.name.as_str());
                found.into_iter().for_each(|name| runners.add(node, name));
            }
        }
        runners
    }

    /// Adds those that `node` needs, given its `system` with the packages in `tried`.
    pub(crate) fn add_needed(&mut self, node: &Node, system: &Tree, tried: &Self) {
        let jobs = PeriodicJobs::find(system);
        for (name, has_jobs, is_present) in [
            (CRON, !jobs.cron.is_empty(), jobs.has_cron),
            (LOGROTATE, !jobs.logs.is_empty(), jobs.has_logrotate),
        ] {
            if has_jobs && (!is_present || tried.0.contains(&(node.name.clone(), name))) {
                self.add(node, name);
            }
        }
    }

    fn add(&mut self, node: &Node, name: &'static str) {
        if node
            .system
            .base
            .packages
            .iter()
            .all(|named| named.as_str() != name)
        {
            self.0.insert((node.name.clone(), name));
        }
    }

    pub(crate) fn list_for(
        &self,
        recipe: &Recipe,
        machine: Machine,
        base: &BaseSpec,
    ) -> BTreeSet<&'static str> {
        let has_base = |name: &NodeName| {
            let mut nodes = recipe.nodes.iter();
            nodes.any(|node| {
                node.name == *name && node.machine() == machine && node.system.base == *base
            })
        };
        self.0
            .iter()
            .filter(|(node, _)| has_base(node))
            .map(|(_, name)| *name)
            .collect()
    }
}
