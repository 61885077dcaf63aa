//! Implementations of the solver's traits.

use super::Universe;
use resolvo::{
    Candidates, Condition, ConditionId, DenseIndex, Dependencies, DependencyProvider,
    HintDependenciesAvailable, Interner, NameId, SolvableId, SolverCache, StringId, VersionSetId,
    VersionSetUnionId,
};
use std::fmt::Display;

impl Interner for Universe<'_> {
    type NameId = NameId;
    type SolvableId = SolvableId;

    fn display_solvable(&self, solvable: SolvableId) -> impl Display + '_ {
        let package = &self.packages[solvable.to_index()];
        format!("{} {}", package.record.name, package.version)
    }

    fn display_merged_solvables(&self, solvables: &[SolvableId]) -> impl Display + '_ {
        let mut shown: Vec<String> = solvables
            .iter()
            .map(|&one| self.display_solvable(one).to_string())
            .collect();
        shown.sort();
        shown.dedup();
        shown.join(" | ")
    }

    fn display_name(&self, name: NameId) -> impl Display + '_ {
        self.names.borrow()[name.to_index()].clone()
    }

    fn display_version_set(&self, set: VersionSetId) -> impl Display + '_ {
        self.sets.borrow()[set.to_index()].shown.clone()
    }

    fn display_string(&self, string: StringId) -> impl Display + '_ {
        self.strings.borrow()[string.to_index()].clone()
    }

    fn version_set_name(&self, set: VersionSetId) -> NameId {
        NameId::from_index(self.sets.borrow()[set.to_index()].name)
    }

    fn solvable_name(&self, solvable: SolvableId) -> NameId {
        NameId::from_index(self.packages[solvable.to_index()].name)
    }

    fn version_sets_in_union(
        &self,
        union: VersionSetUnionId,
    ) -> impl Iterator<Item = VersionSetId> {
        self.unions.borrow()[union.to_index()].clone().into_iter()
    }

    /// Never called, because Debian has no conditional dependencies. The return value is a
    /// placeholder.
    fn resolve_condition(&self, _: ConditionId) -> Condition {
        Condition::Requirement(VersionSetId::from_index(0))
    }
}

impl DependencyProvider for Universe<'_> {
    async fn filter_candidates(
        &self,
        candidates: &[SolvableId],
        set: VersionSetId,
        inverse: bool,
    ) -> Vec<SolvableId> {
        let sets = self.sets.borrow();
        let packages = &sets[set.to_index()].packages;
        candidates
            .iter()
            .copied()
            .filter(|one| packages.contains(&one.to_index()) != inverse)
            .collect()
    }

    async fn get_candidates(&self, name: NameId) -> Option<Candidates<SolvableId>> {
        let group = self.of_name.get(name.to_index())?;
        Some(Candidates {
            candidates: group.iter().copied().map(SolvableId::from_index).collect(),
            favored: None,
            locked: None,
            hint_dependencies_available: HintDependenciesAvailable::None,
            excluded: group
                .iter()
                .filter_map(|at| Some((SolvableId::from_index(*at), *self.ruled_out.get(at)?)))
                .collect(),
            allow_multiple: false,
        })
    }

    async fn sort_candidates(&self, _: &SolverCache<Self>, solvables: &mut [SolvableId]) {
        solvables.sort_by_key(|one| self.rank[one.to_index()]);
    }

    async fn get_dependencies(&self, solvable: SolvableId) -> Dependencies {
        match self.known_dependencies(solvable.to_index()) {
            Ok(known) => Dependencies::Known(known),
            Err(error) => Dependencies::Unknown(self.add_string(error.to_string())),
        }
    }
}
