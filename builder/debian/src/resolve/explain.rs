//! Explains in a sentence why packages cannot be installed together.
//!
//! When there is no solution, the solver's proof lists every choice it tried, but users only need
//! to know which requests conflict and where. Requests that do not contribute to the conflict are
//! dropped first. Then we follow the packages that apt would select for the rest, until one is
//! unavailable or conflicts with another.

use super::universe::Universe;
use super::universe::queries::PreferredVersions;
use crate::relation::{Dependency, parse_list};
use std::collections::{HashMap, VecDeque};

/// Maximum number of packages to visit for an explanation.
const MAX_STEPS: usize = 4000;

/// A visited package and the request that pulled it in.
struct DependencyLink {
    package: usize,
    wish: usize,
}

/// Explains why `wishes`, a minimal unsatisfiable set, cannot be installed. Returns `None` if no
/// single conflict is the cause.
pub(super) fn explain_conflict(universe: &Universe<'_>, wishes: &[&Dependency]) -> Option<String> {
    let mut steps: Vec<DependencyLink> = Vec::new();
    let mut seen: HashMap<usize, usize> = HashMap::new();
    let mut open: VecDeque<(usize, Dependency, Option<usize>)> = wishes
        .iter()
        .enumerate()
        .map(|(at, wish)| (at, (*wish).clone(), None))
        .collect();
    while let Some((wish, dependency, by)) = open.pop_front() {
        match universe.preferred_versions(&dependency) {
            PreferredVersions::Anything => {}
            PreferredVersions::Nothing => {
                let there = describe_available(universe, &dependency);
                return Some(match by {
                    None => format!("{dependency} cannot be installed: {there}"),
                    Some(by) => format!(
                        "{} cannot be installed: {} needs {dependency}, but {there}",
                        wishes[wish],
                        describe_package(universe, wishes, &steps[by])
                    ),
                });
            }
            PreferredVersions::Package(package) => {
                if seen.contains_key(&package) || steps.len() > MAX_STEPS {
                    continue;
                }
                seen.insert(package, steps.len());
                let record = universe.package(package).record;
                let needed = [record.pre_depends, record.depends]
                    .into_iter()
                    .flat_map(|field| parse_list(field).unwrap_or_default());
                open.extend(needed.map(|needed| (wish, needed, Some(steps.len()))));
                steps.push(DependencyLink { package, wish });
            }
        }
    }
    steps
        .iter()
        .find_map(|step| describe_conflict(universe, wishes, &steps, &seen, step))
}

/// Describes the available alternatives to an unavailable package.
fn describe_available(universe: &Universe<'_>, dependency: &Dependency) -> String {
    let versions = universe.available_versions(dependency);
    let only = format!("there is only {}", versions.join(", "));
    match (universe.ruled_out(dependency), versions.is_empty()) {
        (Some(reason), _) => format!("{reason}, and {only}"),
        (None, true) => "no such package".to_owned(),
        (None, false) => only,
    }
}

/// Describes the first conflict between `step` and another visited package.
fn describe_conflict(
    universe: &Universe<'_>,
    wishes: &[&Dependency],
    steps: &[DependencyLink],
    seen: &HashMap<usize, usize>,
    step: &DependencyLink,
) -> Option<String> {
    let record = universe.package(step.package).record;
    let fields = [
        (record.conflicts, "conflicts with"),
        (record.breaks, "breaks"),
    ];
    for (field, verb) in fields {
        for dependency in parse_list(field).unwrap_or_default() {
            for relation in dependency.alternatives() {
                let hit = universe.find_conflicting(step.package, relation);
                let Some(other) = hit.iter().find_map(|hit| seen.get(hit)) else {
                    continue;
                };
                let other = &steps[*other];
                let own = describe_package(universe, wishes, step);
                let others = describe_package(universe, wishes, other);
                let is_named =
                    universe.package(other.package).record.name == relation.name.as_str();
                let what = if !is_named {
                    format!("{relation}, which {others} provides")
                } else if relation.version.is_some() {
                    format!("{others}, if it is {relation}")
                } else {
                    others
                };
                let all: Vec<String> = wishes.iter().map(ToString::to_string).collect();
                let together = if all.len() > 1 { " together" } else { "" };
                return Some(format!(
                    "{} cannot be installed{together}: {own} {verb} {what}",
                    all.join(" and ")
                ));
            }
        }
    }
    None
}

/// Formats a package name, along with the request that pulled it in.
fn describe_package(
    universe: &Universe<'_>,
    wishes: &[&Dependency],
    step: &DependencyLink,
) -> String {
    let name = universe.package(step.package).record.name;
    let wish = wishes[step.wish].to_string();
    if name == wish {
        name.to_owned()
    } else {
        format!("{name} (for {wish})")
    }
}
