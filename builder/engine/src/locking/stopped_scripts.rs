//! Refuses a lock with which a package is not set up completely. A service that is not
//! enabled does not fail, so no later check would notice that it is gone.

use crate::lock::{Debian, Lock, ScriptProblem};
use imgbuild_base::{AnyError, Failure};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::UnitAction;
use std::collections::{BTreeMap, BTreeSet};

/// Fails if a script stops that ran to its end under `old`, leaves out a new command, or no longer
/// enables its service.
pub(super) fn check(recipe: &Recipe, old: &Lock, new: &Lock) -> Result<(), AnyError> {
    let mut lines = BTreeSet::new();
    let mut versions = BTreeMap::new();
    for (machine, after) in new.machines().filter(|(it, _)| old.has_machine(*it)) {
        let before = old.debian(machine);
        let bases = recipe.nodes_on(machine).bases();
        // Without new packages, the cause is a change that the user made to the recipe.
        for problem in after
            .problems
            .iter()
            .filter(|_| before.packages != after.packages)
        {
            let ScriptProblem {
                package,
                part,
                reason,
                ..
            } = problem;
            let mut accepted = bases.iter().flat_map(|base| &base.partial_scripts);
            let known = before
                .packages
                .iter()
                .rfind(|it| it.name.as_str() == package);
            if let Some(known) = known
                && is_regression(problem, before, after)
                && !accepted.any(|name| name.as_str() == package)
            {
                let reason = find_new_omission(problem, before, after).map_or_else(
                    || reason.clone(),
                    |command| format!("leaves out `{command}`"),
                );
                let reason = reason.lines().next().unwrap_or_default();
                lines.insert(format!("\n  {part} of package {package}: {reason}"));
                versions.insert(package, &known.version);
            }
        }
    }
    if lines.is_empty() {
        return Ok(());
    }
    let pins = versions
        .iter()
        .map(|(name, version)| format!("\"{name}={version}\""));
    let names = versions.keys().map(|name| format!("`name = {name:?}`"));
    let error = Failure::Recipe.error(format!(
        "the lock was not changed, because scripts that worked with it no longer run completely:{}",
        String::from_iter(lines)
    ));
    Err(error.hint(format!(
        "to keep the old version, go on using this lock, or list {} in `image.packages` while its \
         source still has that version. Otherwise add a [[package]] with {}: `script = \"node\"` \
         runs the scripts on the node, and `script = \"partial\"` accepts the loss",
        Vec::from_iter(pins).join(", "),
        Vec::from_iter(names).join(", and one with "),
    )))
}

/// Fails if a script has stopped before it enabled a service, and the recipe does not decide about that.
pub(super) fn check_services(recipe: &Recipe, lock: &Lock) -> Result<(), AnyError> {
    let mut found = BTreeMap::new();
    for node in &recipe.nodes {
        let (base, debian) = (&node.system.base, lock.debian(node.machine()));
        for problem in &debian.problems {
            let is_package = |name: &str| name == problem.package;
            let mut installed = debian.base_packages(base)?.into_iter();
            let mut decided = base
                .partial_scripts
                .iter()
                .chain(&base.skipped_scripts)
                .chain(&base.node_scripts);
            if !installed.any(|package| is_package(package.name.as_str()))
                || decided.any(|name| is_package(name.as_str()))
            {
                continue;
            }
            let is_unwanted = |name: &&String| {
                let mut units = node.system.units.iter();
                units.any(|unit| {
                    unit.name.as_str() == *name
                        && matches!(unit.action, UnitAction::Disable | UnitAction::Mask)
                })
            };
            found.extend(
                problem
                    .disabled
                    .iter()
                    .filter(|name| !is_unwanted(name))
                    .map(|unit| (unit, problem)),
            );
        }
    }
    if found.is_empty() {
        return Ok(());
    }
    let lines = found.iter().map(|(unit, problem)| {
        let reason = problem.reason.lines().next().unwrap_or_default();
        format!(
            "\n  {unit} will not start: {} of package {}: {reason}",
            problem.part, problem.package
        )
    });
    let names = BTreeSet::from_iter(
        found
            .values()
            .map(|problem| format!("`name = {:?}`", problem.package)),
    );
    let error = Failure::Recipe.error(format!(
        "the lock was not written, because scripts cannot run to their end:{}",
        String::from_iter(lines)
    ));
    Err(error.hint(format!(
        "add a [[package]] with {}: `script = \"node\"` runs the scripts on the node, and \
         `script = \"partial\"` accepts the loss",
        Vec::from_iter(names).join(", and one with ")
    )))
}

fn is_regression(problem: &ScriptProblem, before: &Debian, after: &Debian) -> bool {
    let is_dropped = |unit| before.services.contains(unit) && !after.services.contains(unit);
    let is_known = before
        .problems
        .iter()
        .any(|it| it.is_stop() && (&it.package, &it.part) == (&problem.package, &problem.part));
    (problem.is_stop() && !is_known)
        || problem.disabled.iter().any(is_dropped)
        || find_new_omission(problem, before, after).is_some()
}

/// Returns a command that the package's scripts leave out only since an update.
fn find_new_omission<'a>(
    problem: &'a ScriptProblem,
    before: &Debian,
    after: &Debian,
) -> Option<&'a str> {
    let is_kept = |old: &LockedPackage| after.packages.iter().any(|new| new.sha256 == old.sha256);
    let is_updated = !before.packages.iter().all(is_kept);
    let known = || {
        before
            .problems
            .iter()
            .filter(|it| it.package == problem.package)
    };
    // A script that stopped never reached its later commands.
    if !is_updated || known().any(|it| it.is_stop() && it.part == problem.part) {
        return None;
    }
    // Versions and the numbers of temporary files change without making it a different command.
    let without_digits = |command: &str| command.replace(|char: char| char.is_ascii_digit(), "");
    let known: BTreeSet<String> = known()
        .flat_map(ScriptProblem::left_out)
        .map(|it| without_digits(it))
        .collect();
    let mut commands = problem.left_out().iter().map(String::as_str);
    commands.find(|command| !known.contains(&without_digits(command)))
}
