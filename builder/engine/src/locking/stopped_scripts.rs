//! Refuses an update after which a package is no longer set up completely. A service that is not
//! enabled does not fail, so no later check would notice that it is gone.

use crate::lock::{Debian, Lock, ScriptProblem};
use imgbuild_base::{AnyError, Failure};
use imgbuild_recipe::Recipe;
use std::collections::{BTreeMap, BTreeSet};

/// Fails if a script stops that ran to its end under `old`, or no longer enables its service.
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
        "the lock was not changed, because scripts that worked with it no longer run to their end:{}",
        String::from_iter(lines)
    ));
    Err(error.hint(format!(
        "to keep the old version, go on using this lock, or list {} in `image.packages` while its \
         source still has that version. To accept the loss, follow the warning above, and add a \
         [[package]] with `script = \"partial\"` and {}",
        Vec::from_iter(pins).join(", "),
        Vec::from_iter(names).join(", and one with "),
    )))
}

fn is_regression(problem: &ScriptProblem, before: &Debian, after: &Debian) -> bool {
    let is_dropped = |unit| before.services.contains(unit) && !after.services.contains(unit);
    let is_known = before
        .problems
        .iter()
        .any(|it| it.is_stop() && (&it.package, &it.part) == (&problem.package, &problem.part));
    (problem.is_stop() && !is_known) || problem.disabled.iter().any(is_dropped)
}
