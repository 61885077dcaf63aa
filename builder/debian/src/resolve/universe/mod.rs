//! The packages of all indexes, modelled for the solver.
//!
//! A solvable is one version of a package, identified by its index in [`Universe::packages`]. Names
//! refer to real packages only. Virtual packages need no name, because a relation becomes a choice
//! between *version sets*, one for each real package that satisfies it. A version set is just the
//! list of matching solvables. A conflict becomes, for each affected package, the set of that
//! package's other versions.

pub(super) mod queries;
mod solver;

use super::error::ResolveError;
use super::options::ResolveOptions;
use crate::index::{Index, IndexRecord, Priority};
use crate::relation::{Dependency, Relation, RelationError, parse_list};
use crate::version::Version;
use imgbuild_base::Arch;
use resolvo::{
    ConditionalRequirement, DenseIndex, KnownDependencies, Requirement, StringId, VersionSetId,
    VersionSetUnionId,
};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

/// One version of a package.
#[derive(Debug)]
pub(super) struct PackageVersion<'a> {
    pub(super) record: &'a IndexRecord<'a>,
    pub(super) version: Version,
    pub(super) index: usize,
    name: usize,
}

/// A package that provides a virtual name.
struct Provider {
    package: usize,
    version: Option<Version>,
}

/// A subset of a package's versions, with its display text.
struct VersionSet {
    name: usize,
    packages: Vec<usize>,
    shown: String,
}

pub(super) struct Universe<'a> {
    arch: Arch,
    packages: Vec<PackageVersion<'a>>,
    by_name: HashMap<&'a str, usize>,
    /// The versions of each name, in order of preference.
    of_name: Vec<Vec<usize>>,
    /// The rank of each package among the versions of its name.
    rank: Vec<usize>,
    /// Packages that a pin rules out, and why.
    ruled_out: HashMap<usize, StringId>,
    providers: HashMap<&'a str, Vec<Provider>>,
    /// Names that may be missing because they are excluded or provided by an excluded package.
    excluded: HashSet<String>,
    excluded_provides: HashSet<&'a str>,
    /// Real package names, followed by requested names that do not exist.
    names: RefCell<Vec<String>>,
    sets: RefCell<Vec<VersionSet>>,
    unions: RefCell<Vec<Vec<VersionSetId>>>,
    strings: RefCell<Vec<String>>,
}

impl<'a> Universe<'a> {
    pub(super) fn new(
        indexes: &'a [Index<'a>],
        options: &ResolveOptions,
    ) -> Result<Self, ResolveError> {
        let mut universe = Self {
            arch: options.arch,
            packages: Vec::new(),
            by_name: HashMap::new(),
            of_name: Vec::new(),
            rank: Vec::new(),
            ruled_out: HashMap::new(),
            providers: HashMap::new(),
            excluded: options.exclude.iter().map(ToString::to_string).collect(),
            excluded_provides: HashSet::new(),
            names: RefCell::default(),
            sets: RefCell::default(),
            unions: RefCell::default(),
            strings: RefCell::default(),
        };
        for (at, index) in indexes.iter().enumerate() {
            for record in &index.records {
                universe.add_record(record, at, index, options)?;
            }
        }
        universe.sort_versions(indexes);
        universe.choose_suites(indexes, options);
        universe.choose_versions(options)?;
        Ok(universe)
    }

    fn add_record(
        &mut self,
        record: &'a IndexRecord<'a>,
        index: usize,
        from: &Index<'_>,
        options: &ResolveOptions,
    ) -> Result<(), ResolveError> {
        if record.architecture != "all" && record.architecture != self.arch.debian() {
            return Ok(());
        }
        // Treat a malformed `Provides` as empty. The error surfaces when a package depends on it.
        let provides = || parse_list(record.provides).unwrap_or_default();
        if self.excluded.contains(record.name) {
            for (name, _) in raw_names(record.provides) {
                self.excluded_provides.insert(name);
            }
            return Ok(());
        }
        let version: Version = record
            .version
            .parse()
            .map_err(|source| ResolveError::Version {
                suite: from.suite.clone(),
                package: record.name.to_owned(),
                source,
            })?;
        let name = *self.by_name.entry(record.name).or_insert_with(|| {
            self.of_name.push(Vec::new());
            self.names.get_mut().push(record.name.to_owned());
            self.of_name.len() - 1
        });
        let known = self.of_name[name]
            .iter()
            .any(|&other| self.packages[other].version == version);
        // Another suite may have the same version, but a suite pin must select this one.
        let is_meant = || {
            let mut suites = options.suites.iter();
            suites.any(|(pinned, suite)| pinned.as_str() == record.name && *suite == from.suite)
        };
        if known && !is_meant() {
            return Ok(());
        }
        let number = self.packages.len();
        if !record.provides.is_empty() {
            let versions = provides();
            for (at, (name, _)) in raw_names(record.provides).enumerate() {
                let version = versions
                    .get(at)
                    .and_then(|one| one.alternatives()[0].version.clone())
                    .map(|(_, version)| version);
                self.providers.entry(name).or_default().push(Provider {
                    package: number,
                    version,
                });
            }
        }
        self.of_name[name].push(number);
        self.packages.push(PackageVersion {
            record,
            version,
            index,
            name,
        });
        Ok(())
    }

    /// Sorts the versions of each name by preference.
    fn sort_versions(&mut self, indexes: &[Index<'_>]) {
        let packages = &self.packages;
        self.rank = vec![0; packages.len()];
        for group in &mut self.of_name {
            group.sort_by_key(|&at| {
                let package = &packages[at];
                (
                    indexes[package.index].not_automatic,
                    Reverse(&package.version),
                    package.index,
                )
            });
            for (rank, &at) in group.iter().enumerate() {
                self.rank[at] = rank;
            }
        }
    }

    /// Rules out the versions from suites that the user did not choose.
    fn choose_suites(&mut self, indexes: &[Index<'_>], options: &ResolveOptions) {
        for (name, suite) in &options.suites {
            let Some(&name) = self.by_name.get(name.as_str()) else {
                continue;
            };
            let reason = self.add_string(format!("it is pinned to suite {suite}"));
            for &at in &self.of_name[name] {
                if indexes[self.packages[at].index].suite != *suite {
                    self.ruled_out.insert(at, reason);
                }
            }
        }
    }

    /// Rules out the versions that the user did not choose.
    fn choose_versions(&mut self, options: &ResolveOptions) -> Result<(), ResolveError> {
        for (package, wanted) in &options.versions {
            let all = match self.by_name.get(package.as_str()) {
                Some(&name) => self.of_name[name].clone(),
                None if self.providers.contains_key(package.as_str()) => Vec::new(),
                // The request for it fails, with similar names.
                None => continue,
            };
            let (matching, mut others): (Vec<usize>, Vec<usize>) = all
                .into_iter()
                .filter(|at| !self.ruled_out.contains_key(at))
                .partition(|&at| wanted.matches(self.packages[at].record.version));
            if matching.is_empty() {
                others.sort_by_key(|&at| Reverse(&self.packages[at].version));
                let versions = others.iter().map(|&at| &self.packages[at].version);
                return Err(ResolveError::NoVersion {
                    package: package.clone(),
                    wanted: wanted.clone(),
                    available: versions.map(ToString::to_string).collect(),
                });
            }
            let reason = self.add_string(format!("the recipe asks for {package}={wanted}"));
            self.ruled_out.extend(others.iter().map(|&at| (at, reason)));
        }
        Ok(())
    }

    /// Returns the versions of a package that the options do not rule out.
    pub(super) fn allowed_versions(&self, name: &str) -> impl Iterator<Item = usize> {
        let versions = self.by_name.get(name).map(|&name| &self.of_name[name]);
        let versions = versions.into_iter().flatten().copied();
        versions.filter(|at| !self.ruled_out.contains_key(at))
    }

    /// Returns a constraint that limits the package of `one` to `versions`, if it is selected.
    pub(super) fn to_constraint(&self, one: usize, versions: Vec<usize>) -> VersionSetId {
        self.add_version_set(self.packages[one].name, versions, String::new())
    }

    pub(super) fn package(&self, number: usize) -> &PackageVersion<'a> {
        &self.packages[number]
    }

    /// Whether any alternative of `wish` exists as a real or virtual package.
    pub(super) fn has_any_alternative(&self, wish: &Dependency) -> bool {
        wish.alternatives().iter().any(|relation| {
            let name = relation.name.as_str();
            self.by_name.contains_key(name) || self.providers.contains_key(name)
        })
    }

    /// Converts a dependency to a solver requirement. Returns `None` if it does not apply to this
    /// architecture or would be satisfied by an excluded package.
    pub(super) fn to_requirement(&self, wish: &Dependency) -> Option<ConditionalRequirement> {
        let relations: Vec<&Relation> = wish
            .alternatives()
            .iter()
            .filter(|relation| relation.applies_to(self.arch))
            .collect();
        let first = relations.first()?;
        if relations
            .iter()
            .any(|relation| self.excluded.contains(relation.name.as_str()))
        {
            return None;
        }
        let mut sets = Vec::new();
        for relation in &relations {
            for (name, packages) in self.find_matching(relation) {
                let shown = self.describe_versions(name, relation);
                sets.push(self.add_version_set(name, packages, shown));
            }
        }
        if sets.is_empty() {
            let left_out =
                |relation: &&Relation| self.excluded_provides.contains(relation.name.as_str());
            if relations.iter().any(left_out) {
                return None;
            }
            let name = self.intern_name(first.name.as_str());
            let shown = self.describe_versions(name, first);
            sets.push(self.add_version_set(name, Vec::new(), shown));
        }
        let requirement = match sets.as_slice() {
            [one] => Requirement::Single(*one),
            _ => {
                let mut unions = self.unions.borrow_mut();
                unions.push(sets);
                Requirement::Union(VersionSetUnionId::from_index(unions.len() - 1))
            }
        };
        Some(requirement.into())
    }

    /// Returns the packages that satisfy a relation, grouped by name. The real package comes first,
    /// then its providers by priority, with ties going to Debian's default.
    fn find_matching(&self, relation: &Relation) -> Vec<(usize, Vec<usize>)> {
        let foreign = relation
            .qualifier
            .as_deref()
            .is_some_and(|q| !matches!(q, "any" | "native") && q != self.arch.debian());
        if foreign {
            return Vec::new();
        }
        let mut found = Vec::new();
        let own = self.by_name.get(relation.name.as_str()).copied();
        if let Some(name) = own {
            let packages: Vec<usize> = self.of_name[name]
                .iter()
                .copied()
                .filter(|&at| relation.accepts(Some(&self.packages[at].version)))
                .collect();
            if !packages.is_empty() {
                found.push((name, packages));
            }
        }
        let mut by_name: BTreeMap<(Priority, bool, &str), (usize, Vec<usize>)> = BTreeMap::new();
        let providers = self.providers.get(relation.name.as_str());
        for provider in providers.into_iter().flatten() {
            let package = &self.packages[provider.package];
            if Some(package.name) != own && relation.accepts(provider.version.as_ref()) {
                // Use the priority of the preferred version for all versions.
                let best = self.of_name[package.name][0];
                let priority = self.packages[best].record.priority;
                let other = !is_default(self.packages[best].record);
                by_name
                    .entry((priority, other, package.record.name))
                    .or_insert_with(|| (package.name, Vec::new()))
                    .1
                    .push(provider.package);
            }
        }
        found.extend(by_name.into_values());
        found
    }

    /// Returns the display text for the versions of `name` that satisfy `relation`.
    fn describe_versions(&self, name: usize, relation: &Relation) -> String {
        if self.names.borrow()[name] == relation.name.as_str() {
            return match &relation.version {
                Some(_) => {
                    let text = relation.to_string();
                    text[text.find('(').unwrap_or(0)..].to_owned()
                }
                None => String::new(),
            };
        }
        format!("(as {relation})")
    }

    fn add_version_set(&self, name: usize, packages: Vec<usize>, shown: String) -> VersionSetId {
        let mut sets = self.sets.borrow_mut();
        sets.push(VersionSet {
            name,
            packages,
            shown,
        });
        VersionSetId::from_index(sets.len() - 1)
    }

    /// Returns the ID of a name, allocating one if there is no such package.
    fn intern_name(&self, name: &str) -> usize {
        if let Some(&number) = self.by_name.get(name) {
            return number;
        }
        let mut names = self.names.borrow_mut();
        names.push(name.to_owned());
        names.len() - 1
    }

    fn add_string(&self, text: String) -> StringId {
        let mut strings = self.strings.borrow_mut();
        strings.push(text);
        StringId::from_index(strings.len() - 1)
    }

    fn known_dependencies(&self, number: usize) -> Result<KnownDependencies, RelationError> {
        let package = &self.packages[number];
        let record = package.record;
        let mut known = KnownDependencies::default();
        for field in [record.pre_depends, record.depends] {
            for dependency in parse_list(field)? {
                known.requirements.extend(self.to_requirement(&dependency));
            }
        }
        for field in [record.conflicts, record.breaks] {
            for dependency in parse_list(field)? {
                for relation in dependency.alternatives() {
                    self.add_conflict(package, relation, &mut known);
                }
            }
        }
        Ok(known)
    }

    /// Adds the constraints for a conflict. A package never conflicts with itself, even through a
    /// name it provides (Policy 7.4), and its other versions cannot be selected at the same time
    /// anyway.
    fn add_conflict(
        &self,
        package: &PackageVersion<'_>,
        relation: &Relation,
        known: &mut KnownDependencies,
    ) {
        if !relation.applies_to(self.arch) {
            return;
        }
        for (name, hit) in self.find_matching(relation) {
            if name == package.name {
                continue;
            }
            let spared = self.of_name[name]
                .iter()
                .copied()
                .filter(|at| !hit.contains(at))
                .collect();
            let shown = format!("not {relation}");
            known
                .constrains
                .push(self.add_version_set(name, spared, shown));
        }
    }
}

/// Whether this is Debian's default provider. Defaults provide a second name: exim4, for example,
/// provides `default-mta` in addition to `mail-transport-agent`.
fn is_default(record: &IndexRecord<'_>) -> bool {
    raw_names(record.provides).any(|(name, _)| name.starts_with("default-"))
}

/// Extracts the names from a `Provides` field without parsing the rest, since most are never
/// needed.
fn raw_names(field: &str) -> impl Iterator<Item = (&str, &str)> {
    field
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .map(|part| {
            let end = part
                .find(|c: char| c.is_whitespace() || matches!(c, '(' | ':' | '['))
                .unwrap_or(part.len());
            part.split_at(end)
        })
}
