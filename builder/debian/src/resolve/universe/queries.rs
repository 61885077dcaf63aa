//! Queries about individual packages, used after the solver has finished.

use super::Universe;
use crate::relation::{Dependency, Relation, parse_list};
use resolvo::DenseIndex;
use std::collections::HashSet;

/// The package that apt would select for a dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::resolve) enum PreferredVersions {
    /// The dependency does not apply, or would be satisfied by an excluded package.
    Anything,
    Package(usize),
    Nothing,
}

impl Universe<'_> {
    /// Returns the package that apt would select for a dependency.
    pub(in crate::resolve) fn preferred_versions(&self, wish: &Dependency) -> PreferredVersions {
        let applies = |relation: &&Relation| relation.applies_to(self.arch);
        let relations: Vec<&Relation> = wish.alternatives().iter().filter(applies).collect();
        let any_in = |names: &dyn Fn(&str) -> bool| {
            relations
                .iter()
                .any(|relation| names(relation.name.as_str()))
        };
        if relations.is_empty() || any_in(&|name| self.excluded.contains(name)) {
            return PreferredVersions::Anything;
        }
        let mut packages = relations
            .iter()
            .flat_map(|relation| self.find_matching(relation))
            .flat_map(|(_, packages)| packages);
        match packages.find(|at| !self.ruled_out.contains_key(at)) {
            Some(package) => PreferredVersions::Package(package),
            None if any_in(&|name| self.excluded_provides.contains(name)) => {
                PreferredVersions::Anything
            }
            None => PreferredVersions::Nothing,
        }
    }

    /// Lists the available versions of the packages named in a dependency.
    pub(in crate::resolve) fn available_versions(&self, wish: &Dependency) -> Vec<String> {
        wish.alternatives()
            .iter()
            .filter_map(|relation| self.by_name.get(relation.name.as_str()))
            .flat_map(|&name| &self.of_name[name])
            .map(|&at| {
                format!(
                    "{} {}",
                    self.packages[at].record.name, self.packages[at].version
                )
            })
            .collect()
    }

    /// Returns the reason, if any, that the packages named in a dependency are ruled out.
    pub(in crate::resolve) fn ruled_out(&self, wish: &Dependency) -> Option<String> {
        let reason = wish
            .alternatives()
            .iter()
            .filter_map(|relation| self.by_name.get(relation.name.as_str()))
            .flat_map(|&name| &self.of_name[name])
            .find_map(|at| self.ruled_out.get(at))?;
        self.strings.borrow().get(reason.to_index()).cloned()
    }

    /// Returns the packages that package `number` conflicts with through `relation`.
    pub(in crate::resolve) fn find_conflicting(
        &self,
        number: usize,
        relation: &Relation,
    ) -> Vec<usize> {
        if !relation.applies_to(self.arch) {
            return Vec::new();
        }
        let own = self.packages[number].name;
        self.find_matching(relation)
            .into_iter()
            .filter(|(name, _)| *name != own)
            .flat_map(|(_, packages)| packages)
            .collect()
    }

    /// Returns the selected package that satisfies a dependency, preferring earlier alternatives.
    pub(in crate::resolve) fn find_satisfying(
        &self,
        wish: &Dependency,
        chosen: &HashSet<usize>,
    ) -> Option<usize> {
        let applies = |relation: &&Relation| relation.applies_to(self.arch);
        wish.alternatives()
            .iter()
            .filter(applies)
            .flat_map(|relation| self.find_matching(relation))
            .find_map(|(_, packages)| packages.into_iter().find(|at| chosen.contains(at)))
    }

    /// Returns the selected packages that satisfy a package's dependencies.
    pub(in crate::resolve) fn selected_dependencies(
        &self,
        number: usize,
        chosen: &HashSet<usize>,
    ) -> Vec<usize> {
        let record = self.packages[number].record;
        // These fields already parsed once, or the package would not have been selected.
        [record.pre_depends, record.depends]
            .into_iter()
            .flat_map(|field| parse_list(field).unwrap_or_default())
            .filter_map(|dependency| self.find_satisfying(&dependency, chosen))
            .collect()
    }
}
