//! Finds the solution that changes as few locked versions as possible.
//!
//! Each wish for a version is a constraint for the solver. Usually all of them can be met at once.
//! Otherwise they are added one at a time, most important first, and those that leave no solution
//! are dropped.

use super::options::ResolveOptions;
use super::universe::Universe;
use crate::relation::PackageName;
use crate::version::Version;
use resolvo::{
    ConditionalRequirement, DenseIndex, Problem, Solver, UnsolvableOrCancelled, VersionSetId,
};
use std::collections::HashSet;

/// A restriction of one package to some of its versions. It holds if the package is not selected.
struct VersionLimit {
    constraint: VersionSetId,
    forbidden: Vec<usize>,
}

impl VersionLimit {
    /// Returns `None` if `accepts` matches all versions of the package, or none.
    fn new(
        universe: &Universe<'_>,
        name: &PackageName,
        accepts: impl Fn(&Version) -> bool,
    ) -> Option<Self> {
        let (accepted, forbidden): (Vec<usize>, Vec<usize>) = universe
            .allowed_versions(name.as_str())
            .partition(|&at| accepts(&universe.package(at).version));
        let one = *accepted.first().filter(|_| !forbidden.is_empty())?;
        Some(Self {
            constraint: universe.to_constraint(one, accepted),
            forbidden,
        })
    }

    fn is_met_by(&self, chosen: &HashSet<usize>) -> bool {
        !self.forbidden.iter().any(|at| chosen.contains(at))
    }
}

/// Returns the selected packages. Fails only if there is no solution with any versions.
pub(super) fn solve(
    solver: &mut Solver<Universe<'_>>,
    requirements: &[ConditionalRequirement],
    options: &ResolveOptions,
) -> Result<HashSet<usize>, UnsolvableOrCancelled> {
    let mut chosen = solve_within(solver, requirements, Vec::new())?;
    let limits = list_limits(solver.provider(), &chosen, options);
    if limits.iter().all(|limit| limit.is_met_by(&chosen)) {
        return Ok(chosen);
    }
    let all = limits.iter().map(|limit| limit.constraint).collect();
    if let Ok(chosen) = solve_within(solver, requirements, all) {
        return Ok(chosen);
    }
    let mut constraints = Vec::new();
    for limit in limits {
        constraints.push(limit.constraint);
        if limit.is_met_by(&chosen) {
            continue;
        }
        if let Ok(better) = solve_within(solver, requirements, constraints.clone()) {
            chosen = better;
        } else {
            constraints.pop();
        }
    }
    Ok(chosen)
}

fn solve_within(
    solver: &mut Solver<Universe<'_>>,
    requirements: &[ConditionalRequirement],
    constraints: Vec<VersionSetId>,
) -> Result<HashSet<usize>, UnsolvableOrCancelled> {
    let problem = Problem::new()
        .requirements(requirements.to_vec())
        .constraints(constraints);
    let chosen = solver.solve(problem)?;
    Ok(chosen.into_iter().map(DenseIndex::to_index).collect())
}

/// Lists the limits, most important first. `newest` is the solution without any.
fn list_limits(
    universe: &Universe<'_>,
    newest: &HashSet<usize>,
    options: &ResolveOptions,
) -> Vec<VersionLimit> {
    let updated = options.updated.iter().filter_map(|name| {
        let mut versions = universe.allowed_versions(name.as_str());
        let wanted = universe.package(versions.find(|at| newest.contains(at))?);
        VersionLimit::new(universe, name, |version| *version == wanted.version)
    });
    let locked = options.locked.iter().filter(|(name, locked)| {
        let mut versions = universe.allowed_versions(name.as_str());
        versions.any(|at| universe.package(at).version == **locked)
    });
    // Keeping one package must not cost another one its security fixes.
    let not_older = locked.clone().filter_map(|(name, locked)| {
        VersionLimit::new(universe, name, |version| version >= locked)
    });
    let same = locked.filter_map(|(name, locked)| {
        VersionLimit::new(universe, name, |version| version == locked)
    });
    updated.chain(not_older).chain(same).collect()
}
