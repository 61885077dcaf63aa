//! Dependency resolution: selects the packages and versions that the requested packages need.
//!
//! Resolution uses a SAT solver ([`resolvo`]), so a solution is found whenever one exists. The
//! preferences match apt's: the first viable alternative of a dependency; a real package over its
//! providers, which are ordered by priority and then name; the newest version; and non-automatic
//! suites (backports) only when pinned or as a last resort. `Recommends` are not followed, and
//! essential packages are not added automatically. Versions from an earlier resolution take precedence
//! over all these preferences.

mod error;
mod explain;
mod locked;
mod moves;
mod options;
mod resolution;
mod similar;
mod universe;

pub use error::ResolveError;
pub use moves::MovedPin;
pub use options::ResolveOptions;
pub use resolution::Resolution;

use crate::index::Index;
use crate::lock::{LockedPackage, PackageArch};
use crate::relation::{Dependency, PackageName};
use imgbuild_base::TreePath;
use resolvo::{ConditionalRequirement, Problem, Solver, UnsolvableOrCancelled};
use std::collections::{BTreeMap, BTreeSet};
use universe::Universe;

/// Selects packages that satisfy every request, along with their dependencies.
///
/// The indexes may span several suites and components. If a version appears in more than one, the
/// first index wins. The result is sorted by name and depends only on the arguments.
///
/// # Errors
/// [`ResolveError`]: a wish nothing can meet, wishes that contradict each other (explained in
/// words), or an index with malformed fields.
pub fn resolve(
    indexes: &[Index<'_>],
    wanted: &[Dependency],
    options: &ResolveOptions,
) -> Result<Resolution, ResolveError> {
    let universe = Universe::new(indexes, options)?;
    let (mut requirements, mut unknown) = (Vec::new(), Vec::new());
    for wish in wanted {
        for relation in wish.alternatives() {
            if options.exclude.contains(&relation.name) {
                return Err(ResolveError::Excluded(relation.name.clone()));
            }
        }
        if universe.has_any_alternative(wish) {
            requirements.push(universe.to_requirement(wish));
        } else {
            let name = wish.to_string();
            let similar = similar::find_similar_names(indexes, &name);
            unknown.push((name, similar));
        }
    }
    if !unknown.is_empty() {
        let suites = BTreeSet::from_iter(indexes.iter().map(|index| index.suite.as_str()));
        return Err(ResolveError::Unknown {
            suites: Vec::from_iter(suites).join(", "),
            packages: unknown,
        });
    }
    let mut solver = Solver::new(universe);
    let all: Vec<_> = requirements.iter().flatten().copied().collect();
    let chosen = match locked::solve(&mut solver, &all, options) {
        Ok(chosen) => chosen,
        Err(UnsolvableOrCancelled::Unsolvable(conflict)) => {
            let proof = conflict.display_user_friendly(&solver).to_string();
            let needed = find_unsatisfiable_core(&mut solver, &requirements);
            let wishes: Vec<&Dependency> = needed.iter().map(|&at| &wanted[at]).collect();
            let words =
                explain::explain_conflict(solver.provider(), &wishes).unwrap_or_else(|| {
                    let wishes: Vec<String> = wishes.iter().map(ToString::to_string).collect();
                    format!("{} cannot be installed:\n{proof}", wishes.join(" and "))
                });
            return Err(ResolveError::Conflict(words));
        }
        Err(UnsolvableOrCancelled::Cancelled(_)) => {
            return Err(ResolveError::Conflict("cancelled".to_owned()));
        }
    };
    let universe = solver.provider();
    let mut packages = Vec::new();
    let mut needs = BTreeMap::new();
    let name_of = |at: usize| universe.package(at).record.name.parse::<PackageName>().ok();
    for &at in &chosen {
        let package = lock_package(universe.package(at), indexes)?;
        let needed = universe
            .selected_dependencies(at, &chosen)
            .into_iter()
            .filter_map(name_of)
            .collect();
        needs.insert(package.name.clone(), needed);
        packages.push(package);
    }
    packages.sort_by(|a, b| a.name.cmp(&b.name));
    let met = wanted
        .iter()
        .map(|wish| universe.find_satisfying(wish, &chosen));
    Ok(Resolution {
        packages,
        met: met
            .map(|met| met.into_iter().filter_map(name_of).collect())
            .collect(),
        needs,
        moved: moves::find_moved(universe, &chosen, options),
    })
}

/// Returns a minimal unsatisfiable subset of the requests, found by dropping each one in turn.
fn find_unsatisfiable_core(
    solver: &mut Solver<Universe<'_>>,
    requirements: &[Option<ConditionalRequirement>],
) -> Vec<usize> {
    let mut core: Vec<usize> = (0..requirements.len())
        .filter(|&at| requirements[at].is_some())
        .collect();
    let mut at = 0;
    while at < core.len() {
        let mut rest = core.clone();
        rest.remove(at);
        let some = rest.iter().filter_map(|&at| requirements[at]);
        let problem = Problem::new().requirements(some.collect());
        match solver.solve(problem) {
            Ok(_) => at += 1,
            Err(_) => core = rest,
        }
    }
    core
}

fn lock_package(
    package: &universe::PackageVersion<'_>,
    indexes: &[Index<'_>],
) -> Result<LockedPackage, ResolveError> {
    let index = &indexes[package.index];
    let record = package.record;
    let bad = |why: String| ResolveError::Record {
        suite: index.suite.clone(),
        package: record.name.to_owned(),
        why,
    };
    let path = TreePath::new(record.filename).map_err(|error| bad(error.to_string()))?;
    if path.as_str() != record.filename {
        return Err(bad(format!(
            "its path {:?} is not a plain relative path",
            record.filename
        )));
    }
    let arch: PackageArch = record
        .architecture
        .parse()
        .map_err(|error: crate::lock::LockNameError| bad(error.to_string()))?;
    Ok(LockedPackage {
        name: record
            .name
            .parse()
            .map_err(|error: imgbuild_base::PackageNameError| bad(error.to_string()))?,
        version: package.version.clone(),
        arch,
        suite: index.suite.clone(),
        component: index.component.clone(),
        path,
        size: record.size,
        sha256: record.sha256,
    })
}
