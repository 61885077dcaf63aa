//! Explains why a solution does not have a locked version.

use super::options::ResolveOptions;
use super::universe::Universe;
use crate::relation::{Dependency, PackageName, parse_list};
use crate::version::Version;
use std::collections::HashSet;

/// A locked version that had to be replaced.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MovedPin {
    pub name: PackageName,
    pub old: Version,
    pub new: Version,
    /// A clause such as `htop 3.5 needs libc6 (>= 2.42)`.
    pub reason: String,
}

/// Returns the locked packages that have a different version in `chosen`, although the options
/// allow the locked one.
pub(super) fn find_moved(
    universe: &Universe<'_>,
    chosen: &HashSet<usize>,
    options: &ResolveOptions,
) -> Vec<MovedPin> {
    let moves = options.locked.iter().filter_map(|(name, locked)| {
        let is_locked = |at: &usize| universe.package(*at).version == *locked;
        let versions = || universe.allowed_versions(name.as_str());
        let new = versions().find(|at| chosen.contains(at) && !is_locked(at))?;
        Some((name, versions().find(is_locked)?, new))
    });
    let moves: Vec<_> = moves.collect();
    // Packages that moved together often need each other, which does not explain either move.
    let mut suspects = Vec::from_iter(chosen.iter().copied());
    suspects.sort_by_key(|&at| {
        let has_moved = moves.iter().any(|(_, _, new)| *new == at);
        (has_moved, universe.package(at).record.name)
    });
    let explain = |&(name, old, new): &(&PackageName, usize, usize)| {
        let mut with_old = chosen.clone();
        with_old.remove(&new);
        with_old.insert(old);
        let others = suspects.iter().copied().filter(|&at| at != new);
        let reason = others
            .chain([old])
            .find_map(|at| describe_problem(universe, at, &with_old));
        MovedPin {
            name: name.clone(),
            old: universe.package(old).version.clone(),
            new: universe.package(new).version.clone(),
            reason: reason.unwrap_or_else(|| "the other packages need that".to_owned()),
        }
    };
    moves.iter().map(explain).collect()
}

/// Describes the first relation of a package that `selected` violates.
fn describe_problem(
    universe: &Universe<'_>,
    number: usize,
    selected: &HashSet<usize>,
) -> Option<String> {
    let record = universe.package(number).record;
    let is_unmet = |wish: &Dependency| {
        universe.find_satisfying(wish, selected).is_none()
            && universe.to_requirement(wish).is_some()
    };
    let is_hit = |wish: &Dependency| {
        let relations = wish.alternatives().iter();
        let mut hit = relations.flat_map(|relation| universe.find_conflicting(number, relation));
        hit.any(|at| selected.contains(&at))
    };
    let find = |field, verb: &str, is_violated: &dyn Fn(&Dependency) -> bool| {
        let wish = parse_list(field).ok()?.into_iter().find(is_violated)?;
        Some(format!("{} {} {verb} {wish}", record.name, record.version))
    };
    find(record.pre_depends, "needs", &is_unmet)
        .or_else(|| find(record.depends, "needs", &is_unmet))
        .or_else(|| find(record.breaks, "breaks", &is_hit))
        .or_else(|| find(record.conflicts, "conflicts with", &is_hit))
}
