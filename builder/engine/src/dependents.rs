//! Finds out why a package is in a lock.

use crate::images::shared_layer::unpack_packages;
use crate::project::request::BuildRequest;
use imgbuild_base::AnyError;
use imgbuild_debian::control::Stanza;
use imgbuild_debian::relation::parse_list;
use imgbuild_recipe::resolved::Machine;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The reasons for a package on one kind of machine.
#[derive(Debug)]
pub struct PackageReasons {
    pub machine: Machine,
    pub version: String,
    /// The packages that depend on it or recommend it.
    pub needed_by: Vec<String>,
    /// The shortest chain of dependencies from a package that is wanted for its own sake to this one.
    pub chain: Vec<String>,
    /// Whether the recipe names the first package of the chain. Otherwise, imgbuild adds it.
    pub is_from_recipe: bool,
}

/// The packages that need each one.
type Dependents = BTreeMap<String, BTreeSet<String>>;

/// Explains a package for each machine that has it. Fetches the packages that the store lacks, since
/// a lock does not record dependencies.
pub fn explain_package(
    request: &BuildRequest,
    name: &str,
) -> Result<Vec<PackageReasons>, AnyError> {
    let plan = request.plan()?;
    let mut all = Vec::new();
    for (machine, debian) in request.lock.machines() {
        let Some(package) = debian
            .packages
            .iter()
            .find(|package| package.name.as_str() == name)
        else {
            continue;
        };
        let mut packages =
            unpack_packages(&plan, machine.arch, &request.resources, &request.events)?;
        packages.retain(|(locked, _)| debian.packages.contains(locked));
        let controls: Vec<&Stanza> = packages.iter().map(|(_, deb)| deb.control()).collect();
        let dependents = find_dependents(&controls);
        let bases = request.project.recipe.nodes_on(machine).bases();
        let is_named = |name: &str| {
            (bases.iter().flat_map(|base| &base.packages)).any(|package| package.as_str() == name)
        };
        let is_root = |name: &str| !dependents.contains_key(name);
        let from_recipe = find_chain(&dependents, name, is_named);
        all.push(PackageReasons {
            machine,
            version: package.version.to_string(),
            needed_by: dependents
                .get(name)
                .into_iter()
                .flatten()
                .cloned()
                .collect(),
            is_from_recipe: from_recipe.is_some(),
            chain: (from_recipe.or_else(|| find_chain(&dependents, name, is_root)))
                .unwrap_or_else(|| vec![name.to_owned()]),
        });
    }
    Ok(all)
}

fn find_dependents(controls: &[&Stanza]) -> Dependents {
    let list = |control: &Stanza, fields: &[&str]| -> BTreeSet<String> {
        let lists = fields
            .iter()
            .filter_map(|field| parse_list(control.get(field)?).ok());
        let names = lists
            .flatten()
            .flat_map(|dependency| dependency.alternatives().to_vec());
        names.map(|relation| relation.name.to_string()).collect()
    };
    let name = |control: &Stanza| control.get("Package").unwrap_or_default().to_owned();
    let offers: Vec<_> = (controls.iter())
        .map(|control| (name(control), list(control, &["Package", "Provides"])))
        .collect();
    let mut dependents = Dependents::new();
    for control in controls {
        let needs = list(control, &["Pre-Depends", "Depends", "Recommends"]);
        let met = offers
            .iter()
            .filter(|(_, names)| !names.is_disjoint(&needs));
        for (needed, _) in met.filter(|(needed, _)| *needed != name(control)) {
            dependents
                .entry(needed.clone())
                .or_default()
                .insert(name(control));
        }
    }
    dependents
}

/// Searches breadth-first from `name` to a package for which `is_start` is true.
fn find_chain(
    dependents: &Dependents,
    name: &str,
    is_start: impl Fn(&str) -> bool,
) -> Option<Vec<String>> {
    let mut seen = BTreeSet::from([name]);
    let mut open = VecDeque::from([vec![name]]);
    while let Some(chain) = open.pop_front() {
        if is_start(chain[0]) {
            return Some(chain.into_iter().map(str::to_owned).collect());
        }
        let above = dependents.get(chain[0]).into_iter().flatten();
        let new = above.filter(|parent| seen.insert(parent));
        open.extend(new.map(|parent| [&[parent.as_str()], &chain[..]].concat()));
    }
    None
}
