//! Finds the numbers of the packages' accounts by installing the packages, and pins them.

use crate::install_check::{self, plan_systems};
use crate::lock::Lock;
use crate::lock::older_packages::packages_of;
use crate::project::Project;
use crate::project::request::BuildRequest;
use crate::resources::{ResourceOptions, Resources};
use imgbuild_base::{AccountIds, AnyError, Events, IdTable, NodeName};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_recipe::resolved::Node;
use imgbuild_system::is_in_recipe_range;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

pub(super) struct IdPinner<'a> {
    pub(super) project: &'a Project,
    pub(super) resources: &'a Resources,
    pub(super) events: &'a Events,
}

impl IdPinner<'_> {
    /// Pins the accounts of a new lock's packages. It has inherited the pins of `old`, if any.
    pub(super) fn pin(
        &self,
        lock: &mut Lock,
        old: Option<&Lock>,
        options: &ResourceOptions,
    ) -> Result<(), AnyError> {
        if let Some(old) = old.filter(|old| old.ids.packages.is_empty()) {
            self.pin_older(lock, old, options)?;
        }
        self.allocate_ids(lock)
    }

    /// Pins the accounts that have no number yet, one base layer at a time, so that an account has
    /// the same number on all nodes.
    fn allocate_ids(&self, lock: &mut Lock) -> Result<(), AnyError> {
        let recipe = &self.project.recipe;
        let nodes = Vec::from_iter(&recipe.nodes);
        let (graph, systems) = plan_systems(self.project, lock, &nodes)?;
        for system in &systems {
            let Some(Node { name, .. }) = system.nodes.first() else {
                continue;
            };
            let pinned = lock
                .ids
                .recipe
                .for_node(name)
                .overlaid(&lock.ids.packages.for_node(name));
            let ids = install_check::account_ids(
                &graph,
                &system.base,
                pinned,
                self.resources,
                self.events,
            )?;
            let found = system
                .nodes
                .iter()
                .map(|node| (node.name.clone(), ids.clone()));
            lock.ids.packages.pin_accounts(recipe, &found.collect());
        }
        Ok(())
    }

    /// Pins the numbers that `old`, a lock without pins, gives each node.
    fn pin_older(
        &self,
        lock: &mut Lock,
        old: &Lock,
        options: &ResourceOptions,
    ) -> Result<(), AnyError> {
        let recipe = &self.project.recipe;
        let old_resources = Resources::for_lock(options, recipe, old, self.events)?;
        let mut known: Vec<(Vec<&LockedPackage>, AccountIds)> = Vec::new();
        let mut found = BTreeMap::new();
        for node in recipe.nodes_with_arch(old.first_machine().arch).nodes {
            let packages = packages_of(old, &node.name);
            if let Some((_, ids)) = known.iter().find(|(other, _)| *other == packages) {
                found.insert(node.name.clone(), ids.clone());
                continue;
            }
            let ids = self.unpinned_ids(lock, node, &packages, &old_resources).or_else(|error| {
                self.events.warn(format!(
                    "cannot install the previous lock's packages to find their UIDs, so newer versions \
                     are used ({error:#}). If a UID differs, `imgbuild deploy` reports it"
                ));
                let newer = packages.iter().filter_map(|old| {
                    lock.debian(node.machine()).packages.iter().find(|new| new.name == old.name)
                });
                self.unpinned_ids(lock, node, &newer.collect::<Vec<_>>(), self.resources)
            });
            // An error in the new packages is reported when they are installed.
            let ids = ids.unwrap_or_default();
            found.insert(node.name.clone(), ids.clone());
            known.push((packages, ids));
        }
        lock.ids.packages.pin_accounts(recipe, &found);
        Ok(())
    }

    /// Returns the numbers that `packages` get without any pins.
    fn unpinned_ids(
        &self,
        lock: &Lock,
        node: &Node,
        packages: &[&LockedPackage],
        resources: &Resources,
    ) -> Result<AccountIds, AnyError> {
        let mut lock = lock.clone();
        let debian = lock.debian_mut(node.machine());
        debian.sets.clear();
        // Locks without pins are older than the extensions, and than scripts on the node.
        debian.extended_scripts.clear();
        debian.packages = packages.iter().copied().cloned().collect();
        let mut node = node.clone();
        node.system.base.node_scripts.clear();
        let (graph, systems) = plan_systems(self.project, &lock, &[&node])?;
        let Some(system) = systems.first() else {
            return Ok(AccountIds::default());
        };
        let none = AccountIds::default();
        Ok(install_check::account_ids(
            &graph,
            &system.base,
            none,
            resources,
            self.events,
        )?)
    }
}

/// Returns the request's lock with the numbers that nodes already use. Accounts that lose their
/// number get a free one.
pub fn adopt_ids(
    request: &BuildRequest,
    running: &BTreeMap<NodeName, AccountIds>,
) -> Result<Lock, AnyError> {
    let pinner = IdPinner {
        project: &request.project,
        resources: &request.resources,
        events: &request.events,
    };
    let recipe = &request.project.recipe;
    let mut lock = request.lock.clone();
    // Nodes that were not asked keep what an older lock gives them.
    if lock.ids.packages.is_empty() {
        let mut found = BTreeMap::new();
        for node in &recipe.nodes {
            let packages = lock
                .debian(node.machine())
                .base_packages(&node.system.base)?;
            let ids = pinner.unpinned_ids(&lock, node, &packages, &request.resources)?;
            found.insert(node.name.clone(), ids);
        }
        lock.ids.packages.pin_accounts(recipe, &found);
    }
    let (mut of_packages, mut of_recipe) = (BTreeMap::new(), BTreeMap::new());
    for (node, ids) in running {
        let mut ids = ids.clone();
        if ids.groups.is_empty() {
            ids.groups = likely_groups(&ids.users, &lock.ids.packages.for_node(node));
        }
        let own = lock.ids.recipe.for_node(node);
        let is_own = |name: &str, id| {
            is_in_recipe_range(id) || own.users.get(name).or(own.groups.get(name)).is_some()
        };
        of_packages.insert(node.clone(), ids.filter(|name, id| !is_own(name, id)));
        of_recipe.insert(node.clone(), ids.filter(is_own));
    }
    lock.ids.packages.pin_accounts(recipe, &of_packages);
    lock.ids.recipe.pin_accounts(recipe, &of_recipe);
    pinner.allocate_ids(&mut lock)?;
    lock.ids.pin_users(recipe);
    Ok(lock)
}

/// Infers the groups of a node that reports only its users, from how the `pinned` accounts were
/// allocated: a user's group has the user's number, and the other system groups fill the gaps
/// between users, downwards.
fn likely_groups(users: &IdTable, pinned: &AccountIds) -> IdTable {
    const DOWNWARDS: Range<u32> = 700..1000;
    let of_users = users.filter(|name, _| pinned.users.get(name) == pinned.groups.get(name));
    let mut others: Vec<_> = (pinned.groups.iter())
        .filter(|(name, id)| DOWNWARDS.contains(id) && pinned.users.get(name).is_none())
        .collect();
    others.sort_by_key(|(_, id)| Reverse(*id));
    let gaps = DOWNWARDS.rev().filter(|id| !users.has_id(*id));
    let others = others.into_iter().map(|(name, _)| name.to_owned());
    of_users.overlaid(&others.zip(gaps).collect())
}
