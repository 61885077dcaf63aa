//! Test-installs newly pinned packages before the lock is written, so that errors and warnings
//! appear when locking, not when building.
//!
//! This fetches the packages, so the next build does not have to.

pub(crate) mod job_runners;
mod missing_accounts;
mod remedies;
mod systems;

pub(crate) use systems::account_ids;

use crate::graph::StepGraph;
use crate::images::node_layer::NodeLayerError;
use crate::images::stack::LayerStack;
use crate::lock::{Lock, ScriptProblem};
use crate::plan::{BuildPlan, PlanInput, SharedSystem};
use crate::project::Project;
use crate::project::authority::with_quick_keys;
use crate::project::local_content;
use crate::realise::{Realisation, StepError};
use crate::resources::Resources;
use crate::steps::content_layer::PartOutline;
use imgbuild_base::{AccountIds, AnyError, Events, Failure, NodeName};
use imgbuild_cluster::{ComposeNodeError, Composer, Passphrase, RecipeFiles, secrets};
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::{DerivedAuthority, KeyKind, Node, PkiAuthority};
use imgbuild_system::check::{self, CheckError, Finding};
use imgbuild_system::{BaseSystem, outline};
use job_runners::JobRunners;
use remedies::PackageSuggestions;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Adds a hint that suggests `packages`, if there are any.
fn with_package_hint(error: AnyError, packages: &BTreeSet<String>) -> AnyError {
    let names: Vec<String> = packages.iter().map(|one| format!("\"{one}\"")).collect();
    if names.is_empty() {
        error
    } else {
        error.hint(format!(
            "add the package that provides it: packages = [{}]",
            names.join(", ")
        ))
    }
}

/// The result of a trial installation.
pub(crate) enum Installation {
    Works(Box<Lock>),
    /// The packages must be resolved again, with these.
    Needs(JobRunners),
}

/// Test-installs the packages of a new lock and records the resulting services and script problems
/// in it. `archive` lists all available package names. `guessed` is set if the lock may have the
/// wrong job runners.
///
/// # Errors
/// Fails if a build would fail.
pub(crate) fn check_installation(
    project: &Project,
    mut lock: Lock,
    archive: &BTreeSet<String>,
    guessed: Option<&JobRunners>,
    resources: &Resources,
    events: &Events,
) -> Result<Installation, AnyError> {
    let recipe = &project.recipe;
    let sources = project.sources()?;
    let (graph, systems) = plan_systems(project, &lock, &Vec::from_iter(&recipe.nodes))?;
    let bases = systems::try_systems(&graph, &systems, resources, events)?;
    if let Some(tried) = guessed {
        let mut needed = JobRunners::default();
        for (system, base) in systems.iter().zip(&bases) {
            system
                .nodes
                .iter()
                .for_each(|node| needed.add_needed(node, &base.tree, tried));
        }
        if needed != *tried {
            return Ok(Installation::Needs(needed));
        }
    }
    check_answers(&bases)?;
    for machine in recipe.machines() {
        let debian = lock.debian_mut(machine);
        debian.services.clear();
        debian.extended_scripts.clear();
        debian.problems.clear();
    }
    let mut accounts = BTreeMap::new();
    for (system, base) in systems.iter().zip(&bases) {
        let remedies = PackageSuggestions {
            archive,
            cut: &base.cut,
        };
        let missing = check_system(system, base, &remedies, events)?;
        let stacks = preview_stacks(project, system, base, resources, events)?;
        let added = check_nodes(project, &lock, &sources, &stacks, &remedies)?;
        missing_accounts::report(&missing, base, &added, events)?;
        accounts.extend(added);
        let debian = lock.debian_mut(system.machine);
        debian.services.extend(base.services.iter().cloned());
        debian
            .extended_scripts
            .extend(base.extended.iter().cloned());
        debian
            .problems
            .extend(base.problems.iter().map(ScriptProblem::of));
    }

    lock.ids.recipe.pin_accounts(recipe, &accounts);
    keep_for_build(project, &lock, systems.iter().zip(&bases), resources)?;
    Ok(Installation::Works(Box::new(lock)))
}

/// Keeps the `tried` systems under the keys that the finished lock gives them. Those differ only
/// because the trial offered the interpreter's extensions to packages that did not use them.
fn keep_for_build<'a>(
    project: &Project,
    lock: &Lock,
    tried: impl Iterator<Item = (&'a SharedSystem<'a>, &'a Arc<BaseSystem>)>,
    resources: &Resources,
) -> Result<(), AnyError> {
    for (system, base) in tried {
        let (_, planned) = plan_systems(project, lock, &system.nodes)?;
        for planned in planned {
            let key = planned.base.key().clone();
            resources.composed.insert(key, Arc::clone(base));
        }
    }
    Ok(())
}

/// Plans the base systems of `nodes`.
pub(crate) fn plan_systems<'a>(
    project: &Project,
    lock: &Lock,
    nodes: &[&'a Node],
) -> Result<(StepGraph, Vec<SharedSystem<'a>>), AnyError> {
    let recipe = &project.recipe;
    let input = PlanInput {
        recipe,
        lock,
        epoch: lock.epoch,
        shared: None,
        nodes,
        formats: &recipe.image.formats.iter().copied().collect(),
        sources: &project.sources()?,
        local: &local_content::read(project)?,
        owner: &project.root_owner(),
    };
    Ok(BuildPlan::base_systems_only(&input, nodes)?)
}

/// Checks that every debconf answer in the recipe matches a question in some node's packages.
fn check_answers(bases: &[Arc<BaseSystem>]) -> Result<(), AnyError> {
    let Some((first, others)) = bases.split_first() else {
        return Ok(());
    };
    let is_open = |question: &&String| {
        others
            .iter()
            .all(|base| base.unasked.contains_key(*question))
    };
    match first.unasked.keys().find(is_open) {
        Some(question) => {
            let error = Failure::Recipe.error(format!(
                "`image.debconf` sets {question:?}, but no package in the image has this question"
            ));
            Err(match &first.unasked[question][..] {
                [] => error.hint("add the package to `image.packages`, or remove the answer"),
                known => error.hint(format!("the package's questions are {}", known.join(", "))),
            })
        }
        None => Ok(()),
    }
}

/// Returns the findings about accounts, which the node layers may still add.
fn check_system(
    system: &SharedSystem<'_>,
    base: &BaseSystem,
    remedies: &PackageSuggestions<'_>,
    events: &Events,
) -> Result<Vec<Finding>, AnyError> {
    match check::check_base(base, system.base.work().arch) {
        Ok(warnings) => {
            let (accounts, warnings): (Vec<_>, Vec<_>) =
                warnings.into_iter().partition(|it| it.account().is_some());
            // Missing optional dependencies are Debian's choice, but files that we stripped are our
            // responsibility.
            for warning in warnings
                .into_iter()
                .filter(|one| remedies.is_worth_reporting(one))
            {
                let packages: Vec<String> = remedies
                    .suggest_for_all(std::iter::once(&warning))
                    .into_iter()
                    .collect();
                let remedy = if packages.is_empty() {
                    String::new()
                } else {
                    format!(": it is in the package {}", packages.join(" or "))
                };
                events.warn(format!(
                    "{warning}, which is missing from the image{remedy}"
                ));
            }
            Ok(accounts)
        }
        Err(incomplete) => {
            let packages = remedies.suggest_for_all(incomplete.0.iter());
            Err(with_package_hint(
                Failure::Recipe.error(incomplete),
                &packages,
            ))
        }
    }
}

/// Groups a system's nodes by their artifacts, and stacks a preview of those on the system.
fn preview_stacks<'a>(
    project: &Project,
    system: &SharedSystem<'a>,
    base: &BaseSystem,
    resources: &Resources,
    events: &Events,
) -> Result<Vec<(LayerStack, Vec<&'a Node>)>, StepError> {
    let run = Realisation::new(resources, events);
    let mut stacks: Vec<(LayerStack, Vec<&Node>)> = Vec::new();
    for &node in &system.nodes {
        let is_alike = |other: &&Node| other.system.artifacts == node.system.artifacts;
        if let Some((_, nodes)) = stacks
            .iter_mut()
            .find(|(_, nodes)| nodes.iter().any(is_alike))
        {
            nodes.push(node);
            continue;
        }
        let mut parts = Vec::new();
        for part in system.content.get(&node.name).into_iter().flatten() {
            let files = part
                .source
                .preview(&run)
                .map_err(|error| project.underline_step(error))?;
            parts.push(PartOutline::of(&part.origin, &files));
        }
        stacks.push((
            LayerStack::new(outline(&base.tree), parts, events)?,
            vec![node],
        ));
    }
    Ok(stacks)
}

/// Composes each node layer on top of the system, as a build would, using throwaway keys. Returns
/// the accounts that each adds.
fn check_nodes(
    project: &Project,
    lock: &Lock,
    sources: &RecipeFiles,
    stacks: &[(LayerStack, Vec<&Node>)],
    remedies: &PackageSuggestions<'_>,
) -> Result<BTreeMap<NodeName, AccountIds>, AnyError> {
    let mut recipe = project.recipe.clone();
    lock.ids.apply(&mut recipe);
    with_quick_keys(&mut recipe);
    // A user-supplied CA is checked elsewhere, and only where its files are available.
    let leaves = recipe.nodes.iter().map(|node| node.pki.leaf.days);
    let others = recipe.pki.extra_leaves().map(|leaf| leaf.days);
    let longest = leaves.chain(others).max().unwrap_or_default();
    recipe.pki.authority = PkiAuthority::Derived(DerivedAuthority {
        common_name: "trial",
        key: KeyKind::P256,
        days: longest.max(recipe.pki.leaf.days),
    });
    let secret = ClusterSecret::from_bytes([0; 32]);
    let composer = Composer::new(&recipe, &secret, lock.epoch, sources).map_err(StepError::from)?;
    let networks = recipe
        .nodes
        .iter()
        .filter_map(|node| node.network.wifi.as_ref());
    let passphrase = Passphrase::new("passphrase");
    let passphrases: BTreeMap<_, _> = networks
        .filter_map(|wifi| Some((wifi.passphrase.clone(), passphrase.clone().ok()?)))
        .collect();
    let composer = composer
        .with_passphrases(passphrases)
        .with_secret_files(secrets::placeholders(&recipe));
    let mut accounts = BTreeMap::new();
    let find_package = |missing: &Finding| {
        remedies
            .suggest_for_all(std::iter::once(missing))
            .pop_first()
    };
    let nodes = stacks
        .iter()
        .flat_map(|(stack, nodes)| nodes.iter().map(move |node| (stack, node)));
    for (stack, wanted) in nodes {
        stack.check(project, wanted, &find_package)?;
        let own = recipe.nodes.iter().find(|node| node.name == wanted.name);
        let Some(own) = own else { continue };
        let layer = stack.node_layer(project, &composer, own, &find_package);
        if let Ok(tree) = &layer {
            let added = AccountIds::of(tree).difference(&stack.ids());
            accounts.insert(own.name.clone(), added);
        }
        if let Err(error) = layer {
            let packages = match &error {
                NodeLayerError::Check(CheckError(findings)) => {
                    remedies.suggest_for_all(findings.iter())
                }
                NodeLayerError::Compose(ComposeNodeError::NoUnit(unit)) => {
                    let missing = Finding::Unit {
                        link: String::new(),
                        unit: unit.clone(),
                    };
                    remedies.suggest_for_all(std::iter::once(&missing))
                }
                _ => BTreeSet::new(),
            };
            let error = AnyError::from(error).while_doing(own.name.as_str());
            return Err(with_package_hint(error, &packages));
        }
    }
    Ok(accounts)
}
